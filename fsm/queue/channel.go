package queue

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/shrink"
	"warren/fsm/meter"
	"warren/fsm/quota"
)

// A delivery is a message that a channel has not settled. It stays when its queue is deleted, but
// settling it has no effect then.
type delivery struct {
	queue    *Queue
	sequence uint64
	consumer *Consumer // nil for basic.get
}

// A Channel is an AMQP channel with consumers or unsettled deliveries, or that of an MQTT client.
type Channel struct {
	Owner    command.Owner // see Move
	Prefetch uint32        // for all consumers together, 0: no limit
	Ordinal  uint64        // of the last delivery
	ID       uint64        // in Store.Timers, unique among queues and consumers; 0: there was no basic.get
	Patient  bool          // has no acknowledgement timeouts

	// NotBefore postpones acknowledgement timeouts until this time. It only grows.
	NotBefore int64

	store      *Store
	account    *quota.Account // see Consumer.count
	unacked    uint32         // unsettled deliveries of consumers
	deliveries numbered[delivery]
	consumers  []*Consumer // by ID; cancelled ones stay while they have deliveries
	tags       map[string]*Consumer

	marks     []mark             // when deliveries were made: see overdue.go
	gets      int                // unsettled deliveries of basic.get
	getters   due.Index          // of those, by queue
	timer     due.Item           // of gets, in store.Timers
	revoked   numbered[struct{}] // overdue deliveries that were requeued, and that the client has not settled since
	published numbered[struct{}] // identifiers of messages: see receipts.go

	index        int64 // memory of its deliveries: see weigh
	indexAccount *quota.Account

	consumersPeak, tagsPeak shrink.Peak
}

// NewChannel returns a channel without consumers and deliveries.
func (s *Store) NewChannel(owner command.Owner) *Channel {
	return &Channel{Owner: owner, store: s, tags: make(map[string]*Consumer)}
}

// Held returns the number of unsettled deliveries to its consumers.
func (ch *Channel) Held() int { return int(ch.unacked) }

// Consumer returns the consumer with a tag, nil when there is none.
func (ch *Channel) Consumer(tag string) *Consumer { return ch.tags[tag] }

// EachConsumer calls f for the consumers, the oldest first.
func (ch *Channel) EachConsumer(f func(*Consumer)) {
	for _, c := range ch.consumers {
		if !c.gone {
			f(c)
		}
	}
}

// ConsumerAfter returns the oldest consumer with an ID above id, or nil. It may be cancelled.
func (ch *Channel) ConsumerAfter(id uint64) *Consumer { return after(ch.consumers, id) }

// Move gives the channel to another connection, or to none, with epoch 0, while the client is away.
// Its consumers have no credit until SetLimit, and count deliveries from 0 again.
func (ch *Channel) Move(owner command.Owner) {
	was := ch.away()
	ch.Owner = owner
	ch.store.Meter.Charge(meter.Step, len(ch.consumers))
	for _, c := range ch.consumers {
		c.Delivered, c.Limit = 0, 0
		c.setBytes(0, 0)
		if !c.gone {
			c.Queue.away += ch.away() - was
			if ch.away() > was {
				c.Queue.clientLeft()
			}
		}
	}
}

// away returns 1 if the client is away, else 0.
func (ch *Channel) away() int {
	if ch.Owner.Epoch == 0 {
		return 1
	}
	return 0
}

// Away reports whether the client is away.
func (ch *Channel) Away() bool { return ch.away() == 1 }

// full reports whether the channel's prefetch is used up.
func (ch *Channel) full() bool { return ch.Prefetch != 0 && ch.unacked >= ch.Prefetch }

// wake puts consumers in line that can receive a message again. Each delivery moves the start, so
// that consumers that share a prefetch take turns.
func (ch *Channel) wake() {
	if ch.full() || len(ch.consumers) == 0 {
		return
	}
	ch.store.Meter.Charge(meter.Step, len(ch.consumers))
	first := int(ch.Ordinal % uint64(len(ch.consumers)))
	for _, c := range ch.consumers[first:] {
		c.wake()
	}
	for _, c := range ch.consumers[:first] {
		c.wake()
	}
}

// share wakes the consumers that share a prefetch, after deliveries were settled.
func (ch *Channel) share() {
	if ch.Prefetch != 0 {
		ch.wake()
	}
}

// SetPrefetch sets the channel's own prefetch.
func (ch *Channel) SetPrefetch(n uint32) {
	ch.Prefetch = n
	ch.wake()
}

// hold adds a delivery and returns its ordinal.
func (ch *Channel) hold(d delivery) uint64 {
	ch.Ordinal++
	ch.deliveries.add(&ch.store.deliveries, ch.Ordinal, d)
	ch.reweigh()
	ch.stamp(d)
	if d.consumer != nil {
		ch.unacked++
	} else {
		ch.addGet(d.queue, ch.Ordinal)
	}
	return ch.Ordinal
}

