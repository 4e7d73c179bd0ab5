package cluster_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"warren/cluster"
	ct "warren/cluster/clustertest"
)

// namedCluster opens n nodes with the names node0, node1 and so on, and returns the leader first.
func namedCluster(t *testing.T, n int, change func(*cluster.Config)) (*ct.Network, []*ct.Node) {
	t.Helper()
	net, nodes := memCluster(t, n, func(cfg *cluster.Config) {
		cfg.Name = "node" + cfg.ID[1:]
		if change != nil {
			change(cfg)
		}
	})
	leader := ct.WaitLeader(t, nodes...)
	settled(t, nodes)
	time.Sleep(time.Second) // gossip spreads the names
	return net, append([]*ct.Node{leader}, ct.Followers(nodes, leader)...)
}

// newcomer opens a node with a new id and an empty data directory on a host.
func newcomer(t *testing.T, net *ct.Network, id, name, ip string) *ct.Node {
	t.Helper()
	return ct.Open(t, cluster.Config{ID: id, Name: name, BindAddr: ip + ":7900", Network: net.Host(ip), Join: hosts(3)})
}

func idsOf(nodes ...*ct.Node) (ids []string) {
	for _, n := range nodes {
		ids = append(ids, n.Config.ID)
	}
	slices.Sort(ids)
	return ids
}

// wantMembers waits until the first node sees exactly these members, and all of them vote.
func wantMembers(t *testing.T, nodes ...*ct.Node) {
	t.Helper()
	want := idsOf(nodes...)
	ct.Eventually(t, fmt.Sprint("voters ", want), func() bool {
		nonVoter := func(m cluster.Member) bool { return m.Member && !m.Voter }
		return slices.Equal(nodes[0].Voters(), want) && !slices.ContainsFunc(nodes[0].Members(), nonVoter)
	})
}

// isolate cuts a node off from all hosts of these tests.
func isolate(net *ct.Network, n *ct.Node) {
	for i := range 10 {
		if ip(i) != host(n)[0] {
			net.Partition(host(n), []string{ip(i)})
		}
	}
}

// wantRemoved waits until a node has stopped because of its removal.
func wantRemoved(t *testing.T, n *ct.Node) {
	t.Helper()
	ct.Eventually(t, n.Config.ID+" learns of its removal", func() bool { return n.Stats().Waiting == "nothing: "+cluster.ErrRemoved.Error() })
	n.KillFailed(cluster.ErrRemoved)
}

func TestRemoveRunningNode(t *testing.T) {
	for _, c := range []struct{ size, asked, removed int }{
		{3, 0, 1}, {3, 1, 1}, {3, 2, 1}, {3, 0, 0}, {3, 1, 0}, {2, 0, 0}, {2, 1, 0}, {2, 1, 1},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				_, nodes := namedCluster(t, c.size, nil)
				gone, start := nodes[c.removed], time.Now()
				if err := nodes[c.asked].Remove(t.Context(), gone.Config.Name); err != nil {
					t.Fatal(err)
				}
				wantRemoved(t, gone)
				if took := time.Since(start); took > 2*time.Second {
					t.Errorf("the node stopped after %s", took)
				}
				rest := ct.Followers(nodes, gone)
				wantMembers(t, rest...)
				if listed := rest[0].Members(); len(listed) != len(rest) {
					t.Errorf("the removed node is still listed: %+v", listed)
				}
				ct.Put(t, rest[0], ct.Batch(1, 10))
			})
		})
	}
}

// TestRemovedLeaderStopsAtOnce: the answers that a removed leader has not delivered yet are lost. The
// removal must report success all the same.
func TestRemovedLeaderStopsAtOnce(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 3, nil)
		leader, asked := nodes[0], nodes[1]
		net.Delay(func(from, to string) time.Duration {
			if from == host(leader)[0] && to == host(asked)[0] {
				return 200 * time.Millisecond
			}
			return 0
		})
		result := make(chan error, 1)
		go func() { result <- asked.Remove(t.Context(), leader.Config.Name) }()
		wantRemoved(t, leader)
		net.Reset(host(leader)[0], host(asked)[0])
		if err := <-result; err != nil {
			t.Error(err)
		}
	})
}

// TestRemovedNodeMissesTheEntry cuts a node off during its removal. It asks the leader when the
// heartbeats stay away, before Raft's own timers run out.
func TestRemovedNodeMissesTheEntry(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 3, nil)
		leader, gone := nodes[0], nodes[1]
		net.Refuse(host(leader)[0], host(gone)[0])
		net.Reset(host(leader)[0], host(gone)[0])
		start := time.Now()
		if err := leader.Remove(t.Context(), gone.Config.ID); err != nil {
			t.Fatal(err)
		}
		wantRemoved(t, gone)
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("the node stopped after %s", took)
		}
	})
}

