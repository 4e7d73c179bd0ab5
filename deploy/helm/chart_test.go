// Package helm tests the chart with Helm's own library. It is a module of its own to keep Helm's
// dependencies out of the program's.
package helm

import (
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v3/pkg/chart/loader"
	"helm.sh/helm/v3/pkg/chartutil"
	"helm.sh/helm/v3/pkg/engine"
	"helm.sh/helm/v3/pkg/lint"
	"helm.sh/helm/v3/pkg/lint/support"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/util/jsonpath"
	"sigs.k8s.io/yaml"
)

var update = flag.Bool("update", false, "write deploy/kubernetes/warren.yaml")

// render returns the manifests of a release named warren by file name. apis are API groups that
// the cluster has in addition to the standard ones.
func render(t *testing.T, values map[string]any, apis ...string) (map[string]string, error) {
	t.Helper()
	c, err := loader.Load("warren")
	if err != nil {
		t.Fatal(err)
	}
	cluster := chartutil.DefaultCapabilities.Copy()
	cluster.APIVersions = slices.Concat(cluster.APIVersions, apis)
	all, err := chartutil.ToRenderValues(c, values, chartutil.ReleaseOptions{Name: "warren", Namespace: "default"}, cluster)
	if err != nil {
		t.Fatal(err)
	}
	files, err := engine.Render(c, all)
	delete(files, "warren/templates/NOTES.txt")
	return files, err
}

func parse(t *testing.T, text string) (m map[string]any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &m); err != nil {
		t.Fatalf("%v\n%s", err, text)
	}
	return m
}

