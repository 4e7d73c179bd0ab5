package cluster_test

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster"
	ct "warren/cluster/clustertest"
	"warren/cluster/pulse"
)

func silenceCluster(t *testing.T) (*ct.Network, []*ct.Node, *ct.Node) {
	t.Helper()
	net := ct.NewNetwork()
	var nodes []*ct.Node
	for i := range 3 {
		cfg := memConfig(net, i, 3)
		cfg.Timing = ct.FastTiming()
		cfg.Timing.LinkTimeout = time.Minute // no link says that the leader is gone
		nodes = append(nodes, ct.Open(t, cfg))
	}
	leader := ct.WaitLeader(t, nodes...)
	settled(t, nodes)
	return net, nodes, leader
}

// TestSilentLeader replaces a leader that no node hears by agreement, before Raft's own random
// timers run out. On a slow machine they may run out first: then it tries once more.
func TestSilentLeader(t *testing.T) {
	for round := 1; ; round++ {
		net, nodes, leader := silenceCluster(t)
		others := ct.Followers(nodes, leader)
		before := others[0].Stood() + others[1].Stood()
		net.Partition(host(leader), append(host(others[0]), host(others[1])...))
		ct.WaitLeader(t, others...)
		stood := others[0].Stood() + others[1].Stood() - before
		net.Heal()
		ct.Put(t, others[0], ct.Batch(1, 10))
		if stood == 1 {
			return
		}
		if round == 5 {
			t.Fatalf("%d stood for election because the leader was silent, in each of %d rounds", stood, round)
		}
	}
}

// inVirtualTime runs a test whose times do not depend on the machine.
func inVirtualTime(t *testing.T, test func(*testing.T)) {
	synctest.Test(t, func(t *testing.T) {
		t.Cleanup(func() { time.Sleep(time.Minute) }) // memberlist's probes outlast their node
		test(t)
	})
}

// TestSilenceIsTimed: an election starts one Timing.Heartbeat after the leader's last append,
// wherever that falls between two beats of the pulse.
func TestSilenceIsTimed(t *testing.T) {
	const margin = 15 * time.Millisecond
	for phase := 10 * time.Millisecond; phase < 125*time.Millisecond; phase += 50 * time.Millisecond {
		inVirtualTime(t, func(t *testing.T) {
			net, nodes, leader := silenceCluster(t)
			others := ct.Followers(nodes, leader)
			stood := func() int { return others[0].Stood() + others[1].Stood() }
			heartbeat, before := leader.Config.Timing.Heartbeat, stood()
			time.Sleep(pulse.Until(heartbeat) + phase)
			ct.Put(t, leader, ct.Batch(1, 10))
			synctest.Wait()
			net.Partition(host(leader), append(host(others[0]), host(others[1])...))
			start := time.Now()
			ct.Eventually(t, "an election", func() bool { return stood() > before })
			if took := time.Since(start); (took - heartbeat).Abs() > margin {
				t.Errorf("%s after a beat: the election started after %s, want %s", phase, took, heartbeat)
			}
			net.Heal()
		})
	}
}

// TestLostMajorityIsReported: both sides of a partition say what they lack before Raft's own timers
// run out, and they count only voters that answer.
func TestLostMajorityIsReported(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes, leader := silenceCluster(t)
		others := ct.Followers(nodes, leader)
		want := func(n *ct.Node, reason string) {
			t.Helper()
			if got := n.Stats().Waiting; got != reason {
				t.Errorf("%s waits for %q, want %q", n.Config.ID, got, reason)
			}
		}
		timing := leader.Config.Timing
		net.Partition(host(others[1]), append(host(leader), host(others[0])...))
		time.Sleep(2 * timing.Heartbeat)
		want(leader, "")
		want(others[0], "")
		want(others[1], "a leader: "+leader.Config.ID+" is silent")

		net.Partition(host(leader), host(others[0]))
		time.Sleep(2 * timing.Heartbeat)
		want(leader, "a majority: 1 of 3 voters answer, 2 are needed")
		time.Sleep(3 * timing.Lease())
		want(leader, "a leader: 1 of 3 voters answer, 2 are needed; if a majority is lost for good, see 'warren recover --help'")

		net.Heal()
		for _, n := range nodes {
			ct.Eventually(t, "nothing is missing", func() bool { return n.Stats().Waiting == "" })
		}
	})
}

