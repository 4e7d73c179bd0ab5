package queue

import (
	"fmt"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/meter"
)

// A Reason is why a message is dead-lettered or dropped.
type Reason string

// Why messages die, in RabbitMQ's words (https://www.rabbitmq.com/docs/dlx).
const (
	Rejected Reason = "rejected"
	Expired  Reason = "expired"
	MaxLen   Reason = "maxlen"
	TooOften Reason = "delivery_limit"
)

// A Dead message is about to be dead-lettered. It is still in its queue: the receiver must call
// Remove, RetryAt or Park within the entry.
type Dead struct {
	Queue   *Queue
	Message *command.Message
	Reason  Reason

	sequence uint64
}

// ParkingName is the name of the queue in which a vhost parks messages that have no queue of their
// own. Clients cannot declare it, and no policy applies to it.
const ParkingName = "amq.parked"

// life is what a chunk knows about the deadlines and retries of its messages.
type life struct {
	deadlines column[int64] // in milliseconds since the Unix epoch; 0: none
	timer     *chunkTimer
	tries     column[Tries]
	waits     column[int64] // what happens to a message that is set aside, and when; 0: it is not. See dying.go
	parked    bitmap        // kept for an operator
}

// Tries counts the earlier deliveries of a message.
type Tries struct {
	Acquired uint32 // deliveries that were requeued
	Failed   uint32 // of those, the ones that count for the delivery limit
}

// deadline returns when the message in a slot expires, 0 for never.
func (l *life) deadline(slot int) int64 { return l.deadlines.at(slot) }

// triesOf returns the tries of a slot.
func (l *life) triesOf(slot int) Tries { return l.tries.at(slot) }

// The setters need a writable chunk.

func (q *Queue) setDeadline(c *page, slot int, at int64) {
	c.deadlines.set(&q.store.messages.times, slot, at)
	q.reweigh(c)
}

func (q *Queue) setWait(c *page, slot int, wait int64) {
	c.waits.set(&q.store.messages.times, slot, wait)
	q.reweigh(c)
}

func (q *Queue) setTries(c *page, slot int, t Tries) {
	c.tries.set(&q.store.messages.tries, slot, t)
	q.reweigh(c)
}

// end stops the timer of a chunk that is no longer used.
func (l *life) end() {
	if l.timer != nil {
		l.timer.Remove()
	}
}

// A chunkTimer is a chunk in the index of its queue.
type chunkTimer struct {
	due.Item
	q    *Queue
	base uint64
}

// Due returns when the next message expires or is no longer set aside. Unacknowledged messages do
// not expire.
func (t *chunkTimer) Due() (first int64, ok bool) {
	at, ok := t.q.messages.chunk(t.base)
	if !ok {
		return 0, false
	}
	c := t.q.messages.chunks[at]
	ok = false
	for slot, d := range c.deadlines.all() {
		if (!ok || d < first) && (c.readyBits.has(slot) || c.retries(slot)) {
			first, ok = d, true
		}
	}
	for _, w := range c.waits.all() {
		if at := w >> fateBits; !ok || at < first {
			first, ok = at, true
		}
	}
	return first, ok
}

// expect has the queue check a chunk at a time. The chunk must be writable.
func (q *Queue) expect(c *page, at int64) {
	if c.timer == nil {
		c.timer = &chunkTimer{q: q, base: c.base}
	}
	q.expiry.Wake(&c.timer.Item, c.timer, c.base, at)
	q.wake(at)
}

// wake has the machine call Act at a time.
func (q *Queue) wake(at int64) { q.store.Timers.Wake(&q.timer, q, q.ID, at) }

// Group implements due.Member.
func (q *Queue) Group() string { return q.Spec.VHost }

// Due returns when Act has something to do: the queue has deferred deliveries or is too long, a
// message is due, or the queue expires.
func (q *Queue) Due() (int64, bool) {
	if q.stream != nil {
		return q.stream.due(&q.settings)
	}
	if q.over() || q.deliverable() {
		return 0, true
	}
	first, ok := int64(0), false
	if what, at := q.expiry.First(q.store.now); what != nil {
		first, ok = at, true
	}
	if at, unused := q.expires(); unused && (!ok || at < first) {
		first, ok = at, true
	}
	return first, ok
}