// TestRemovedNodeCannotPropose removes a node that does not look at its membership in time.
func TestRemovedNodeCannotPropose(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, nodes := namedCluster(t, 3, nil)
		leader, gone := nodes[0], nodes[1]
		gone.Stop()
		gone = gone.Restart(func(cfg *cluster.Config) { cfg.Timing.Retry = time.Hour })
		ct.Put(t, gone, ct.Batch(1, 10))
		if err := leader.Remove(t.Context(), gone.Config.ID); err != nil {
			t.Fatal(err)
		}
		answer := make(chan cluster.Answer, 1)
		gone.Propose(ct.Batch(2, 10), func(a cluster.Answer) { answer <- a })
		if a := <-answer; a != cluster.Refused {
			t.Errorf("the batch of a removed node is %s", a)
		}
		gone.End()
	})
}

// TestRemovalNeedsAMajorityNow asks right after a voter was cut off, while it still counts as
// alive.
func TestRemovalNeedsAMajorityNow(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 3, nil)
		leader, running, silent := nodes[0], nodes[1], nodes[2]
		isolate(net, silent)
		for _, n := range []*ct.Node{running, leader} {
			if err := running.Remove(t.Context(), n.Config.ID); !errors.Is(err, cluster.ErrQuorum) {
				t.Fatalf("removing %s: %v", n.Config.ID, err)
			}
		}
		if !leader.IsLeader() {
			t.Error("a refused removal changed the leader")
		}
		if err := running.Remove(t.Context(), "unknown"); !errors.Is(err, cluster.ErrNoSuchNode) {
			t.Errorf("removing an unknown node: %v", err)
		}
		running.Kill()
		if err := leader.Remove(t.Context(), silent.Config.ID); !errors.Is(err, cluster.ErrNoLeader) {
			t.Errorf("removing a node without a majority: %v", err)
		}
		wantMembers(t, nodes...)
	})
}

// TestConcurrentRemovals: with one of four voters down, either of two removals leaves a majority,
// but both do not.
func TestConcurrentRemovals(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 4, nil)
		nodes[3].Kill()
		net.Delay(func(string, string) time.Duration { return 5 * time.Millisecond })
		results := make(chan error, 2)
		for _, n := range nodes[1:3] {
			go func() { results <- nodes[0].Remove(t.Context(), n.Config.ID) }()
		}
		if first, second := <-results, <-results; first != nil || !errors.Is(second, cluster.ErrQuorum) {
			t.Errorf("the removals ended with %v and %v", first, second)
		}
		ct.Put(t, nodes[0], ct.Batch(1, 10))
		nodes[1].End()
		nodes[2].End()
	})
}

// TestChangeAfterSnapshot lets a node lead that has the latest configuration from a snapshot only.
func TestChangeAfterSnapshot(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		_, nodes := namedCluster(t, 4, func(cfg *cluster.Config) { cfg.TrailingBytes, cfg.SegmentBytes = 1, 4096 })
		leader, late := nodes[0], nodes[1]
		late.Stop()
		compact := func() {
			for i := range uint64(20) {
				ct.Put(t, leader, ct.Batch(i, 2000))
			}
			if err := leader.Snapshot(); err != nil {
				t.Fatal(err)
			}
		}
		compact() // so that no waiting append has the removal
		if err := leader.Remove(t.Context(), nodes[3].Config.ID); err != nil {
			t.Fatal(err)
		}
		wantRemoved(t, nodes[3])
		compact()
		late = late.Restart(nil)
		ct.Eventually(t, "a snapshot", func() bool { return late.Machine.Restores() > 0 })
		ct.Eventually(t, "the transfer", func() bool { return leader.TransferLeadership(t.Context(), late.Config.ID) == nil && late.IsLeader() })
		if err := late.Remove(t.Context(), leader.Config.ID); err != nil {
			t.Fatal(err)
		}
		wantRemoved(t, leader)
	})
}

// TestReplaceAllNodes wipes one node after the other, as soon as the previous one votes. Five nodes
// are at MaxVoters.
func TestReplaceAllNodes(t *testing.T) {
	t.Parallel()
	for _, size := range []int{3, 5} {
		inVirtualTime(t, func(t *testing.T) {
			net, nodes := namedCluster(t, size, func(cfg *cluster.Config) {
				cfg.Timing = ct.FastTiming()
				cfg.Timing.NodeGrace = time.Hour // the same address needs none
			})
			ct.Put(t, nodes[0], ct.Batch(1, 10))
			for i, old := range slices.Backward(nodes) {
				old.Kill()
				n := newcomer(t, net, "new-"+old.Config.ID, old.Config.Name, host(old)[0])
				ct.Eventually(t, "a vote for "+n.Config.ID, func() bool { return slices.Contains(n.Voters(), n.Config.ID) })
				if nodes[i] = n; !slices.Equal(n.Voters(), idsOf(nodes...)) {
					t.Fatalf("voters %v, want %v", n.Voters(), idsOf(nodes...))
				}
				settled(t, nodes)
				if err := n.Remove(t.Context(), n.Config.Name); !errors.Is(err, cluster.ErrAmbiguous) {
					t.Fatalf("removing the old node by its name: %v", err)
				}
			}
			ct.Eventually(t, "the first batch", hasAll(nodes[0], 1, 2))
		})
	}
}

