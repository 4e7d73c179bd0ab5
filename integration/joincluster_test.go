package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
)

// A scriptedNode runs under RabbitMQ's names, as in a container of its own.
type scriptedNode struct {
	harness.API
	name, url, bin string
	env            []string
	server         *harness.Program
}

func newScriptedNode(t *testing.T, cookie string) *scriptedNode {
	t.Helper()
	dir, err := os.MkdirTemp("", "join") // short, for the paths of sockets
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(t, os.Symlink(executable(t, "warren"), filepath.Join(dir, "rabbitmq-server")))
	must(t, os.Symlink(executable(t, "warrenctl"), filepath.Join(dir, "rabbitmqctl")))
	clients, peers := harness.FreeAddr(), harness.FreeAddr()
	n := &scriptedNode{API: harness.API{HTTP: harness.FreeAddr()}, name: "rabbit@" + peers, url: "amqp://guest:guest@" + clients, bin: dir}
	n.env = []string{
		"RABBITMQ_NODENAME=" + n.name, "RABBITMQ_ERLANG_COOKIE=" + cookie, "WARREN_DATA_DIR=" + filepath.Join(dir, "data"),
		"WARREN_AMQP_ADDR=" + clients, "WARREN_HTTP_ADDR=" + n.HTTP, "WARREN_CLUSTER_ADDR=" + peers,
		"WARREN_METRICS_ADDR=", "WARREN_MQTT_ADDR=", "WARREN_WEB_MQTT_ADDR=",
	}
	n.start(t)
	return n
}

// start does not wait for the node, because scripts do not.
func (n *scriptedNode) start(t *testing.T) {
	t.Helper()
	n.server = harness.StartProgram(t, "", n.env, filepath.Join(n.bin, "rabbitmq-server"), "--rabbitmq-config", n.bin)
}

