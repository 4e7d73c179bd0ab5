package queue

import (
	"fmt"
	"math"
	"slices"

	"warren/fsm/command"
)

// A State is what a message of a queue waits for.
type State uint8

// The states of a message; they are bits.
const (
	IsReady   State = 1 << iota // for a consumer
	IsUnacked                   // delivered, and not settled
	IsParked                    // exceeded the delivery limit or a limit on routing, and is kept for an operator
	IsDelayed                   // set aside, for a retry or to be dead-lettered
)

// A Browsed is a message as it stands in a queue. Its times are milliseconds since the Unix epoch.
type Browsed struct {
	Sequence    uint64 // in a stream, the offset
	State       State
	Redelivered bool
	Tries       Tries
	Expires     int64 // 0: never
	At          int64 // when it entered a stream; 0 in other queues
	Message     *command.Message
}

// Limits of a view that reads from disk, because the machine waits for it: messages examined, and
// bytes of records read.
const (
	browseLooks = 10_000
	browseBytes = 4 << 20
)

// Limits of a Window. Its last message or record may exceed windowBytes.
const (
	windowMessages = chunkSize
	windowSkipped  = 16 * chunkSize  // messages in other states
	windowBytes    = recordBytes / 2 // of messages in memory and of records
)

// A Window refers to some consecutive messages of a queue. Read does not need the machine, so
// neither the disk nor a search delays it.
type Window struct {
	QueueID uint64

	name        string
	disk        command.Records
	clockOffset int64
	list        []Browsed        // without the messages that are away
	records     []command.Record // of the messages in list that are away, in order
	next        uint64
	stream      *StreamPart // in place of list; next is then the end of the stream
	most        int
	before      uint64 // not 0: the stream is read backward from here, and next is its first offset
}

// Browse returns a window on at most so many messages in the given states, from sequence from on.
// It changes nothing and reads nothing from disk. The window may be empty although more follow.
func (q *Queue) Browse(from uint64, states State, most int) *Window {
	w := &Window{QueueID: q.ID, name: q.Spec.Name, disk: q.store.records, clockOffset: q.store.ClockOffset, most: most}
	if q.stream != nil {
		if part := q.ReadStream(StreamQuery{From: from, Bytes: 2 * runSize}); part != nil && states&IsReady != 0 {
			w.stream, w.next = part, q.stream.next()
		}
		return w
	}
	most = min(most, windowMessages, q.messages.count)
	w.list = make([]Browsed, 0, most)
	skipped, bytes := 0, 0
	for _, c := range q.messages.chunks[q.messages.find(from):] {
		for slot := c.present.next(int(max(from, c.base) - c.base)); slot < chunkSize; slot = c.present.next(slot + 1) {
			n, state := c.base+uint64(slot), stateOf(c, slot)
			if state&states == 0 && skipped < windowSkipped {
				skipped++
				continue
			}
			m, record := c.at(slot), command.Record{}
			more := 0 // bytes that this message adds
			if m != nil {
				more = m.Size()
			} else if i, err := c.partOf(slot); err == nil { // otherwise Read fails
				if record = c.parts[i].record; len(w.records) == 0 || record != w.records[len(w.records)-1] {
					more = int(record.Size)
				}
			}
			if skipped == windowSkipped || len(w.list) == most || more > 0 && bytes >= windowBytes {
				w.next = n
				return w
			}
			if bytes += more; m == nil {
				w.records = append(w.records, record)
			}
			w.list = append(w.list, Browsed{n, state, c.redelivered.has(slot), c.triesOf(slot), w.wallTime(c.deadline(slot)), 0, m})
		}
	}
	return w
}

// BrowseBackward returns a window on at most so many messages of a stream below an offset, the newest
// first. Its Read returns the offset below which to continue. For other queues the window is empty.
func (q *Queue) BrowseBackward(before uint64, states State, most int) *Window {
	w := &Window{QueueID: q.ID, name: q.Spec.Name, clockOffset: q.store.ClockOffset}
	s := q.stream
	if s == nil || states&IsReady == 0 || min(before, s.next()) <= s.first() {
		return w
	}
	w.before, w.next = min(before, s.next()), s.first()
	w.stream = q.ReadStream(StreamQuery{From: w.before - 1, Bytes: math.MaxInt}) // one run at most
	w.stream.From = w.before - min(uint64(most), w.before-w.stream.run.first)
	return w
}

func (w *Window) wallTime(ms int64) int64 {
	if ms == 0 {
		return 0
	}
	return max(0, ms-w.clockOffset)
}

