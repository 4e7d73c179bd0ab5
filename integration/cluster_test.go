package integration

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
)

// A cluster is a set of nodes on the loopback interface, or a running peer, which has URLs only.
type cluster struct {
	dir   string // data directories and logs
	nodes []*node
	peer  bool
}

// A node is a server under test. Its methods fail the test where those of harness.Node return errors.
type node struct{ harness.Node }

// startCluster starts a cluster that ends with the test, and waits until every node serves clients.
// args are more flags of "warren serve".
func startCluster(t testing.TB, size int, args ...string) *cluster {
	t.Helper()
	c := newCluster(t, size, args...)
	c.start(t)
	return c
}

// newCluster makes a cluster whose nodes the test starts. It ends with the test.
func newCluster(t testing.TB, size int, args ...string) *cluster {
	t.Helper()
	skipWithPeer(t)
	c := layOut(t, size, args)
	t.Cleanup(func() { c.end(t.Failed(), t.Logf) })
	return c
}

// layOut chooses directories, addresses and arguments of nodes.
func layOut(t testing.TB, size int, args []string) *cluster {
	t.Helper()
	warren := executable(t, "warren")
	dir, err := os.MkdirTemp("", "warren-test-")
	if err != nil {
		t.Fatal(err)
	}
	c := &cluster{dir: dir}
	var join []string
	for i := range size {
		n := &node{}
		n.Name, n.Program = fmt.Sprintf("n%d", i+1), []string{warren}
		n.Dir, n.Log = filepath.Join(dir, n.Name), filepath.Join(dir, n.Name+".log")
		n.AMQP, n.Peer, n.HTTP = harness.FreeAddr(), harness.FreeAddr(), harness.FreeAddr()
		n.MQTT, n.WebMQTT = harness.FreeAddr(), harness.FreeAddr()
		n.URL = "amqp://guest:guest@" + n.AMQP + "/"
		c.nodes, join = append(c.nodes, n), append(join, n.Peer)
	}
	for _, n := range c.nodes {
		n.SetArgs(join, size, args...)
	}
	return c
}

// node returns the i-th node, counted from 0 and around the end.
func (c *cluster) node(i int) *node { return c.nodes[i%len(c.nodes)] }

// others returns all nodes but one.
func (c *cluster) others(not *node) []*node {
	var rest []*node
	for _, n := range c.nodes {
		if n != not {
			rest = append(rest, n)
		}
	}
	return rest
}

func (c *cluster) byName(name string) *node {
	for _, n := range c.nodes {
		if n.Name == name {
			return n
		}
	}
	return nil
}

// start starts all nodes and waits until they serve clients.
func (c *cluster) start(t testing.TB) {
	t.Helper()
	for _, n := range c.nodes {
		n.start(t)
	}
	c.waitReady(t)
}

// waitReady waits until every running node serves clients.
func (c *cluster) waitReady(t testing.TB) {
	t.Helper()
	for _, n := range c.nodes {
		if n.Running() {
			n.waitReady(t)
		}
	}
}

// killAll kills all nodes at once: none has ended when the last one gets its signal.
func (c *cluster) killAll(t testing.TB) {
	t.Helper()
	for _, n := range c.nodes {
		must(t, n.Signal(syscall.SIGKILL))
	}
	for _, n := range c.nodes {
		n.kill(t)
	}
}

// restart kills all nodes at once and starts them again.
func (c *cluster) restart(t testing.TB) {
	t.Helper()
	c.killAll(t)
	c.start(t)
}

// end kills all nodes. After a failure, and with WARREN_TEST_KEEP, their data and logs stay.
func (c *cluster) end(failed bool, logf func(string, ...any)) {
	for _, n := range c.nodes {
		if err := n.Kill(); err != nil {
			logf("%v", err)
		}
	}
	if failed || os.Getenv("WARREN_TEST_KEEP") != "" {
		logf("data directories and logs are kept in %s", c.dir)
		return
	}
	if err := os.RemoveAll(c.dir); err != nil {
		logf("remove %s: %v", c.dir, err)
	}
}

// leader waits until one of the running nodes leads.
func (c *cluster) leader(t testing.TB) (leader *node) {
	t.Helper()
	eventually(t, "find the leader", func() (err error) {
		leader, err = c.findLeader()
		return err
	})
	return leader
}

// follower returns a node that does not lead.
func (c *cluster) follower(t testing.TB) *node { return c.others(c.leader(t))[0] }

// withRole returns the leader or a follower.
func (c *cluster) withRole(t testing.TB, role string) *node {
	if role == "leader" {
		return c.leader(t)
	}
	return c.follower(t)
}

func (c *cluster) findLeader() (*node, error) {
	var running []*harness.Node
	for _, n := range c.nodes {
		if n.Running() {
			running = append(running, &n.Node)
		}
	}
	leader, err := harness.Leader(running)
	if err != nil {
		return nil, err
	}
	return c.byName(leader.Name), nil
}

// lead transfers leadership to a node.
func (c *cluster) lead(t testing.TB, n *node) {
	t.Helper()
	eventually(t, n.Name+" leads", func() error {
		now, err := c.findLeader()
		if err != nil || now == n {
			return err
		}
		return errors.Join(fmt.Errorf("%s leads", now.Name), now.Transfer(n.Name))
	})
}

// leadsNot returns an error unless all nodes know a leader, and it is another one.
func leadsNot(nodes []*node, not *node) error {
	for _, n := range nodes {
		if info, err := n.Cluster(); err != nil || info.Leader == not.Name || info.Leader == "" {
			return fmt.Errorf("%s: %q leads, %w", n.Name, info.Leader, err)
		}
	}
	return nil
}

