package cluster_test

import (
	"math/rand/v2"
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

// TestClosedLoop checks that rests do not slow clients that wait for their patient batches, and
// that they resume when those clients have gone.
func TestClosedLoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const commit, rounds, urgent, patient = time.Millisecond, 1000, 0, 1
		var mu sync.Mutex
		var entered []time.Time
		network, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
			newDisks().use(cfg)
			cfg.Inspect = func(b []byte) (int, time.Duration) { return 1, time.Duration(ct.Number(b)%2) * 2 * time.Millisecond }
			cfg.Prepare = func([]byte) {
				mu.Lock()
				defer mu.Unlock()
				entered = append(entered, time.Now())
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
			return len(entered)
		}

		// Each round is an ack, and a publish of each client that arrives while the ack commits.
		for _, clients := range []int{1, 2, 8} {
			time.Sleep(time.Second)
			want, delayed := written(), 0
			for range rounds {
				propose(urgent, commit/4)
				for range clients {
					propose(patient, commit/32)
				}
				if want += 1 + clients; written() < want {
					delayed++
				}
				for written() < want {
					time.Sleep(commit / 4)
				}
				time.Sleep(commit + commit/4)
			}
			if delayed > rounds/50 {
				t.Errorf("%d clients: %d of %d rounds were delayed", clients, delayed, rounds)
			}
		}

		// With random arrivals, some holds time out by chance.
		random := rand.New(rand.NewPCG(1, 1))
		before := written()
		for range 10_000 {
			propose(patient, time.Duration(random.ExpFloat64()*float64(commit)))
		}
		mu.Lock()
		defer mu.Unlock()
		if got := len(slices.CompactFunc(entered[before:], time.Time.Equal)); got > 5000 {
			t.Errorf("afterwards, 10,000 batches at random times took %d writes", got)
		}
	})
}
