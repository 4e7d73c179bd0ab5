package queue

import (
	"cmp"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/shrink"
	"warren/fsm/meter"
)

// A Consumer is one consumer of a queue, on one channel.
type Consumer struct {
	ID       uint64          // unique in the machine, never used again
	Spec     command.Consume // Spec.Limit is the first limit only
	Priority int64           // higher ones are served first
	Queue    *Queue
	Channel  *Channel

	Limit     uint64 // see command.Credit
	Delivered uint64 // deliveries since it began
	ByteLimit uint64 // see command.Credit
	Bytes     uint64 // see command.Effect.ConsumerBytes
	unacked   uint32 // deliveries not settled

	own     int64    // see ownTimeout
	held    ordinals // its deliveries
	timer   due.Item // in the store's Timers
	expired bool     // ended because of an overdue delivery

	gone       bool        // cancelled, but has unsettled deliveries
	throttled  *throttling // nil: it is not; see throttle.go
	heldBack   int64       // since when it waits to exceed its credit; 0: it does not
	waiting    bool        // in a level of the queue
	prev, next *Consumer
}

// A level is the line of consumers with the same priority: the head gets the next message. It is
// never empty. Consumers that cannot receive a message leave it when their turn comes.
type level struct {
	priority   int64
	head, tail *Consumer
}

// Unacked returns the number of its deliveries that are not settled.
func (c *Consumer) Unacked() int {
	if c.Queue.stream != nil {
		return int(c.Delivered - c.settled())
	}
	return int(c.unacked)
}

// open reports whether the consumer can receive a message.
func (c *Consumer) open() bool {
	if c.Delivered >= c.Limit || c.Queue.single && c.Queue.serving() != c {
		return false
	}
	if c.throttled != nil || c.ByteLimit != 0 && c.Bytes >= c.ByteLimit {
		return false
	}
	if !c.Spec.NoAck && c.Spec.Prefetch != 0 && c.unacked >= c.Spec.Prefetch {
		return false
	}
	return !c.Channel.full()
}

// wake puts the consumer in line if it can receive a message.
func (c *Consumer) wake() {
	if c.gone || c.waiting || !c.open() {
		return
	}
	c.Queue.enqueue(c)
	c.Queue.store.touch(c.Queue)
}

// enqueue puts a consumer at the end of the line of its priority.
func (q *Queue) enqueue(c *Consumer) {
	at, found := q.level(c.Priority)
	if !found {
		q.levels = slices.Insert(q.levels, at, level{priority: c.Priority})
		q.store.Meter.Scan(levelSize * (len(q.levels) - at))
	}
	l := &q.levels[at]
	c.waiting, c.prev, c.next = true, l.tail, nil
	if l.tail == nil {
		l.head = c
	} else {
		l.tail.next = c
	}
	l.tail = c
}

// levelSize is the size of a level in bytes.
const levelSize = 24

// level returns the place of the line of a priority, and whether the line exists.
func (q *Queue) level(priority int64) (at int, found bool) {
	if len(q.levels) == 0 || q.levels[0].priority <= priority {
		return 0, len(q.levels) > 0 && q.levels[0].priority == priority
	}
	return slices.BinarySearchFunc(q.levels, priority, func(l level, p int64) int { return cmp.Compare(p, l.priority) })
}

// dequeue removes a consumer from its line. It removes empty lines, because clients may use any
// number of priorities.
func (q *Queue) dequeue(c *Consumer) {
	at, _ := q.level(c.Priority)
	l := &q.levels[at]
	if c.prev == nil {
		l.head = c.next
	} else {
		c.prev.next = c.next
	}
	if c.next == nil {
		l.tail = c.prev
	} else {
		c.next.prev = c.prev
	}
	if l.head == nil {
		q.levels = shrink.Tail(slices.Delete(q.levels, at, at+1))
		q.store.Meter.Scan(levelSize * (len(q.levels) - at))
	}
	c.waiting, c.prev, c.next = false, nil, nil
}

// deliverable reports whether the queue has ready messages and consumers that wait for them. After
// Assign, that holds only if deliveries were deferred: the queue is then due at once.
func (q *Queue) deliverable() bool {
	return q.ready > 0 && (len(q.levels) > 0 || q.heldInVain() != nil) && !q.store.KeepAll
}

// assign delivers ready messages until messages, consumers or the meter run out. After a message to
// a channel whose consumers share a prefetch, it returns true: other queues have their turn first.
func (q *Queue) assign(sink Sink) (again bool) {
	for q.deliverable() {
		if q.store.Meter.Spent() || q.store.Paused != nil && q.store.Paused(q) {
			q.wake(0)
			return false
		}
		if len(q.levels) == 0 {
			q.heldInVain().resume()
			continue
		}
		c := q.levels[0].head
		if c.unacked > 0 && c.throttled == nil && !q.account.MayHoldMore() {
			c.heldBack = 0
			c.throttle()
		}
		if !c.open() {
			q.store.Meter.Charge(meter.Step, 1)
			q.dequeue(c)
			continue
		}
		if q.expireHead() {
			continue
		}
		if c.mustHoldBack() {
			c.holdBack()
			continue
		}
		q.deliver(c, sink)
		if c.next != nil || !c.open() {
			q.dequeue(c)
			c.wake()
		}
		if c.Channel.Prefetch != 0 && len(c.Channel.consumers) > 1 {
			return true
		}
	}
	return false
}

