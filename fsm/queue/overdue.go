package queue

import (
	"cmp"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/shrink"
	"warren/fsm/meter"
)

// A delivery that a client does not settle in time is overdue: the queue revokes it and requeues
// the message (https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout).
//
// Deliveries have no times of their own. Ordinals grow with time, so a channel has marks: all
// deliveries from one mark's ordinal up to the next were made at one time. That is the lease time
// of the log entry, rounded up to timeGrain. It depends on the entry alone, so machines agree on it
// even if they have different marks for settled deliveries.
//
// Store.Timers has each consumer, with the time at which its oldest delivery may be overdue, and
// each channel with deliveries of basic.get.

// timeGrain is the precision of delivery times, in milliseconds: a delivery may become overdue so
// much later than its timeout says.
const timeGrain = 100

// TimeoutArgument is the argument of queues and consumers with the acknowledgement timeout, in
// milliseconds.
const TimeoutArgument = "x-consumer-timeout"

// maxTimeout bounds timeouts, so that sums with the clock cannot overflow.
const maxTimeout = 1 << 52

// A mark is the lease time of the deliveries of a channel from an ordinal on.
type mark struct {
	from uint64
	at   int64
}

// roundUp rounds a time up to timeGrain.
func roundUp(ms int64) int64 {
	if rest := ms % timeGrain; rest > 0 && ms < maxNumber {
		return ms + timeGrain - rest
	}
	return ms
}

// stamp records the time of the last delivery, and sets the timer for when it may be overdue.
func (ch *Channel) stamp(d delivery) {
	at := ch.store.stamped
	if n := len(ch.marks); n == 0 || ch.marks[n-1].at != at {
		ch.mark(at)
	}
	c := d.consumer
	if c == nil {
		ch.awaitGet(d, at)
		return
	}
	c.held.add(ch, ch.Ordinal)
	if p := c.ackTimeout(); p > 0 && !c.timer.Awaits(at+p+ch.store.Unled) {
		ch.store.Timers.Wake(&c.timer, c, c.ID, at+p+ch.store.Unled)
	}
}

// mark adds a mark at the last ordinal.
func (ch *Channel) mark(at int64) {
	if len(ch.marks) == cap(ch.marks) {
		ch.thin()
	}
	ch.marks = append(ch.marks, mark{ch.Ordinal, at})
}

// thin removes marks without unsettled deliveries, and makes room for more.
func (ch *Channel) thin() {
	kept := ch.marks[:0]
	for i, m := range ch.marks {
		end := ch.Ordinal + 1
		if i+1 < len(ch.marks) {
			end = ch.marks[i+1].from
		}
		if n, ok := ch.deliveries.next(m.from); ok && n < end {
			kept = append(kept, m)
		}
	}
	ch.marks = slices.Grow(kept, len(kept)+4)
}

// overdueAt returns when a delivery is overdue, by a timeout in milliseconds.
func (ch *Channel) overdueAt(ordinal uint64, timeout int64) int64 {
	return ch.deliveredAt(ordinal) + timeout + ch.store.Unled
}

// deliveredAt returns the lease time of a delivery.
func (ch *Channel) deliveredAt(ordinal uint64) int64 {
	i, exact := slices.BinarySearchFunc(ch.marks, ordinal, func(m mark, n uint64) int { return cmp.Compare(m.from, n) })
	if !exact {
		i--
	}
	return ch.marks[i].at
}

// ownTimeout returns the timeout in the arguments of a consumer, in milliseconds, or None.
func ownTimeout(c *command.Consume) int64 {
	n, ok := command.Integer(c.Args, TimeoutArgument)
	if !ok || n < 0 {
		return None
	}
	return min(n, maxTimeout)
}

// ackTimeout returns the consumer's acknowledgement timeout in milliseconds. 0 or less: none.
func (c *Consumer) ackTimeout() int64 {
	switch {
	case c.Channel.Patient:
		return None
	case c.own != None:
		return c.own
	}
	return c.Queue.settings.AckTimeout
}

// Timeout returns the consumer's acknowledgement timeout in milliseconds; false: none.
func (c *Consumer) Timeout() (ms int64, ok bool) {
	p := c.ackTimeout()
	return p, p > 0
}

// ordinals are some deliveries of a channel, in order; some may be settled. The list makes it fast
// to find the oldest one, because the channel may have many other deliveries.
type ordinals struct {
	ranges  []ordinalRange
	skipped int // so many at the front are known to be settled
}

type ordinalRange struct{ from, to uint64 } // both included

