package queue

import (
	"warren/fsm/command"
	"warren/fsm/meter"
)

// A Step says what Scan does with a message.
type Step uint8

// What Scan does with a message.
const (
	Leave Step = iota // it stays
	Take              // it leaves the queue for good
	Stop              // it stays, and so do all that follow
)

// Scan passes ready messages, or parked ones, to f, in order and from sequence from on, within the
// meter. It returns the sequence at which to continue, or 0 at the end. It does not keep messages
// in memory. f must not remove messages from the queue.
func (q *Queue) Scan(from uint64, parked bool, b *meter.Meter, f func(n uint64, m *command.Message) Step) (next uint64) {
	for n := from; ; n++ {
		at, slot, ok := q.seek(n, parked)
		if !ok {
			return 0
		}
		n = q.messages.chunks[at].base + uint64(slot)
		if b.Spent() {
			return n
		}
		if q.Visit(n, b, f) == Stop {
			return n
		}
	}
}

// Visit is Scan for the message with sequence n, which must be ready or parked.
func (q *Queue) Visit(n uint64, b *meter.Meter, f func(n uint64, m *command.Message) Step) Step {
	at, slot, _ := q.messages.lookup(n)
	parked := q.messages.chunks[at].parked.has(slot)
	q.chargeRead(b, q.messages.chunks[at], slot)
	step := f(n, q.last(at, slot))
	if step == Take {
		q.take(n, parked)
	}
	return step
}

// StateOf returns the state of the message with sequence n, or 0 if there is none. A dying message
// is delayed.
func (q *Queue) StateOf(n uint64) (state State, dying bool) {
	at, slot, ok := q.messages.lookup(n)
	if !ok {
		return 0, false
	}
	c := q.messages.chunks[at]
	return stateOf(c, slot), c.fate(slot) != ""
}

// DeleteMessage removes a message that is ready, parked or delayed, and counts it as purged.
func (q *Queue) DeleteMessage(n uint64) {
	if at, slot, _ := q.messages.lookup(n); q.messages.chunks[at].fate(slot) != "" { // a purge leaves it
		q.removeDelayed(at, slot)
		q.Purged++
		return
	}
	q.purge(n)
}

// RetryNow makes a message ready that waits for a retry.
func (q *Queue) RetryNow(n uint64) {
	at, slot, _ := q.messages.lookup(n)
	q.retry(at, slot)
}

// seek returns the place of the first message from sequence n on that is ready, or parked.
func (q *Queue) seek(n uint64, parked bool) (at, slot int, ok bool) {
	for at = q.messages.find(n); at < len(q.messages.chunks); at++ {
		c := q.messages.chunks[at]
		bits := &c.readyBits
		if parked {
			bits = &c.parked
		}
		from := 0
		if n > c.base {
			from = int(n - c.base)
		}
		if slot = bits.next(from); slot < chunkSize {
			return at, slot, true
		}
	}
	return 0, 0, false
}

// take removes a message that is ready, or parked.
func (q *Queue) take(n uint64, parked bool) {
	at, slot, _ := q.messages.lookup(n)
	if !parked {
		q.takeOut(at, slot)
		return
	}
	q.parked--
	q.parkedB -= uint64(q.remove(at, slot))
}

// Release forgets the deduplication value of a message that is about to leave, so the queue accepts
// it again.
func (q *Queue) Release(n uint64) { q.left(n) }

// Full reports whether another message with a body of so many bytes would exceed a length limit.
// The queue would reject it, or drop another one. A stream is never full.
func (q *Queue) Full(size int) bool {
	if q.stream != nil {
		return false
	}
	s := &q.settings
	return s.MaxLength >= 0 && int64(q.ready) >= s.MaxLength || s.MaxBytes >= 0 && q.bytes+uint64(size) > uint64(s.MaxBytes)
}
