package cluster_test

import (
	"os"
	"strings"
	"testing"

	ct "warren/cluster/clustertest"
	"warren/cluster/members"
)

// TestReplacedByCopy: a node is cut off, and another process takes its place on a copy of its data
// directory. When it is back, it ends with an error that says so, and the copy stays.
func TestReplacedByCopy(t *testing.T) {
	t.Parallel()
	net := ct.NewNetwork()
	var nodes []*ct.Node
	failed := make(chan error, 1)
	for i := range 3 {
		cfg := memConfig(net, i, 3)
		cfg.DataDir = t.TempDir()
		if i == 2 {
			cfg.OnFail = func(err error) { failed <- err }
		}
		nodes = append(nodes, ct.Open(t, cfg))
	}
	wantOneCluster(t, nodes)
	original := nodes[2]
	net.Partition([]string{ip(2)}, []string{ip(0), ip(1), ip(3)})
	cfg := memConfig(net, 3, 3)
	cfg.ID, cfg.DataDir = original.Config.ID, t.TempDir()
	if err := os.CopyFS(cfg.DataDir, os.DirFS(original.Config.DataDir)); err != nil {
		t.Fatal(err)
	}
	nodes[2] = ct.Open(t, cfg)
	ct.WaitLeader(t, nodes...)
	ct.Put(t, nodes[2], ct.Batch(2, 16))
	ct.Eventually(t, "the entry on the copy", hasAll(nodes[2], 2, 3))
	net.HealExcept(ip(3)) // Only the others can tell the original. TestStaleDirectory lets the two meet.
	<-failed
	original.KillFailed(members.ErrReplaced)
	ct.WaitLeader(t, nodes...)
	ct.Put(t, nodes[2], ct.Batch(3, 16))
	wantSame(t, nodes...)
}

// A stopped node is moved to another host, and goes on there. Later the old host starts the old
// data directory: that process ends, because it lacks entries that the node has confirmed.
func TestStaleDirectory(t *testing.T) {
	t.Parallel()
	net := ct.NewNetwork()
	var nodes []*ct.Node
	for i := range 3 {
		cfg := memConfig(net, i, 3)
		cfg.DataDir = t.TempDir()
		nodes = append(nodes, ct.Open(t, cfg))
	}
	wantOneCluster(t, nodes)
	old := nodes[2].Config
	nodes[2].Stop()
	moved := memConfig(net, 3, 3)
	moved.ID, moved.DataDir = old.ID, t.TempDir()
	if err := os.CopyFS(moved.DataDir, os.DirFS(old.DataDir)); err != nil {
		t.Fatal(err)
	}
	nodes[2] = ct.Open(t, moved)
	ct.WaitLeader(t, nodes...)
	for i := range 10 {
		ct.Put(t, nodes[2], ct.Batch(uint64(i+2), 16))
	}
	failed := make(chan error, 1)
	old.OnFail = func(err error) { failed <- err }
	old.Network = net.Host(ip(2))
	stale := ct.Open(t, old)
	if err := <-failed; !strings.Contains(err.Error(), "this data directory is a copy") {
		t.Error(err)
	}
	stale.End()
	ct.Put(t, nodes[2], ct.Batch(100, 16))
	wantSame(t, nodes...)
}

// TestCopyBesideOriginal starts a node on a copy of a running node's data directory, without any
// address to join. It must find the original and end.
func TestCopyBesideOriginal(t *testing.T) {
	net := ct.NewNetwork()
	var nodes []*ct.Node
	for i := range 3 {
		cfg := memConfig(net, i, 3)
		cfg.DataDir = t.TempDir()
		nodes = append(nodes, ct.Open(t, cfg))
	}
	wantOneCluster(t, nodes)
	ct.Put(t, nodes[0], ct.Batch(2, 16))
	cfg := memConfig(net, 3, 3)
	cfg.ID, cfg.DataDir, cfg.Join, cfg.Expect = nodes[2].Config.ID, t.TempDir(), nil, 0
	if err := os.CopyFS(cfg.DataDir, os.DirFS(nodes[2].Config.DataDir)); err != nil {
		t.Fatal(err)
	}
	failed := make(chan error, 1)
	cfg.OnFail = func(err error) { failed <- err }
	copied := ct.Open(t, cfg)
	if err := <-failed; !strings.Contains(err.Error(), "this data directory is a copy") {
		t.Error(err)
	}
	copied.End()
	ct.Put(t, nodes[0], ct.Batch(3, 16))
	wantSame(t, nodes...)
}
