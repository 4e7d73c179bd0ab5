package cluster_test

import (
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"warren/cluster"
	ct "warren/cluster/clustertest"
)

// slowCluster opens three nodes. Each write of a node takes as long as its value in the map.
func slowCluster(t *testing.T) (*ct.Network, []*ct.Node, map[string]*atomic.Int64) {
	delays := make(map[string]*atomic.Int64)
	net, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
		delay := new(atomic.Int64)
		delays[cfg.ID] = delay
		cfg.Storage = ct.NewDisk(rand.New(rand.NewPCG(1, 1)), func() time.Duration { return time.Duration(delay.Load()) })
	})
	settled(t, nodes)
	return net, nodes, delays
}

// watchCommits proposes one batch after the other. The function that it returns stops that, and
// returns the longest time that a commit took.
func watchCommits(t *testing.T, n *ct.Node) (stop func() time.Duration) {
	var stopped atomic.Bool
	var longest time.Duration
	var wg sync.WaitGroup
	wg.Go(func() {
		for i := uint64(0); !stopped.Load(); i++ {
			began := time.Now()
			ct.Put(t, n, ct.Batch(i, 10))
			longest = max(longest, time.Since(began))
			time.Sleep(10 * time.Millisecond)
		}
	})
	return func() time.Duration {
		stopped.Store(true)
		wg.Wait()
		return longest
	}
}

// TestTransferToALaggingNode: attempts to hand over to a node that lags are refused, delay no
// commit, and do not keep the node from leading later.
func TestTransferToALaggingNode(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, nodes, delays := slowCluster(t)
		leader := ct.WaitLeader(t, nodes...)
		others := ct.Followers(nodes, leader)
		lagging, third := others[0], others[1]
		delays[lagging.Config.ID].Store(int64(15 * time.Second))
		stop := watchCommits(t, third)
		time.Sleep(time.Second)
		for range 3 {
			if err := third.TransferLeadership(t.Context(), lagging.Config.ID); !errors.Is(err, cluster.ErrLagging) {
				t.Errorf("transfer to the lagging node: %v", err)
			}
		}
		for _, to := range []string{"", leader.Config.ID} {
			if err := third.TransferLeadership(t.Context(), to); err != nil {
				t.Errorf("transfer to %q: %v", to, err)
			}
			time.Sleep(time.Second)
		}
		delays[lagging.Config.ID].Store(0)
		if longest := stop(); longest > leader.Config.Timing.Heartbeat/2 || !leader.IsLeader() {
			t.Errorf("a commit took %v, and %s leads", longest, third.Leader().ID)
		}
		time.Sleep(time.Minute)
	})
}

// TestSuccessorVanishes: the successor is cut off at some moment of a transfer. Commits continue
// soon, under whichever leader.
func TestSuccessorVanishes(t *testing.T) {
	t.Parallel()
	for after := 5 * time.Millisecond; after < 100*time.Millisecond; after += 10 * time.Millisecond {
		inVirtualTime(t, func(t *testing.T) {
			net, nodes, _ := slowCluster(t)
			net.Delay(func(_, _ string) time.Duration { return 10 * time.Millisecond })
			leader := ct.WaitLeader(t, nodes...)
			others := ct.Followers(nodes, leader)
			stop := watchCommits(t, others[1])
			time.AfterFunc(after, func() { net.Partition(host(others[0]), append(host(leader), host(others[1])...)) })
			_ = leader.TransferLeadership(t.Context(), others[0].Config.ID) // either outcome is right
			time.Sleep(5 * time.Second)
			if longest := stop(); longest > 4*leader.Config.Timing.Heartbeat {
				t.Errorf("cut after %v: a commit took %v", after, longest)
			}
			net.Heal()
		})
	}
}

// TestBusyFollowersKeepTheirLeader: followers answer heartbeats during an fsync that outlasts the
// leader's lease.
func TestBusyFollowersKeepTheirLeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, nodes, delays := slowCluster(t)
		leader := ct.WaitLeader(t, nodes...)
		before := leader.Leader()
		for _, n := range ct.Followers(nodes, leader) {
			delays[n.Config.ID].Store(int64(2 * leader.Config.Timing.Lease()))
		}
		ct.Put(t, leader, ct.Batch(1, 10))
		for _, delay := range delays {
			delay.Store(0)
		}
		time.Sleep(time.Minute)
		if now := leader.Leader(); now != before {
			t.Errorf("the leader was %+v and is %+v", before, now)
		}
	})
}

// TestTransferBehindABatch: a batch is on its way to the leader's log when a transfer begins.
// Whenever it arrives there, the successor wins the next election.
func TestTransferBehindABatch(t *testing.T) {
	t.Parallel()
	for delay := 5 * time.Millisecond; delay < 120*time.Millisecond; delay += 10 * time.Millisecond {
		inVirtualTime(t, func(t *testing.T) {
			net, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
				cfg.Prepare = func([]byte) { time.Sleep(delay) }
			})
			settled(t, nodes)
			net.Delay(func(_, _ string) time.Duration { return 10 * time.Millisecond })
			leader := ct.WaitLeader(t, nodes...)
			successor, term := ct.Followers(nodes, leader)[0], leader.Leader().Term
			go leader.Propose(ct.Batch(1, 10), func(cluster.Answer) {})
			time.Sleep(time.Millisecond)
			err := leader.TransferLeadership(t.Context(), successor.Config.ID)
			if now := ct.WaitLeader(t, nodes...).Leader(); err != nil || now.ID != successor.Config.ID || now.Term != term+1 {
				t.Errorf("batch delayed by %v: %+v leads after term %d, want %s: %v", delay, now, term, successor.Config.ID, err)
			}
		})
	}
}
