package integration

import (
	"bytes"
	"encoding/json"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"warren/integration/harness"
)

// allowedImports says which packages of this module a package may import, its tests aside. Imports
// point down, never back. A package without an entry follows the nearest directory above it.
// "x/..." means x and all packages below it.
var allowedImports = map[string][]string{
	"protocol/wire":       {},
	"protocol":            {"protocol/buffer", "protocol/wire"},
	"protocol/buffer":     {},
	"protocol/mqtt":       {"protocol/buffer"},
	"fsm/internal":        {},
	"fsm/internal/due":    {"fsm/internal/shrink"},
	"fsm/meter":           {},
	"fsm/limit":           {"fsm/command", "fsm/meter", "protocol/wire"},
	"fsm/quota":           {"fsm/command", "fsm/limit", "protocol/wire"},
	"fsm/command":         {"protocol/wire"},
	"fsm/access":          {"fsm/command", "fsm/limit", "fsm/meter", "fsm/internal/...", "protocol/wire"},
	"fsm/topology":        {"fsm/command", "fsm/limit", "fsm/meter", "fsm/quota", "fsm/policy", "fsm/internal/...", "protocol/wire"},
	"fsm/policy":          {"fsm/meter", "fsm/internal/...", "protocol/wire"},
	"fsm/queue":           {"fsm/command", "fsm/limit", "fsm/meter", "fsm/quota", "fsm/policy", "fsm/internal/...", "protocol/wire"},
	"fsm/vhost":           {"fsm/command", "fsm/limit", "fsm/meter", "fsm/quota", "fsm/internal/...", "fsm/topology", "fsm/policy", "fsm/queue", "protocol/wire"},
	"fsm":                 {"fsm/access", "fsm/command", "fsm/limit", "fsm/meter", "fsm/quota", "fsm/internal/...", "fsm/topology", "fsm/policy", "fsm/queue", "fsm/vhost", "protocol/wire"},
	"fsm/fsmtest":         {"fsm/...", "protocol/wire"},
	"cluster/events":      {},
	"cluster/mux":         {},
	"cluster/vfs":         {},
	"cluster/raftlog":     {"cluster/vfs"},
	"cluster/members":     {"cluster/liveness", "cluster/mux", "cluster/pulse", "cluster/vfs"},
	"cluster/formation":   {"cluster/members", "cluster/pulse", "cluster/vfs"},
	"cluster":             {"cluster/..."},
	"cluster/clustertest": {"cluster/..."},
	"node/shovel":         {},
	"node/alarm":          {"cluster/pulse"},
	"node/guard":          {"fsm", "fsm/access", "fsm/policy"},
	"node/session":        {"node/status", "fsm/access", "fsm/command", "fsm/limit", "fsm/quota", "protocol/wire"},
	"node/direct":         {"node/session", "cluster/members", "fsm"},
	"node/streams":        {"fsm", "node/status", "protocol/wire"},
	"node/amqp":           {"node/session", "node/status", "node/streams", "fsm/command", "fsm/limit", "protocol", "protocol/wire"},
	"node/mqtt": {"node/session", "node/status", "fsm", "fsm/command", "fsm/limit", "fsm/topology", "protocol/mqtt", "protocol/buffer",
		"protocol/wire"},
	"node/divergence":           {},
	"node/certs":                {},
	"node/defaults":             {},
	"node/listen":               {},
	"node/statefulset":          {},
	"node/suggest":              {},
	"node/status":               {},
	"node/websocket":            {},
	"node/image":                {},
	"node/observe":              {"fsm", "fsm/command", "fsm/topology", "node/session", "node/status", "protocol/wire"},
	"node/leader":               {"cluster", "fsm", "fsm/command", "node/shovel", "node/status", "node/streams"},
	"node/calls":                {"cluster"},
	"node/datadir":              {"cluster", "cluster/vfs", "fsm", "fsm/command", "node/image", "node/msgstore", "node/replica"},
	"node/proposer":             {"fsm", "fsm/command"},
	"node/delivery":             {"fsm/command"},
	"node/replica":              {"fsm", "fsm/command"},
	"node/msgstore":             {"cluster/vfs", "fsm", "fsm/command"},
	"node":                      {"node/...", "cluster/...", "fsm", "fsm/access", "fsm/command", "fsm/limit", "fsm/meter", "fsm/policy", "fsm/quota", "fsm/topology", "protocol", "protocol/mqtt", "protocol/wire"},
	"cmd/internal":              {"node/alarm", "node/certs", "node/defaults", "node/suggest"},
	"cmd/warren":                {"node", "node/alarm", "node/certs", "node/datadir", "node/defaults", "node/statefulset", "node/suggest", "cmd/warren/...", "cmd/internal/..."},
	"cmd/warrenctl":             {"cmd/warrenctl/...", "cmd/internal/...", "node/shovel", "node/suggest", "protocol"},
	"cmd/warrenperf":            {"cmd/warrenperf/...", "cmd/internal/usage", "protocol", "protocol/mqtt", "protocol/wire"},
	"integration/tutorial":      {"integration/tutorial/..."},
	"integration":               {"integration/harness"},
	"integration/harness":       {},
	"integration/differential":  {"protocol", "protocol/wire"},
	"integration/chaos":         {"integration/chaos/...", "integration/damage", "integration/faultdisk", "integration/harness"},
	"integration/chaos/clients": {"integration/chaos/history", "protocol/mqtt"},
	"deploy/bench":              {},
	"deploy/sbom":               {},
	"docs/compat":               {},
	"protocol/gen":              {"protocol/..."},

	"node/management/request":    {"fsm", "fsm/access", "fsm/command", "fsm/limit", "fsm/topology", "node/status", "protocol/wire"},
	"node/management/statistics": {"fsm", "fsm/topology", "node/management/request", "node/status"},
	"node/management/clients":    {"fsm", "fsm/command", "node/management/request", "node/management/statistics", "node/status"},
	"node/management/messages":   {"fsm", "fsm/access", "fsm/command", "node/management/request", "protocol/wire"},
	"node/management/mqtt":       {"fsm", "fsm/access", "fsm/command", "fsm/topology", "node/management/clients", "node/management/request", "node/mqtt", "node/status", "protocol/mqtt"},
	"node/management/nodes":      {"cluster/events", "fsm", "node/management/clients", "node/management/request", "node/management/statistics", "node/status", "protocol"},
	"node/management/metrics":    {"fsm", "fsm/limit", "fsm/meter", "fsm/quota", "fsm/topology", "node/management/nodes", "node/management/request", "node/management/statistics", "node/status", "protocol"},
	"node/management/resources": {"fsm", "fsm/access", "fsm/command", "fsm/limit", "fsm/policy", "fsm/quota", "fsm/topology", "node/management/clients",
		"node/management/request", "node/management/statistics", "node/shovel", "node/status", "node/suggest", "protocol", "protocol/wire"},
	"node/management": {"node/management/...", "node/status"},
}

