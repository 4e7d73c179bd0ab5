package integration

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.yaml.in/yaml/v2"

	"warren/integration/harness"
)

// These are the fields of Kubernetes' API that the tests read. The tests in deploy/helm check all
// fields against Kubernetes' own types.
type (
	manifest struct {
		Kind     string `yaml:"kind"`
		Metadata meta   `yaml:"metadata"`
		Spec     spec   `yaml:"spec"`
	}
	meta struct {
		Name   string            `yaml:"name"`
		Labels map[string]string `yaml:"labels"`
	}
	// spec belongs to a Service, a PodDisruptionBudget or a StatefulSet. The selector has two
	// forms.
	spec struct {
		ClusterIP                string         `yaml:"clusterIP"`
		PublishNotReadyAddresses bool           `yaml:"publishNotReadyAddresses"`
		Ports                    []servicePort  `yaml:"ports"`
		Selector                 map[string]any `yaml:"selector"`
		ServiceName              string         `yaml:"serviceName"`
		Replicas                 int            `yaml:"replicas"`
		PodManagementPolicy      string         `yaml:"podManagementPolicy"`
		Template                 struct {
			Metadata meta `yaml:"metadata"`
			Spec     pod  `yaml:"spec"`
		} `yaml:"template"`
		VolumeClaimTemplates []struct {
			Metadata meta `yaml:"metadata"`
		} `yaml:"volumeClaimTemplates"`
	}
	servicePort struct {
		Name       string `yaml:"name"`
		Port       int    `yaml:"port"`
		TargetPort string `yaml:"targetPort"`
		Protocol   string `yaml:"protocol"`
	}
	pod struct {
		SecurityContext map[string]any `yaml:"securityContext"`
		Containers      []container    `yaml:"containers"`
		Volumes         []struct {
			Name   string `yaml:"name"`
			Secret struct {
				SecretName  string `yaml:"secretName"`
				DefaultMode int    `yaml:"defaultMode"`
				Items       []struct {
					Key  string `yaml:"key"`
					Path string `yaml:"path"`
				} `yaml:"items"`
			} `yaml:"secret"`
		} `yaml:"volumes"`
	}
	container struct {
		Args  []string `yaml:"args"`
		Ports []struct {
			Name          string `yaml:"name"`
			ContainerPort int    `yaml:"containerPort"`
			Protocol      string `yaml:"protocol"`
		} `yaml:"ports"`
		Env             []variable `yaml:"env"`
		StartupProbe    probe      `yaml:"startupProbe"`
		LivenessProbe   probe      `yaml:"livenessProbe"`
		ReadinessProbe  probe      `yaml:"readinessProbe"`
		SecurityContext struct {
			AllowPrivilegeEscalation bool                `yaml:"allowPrivilegeEscalation"`
			ReadOnlyRootFilesystem   bool                `yaml:"readOnlyRootFilesystem"`
			Capabilities             map[string][]string `yaml:"capabilities"`
		} `yaml:"securityContext"`
		VolumeMounts []struct {
			Name      string `yaml:"name"`
			MountPath string `yaml:"mountPath"`
			ReadOnly  bool   `yaml:"readOnly"`
		} `yaml:"volumeMounts"`
	}
	variable struct {
		Name      string `yaml:"name"`
		Value     string `yaml:"value"`
		ValueFrom struct {
			FieldRef struct {
				FieldPath string `yaml:"fieldPath"`
			} `yaml:"fieldRef"`
			SecretKeyRef struct {
				Name string `yaml:"name"`
				Key  string `yaml:"key"`
			} `yaml:"secretKeyRef"`
		} `yaml:"valueFrom"`
	}
	probe struct {
		TCPSocket *struct {
			Port string `yaml:"port"`
		} `yaml:"tcpSocket"`
		HTTPGet *struct {
			Path string `yaml:"path"`
			Port string `yaml:"port"`
		} `yaml:"httpGet"`
	}
)

// manifests returns the manifests of deploy/kubernetes/warren.yaml, by kind and name.
func manifests(t *testing.T) map[string]manifest {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "deploy", "kubernetes", "warren.yaml"))
	must(t, err)
	all := map[string]manifest{}
	d := yaml.NewDecoder(bytes.NewReader(text))
	for {
		var m manifest
		switch err := d.Decode(&m); {
		case errors.Is(err, io.EOF):
			return all
		case err != nil:
			t.Fatal(err)
		}
		all[m.Kind+"/"+m.Metadata.Name] = m
	}
}

