package queue

import (
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
)

// A Delayed holds the messages of a vhost that are routed later. They are in a hidden queue, so
// they leave memory and enter snapshots like all messages.
//
// Messages that are due at about the same time should share records, so that few are read. So a
// message's number begins with a class, which grows with the delay, and with the time span in which
// it is due. A class has some 130 spans, which also limits the number of chunks with few messages.
type Delayed struct {
	q      *Queue
	dues   numbered[int64] // when the messages are due, by number
	order  []appointment   // a heap, by time and number; some may be cancelled
	counts map[string]int  // messages by exchange

	// spans counts the messages that each span has had, by class and span. Some spans are over.
	spans  map[uint64]uint64
	pruned int // length of spans after the last prune
	timer  due.Item
	paused int64 // no message is due before this time: see Pause
}

// An appointment is when a message is due.
type appointment struct {
	at int64
	n  uint64
}

func (a appointment) compare(b appointment) int {
	return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.n, b.n))
}

// The parts of a number: class, span, and which of the span it is.
const (
	spanBits  = 30
	slotBits  = laneShift - 5 - spanBits
	firstSpan = 10            // spans of the first class are 2^10 ms long
	spansFrom = 1577836800000 // 2020, in milliseconds since 1970: where spans are counted from
)

// DelayedName is the name of the queue that holds the delayed messages of a vhost. No client's
// queue can have it, as newlines are taken out of names.
const DelayedName = "\ndelayed"

// NewDelayed returns an empty Delayed; id is unique among queues and consumers.
func (s *Store) NewDelayed(id uint64, vhost string) *Delayed {
	return newDelayed(s.NewQueue(id, command.QueueDeclare{VHost: vhost, Name: DelayedName, Durable: true}))
}

func newDelayed(q *Queue) *Delayed {
	q.lanes[0].next = 1 << laneShift
	return &Delayed{q: q, counts: make(map[string]int), spans: make(map[uint64]uint64)}
}

// Queue returns the queue that holds the messages.
func (d *Delayed) Queue() *Queue { return d.q }

// Len returns the number of messages.
func (d *Delayed) Len() int { return d.q.ready }

// Count returns the number of messages for an exchange.
func (d *Delayed) Count(exchange string) int { return d.counts[exchange] }

// spanOf returns the class and span of what is due at a time, and how many bits of that time
// a span is long.
func spanOf(now, at int64) (key uint64, width int) {
	width = max(firstSpan, bits.Len64(uint64(at-now))-6)
	span := min(uint64(max(at-spansFrom, 0))>>width, 1<<spanBits-1)
	return uint64(width-firstSpan+1)<<spanBits | span, width
}

// over reports whether a span is in the past, so that no message can enter it.
func over(key uint64, now int64) bool {
	width := int(key>>spanBits) + firstSpan - 1
	span := int64(key & (1<<spanBits - 1))
	return span < 1<<spanBits-1 && (span+1)<<width+spansFrom <= now
}

// Add takes a message that is due at a time after now.
func (d *Delayed) Add(m *command.Message, now, at int64) {
	key, _ := spanOf(now, at)
	for d.spans[key] == 1<<slotBits {
		key++ // messages that fit in one span; the next spans take the others
	}
	n := key<<slotBits | d.spans[key]
	d.prune(now)
	d.spans[key]++
	d.q.put(n, m)
	d.dues.add(&d.q.store.dues, n, at)
	d.counts[m.Exchange]++
	d.push(appointment{at, n})
	d.q.store.Timers.Wake(&d.timer, d, d.q.ID, d.order[0].at)
}

// prune forgets past spans, once there may be many.
func (d *Delayed) prune(now int64) {
	if len(d.spans) < 2*d.pruned+256 {
		return
	}
	for _, key := range sorted.Keys(d.spans) {
		if over(key, now) {
			delete(d.spans, key)
		}
	}
	d.pruned = len(d.spans)
}

// Group implements due.Member.
func (d *Delayed) Group() string { return d.q.Spec.VHost }

// Due implements due.Timed.
func (d *Delayed) Due() (int64, bool) {
	d.skip()
	if len(d.order) == 0 {
		return 0, false
	}
	return max(d.order[0].at, d.paused), true
}

// Pause has no message be due before a time.
func (d *Delayed) Pause(until int64) { d.paused = until }

// skip removes cancelled messages from the top of the heap.
func (d *Delayed) skip() {
	for len(d.order) > 0 {
		if _, _, ok := d.dues.lookup(d.order[0].n); ok {
			return
		}
		d.pop()
	}
}

