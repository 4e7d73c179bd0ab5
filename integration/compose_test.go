package integration

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/integration/harness"
)

// A composed is a running project of docker compose.
type composed struct {
	command []string
	env     []string
}

func (c *composed) run(args ...string) (string, error) {
	cmd := exec.Command(c.command[0], append(c.command[1:len(c.command):len(c.command)], args...)...)
	cmd.Env = c.env
	out, err := cmd.Output()
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		err = fmt.Errorf("docker compose %s: %w\n%s", strings.Join(args, " "), err, exit.Stderr)
	}
	return strings.TrimSpace(string(out)), err
}

func (c *composed) must(t testing.TB, args ...string) string {
	t.Helper()
	out, err := c.run(args...)
	must(t, err)
	return out
}

// start starts services, which end with the test. After a failure their logs are shown.
func (c *composed) start(t testing.TB) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			logs, _ := c.run("logs", "--tail", "40")
			t.Logf("logs:\n%s", logs)
		}
		if _, err := c.run("down", "-v", "--rmi", "local", "--timeout", "5"); err != nil {
			t.Log(err)
		}
	})
	c.must(t, "up", "-d")
}

// TestCompose builds and starts compose.yaml, and has docker kill the leader, twice. Other nodes
// keep confirming, and nothing confirmed is lost.
func TestCompose(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	project, c := composeUp(t)
	for _, n := range c.nodes {
		wantMQTT(t, project.must(t, "port", n.Name, "1883"))
	}
	version := project.must(t, "exec", "-T", "node0", "warrenctl", "cluster_status")
	if !regexp.MustCompile(`on Warren \d+\.\d+\.\d+`).MatchString(version) {
		t.Errorf("the nodes have no version:\n%s", version)
	}
	// This is what the documented line runs when the node that it asks is down.
	if _, err := project.run("kill", ""); err == nil {
		t.Fatal("docker compose kill accepts an empty name")
	}
	for round := 1; round <= 2; round++ {
		name := project.must(t, "exec", "-T", "node0", "warrenctl", "leader")
		leader := c.nodes[slices.IndexFunc(c.nodes, func(n *node) bool { return n.Name == name })]
		flows := startFlows(t, c)
		progress(t, flows, 300)
		before := reportSilence(t, flows, leader, fmt.Sprintf("round %d: before", round))
		project.must(t, "kill", name)
		leader.awaitEnd(t, "docker killed it")
		progress(t, flows, 500)
		wantNoOutage(t, flows, leader, before, fmt.Sprintf("round %d: docker kill of the leader %s", round, leader.Name))
		if s, err := project.state(name); err != nil || s.Status != "exited" {
			t.Fatalf("the killed node is %q, %v", s.Status, err)
		}
		project.must(t, "start", leader.Name)
		follow(t, project, leader)
		leader.waitReady(t)
		progress(t, flows, 200)
		judge(t, flows, leader)
	}
	project.waitHealthy(t, "node0", "node1", "node2")
}

// TestComposeDefaults checks that compose.yaml needs no variable, and has the documented ports.
func TestComposeDefaults(t *testing.T) {
	t.Parallel()
	project := &composed{command: append(composeCommand(t), "-f", filepath.Join(harness.ModuleRoot(), "compose.yaml"))}
	config := project.must(t, "config")
	if !strings.Contains(config, "GO_IMAGE: golang:") { // docker-compose 1.29 passes unset arguments as empty
		t.Errorf("no Go image in\n%s", config)
	}
	var published []string
	for _, m := range regexp.MustCompile(`(?:127\.0\.0\.1:|published: "?)(\d+)`).FindAllStringSubmatch(config, -1) {
		published = append(published, m[1])
	}
	doc, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "docs", "install.md"))
	must(t, err)
	var documented []string
	for _, m := range regexp.MustCompile(`\| (\d+) \| (\d+) \| http://localhost:(\d+) \|`).FindAllStringSubmatch(string(doc), -1) {
		documented = append(documented, m[1:]...)
	}
	if len(published) != 9 || !slices.Equal(published, documented) {
		t.Errorf("compose.yaml publishes %v, install.md names %v", published, documented)
	}
}

// wantMQTT checks that an MQTT 3.1.1 client without a name can connect.
func wantMQTT(t *testing.T, addr string) {
	t.Helper()
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	answer := make([]byte, 4)
	_, err = io.WriteString(c, "\x10\x0c\x00\x04MQTT\x04\x02\x00\x00\x00\x00")
	must(t, err)
	must(t, c.SetReadDeadline(time.Now().Add(time.Minute)))
	if _, err = io.ReadFull(c, answer); err != nil || string(answer) != " \x02\x00\x00" {
		t.Errorf("%s answers %x, %v", addr, answer, err)
	}
}

// composeUp runs "docker compose up" for compose.yaml, with a project name and ports of its own.
func composeUp(t *testing.T) (*composed, *cluster) {
	t.Helper()
	needEngine(t)
	image, proxy := goImage(t)
	project := &composed{
		command: append(composeCommand(t), "-f", filepath.Join(harness.ModuleRoot(), "compose.yaml"), "-p", fmt.Sprintf("warrentest%d", os.Getpid())),
		env:     append(os.Environ(), image, proxy),
	}
	c := &cluster{}
	for i := range 3 {
		n := &node{}
		n.Name, n.AMQP, n.HTTP = fmt.Sprintf("node%d", i), harness.FreeAddr(), harness.FreeAddr()
		n.URL, n.Log = "amqp://guest:guest@"+n.AMQP+"/", filepath.Join(t.TempDir(), n.Name)
		for name, addr := range map[string]string{"AMQP": n.AMQP, "HTTP": n.HTTP, "MQTT": harness.FreeAddr()} {
			project.env = append(project.env, fmt.Sprintf("%s_PORT_%d=%s", name, i, port(addr)))
		}
		c.nodes = append(c.nodes, n)
	}
	project.start(t)
	for _, n := range c.nodes {
		follow(t, project, n)
	}
	c.waitReady(t)
	return project, c
}

// follow starts a process for a node that prints the log of its container, and ends with it.
func follow(t *testing.T, project *composed, n *node) {
	t.Helper()
	n.Command = []string{"docker", "logs", "--follow", "--tail", "40", project.must(t, "ps", "-q", n.Name)}
	must(t, n.Process.Start())
	t.Cleanup(func() { must(t, n.Kill()) })
}

// needEngine wants a docker engine that answers. Without one the test fails in CI, and is skipped
// elsewhere.
func needEngine(t *testing.T) {
	t.Helper()
	docker := needProgram(t, "docker")
	if out, err := exec.Command(docker, "info", "--format", "{{.ServerVersion}}").CombinedOutput(); err != nil {
		missing(t, "no docker engine answers (deploy/dockerd.sh starts one): %v %s", err, out)
	}
}

// composeCommand is docker compose 2 or docker-compose 1.
func composeCommand(t *testing.T) []string {
	t.Helper()
	if exec.Command("docker", "compose", "version").Run() == nil {
		return []string{"docker", "compose"}
	}
	return []string{needProgram(t, "docker-compose")}
}

func port(addr string) string { return addr[strings.LastIndexByte(addr, ':')+1:] }