// homes lists the only packages that may import certain libraries, tests and tools aside.
var homes = map[string][]string{
	"github.com/hashicorp/raft":           {"cluster", "node/replica", "node/msgstore"},
	"github.com/hashicorp/raft-boltdb/v2": {"cluster"},
	"github.com/hashicorp/memberlist":     {"cluster/members"},
	"golang.org/x/crypto/argon2":          {"node/guard"},
	"github.com/prometheus/client_golang": {"node"},
	"github.com/prometheus/common":        {"node"},
	"github.com/dlclark/regexp2":          {"node/guard"},
	"github.com/pires/go-proxyproto":      {"node/listen"},
	"github.com/coder/websocket":          {"node/websocket"},
	"github.com/rabbitmq/amqp091-go":      {"integration", "cmd/warren", "cmd/warrenperf", "node/shovel"},
}

// A goPackage is the output of "go list -json" for a package.
type goPackage struct {
	Dir, ImportPath, Name, Doc string
	Imports                    []string
	GoFiles                    []string
	TestGoFiles, XTestGoFiles  []string
}

// path returns the package's path within the module, "" for its root.
func (p goPackage) path() string { return within(p.ImportPath) }

func within(importPath string) string {
	return strings.TrimPrefix(strings.TrimPrefix(importPath, "warren"), "/")
}

func ours(importPath string) bool {
	return importPath == "warren" || strings.HasPrefix(importPath, "warren/")
}

func listPackages(t *testing.T) []goPackage {
	t.Helper()
	cmd := exec.Command("go", "list", "-e", "-json=Dir,ImportPath,Name,Doc,Imports,GoFiles,TestGoFiles,XTestGoFiles", "./...")
	cmd.Dir = harness.ModuleRoot()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	var all []goPackage
	for dec := json.NewDecoder(strings.NewReader(string(out))); ; {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatalf("go list: %v", err)
		}
		all = append(all, p)
	}
}

// matches says whether a path matches one of the patterns.
func matches(path string, patterns []string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		below, all := strings.CutSuffix(pattern, "/...")
		return path == pattern || all && (path == below || strings.HasPrefix(path, below+"/"))
	})
}

