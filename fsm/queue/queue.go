package queue

import (
	"cmp"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/shrink"
	"warren/fsm/meter"
	"warren/fsm/policy"
	"warren/fsm/quota"
)

// Counters count what happened to a queue since it was declared.
type Counters struct {
	Published     uint64 // messages that entered
	Delivered     uint64 // to consumers that acknowledge
	DeliveredAuto uint64 // to consumers with auto-ack
	Got           uint64 // by basic.get with acknowledgement
	GotAuto       uint64 // by basic.get with auto-ack
	GotEmpty      uint64 // basic.get on the empty queue
	Redelivered   uint64 // of the four above
	Acked         uint64
	Rejected      uint64 // settled with Reject
	Requeued      uint64
	Purged        uint64
	Dropped       Drops
}

// A Queue is one queue of a vhost. Only the caller changes Owner, Created and Applied.
type Queue struct {
	ID      uint64               // unique in the machine, never used again
	Spec    command.QueueDeclare // as first declared
	Owner   command.Owner        // of an exclusive queue: epoch and connection
	Created uint64               // log index at which it was declared
	Applied policy.Applied       // what its settings follow from, besides Spec
	Counters

	account   *quota.Account
	held      weight // of all messages
	indexKind indexKind

	store    *Store
	stream   *Stream // its messages if it is a stream; then it has no others
	messages numbered[*command.Message]
	lanes    []lane  // by falling priority, never empty
	one      [1]lane // lanes of a queue without priorities
	marks    int     // in lane.older of all lanes
	ready    int
	bytes    uint64 // of the bodies of ready messages
	unacked  int
	unackedB uint64
	parked   int
	parkedB  uint64
	delayed  int // set aside: see retry.go and dying.go
	delayedB uint64
	dying    int // of delayed: see dying.go

	consumers []*Consumer // by ID; cancelled ones stay while they have deliveries
	live      int         // consumers that are not cancelled
	away      int         // those of them whose client is away: see Channel.Move
	exclusive int         // those of them that are exclusive

	subscribers int // live consumers of MQTT clients: see subscribers.go
	atMostOnce  int // those of them with QoS 0

	leftMessages, leftBytes int64 // see clientLeft

	getters map[*Channel]*getter // their unsettled deliveries of basic.get

	quorum   bool      // asked for as a quorum queue
	single   bool      // has one active consumer at a time: see active.go
	active   *Consumer // of a queue with a single active consumer
	rival    *Consumer // has a higher priority than active, and waits until that has settled
	unchosen bool      // in store.unchosen

	dedup  *Dedup // nil: no deduplication
	window bool   // see Deduplicate

	levels   []level   // consumers that wait for messages, highest priority first
	heldBack due.Index // consumers: see throttle.go
	dirty    bool      // in store.dirty
	deleted  bool
	settings Settings
	used     int64     // lease time at which a client last used it
	expiry   due.Index // its chunks that have deadlines
	timer    due.Item  // in store.Timers
	died     lastDeath
	handed   lastHandout

	consumersPeak, gettersPeak shrink.Peak
}

// NewQueue returns an empty queue.
func (s *Store) NewQueue(id uint64, spec command.QueueDeclare) *Queue {
	q := &Queue{ID: id, Spec: spec, store: s, settings: DefaultSettings(), used: s.leaseTime()}
	q.account, q.indexKind = s.unowned, indexKindOf(spec.Name)
	q.makeLanes(spec.MaxPriority())
	single, _ := spec.Args.Get("x-single-active-consumer")
	q.single = single == true
	kind, _ := spec.Args.Get("x-queue-type")
	q.quorum = kind == "quorum"
	if kind == "stream" {
		q.stream = new(Stream)
	}
	return q
}

// Type returns the type that the queue was declared with.
func (q *Queue) Type() string {
	switch {
	case q.stream != nil:
		return "stream"
	case q.quorum:
		return "quorum"
	}
	return "classic"
}

// Ready returns the number of ready messages. Those of a stream always are.
func (q *Queue) Ready() int {
	if q.stream != nil {
		return q.stream.count()
	}
	return q.ready
}

// ReadyBytes returns the size of the bodies of the ready messages.
func (q *Queue) ReadyBytes() uint64 {
	if q.stream != nil {
		return q.stream.bodies
	}
	return q.bytes
}

// Unacked returns the number of unacknowledged messages.
func (q *Queue) Unacked() int { return q.unacked }

// UnackedBytes returns the size of the bodies of the unacked messages.
func (q *Queue) UnackedBytes() uint64 { return q.unackedB }