// expires returns when the queue is deleted if it stays unused.
func (q *Queue) expires() (int64, bool) {
	if q.settings.Expires < 0 || q.live > 0 || q.deleted {
		return 0, false
	}
	return q.used + q.settings.Expires + q.store.Unled, true
}

// Unused reports whether the queue has been unused for longer than x-expires.
func (q *Queue) Unused() bool {
	at, ok := q.expires()
	return ok && at <= q.store.now
}

// Use renews the lease of x-expires.
func (q *Queue) Use() {
	q.used = q.store.leaseTime()
	if q.settings.Expires >= 0 {
		q.wake(q.store.now + q.settings.Expires)
	}
}

// Reprieve extends the lease of x-expires by a second at most.
func (q *Queue) Reprieve() { q.used = q.store.leaseTime() - max(q.settings.Expires-1000, 0) }

// chargeMessage charges for a message of a size that leaves its queue.
func chargeMessage(m *meter.Meter, size int) {
	m.Charge(meter.Message, 1)
	m.Scan(size)
}

// readCost is the cost of reading a record of up to 1 MiB, in bytes: an entry reads 250 at most.
const readCost = 128 << 10

// A lastDeath is the place of the message that a queue dead-lettered last.
type lastDeath struct {
	entry, base uint64
	slot        int
}

// chargeRead charges for a message that will be dead-lettered, and for reading its record from disk.
// Charges must be the same on all nodes, so nodes that have the message in memory pay too.
func (q *Queue) chargeRead(b *meter.Meter, c *page, slot int) {
	from, size := 0, readCost
	if q.died.entry == q.store.entry && q.died.base == c.base {
		from, size = q.died.slot+1, 0
	}
	q.died = lastDeath{q.store.entry, c.base, slot}
	for s := c.present.next(from); s <= slot && size < readCost; s = c.present.next(s + 1) {
		size += wholeSize(c, s)
	}
	chargeMessage(b, max(min(size, readCost), wholeSize(c, slot)))
}

// overLimit dead-letters an unacknowledged message that exceeded the delivery limit. If the queue
// has no dead-letter exchange, the message is parked for an operator.
func (q *Queue) overLimit(at, slot int) {
	if q.settings.DeadLetters {
		q.end(at, slot, TooOften)
		return
	}
	q.parkUnacked(at, slot)
}

func (q *Queue) parkUnacked(at, slot int) {
	q.countUnacked(-1)
	c := q.messages.writable(&q.store.messages, at)
	size := uint64(bodySize(c, slot))
	q.unackedB -= size
	q.park(c, slot, size)
}

func (q *Queue) park(c *page, slot int, size uint64) {
	c.parked.set(slot)
	q.parked++
	q.parkedB += size
}

// Parked returns the number of messages that are kept for an operator, because they exceeded a
// limit and could not be dead-lettered or routed.
func (q *Queue) Parked() int { return q.parked }

// ParkedBytes returns the size of their bodies.
func (q *Queue) ParkedBytes() uint64 { return q.parkedB }

// deadAtOnce bounds the messages that die before the caller must dead-letter them.
const deadAtOnce = 64

// Act removes messages beyond the length limit, and does what is due to others, as far as the meter
// allows. It returns true if the caller must call TakeDead, and then Act again.
func (q *Queue) Act(b *meter.Meter) (again bool) {
	if q.stream != nil {
		q.retain(b)
		return false
	}
	if q.deliverable() { // first, because these messages would have left before they could die
		q.store.touch(q)
		return false
	}
	for q.over() && !q.pauses(b) {
		at, slot := q.head()
		q.die(at, slot, MaxLen, b)
	}
	for !q.pauses(b) {
		what := q.expiry.Next(q.store.now)
		if what == nil {
			return false
		}
		q.expireChunk(what.(*chunkTimer).base, b)
	}
	return !b.Spent()
}

func (q *Queue) pauses(b *meter.Meter) bool { return b.Spent() || len(q.store.dead) >= deadAtOnce }

// expiryGrace is how long after its deadline a message may still be delivered, in milliseconds.
// Only a backlog of its vhost keeps it that long. Without the grace, a delivery that waits for the
// next turn would lose a message with a TTL of 0.
const expiryGrace = 100

// DropStale lets the next ready message die if it is only there because the queue has not had its
// turn: it is beyond the length limit, or has expired. It reports whether a message died.
func (q *Queue) DropStale() bool {
	if !q.over() || q.deliverable() {
		return q.expireHead()
	}
	at, slot := q.head()
	q.die(at, slot, MaxLen, &q.store.Meter)
	return true
}