// Next removes and returns the next message that is due, with its number; nil if none is due yet.
func (d *Delayed) Next(now int64, b *meter.Meter) (m *command.Message, n uint64) {
	d.skip()
	if len(d.order) == 0 || max(d.order[0].at, d.paused) > now {
		return nil, 0
	}
	n = d.order[0].n
	d.charge(n, b)
	m = d.take(n)
	d.pop()
	return m, n
}

// cachedDelays is the size up to which the records of delayed messages are expected to stay in
// memory once they are read, in bytes.
const cachedDelays = 32 << 20

// charge charges for the message with a number. Messages are due in any order, so in a large
// backlog each one may need another record from the disk.
func (d *Delayed) charge(n uint64, b *meter.Meter) {
	q := d.q
	at, slot, _ := q.messages.lookup(n)
	c := q.messages.chunks[at]
	if q.held.bytes <= cachedDelays {
		chargeMessage(b, wholeSize(c, slot))
		return
	}
	if slot < q.died.slot {
		q.died = lastDeath{}
	}
	q.chargeRead(b, c, slot)
}

// Cancel removes and returns the message with a number, or nil if there is none.
func (d *Delayed) Cancel(n uint64) *command.Message {
	if _, _, ok := d.dues.lookup(n); !ok {
		return nil
	}
	m := d.take(n)
	if len(d.order) > 2*d.dues.count+64 {
		d.order = slices.DeleteFunc(d.order, func(a appointment) bool {
			_, _, ok := d.dues.lookup(a.n)
			return !ok
		})
		d.order = shrink.Tail(d.order)
		slices.SortFunc(d.order, appointment.compare)
	}
	d.skip()
	return m
}

func (d *Delayed) take(n uint64) *command.Message {
	at, slot, _ := d.dues.lookup(n)
	d.dues.remove(&d.q.store.dues, at, slot)
	at, slot, _ = d.q.messages.lookup(n)
	m := d.q.detach(at, slot, d.q.message(at, slot))
	d.q.takeOut(at, slot)
	if d.counts[m.Exchange]--; d.counts[m.Exchange] == 0 {
		delete(d.counts, m.Exchange)
	}
	return m
}

// Delete drops all messages for good.
func (d *Delayed) Delete() {
	d.timer.Remove()
	d.q.Delete()
	d.dues, d.order, d.counts = numbered[int64]{}, nil, nil
}

// push and pop keep the heap.
func (d *Delayed) push(a appointment) {
	d.order = append(d.order, a)
	for i := len(d.order) - 1; i > 0; {
		up := (i - 1) / 2
		if d.order[up].compare(d.order[i]) < 0 {
			return
		}
		d.order[up], d.order[i] = d.order[i], d.order[up]
		i = up
	}
}

func (d *Delayed) pop() {
	last := len(d.order) - 1
	d.order[0] = d.order[last]
	d.order = shrink.Tail(d.order[:last])
	for i := 0; ; {
		child := 2*i + 1
		if child >= last {
			return
		}
		if child+1 < last && d.order[child+1].compare(d.order[child]) < 0 {
			child++
		}
		if d.order[i].compare(d.order[child]) < 0 {
			return
		}
		d.order[child], d.order[i] = d.order[i], d.order[child]
		i = child
	}
}

// A DelayedMessage is not routed yet.
type DelayedMessage struct {
	ID      uint64
	Due     int64 // milliseconds since the Unix epoch
	Message *command.Message
}

// Limits of one First: messages examined, and bytes of records read.
const (
	firstLooks = 10_000
	firstBytes = 16 << 20
)

// First passes the messages to f, the next due first, until f returns false. It changes nothing and
// limits its work so that others don't wait long; more reports that it stopped before the end
// although f wanted more. It panics with *Unreadable if a message cannot be read.
func (d *Delayed) First(f func(DelayedMessage) bool) (more bool) {
	away := newAwayReader(d.q, firstBytes)
	next := Delayed{} // a heap of places in order, as appointments with places for numbers
	if len(d.order) > 0 {
		next.push(appointment{d.order[0].at, 0})
	}
	for looks := 0; len(next.order) > 0; looks++ {
		place := next.order[0].n
		next.pop()
		for child := 2*place + 1; child <= 2*place+2 && child < uint64(len(d.order)); child++ {
			next.push(appointment{d.order[child].at, child})
		}
		a := d.order[place]
		at, slot, ok := d.q.messages.lookup(a.n)
		switch {
		case looks == firstLooks:
			return true
		case !ok:
			continue // cancelled
		}
		m, err := away.message(d.q.messages.chunks[at], slot)
		if err != nil {
			panic(err)
		}
		if m == nil {
			return true
		}
		if !f(DelayedMessage{ID: a.n, Due: a.at, Message: m}) {
			return false
		}
	}
	return false
}

