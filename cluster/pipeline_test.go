package cluster_test

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"warren/cluster"
	ct "warren/cluster/clustertest"
	"warren/cluster/members"
	"warren/cluster/transport"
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

// TestReferences: a follower's batch crosses the network twice, not three times. If the follower
// cannot resolve the reference, it gets the whole entry.
func TestReferences(t *testing.T) {
	t.Parallel()
	const batches, size = 10, 256 << 10
	for name, c := range map[string]struct {
		stampAt  int
		resolves bool
	}{"resolved": {transport.Prepared - 1, true}, "unresolved": {transport.Prepared, false}} {
		t.Run(name, func(t *testing.T) {
			var sent atomic.Int64
			_, nodes := memCluster(t, 3, func(cfg *cluster.Config) {
				cfg.Network = meteredNetwork{cfg.Network, &sent}
				cfg.Prepare = func(batch []byte) { batch[min(c.stampAt, len(batch)-1)]++ }
			})
			leader := ct.WaitLeader(t, nodes...)
			follower := ct.Followers(nodes, leader)[0]
			for n := range uint64(batches) {
				ct.Put(t, follower, ct.Batch(n, size))
				wantSame(t, append([]*ct.Node{leader}, nodes...)...)
			}
			if copies := float64(sent.Load()) / (batches * size); (copies < 2.7) != c.resolves {
				t.Errorf("each batch crossed the network %.1f times", copies)
			}
		})
	}
}

// meteredNetwork counts the bytes that nodes write to connections that they have opened.
type meteredNetwork struct {
	members.Network
	sent *atomic.Int64
}

func (n meteredNetwork) Dial(ctx context.Context, addr string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	return meteredConn{conn, n.sent}, nil
}

type meteredConn struct {
	net.Conn
	sent *atomic.Int64
}

func (c meteredConn) Write(b []byte) (int, error) {
	c.sent.Add(int64(len(b)))
	return c.Conn.Write(b)
}