// TestKubernetesManifests checks that all references between the manifests lead somewhere, and that
// ports, variables and paths match the program and its image.
func TestKubernetesManifests(t *testing.T) {
	all := manifests(t)
	set := all["StatefulSet/warren"].Spec
	p := set.Template.Spec
	c := p.Containers[0]
	label := set.Template.Metadata.Labels
	wantLabels := func(what string, selector map[string]any) {
		t.Helper()
		if inner, ok := selector["matchLabels"].(map[any]any); ok {
			selector = map[string]any{}
			for k, v := range inner {
				selector[fmt.Sprint(k)] = v
			}
		}
		for k, v := range selector {
			if len(selector) == 0 || label[k] != v {
				t.Errorf("%s selects %v, the pods have %v", what, selector, label)
			}
		}
	}
	wantLabels("the set", set.Selector)
	wantLabels("the budget", all["PodDisruptionBudget/warren"].Spec.Selector)
	ports := map[string]string{}
	for _, port := range c.Ports {
		ports[port.Name] = fmt.Sprintf("%d/%s", port.ContainerPort, port.Protocol)
	}
	for _, name := range []string{"warren", "warren-nodes"} {
		s := all["Service/"+name].Spec
		wantLabels("service "+name, s.Selector)
		for _, port := range s.Ports {
			if got := fmt.Sprintf("%d/%s", port.Port, port.Protocol); ports[port.TargetPort] != got {
				t.Errorf("service %s: port %s is %s, the container's port is %q", name, port.Name, got, ports[port.TargetPort])
			}
		}
	}
	nodes := all["Service/warren-nodes"].Spec
	if set.ServiceName != "warren-nodes" || nodes.ClusterIP != "None" || !nodes.PublishNotReadyAddresses || set.PodManagementPolicy != "Parallel" {
		t.Error("pods could not find each other before they are ready")
	}
	image, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "Dockerfile"))
	must(t, err)
	for _, port := range []string{"amqp", "http", "prometheus", "cluster-tcp"} {
		number, _, _ := strings.Cut(ports[port], "/")
		if number == "" || !slices.Contains(strings.Fields(string(image)), number) {
			t.Errorf("port %s (%s) is none of the image's", port, number)
		}
	}
	if user := fmt.Sprintf("USER %v:%v", p.SecurityContext["runAsUser"], p.SecurityContext["runAsGroup"]); !strings.Contains(string(image), user) {
		t.Errorf("the image has no %s", user)
	}
	secret := podSecret(t)
	settings, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "docs", "settings.md"))
	must(t, err)
	for _, e := range c.Env {
		if strings.HasPrefix(e.Name, "WARREN_") && !strings.Contains(string(settings), "--"+strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(e.Name, "WARREN_"), "_", "-"))+" ") {
			t.Errorf("%s is no setting", e.Name)
		}
		if ref := e.ValueFrom.SecretKeyRef; ref.Name != "" && (ref.Name != "warren" || secret[ref.Key] == "") {
			t.Errorf("%s refers to %+v, which is not there", e.Name, ref)
		}
	}
	volume := p.Volumes[0]
	if volume.Secret.SecretName != "warren" || secret[volume.Secret.Items[0].Key] == "" || len(secret["cluster-secret"]) < 16 {
		t.Errorf("the volume of the secret is %+v", volume)
	}
	mounts := map[string]string{}
	for _, m := range c.VolumeMounts {
		mounts[m.Name] = m.MountPath
	}
	data := set.VolumeClaimTemplates[0].Metadata.Name
	if env(c, "WARREN_CLUSTER_SECRET_FILE") != mounts["secret"]+"/cluster-secret" || !strings.HasPrefix(env(c, "WARREN_DATA_DIR"), mounts[data]+"/") {
		t.Errorf("mounts %v, and the settings name others", mounts)
	}
	if !c.SecurityContext.ReadOnlyRootFilesystem || c.SecurityContext.AllowPrivilegeEscalation || p.SecurityContext["runAsNonRoot"] != true {
		t.Error("the container may do more than it has to")
	}
}

func env(c container, name string) string {
	for _, e := range c.Env {
		if e.Name == name {
			return e.Value
		}
	}
	return ""
}

// podSecret returns a value for each key of the secret that the first lines of the manifest create.
func podSecret(t *testing.T) map[string]string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "deploy", "kubernetes", "warren.yaml"))
	must(t, err)
	values := map[string]string{}
	for _, m := range regexp.MustCompile(`--from-literal=([a-z-]+)=`).FindAllStringSubmatch(string(text), -1) {
		values[m[1]] = rand.Text()
	}
	return values
}

// A podSet runs the pods of the manifest as processes, with its arguments and variables, but with
// ports of their own. It also plays the API server.
type podSet struct {
	*cluster
	container container
	replicas  atomic.Int32 // negative: the release is uninstalled
	bound     sync.Map     // names of claims
}

