package statistics

import (
	"context"
	"slices"
	"time"
)

// nodeCounts is this node's record of what one node has counted, over all of that node's processes.
// The record outlives the node, so the cluster's past rates stay the same when a node is lost.
type nodeCounts struct {
	history *history
	started int64    // of the process that answered last
	last    []uint64 // its answer
	total   []uint64 // of all its processes
	at      int64    // of its answer
}

// add takes the node's present counters.
func (n *nodeCounts) add(at int64, a Answer) {
	if a.Started != n.started {
		n.last = make([]uint64, summedSeries)
	}
	n.total = slices.Clone(n.total) // the history keeps the old slice
	for i := range n.total {
		now := a.value(series(i))
		n.total[i] += growth(now, n.last[i])
		n.last[i] = now
	}
	n.started, n.at = a.Started, at
	n.history.add(at, n.total)
}

// find returns the counters at a time. Before the first sample they stand still: what the node had
// counted until then is no burst.
func (n *nodeCounts) find(at int64) []uint64 {
	if v := n.history.find(at); v != nil {
		return v
	}
	return n.history.tiers[len(n.history.tiers)-1].data[0]
}

// keepCounts is how long the record of an absent node is kept: as long as its samples.
const keepCounts = 25 * time.Hour

// collect records the counters of all nodes that answer.
func (s *Sampler) collect(ctx context.Context, at int64) {
	answers := s.node.History(ctx, Query{CountsOnly: true})
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, a := range answers {
		if s.counts[id] == nil {
			s.counts[id] = &nodeCounts{history: newHistory(true), last: make([]uint64, summedSeries), total: make([]uint64, summedSeries)}
		}
		s.counts[id].add(at, a)
	}
	for id, n := range s.counts {
		if at-n.at > keepCounts.Milliseconds() {
			delete(s.counts, id)
		}
	}
}

// sums returns samples of the summed series over all nodes, lost ones included, the newest first.
func (s *Sampler) sums(q Query) [][]uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	sums := make([][]uint64, q.Count)
	for i := range sums {
		sums[i] = make([]uint64, summedSeries)
		for _, n := range s.counts {
			for k, v := range n.find(q.End - int64(i)*q.Step) {
				sums[i][k] += v
			}
		}
	}
	return sums
}