// Consumers returns the number of consumers.
func (q *Queue) Consumers() int { return q.live }

// Connected returns the number of consumers whose client is not away.
func (q *Queue) Connected() int { return q.live - q.away }

// ExclusivelyConsumed reports whether the queue has an exclusive consumer.
func (q *Queue) ExclusivelyConsumed() bool { return q.live == 1 && q.exclusive == 1 }

// Compare orders queues by name.
func (q *Queue) Compare(o *Queue) int { return strings.Compare(q.Spec.Name, o.Spec.Name) }

// ConsumersFrom iterates over the consumers, the oldest first, starting at an id.
func (q *Queue) ConsumersFrom(id uint64) func(yield func(*Consumer) bool) {
	return func(yield func(*Consumer) bool) {
		first, _ := slices.BinarySearchFunc(q.consumers, id, func(c *Consumer, id uint64) int { return cmp.Compare(c.ID, id) })
		for _, c := range q.consumers[first:] {
			if !c.gone && !yield(c) {
				return
			}
		}
	}
}

// EachConsumer calls f for the consumers, the oldest first.
func (q *Queue) EachConsumer(f func(*Consumer)) {
	for _, c := range q.consumers {
		if !c.gone {
			f(c)
		}
	}
}

// Push appends a message. It expires after ttl milliseconds, or after the queue's own TTL if that
// is shorter; None: it has no TTL of its own.
func (q *Queue) Push(m *command.Message, ttl int64) {
	if q.stream != nil {
		q.appendMessage(m)
		return
	}
	l := &q.lanes[q.laneOf(m)]
	c, slot := q.add(q.nextSequence(l), m)
	q.Published++
	if at := q.deliveryTime(m); at > q.store.now {
		q.postpone(c, slot, uint64(len(m.Body)), at)
	} else {
		c.readyBits.set(slot)
		c.ready++
		l.ready++
		q.ready++
		q.bytes += uint64(len(m.Body))
		q.store.touch(q)
	}
	if own := q.settings.TTL; own >= 0 && (ttl < 0 || own < ttl) {
		ttl = own
	}
	if ttl >= 0 {
		at := q.store.now + ttl
		q.setDeadline(c, slot, at)
		q.expect(c, at)
	}
	if q.over() {
		q.wake(0)
	}
}

// head finds the first ready message: its chunk and slot. There must be one.
func (q *Queue) head() (at, slot int) {
	l := q.headLane()
	at = q.messages.find(l.first)
	for ; ; at++ {
		c := q.messages.chunks[at]
		if c.ready == 0 {
			continue
		}
		from := 0
		if l.first > c.base {
			from = int(l.first - c.base)
		}
		if slot = c.readyBits.next(from); slot < chunkSize {
			l.first = c.base + uint64(slot)
			return at, slot
		}
	}
}

// A Handout is a message on its way to a client.
type Handout struct {
	Message     *command.Message // nil: it is on disk, and another node serves the client
	Size        uint32           // see command.Message.Size
	Redelivered bool
	Tries       Tries
	Expires     int64 // the machine's time; 0: never
}

// peek returns the message at a place, for a client of an epoch. It loads the message from disk if
// this node serves the client.
func (q *Queue) peek(at, slot int, epoch uint64) (h Handout) {
	q.chargeJump(q.messages.chunks[at], slot)
	if c := q.messages.chunks[at]; c.at(slot) == nil && !q.store.serves(epoch) {
		h.Size = uint32(wholeSize(c, slot))
	} else {
		h.Message = q.message(at, slot)
		h.Size = uint32(h.Message.Size())
	}
	c := q.messages.chunks[at]
	h.Redelivered, h.Tries, h.Expires = c.redelivered.has(slot), q.shown(c.triesOf(slot)), c.deadline(slot)
	return h
}

// A lastHandout is the message that a queue handed out last.
type lastHandout struct{ entry, sequence uint64 }

// chargeJump charges for the messages between two that a queue hands out in one entry, because each
// of them may need another record from the disk.
func (q *Queue) chargeJump(c *page, slot int) {
	last, n := q.handed, c.base+uint64(slot)
	q.handed = lastHandout{q.store.entry, n}
	if last.entry != q.store.entry || n == last.sequence+1 || n == last.sequence {
		return
	}
	skipped := min(max(n, last.sequence)-min(n, last.sequence), uint64(c.live))
	q.store.Meter.Scan(int(min(c.weight.bytes/int64(c.live)*int64(skipped), recordBytes/2)))
}