// put adds a message under a given number.
func (q *Queue) put(n uint64, m *command.Message) {
	c, slot := q.add(n, m)
	c.readyBits.set(slot)
	c.ready++
	q.laneAt(n).ready++
	q.ready++
	q.bytes += uint64(len(m.Body))
}

// Appointments are when delayed messages are due, as they were captured. See Store.Freeze.
type Appointments struct {
	chunks []*chunk[int64]
	meta   func(*encoding.Writer)
}

// Capture returns when the messages are due; the messages are the queue's to capture.
func (d *Delayed) Capture(now int64) Appointments {
	type pair struct{ key, n uint64 }
	var spans []pair
	for _, key := range sorted.Keys(d.spans) {
		if !over(key, now) {
			spans = append(spans, pair{key, d.spans[key]})
		}
	}
	type count struct {
		exchange string
		n        int
	}
	var counts []count
	for _, name := range sorted.Keys(d.counts) {
		counts = append(counts, count{name, d.counts[name]})
	}
	paused := d.paused
	return Appointments{slices.Clone(d.dues.chunks), func(w *encoding.Writer) {
		w.Uint(uint64(paused))
		w.Uint(uint64(len(spans)))
		for _, s := range spans {
			w.Uint(s.key)
			w.Uint(s.n)
		}
		w.Uint(uint64(len(counts)))
		for _, c := range counts {
			w.String(c.exchange)
			w.Uint(uint64(c.n))
		}
	}}
}

// Write writes what Capture returned.
func (v Appointments) Write(w *encoding.Writer) {
	v.meta(w)
	var before uint64
	for _, c := range v.chunks {
		c.each(func(slot int) {
			n := c.base + uint64(slot)
			w.Uint(n - before)
			before = n
			w.Uint(uint64(c.at(slot)))
		})
	}
	w.Uint(0)
}

// Delayed makes a Delayed of the queue that held its messages, and reads what Appointments.Write
// wrote.
func (l *Loader) Delayed(r *encoding.Reader, q *Queue) *Delayed {
	d := newDelayed(q)
	d.paused = int64(r.Bounded(maxNumber))
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		key := r.Bounded(1<<(laneShift-slotBits) - 1)
		d.spans[key] = r.Bounded(1 << slotBits)
	}
	total := 0
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		name := r.String()
		d.counts[name] = int(r.Bounded(maxNumber))
		total += d.counts[name]
	}
	var n uint64
	for step := r.Uint(); step != 0 && r.Err() == nil; step = r.Uint() {
		if n += step; step > maxNumber || n > maxNumber {
			r.Fail("a delayed message has number %d", n)
			return nil
		}
		at := int64(r.Bounded(maxNumber))
		if _, _, ok := q.messages.lookup(n); !ok {
			r.Fail("delayed message %d is not there", n)
			return nil
		}
		d.dues.add(&l.store.dues, n, at)
		d.order = append(d.order, appointment{at, n})
	}
	if r.Err() == nil && (len(d.order) != q.ready || total != q.ready) {
		r.Fail("%d delayed messages have a time, and %d an exchange, of %d", len(d.order), total, q.ready)
	}
	slices.SortFunc(d.order, appointment.compare)
	if len(d.order) > 0 {
		l.store.Timers.Wake(&d.timer, d, q.ID, d.order[0].at)
	}
	return d
}

// Check returns an error if the messages and their times don't match. It does not check the queue
// itself.
func (d *Delayed) Check() error {
	left := make(map[uint64]int64)
	d.dues.each(func(n uint64, at int64) { left[n] = at })
	count := len(left)
	var err error
	for i, a := range d.order {
		if i > 0 && a.compare(d.order[(i-1)/2]) < 0 {
			err = fmt.Errorf("delayed message %d is not in order", a.n)
		}
		if at, ok := left[a.n]; ok && at == a.at {
			delete(left, a.n)
		}
	}
	total := 0
	for _, name := range sorted.Keys(d.counts) {
		total += d.counts[name]
	}
	if err == nil && (len(left) > 0 || count != d.q.ready || count != d.q.messages.count || total != count) {
		err = fmt.Errorf("%d messages are delayed, %d have a time, %d of them no place, %d an exchange", d.q.ready, count, len(left), total)
	}
	if at, ok := d.Due(); ok && err == nil && !d.timer.Awaits(at) {
		err = fmt.Errorf("nothing looks at what is due at %d", at)
	}
	return err
}