// TestRestartedFollowerTrustsTheLeader: an append may reach a follower before the leader's link
// does. The follower must not take the link's process for a successor of the leader's.
func TestRestartedFollowerTrustsTheLeader(t *testing.T) {
	t.Parallel()
	inVirtualTime(t, func(t *testing.T) {
		net, nodes, leader := silenceCluster(t)
		net.Delay(ct.RandomDelay(20 * time.Millisecond))
		follower := ct.Followers(nodes, leader)[0]
		for round := range 20 {
			follower.Kill()
			time.Sleep(time.Duration(round) * 30 * time.Millisecond)
			follower = follower.Restart(nil)
			time.Sleep(2 * time.Second)
			if waits := follower.Stats().Waiting; waits != "" {
				t.Fatalf("after restart %d, the follower waits for %s", round+1, waits)
			}
		}
	})
}

// TestSilentToOne: a node that does not hear the leader does not disturb it while another one does.
func TestSilentToOne(t *testing.T) {
	t.Parallel()
	net, nodes, leader := silenceCluster(t)
	others := ct.Followers(nodes, leader)
	term := leader.Leader().Term
	net.Partition(host(leader), host(others[0]))
	heartbeat := leader.Config.Timing.Heartbeat
	for end := time.Now().Add(4 * heartbeat); time.Now().Before(end); {
		ct.Put(t, leader, ct.Batch(uint64(time.Now().UnixNano()), 10))
	}
	if n := others[0].Stood(); n != 0 {
		t.Errorf("the node that does not hear the leader stood for election %d times", n)
	}
	if l := leader.Leader(); l.Term != term || !l.Self {
		t.Errorf("the leader of term %d is now %+v", term, l)
	}
	net.Heal()
	ct.Eventually(t, "the node follows again", func() bool { return others[0].Leader().Known })
}

// TestRefusedFollower: a firewall refuses the connections of a follower to the leader, which
// reaches it. The leader stays. Both say what is wrong, and the follower, which cannot serve, is
// told to be down.
func TestRefusedFollower(t *testing.T) {
	t.Parallel()
	net, nodes := ct.NewNetwork(), make([]*ct.Node, 3)
	for i := range nodes {
		nodes[i] = ct.Open(t, memConfig(net, i, 3))
	}
	leader := ct.WaitLeader(t, nodes...)
	settled(t, nodes)
	term := leader.Leader().Term
	follower := ct.Followers(nodes, leader)[0]
	net.Refuse(host(follower)[0], host(leader)[0])
	ct.Eventually(t, "the follower says why it cannot serve", func() bool {
		return strings.Contains(follower.Stats().Waiting, "a connection to the leader")
	})
	ct.Eventually(t, "the leader says so too", func() bool {
		return slices.ContainsFunc(leader.Members(), func(m cluster.Member) bool {
			return m.ID == follower.Config.ID && strings.Contains(m.Problem, "does not connect to this node")
		})
	})
	ct.Eventually(t, "OnLost", func() bool { return slices.Contains(leader.Lost(), follower.Config.ID) })
	if l := leader.Leader(); l.Term != term || !l.Self || follower.Stood() != 0 {
		t.Errorf("the leader of term %d is now %+v; the follower stood for election %d times", term, l, follower.Stood())
	}
	net.Heal()
	ct.Put(t, follower, ct.Batch(1, 10))
	ct.Eventually(t, "nothing is wrong any more", func() bool {
		return follower.Stats().Waiting == "" && !slices.ContainsFunc(leader.Members(), func(m cluster.Member) bool { return m.Problem != "" })
	})
}

// TestRegisteredStranger checks that the leader reports a node whose removal it has not seen.
func TestRegisteredStranger(t *testing.T) {
	cfg := memConfig(ct.NewNetwork(), 0, 1)
	cfg.Registered = func() []string { return []string{"removed"} }
	n := ct.Open(t, cfg)
	ct.Eventually(t, "OnLost", func() bool { return slices.Contains(n.Lost(), "removed") })
}