// objects lints and renders the chart, and returns its objects by kind and name. Kubernetes' own
// types must know every field.
func objects(t *testing.T, values string, apis ...string) map[string]map[string]any {
	t.Helper()
	for _, m := range lint.All("warren", parse(t, values), "default", true).Messages {
		if m.Severity > support.InfoSev {
			t.Error(m)
		}
	}
	files, err := render(t, parse(t, values), apis...)
	if err != nil {
		t.Fatal(err)
	}
	strict := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	all := map[string]map[string]any{}
	for name, text := range files {
		for document := range strings.SplitSeq(text, "\n---\n") {
			m := parse(t, document)
			if m == nil {
				continue
			}
			all[fmt.Sprint(m["kind"], "/", query(t, m, ".metadata.name"))] = m
			if _, _, err := strict.Decode([]byte(document), nil, nil); err != nil && m["kind"] != "ServiceMonitor" {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
	return all
}

// query evaluates a JSONPath, as kubectl does.
func query(t *testing.T, object map[string]any, path string) string {
	t.Helper()
	var out strings.Builder
	p := jsonpath.New("").AllowMissingKeys(true)
	if err := errors.Join(p.Parse("{"+path+"}"), p.Execute(&out, object)); err != nil {
		t.Fatal(err)
	}
	return out.String()
}

const everything = `
auth: {tls: {enabled: true, betweenNodes: true}}
loadDefinition: {definitions: {vhosts: [{name: shop}]}}
metrics: {serviceMonitor: {enabled: true, labels: {team: monitoring}}}
persistence: {storageClass: fast}
ingress: {enabled: true, hostname: mq.example.com, ingressClassName: nginx, existingSecret: web, annotations: {a: b}}
networkPolicy: {enabled: true, clients: [{podSelector: {matchLabels: {app: shop}}}], metrics: [{namespaceSelector: {}}]}
extraEnvVars: [{name: WARREN_LOG_LEVEL, value: debug}]
extraVolumes: [{name: backups, emptyDir: {}}]
extraVolumeMounts: [{name: backups, mountPath: /backups}]
commonLabels: {team: shop, app.kubernetes.io/name: other, app.kubernetes.io/component: mq}
podLabels: {tier: broker, app.kubernetes.io/instance: other}
priorityClassName: critical
clusterName: orders
service: {type: LoadBalancer}
`

const set, pod = "StatefulSet/warren", ".spec.template.spec"

// TestChart checks the objects of the smallest and the largest release. All variables are settings
// of the program, and the number of replicas does not change the pods.
func TestChart(t *testing.T) {
	settings, err := os.ReadFile("../../docs/settings.md")
	if err != nil {
		t.Fatal(err)
	}
	const always = "PodDisruptionBudget/warren Role/warren RoleBinding/warren Secret/warren Service/warren Service/warren-nodes ServiceAccount/warren " + set
	for values, names := range map[string]string{
		"":         always,
		everything: always + " Ingress/warren NetworkPolicy/warren Secret/warren-definitions Secret/warren-tls ServiceMonitor/warren",
	} {
		all := objects(t, values)
		if got, want := slices.Sorted(maps.Keys(all)), slices.Sorted(strings.FieldsSeq(names)); !slices.Equal(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
		template := query(t, all[set], ".spec.template")
		for _, name := range regexp.MustCompile(`WARREN_[A-Z_]+`).FindAllString(template, -1) {
			option := "--" + strings.ToLower(strings.ReplaceAll(strings.TrimPrefix(name, "WARREN_"), "_", "-")) + " "
			if !strings.Contains(string(settings), option) {
				t.Errorf("%s is not a setting", name)
			}
		}
		for _, replicas := range []string{"1", "5"} {
			scaled := objects(t, values+"replicaCount: "+replicas)[set]
			if query(t, scaled, ".spec.replicas") != replicas || query(t, scaled, ".spec.template") != template {
				t.Errorf("scaling to %s restarts the pods, or has no effect", replicas)
			}
		}
	}
	for name, object := range objects(t, everything) {
		if query(t, object, ".metadata.labels.team") == "" {
			t.Errorf("%s lacks the common label", name)
		}
	}
}

func TestValues(t *testing.T) {
	env := func(name string) string { return pod + `.containers[0].env[?(@.name=="WARREN_` + name + `")].value` }
	mount := func(name string) string {
		return pod + `.containers[0].volumeMounts[?(@.name=="` + name + `")].mountPath`
	}
	volume := func(name string) string { return pod + `.volumes[?(@.name=="` + name + `")]` }
	encoded := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	const onlyNodes, ownDefinitions = "auth: {tls: {betweenNodes: true}}", "loadDefinition: {existingSecret: mine, key: d.json}"
	rendered := map[string]map[string]map[string]any{}
	for _, c := range []struct{ values, object, path, want string }{
		{"", set, env("CLUSTER_NAME"), "warren.$(POD_NAMESPACE)"},
		{"", set, env("CLUSTER_TLS"), ""},
		{"", set, env("LOAD_DEFINITIONS"), ""},
		{"", set, env("STATEFULSET"), "warren"},
		{"", set, pod + ".serviceAccountName", "warren"},
		{"", "Role/warren", ".rules[*].verbs[*]", "get get get"},
		{"", "Role/warren", ".rules[*].resourceNames[*]", "warren data-warren-1 data-warren-2 data-warren-3 data-warren-4"},
		{everything, set, env("CLUSTER_NAME"), "orders"},
		{everything, set, pod + ".priorityClassName", "critical"},
		{everything, set, mount("backups"), "/backups"},
		{everything, set, volume("backups") + ".emptyDir", "{}"},
		{everything, set, ".spec.template.metadata.labels", `{"app.kubernetes.io/component":"mq","app.kubernetes.io/instance":"warren","app.kubernetes.io/name":"warren","team":"shop","tier":"broker"}`},
		{everything, set, ".spec.volumeClaimTemplates[0].metadata.labels.team", ""},
		{everything, set, env("LOAD_DEFINITIONS"), "/etc/warren-definitions/definitions.json"},
		{everything, set, mount("definitions"), "/etc/warren-definitions"},
		{everything, set, volume("definitions") + ".secret.secretName", "warren-definitions"},
		{everything, set, ".spec.template.metadata.annotations.checksum/definitions", fmt.Sprintf("%x", sha256.Sum256([]byte(`{"vhosts":[{"name":"shop"}]}`)))},
		{everything, "Secret/warren-definitions", ".data.*", encoded(`{"vhosts":[{"name":"shop"}]}`)},
		{`loadDefinition: {definitions: '{"users": []}'}`, "Secret/warren-definitions", ".data.*", encoded(`{"users": []}`)},
		{ownDefinitions, set, volume("definitions") + ".secret.secretName", "mine"},
		{ownDefinitions, set, volume("definitions") + ".secret.items", `[{"key":"d.json","path":"definitions.json"}]`},
		{everything, "Service/warren", ".spec.ports[*].port", "5672 15672 1883 15675 5671 15671 8883"},
		{everything, "Service/warren-nodes", `.spec.ports[?(@.name=="prometheus")].port`, "15692"},
		{everything, "Service/warren-nodes", `.metadata.labels.app\.kubernetes\.io/component`, "nodes"},
		{everything, "ServiceMonitor/warren", `.spec.selector.matchLabels.app\.kubernetes\.io/component`, "nodes"},
		{everything, "ServiceMonitor/warren", ".metadata.labels.team", "monitoring"},
		{everything, "Ingress/warren", ".spec.ingressClassName", "nginx"},
		{everything, "Ingress/warren", ".spec.tls", `[{"hosts":["mq.example.com"],"secretName":"web"}]`},
		{everything, "Ingress/warren", ".spec.rules[0].http.paths[0].backend.service", `{"name":"warren","port":{"name":"http"}}`},
		{everything, "NetworkPolicy/warren", ".spec.ingress[0]", `{"from":[{"podSelector":{"matchLabels":{"app.kubernetes.io/instance":"warren","app.kubernetes.io/name":"warren"}}}]}`},
		{everything, "NetworkPolicy/warren", ".spec.ingress[1].ports[*].port", "5672 15672 1883 15675 5671 15671 8883"},
		{everything, "NetworkPolicy/warren", ".spec.ingress[1].from", `[{"podSelector":{"matchLabels":{"app":"shop"}}}]`},
		{everything, "NetworkPolicy/warren", ".spec.ingress[2]", `{"from":[{"namespaceSelector":{}}],"ports":[{"port":15692}]}`},
		{onlyNodes, set, env("CLUSTER_TLS"), "true"},
		{onlyNodes, set, env("TLS_CA"), "/etc/warren-tls/ca.crt"},
		{onlyNodes, set, env("AMQPS_ADDR"), ""},
		{onlyNodes, set, mount("tls"), "/etc/warren-tls"},
		{onlyNodes, "Secret/warren-tls", ".type", "kubernetes.io/tls"},
		{"podSecurityContext: {runAsUser: 4711}", set, pod + ".securityContext.runAsUser", "4711"},
	} {
		if rendered[c.values] == nil {
			rendered[c.values] = objects(t, c.values)
		}
		if got := query(t, rendered[c.values][c.object], c.path); got != c.want {
			t.Errorf("%s %s is %s, want %s", c.object, c.path, got, c.want)
		}
	}
}

func TestOpenShiftAssignsIDs(t *testing.T) {
	const want = `{"fsGroupChangePolicy":"OnRootMismatch","runAsNonRoot":true,"seccompProfile":{"type":"RuntimeDefault"}}`
	if got := query(t, objects(t, "", "security.openshift.io/v1")[set], pod+".securityContext"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestRefusedValues(t *testing.T) {
	for values, want := range map[string]string{
		"replicaCount: 2":          "must be 1, 3 or 5",
		"ingress: {enabled: true}": "needs ingress.hostname",
		"loadDefinition: {existingSecret: mine, definitions: {users: []}}": "not both",
	} {
		if _, err := render(t, parse(t, values)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", values, err, want)
		}
	}
}

const manifestHead = `# A cluster of three nodes, for kubectl. It is rendered from the chart in deploy/helm by
# "make chart CHART_ARGS=-update".
# Make the Secret first, and put the name of your image in place of warren:local:
#   kubectl create secret generic warren --from-literal=rabbitmq-password="$(openssl rand -hex 16)" \
#     --from-literal=cluster-secret="$(openssl rand -hex 32)"
#   kubectl apply -f warren.yaml
`

// TestManifest compares deploy/kubernetes/warren.yaml with the chart. The tests in integration
// start its pods as processes.
func TestManifest(t *testing.T) {
	files, err := render(t, map[string]any{
		"image": map[string]any{"tag": "local"},
		"auth":  map[string]any{"existingPasswordSecret": "warren", "existingClusterSecret": "warren"},
	})
	if err != nil {
		t.Fatal(err)
	}
	text := manifestHead
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if file := strings.TrimSpace(files[name]); file != "" {
			text += "---\n" + file + "\n"
		}
	}
	const path = "../kubernetes/warren.yaml"
	if *update {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if old, err := os.ReadFile(path); err != nil || string(old) != text {
		t.Errorf("%s differs from the chart (%v): run make chart CHART_ARGS=-update", path, err)
	}
}
