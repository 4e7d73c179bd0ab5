package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"warren/integration/harness"
)

// A docStep is a command in a document, with the output that the document shows.
type docStep struct {
	line    int
	command string
	want    []string // lines; … stands for anything
}

// commandWords matches lines that are commands although they have no prompt.
var commandWords = regexp.MustCompile(`^(bin/|deploy/)?(warren|warrenctl|warrenperf|curl|make|go|kill|cd|docker|kubectl|systemctl|helm|rabbitmqctl|rabbitmqadmin|python3|npx|tar|sha256sum|deploy/\S+\.sh|[A-Z_]+=\S+)( |$)`)

// docSteps returns the commands in the indented blocks of a document.
func docSteps(text string) (steps []docStep) {
	lines := strings.Split(text, "\n")
	for at := 0; at < len(lines); at++ {
		line, indented := strings.CutPrefix(lines[at], "    ")
		command, prompt := strings.CutPrefix(line, "$ ")
		if !indented || !prompt && !commandWords.MatchString(line) {
			continue
		}
		s := docStep{line: at + 1, command: command}
		for strings.HasSuffix(s.command, `\`) && at+1 < len(lines) {
			at++
			s.command += "\n" + lines[at]
		}
		for prompt && at+1 < len(lines) {
			next, more := strings.CutPrefix(lines[at+1], "    ")
			if !more || strings.HasPrefix(next, "$ ") {
				break
			}
			s.want = append(s.want, next)
			at++
		}
		steps = append(steps, s)
	}
	return steps
}

// shownElsewhere names the tests that run some commands in another way, because these commands need
// a machine of their own, stop what others use, or take long.
var shownElsewhere = []struct{ document, command, test string }{
	{"README.md", `warren demo`, "TestDemo"},
	{"README.md", `^docker compose`, "TestCompose"},
	{"compose.md", `^docker build`, "TestRabbitMQImage"},
	{"install.md", `^(make release|sha256sum)`, "TestRelease"},
	{"install.md", `^docker`, "TestCompose"},
	{"install.md", `^helm`, "TestChart"},
	{"install.md", `^(SECRET=|systemctl)`, "TestPackages"},
	{"cluster.md", `^warren serve`, "TestFormation"},
	{"security.md", `^WARRENCTL_USER=ops .* delete_user guest$`, "TestUsers"},
	{"cluster.md", `^warrenctl add_member`, "TestWipedNode"},
	{"cluster.md", `^warrenctl forget_cluster_node`, "TestRemoveRunningNodes"},
	{"troubleshooting.md", `^warrenctl add_member`, "TestWipedNode"},
	{"troubleshooting.md", `^warren serve`, "TestFormation"},
	{"balancers.md", `^warren serve`, "TestBehindBalancer"},
	{"security.md", `^warren serve`, "TestTLS"},
	{"backup.md", `^warrenctl backup|^warren restore`, "TestBackup"},
	{"backup.md", `^warren backup`, "TestRunbookMajorityLost"},
	{"troubleshooting.md", `^warren (verify|reset)`, "TestDamaged"},
	{"maintenance.md", `^warrenctl -n http://a:15672 (await|drain)|^RESTART=`, "TestRollingRestart"},
	{"maintenance.md", `^systemctl restart warren`, "TestSystemd"},
	{"performance.md", `^warrenperf mqtt`, "TestMQTTLoad"},
	{"monitoring.md", `^go tool pprof`, "TestProfiles"},
	{"security.md", `close_all_connections`, "TestWarrenctlVHosts"},
	{"moving.md", ``, "TestMoving"},
	{"runbooks.md", ``, "TestRunbook"},
	{"testing.md", `^make chaos`, "TestChaos"},
	{"testing.md", `^go test`, "TestDisk"},
	{"performance.md", `make bench`, "TestSuite"},
}

// docSetup prepares what the commands of a document expect.
var docSetup = map[string]string{
	"limits.md": `curl -fsS -u guest:guest -X PUT http://localhost:15672/api/queues/%2F/invoices -d '{"durable":true}'`,
	"messages.md": `
		for q in orders dead-orders orders-eu; do
			curl -fsS -u guest:guest -X PUT http://localhost:15672/api/queues/%2F/$q -d '{"durable":true}'
		done
		curl -fsS -u guest:guest -X PUT http://localhost:15672/api/exchanges/%2F/orders-x -d '{"type":"topic","durable":true}'
		curl -fsS -u guest:guest -X POST http://localhost:15672/api/bindings/%2F/e/orders-x/q/orders-eu -d '{"routing_key":"orders.#"}'`,
	"security.md": "warrenctl add_user web <<<secret",
	"streams.md":  `curl -fsS -u guest:guest -X PUT http://localhost:15672/api/queues/%2F/events -d '{"durable":true,"arguments":{"x-queue-type":"stream"}}'`,
}

// TestDocs runs the commands of the documents in their order, and wants the output that they show.
// It also checks the links between documents.
func TestDocs(t *testing.T) {
	skipWithPeer(t)
	c := startCluster(t, 3) // of its own: the documents set policies for all queues, and more
	root := harness.ModuleRoot()
	documents, err := filepath.Glob(filepath.Join(root, "docs", "*.md"))
	must(t, err)
	for _, path := range append(documents, filepath.Join(root, "README.md")) {
		name := filepath.Base(path)
		t.Run(name, func(t *testing.T) {
			text, err := os.ReadFile(path)
			must(t, err)
			checkLinks(t, path, string(text))
			runDoc(t, c, name, docSteps(string(text)))
		})
	}
}

var docLink = regexp.MustCompile(`\]\(([^)#:]+)(#[^)]*)?\)`)

func checkLinks(t *testing.T, path, text string) {
	t.Helper()
	for _, m := range docLink.FindAllStringSubmatch(text, -1) {
		if _, err := os.Stat(filepath.Join(filepath.Dir(path), m[1])); err != nil {
			t.Errorf("a link leads nowhere: %v", err)
		}
	}
}

// ciRuns matches the commands that .ci/run runs itself, this test among them.
var ciRuns = regexp.MustCompile(`^make( (build|lint|test|test-all|race))+$`)

func runDoc(t *testing.T, c *cluster, name string, steps []docStep) {
	var todo []docStep
	for _, s := range steps {
		if ciRuns.MatchString(uncommented(s.command)) {
			continue
		}
		if !elsewhere(name, s.command) {
			todo = append(todo, s)
		}
	}
	if len(todo) == 0 {
		return
	}
	sh := startShell(t, c)
	must(t, os.Symlink(pythonWithPika(t), filepath.Join(sh.bin, "python3")))
	if setup := docSetup[name]; setup != "" {
		sh.run(t, docStep{command: "set -e\n" + setup + "\nset +e"})
	}
	for _, s := range todo {
		if !sh.run(t, s) {
			t.Fatalf("%s:%d: this does not do what the document says:\n%s", name, s.line, s.command)
		}
	}
}

func elsewhere(document, command string) bool {
	for _, e := range shownElsewhere {
		if e.document == document && regexp.MustCompile(e.command).MatchString(uncommented(command)) {
			return true
		}
	}
	return false
}

var docComment = regexp.MustCompile(`\s+# .*$`)

func uncommented(command string) string { return docComment.ReplaceAllString(command, "") }

// A shell is a bash that runs the commands of a document, with the addresses of the cluster instead
// of the usual ones.
type shell struct {
	*harness.Program
	bin   string // the first directory of its PATH
	ports *strings.Replacer
	count int
}

func startShell(t *testing.T, c *cluster) *shell {
	t.Helper()
	bin := t.TempDir()
	for _, name := range []string{"warren", "warrenctl", "warrenperf"} {
		must(t, os.Symlink(executable(t, name), filepath.Join(bin, name)))
	}
	var usual []string
	usual = append(usual, "localhost:1883", c.node(0).MQTT)
	for i, n := range c.nodes {
		usual = append(usual, fmt.Sprintf("localhost:%d", 5672+i), n.AMQP, fmt.Sprintf("localhost:%d", 15672+i), n.HTTP)
	}
	env := []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "WARRENCTL_NODES=" + c.node(0).HTTP, "AMQP_URL=" + c.node(0).URL, "PYTHONDONTWRITEBYTECODE=1", "PYTHONUNBUFFERED="} // lines come whole
	return &shell{Program: harness.StartProgram(t, harness.ModuleRoot(), env, needProgram(t, "bash")), bin: bin, ports: strings.NewReplacer(append(usual, "bin/warren", "warren")...)}
}

// run runs a command and waits for the output that the document shows. The command finds a password
// on its standard input. Commands like list_queues are repeated until they show that output.
func (sh *shell) run(t *testing.T, s docStep) bool {
	t.Helper()
	from := len(sh.Lines())
	ok := sh.once(t, s.command)
	for _, want := range s.want {
		pattern := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(want)), "…", ".*"))
		eventually(t, fmt.Sprintf("%q prints %q", s.command, want), func() error {
			for _, line := range sh.Lines()[from:] {
				if pattern.MatchString(line) {
					return nil
				}
			}
			if strings.HasPrefix(s.command, "warrenctl list_") {
				ok = sh.once(t, s.command) && ok
			}
			return fmt.Errorf("it is not among\n%s", strings.Join(sh.Lines()[from:], "\n"))
		})
	}
	return ok
}

// once runs a command and reports whether it succeeded.
func (sh *shell) once(t *testing.T, command string) bool {
	t.Helper()
	sh.count++
	end := fmt.Sprintf("--- %d: ", sh.count)
	if _, err := fmt.Fprintf(sh.In, "{ %s\n} <<<secret; echo '%s'$?\n", sh.ports.Replace(command), end); err != nil {
		t.Fatal(err)
	}
	sh.AwaitLine(t, end, 1)
	for _, line := range sh.Lines() {
		if code, ended := strings.CutPrefix(line, end); ended && code != "0" {
			t.Errorf("exit code %s of %s", code, command)
			return false
		}
	}
	return true
}
