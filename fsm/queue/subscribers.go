package queue

import (
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/quota"
	"warren/protocol/wire"
)

// A queue whose consumers are all MQTT subscribers drops new messages that its clients are not there
// to read, or are too slow to read. These limits never remove a message that the queue has accepted.

// A Drop is why a queue drops a message without dead-lettering it.
type Drop uint8

// The reasons. Snapshots depend on their order.
const (
	DropOfflineQoS0  Drop = iota // QoS 0, and all clients are away
	DropOfflineLimit             // all clients are away, and the queue is at their limit
	DropSlowClient               // QoS 0, and the backlog is at its limit
	DropExpired
	DropMaxLen

	drops
)

// String returns the name of the reason in the API and in metrics.
func (d Drop) String() string {
	return [drops]string{"offline_qos0", "offline_limit", "slow_client", string(Expired), string(MaxLen)}[d]
}

// Drops counts dropped messages by the reason.
type Drops [drops]uint64

// Total returns the sum of all reasons.
func (d *Drops) Total() (n uint64) {
	for _, count := range d {
		n += count
	}
	return n
}

// Named returns the counts by the name of their reason.
func (d *Drops) Named() map[string]uint64 {
	named := make(map[string]uint64, len(d))
	for why := range drops {
		named[why.String()] = d[why]
	}
	return named
}

// CountDrops counts dropped messages. It reports the first ones of each reason that subscribers miss.
func (q *Queue) CountDrops(why Drop, n int) {
	if q.Dropped[why] == 0 && q.subscribers > 0 && q.store.FirstDrop != nil {
		q.store.FirstDrop(q, why)
	}
	q.Dropped[why] += uint64(n)
	q.store.Dropped[why] += uint64(n)
	if q.subscribers > 0 {
		q.account.Missed += uint64(n)
	}
}

// Discards reports whether the queue drops a new message with these properties, and why.
func (q *Queue) Discards(properties []byte, l *limit.Values) (why Drop, discards bool) {
	if !q.onlySubscribers() || q.store.KeepAll {
		return 0, false
	}
	away, qos0 := q.away == q.live, q.atMostOnce == q.live || wire.DeliveryMode(properties) != 2
	switch {
	case away && qos0 && l[limit.OfflineQoS0] == 0:
		return DropOfflineQoS0, true
	case q.settings.MaxLength != None || q.settings.MaxBytes != None: // a policy replaces the defaults
		return 0, false
	case away:
		return DropOfflineLimit, int64(q.ready+q.unacked)-q.leftMessages >= l[limit.OfflineMessages] ||
			q.held.bytes-q.leftBytes >= l[limit.OfflineSize]<<20
	case !qos0 || q.ready == 0: // an empty queue accepts a message of any size
		return 0, false
	}
	backlog := quota.Load{Bytes: q.held.bytes - int64(q.unackedB), Index: q.held.index}
	return DropSlowClient, int64(q.ready) >= l[limit.QoS0Messages] || backlog.Bytes >= l[limit.QoS0Size]<<20 ||
		q.account.Crowds(backlog)
}

func (q *Queue) onlySubscribers() bool { return q.subscribers > 0 && q.subscribers == q.live }

// clientLeft notes the backlog when a connected subscriber leaves. The offline limit applies on top
// of it, or a brief disconnect would cost a lagging client every new message.
func (q *Queue) clientLeft() {
	q.leftMessages, q.leftBytes = int64(q.ready+q.unacked), q.held.bytes
}

// Abandoned reports whether the queue holds messages only for QoS 0 subscribers that are away.
func (q *Queue) Abandoned() bool {
	return q.ready > 0 && q.onlySubscribers() && q.atMostOnce == q.live && q.away == q.live && !q.store.KeepAll
}

// HoldsShared reports whether the channel has unsettled deliveries of a shared subscription.
func (ch *Channel) HoldsShared() bool {
	for _, c := range ch.consumers {
		if c.Spec.Shared && c.unacked > 0 {
			return true
		}
	}
	return false
}

// RequeueShared returns the deliveries of shared subscriptions to their queues, for the other
// members, from an ordinal on. Deliveries with QoS 2 stay (MQTT-4.8.2-5). If the meter is spent
// first, it returns the ordinal at which to continue, and false.
func (ch *Channel) RequeueShared(from uint64) (next uint64, done bool) {
	work := &ch.store.Meter
	for n, ok := ch.deliveries.next(from); ok; n, ok = ch.deliveries.next(n + 1) {
		d := ch.deliveries.get(n)
		if d.queue.deleted { // not in snapshots, so it must cost nothing
			continue
		}
		if work.Spent() {
			return n, false
		}
		work.Charge(meter.Step, 1)
		if c := d.consumer; c != nil && c.Spec.Shared && !(c.Spec.ExactlyOnce && d.queue.hasQoS2(d.sequence)) {
			ch.settleRange(n, n, command.Requeue, unsent, work)
		}
	}
	return 0, true
}

// hasQoS2 reports whether a message was published with QoS 2. It may read the disk.
func (q *Queue) hasQoS2(sequence uint64) bool {
	at, slot, _ := q.messages.lookup(sequence)
	q.chargeRead(&q.store.Meter, q.messages.chunks[at], slot)
	properties := q.fetch(at, slot).Properties
	q.store.Meter.Allocate(len(properties))
	v, _ := wire.Header(properties, command.HeaderQoS)
	qos, _ := wire.Int(v)
	return qos == 2
}
