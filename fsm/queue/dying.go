package queue

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/meter"
)

// A message that dies stays in its queue, set aside as dying with the reason, until the vhost has
// dead-lettered it. So it is never lost on the way: it can wait for a later entry, or be parked.
//
// One command can end the life of any number of messages: basic.nack with "multiple", or a closing
// channel with expired messages. Dead-lettering is expensive, because a message may be on disk and
// go to many queues. So TakeDead returns only what the meter allows. A timer continues the rest.

// fateBits is the width of a fate in life.waits. The time stands above it.
const fateBits = 3

// fates are the reasons for which a message can be dying. 0: it is not, but waits for a retry.
var fates = [1 << fateBits]Reason{"", Rejected, Expired, TooOften, MaxLen}

// fate returns why the message of a slot is dying; "": it is not.
func (l *life) fate(slot int) Reason { return fates[l.waits.at(slot)&(1<<fateBits-1)] }

// setAside sets a message aside that the caller has taken out of all other counts. The chunk must
// be writable.
func (q *Queue) setAside(c *page, slot int, size uint64, wait int64) {
	q.countAside(c, slot, size, wait)
	q.expect(c, wait>>fateBits)
}

// countAside is setAside without a timer.
func (q *Queue) countAside(c *page, slot int, size uint64, wait int64) {
	q.setWait(c, slot, wait)
	q.delayed++
	q.delayedB += size
	if c.fate(slot) != "" {
		q.dying++
	}
}

// dyingFrom encodes the wait of a message that will be dead-lettered at a time.
func dyingFrom(at int64, reason Reason) int64 {
	return at<<fateBits | int64(slices.Index(fates[:], reason))
}

// pending is the time of a message that TakeDead has yet to return. It needs no timer, because the
// same entry decides what happens to it.
const pending = 1 << 56

// announce has TakeDead return a message that the caller has taken out of all counts.
func (q *Queue) announce(at, slot int, reason Reason) {
	m := q.last(at, slot)
	q.store.Meter.Allocate(len(m.Properties)) // dead-lettering rewrites them
	c := q.messages.writable(&q.store.messages, at)
	q.store.dead = append(q.store.dead, Dead{Queue: q, Message: m, Reason: reason, sequence: c.base + uint64(slot)})
	q.countAside(c, slot, uint64(bodySize(c, slot)), dyingFrom(pending, reason))
}

// uncount takes a ready or set-aside message out of all counts, and returns its writable chunk.
func (q *Queue) uncount(at, slot int) *page {
	c := q.messages.writable(&q.store.messages, at)
	size := uint64(bodySize(c, slot))
	if c.waits.at(slot) == 0 {
		q.unack(at, slot)
		q.countUnacked(-1)
		q.unackedB -= size
		return c
	}
	if c.fate(slot) != "" {
		q.dying--
	}
	q.setWait(c, slot, 0)
	q.delayed--
	q.delayedB -= size
	return c
}

// Remove takes the message out of its queue for good.
func (d *Dead) Remove() {
	if at, slot, ok := d.Queue.messages.lookup(d.sequence); ok {
		d.Queue.removeDelayed(at, slot)
	}
}

// RetryAt leaves the message in its queue. TakeDead returns it again from a time on.
func (d *Dead) RetryAt(ms int64) {
	q := d.Queue
	if at, slot, ok := q.messages.lookup(d.sequence); ok {
		c := q.messages.writable(&q.store.messages, at)
		q.setWait(c, slot, dyingFrom(ms, d.Reason))
		q.expect(c, ms)
	}
}

// AwaitRoom leaves the message in its queue, and has it tried again later together with the other
// dying messages of its chunk. Each attempt reads a record, so the pause grows with their number.
func (d *Dead) AwaitRoom() {
	const minPause, pausePerChunk = 500, 20 // milliseconds
	q := d.Queue
	at, _, ok := q.messages.lookup(d.sequence)
	if !ok {
		return
	}
	until := q.store.now + minPause + pausePerChunk*int64(min(q.dying, len(q.messages.chunks)))
	d.RetryAt(until)
	c := q.messages.chunks[at]
	for slot, w := range c.waits.all() {
		if reason := c.fate(slot); reason != "" && w>>fateBits < until {
			q.setWait(c, slot, dyingFrom(until, reason))
		}
	}
	q.store.Meter.Charge(meter.Step/4, chunkSize)
}