// deliveryOverhead is what a delivery counts against ByteLimit besides its message, in bytes.
const deliveryOverhead = 256

// deliver delivers the first message to a consumer.
func (q *Queue) deliver(c *Consumer, sink Sink) {
	c.Delivered++
	c.heldBack = 0
	epoch := c.Channel.Owner.Epoch
	if c.Spec.NoAck {
		h := q.popHead(epoch)
		c.setBytes(c.Bytes+deliveryOverhead+uint64(h.Size), c.ByteLimit)
		q.DeliveredAuto++
		q.handedOut(&h)
		sink.Deliver(c, 0, h)
		return
	}
	n, h := q.unackHead(epoch)
	q.deliverUnacked(c, n, h, sink)
}

// AcceptsOwn reports whether DeliverOwn may be called.
func (c *Consumer) AcceptsOwn() bool {
	return c.Queue.stream == nil && !c.Spec.NoAck && c.Spec.Prefetch == 0 && (c.unacked == 0 || c.Queue.account.MayHoldMore())
}

// DeliverOwn adds a message to the queue and delivers it to this consumer at once: see
// command.Publish.Consumer. It expires after ttl milliseconds, or never with None.
func (c *Consumer) DeliverOwn(m *command.Message, ttl int64, sink Sink) {
	q := c.Queue
	n := q.nextSequence(&q.lanes[q.laneOf(m)])
	chunk, slot := q.add(n, m)
	q.Published++
	if ttl >= 0 {
		q.setDeadline(chunk, slot, q.store.now+ttl)
	}
	q.countUnacked(1)
	q.unackedB += uint64(len(m.Body))
	c.Delivered++
	c.Limit = max(c.Limit, c.Delivered)
	q.deliverUnacked(c, n, Handout{Message: m, Size: uint32(m.Size()), Expires: chunk.deadline(slot)}, sink)
	c.wake() // it is no longer held back
}

// deliverUnacked delivers message n, which has just become unacknowledged.
func (q *Queue) deliverUnacked(c *Consumer, n uint64, h Handout, sink Sink) {
	c.setBytes(c.Bytes+deliveryOverhead+uint64(h.Size), c.ByteLimit)
	q.Delivered++
	q.handedOut(&h)
	if c.Delivered == 1 {
		q.store.Meter.Charge(meter.Message, 1) // allocates a chunk and a timer
	}
	c.unacked++
	ordinal := c.Channel.hold(delivery{queue: q, sequence: n, consumer: c})
	sink.Deliver(c, ordinal, h)
}

// handedOut counts a delivery, and charges for it as if the message were on disk.
func (q *Queue) handedOut(h *Handout) {
	q.store.Meter.Charge(meter.Copy, 1)
	q.store.Meter.Scan(int(h.Size))
	if h.Redelivered {
		q.Redelivered++
	}
}

// Consume adds a consumer to a queue and a channel. Its tag must be new on the
// channel.
func (s *Store) Consume(id uint64, spec command.Consume, priority int64, q *Queue, ch *Channel) *Consumer {
	c := &Consumer{ID: id, Spec: spec, Priority: priority, Queue: q, Channel: ch, Limit: spec.Limit, ByteLimit: spec.ByteLimit, own: ownTimeout(&spec)}
	if q.stream != nil {
		c.Limit = uint64(spec.Prefetch)
	}
	c.join()
	s.Meter.Charge(meter.Entity, 1)
	if q.active == nil || q.active.gone || priority > q.active.Priority {
		q.choose()
	}
	c.wake()
	return c
}

// join enters the consumer in the lists of its queue and channel.
func (c *Consumer) join() {
	c.Queue.consumers = append(c.Queue.consumers, c)
	c.Channel.consumers = append(c.Channel.consumers, c)
	c.count(1)
	if !c.gone {
		c.countLive(1)
		c.Channel.tags[c.Spec.Tag] = c
	}
}

// countLive adds the consumer to the counts of its queue, or removes it with -1.
func (c *Consumer) countLive(n int) {
	q := c.Queue
	q.live += n
	q.account.Excess += int64(n) * c.excess()
	q.away += n * c.Channel.away()
	if c.Spec.Exclusive {
		q.exclusive += n
	}
	if c.Spec.Subscriber {
		q.subscribers += n
	}
	if c.Spec.AtMostOnce {
		q.atMostOnce += n
	}
}