func (n *scriptedNode) try(line string) (string, error) {
	cmd := exec.Command(filepath.Join(n.bin, "rabbitmqctl"), strings.Fields(line)...)
	cmd.Env = append(harness.WithoutSettings(os.Environ()), n.env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// script runs commands of rabbitmqctl as under "set -e".
func (n *scriptedNode) script(t *testing.T, lines ...string) {
	t.Helper()
	for _, line := range lines {
		if out, err := n.try(line); err != nil {
			t.Fatalf("rabbitmqctl %s: %v\n%s", line, err, out)
		}
	}
}

func (n *scriptedNode) refuses(t *testing.T, line string, code int, text string) {
	t.Helper()
	out, err := n.try(line)
	if exit := new(exec.ExitError); !errors.As(err, &exit) || exit.ExitCode() != code || !strings.Contains(out, text) {
		t.Fatalf("rabbitmqctl %s: %v, want exit code %d and %q:\n%s", line, err, code, text, out)
	}
}

func (n *scriptedNode) channel(t *testing.T) (ch *amqp.Channel) {
	t.Helper()
	eventually(t, n.name+" serves clients", func() error {
		conn, err := amqp.Dial(n.url)
		if err == nil {
			t.Cleanup(func() { _ = conn.Close() })
			ch, err = conn.Channel()
		}
		return err
	})
	must(t, ch.Confirm(false))
	return ch
}

func (n *scriptedNode) awaitVoters(t *testing.T, want int) {
	t.Helper()
	eventually(t, fmt.Sprint(want, " voters"), func() error { return harness.Voters([]*harness.Node{{API: n.API, Name: n.name}}, want) })
}

// TestJoinClusterScripts forms a cluster as public scripts do, and runs them again on a member.
func TestJoinClusterScripts(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	a, b, c := newScriptedNode(t, "cookie"), newScriptedNode(t, "cookie"), newScriptedNode(t, "cookie")
	join := "join_cluster " + a.name
	b.script(t, "stop_app", "reset", join, "start_app")
	ch := b.channel(t)
	declareDurable(t, ch, "kept")
	confirmed(t, ch, "", "kept", amqp.Publishing{Body: []byte("safe")})
	a.refuses(t, "await_online_nodes 3 -t 0.5", 75, "after 0.5 seconds")

	// Queues without messages do not count as data, and the join outlives the process.
	declareDurable(t, c.channel(t), "own")
	c.refuses(t, join, 65, "stop_app")
	c.script(t, "stop_app", "join_cluster --ram "+a.name, "stop")
	must(t, c.server.Wait(t))
	c.start(t)
	a.script(t, "await_online_nodes 3")
	c.awaitVoters(t, 3)

	// A member keeps its identity, and does not need the node that its script names.
	before, err := b.Cluster()
	must(t, err)
	must(t, a.server.End(syscall.SIGKILL))
	must(t, b.server.End(syscall.SIGKILL))
	b.start(t)
	b.script(t, "stop_app", "reset", join, "start_app")
	wantDepth(t, b.channel(t), "kept", 1)

	other := newScriptedNode(t, "cookie")
	b.script(t, "stop_app", "force_reset")
	b.refuses(t, "join_cluster "+other.name, 65, "belongs to another cluster")
	b.refuses(t, "start_app", 65, "reset was refused")
	wantDepth(t, b.channel(t), "kept", 1)
	if after, err := b.Cluster(); err != nil || after.NodeID != before.NodeID {
		t.Errorf("the member %s is now %s: %v", before.NodeID, after.NodeID, err)
	}

	// Without its volume, the first node forms a second cluster. A script must not hide that.
	must(t, os.RemoveAll(filepath.Join(a.bin, "data")))
	a.start(t)
	a.channel(t)
	b.script(t, "stop_app")
	if out, err := b.try(join); err != nil || !strings.Contains(out, "second cluster") {
		t.Errorf("rabbitmqctl %s: %v\n%s", join, err, out)
	}
	b.script(t, "start_app")
	a.script(t, "stop_app", "join_cluster "+b.name, "start_app")
	wantDepth(t, a.channel(t), "kept", 1)
}

// TestJoinClusterRefusals: a node keeps messages of every kind, and joins only a node that it reaches.
func TestJoinClusterRefusals(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	n, stranger := newScriptedNode(t, "cookie"), newScriptedNode(t, "another")
	for _, args := range []amqp.Table{nil, {"x-queue-type": "stream"}} {
		ch := n.channel(t)
		_, err := ch.QueueDeclare("q", true, false, false, false, args)
		must(t, err)
		confirmed(t, ch, "", "q", amqp.Publishing{})
		n.script(t, "stop_app")
		n.refuses(t, "reset", 65, "holds messages")
		n.refuses(t, "join_cluster "+stranger.name, 65, "holds messages")
		n.script(t, "start_app")
		ch = n.channel(t)
		wantDepth(t, ch, "q", 1)
		_, err = ch.QueueDelete("q", false, false, false)
		must(t, err)
	}
	n.script(t, "add_user kept kept", "stop_app")
	n.refuses(t, "join_cluster "+stranger.name, 65, "another Erlang cookie")
	n.refuses(t, "join_cluster "+n.name, 65, "is this node")
	if out, err := n.try("join_cluster -t 0.5 rabbit@" + harness.FreeAddr()); err == nil {
		t.Errorf("joined a node that does not exist:\n%s", out)
	}
	n.refuses(t, "-n "+stranger.name+" stop_app", 64, "own machine")
	n.script(t, "start_app", "authenticate_user kept kept", "stop_app", "reset", "start_app")
	n.refuses(t, "authenticate_user kept kept", 65, "kept")

	ch := n.channel(t)
	must(t, ch.ExchangeDeclare("later", "x-delayed-message", true, false, false, false, amqp.Table{"x-delayed-type": "direct"}))
	confirmed(t, ch, "later", "q", amqp.Publishing{Headers: amqp.Table{"x-delay": int32(3600_000)}})
	n.script(t, "stop_app")
	n.refuses(t, "reset", 65, "holds messages")
}

// testOtherClusters forms clusters in containers of an image: by a script, by Bitnami's variables and
// as RabbitMQ's cluster operator does.
func testOtherClusters(t *testing.T, env []string) {
	dir := filepath.Join(harness.ModuleRoot(), "integration", "rabbitmqimage")
	c := &composed{env: env, command: append(composeCommand(t),
		"-f", filepath.Join(dir, "clusters.yml"), "--project-directory", dir, "-p", fmt.Sprintf("warrenjoin%d", os.Getpid()))}
	c.start(t)
	await := func(service, script string) {
		t.Helper()
		eventually(t, service+": "+script, func() error {
			_, err := c.run("exec", "-T", service, "bash", "-ec", script)
			return err
		})
	}
	await("first", "rabbitmqctl await_online_nodes 2 -t 5; rabbitmqctl -n rabbit@second await_startup -t 5")
	await("queue", "rabbitmqctl await_online_nodes 2 -t 5; rabbitmqctl authenticate_user user secret; test -d /bitnami/rabbitmq/mnesia/warren")
	await("own-0", "rabbitmqctl add_member rabbit@own-1 -t 5; rabbitmqctl add_member rabbit@own-2 -t 5; rabbitmqctl add_vhost kept")

	// The operator's startup probe, its reconciler, and the preStop hook.
	const probe = `rabbitmqctl eval 'rabbit_nodes:reached_target_cluster_size().' | grep -q '^true$'`
	await("pod0", probe+`; rabbitmqctl authenticate_user operator secret; rabbitmqctl add_vhost kept
		rabbitmq-plugins set --online rabbitmq_peer_discovery_k8s rabbitmq_prometheus rabbitmq_management
		rabbitmqctl enable_feature_flag all; rabbitmq-queues rebalance all
		rabbitmq-upgrade await_online_quorum_plus_one -t 604800; rabbitmq-upgrade await_online_synchronized_mirror -t 604800
		rabbitmq-upgrade drain -t 604800`)
	if log := c.must(t, "logs", "pod0"); strings.Contains(log, " from=") {
		t.Errorf("a part of the operator's configuration is not supported:\n%s", log)
	}

	// A seed that has lost its volume joins its old cluster.
	c.must(t, "up", "-d", "--force-recreate", "--renew-anon-volumes", "pod0", "own-0")
	for _, seed := range []string{"pod0", "own-0"} {
		await(seed, "rabbitmqctl list_vhosts | grep -q kept")
	}
}