// shown returns the tries that a client may see. Classic queues show none, as in RabbitMQ: some
// clients fail on integer headers that they do not expect.
func (q *Queue) shown(t Tries) Tries {
	if !q.quorum {
		return Tries{}
	}
	return t
}

// popHead removes the first ready message.
func (q *Queue) popHead(epoch uint64) Handout {
	at, slot := q.head()
	h := q.peek(at, slot, epoch)
	q.removeReady(at, slot)
	return h
}

// removeReady removes the message that head found.
func (q *Queue) removeReady(at, slot int) {
	l := q.laneAt(q.messages.chunks[at].base)
	l.ready--
	l.first++
	q.lessReady()
	q.bytes -= uint64(q.remove(at, slot))
}

// takeOut removes the ready message at a place, wherever it stands.
func (q *Queue) takeOut(at, slot int) {
	q.laneAt(q.messages.chunks[at].base).ready--
	q.lessReady()
	q.bytes -= uint64(q.remove(at, slot))
}

// remove removes the message at a place and returns the size of its body.
func (q *Queue) remove(at, slot int) int {
	c := q.messages.writable(&q.store.messages, at)
	size := c.sizes.at(slot)
	if m := c.at(slot); m != nil {
		c.bytes -= cost(m)
		q.store.resident -= cost(m)
		if slot >= c.stored {
			c.unsaved -= recorded(m)
			q.store.unsaved -= recorded(m)
		}
	}
	q.left(c.base + uint64(slot))
	q.messages.erase(&q.store.messages, c, slot)
	q.count(c, size, -1)
	q.messages.tidy(&q.store.messages, at)
	if q.messages.count == 0 {
		q.dropArrivals()
	}
	return int(size.body)
}

// unackHead makes the first ready message unacknowledged.
func (q *Queue) unackHead(epoch uint64) (n uint64, h Handout) {
	at, slot := q.head()
	n = q.messages.chunks[at].base + uint64(slot)
	h = q.peek(at, slot, epoch)
	q.unack(at, slot)
	q.laneAt(n).first = n + 1
	return n, h
}

// unack makes the ready message at a place unacknowledged.
func (q *Queue) unack(at, slot int) {
	c := q.messages.writable(&q.store.messages, at)
	c.readyBits.clear(slot)
	c.ready--
	size := uint64(bodySize(c, slot))
	q.laneAt(c.base).ready--
	q.lessReady()
	q.bytes -= size
	q.countUnacked(1)
	q.unackedB += size
}

// settle ends the delivery of message n. why is the cause if it is requeued.
func (q *Queue) settle(n uint64, disposition command.Disposition, why cause) {
	at, slot, ok := q.messages.lookup(n)
	if !ok {
		panic("queue: a delivery refers to a missing message")
	}
	if disposition == command.Requeue || disposition == command.Nack {
		q.requeue(at, slot, why)
		return
	}
	base := q.messages.chunks[at].base
	if disposition == command.Reject {
		q.Rejected++
		q.end(at, slot, Rejected)
	} else {
		q.Acked++
		q.countUnacked(-1)
		q.unackedB -= uint64(q.remove(at, slot))
	}
	if at < len(q.messages.chunks) && thin(q.messages.chunks[at], base) {
		q.evict(at)
	}
}

// requeue makes an unacknowledged message ready at its old position, or sets it aside for a retry.
//
// While the vhost's index overflows, it delays no message, and counts tries only where that needs no
// memory. A message that it cannot count is parked on its second failure, in place of the delivery
// limit.
func (q *Queue) requeue(at, slot int, why cause) {
	c := q.messages.writable(&q.store.messages, at)
	d := c.deadline(slot)
	if d != 0 && d < q.store.now {
		q.Requeued++
		q.end(at, slot, Expired)
		return
	}
	delay := int64(0)
	if why != unsent {
		q.Requeued++
		tries, overflows := c.triesOf(slot), q.account.Overflows()
		if tries.Acquired++; why != lost {
			tries.Failed++
		}
		counted := !overflows || c.tries.growth(slot, triesBytes) == 0
		if counted {
			q.setTries(c, slot, tries)
		}
		switch limit := q.settings.DeliveryLimit; {
		case limit < 0 || why == lost:
		case int64(tries.Failed) > limit:
			q.overLimit(at, slot)
			return
		case !counted && c.redelivered.has(slot):
			q.store.ParkedIndex++
			q.parkUnacked(at, slot)
			return
		}
		c.redelivered.set(slot)
		if !overflows {
			delay = q.settings.delay(why, tries)
		}
	}
	size := uint64(bodySize(c, slot))
	q.countUnacked(-1)
	q.unackedB -= size
	if d != 0 {
		q.expect(c, d)
	}
	if delay > 0 {
		q.postpone(c, slot, size, q.store.now+delay)
		return
	}
	q.makeReady(c, slot, size)
}

