package cluster_test

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"warren/cluster"
	ct "warren/cluster/clustertest"
)

// TestPacing proposes batches at fixed intervals of virtual time, and checks how many log writes
// they take and how long the leader holds them.
func TestPacing(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		commit, every, patience time.Duration
		batches                 int
		mostWrites              int
		mostHeld                time.Duration
	}{
		"steady load shares writes":     {commit: ms, every: ms / 5, patience: 2 * ms, batches: 5000, mostWrites: 550, mostHeld: 7 * ms},
		"fast commits rest briefly":     {commit: ms / 10, every: ms / 5, patience: 2 * ms, batches: 500, mostWrites: 500},
		"slow commits rest longer":      {commit: 2 * ms, every: ms / 5, patience: 2 * ms, batches: 5000, mostWrites: 320, mostHeld: 7 * ms},
		"long commits overlap":          {commit: 50 * ms, every: ms, patience: 2 * ms, batches: 500, mostWrites: 130, mostHeld: 7 * ms},
		"a burst is not held":           {commit: ms, every: ms / 10, patience: 2 * ms, batches: 20, mostWrites: 20},
		"a lone client is not held":     {commit: ms, every: 2 * ms, patience: 2 * ms, batches: 100, mostWrites: 100},
		"urgent batches are not held":   {commit: ms, every: ms / 2, batches: 100, mostWrites: 100},
		"patient batches wait for more": {commit: ms, every: 5 * ms, patience: 20 * ms, batches: 100, mostWrites: 26, mostHeld: 20 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var entered []time.Time
				network, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
					newDisks().use(cfg)
					cfg.Inspect = func([]byte) (int, time.Duration) { return 1, c.patience }
					cfg.Prepare = func([]byte) {
						mu.Lock()
						defer mu.Unlock()
						entered = append(entered, time.Now())
					}
				})
				leader := ct.WaitLeader(t, nodes...)
				network.Delay(func(_, _ string) time.Duration { return c.commit / 2 })
				time.Sleep(time.Second)

				var answers sync.WaitGroup
				start := time.Now()
				for n := range uint64(c.batches) {
					answers.Add(1)
					leader.Propose(ct.Batch(n, 50), func(cluster.Answer) { answers.Done() })
					time.Sleep(c.every)
				}
				answers.Wait()

				mu.Lock()
				defer mu.Unlock()
				entered = slices.DeleteFunc(entered, start.After)
				var held time.Duration
				for n, at := range entered {
					held = max(held, at.Sub(start)-time.Duration(n)*c.every)
				}
				if len(entered) != c.batches || held > c.mostHeld {
					t.Errorf("%d of %d batches entered the log, held for up to %v; want at most %v", len(entered), c.batches, held, c.mostHeld)
				}
				writes := len(slices.CompactFunc(entered, time.Time.Equal))
				if writes > c.mostWrites {
					t.Errorf("%d batches took %d writes, want at most %d", c.batches, writes, c.mostWrites)
				}
			})
		})
	}
}

// TestClosedLoop checks that rests do not slow a client that waits for a patient batch, and that
// they resume when the client has gone.
func TestClosedLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commit, rounds, urgent, patient = time.Millisecond, 1000, 0, 1
		var mu sync.Mutex
		writes := map[time.Time]bool{}
		network, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
			newDisks().use(cfg)
			cfg.Inspect = func(b []byte) (int, time.Duration) { return 1, time.Duration(ct.Number(b)%2) * 2 * time.Millisecond }
			cfg.Prepare = func([]byte) {
				mu.Lock()
				defer mu.Unlock()
				writes[time.Now()] = true
			}
		})
		leader := ct.WaitLeader(t, nodes...)
		network.Delay(func(_, _ string) time.Duration { return commit / 2 })
		time.Sleep(time.Second)
		var answers sync.WaitGroup
		defer answers.Wait()
		var n uint64
		propose := func(kind uint64, pause time.Duration) {
			n += 2
			answers.Add(1)
			leader.Propose(ct.Batch(n+kind, 50), func(cluster.Answer) { answers.Done() })
			time.Sleep(pause)
		}
		written := func() int {
			mu.Lock()
			defer mu.Unlock()
			return len(writes)
		}

		// Each round is an ack, and a publish that arrives while the ack commits.
		before, delayed := written(), 0
		for round := range rounds {
			propose(urgent, commit/4)
			propose(patient, commit/4)
			if written() < before+2*(round+1) {
				delayed++
			}
			for written() < before+2*(round+1) {
				time.Sleep(commit / 4)
			}
			time.Sleep(commit)
		}
		if delayed > rounds/50 {
			t.Errorf("%d of %d rounds were delayed", delayed, rounds)
		}

		before = written()
		for range 5000 {
			propose(patient, commit/2)
		}
		if got := written() - before; got > 2000 {
			t.Errorf("afterwards, 5000 batches at a steady rate took %d writes", got)
		}
	})
}