func newPodSet(t *testing.T, pods, replicas int) *podSet {
	t.Helper()
	s := &podSet{cluster: newCluster(t, pods), container: manifests(t)["StatefulSet/warren"].Spec.Template.Spec.Containers[0]}
	s.replicas.Store(int32(replicas))
	api := httptest.NewTLSServer(s)
	t.Cleanup(api.Close)
	host, port, _ := net.SplitHostPort(api.Listener.Addr().String())
	secret := podSecret(t)
	for name, content := range map[string]string{
		"cluster-secret": secret["cluster-secret"], "token": "t0ken", "namespace": "shop",
		"ca.crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})),
	} {
		must(t, os.WriteFile(filepath.Join(s.dir, name), []byte(content), 0o600))
	}
	var join []string
	for _, n := range s.nodes {
		join = append(join, n.Peer)
	}
	for i, n := range s.nodes {
		n.Name = fmt.Sprintf("warren-%d", i)
		n.URL = "amqp://" + env(s.container, "WARREN_DEFAULT_USER") + ":" + secret["rabbitmq-password"] + "@" + n.AMQP
		// Start adds "serve".
		n.Args = append(slices.Clone(s.container.Args[1:]), "--data-dir", n.Dir, "--amqp-addr", n.AMQP, "--http-addr", n.HTTP, "--cluster-addr", n.Peer,
			"--cluster-advertise", n.Peer, "--join", strings.Join(join, ","), "--cluster-secret-file", filepath.Join(s.dir, "cluster-secret"),
			"--service-account-dir", s.dir, "--disk-free-limit", "1MB", "--metrics-addr", "", "--mqtt-addr", "", "--web-mqtt-addr", "")
		for _, e := range s.container.Env {
			value := e.Value
			if ref := e.ValueFrom.SecretKeyRef; ref.Name != "" {
				value = secret[ref.Key]
			}
			if e.ValueFrom.FieldRef.FieldPath == "metadata.name" {
				value = n.Name
			}
			n.Env = append(n.Env, e.Name+"="+value)
		}
		n.Env = append(n.Env, "WARREN_LOOPBACK_USERS=", "KUBERNETES_SERVICE_HOST="+host, "KUBERNETES_SERVICE_PORT="+port)
	}
	return s
}

func (s *podSet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	_, bound := s.bound.Load(strings.TrimPrefix(r.URL.Path, "/api/v1/namespaces/shop/persistentvolumeclaims/"))
	switch replicas := s.replicas.Load(); {
	case replicas < 0 || r.Header.Get("Authorization") != "Bearer t0ken":
		w.WriteHeader(http.StatusUnauthorized)
	case r.URL.Path == "/apis/apps/v1/namespaces/shop/statefulsets/warren":
		fmt.Fprintf(w, `{"spec": {"replicas": %d, "volumeClaimTemplates": [{"metadata": {"name": "data"}}]}}`, replicas)
	case r.URL.Path == "/api/v1/namespaces/shop":
		fmt.Fprint(w, "{}")
	case bound:
		fmt.Fprint(w, `{"status": {"phase": "Bound"}}`)
	default:
		w.WriteHeader(http.StatusNotFound)
	}
}

// run starts pods, and restarts any that exit, until all are ready.
func (s *podSet) run(t *testing.T, pods ...*node) {
	t.Helper()
	eventually(t, "the pods are ready", func() (err error) {
		for _, n := range pods {
			if !n.Running() {
				n.start(t)
			}
			err = errors.Join(err, probeOf(s.container.ReadinessProbe, n))
		}
		return err
	})
}

// voters returns an error unless a node sees so many members, and all of them vote.
func (s *podSet) voters(t *testing.T, n *node, want int) error {
	out, err := exec.Command(executable(t, "warrenctl"), "--node", "unix://"+filepath.Join(n.Dir, "operator.sock"), "cluster_status", "--formatter", "json").Output()
	must(t, err)
	var status struct {
		Members []struct {
			Voter bool `json:"raft_voter"`
		}
	}
	must(t, json.Unmarshal(out, &status))
	if got := fmt.Sprint(status.Members); got != fmt.Sprint(slices.Repeat([]struct{ bool }{{true}}, want)) {
		return fmt.Errorf("want %d voters and no other members, got %s", want, got)
	}
	return nil
}

func awaitLog(t *testing.T, n *node, text string) {
	t.Helper()
	eventually(t, n.Name+" logs "+text, func() error {
		if n.Count(text) == 0 {
			return errors.New(n.LogTail())
		}
		return nil
	})
}