// first returns the oldest unsettled delivery. There must be one.
func (o *ordinals) first(ch *Channel) uint64 {
	for ; ; o.skipped++ {
		if n, ok := o.ranges[o.skipped].first(ch); ok {
			return n
		}
	}
}

func (r ordinalRange) first(ch *Channel) (uint64, bool) {
	n, ok := ch.deliveries.next(r.from)
	return n, ok && n <= r.to
}

// add appends a new delivery.
func (o *ordinals) add(ch *Channel, ordinal uint64) {
	if last := len(o.ranges) - 1; last >= o.skipped && o.ranges[last].to+1 == ordinal {
		o.ranges[last].to++
		return
	}
	if len(o.ranges) == cap(o.ranges) {
		o.prune(ch)
		o.ranges = slices.Grow(o.ranges, len(o.ranges)/2+4)
	}
	o.ranges = append(o.ranges, ordinalRange{ordinal, ordinal})
}

// prune removes the ranges that are settled.
func (o *ordinals) prune(ch *Channel) {
	o.ranges = slices.DeleteFunc(o.ranges, func(r ordinalRange) bool { _, ok := r.first(ch); return !ok })
	o.skipped = 0
}

// shrink releases memory if only so many deliveries are unsettled.
func (o *ordinals) shrink(ch *Channel, live int) {
	if oversized(cap(o.ranges), live) {
		o.prune(ch)
		o.ranges = slices.Clone(o.ranges)
	}
}

// oversized reports whether to copy a list that needs at most one element for each live delivery.
func oversized(capacity, live int) bool { return capacity > 64+4*live }

// Group implements due.Member.
func (c *Consumer) Group() string { return c.Queue.Spec.VHost }

// Due implements due.Timed.
func (c *Consumer) Due() (int64, bool) {
	if c.mayResume() {
		return 0, true
	}
	at, ok := c.deadline()
	return max(at, c.Channel.NotBefore), ok
}

// Overdue reports whether a delivery of the consumer was overdue at a time.
func (c *Consumer) Overdue(cutoff int64) bool {
	at, ok := c.deadline()
	return ok && at <= cutoff
}

// deadline returns when the oldest delivery of the consumer is overdue.
func (c *Consumer) deadline() (int64, bool) {
	p := c.ackTimeout()
	if c.unacked == 0 || p <= 0 {
		return 0, false
	}
	return c.Channel.overdueAt(c.held.first(c.Channel), p), true
}

// await sets the timer for the oldest delivery.
func (c *Consumer) await() {
	if at, ok := c.Due(); ok {
		c.Queue.store.Timers.Wake(&c.timer, c, c.ID, at)
	}
}

// Gone reports whether the consumer has ended, but has unsettled deliveries.
func (c *Consumer) Gone() bool { return c.gone }

// Expired reports whether the consumer was ended by Expire.
func (c *Consumer) Expired() bool { return c.expired }

// Expire ends the consumer because of an overdue delivery.
func (c *Consumer) Expire() {
	c.expired = true
	c.Cancel()
}

// Revoke requeues the deliveries that were overdue at cutoff, the oldest first, as far as the meter
// allows. That does not count for the delivery limit.
func (c *Consumer) Revoke(b *meter.Meter, cutoff int64) {
	for !c.Queue.pauses(b) && c.Overdue(cutoff) {
		c.Channel.revoke(c.held.first(c.Channel), b)
	}
	c.Channel.share()
}

// revoke requeues a delivery, and remembers that the client has not settled it.
func (ch *Channel) revoke(ordinal uint64, b *meter.Meter) {
	at, slot, _ := ch.deliveries.lookup(ordinal)
	d := ch.deliveries.remove(&ch.store.deliveries, at, slot)
	ch.revoked.add(&ch.store.revoked, ordinal, struct{}{})
	chargeMessage(b, 0)
	ch.settle(d, command.Requeue, lost)
	ch.settled()
}

// Revoked reports whether a delivery between two ordinals was revoked, and the client has not
// settled it since.
func (ch *Channel) Revoked(from, to uint64) bool {
	n, ok := ch.revoked.next(from)
	return ok && n <= to
}

// forgetRevoked forgets revoked deliveries that the client has settled.
func (ch *Channel) forgetRevoked(from, to uint64) {
	before := ch.revoked.count
	ch.revoked.removeRange(&ch.store.revoked, from, to, func(uint64, struct{}) bool { return true })
	ch.store.Meter.Charge(meter.Step, before-ch.revoked.count)
}