// expireHead lets the next ready message die if its expiry is overdue, and reports whether it did.
func (q *Queue) expireHead() bool {
	limit := q.store.now - expiryGrace
	if first, ok := q.expiry.Peek(); !ok || first >= limit || q.ready == 0 {
		return false
	}
	at, slot := q.head()
	if d := q.messages.chunks[at].deadline(slot); d == 0 || d >= limit {
		return false
	}
	q.die(at, slot, Expired, &q.store.Meter)
	return true
}

// expireChunk does what is due to the messages of a chunk, in order: they die, or are ready again.
func (q *Queue) expireChunk(base uint64, b *meter.Meter) {
	for slot := 0; !q.pauses(b); slot++ {
		at, ok := q.messages.chunk(base)
		if !ok {
			return
		}
		slot = q.messages.chunks[at].nextDue(slot, q.store.now)
		if slot == chunkSize {
			return
		}
		c := q.messages.chunks[at]
		if reason := c.fate(slot); reason != "" {
			q.die(at, slot, reason, b)
		} else if d := c.deadline(slot); d != 0 && d <= q.store.now {
			q.die(at, slot, Expired, b)
		} else {
			chargeMessage(b, 0)
			q.retry(at, slot)
		}
	}
}

// nextDue returns the first slot, from slot on, of a message that is due.
func (c *chunk[T]) nextDue(slot int, now int64) int {
	for slot = c.present.next(slot); slot < chunkSize; slot = c.present.next(slot + 1) {
		w, d := c.waits.at(slot), c.deadline(slot)
		if w != 0 && w>>fateBits <= now || d != 0 && d <= now && (c.retries(slot) || c.readyBits.has(slot)) {
			return slot
		}
	}
	return chunkSize
}

// die removes a message that is not unacknowledged, or sets it aside to be dead-lettered.
func (q *Queue) die(at, slot int, reason Reason, b *meter.Meter) {
	c := q.messages.chunks[at]
	if q.settings.DeadLetters {
		q.chargeRead(b, c, slot)
		q.uncount(at, slot)
		q.announce(at, slot, reason)
		return
	}
	chargeMessage(b, wholeSize(c, slot))
	q.countDeath(reason)
	if c.waits.at(slot) != 0 {
		q.removeDelayed(at, slot)
		return
	}
	q.takeOut(at, slot)
}

// countDeath counts a message that dies without a dead-letter exchange, unless a client rejected it.
func (q *Queue) countDeath(reason Reason) {
	switch reason {
	case Expired:
		q.CountDrops(DropExpired, 1)
	case MaxLen:
		q.CountDrops(DropMaxLen, 1)
	}
}

// AnyDead reports whether TakeDead would return a message.
func (s *Store) AnyDead() bool { return len(s.dead) > 0 }

// TakeDead returns what died since the last call, in order. It is valid until the
// next message dies.
func (s *Store) TakeDead() []Dead {
	d := s.dead
	s.dead = s.dead[:0]
	return d
}

// SetNow begins a log entry at the machine's time, in milliseconds. It never goes back.
func (s *Store) SetNow(ms int64) {
	s.now = ms
	s.stamped = roundUp(s.leaseTime())
	s.entry++
	s.timed = timeHeader{}
}

// checkLife checks that the indexes know what is due, and that chunks keep nothing of removed
// messages.
func (q *Queue) checkLife() error {
	for _, c := range q.messages.chunks {
		t := chunkTimer{q: q, base: c.base}
		if at, ok := t.Due(); ok && (c.timer == nil || !c.timer.Awaits(at)) {
			return fmt.Errorf("queue %q has no timer for a message at %d", q.Spec.Name, at)
		}
		for slot := range c.deadlines.all() {
			if !c.present.has(slot) {
				return fmt.Errorf("queue %q keeps the deadline of a removed message", q.Spec.Name)
			}
		}
		for slot := range c.waits.all() {
			if !c.present.has(slot) || c.readyBits.has(slot) || c.parked.has(slot) {
				return fmt.Errorf("queue %q has set aside a message that is ready, parked or removed", q.Spec.Name)
			}
		}
	}
	if at, ok := q.Due(); ok && !q.timer.Awaits(at) {
		return fmt.Errorf("no timer wakes queue %q at %d", q.Spec.Name, at)
	}
	return nil
}