// TestReplaceSilentNode replaces a node that is cut off. The first replacement dies before it
// votes, and the leader changes.
func TestReplaceSilentNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		var log logs
		net, nodes := namedCluster(t, 3, func(cfg *cluster.Config) { cfg.Logger = log.logger() })
		old := nodes[2]
		isolate(net, old)
		first := newcomer(t, net, "first", old.Config.Name, ip(7))
		ct.Put(t, first, ct.Batch(1, 10))
		first.Kill()
		second := newcomer(t, net, "second", old.Config.Name, ip(8))
		ct.Eventually(t, "the transfer", func() bool { return nodes[0].TransferLeadership(t.Context(), nodes[1].Config.ID) == nil })
		wantMembers(t, nodes[0], nodes[1], second)
		ct.Eventually(t, "a line in the log", log.has("removed a silent node", "old_id="+old.Config.ID, "new_id=second"))
		net.Heal()
		wantRemoved(t, old)
	})
}

// TestReplaceUnmetNode: two of five nodes lose their disks. The first replacement leads when the second
// one joins, and has never met the node that this one replaces.
func TestReplaceUnmetNode(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 5, nil)
		nodes[3].Kill()
		nodes[4].Kill()
		time.Sleep(5 * time.Minute) // gossip forgets them
		first := newcomer(t, net, "first", nodes[3].Config.Name, ip(7))
		wantMembers(t, first, nodes[0], nodes[1], nodes[2], nodes[4])
		ct.Eventually(t, "the transfer", func() bool { return nodes[0].TransferLeadership(t.Context(), "first") == nil && first.IsLeader() })
		second := newcomer(t, net, "second", nodes[4].Config.Name, ip(8))
		wantMembers(t, first, second, nodes[0], nodes[1], nodes[2])
	})
}

func TestNamesakeIsNotReplaced(t *testing.T) {
	t.Parallel()
	grace := ct.FastTiming().NodeGrace
	t.Run("cut off briefly", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T) {
			net, nodes := namedCluster(t, 3, nil)
			isolate(net, nodes[2])
			twin := newcomer(t, net, "twin", nodes[2].Config.Name, ip(7))
			time.Sleep(grace / 2)
			net.Heal()
			wantMembers(t, append(nodes, twin)...)
			nodes[2].Kill()
			time.Sleep(3 * grace)
			wantMembers(t, append(nodes, twin)...)
		})
	})
	t.Run("by a non-voter that has met it", func(t *testing.T) {
		inVirtualTime(t, func(t *testing.T) {
			net, nodes := namedCluster(t, 3, func(cfg *cluster.Config) { cfg.MaxVoters = 3 })
			settled(t, append(nodes, newcomer(t, net, "twin", nodes[2].Config.Name, ip(7))))
			nodes[2].Kill()
			time.Sleep(3 * grace)
			if got := nodes[0].Voters(); !slices.Equal(got, idsOf(nodes...)) {
				t.Errorf("voters %v", got)
			}
		})
	})
}

// TestJoinedNodeLosesItsLog: a node that has joined does not start under its old id without its
// log, term and vote.
func TestJoinedNodeLosesItsLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 3, nil)
		n := newcomer(t, net, "joined", "joined", ip(7))
		wantMembers(t, append(nodes, n)...)
		n.Kill()
		for _, name := range []string{"stable.db", "wal"} {
			if err := os.RemoveAll(filepath.Join(n.Config.DataDir, name)); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := ct.TryOpen(t, n.Config); !errors.Is(err, cluster.ErrDamaged) {
			t.Errorf("the node starts with %v", err)
		}
	})
}

// TestJoinThatIsDiscarded: a new node has the entry that adds it, but the next leader does not. The
// node was not removed, so it joins again.
func TestJoinThatIsDiscarded(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 3, nil)
		leader, others := nodes[0], nodes[1:]
		net.Partition(host(leader), append(host(others[0]), host(others[1])...))
		net.Partition([]string{ip(3)}, append(host(others[0]), host(others[1])...))
		added := ct.Open(t, cluster.Config{ID: "n3", BindAddr: addr(3), Network: net.Host(ip(3)), Join: []string{leader.Addr()}})
		ct.Eventually(t, "the new node has the log", func() bool { return added.LastIndex() > others[0].LastIndex() })
		ct.WaitLeader(t, others...)
		time.Sleep(time.Minute) // its calls to join fail
		net.Heal()
		wantMembers(t, added, leader, others[0], others[1])
	})
}