// terminate sends SIGTERM to pods at once, and waits until all have ended without an error.
func terminate(t *testing.T, pods ...*node) {
	t.Helper()
	for _, n := range pods {
		_ = n.Signal(syscall.SIGTERM) // a removed node may have ended already
	}
	for _, n := range pods {
		n.awaitEnd(t, "SIGTERM")
		must(t, n.Err())
	}
}

// TestKubernetesPods stops pods as Kubernetes does. A pod waits for a quorum of the others, unless
// the release is uninstalled.
func TestKubernetesPods(t *testing.T) {
	t.Parallel()
	s := newPodSet(t, 3, 3)
	s.run(t, s.nodes...)
	a, b, c := s.nodes[0], s.nodes[1], s.nodes[2]
	must(t, probeOf(s.container.StartupProbe, a))

	c.kill(t)
	must(t, b.Signal(syscall.SIGTERM))
	awaitLog(t, b, "a quorum of the other nodes")
	declareDurable(t, open(t, a), "still-served")
	s.run(t, c)
	b.awaitEnd(t, "the others have a quorum")
	must(t, b.Err())

	s.replicas.Store(-1)
	terminate(t, c)
	eventually(t, "a pod without a quorum is not ready", func() error {
		if probeOf(s.container.ReadinessProbe, a) == nil {
			return errors.New("it is")
		}
		return nil
	})
	must(t, probeOf(s.container.LivenessProbe, a))
	s.run(t, a, b) // members start without the API server
}

// TestKubernetesScaling takes a message through growing, a lost volume, shrinking with a dead pod,
// and growing onto old volumes.
func TestKubernetesScaling(t *testing.T) {
	t.Parallel()
	s := newPodSet(t, 5, 1)
	first := s.nodes[0]
	s.run(t, first)
	ch := openConfirming(t, first)
	declareDurable(t, ch, "kept")
	confirmed(t, ch, "", "kept", amqp.Publishing{DeliveryMode: 2, Body: []byte("m")})

	s.replicas.Store(5)
	s.run(t, s.nodes...)
	eventually(t, "five voters", func() error { return s.voters(t, first, 5) })

	first.kill(t)
	first.wipe(t)
	s.run(t, first)
	must(t, s.voters(t, first, 5)) // a ready pod has replaced its old node

	s.nodes[4].kill(t)
	s.replicas.Store(1)
	terminate(t, s.nodes[1:4]...)
	eventually(t, "one voter", func() error { return s.voters(t, first, 1) })
	wantDepth(t, open(t, first), "kept", 1)
	if _, err := os.Stat(filepath.Join(s.nodes[1].Dir, "messages")); err != nil {
		t.Errorf("shrinking has deleted data: %v", err)
	}

	s.replicas.Store(3)
	s.run(t, s.nodes[:3]...)
	first.kill(t)
	s.run(t, s.nodes[1:3]...)
	wantDepth(t, open(t, s.nodes[1]), "kept", 1)
}

// TestKubernetesForcedDeletion starts a pod on a new volume while its old process still runs.
func TestKubernetesForcedDeletion(t *testing.T) {
	t.Parallel()
	s := newPodSet(t, 4, 3)
	s.run(t, s.nodes[:3]...)
	old, next := s.nodes[2], s.nodes[3]
	next.Args = append(next.Args, "--node-name", old.Name)
	s.run(t, next)
	old.kill(t)
	eventually(t, "the old node is removed", func() error { return s.voters(t, next, 3) })
}

// TestKubernetesKeptVolume starts one new pod while the volume of a former pod exists. The pod forms
// a cluster only after that volume is gone.
func TestKubernetesKeptVolume(t *testing.T) {
	t.Parallel()
	s := newPodSet(t, 2, 1)
	s.bound.Store("data-warren-2", true)
	first := s.nodes[0]
	first.start(t)
	awaitLog(t, first, "data-warren-2")
	awaitLog(t, first, "a cluster to join: none is in sight")
	s.bound.Clear()
	s.run(t, first)
}

// probeOf runs a probe once, as a kubelet does.
func probeOf(p probe, n *node) error {
	switch {
	case p.TCPSocket != nil && p.TCPSocket.Port == "http":
		conn, err := net.DialTimeout("tcp", n.HTTP, 5*time.Second)
		if err != nil {
			return err
		}
		return conn.Close()
	case p.HTTPGet != nil && p.HTTPGet.Port == "http":
		resp, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + n.HTTP + p.HTTPGet.Path)
		if err != nil {
			return err
		}
		defer func() { _ = resp.Body.Close() }()
		if resp.StatusCode != http.StatusOK {
			return errors.New(resp.Status)
		}
		return nil
	}
	return fmt.Errorf("a probe that this test does not know: %+v", p)
}