// awaitVoters waits until a node sees a cluster of so many members, which all vote.
func awaitVoters(t testing.TB, n *node, want int) {
	t.Helper()
	eventually(t, fmt.Sprint(want, " voters"), func() error { return harness.Voters([]*harness.Node{&n.Node}, want) })
}

// listen changes the address for clients of a node that was not started.
func (n *node) listen(amqp string) {
	n.AMQP, n.URL = amqp, "amqp://guest:guest@"+amqp+"/"
	n.Args = append(n.Args, "--amqp-addr", amqp)
}

// forget removes a lost node from the cluster. The leader may have removed it already.
func forget(t testing.TB, helper *node, id string) {
	t.Helper()
	eventually(t, "the lost node is forgotten", func() error {
		out, err := helper.tryCtl("forget_cluster_node", id)
		if err != nil && !strings.Contains(out, "has no node") {
			return fmt.Errorf("%w: %s", err, out)
		}
		return nil
	})
}

// startLoad starts warrenperf with two producers and two consumers on all nodes. It counts lost,
// duplicate and misplaced messages.
func (c *cluster) startLoad(t testing.TB, args ...string) *harness.Program {
	t.Helper()
	var uris []string
	for _, n := range c.nodes {
		uris = append(uris, n.URL)
	}
	return harness.StartProgram(t, "", nil, executable(t, "warrenperf"), append(args, "--uris", strings.Join(uris, ","),
		"--producers", "2", "--consumers", "2", "--quorum-queue", "--flag", "persistent", "--verify")...)
}

// must fails the test on an error.
func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (n *node) start(t testing.TB)     { t.Helper(); must(t, n.Start()) }
func (n *node) kill(t testing.TB)      { t.Helper(); must(t, n.Kill()) }
func (n *node) stop(t testing.TB)      { t.Helper(); must(t, n.Stop()) }
func (n *node) pause(t testing.TB)     { t.Helper(); must(t, n.Pause()) }
func (n *node) resume(t testing.TB)    { t.Helper(); must(t, n.Resume()) }
func (n *node) wipe(t testing.TB)      { t.Helper(); must(t, n.Wipe()) }
func (n *node) waitReady(t testing.TB) { t.Helper(); must(t, n.WaitReady(n.Crashed)) }

// awaitEnd waits until the process has ended by itself.
func (n *node) awaitEnd(t testing.TB, why string) {
	t.Helper()
	eventually(t, n.Name+" ends: "+why, func() error {
		if n.Running() {
			return errors.New("it runs")
		}
		return nil
	})
}

// peakMemory returns the most resident memory that the process has had, in bytes.
func (n *node) peakMemory(t testing.TB) int64 {
	t.Helper()
	_, peak, err := n.Memory()
	must(t, err)
	return peak
}

// ctl runs warrenctl with a node and returns what it prints. A failure fails the test.
func (n *node) ctl(t testing.TB, args ...string) string {
	t.Helper()
	out, err := n.tryCtl(args...)
	if err != nil {
		t.Fatalf("warrenctl %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return out
}

func (n *node) tryCtl(args ...string) (string, error) {
	ctl := filepath.Join(programs.bin, "warrenctl")
	out, err := exec.Command(ctl, append([]string{"--node", "http://" + n.HTTP}, args...)...).CombinedOutput()
	return string(out), err
}

// needAddr fails the test if an address is in use that its programs cannot change.
func needAddr(t testing.TB, addr string) {
	t.Helper()
	harness.MustBeExtended(t, "the fixed address "+addr)
	// Another test may have a node there for a moment: some settings are tried with their defaults.
	for end := time.Now().Add(3 * time.Minute); !harness.IsFree(addr); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("%s is in use, and the programs of this test know no other address: stop what listens there", addr)
		}
	}
}

// shared holds clusters for the many tests that leave a cluster as they found it.
var shared struct {
	sync.Mutex
	clusters map[int]*cluster
}

// sharedCluster returns the cluster of one or three nodes that tests of client behaviour share, or as
// many nodes of a peer.
func sharedCluster(t testing.TB, size int) *cluster {
	t.Helper()
	if urls := peerURLs(); urls != nil {
		return peerCluster(urls[:min(size, len(urls))])
	}
	shared.Lock()
	defer shared.Unlock()
	if c := shared.clusters[size]; c != nil {
		return c
	}
	c := layOut(t, size, nil)
	if shared.clusters == nil {
		shared.clusters = map[int]*cluster{}
	}
	shared.clusters[size] = c
	c.start(t)
	return c
}

func stopShared(failed bool) {
	shared.Lock()
	defer shared.Unlock()
	for _, c := range shared.clusters {
		c.end(failed, func(format string, args ...any) { fmt.Fprintf(os.Stderr, format+"\n", args...) })
	}
}

func peerCluster(urls []string) *cluster {
	c := &cluster{peer: true}
	for i, u := range urls {
		n := clientsOf(strings.TrimSuffix(u, "/") + "/")
		n.Name = fmt.Sprintf("peer%d", i+1)
		if uri, err := amqp.ParseURI(u); err == nil {
			n.AMQP = net.JoinHostPort(uri.Host, fmt.Sprint(uri.Port))
			n.URL = "amqp://" + uri.Username + ":" + uri.Password + "@" + n.AMQP + "/"
		}
		c.nodes = append(c.nodes, n)
	}
	return c
}

// clientsOf returns a server that the test does not start, for clients of a URL.
func clientsOf(url string) *node {
	n := &node{}
	n.URL = url
	return n
}
