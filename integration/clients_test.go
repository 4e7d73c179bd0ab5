package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"warren/integration/harness"
)

func clientsDir() string { return filepath.Join(harness.ModuleRoot(), "integration", "clients") }

// urlList returns the URLs of nodes with the default vhost spelled out, for clients that take a
// missing one for "".
func urlList(nodes ...*node) string {
	var urls []string
	for _, n := range nodes {
		urls = append(urls, toolURL(n))
	}
	return strings.Join(urls, ",")
}

// pythonWith finds an interpreter that has a module.
func pythonWith(t testing.TB, module string) string {
	t.Helper()
	harness.MustBeExtended(t, "Python")
	for _, path := range []string{"/usr/bin/python3", "python3"} {
		if exec.Command(path, "-c", "import "+module).Run() == nil {
			return path
		}
	}
	missing(t, "no python3 with the module %s (on Debian: apt-get install python3-%[1]s)", module)
	return ""
}

// wantChecks wants a client program to have made all its checks.
func wantChecks(t *testing.T, lines []string, n int) {
	t.Helper()
	ok := 0
	for _, l := range lines {
		if strings.HasPrefix(l, "ok ") {
			ok++
		}
	}
	if ok != n || lines[len(lines)-1] != "ok all" {
		t.Errorf("%d checks, want %d:\n%s", ok, n, strings.Join(lines, "\n"))
	}
}

// TestBunny runs Ruby's client on one node, and with publishers and consumers on different nodes.
func TestBunny(t *testing.T) {
	ruby := needProgram(t, "ruby")
	if exec.Command(ruby, "-e", "require 'bunny'").Run() != nil {
		missing(t, "ruby has no bunny (on Debian: apt-get install ruby-bunny)")
	}
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d_nodes", size), func(t *testing.T) {
			c := sharedCluster(t, size)
			lines := harness.RunProgram(t, clientsDir(), []string{"AMQP_URLS=" + urlList(c.node(0), c.node(1))}, ruby, "bunny_client.rb")
			wantChecks(t, lines, 10)
		})
	}
}

// TestKombu runs kombu, the library of Celery, in the same way.
func TestKombu(t *testing.T) {
	py := pythonWith(t, "kombu")
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprintf("%d_nodes", size), func(t *testing.T) {
			c := sharedCluster(t, size)
			lines := harness.RunProgram(t, clientsDir(), []string{"AMQP_URLS=" + urlList(c.node(0), c.node(1))}, py, "-B", "kombu_client.py")
			wantChecks(t, lines, 8)
		})
	}
}

// TestJava runs RabbitMQ's client for Java, with its automatic recovery.
func TestJava(t *testing.T) {
	t.Parallel()
	needProgram(t, "javac") // java compiles the source, which a runtime alone cannot
	var jars []string
	for _, name := range []string{"amqp-client", "slf4j-api", "slf4j-simple"} {
		jars = append(jars, needFile(t, "/usr/share/java/"+name+".jar"))
	}
	runThroughLeaderKill(t, needProgram(t, "java"), "-cp", strings.Join(jars, ":"), "JavaClient.java")
}

// TestPHP runs php-amqplib, in a program that reconnects.
func TestPHP(t *testing.T) {
	t.Parallel()
	needFile(t, "/usr/share/php/PhpAmqpLib/autoload.php")
	runThroughLeaderKill(t, needProgram(t, "php"), "php_client.php")
}

// needFile returns the path of a file of a Debian package, as needProgram does for a program.
func needFile(t *testing.T, path string) string {
	t.Helper()
	harness.MustBeExtended(t, path)
	if _, err := os.Stat(path); err != nil {
		missing(t, "%v (deploy/setup.sh installs it)", err)
	}
	return path
}

// runThroughLeaderKill runs a client program on three nodes. During its last check the program
// prints the port of its node. That node becomes the leader, and is killed.
func runThroughLeaderKill(t *testing.T, program string, args ...string) {
	t.Helper()
	c := startCluster(t, 3)
	var addrs []string
	byPort := map[string]*node{}
	for _, n := range c.nodes {
		_, port, _ := strings.Cut(n.AMQP, ":")
		addrs, byPort[port] = append(addrs, n.AMQP), n
	}
	p := harness.StartProgram(t, clientsDir(), []string{"AMQP_ADDRS=" + strings.Join(addrs, ",")}, program, args...)
	const connected = "connected to port "
	home := byPort[strings.TrimPrefix(p.AwaitLine(t, connected, 1), connected)]
	c.lead(t, home)
	home.kill(t)
	must(t, p.Wait(t))
	wantChecks(t, p.Lines(), 8)
}

// TestCelery runs 400 tasks on a worker that acknowledges late. Some tasks fail and are
// retried, some run later. The leader, to which the worker is connected, is killed meanwhile. Every
// result arrives. Only tasks that the worker held at that moment run twice.
//
// docs/clients.md explains --without-mingle.
func TestCelery(t *testing.T) {
	t.Parallel()
	py := pythonWith(t, "celery")
	c := startCluster(t, 3)
	leader := c.leader(t)
	rest := c.others(leader)
	const total = 400
	effects := filepath.Join(t.TempDir(), "effects")
	env := func(nodes ...*node) []string {
		return []string{"AMQP_URLS=" + urlList(nodes...), "EFFECTS=" + effects, "TASK_QUEUE=tasks", fmt.Sprint("TASKS=", total)}
	}
	ch := open(t, rest[0])
	declareDurable(t, ch, "tasks")
	worker := harness.StartProgram(t, clientsDir(), env(leader, rest[0], rest[1]), py, "-B", "-m", "celery", "-A", "celery_app", "worker", "--without-mingle", "--loglevel", "WARNING")
	wantConsumers(t, ch, "tasks", 1)
	driver := harness.StartProgram(t, clientsDir(), env(rest[1], rest[0]), py, "-B", "celery_drive.py")
	driver.AwaitResult(t, "a quarter done")
	held := unacknowledged(t, rest[0], "tasks")
	leader.kill(t)
	driver.AwaitResult(t, "all results")
	if err := driver.Wait(t); err != nil {
		t.Error(err)
	}
	if err := worker.Wait(t); err != nil {
		t.Logf("the worker ended with %v", err)
	}
	text, err := os.ReadFile(effects)
	must(t, err)
	done := map[string]int{}
	for line := range strings.Lines(string(text)) {
		done[strings.TrimSpace(line)]++
	}
	again := 0
	for n := range total {
		kind := []string{"plain", "plain", "plain", "flaky", "later"}[n%5]
		count := done[fmt.Sprintf("%s %d", kind, n)]
		if count == 0 {
			t.Errorf("%s task %d was not done", kind, n)
		}
		again += max(count-1, 0)
	}
	// The worker does the tasks that it holds although it can no longer acknowledge them. It gets a
	// few more between the count and the kill.
	if most := held + 8; again > most {
		t.Errorf("%d tasks were done twice, the worker held about %d", again, most)
	}
	if len(done) != total {
		t.Errorf("%d different tasks were done of %d", len(done), total)
	}
	t.Logf("%d tasks, %d of them twice", total, again)
}

// unacknowledged returns how many messages of a queue consumers hold.
func unacknowledged(t testing.TB, n *node, queue string) int {
	t.Helper()
	var q struct {
		Unacknowledged int `json:"messages_unacknowledged"`
	}
	must(t, n.Get("/api/queues/%2F/"+queue, &q))
	return q.Unacknowledged
}