// Settle settles the unsettled deliveries with ordinals from to to: the first one, and the others
// until the meter is spent. It reports whether it settled all.
func (ch *Channel) Settle(from, to uint64, disposition command.Disposition) bool {
	if disposition == command.Received {
		ch.receive(from, to)
		return true
	}
	done := ch.settleRange(from, to, disposition, causeOf(disposition), &ch.store.Meter)
	if done && ch.revoked.count > 0 {
		ch.forgetRevoked(from, to)
	}
	ch.share()
	return done
}

// settleRange stops when limit is spent. Deliveries of deleted queues are not in snapshots, so they
// cost nothing and never stop it.
func (ch *Channel) settleRange(from, to uint64, disposition command.Disposition, why cause, limit *meter.Meter) bool {
	defer ch.settled()
	begun := false
	return ch.deliveries.removeRange(&ch.store.deliveries, from, to, func(_ uint64, d delivery) bool {
		if !d.queue.deleted {
			if begun && limit.Spent() {
				return false
			}
			begun = true
			ch.store.Meter.Charge(meter.Copy, 1)
		}
		ch.settle(d, disposition, why)
		return true
	})
}

// settled releases the memory of deliveries that have ended.
func (ch *Channel) settled() {
	ch.reweigh()
	if oversized(cap(ch.marks), ch.deliveries.count) {
		ch.thin()
		ch.marks = slices.Clone(ch.marks)
	}
}

func (ch *Channel) settle(d delivery, disposition command.Disposition, why cause) {
	if d.consumer == nil {
		ch.removeGet(d.queue)
	}
	if d.queue.deleted {
		return
	}
	d.queue.settle(d.sequence, disposition, why)
	c := d.consumer
	if c == nil {
		return
	}
	ch.unacked--
	c.unacked--
	c.unthrottle()
	c.held.shrink(ch, int(c.unacked))
	if c.gone {
		c.forget()
		return
	}
	if c.unacked == 0 && c.Queue.rival != nil {
		c.Queue.choose()
	}
	if ch.Prefetch == 0 {
		c.wake() // else the caller wakes all in turn
	}
}

// Close requeues the deliveries of a channel without consumers, until the meter is spent. It reports
// whether none is left. If the client's node was lost, they do not count for the delivery limit.
func (ch *Channel) Close(nodeLost bool) bool {
	why := failure
	if nodeLost {
		why = lost
	}
	if !ch.settleRange(0, ch.Ordinal, command.Requeue, why, &ch.store.Meter) {
		return false
	}
	ch.timer.Remove()
	return true
}

// RequeueUnsent requeues the deliveries from an ordinal on, as if they had not been made: the
// client never got them. The node's delivery window bounds their number.
func (ch *Channel) RequeueUnsent(from uint64) {
	all := meter.Unlimited()
	ch.settleRange(from, ch.Ordinal, command.Requeue, unsent, &all)
}

// An Unsettled delivery is one that the client has not settled.
type Unsettled struct {
	Ordinal     uint64
	Queue       *Queue
	Consumer    *Consumer // nil for basic.get
	Message     *command.Message
	Redelivered bool
	Received    bool // see command.Received
	Tries       Tries
	Expires     int64 // see Handout
}

// Unsettled calls f for each unsettled delivery with an ordinal above after, by ordinal, until f
// returns false. It reads messages from disk without loading them. The error is an *Unreadable.
func (ch *Channel) Unsettled(after uint64, f func(*Unsettled) bool) error {
	var away peeker
	for n, ok := ch.deliveries.next(after + 1); ok; n, ok = ch.deliveries.next(n + 1) {
		at, slot, _ := ch.deliveries.lookup(n)
		d, received := ch.deliveries.get(n), ch.deliveries.chunks[at].redelivered.has(slot)
		if d.queue.deleted {
			continue
		}
		at, slot, _ = d.queue.messages.lookup(d.sequence)
		c := d.queue.messages.chunks[at]
		m, err := away.message(ch.store.records, c, slot)
		if err != nil {
			return &Unreadable{Queue: d.queue.Spec.Name, Err: err}
		}
		if !f(&Unsettled{n, d.queue, d.consumer, m, c.redelivered.has(slot), received, d.queue.shown(c.triesOf(slot)), c.deadline(slot)}) {
			return nil
		}
	}
	return nil
}

// A Got is the result of basic.get.
type Got struct {
	Handout        // without a Message if the queue is empty
	Ordinal uint64 // 0 without acknowledgement
}

// Get delivers the first message of a queue to the channel.
func (ch *Channel) Get(q *Queue) Got {
	if q.ready == 0 {
		q.GotEmpty++
		return Got{}
	}
	n, h := q.unackHead(here)
	q.Got++
	q.handedOut(&h)
	ordinal := ch.hold(delivery{queue: q, sequence: n})
	return Got{h, ordinal}
}

// Get removes and returns the first message of the queue.
func (q *Queue) Get() Got {
	if q.ready == 0 {
		q.GotEmpty++
		return Got{}
	}
	h := q.popHead(here)
	q.GotAuto++
	q.handedOut(&h)
	return Got{Handout: h}
}