// Park keeps the message in its queue for an operator. The queue must not be deleted.
func (d *Dead) Park() {
	q := d.Queue
	if at, slot, ok := q.messages.lookup(d.sequence); ok {
		c := q.uncount(at, slot)
		q.park(c, slot, uint64(bodySize(c, slot)))
	}
}

// appendAside appends a message that is in no count, and returns its place.
func (q *Queue) appendAside(m *command.Message) (c *page, slot int) {
	return q.add(q.nextSequence(&q.lanes[q.laneOf(m)]), m)
}

// PushDying takes a message that the full queue rejects, only to dead-letter it.
func (q *Queue) PushDying(m *command.Message) {
	c, slot := q.appendAside(m)
	if q.pauses(&q.store.Meter) {
		q.dieLater(c, slot, uint64(len(m.Body)), MaxLen)
		return
	}
	q.announce(q.messages.find(c.base), slot, MaxLen)
}

// dieLater sets a message aside as dying: see setAside. It parks the message instead if the vhost's
// index overflows.
func (q *Queue) dieLater(c *page, slot int, size uint64, reason Reason) {
	if q.account.Overflows() {
		q.store.ParkedIndex++
		q.park(c, slot, size)
		return
	}
	q.setAside(c, slot, size, dyingFrom(q.store.now, reason))
}

// PushParked appends a message that is parked from the start.
func (q *Queue) PushParked(m *command.Message) {
	c, slot := q.appendAside(m)
	q.park(c, slot, uint64(len(m.Body)))
}

// end removes an unacknowledged message that dies, or sets it aside to be dead-lettered.
func (q *Queue) end(at, slot int, reason Reason) {
	q.countUnacked(-1)
	size := uint64(bodySize(q.messages.chunks[at], slot))
	q.unackedB -= size
	switch {
	case !q.settings.DeadLetters:
		q.countDeath(reason)
		q.remove(at, slot)
	case q.settings.AtLeastOnce || q.pauses(&q.store.Meter):
		q.dieLater(q.messages.writable(&q.store.messages, at), slot, size, reason)
	default:
		q.chargeRead(&q.store.Meter, q.messages.chunks[at], slot)
		q.announce(at, slot, reason)
	}
}

// Dying returns the number of messages that later entries will dead-letter. A deleted queue must
// exist, without a name, until none is left.
func (q *Queue) Dying() int { return q.dying }

// Deleted reports whether the queue was deleted.
func (q *Queue) Deleted() bool { return q.deleted }

// Drop removes the dying messages that Delete has left.
func (q *Queue) Drop() {
	q.timer.Remove()
	for _, c := range q.messages.chunks {
		q.reuse(c)
	}
	q.messages = numbered[*command.Message]{}
	q.delayed, q.delayedB, q.dying = 0, 0, 0
}

// keepDying removes all messages except dying ones, because the queue is deleted.
func (q *Queue) keepDying() {
	chunks := q.messages.chunks
	q.messages = numbered[*command.Message]{}
	if q.dying == 0 {
		q.timer.Remove()
	}
	q.delayed, q.delayedB = q.dying, 0
	for _, c := range chunks {
		if q.dying == 0 {
			q.reuse(c)
			continue
		}
		dying := 0
		for slot := range c.waits.all() {
			if c.fate(slot) != "" {
				dying++
				q.delayedB += uint64(bodySize(c, slot))
			}
		}
		if dying == 0 {
			q.reuse(c)
			continue
		}
		q.messages.chunks = append(q.messages.chunks, c)
		q.messages.count += c.live
		at := len(q.messages.chunks) - 1
		for slot := c.present.next(0); slot < chunkSize; slot = c.present.next(slot + 1) {
			if c.fate(slot) == "" {
				q.remove(at, slot)
				c = q.messages.chunks[at]
			}
		}
	}
}