// A getter is the unsettled deliveries of basic.get that one channel has of one queue. They have the
// same timeout, so the oldest one is overdue first.
type getter struct {
	channel *Channel
	queue   *Queue
	held    ordinals
	count   int
	timer   due.Item // in Channel.getters
}

// Due implements due.Timed.
func (g *getter) Due() (int64, bool) {
	p := g.queue.settings.AckTimeout
	if p <= 0 || g.queue.deleted {
		return 0, false
	}
	return g.channel.overdueAt(g.held.first(g.channel), p), true
}

// await has the channel ask the getter for its time.
func (g *getter) await() { g.channel.getters.Wake(&g.timer, g, g.queue.ID, 0) }

// awaitGet sets the timer for a new delivery of basic.get.
func (ch *Channel) awaitGet(d delivery, at int64) {
	if p := d.queue.settings.AckTimeout; p > 0 {
		ch.store.Timers.Wake(&ch.timer, ch, ch.ID, at+p+ch.store.Unled)
	}
}

// Group implements due.Member. A channel may hold deliveries of several vhosts.
func (ch *Channel) Group() string { return "" }

// Due returns when a delivery of basic.get is overdue.
func (ch *Channel) Due() (int64, bool) {
	g, at := ch.getters.First(ch.store.now)
	return max(at, ch.NotBefore), g != nil && !ch.Patient
}

// GetsOverdue reports whether a delivery of basic.get was overdue at a time.
func (ch *Channel) GetsOverdue(cutoff int64) bool { return ch.getters.Next(cutoff) != nil }

// addGet counts a new delivery of basic.get.
func (ch *Channel) addGet(q *Queue, ordinal uint64) {
	g := q.getters[ch]
	if g == nil {
		if q.getters == nil {
			q.getters = make(map[*Channel]*getter)
		}
		g = &getter{channel: ch, queue: q}
		q.getters[ch] = g
		g.await()
	}
	g.held.add(ch, ordinal)
	g.count++
	ch.gets++
}

// removeGet counts the end of a delivery of basic.get.
func (ch *Channel) removeGet(q *Queue) {
	ch.gets--
	if g := q.getters[ch]; g != nil { // else the queue is deleted
		g.count--
		g.held.shrink(ch, g.count)
		if g.count == 0 {
			g.timer.Remove()
			shrink.Delete(&q.getters, &q.gettersPeak, ch)
		}
	}
}

// DiscardGets drops the deliveries of basic.get, because the queue is about to be deleted: they would
// keep it in memory. It reports whether none is left. It works at least as long as it has sorted.
func (q *Queue) DiscardGets() bool {
	work := &q.store.Meter
	all := make([]*getter, 0, len(q.getters))
	for _, g := range q.getters {
		all = append(all, g)
	}
	slices.SortFunc(all, func(a, b *getter) int { return cmp.Compare(a.channel.ID, b.channel.ID) })
	work.Charge(meter.Value, len(all))
	end := work.Used() + meter.Value*meter.Cost(len(all))
	for _, g := range all {
		for ch := g.channel; g.count > 0; work.Charge(meter.Copy, 1) {
			if work.Spent() && work.Used() >= end {
				return false
			}
			ch.discard(g.held.first(ch))
		}
	}
	return true
}

// awaitDeliveries sets the timers for the queue's deliveries after its timeout has changed.
func (q *Queue) awaitDeliveries() {
	q.store.Meter.Charge(meter.Copy, len(q.consumers)+len(q.getters))
	for _, c := range q.consumers {
		c.await()
	}
	if p := q.settings.AckTimeout; p > 0 {
		for ch, g := range q.getters {
			g.await()
			q.store.Timers.Wake(&ch.timer, ch, ch.ID, ch.marks[0].at+p+q.store.Unled) // may be too early
		}
	}
}

// RevokeGets is Consumer.Revoke for deliveries of basic.get. It returns the queue of the first one,
// nil if there was none.
func (ch *Channel) RevokeGets(b *meter.Meter, cutoff int64) (first *Queue) {
	for {
		g, _ := ch.getters.Next(cutoff).(*getter)
		if g == nil || g.queue.pauses(b) {
			return first
		}
		first = cmp.Or(first, g.queue)
		ch.revoke(g.held.first(ch), b)
	}
}

// awaitAll sets the timers for all deliveries.
func (ch *Channel) awaitAll() {
	for _, c := range ch.consumers {
		c.await()
	}
	if at, ok := ch.Due(); ok {
		ch.store.Timers.Wake(&ch.timer, ch, ch.ID, at)
	}
}