// TestRemovedNodeIsLost checks that the leader reports a removed node without a grace period.
func TestRemovedNodeIsLost(t *testing.T) {
	_, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
		cfg.Timing = ct.FastTiming()
		cfg.Timing.GoneGrace, cfg.Timing.NodeGrace = time.Hour, time.Hour
		cfg.Registered = func() []string { return []string{"n0", "n1", "n2"} }
	})
	leader := ct.WaitLeader(t, nodes...)
	followers := ct.Followers(nodes, leader)
	gone := followers[0].Config.ID
	followers[0].Kill()
	ct.Eventually(t, "the removal", func() bool { return leader.Remove(t.Context(), gone) == nil })
	ct.Eventually(t, "OnLost", func() bool { return slices.Contains(append(leader.Lost(), followers[1].Lost()...), gone) })
}

// TestUnreachableLeader blocks all connections to the leader, which still reaches its followers. They
// cannot send it batches, so they elect another one.
func TestUnreachableLeader(t *testing.T) {
	t.Parallel()
	net, nodes := ct.NewNetwork(), make([]*ct.Node, 3)
	for i := range nodes {
		nodes[i] = ct.Open(t, memConfig(net, i, 3))
	}
	leader := ct.WaitLeader(t, nodes...)
	settled(t, nodes)
	rest := ct.Followers(nodes, leader)
	for _, n := range rest {
		net.Refuse(host(n)[0], host(leader)[0])
	}
	ct.Eventually(t, "a follower leads", func() bool { return rest[0].IsLeader() || rest[1].IsLeader() })
	for _, n := range rest {
		ct.Put(t, n, ct.Batch(1, 10))
	}
}

// TestVoteOfRestartedNode checks that connections to an earlier process of a voter do not cost an
// election.
func TestVoteOfRestartedNode(t *testing.T) {
	nodes := ct.LoopbackCluster(t, 3)
	leader := ct.WaitLeader(t, nodes...)
	rest := ct.Followers(nodes, leader)
	id := rest[1].Config.ID
	if _, err := rest[0].AskVote(id, rest[0].Config.ID, 0); err != nil {
		t.Fatal(err)
	}
	rest[1].Kill()
	again := rest[1].Restart(nil)
	ct.WaitLeader(t, leader, rest[0], again)
	if _, err := rest[0].AskVote(id, rest[0].Config.ID, 0); err != nil {
		t.Errorf("the restarted node has not answered: %v", err)
	}
}

// TestLeaderVanishesDuringSnapshot: the follower that gets the snapshot must vote for the next leader.
func TestLeaderVanishesDuringSnapshot(t *testing.T) {
	const count = 10
	var armed atomic.Bool
	net, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
		files, err := raft.NewFileSnapshotStore(t.TempDir(), 1, io.Discard)
		if err != nil {
			t.Fatal(err)
		}
		cfg.TrailingBytes = 100 << 10
		cfg.SnapshotStore = hangingSnapshots{files, func() {
			if armed.Swap(false) {
				<-t.Context().Done()
			}
		}}
	})
	leader := ct.WaitLeader(t, nodes...)
	lag, other := ct.Followers(nodes, leader)[0], ct.Followers(nodes, leader)[1]
	lag.Kill()
	for i := range uint64(count) {
		ct.Put(t, leader, ct.Batch(i, 200<<10))
	}
	if err := leader.Snapshot(); err != nil {
		t.Fatal(err)
	}
	armed.Store(true)
	lag = lag.Restart(nil)
	ct.Eventually(t, "half of the snapshot", func() bool { return !armed.Load() })
	net.Partition(host(leader), append(host(lag), host(other)...))
	ct.Eventually(t, "the entries of the next leader", hasAll(lag, 0, count))
	ct.Put(t, lag, ct.Batch(count, 10))
}

// hangingSnapshots calls hang in the middle of each snapshot that is read.
type hangingSnapshots struct {
	raft.SnapshotStore
	hang func()
}

func (s hangingSnapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, nil, err
	}
	return meta, struct {
		io.Reader
		io.Closer
	}{io.MultiReader(io.LimitReader(r, meta.Size/2), &busySnapshot{r, s.hang}), r}, nil
}

// TestLongHeartbeatKeepsThePulse: pings leave with the pulse, and links break without them.
func TestLongHeartbeatKeepsThePulse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := cluster.NewPulse(cluster.Timing{Heartbeat: time.Minute})
		tick := p.Every(0)
		go p.Run(t.Context())
		first := <-tick.C
		if step := (<-tick.C).Sub(first); step >= time.Second {
			t.Errorf("the pulse beats every %s", step)
		}
	})
}

