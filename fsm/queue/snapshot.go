package queue

import (
	"cmp"
	"fmt"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/policy"
)

// maxNumber bounds ids, sequences and ordinals that are read from a snapshot, so
// that arithmetic on them cannot overflow.
const maxNumber = 1 << 62

// Flags of a message in a snapshot.
const flagAgain = 1 << 0 // delivered before

// Flags of a consumer in a snapshot.
const (
	flagGone      = 1 << 0 // cancelled, has deliveries
	flagExpired   = 1 << 1 // gone, because it kept a delivery for too long
	flagThrottled = 1 << 2
)

// Contents is what a queue held when it was captured. Another goroutine may read it while the queue
// changes.
type Contents struct {
	q      *Queue // only its ID and Spec may be read
	chunks []*page
	stream *capturedStream // nil unless it is a stream
}

type capturedStream struct {
	runs    []*run
	last    uint64 // see Stream
	offsets []*StoredOffset
}

// Capture returns the messages of the queue. See Store.Freeze.
func (q *Queue) Capture() Contents {
	v := Contents{q: q}
	if len(q.messages.chunks) > 0 {
		v.chunks = slices.Clone(q.messages.chunks)
	}
	if q.stream != nil {
		v.stream = &capturedStream{q.stream.capture(), q.stream.last, q.stream.offsets.Slice()}
	}
	return v
}

// Write writes all messages of a queue, and reads those on disk from records.
func (v Contents) Write(w *encoding.Writer, records command.Records) {
	if v.stream != nil {
		v.writeStream(w, records)
		return
	}
	var before uint64
	var away peeker
	for _, c := range v.chunks {
		first := c.present.next(0)
		c.each(func(slot int) {
			m, err := away.message(records, c, slot)
			if err != nil {
				w.Fail(fmt.Errorf("queue %q: %w", v.q.Spec.Name, err))
				return
			}
			n := c.base + uint64(slot)
			w.Uint(n - before)
			before = n
			w.Flags(c.redelivered.has(slot))
			if slot == first {
				c.sizes.first.write(w)
			}
			w.String(m.Exchange)
			w.Bytes(m.Key)
			w.Bytes(m.Properties)
			w.Bytes(m.Body)
		})
	}
	w.Uint(0)
}

// A Loader reads the parts of a snapshot in the order in which they were
// written: queues, channels, consumers, lines, messages, deliveries.
type Loader struct {
	Policies policy.Loader

	store     *Store
	ids       uint64 // the highest id in use
	queues    map[uint64]*Queue
	consumers map[uint64]*Consumer
	joining   []*Consumer
	active    []activeConsumer
	names     map[string]string
}

// An activeConsumer is the id of a queue's active consumer, which is read later.
type activeConsumer struct {
	q  *Queue
	id uint64
}

// NewLoader returns a Loader that fills an empty store; ids is the highest id
// that a queue or consumer may have.
func NewLoader(s *Store, ids uint64) *Loader {
	return &Loader{
		store: s, ids: ids,
		queues: make(map[uint64]*Queue), consumers: make(map[uint64]*Consumer),
		names: make(map[string]string),
	}
}

func (l *Loader) intern(s string) string {
	if known, ok := l.names[s]; ok {
		return known
	}
	l.names[s] = s
	return s
}

// Write writes what a queue is, without its messages and consumers.
func (q *Queue) Write(w *encoding.Writer) {
	w.Later((*queueDeclaration)(q))
	w.Uint(q.Owner.Epoch)
	w.Uint(q.Owner.Conn)
	q.Applied.Write(w)
	w.Flags(q.deleted, q.active != nil)
	if q.active != nil {
		w.Uint(q.active.ID)
	}
	q.writeLanes(w)
	for _, n := range q.list() {
		w.Uint(*n)
	}
	w.Uint(uint64(q.leftMessages))
	w.Uint(uint64(q.leftBytes))
}

// queueDeclaration is the part of a queue that never changes.
type queueDeclaration Queue

func (q *queueDeclaration) Encode(w *encoding.Writer) {
	w.Uint(q.ID)
	w.Encoded(&q.Spec)
	w.Uint(q.Created)
}

// consumerDeclaration is the part of a consumer that never changes.
type consumerDeclaration Consumer

func (c *consumerDeclaration) Encode(w *encoding.Writer) {
	w.Uint(c.ID)
	w.Uint(c.Queue.ID)
	w.Encoded(&c.Spec)
	w.Uint(uint64(c.Priority))
}

// list returns the counters in the order of a snapshot.
func (c *Counters) list() [11 + drops]*uint64 {
	return [...]*uint64{
		&c.Published, &c.Delivered, &c.DeliveredAuto, &c.Got, &c.GotAuto, &c.GotEmpty,
		&c.Redelivered, &c.Acked, &c.Rejected, &c.Requeued, &c.Purged,
		&c.Dropped[0], &c.Dropped[1], &c.Dropped[2], &c.Dropped[3], &c.Dropped[4],
	}
}