// Cancel ends the consumer. Its unsettled deliveries stay with the channel. Assign chooses the next
// active consumer, so that this happens once if many end.
func (c *Consumer) Cancel() {
	if c.gone {
		return
	}
	if c.waiting {
		c.Queue.dequeue(c)
	}
	c.Queue.store.Meter.Charge(meter.Entity, 1)
	c.gone = true
	c.unthrottle()
	c.countLive(-1)
	if c.Queue.away > 0 && !c.Channel.Away() {
		c.Queue.clientLeft()
	}
	if c.Queue.live == 0 {
		c.Queue.Use()
	}
	shrink.Delete(&c.Channel.tags, &c.Channel.tagsPeak, c.Spec.Tag)
	c.forget()
	if q := c.Queue; (c == q.active || c == q.rival) && !q.unchosen {
		q.unchosen = true
		c.Queue.store.unchosen = append(c.Queue.store.unchosen, q)
	}
}

// forget removes a cancelled consumer when its last delivery is settled.
func (c *Consumer) forget() {
	if !c.gone || c.unacked > 0 {
		return
	}
	c.timer.Remove()
	c.Queue.consumers = shrink.Slice(c.leave(c.Queue.consumers), &c.Queue.consumersPeak)
	c.Channel.consumers = shrink.Slice(c.leave(c.Channel.consumers), &c.Channel.consumersPeak)
	c.count(-1)
}

// orphan ends a consumer of a deleted queue. Its deliveries count as settled.
func (c *Consumer) orphan() {
	if !c.gone {
		c.gone = true
		c.Queue.account.Excess -= c.excess()
		shrink.Delete(&c.Channel.tags, &c.Channel.tagsPeak, c.Spec.Tag)
	}
	c.waiting, c.prev, c.next = false, nil, nil
	c.unthrottle()
	c.timer.Remove()
	wasFull := c.Channel.full()
	c.Channel.unacked -= c.unacked
	c.unacked = 0
	c.Channel.consumers = shrink.Slice(c.leave(c.Channel.consumers), &c.Channel.consumersPeak)
	c.count(-1)
	if wasFull {
		c.Channel.wake()
	}
}

// Discard drops the deliveries of a cancelled consumer, because its queue is about to be deleted. It
// stops when the meter is spent.
func (c *Consumer) Discard() {
	ch := c.Channel
	wasFull := ch.full()
	for c.unacked > 0 && !ch.store.Meter.Spent() {
		ch.discard(c.held.first(ch))
		ch.store.Meter.Charge(meter.Copy, 1)
	}
	if wasFull {
		ch.wake()
	}
}

// discard drops a delivery and its message.
func (ch *Channel) discard(ordinal uint64) {
	at, slot, _ := ch.deliveries.lookup(ordinal)
	ch.settle(ch.deliveries.remove(&ch.store.deliveries, at, slot), command.Ack, failure)
	ch.settled()
}

// OldestConsumer returns the oldest consumer, or nil. It may be cancelled.
func (q *Queue) OldestConsumer() *Consumer { return after(q.consumers, 0) }

func after(list []*Consumer, id uint64) *Consumer {
	if i, _ := slices.BinarySearchFunc(list, id+1, byID); i < len(list) {
		return list[i]
	}
	return nil
}

// leave removes the consumer from a list ordered by ID. Removing the first one moves no others,
// which is fast if all end.
func (c *Consumer) leave(list []*Consumer) []*Consumer {
	i, ok := slices.BinarySearchFunc(list, c.ID, byID)
	switch {
	case !ok:
		return list
	case i == 0:
		list[0] = nil
		return list[1:]
	}
	c.Queue.store.Meter.Charge(1, len(list)-i)
	return slices.Delete(list, i, i+1)
}

func byID(c *Consumer, id uint64) int {
	switch {
	case c.ID < id:
		return -1
	case c.ID > id:
		return 1
	default:
		return 0
	}
}

// Credit raises the consumer's limits.
func (c *Consumer) Credit(m *command.Credit) {
	if c.Queue.stream != nil {
		c.read(m)
	} else if m.Limit > c.Limit || m.ByteLimit > c.ByteLimit {
		c.Limit = max(c.Limit, m.Limit)
		c.setBytes(c.Bytes, max(c.ByteLimit, m.ByteLimit))
		c.wake()
	}
}

// excess returns how many bytes the consumer was sent beyond its credit.
func (c *Consumer) excess() int64 {
	if c.ByteLimit == 0 || c.Bytes <= c.ByteLimit {
		return 0
	}
	return int64(c.Bytes - c.ByteLimit)
}

// setBytes changes Bytes and ByteLimit, and counts the excess in the vhost's account.
func (c *Consumer) setBytes(bytes, limit uint64) {
	if c.heldBack != 0 { // the message may fit now
		c.unthrottle()
	}
	before := c.excess()
	c.Bytes, c.ByteLimit = bytes, limit
	if !c.gone {
		c.Queue.account.Excess += c.excess() - before
	}
}

// DirectConsumer returns the consumer that would receive the next message at once and without
// acknowledgement: the only consumer of an empty queue, if it has credit. Otherwise it returns nil.
func (q *Queue) DirectConsumer() *Consumer {
	if q.ready > 0 || q.live != 1 || q.store.Paused != nil && q.store.Paused(q) || len(q.levels) == 0 {
		return nil
	}
	c := q.levels[0].head
	if !c.Spec.NoAck || !c.open() {
		return nil
	}
	return c
}
