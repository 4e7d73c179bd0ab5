package queue

import (
	"math"
	"slices"

	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/protocol/wire"
)

// A Stream holds the messages of a queue of type stream. Consumers read them anywhere and remove
// none: only retention does, in whole runs. The number of a message is its offset, from 0 on.
type Stream struct {
	runs   []*run // by offset; the last one takes new messages
	size   uint64 // of all runs
	bodies uint64 // bytes of all bodies
	last   uint64 // offset of the first message that the newest log entry has added
	entry  uint64 // in which that was: see Store.entry
	told   bool   // in Store.grown

	offsets storedOffsets
}

// A run is some 1 MiB of messages in a row. Captures and readers share all runs but the last, so a
// change replaces them. The last one grows in place, and captures and readers copy the struct: its
// slices do not see later messages.
type run struct {
	first      uint64 // offset
	count      int    // messages
	size       uint64 // bytes of the messages as in a record
	bodies     uint64 // bytes of their bodies
	start, end int64  // times of the first and the last message
	values     filterValues

	// The rest differs between nodes.
	parts    []part     // records, by index of their messages in the run, without gaps
	held     []streamed // the last messages, in memory; the ones before are in records
	resident int64      // cost of held
	unsaved  int64      // bytes of the messages without a record
	version  uint64     // changes with parts
}

// A streamed message is a message and the time at which it entered the stream.
type streamed struct {
	m  *command.Message
	at int64
}

const (
	// runSize bounds the bytes of a run, unless a single message is larger. It is what a node
	// reads at once, and what retention removes at least.
	runSize = recordBytes
	// runMessages bounds the messages of a run.
	runMessages = 8192
	// A run is at most one in runsInStream of its stream, and of the maximum age. So retention
	// comes that close to a limit, also to one that is set later.
	runsInStream = 16
	// A small segment size makes a run no smaller than one in finestRuns of its stream, because each
	// run costs memory and bytes in every snapshot.
	finestRuns = 1024
	// minRun is the least bound of a run's bytes.
	minRun = 128
)

// next returns the offset of the next message.
func (s *Stream) next() uint64 {
	if len(s.runs) == 0 {
		return 0
	}
	b := s.runs[len(s.runs)-1]
	return b.first + uint64(b.count)
}

// first returns the offset of the oldest message, or of the next one if there is none.
func (s *Stream) first() uint64 {
	if len(s.runs) == 0 {
		return 0
	}
	return s.runs[0].first
}

func (s *Stream) count() int { return int(s.next() - s.first()) }

// appendMessage adds a message to the stream.
func (q *Queue) appendMessage(m *command.Message) {
	s, now := q.stream, q.store.now
	size := uint64(recorded(m))
	b := s.tail(size, now, &q.settings)
	if s.entry != q.store.entry {
		s.entry, s.last = q.store.entry, s.next()
	}
	q.hold(b.weight(), -1)
	b.add(m, now)
	q.hold(b.weight(), 1)
	s.size += size
	s.bodies += uint64(len(m.Body))
	q.store.resident += cost(m)
	q.store.unsaved += recorded(m)
	q.Published++
	if !s.told && q.live > 0 {
		s.told = true
		q.store.grown = append(q.store.grown, q)
	}
	q.awaitDue()
}

// add appends a message to the run.
func (b *run) add(m *command.Message, at int64) {
	if b.count == 0 {
		b.start = at
	}
	b.end = at
	b.count++
	b.size += uint64(recorded(m))
	b.bodies += uint64(len(m.Body))
	b.values.add(m)
	b.held = append(b.held, streamed{m, at})
	b.resident += cost(m)
	b.unsaved += recorded(m)
}

// tail returns the run for a new message, and begins one if the last is full.
func (s *Stream) tail(size uint64, now int64, by *Settings) *run {
	first := s.next()
	if n := len(s.runs); n > 0 {
		b := s.runs[n-1]
		if b.count < runMessages && b.size+size <= s.runBytes(by) && now-b.start <= by.runAge() {
			return b
		}
	}
	b := &run{first: first}
	s.runs = append(s.runs, b)
	return b
}