// Read returns the messages, and the sequence at which to continue, or 0 at the end of the queue.
// Call it once, and copy what you keep: a message holds its whole record in memory. The error is an
// *Unreadable; a new window may avoid it, because a snapshot can remove records meanwhile.
func (w *Window) Read() (all []Browsed, next uint64, err error) {
	if w.stream != nil {
		return w.readStream()
	}
	var open command.Record
	var in scan
	away := make([]command.Message, 0, len(w.records))
	for i := range w.list {
		b := &w.list[i]
		if b.Message != nil {
			continue
		}
		if record := w.records[len(away)]; len(away) == 0 || record != open {
			data, err := w.disk.Share(record)
			if err != nil {
				return nil, 0, &Unreadable{Queue: w.name, Err: err}
			}
			open, in = record, scan{all: data, rest: data}
		}
		away = append(away, command.Message{})
		b.Message = &away[len(away)-1]
		if err := in.seek(int(b.Sequence%chunkSize), b.Message); err != nil {
			return nil, 0, &Unreadable{Queue: w.name, Err: fmt.Errorf("%w in %+v", err, open)}
		}
	}
	return w.list, w.next, nil
}

func (w *Window) readStream() (all []Browsed, next uint64, err error) {
	read, next, err := w.stream.Read()
	if err != nil {
		return nil, 0, &Unreadable{Queue: w.name, Err: err}
	}
	if w.before != 0 {
		read, next = read[:w.before-w.stream.From], w.stream.From
		slices.Reverse(read)
	} else if len(read) > w.most {
		read, next = read[:w.most], read[w.most].Offset
	}
	all = make([]Browsed, len(read))
	for i, m := range read {
		all[i] = Browsed{Sequence: m.Offset, State: IsReady, At: w.wallTime(m.At), Message: m.Message}
	}
	if next == w.next {
		next = 0
	}
	return all, next, nil
}

// CountFrom returns the number of messages in any state from a sequence on.
func (q *Queue) CountFrom(from uint64) int {
	if s := q.stream; s != nil {
		return int(s.next() - min(max(from, s.first()), s.next()))
	}
	n := q.messages.count
	for _, c := range q.messages.chunks {
		if c.base+chunkSize > from {
			return n - c.present.within(0, int(max(from, c.base)-c.base))
		}
		n -= c.live
	}
	return n
}

func stateOf(c *page, slot int) State {
	switch {
	case c.readyBits.has(slot):
		return IsReady
	case c.parked.has(slot):
		return IsParked
	case c.waits.at(slot) != 0:
		return IsDelayed
	}
	return IsUnacked
}

// An awayReader reads messages that are away, up to a number of bytes of records. Others share the
// records, because a client that browses page by page may need the same ones for each page.
type awayReader struct {
	q     *Queue
	left  int
	parts map[command.Record]*scan
}

func newAwayReader(q *Queue, bytes int) awayReader {
	return awayReader{q: q, left: bytes, parts: make(map[command.Record]*scan)}
}

// message returns a message, or nil if it would have to read too much. The error is an *Unreadable.
func (r *awayReader) message(c *page, slot int) (*command.Message, error) {
	if m := c.at(slot); m != nil {
		return m, nil
	}
	i, err := c.partOf(slot)
	if err != nil {
		return nil, &Unreadable{Queue: r.q.Spec.Name, Err: err}
	}
	record := c.parts[i].record
	k := r.parts[record]
	if k == nil {
		if len(r.parts) > 0 && int(record.Size) > r.left {
			return nil, nil
		}
		r.left -= int(record.Size)
		b, err := r.q.store.records.Share(record)
		if err != nil {
			return nil, &Unreadable{Queue: r.q.Spec.Name, Err: err}
		}
		k = &scan{all: b, rest: b}
		r.parts[record] = k
	}
	m, err := k.find(slot)
	if err != nil {
		return nil, &Unreadable{Queue: r.q.Spec.Name, Err: fmt.Errorf("%w in %+v", err, record)}
	}
	return m, nil
}

// A scan finds messages in a record. If they are asked for in their order, it decodes each once.
type scan struct {
	all, rest []byte
	passed    int // slots below this are not in rest
}

// find returns the message of a slot. A small one is a copy, so that it does not keep its whole
// record in memory.
func (s *scan) find(slot int) (*command.Message, error) {
	m := new(command.Message)
	if err := s.seek(slot, m); err != nil {
		return nil, err
	}
	if 2*m.Size() <= len(s.all) {
		own := make([]byte, 0, len(m.Key)+len(m.Properties)+len(m.Body))
		m.Key, own = keep(own, m.Key)
		m.Properties, own = keep(own, m.Properties)
		m.Body, _ = keep(own, m.Body)
	}
	return m, nil
}

// seek decodes the message of a slot into m, whose slices alias the record.
func (s *scan) seek(slot int, m *command.Message) error {
	if slot < s.passed {
		s.rest, s.passed = s.all, 0
	}
	for len(s.rest) > 0 && s.passed <= slot {
		n, rest, err := decodeMessage(s.rest, m)
		if err != nil {
			return err
		}
		if s.rest, s.passed = rest, int(n)+1; int(n) == slot {
			return nil
		}
	}
	return fmt.Errorf("%w: message %d is not there", errRecord, slot)
}