// Queue reads what Queue.Write wrote.
func (l *Loader) Queue(r *encoding.Reader) *Queue {
	var spec command.QueueDeclare
	id := l.id(r)
	decode(r, &spec)
	q := l.store.NewQueue(id, spec)
	q.Created = r.Uint()
	q.Owner.Epoch, q.Owner.Conn = r.Uint(), r.Uint()
	q.Applied = l.Policies.Applied(r)
	flags := r.Flags(0b11)
	if q.deleted = flags&1 != 0; flags&2 != 0 {
		l.active = append(l.active, activeConsumer{q, r.Uint()})
	}
	q.readLanes(r)
	for _, n := range q.list() {
		*n = r.Uint()
	}
	q.leftMessages, q.leftBytes = int64(r.Bounded(maxNumber)), int64(r.Bounded(maxNumber))
	if r.Err() == nil && l.queues[id] != nil {
		r.Fail("two queues have id %d", id)
	}
	if r.Err() != nil {
		return nil
	}
	l.queues[id] = q
	return q
}

func (l *Loader) id(r *encoding.Reader) uint64 {
	id := r.Bounded(l.ids)
	if id == 0 {
		r.Fail("an id is 0")
	}
	return id
}

func decode(r *encoding.Reader, cmd command.Command) {
	b := r.Bytes()
	if r.Err() != nil {
		return
	}
	if err := command.Decode(b, cmd); err != nil {
		r.Fail("%v", err)
	}
}

// Write writes what a channel is, without its consumers and deliveries. The owner is
// the caller's to write.
func (ch *Channel) Write(w *encoding.Writer) {
	w.Uint(uint64(ch.Prefetch))
	w.Uint(ch.Ordinal)
	w.Flags(ch.Patient)
	w.Uint(uint64(ch.NotBefore))
}

// Channel reads what Channel.Write wrote.
func (l *Loader) Channel(r *encoding.Reader, owner command.Owner) *Channel {
	ch := l.store.NewChannel(owner)
	ch.Prefetch = uint32(r.Bounded(1<<32 - 1))
	ch.Ordinal = r.Bounded(maxNumber)
	ch.Patient = r.Flags(1) == 1
	ch.NotBefore = int64(r.Bounded(maxNumber))
	return ch
}

// WriteConsumers writes the consumers of a channel, and deleted ones that still have deliveries. For
// each one at the head of a line, it writes the ids of that line to lines.
func (ch *Channel) WriteConsumers(w, lines *encoding.Writer) {
	w.Uint(uint64(len(ch.consumers)))
	for _, c := range ch.consumers {
		w.Later((*consumerDeclaration)(c))
		w.Uint(c.Limit)
		w.Uint(c.Delivered)
		w.Uint(c.ByteLimit)
		w.Uint(c.Bytes)
		w.Uint(uint64(c.heldBack))
		w.Flags(c.gone, c.expired, c.throttled != nil)
		if c.waiting && c.prev == nil {
			for ; c != nil; c = c.next {
				lines.Uint(c.ID)
			}
		}
	}
}

// Consumers reads what WriteConsumers wrote.
func (l *Loader) Consumers(r *encoding.Reader, ch *Channel) {
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		c := &Consumer{ID: l.id(r), Channel: ch}
		c.Queue = l.queues[r.Uint()]
		decode(r, &c.Spec)
		c.Priority = int64(r.Uint())
		c.Limit, c.Delivered = r.Uint(), r.Uint()
		c.ByteLimit, c.Bytes = r.Uint(), r.Uint()
		c.heldBack = int64(r.Bounded(maxNumber))
		flags := r.Flags(flagGone | flagExpired | flagThrottled)
		c.gone, c.expired = flags&flagGone != 0, flags&flagExpired != 0
		c.own = ownTimeout(&c.Spec)
		switch {
		case r.Err() != nil:
			return
		case c.Queue == nil || l.consumers[c.ID] != nil:
			r.Fail("consumer %d has no queue or comes twice", c.ID)
			return
		case c.expired && !c.gone:
			r.Fail("consumer %d has expired, but is not gone", c.ID)
			return
		case c.gone && flags&flagThrottled != 0:
			r.Fail("consumer %d is gone, but throttled", c.ID)
			return
		case !c.gone && ch.tags[c.Spec.Tag] != nil:
			r.Fail("two consumers of a channel have the tag %q", c.Spec.Tag)
			return
		case !c.gone:
			ch.tags[c.Spec.Tag] = c
		}
		if flags&flagThrottled != 0 {
			c.throttle()
			l.store.Timers.Wake(&c.timer, c, c.ID, 0)
		}
		l.consumers[c.ID] = c
		l.joining = append(l.joining, c)
	}
}