// runBytes returns the most bytes of the newest run.
func (s *Stream) runBytes(by *Settings) uint64 {
	size := min(runSize, s.size/runsInStream)
	if by.SegmentBytes >= 0 {
		size = min(size, max(uint64(by.SegmentBytes), s.size/finestRuns))
	}
	return max(size, minRun)
}

// runAge returns how much younger than its first message the last one of a run may be.
func (s *Settings) runAge() int64 {
	if s.MaxAge < 0 {
		return math.MaxInt64
	}
	return s.MaxAge / runsInStream
}

// due returns when retention has something to do. The newest run always stays, and so does a run
// without which the stream would be smaller than its limit.
func (s *Stream) due(by *Settings) (at int64, ok bool) {
	switch {
	case len(s.runs) < 2:
		return 0, false
	case by.MaxBytes >= 0 && s.size-s.runs[0].size >= uint64(by.MaxBytes):
		return 0, true
	case by.MaxAge >= 0:
		return s.runs[0].end + by.MaxAge, true
	}
	return 0, false
}

// retain removes runs from the front of a stream as far as the meter allows.
func (q *Queue) retain(b *meter.Meter) {
	for !b.Spent() {
		if at, ok := q.stream.due(&q.settings); !ok || at > q.store.now {
			return
		}
		q.dropRun()
		chargeMessage(b, 0)
	}
}

// dropRun removes the oldest run.
func (q *Queue) dropRun() {
	s := q.stream
	b := s.runs[0]
	s.runs[0], s.runs = nil, s.runs[1:]
	q.hold(b.weight(), -1)
	s.size -= b.size
	s.bodies -= b.bodies
	q.store.resident -= b.resident
	q.store.unsaved -= b.unsaved
	for i := range b.parts {
		q.store.records.Drop(b.parts[i].record)
	}
}

// dropStream removes all messages and stored offsets, as the queue is deleted.
func (q *Queue) dropStream() {
	q.stream.offsets = storedOffsets{}
	for len(q.stream.runs) > 0 {
		q.dropRun()
	}
}

// settled returns how many deliveries of a stream the client has settled. Each has raised the
// limit, which is the prefetch at first.
func (c *Consumer) settled() uint64 { return c.Limit - uint64(c.Spec.Prefetch) }

// read counts what the consumer of a stream has received and settled since the last time.
func (c *Consumer) read(m *command.Credit) {
	prefetch := uint64(c.Spec.Prefetch)
	if m.Delivered < c.Delivered || m.Limit < c.Limit || m.Limit < m.Delivered || m.Limit-m.Delivered > prefetch {
		return // no session sends that
	}
	c.Queue.Delivered += m.Delivered - c.Delivered
	c.Queue.Acked += m.Limit - c.Limit
	c.Delivered, c.Limit = m.Delivered, m.Limit
	c.wake()
}

// TakeGrown returns the streams that have consumers and got messages since the last call. It is
// valid until the next message.
func (s *Store) TakeGrown() []*Queue {
	for _, q := range s.grown {
		q.stream.told = false
	}
	all := s.grown
	s.grown = s.grown[:0]
	return all
}

// FilterHeader is the header whose value consumers of a stream can ask for.
const FilterHeader = "x-stream-filter-value"

// filterValue returns the value by which a message can be filtered.
func filterValue(m *command.Message) (string, bool) {
	v, _ := wire.Header(m.Properties, FilterHeader)
	s, ok := v.(string)
	return s, ok
}

// mostValues is how many filter values a run remembers.
const mostValues = 64

// filterValues say which runs a consumer with a filter need not read.
type filterValues struct {
	digests []uint32 // of the values, unsorted
	many    bool     // there are more values than digests
	without bool     // there are messages without a value
}

// digestValue is FNV-1a.
func digestValue(value string) uint32 {
	h := uint32(2166136261)
	for i := range len(value) {
		h = (h ^ uint32(value[i])) * 16777619
	}
	return h
}

// add notes the value of a message.
func (f *filterValues) add(m *command.Message) {
	value, ok := filterValue(m)
	if !ok {
		f.without = true
		return
	}
	d := digestValue(value)
	switch {
	case f.many || slices.Contains(f.digests, d):
	case len(f.digests) == mostValues:
		f.digests, f.many = nil, true
	default:
		f.digests = append(f.digests, d)
	}
}
