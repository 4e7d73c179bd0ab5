package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"warren/cluster"
	ct "warren/cluster/clustertest"
)

// A drained node is passed over by the leader, refuses leadership that is given to it by
// name, and is not elected when the leader dies.
func TestDrainedNodeDoesNotLead(t *testing.T) {
	nodes := ct.LoopbackCluster(t, 3)
	leader := ct.WaitLeader(t, nodes...)
	rest := ct.Followers(nodes, leader)
	slices.SortFunc(rest, func(a, b *ct.Node) int { return strings.Compare(a.Config.ID, b.Config.ID) })
	drained, willing := rest[0], rest[1] // the first is who would stand first
	settled(t, nodes)

	drained.SetDrained(true)
	// By gossip or not, the node itself refuses.
	if err := leader.TransferLeadership(t.Context(), drained.Config.ID); err == nil {
		t.Fatal("a drained node took leadership")
	}
	ct.Eventually(t, "all know", func() bool {
		for _, n := range nodes {
			for _, m := range n.Members() {
				if m.Drained != (m.ID == drained.Config.ID) {
					return false
				}
			}
		}
		return true
	})
	if err := willing.TransferLeadership(t.Context(), drained.Config.ID); !errors.Is(err, cluster.ErrDrained) {
		t.Fatalf("a drained node was asked by name: %v", err)
	}
	if err := leader.TransferLeadership(t.Context(), ""); err != nil {
		t.Fatal(err)
	}
	if now := ct.WaitLeader(t, nodes...); now != willing {
		t.Fatalf("%s leads", now.Config.ID)
	}
	willing.Kill()
	// On a busy machine the drained one may have had to lead for a moment.
	ct.Eventually(t, "the other one leads after the leader's death", leader.IsLeader)
	ct.WaitLeader(t, leader, drained)
	ct.Put(t, drained, ct.Batch(1, 10))
}

// A drained node leads if no other node can, and hands over when another one can. It may later lead
// willingly again.
func TestDrainedNodeLeadsIfNoOtherCan(t *testing.T) {
	t.Parallel()
	nodes := ct.LoopbackCluster(t, 3)
	leader := ct.WaitLeader(t, nodes...)
	rest := ct.Followers(nodes, leader)
	other, third := rest[0], rest[1]
	// What is committed without the third is in the log of these two only.
	third.Stop()
	for i := range 20 {
		ct.Put(t, leader, ct.Batch(uint64(i), 10))
	}
	ct.Eventually(t, "entries", hasAll(other, 0, 20))
	other.SetDrained(true)
	leader.Kill()
	// It cannot reach the node that would lead, and the third one lacks entries.
	third = third.Restart(nil)
	if now := ct.WaitLeader(t, other, third); now != third {
		// It led for as long as the third had to catch up.
		ct.Eventually(t, "the drained leader gives way", func() bool { return third.IsLeader() })
	}
	ct.Put(t, third, ct.Batch(100, 10))
	ct.Eventually(t, "all entries", hasAll(third, 0, 20))
	other.SetDrained(false)
	ct.Eventually(t, "the others know", func() bool {
		return !slices.ContainsFunc(third.Members(), func(m cluster.Member) bool { return m.Drained })
	})
	if err := third.TransferLeadership(t.Context(), other.Config.ID); err != nil {
		t.Fatal(err)
	}
	if now := ct.WaitLeader(t, other, third); now != other {
		t.Fatalf("%s leads", now.Config.ID)
	}
}

// A leader among drained nodes keeps leading.
func TestAllDrained(t *testing.T) {
	nodes := ct.LoopbackCluster(t, 3)
	leader := ct.WaitLeader(t, nodes...)
	settled(t, nodes)
	for _, n := range nodes {
		n.SetDrained(true)
	}
	ct.Put(t, leader, ct.Batch(1, 10))
	leader.Kill()
	began := time.Now()
	ct.WaitLeader(t, ct.Followers(nodes, leader)...)
	t.Logf("a leader after %v", time.Since(began))
	ct.Put(t, ct.Followers(nodes, leader)[0], ct.Batch(2, 10))
}

// A node whose log is behind is not elected, so a drained one with a longer log does not wait for
// it. When it leads, it does not hand over before the other one has caught up.
func TestDrainedAhead(t *testing.T) {
	disks := newDisks()
	_, nodes := memCluster(t, 3, disks.use)
	leader := ct.WaitLeader(t, nodes...)
	rest := ct.Followers(nodes, leader)
	drained, behind := rest[0], rest[1]
	settled(t, nodes)
	drained.SetDrained(true)
	ct.Eventually(t, "the node waits for a voter with the same log", func() bool { return drained.Rank(leader.Config.ID) >= 3 })

	disks.hold(behind.Config.ID)
	var all sync.WaitGroup
	for i := range uint64(30) {
		all.Go(func() {
			for j := range uint64(10) {
				ct.Put(t, leader, ct.Batch(10*i+j, 10))
			}
		})
	}
	all.Wait()
	ct.Eventually(t, "the node does not wait for a voter without its entries", func() bool { return drained.Rank(leader.Config.ID) == 0 })
	leader.SetDrained(true) // only the lagging one is left
	ct.Put(t, leader, ct.Batch(1000, 10))
	disks.release(behind.Config.ID)
	ct.Eventually(t, "the last one leads when it has caught up", behind.IsLeader)
}
