package kubernetes

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/integration/harness"
)

// patience limits each wait. It is below the four minutes that a stopping pod waits for a quorum,
// so a pod that waits in vain fails the test.
const patience = 200 * time.Second

// values gives the pods a user that the image lacks. Only the definitions declare the queue.
const values = `
auth: {username: %s, tls: {betweenNodes: true}}
podSecurityContext: {runAsUser: 1000650000, runAsGroup: 0, fsGroup: 1000650000}
loadDefinition:
  definitions:
    queues: [{name: %s, vhost: /, durable: true, auto_delete: false, arguments: {}}]
persistence: {size: 4Gi}
resources: {requests: {cpu: 50m, memory: 256Mi}, limits: {memory: 1Gi}}
networkPolicy: {enabled: true}
`

// A release is the chart, installed as "warren" in its own namespace.
type release struct {
	namespace string
	flags     []string // of helm upgrade
}

// run returns the standard output of kubectl or helm.
func (r *release) run(program string, args ...string) (string, error) {
	cmd := exec.Command(program, append([]string{"--namespace", r.namespace}, args...)...)
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s %s: %w: %s", program, strings.Join(args, " "), err, &stderr)
	}
	return string(out), err
}

func (r *release) must(t *testing.T, program string, args ...string) string {
	t.Helper()
	out, err := r.run(program, args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func eventually(t *testing.T, check func() error) {
	t.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(time.Second) {
		if err := check(); err == nil {
			return
		} else if time.Now().After(end) {
			t.Fatal(err)
		}
	}
}

// apply installs or upgrades the release, and waits for its pods.
func (r *release) apply(t *testing.T, replicas int, flags ...string) {
	t.Helper()
	r.flags = append(r.flags, flags...)
	r.must(t, "helm", append(r.flags, "--set", fmt.Sprint("replicaCount=", replicas))...)
	r.must(t, "kubectl", "rollout", "status", "statefulset/warren", "--timeout", patience.String())
	r.awaitPods(t, replicas)
}

// awaitPods waits until exactly n pods exist, and all are ready. At that moment they must be the
// only members of the cluster, and all must vote.
func (r *release) awaitPods(t *testing.T, n int) {
	t.Helper()
	eventually(t, func() error {
		out, err := r.run("kubectl", "get", "pods", "-o", `jsonpath={range .items[*]}{.status.containerStatuses[0].ready}{.metadata.deletionTimestamp};{end}`)
		if err == nil && out != strings.Repeat("true;", n) {
			err = fmt.Errorf("want %d ready pods, got %q", n, out)
		}
		return err
	})
	if n == 0 {
		return
	}
	members := r.status(t).Members
	if len(members) != n || slices.ContainsFunc(members, func(m member) bool { return !m.Voter || !m.Running }) {
		t.Fatalf("%d pods are ready, but the members are %+v", n, members)
	}
}

type member struct {
	Name    string
	Voter   bool `json:"raft_voter"`
	Running bool
}

type status struct {
	Name    string `json:"cluster_name"`
	Leader  string
	Members []member
}

func (r *release) ctl(t *testing.T, args ...string) string {
	t.Helper()
	return r.must(t, "kubectl", append([]string{"exec", "warren-0", "--", "warrenctl"}, args...)...)
}

func (r *release) status(t *testing.T) (s status) {
	t.Helper()
	if err := json.Unmarshal([]byte(r.ctl(t, "cluster_status", "--formatter", "json")), &s); err != nil {
		t.Fatal(err)
	}
	return s
}

func (r *release) uninstall(t *testing.T) {
	t.Helper()
	r.must(t, "helm", "uninstall", "warren")
	r.awaitPods(t, 0)
}

// TestLifecycle takes one release through its life while a publisher runs. After each step, the
// queue must have every message that was ever confirmed.
func TestLifecycle(t *testing.T) {
	image := os.Getenv("KUBE_IMAGE")
	colon := strings.LastIndexByte(image, ':')
	if image == "" {
		t.Skip("needs a Kubernetes cluster: make kubernetes KUBE_IMAGE=REPOSITORY:TAG")
	} else if colon < 0 {
		t.Fatalf("KUBE_IMAGE %q is not REPOSITORY:TAG", image)
	}
	file, password := filepath.Join(t.TempDir(), "values.yaml"), rand.Text()
	if err := os.WriteFile(file, fmt.Appendf(nil, values, user, queue), 0o600); err != nil {
		t.Fatal(err)
	}
	r := &release{namespace: "warren-test-" + strings.ToLower(rand.Text()[:6]), flags: []string{
		"upgrade", "--install", "warren", filepath.Join(harness.ModuleRoot(), "deploy", "helm", "warren"), "--values", file,
		"--set-string", "image.repository=" + image[:colon] + ",image.tag=" + image[colon+1:] + ",auth.password=" + password,
	}}
	if more := os.Getenv("KUBE_VALUES"); more != "" {
		r.flags = append(r.flags, "--values", more)
	}
	r.must(t, "kubectl", "create", "namespace", r.namespace)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(r.run("kubectl", "get", "pods,pvc,events"))
			t.Log(r.run("kubectl", "logs", "--selector", "app.kubernetes.io/name=warren", "--prefix", "--tail", "40"))
		}
		start := time.Now()
		r.must(t, "kubectl", "delete", "namespace", r.namespace, "--timeout", patience.String())
		t.Logf("deleted the namespace in %.0f s", time.Since(start).Seconds())
	})
	r.must(t, "kubectl", "label", "namespace", r.namespace, "pod-security.kubernetes.io/enforce=restricted")
	p := startPublisher(t, r, password)

	for _, step := range []struct {
		name string
		do   func(t *testing.T)
	}{
		{"install 1", func(t *testing.T) { r.apply(t, 1) }},
		{"grow to 3", func(t *testing.T) {
			r.apply(t, 3)
			if got, want := r.status(t).Name, "warren."+r.namespace; got != want {
				t.Errorf("the cluster's name is %q, want %q", got, want)
			}
			wantClusterTLS(t, r)
			_, err := r.run("helm", append(r.flags, "--set", "auth.tls.betweenNodes=false")...)
			if err == nil || !strings.Contains(err.Error(), "cannot change while the nodes run") {
				t.Fatalf("turning off TLS between running nodes: %v", err)
			}
		}},
		{"upgrade", func(t *testing.T) { r.apply(t, 3, "--set-string", "podAnnotations.revision=2") }},
		{"grow to 5", func(t *testing.T) { r.apply(t, 5) }},
		{"shrink to 3 and upgrade", func(t *testing.T) {
			r.ctl(t, "transfer_leadership", "warren-4")
			r.apply(t, 3, "--set-string", "podAnnotations.revision=3")
		}},
		{"lose the volume of the leader", func(t *testing.T) {
			pod := r.status(t).Leader
			r.must(t, "kubectl", "delete", "pvc", "data-"+pod, "--wait=false")
			r.must(t, "kubectl", "delete", "pod", pod, "--grace-period=0", "--force")
			r.awaitPods(t, 3)
		}},
		{"shrink to 1", func(t *testing.T) { r.apply(t, 1) }},
		{"grow to 5 on old volumes", func(t *testing.T) { r.apply(t, 5) }},
		{"uninstall and install 3 on kept volumes", func(t *testing.T) {
			start := time.Now()
			r.uninstall(t)
			t.Logf("uninstalled in %.0f s", time.Since(start).Seconds())
			r.apply(t, 3)
		}},
		{"install 3 on new volumes", func(t *testing.T) {
			r.uninstall(t)
			r.must(t, "kubectl", "delete", "pvc", "--all")
			p.reset()
			r.apply(t, 3)
		}},
	} {
		if !t.Run(step.name, func(t *testing.T) {
			start := time.Now()
			step.do(t)
			took := time.Since(start)
			t.Logf("%.0f s; %s", took.Seconds(), p.verify(t))
		}) {
			return
		}
	}
}
