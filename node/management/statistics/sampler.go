// Package statistics keeps what a node has counted over time: rates and samples of queues,
// exchanges, vhosts and nodes, for charts and lists.
package statistics

import (
	"context"
	"strconv"
	"sync"
	"time"

	"warren/fsm"
	"warren/node/status"
)

// samplerShare is the pause after a survey, in multiples of its duration: surveys take at most half
// a percent of one core.
const samplerShare = 200

// Node is what statistics need of the node.
type Node interface {
	View(f func(m *fsm.Machine))
	LocalStats() status.Node
	// Counted returns this node's counters since its start, by RabbitMQ's names in message_stats
	// and churn_rates, message sizes (see SizeClass), and traffic (recv_oct and others). consumers
	// and publishers are current numbers. A missing one is 0.
	Counted() map[string]uint64
	// History returns the answers of the nodes by id. Nodes that don't answer are missing.
	History(ctx context.Context, q Query) map[string]Answer
}

// SizeClass returns the name in Node.Counted for published messages of a size class: bodies up to
// 100, 1,000, 10,000, 100,000, 1,000,000, 10,000,000, 50,000,000 or 100,000,000 bytes, and larger
// ones. publish_bytes is the sum of all sizes.
func SizeClass(i int) string { return "publish_size_" + strconv.Itoa(i) }

// A Sampler keeps what a node has counted over time.
type Sampler struct {
	node    Node
	started int64
	survey  survey

	mu       sync.Mutex
	history  *history
	counts   map[string]*nodeCounts // by node id
	whileLed led
}

func New(node Node) *Sampler {
	return &Sampler{node: node, started: time.Now().UnixNano(), history: newHistory(true), counts: make(map[string]*nodeCounts)}
}

// Run takes samples until ctx ends, at the same times on all nodes.
func (s *Sampler) Run(ctx context.Context) {
	const step = sampleStep * time.Millisecond
	timer := time.NewTimer(0)
	defer timer.Stop()
	var collecting sync.WaitGroup
	defer collecting.Wait()
	rested := time.Now() // when the survey may be taken next
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		began := time.Now()
		collecting.Go(func() { s.collect(ctx, began.UnixMilli()) }) // a slow node must not delay the other samples
		if !began.Before(rested) {
			s.Survey(began.UnixMilli())
			rested = time.Now().Add(min(samplerShare*time.Since(began)-step, time.Hour))
		}
		s.Sample(began.UnixMilli())
		timer.Reset(began.Truncate(step).Add(step).Sub(began) - time.Since(began))
	}
}

// Survey takes the numbers of all queues and exchanges. Run calls it and Sample.
func (s *Sampler) Survey(at int64) { s.survey.take(s.node.View, at) }

// Sample keeps the node's present numbers.
func (s *Sampler) Sample(at int64) {
	now := s.now()
	s.lookWhileLed()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history.add(at, now)
}

// Led counts what happened to queues while this node led. All nodes see it happen, but only one
// leads: the sum over all nodes counts everything once.
type Led struct {
	fsm.Seen
	Queues fsm.QueueStats // counters only
}

// Led returns the counts.
func (s *Sampler) Led() Led {
	l := s.lookWhileLed()
	q := &l.queues
	led := Led{Seen: l.Seen}
	c := &led.Queues.Counters
	c.Published, c.Delivered, c.DeliveredAuto, c.Got = q[0], q[1], q[2], q[3]
	c.GotAuto, c.GotEmpty, c.Redelivered, c.Acked = q[4], q[5], q[6], q[7]
	c.Dropped = l.Dropped
	return led
}

func (s *Sampler) lookWhileLed() led {
	var seen fsm.Seen
	s.node.View(func(m *fsm.Machine) { seen = m.Seen() })
	sums, round := s.survey.totals()
	leads := s.node.LocalStats().Leads()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.whileLed.look(leads, seen, countsOf(&fsm.QueueStats{Counters: sums.Counters}), round)
	return s.whileLed
}

// Totals returns the sums over all queues at the last survey.
func (s *Sampler) Totals() fsm.Totals {
	sums, _ := s.survey.totals()
	return sums
}

// counted returns the node's present values of the summed series.
func (s *Sampler) counted() []uint64 {
	values := make([]uint64, 0, seriesAll)
	counted := s.node.Counted()
	for _, name := range seriesNames[:summedSeries] {
		values = append(values, counted[name])
	}
	return values
}

// now returns the node's present numbers, in the order of seriesNames. Those of queues are from the
// last survey.
func (s *Sampler) now() []uint64 {
	var seen fsm.Seen
	s.node.View(func(m *fsm.Machine) { seen = m.Seen() })
	sums, _ := s.survey.totals()
	stats := s.node.LocalStats()
	return append(s.counted(),
		seen.Declared, seen.Created, seen.Deleted,
		uint64(sums.Ready+sums.Unacked+sums.Parked+sums.Retrying), uint64(sums.Ready), uint64(sums.Unacked),
		uint64(stats.MemoryUsed), uint64(stats.FDUsed), uint64(stats.SocketsUsed), uint64(stats.Processes), uint64(stats.DiskFree))
}

// History answers the query of a node.
func (s *Sampler) History(q Query) Answer {
	if q.CountsOnly {
		return Answer{Started: s.started, Now: s.counted()}
	}
	now := s.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.history.answer(q, now)
}
