package statistics

import (
	"slices"
	"sync"

	"warren/fsm"
	"warren/node/management/request"
)

// queueSeries are the numbers of a queue that are kept over time.
var queueSeries = [...]string{
	"publish", "deliver", "deliver_no_ack", "get", "get_no_ack", "get_empty", "redeliver", "ack",
	"messages", "messages_ready", "messages_unacknowledged",
}

// queueGauges is the index of the first of queueSeries that may fall.
const queueGauges = 8

// queueCounts are the numbers of a queue or a vhost, in the order of queueSeries.
type queueCounts [len(queueSeries)]uint64

func countsOf(s *fsm.QueueStats) queueCounts {
	return queueCounts{
		s.Published, s.Delivered, s.DeliveredAuto, s.Got, s.GotAuto, s.GotEmpty, s.Redelivered, s.Acked,
		uint64(s.Messages()), uint64(s.Ready), uint64(s.Unacked),
	}
}

func (c queueCounts) series() []string { return queueSeries[:] }
func (c queueCounts) values() []uint64 { return c[:] }
func (c queueCounts) grows(i int) bool { return i < queueGauges }

// trafficSeries are the numbers of an exchange that are kept over time.
var trafficSeries = [...]string{"publish_in", "publish_out"}

type trafficCounts [len(trafficSeries)]uint64

func (c trafficCounts) series() []string { return trafficSeries[:] }
func (c trafficCounts) values() []uint64 { return c[:] }
func (c trafficCounts) grows(int) bool   { return true }

// counts are the numbers of one object.
type counts interface {
	comparable
	series() []string // names of the numbers
	values() []uint64
	grows(i int) bool // the i-th number never falls
}

// A tracked object has the numbers of the last two surveys, and older samples if it is watched.
type tracked[C counts] struct {
	last, before C
	use          usage // of a queue
	once         bool  // only one survey has found it
	round        int64 // the last survey that found it
	history      *history
	looked       int64   // when a client last asked for samples, milliseconds
	traffic      float64 // see rank
	ranked       bool    // see rank
}

// A track has all objects of a kind.
type track[C counts] struct {
	all     map[request.Entity]*tracked[C]
	watched int // have a history
}

const (
	// maxWatched is how many objects of a kind are watched because clients asked for samples. Each
	// takes 11 kB. Ranked objects come on top; if they change often, they evict the others.
	maxWatched = 500
	// watchFor is how long an object is watched after a client asked for samples, in milliseconds.
	watchFor = 600_000
)

// note keeps the numbers of an object.
func (t *track[C]) note(name request.Entity, round, at int64, found C) *tracked[C] {
	if t.all == nil {
		t.all = make(map[request.Entity]*tracked[C])
	}
	o := t.all[name]
	if o == nil {
		o = &tracked[C]{once: round == 1, last: found} // later ones are new, and began with nothing
		t.all[name] = o
	} else {
		o.before, o.once = o.last, false
		o.last = found
	}
	o.round = round
	if o.history != nil && !o.ranked && (at-o.looked > watchFor || t.watched > maxWatched+2*maxRanked) {
		o.history = nil
		t.watched--
	}
	if o.history != nil {
		o.history.add(at, o.last.values())
	}
	return o
}

// sweep forgets objects that the last survey has not found.
func (t *track[C]) sweep(round int64) {
	for name, o := range t.all {
		if o.round != round {
			delete(t.all, name)
			if o.history != nil {
				t.watched--
			}
		}
	}
}

// begin watches an object: it keeps the samples of the last two surveys and all later ones.
func (t *track[C]) begin(o *tracked[C], at, before int64) {
	t.watched++
	o.history = newHistory(false)
	if !o.once {
		o.history.add(before, o.before.values())
	}
	o.history.add(at, o.last.values())
}

// watch returns a copy of an object's samples and keeps watching it. It returns nil if too many are
// watched.
func (t *track[C]) watch(name request.Entity, at, before int64) *tier {
	o := t.all[name]
	o.looked = at
	if o.history == nil && t.watched < maxWatched {
		t.begin(o, at, before)
	}
	if o.history == nil {
		return nil
	}
	past := o.history.tiers[0]
	past.at, past.data = slices.Clone(past.at), slices.Clone(past.data)
	return &past
}

// A survey has the numbers of all queues and exchanges at the last two surveys.
type survey struct {
	mu         sync.Mutex
	round      int64
	at, before int64 // times of the last two surveys, milliseconds
	queues     track[queueCounts]
	vhosts     track[queueCounts]
	exchanges  track[trafficCounts]
	sums       fsm.Totals // of all queues, at the last survey
}

// take surveys all queues and exchanges. It never blocks the state machine for long.
func (s *survey) take(view request.Viewer, at int64) {
	f := inspect(view)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.round++
	s.before, s.at = s.at, at
	s.sums = f.sums
	for _, q := range f.queues {
		o := s.queues.note(q.Entity, s.round, at, q.counts)
		o.use.note(at, q.consumers, &o.last, &o.before)
	}
	for vhost, c := range f.vhosts {
		s.vhosts.note(request.Entity{VHost: vhost}, s.round, at, *c)
	}
	for _, t := range f.traffic {
		s.exchanges.note(t.Entity, s.round, at, t.counts)
	}
	s.queues.sweep(s.round)
	s.vhosts.sweep(s.round)
	s.exchanges.sweep(s.round)
	s.rankAll()
}

// findings are the result of one survey.
type findings struct {
	queues  []foundQueue
	vhosts  map[string]*queueCounts
	traffic []foundTraffic
	sums    fsm.Totals
}

type foundQueue struct {
	request.Entity
	counts    queueCounts
	consumers int
}

type foundTraffic struct {
	request.Entity
	counts trafficCounts
}

func inspect(view request.Viewer) *findings {
	var vhosts []string
	view(func(m *fsm.Machine) { vhosts = m.VHosts() })
	sums, queues := countEntities(view, vhosts)
	f := &findings{vhosts: make(map[string]*queueCounts), sums: sums, queues: make([]foundQueue, 0, queues)}
	f.sums.VHosts = len(vhosts)
	for _, vhost := range vhosts {
		f.vhosts[vhost] = new(queueCounts)
	}
	for x := range view.Exchanges(vhosts) {
		if t := x.Item.Traffic; t.In > 0 {
			f.traffic = append(f.traffic, foundTraffic{request.Entity{VHost: x.VHost, Name: x.Item.Name}, trafficCounts{t.In, t.Out}})
		}
	}
	for q := range view.Queues(vhosts) {
		counts := countsOf(&q.Item.QueueStats)
		f.queues = append(f.queues, foundQueue{request.Entity{VHost: q.VHost, Name: q.Item.Name}, counts, q.Item.Consumers})
		f.sums.AddQueue(&q.Item.QueueStats)
		sum := f.vhosts[q.VHost]
		backlog := q.Item.Backlog()
		for k, n := range countsOf(&backlog) {
			sum[k] += n
		}
	}
	return f
}

// totals returns the sums over all queues of the last survey, and the number of surveys.
func (s *survey) totals() (fsm.Totals, int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.sums, s.round
}