// Join enters all consumers in the lists of their queues and channels, in the
// order of their ids.
func (l *Loader) Join() {
	slices.SortFunc(l.joining, func(a, b *Consumer) int { return cmp.Compare(a.ID, b.ID) })
	for _, c := range l.joining {
		c.join()
	}
	l.joining = nil
}

// Lines follows Join. It reads the lines that WriteConsumers wrote, up to a 0, and sets the active
// consumers.
func (l *Loader) Lines(r *encoding.Reader) {
	for id := r.Uint(); id != 0; id = r.Uint() {
		c := l.consumers[id]
		if c == nil || c.Queue.deleted || c.waiting || c.gone {
			r.Fail("consumer %d cannot wait for messages", id)
			return
		}
		c.Queue.enqueue(c)
	}
	for _, a := range l.active {
		c := l.consumers[a.id]
		if c == nil || c.Queue != a.q || c.gone {
			r.Fail("consumer %d cannot be active", a.id)
			return
		}
		a.q.active = c
	}
}

// Messages reads what Contents.Write wrote. All messages are ready at first.
func (l *Loader) Messages(r *encoding.Reader, q *Queue) {
	if q.stream != nil {
		l.stream(r, q, nil)
		return
	}
	var n uint64
	for step := r.Uint(); step != 0; step = r.Uint() {
		n += step
		if step > maxNumber || !q.fits(n) {
			r.Fail("a message stands behind the end of queue %q", q.Spec.Name)
			return
		}
		flags := r.Flags(flagAgain)
		var first size
		if !q.messages.inUse(n) {
			first = readSize(r)
		}
		m := l.message(r)
		if r.Err() != nil {
			return
		}
		c, slot := q.addAfter(first, n, m)
		c.readyBits.set(slot)
		c.ready++
		if flags&flagAgain != 0 {
			c.redelivered.set(slot)
		}
		q.laneAt(n).ready++
		q.ready++
		q.bytes += uint64(len(m.Body))
	}
}

func (l *Loader) message(r *encoding.Reader) *command.Message {
	exchange := l.intern(r.String())
	key, properties := r.Bytes(), r.Bytes()
	return l.store.NewMessage(exchange, key, properties, r.Bytes())
}

// A Ledger is what a channel had not settled when it was captured.
type Ledger struct {
	chunks    []*chunk[delivery]
	times     times
	published []*chunk[struct{}] // see receipts.go
}

// Capture returns the channel's unsettled deliveries. See Store.Freeze.
func (ch *Channel) Capture() Ledger {
	return Ledger{slices.Clone(ch.deliveries.chunks), ch.captureTimes(), slices.Clone(ch.published.chunks)}
}

// Idle reports whether the channel's Ledger is empty.
func (ch *Channel) Idle() bool {
	return ch.ID == 0 && ch.deliveries.count+ch.revoked.count+ch.published.count == 0
}

// Write writes the deliveries whose queues has says were there at the capture.
func (v Ledger) Write(w *encoding.Writer, has func(*Queue) bool) {
	var before uint64
	for _, c := range v.chunks {
		c.each(func(slot int) {
			d := c.at(slot)
			if !has(d.queue) {
				return
			}
			n := c.base + uint64(slot)
			w.Uint(n - before)
			before = n
			w.Uint(d.queue.ID)
			w.Uint(d.sequence)
			if d.consumer == nil {
				w.Uint(0)
			} else {
				w.Uint(d.consumer.ID)
			}
		})
	}
	w.Uint(0)
}

// Deliveries reads what Ledger.Write wrote.
func (l *Loader) Deliveries(r *encoding.Reader, ch *Channel) {
	var n uint64
	for step := r.Uint(); step != 0; step = r.Uint() {
		q, sequence, id := l.queues[r.Uint()], r.Uint(), r.Uint()
		c := l.consumers[id]
		if r.Err() != nil {
			return
		}
		if step > ch.Ordinal-n || q == nil || (id != 0 && !c.holds(q, ch)) {
			r.Fail("a delivery of channel %d refers to nothing", ch.Owner.Number)
			return
		}
		n += step
		at, slot, ok := q.messages.lookup(sequence)
		if !ok || !q.messages.chunks[at].readyBits.has(slot) {
			r.Fail("message %d of queue %q is given out twice or not there", sequence, q.Spec.Name)
			return
		}
		q.unack(at, slot)
		ch.deliveries.add(&l.store.deliveries, n, delivery{queue: q, sequence: sequence, consumer: c})
		ch.reweigh()
		if c == nil {
			ch.addGet(q, n)
			continue
		}
		c.held.add(ch, n)
		c.unacked++
		ch.unacked++
	}
}

// holds reports whether the consumer can have unsettled messages of q on ch.
func (c *Consumer) holds(q *Queue, ch *Channel) bool {
	return c != nil && c.Queue == q && c.Channel == ch && !c.Spec.NoAck
}
