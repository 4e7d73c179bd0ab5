package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"warren/integration/harness"
)

// TestRollingRestart restarts all nodes with deploy/rolling-restart.sh, under load. Clients see no
// other error than the one of a drained node. Leadership moves once, and nothing confirmed is lost.
//
// row: 1.6 maintenance
func TestRollingRestart(t *testing.T) {
	t.Parallel()
	// With this timeout, only a leader that transfers leadership is replaced quickly. Any other
	// election would show as a long silence.
	c := startCluster(t, 3, "--heartbeat-timeout", "20s")
	flows := startFlows(t, c)
	progress(t, flows, 300)
	calm := reportSilence(t, flows, nil, "before")
	before, err := c.node(0).Cluster()
	must(t, err)

	restarts := t.TempDir() // the script asks with a file, and goes on when it is gone
	script := exec.Command(needProgram(t, "bash"), filepath.Join(harness.ModuleRoot(), "deploy", "rolling-restart.sh"))
	for _, n := range c.nodes {
		script.Args = append(script.Args, "http://"+n.HTTP)
	}
	script.Env = append(harness.WithoutSettings(os.Environ()), "WARRENCTL="+executable(t, "warrenctl"), "TIMEOUT=60",
		`RESTART=touch "`+restarts+`/$NODE"; while test -e "`+restarts+`/$NODE"; do sleep 0.05; done`)
	ended := make(chan error, 1)
	go func() {
		out, err := script.CombinedOutput()
		t.Logf("%s", out)
		ended <- err
	}()
	var order []*node
	for range c.nodes {
		n := awaitRestart(t, c, restarts, ended)
		progress(t, flows, 200)
		n.stop(t)
		n.start(t)
		must(t, os.Remove(filepath.Join(restarts, n.Name)))
		order = append(order, n)
	}
	must(t, receive(t, "the end of the script", ended))
	progress(t, flows, 200)
	wantNoOutage(t, flows, nil, calm, "over the restart of all nodes")
	after, err := c.node(0).Cluster()
	must(t, err)
	if order[2].Name != before.Leader || after.Term != before.Term+1 {
		t.Errorf("the leader was %s, nodes were restarted in the order %s, %s, %s, and the term went from %d to %d: want the leader last, and one change",
			before.Leader, order[0].Name, order[1].Name, order[2].Name, before.Term, after.Term)
	}
	for _, f := range flows {
		f.finish(t)
	}
	for _, f := range flows {
		for _, err := range append(f.pub.errs, f.con.errs...) {
			if !strings.Contains(err.Error(), "CONNECTION_FORCED - Node was put into maintenance mode") {
				t.Errorf("a client was told %v", err)
			}
		}
		for _, err := range f.check(loss{publisher: true, consumer: true}) {
			t.Error(err)
		}
	}
}

// awaitRestart waits until the script asks for the restart of a node.
func awaitRestart(t *testing.T, c *cluster, dir string, ended <-chan error) (n *node) {
	t.Helper()
	eventually(t, "the script asks for a restart", func() error {
		select {
		case err := <-ended:
			t.Fatalf("the script has ended: %v", err)
		default:
		}
		for _, n = range c.nodes {
			if _, err := os.Stat(filepath.Join(dir, n.Name)); err == nil {
				return nil
			}
		}
		return errors.New("it does not")
	})
	return n
}

// TestGrowAndShrink resizes a cluster from one node to three, to five and back to three, under
// load, with the documented commands. Clients of the first node notice nothing.
//
// row: 1.6 membership reconciliation
func TestGrowAndShrink(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 1)
	first := c.node(0)
	f := startFlow(t, c, first, first)
	progress(t, []*flow{f}, 200)
	for len(c.nodes) < 5 {
		var added []*node
		for range 2 {
			added = append(added, c.add(t, first))
		}
		for _, n := range added {
			first.ctl(t, "add_member", n.Name)
			n.waitReady(t)
		}
		progress(t, []*flow{f}, 200)
	}
	for _, n := range c.nodes[3:] {
		first.ctl(t, "await_online_quorum_plus_one", n.Name)
		first.ctl(t, "drain", n.Name)
		first.ctl(t, "forget_cluster_node", n.Name)
		wantRemoved(t, n)
		progress(t, []*flow{f}, 200)
	}
	eventually(t, "three members", func() error { // the list includes what gossip knows
		info, err := first.Cluster()
		if err == nil && len(info.Members) != 3 {
			err = fmt.Errorf("they are %+v", info.Members)
		}
		return err
	})
	f.finish(t)
	for _, err := range f.check(loss{}) {
		t.Error(err)
	}
	if f.pub.moved+f.con.moved > 0 {
		t.Error("a client lost its connection")
	}

	// Of three, one may be drained; then the others are needed, and what to do is said.
	c.nodes[1].ctl(t, "drain")
	out, err := first.tryCtl("drain", c.nodes[2].Name)
	if err == nil || !strings.Contains(out, c.nodes[1].Name+" is drained") || !strings.Contains(out, "--force") {
		t.Errorf("a second node was drained, or no next step is said: %v\n%s", err, out)
	}
	if out, err := first.tryCtl("await_online_quorum_plus_one", "-t", "0.5"); err == nil || !strings.Contains(out, "time is up") {
		t.Errorf("await: %v\n%s", err, out)
	}
	eventually(t, "the drained node in cluster_status", func() error { // other nodes learn it by gossip
		if out := first.ctl(t, "cluster_status"); !strings.Contains(out, "Node: "+c.nodes[1].Name+", status: marked for maintenance") {
			return fmt.Errorf("cluster_status:\n%s", out)
		}
		return nil
	})
	first.ctl(t, "revive", c.nodes[1].Name)
	c.nodes[1].waitReady(t)
	first.ctl(t, "await_online_quorum_plus_one")
	// A restart ends it too.
	first.ctl(t, "drain", c.nodes[2].Name)
	c.nodes[2].stop(t)
	c.nodes[2].start(t)
	c.nodes[2].waitReady(t)
}

// add starts one more node, which joins through another.
func (c *cluster) add(t *testing.T, through *node) *node {
	t.Helper()
	n := newCluster(t, 1).node(0)
	n.Name = fmt.Sprintf("n%d", len(c.nodes)+1)
	n.Args = append(n.Args, "--node-name", n.Name, "--join", through.Peer)
	c.nodes = append(c.nodes, n)
	n.start(t)
	return n
}