// allowance returns the entry of allowedImports that applies to a package.
func allowance(path string) (string, []string) {
	for dir := path; dir != "." && dir != ""; dir = filepath.Dir(dir) {
		if allowed, ok := allowedImports[dir]; ok {
			return dir, allowed
		}
	}
	return "", nil
}

// TestTopLevel fails if there is a new directory at the top level.
func TestTopLevel(t *testing.T) {
	entries, err := os.ReadDir(harness.ModuleRoot())
	must(t, err)
	fixed := []string{"cmd", "node", "fsm", "protocol", "cluster", "deploy", "integration", "docs", "bin", "dist"}
	for _, e := range entries {
		if e.IsDir() && !strings.HasPrefix(e.Name(), ".") && !slices.Contains(fixed, e.Name()) {
			t.Errorf("%s is no directory of the top level", e.Name())
		}
	}
}

// TestImportDirection checks the imports of every package against allowedImports and homes.
func TestImportDirection(t *testing.T) {
	for _, p := range listPackages(t) {
		rule, allowed := allowance(p.path())
		if rule == "" {
			t.Errorf("%s is in no entry of the import map", p.path())
			continue
		}
		for _, imported := range p.Imports {
			path := within(imported)
			if ours(imported) && !matches(path, allowed) && !strings.HasPrefix(path, rule+"/internal") {
				t.Errorf("%s imports %s", p.path(), path)
			}
			for library, at := range homes {
				isIt := imported == library || strings.HasPrefix(imported, library+"/")
				if isIt && !slices.ContainsFunc(at, func(h string) bool { return matches(p.path(), []string{h + "/..."}) }) {
					t.Errorf("%s imports %s", p.path(), imported)
				}
			}
		}
	}
}

// TestPackageDocs wants every package to have a doc comment.
func TestPackageDocs(t *testing.T) {
	for _, p := range listPackages(t) {
		if p.Name != "" && len(p.GoFiles) > 0 && !documented(t, p) {
			t.Errorf("package %s (%s) has no doc comment", p.Name, p.path())
		}
		if len(p.GoFiles) == 0 && len(p.TestGoFiles)+len(p.XTestGoFiles) > 0 {
			t.Errorf("%s holds tests only: it needs a doc.go that says what for", p.path())
		}
	}
}

// documented says whether a file of the package has a package comment of at least two words.
func documented(t *testing.T, p goPackage) bool {
	t.Helper()
	return slices.ContainsFunc(p.GoFiles, func(name string) bool {
		file, err := parser.ParseFile(token.NewFileSet(), filepath.Join(p.Dir, name), nil, parser.PackageClauseOnly|parser.ParseComments)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			return true
		}
		return hasText(file.Doc)
	})
}

func hasText(doc *ast.CommentGroup) bool { return doc != nil && len(strings.Fields(doc.Text())) > 1 }

var testName = regexp.MustCompile(`\bTest[A-Z]\w*`)

// TestNamedTests wants every test to exist that a test, a comment, a document or a script names. A
// name may be the beginning of several, as in "go test -run".
func TestNamedTests(t *testing.T) {
	// Tests of amqp091-go, examples, and a field of "go list".
	foreign := regexp.MustCompile(`^Test(ConnectionRecovery|Connection_.*|RabbitMQQueue.*|IntegrationRecover.*|X|GoFiles)$`)
	var tests strings.Builder
	named := map[string]string{} // where
	err := filepath.WalkDir(harness.ModuleRoot(), func(path string, d fs.DirEntry, err error) error {
		name := d.Name()
		if err != nil || d.IsDir() {
			if slices.Contains([]string{".git", ".data", "bin", "dist", "node_modules"}, name) {
				return fs.SkipDir
			}
			return err
		}
		if !slices.Contains([]string{".go", ".md", ".mjs", ".sh"}, filepath.Ext(name)) && name != "Makefile" && name != "extended.txt" {
			return nil
		}
		text, err := os.ReadFile(path)
		for _, m := range testName.FindAllIndex(text, -1) {
			test := string(text[m[0]:m[1]])
			if bytes.HasSuffix(text[:m[0]], []byte("\nfunc ")) {
				tests.WriteString(" " + test)
			} else if !foreign.MatchString(test) {
				named[test] = path
			}
		}
		return err
	})
	must(t, err)
	for test, path := range named {
		if !strings.Contains(tests.String(), " "+test) {
			t.Errorf("%s names %s, which does not exist", path, test)
		}
	}
}