// makeReady makes a message ready that was unacknowledged or set aside.
func (q *Queue) makeReady(c *page, slot int, size uint64) {
	n := c.base + uint64(slot)
	c.readyBits.set(slot)
	c.ready++
	q.ready++
	q.bytes += size
	l := q.laneAt(n)
	l.ready++
	l.first = min(l.first, n)
	q.store.touch(q)
	if q.over() {
		q.wake(0)
	}
}

// Purgeable returns how many messages a purge would remove, and the next sequence of each lane.
func (q *Queue) Purgeable() (n int, ends []uint64) {
	for i := range q.lanes {
		ends = append(ends, q.lanes[i].next)
	}
	return q.ready + q.parked + q.delayed - q.dying, ends
}

// Purge removes ready, parked and retrying messages, from a sequence up to the ends that Purgeable
// returned. Unacknowledged and dying ones stay. If the meter is spent first, it returns the sequence
// at which to continue, and false.
func (q *Queue) Purge(from uint64, ends []uint64) (next uint64, done bool) {
	for q.ready+q.parked+q.delayed > q.dying {
		n, ok := q.messages.next(from)
		lane := n >> laneShift
		switch {
		case !ok || lane >= uint64(len(ends)):
			return 0, true
		case n >= ends[lane]:
			from = (lane + 1) << laneShift
		case q.store.Meter.Spent():
			return n, false
		default:
			q.purge(n)
			from = n + 1
		}
	}
	return 0, true
}

// PurgeReady removes ready messages until the meter is spent, and reports whether none is left.
func (q *Queue) PurgeReady() bool {
	for q.ready > 0 && !q.store.Meter.Spent() {
		q.store.Meter.Charge(meter.Step, 5)
		q.removeReady(q.head())
	}
	return q.ready == 0
}

func (q *Queue) purge(n uint64) {
	q.store.Meter.Charge(meter.Step, 5)
	at, slot, _ := q.messages.lookup(n)
	switch c := q.messages.chunks[at]; {
	case c.readyBits.has(slot):
		q.takeOut(at, slot)
	case c.parked.has(slot):
		q.parked--
		q.parkedB -= uint64(q.remove(at, slot))
	case c.retries(slot):
		q.removeDelayed(at, slot)
	default:
		return
	}
	q.Purged++
}

// Delete ends the queue and its consumers, and removes its messages except the dying ones. It
// returns the number of ready messages. Deliveries of its messages count as settled.
func (q *Queue) Delete() int {
	n := q.Ready()
	q.account.AddEntities(-q.memory())
	if q.dedup != nil {
		q.dedup.Drop()
	}
	q.deleted = true
	q.store.Meter.Charge(meter.Entity, 1)
	q.store.Meter.Charge(meter.Message, q.messages.count/chunkSize)
	if q.stream != nil {
		q.store.Meter.Charge(meter.Copy, len(q.stream.runs))
		q.dropStream()
	}
	q.store.rejecting -= refusing(&q.settings)
	for _, c := range q.consumers {
		c.orphan()
	}
	q.consumers, q.levels, q.live, q.away = nil, nil, 0, 0
	q.subscribers, q.atMostOnce = 0, 0
	q.active, q.rival, q.dedup, q.getters = nil, nil, nil, nil
	q.dropArrivals()
	q.keepDying()
	for i := range q.lanes {
		q.lanes[i].ready = 0
	}
	q.countUnacked(-q.unacked)
	q.ready, q.bytes, q.unackedB = 0, 0, 0
	q.parked, q.parkedB = 0, 0
	return n
}

// reuse returns a chunk of a deleted queue to the pool.
func (q *Queue) reuse(c *page) {
	p := &q.store.messages
	q.hold(c.weight, -1)
	q.store.resident -= c.bytes
	q.store.unsaved -= c.unsaved
	if c.generation == p.generation && len(p.free) < maxFree {
		c.live, c.ready = 0, 0
		c.present, c.readyBits, c.redelivered = bitmap{}, bitmap{}, bitmap{}
	}
	p.put(c)
}

// Add adds the counts of another queue.
func (c *Counters) Add(other *Counters) {
	theirs := other.list()
	for i, n := range c.list() {
		*n += *theirs[i]
	}
}
