package cluster_test

import (
	"testing"

	"warren/cluster"
	ct "warren/cluster/clustertest"
)

// TestFollowerCatchesUpInFewRequests: a follower syncs its log for each request, so their number
// decides how long its clients wait after a pause.
func TestFollowerCatchesUpInFewRequests(t *testing.T) {
	const lag = 3000
	d := newDisks()
	_, nodes := memCluster(t, 3, d.use)
	leader := ct.WaitLeader(t, nodes...)
	paused, other := ct.Followers(nodes, leader)[0], ct.Followers(nodes, leader)[1]
	id := paused.Config.ID
	d.hold(id)
	answers := make(chan cluster.Answer, lag)
	for n := range uint64(lag) {
		leader.Propose(ct.Batch(n, 50), func(a cluster.Answer) { answers <- a })
	}
	for range lag {
		if a := <-answers; a != cluster.Committed {
			t.Fatalf("answer %v", a)
		}
	}
	before := d.wrote(id)
	d.release(id)
	ct.Eventually(t, "all entries on the follower", hasAll(paused, 0, lag))
	if writes := d.wrote(id) - before; writes > lag/100 {
		t.Errorf("%d entries came in %d writes", lag, writes)
	}

	// The leader knows how far the follower is: together they are a majority.
	d.hold(other.Config.ID)
	defer d.release(other.Config.ID)
	ct.Put(t, leader, ct.Batch(lag, 50))
	wantSame(t, leader, paused)
}
