package queue

import (
	"fmt"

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

// A Browsed is a message as it stands in a queue.
type Browsed struct {
	Sequence    uint64
	State       State
	Redelivered bool
	Tries       Tries
	Expires     int64 // the machine's time; 0: never
	Message     *command.Message
}

// Limits of one Browse, because the machine waits for it: messages examined, and bytes of records
// read.
const (
	browseLooks = 10_000
	browseBytes = 4 << 20
)

// Browse passes the messages in the given states to f, in order and from sequence from on, until f
// returns false. It changes nothing, and limits its work so that the machine does not wait long. It
// returns the sequence at which to continue, or 0 at the end.
func (q *Queue) Browse(from uint64, states State, f func(Browsed) bool) (next uint64, err error) {
	if q.stream != nil {
		return q.browseStream(from, states, f)
	}
	away := newAwayReader(q, browseBytes)
	looks := 0
	for at := q.messages.find(from); at < len(q.messages.chunks); at++ {
		c := q.messages.chunks[at]
		slot := 0
		if from > c.base {
			slot = int(from - c.base)
		}
		for slot = c.present.next(slot); slot < chunkSize; slot = c.present.next(slot + 1) {
			n, state := c.base+uint64(slot), stateOf(c, slot)
			if state&states == 0 {
				continue
			}
			if looks == browseLooks {
				return n, nil
			}
			looks++
			m, err := away.message(c, slot)
			if m == nil {
				return n, err
			}
			b := Browsed{n, state, c.redelivered.has(slot), c.triesOf(slot), c.deadline(slot), m}
			if !f(b) {
				return n, nil
			}
		}
	}
	return 0, nil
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

func (s *scan) find(slot int) (*command.Message, error) {
	if slot < s.passed {
		s.rest, s.passed = s.all, 0
	}
	m := new(command.Message)
	for len(s.rest) > 0 && s.passed <= slot {
		n, rest, err := decodeMessage(s.rest, m)
		if err != nil {
			return nil, err
		}
		s.rest, s.passed = rest, int(n)+1
		if int(n) == slot {
			if 2*m.Size() > len(s.all) { // most of its record: readers share the bytes
				return m, nil
			}
			// A small message must not keep its whole record in memory.
			own := make([]byte, 0, len(m.Key)+len(m.Properties)+len(m.Body))
			m.Key, own = keep(own, m.Key)
			m.Properties, own = keep(own, m.Properties)
			m.Body, _ = keep(own, m.Body)
			return m, nil
		}
	}
	return nil, fmt.Errorf("%w: message %d is not there", errRecord, slot)
}