// TestNewVoterWithTheLongestLog: only the newest voter can be elected, and a voter that has missed
// its promotion keeps raising the term without telling it.
func TestNewVoterWithTheLongestLog(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := namedCluster(t, 3, func(c *cluster.Config) { c.MaxVoters = 4 })
		leader, stale, other := nodes[0], nodes[1], nodes[2]
		net.Partition(host(leader), host(stale))
		added := newcomer(t, net, "n3", "node3", ip(3))
		wantMembers(t, added, leader, stale, other)
		ct.Put(t, leader, ct.Batch(1, 10))
		net.Partition(host(leader), host(other))
		leader.Propose(ct.Batch(2, 10), func(cluster.Answer) {})
		synctest.Wait()
		net.Partition(host(leader), host(added))
		defer net.Heal()
		for range 5 {
			if err := stale.Stand(); err != nil {
				t.Fatal(err)
			}
			if ct.Await(1200*time.Millisecond, added.IsLeader) {
				return
			}
		}
		t.Errorf("no leader; the new voter is in term %d, the stale one in term %d", added.Stats().Term, stale.Stats().Term)
	})
}

// TestLeaderWithoutAVote: a node that wins an election although it does not vote hands over.
func TestLeaderWithoutAVote(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := memCluster(t, 3, func(c *cluster.Config) { c.MaxVoters = 3 })
		term := ct.WaitLeader(t, nodes...).Leader().Term
		guest := ct.Open(t, memConfig(net, 3, 3))
		ct.Put(t, guest, ct.Batch(0, 10))
		settled(t, append(nodes, guest))
		if err := guest.Stand(); err != nil {
			t.Fatal(err)
		}
		ct.Eventually(t, "a voter leads after the guest", func() bool {
			return slices.ContainsFunc(nodes, func(n *ct.Node) bool { return n.IsLeader() && n.Leader().Term > term+1 })
		})
	})
}

// watchedLog calls a function before it stores entries.
type watchedLog struct {
	raft.LogStore
	before func([]*raft.Log)
}

func (l watchedLog) IsMonotonic() bool { return true }

func (l watchedLog) StoreLogs(logs []*raft.Log) error {
	l.before(logs)
	return l.LogStore.StoreLogs(logs)
}

// TestRemovedVoterWithTheLongestLog: the leader dies when only the removed voter has the entry that
// removes it. The other two need its vote, and it cannot vote for their shorter logs.
func TestRemovedVoterWithTheLongestLog(t *testing.T) {
	for _, restart := range []bool{false, true} {
		t.Run(fmt.Sprint("restart=", restart), func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				var onChange atomic.Pointer[func()]
				net, nodes := namedCluster(t, 4, func(cfg *cluster.Config) {
					cfg.NewRaft = func(c *raft.Config, f raft.FSM, l raft.LogStore, s raft.StableStore, ss raft.SnapshotStore, tr raft.Transport) (*raft.Raft, error) {
						return raft.NewRaft(c, f, watchedLog{l, func(logs []*raft.Log) {
							if do := onChange.Load(); do != nil && logs[0].Type == raft.LogConfiguration {
								onChange.Store(nil)
								(*do)()
							}
						}}, s, ss, tr)
					}
				})
				leader, removed, rest := nodes[0], nodes[1], nodes[2:]
				ct.Put(t, leader, ct.Batch(0, 10))
				onChange.Store(new(func() { net.Partition(host(leader), append(host(rest[0]), host(rest[1])...)) }))
				go func() { _ = leader.Remove(t.Context(), removed.Config.ID) }() // it is not committed
				ct.Eventually(t, "the entry on the removed node", func() bool { return len(removed.Voters()) == 3 })
				leader.Kill()
				if restart {
					removed.Kill()
					removed = removed.Restart(nil)
				}
				defer removed.End()
				if !ct.Await(30*time.Second, func() bool { return rest[0].IsLeader() || rest[1].IsLeader() }) {
					t.Fatalf("three of four voters run, and wait for %s", rest[0].Stats().Waiting)
				}
				ct.Put(t, rest[0], ct.Batch(1, 10))
				ct.Eventually(t, "all entries", hasAll(rest[1], 0, 2))
				wantRemoved(t, removed)
			})
		})
	}
}
