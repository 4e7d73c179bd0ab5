// Package statefulset reads the Kubernetes StatefulSet that runs a node. It changes nothing in
// Kubernetes. "In a StatefulSet" in node/DESIGN.md describes what a node does with the answers.
package statefulset

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// MaxReplicas is the largest size of the chart. Its Role can read the claims of these pods.
const MaxReplicas = 5

const (
	requestTimeout = 5 * time.Second
	maxAnswer      = 4 << 20 // bytes; Kubernetes stores no larger object
)

var (
	// ErrNotFound means that the object does not exist, or is being deleted.
	ErrNotFound = errors.New("not found")
	// ErrDenied means that the pod's service account or its Role is missing.
	ErrDenied = errors.New("access denied")
)

// A Set is a StatefulSet, as one of its pods sees it.
type Set struct {
	name, pod, namespace string
	server, tokenFile    string
	client               *http.Client
}

// Open returns the StatefulSet of a pod. credentials is the directory of the pod's service account.
// Open sends no request.
func Open(name, pod, credentials string) (*Set, error) {
	s := &Set{name: name, pod: pod, tokenFile: filepath.Join(credentials, "token")}
	if _, ok := s.ordinal(pod); !ok {
		return nil, fmt.Errorf("node name %q is not a pod of StatefulSet %s: set node-name to the pod's name", pod, name)
	}
	host, port := os.Getenv("KUBERNETES_SERVICE_HOST"), os.Getenv("KUBERNETES_SERVICE_PORT")
	if host == "" || port == "" {
		return nil, errors.New("statefulset works only in a pod: KUBERNETES_SERVICE_HOST or KUBERNETES_SERVICE_PORT is not set")
	}
	namespace, err := os.ReadFile(filepath.Join(credentials, "namespace"))
	if err != nil {
		return nil, fmt.Errorf("statefulset needs the pod's service account: %w", err)
	}
	ca, err := os.ReadFile(filepath.Join(credentials, "ca.crt"))
	if err != nil {
		return nil, fmt.Errorf("statefulset needs the pod's service account: %w", err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", filepath.Join(credentials, "ca.crt"))
	}
	s.server, s.namespace = "https://"+net.JoinHostPort(host, port), strings.TrimSpace(string(namespace))
	s.client = &http.Client{Timeout: requestTimeout, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}}}
	return s, nil
}

// ordinal returns the number in the name of a pod, and reports whether the pod belongs to the set.
func (s *Set) ordinal(pod string) (int, bool) {
	text, ok := strings.CutPrefix(pod, s.name+"-")
	n, err := strconv.Atoi(text)
	return n, ok && err == nil && n >= 0 && strconv.Itoa(n) == text
}

// Surplus reports whether a pod belongs to the set, and is beyond the given number of replicas.
// Zero replicas only pause the cluster, so no pod is surplus then.
func (s *Set) Surplus(pod string, replicas int) bool {
	n, ok := s.ordinal(pod)
	return ok && replicas > 0 && n >= replicas
}

// Replicas returns the number of pods that the set should have.
func (s *Set) Replicas(ctx context.Context) (int, error) {
	set, err := s.get(ctx, "apis/apps/v1", "statefulsets", s.name)
	return set.Spec.Replicas, err
}

// NamespaceEnds reports whether the namespace is being deleted. Kubernetes then deletes the pods
// before their StatefulSet.
func (s *Set) NamespaceEnds(ctx context.Context) bool {
	_, err := s.get(ctx, "api/v1")
	return errors.Is(err, ErrNotFound)
}

// Wanted reports whether the set certainly still needs this pod.
func (s *Set) Wanted(ctx context.Context) bool {
	replicas, err := s.Replicas(ctx)
	return err == nil && replicas > 0 && !s.Surplus(s.pod, replicas)
}

// Founders returns the number of new nodes that may form a cluster. That is all replicas, because
// then no pod has the data of an earlier cluster. But the volume of a surplus pod may still have
// such data: then Founders returns 0 and the name of its claim.
func (s *Set) Founders(ctx context.Context) (n int, claim string, err error) {
	set, err := s.get(ctx, "apis/apps/v1", "statefulsets", s.name)
	if err != nil || set.Spec.Replicas <= 0 {
		return 0, "", err
	}
	for _, template := range set.Spec.VolumeClaimTemplates {
		for i := set.Spec.Replicas; i < MaxReplicas; i++ {
			name := fmt.Sprintf("%s-%s-%d", template.Metadata.Name, s.name, i)
			switch c, err := s.get(ctx, "api/v1", "persistentvolumeclaims", name); {
			case err != nil && !errors.Is(err, ErrNotFound):
				return 0, "", err
			case c.Status.Phase == "Bound": // also while it is being deleted: its pod may still run
				return 0, name, nil
			}
		}
	}
	return set.Spec.Replicas, "", nil
}

// object has the fields that this package reads from any kind of object.
type object struct {
	Metadata struct{ Name, DeletionTimestamp string }
	Spec     struct {
		Replicas             int
		VolumeClaimTemplates []object
	}
	Status struct{ Phase string }
}

// get reads the namespace, or the object in it with the given resource and name.
func (s *Set) get(ctx context.Context, api string, resourceAndName ...string) (o object, err error) {
	name := path.Join("namespaces", s.namespace, path.Join(resourceAndName...))
	defer func() {
		if err != nil {
			err = fmt.Errorf("get %s from Kubernetes: %w", name, err)
		}
	}()
	token, err := os.ReadFile(s.tokenFile) // the kubelet rotates it
	if err != nil {
		return o, err
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, s.server+"/"+api+"/"+name, nil)
	if err != nil {
		return o, err
	}
	req.Header.Set("Authorization", "Bearer "+strings.TrimSpace(string(token)))
	resp, err := s.client.Do(req)
	if err != nil {
		return o, err
	}
	defer func() { _ = resp.Body.Close() }() // only read from
	switch resp.StatusCode {
	case http.StatusOK:
	case http.StatusNotFound:
		return o, ErrNotFound
	case http.StatusUnauthorized, http.StatusForbidden:
		return o, fmt.Errorf("%w: the pod's service account needs a Role that allows it", ErrDenied)
	default:
		return o, errors.New(resp.Status)
	}
	if err := json.NewDecoder(io.LimitReader(resp.Body, maxAnswer)).Decode(&o); err != nil {
		return object{}, err
	}
	if o.Metadata.DeletionTimestamp != "" {
		return o, ErrNotFound
	}
	return o, nil
}
