package queue

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"warren/fsm/internal/encoding"
	"warren/fsm/internal/shrink"
	"warren/fsm/meter"
	"warren/fsm/quota"
)

// Messages have no arrival times of their own. Sequences grow with time, so each lane keeps a few
// marks, and a message counts as having arrived at the last mark before it. A lane gets at most one
// mark a second, and merges marks as they age: a backlog of a day needs about 150.
//
// The resulting age is never too low. It is too high by less than arrivalGrain, or by one part in
// arrivalPrecision if that is more. While the index is full, a backlog gets no further marks.
const (
	arrivalGrain     = 1000 // milliseconds
	arrivalPrecision = 10
	mergeEvery       = 16 // marks, on average
)

// An arrival is a mark: the machine's time at which the message with a sequence entered its lane.
type arrival struct {
	from uint64
	at   int64
}

// arrivals are marks by sequence. Captures share them, so no element is ever overwritten.
type arrivals []arrival

// markArrival gives a lane a mark at the sequence of a new message.
func (q *Queue) markArrival(l *lane, n uint64) {
	previous, older := l.newest, l.older
	l.newest = arrival{n, q.store.now}
	if q.messages.count == 0 || q.Hidden() {
		return
	}
	q.store.Meter.Charge(meter.Step, 2)
	first, ok := q.messages.next(n >> laneShift << laneShift)
	switch {
	case !ok || first > n:
		older = nil
	case !q.account.HasIndexRoom(quota.Arrival):
		l.newest = previous
		return
	case first >= previous.from:
		older = arrivals{previous}
	default:
		older = append(older[older.find(first):], previous)
		if len(older) >= mergeEvery && q.mergesNow() {
			q.store.Meter.Allocate(len(older) * quota.Arrival)
			older = older.merged(q.store.now)
		}
	}
	q.setOlder(l, shrink.Tail(older))
}

// mergesNow picks a different share of the queues at each time. Otherwise the queues of a fan-out
// would all merge within one command, whose plan does not count that.
func (q *Queue) mergesNow() bool {
	const odd = 0x9e3779b97f4a7c15 // spreads the low bits to the high ones
	return (q.ID^uint64(q.store.now))*odd < math.MaxUint64/mergeEvery
}

// find returns the index of the mark that covers a sequence.
func (a arrivals) find(n uint64) int {
	i, exact := slices.BinarySearchFunc(a, n, func(m arrival, n uint64) int { return cmp.Compare(m.from, n) })
	if exact {
		return i
	}
	return max(i-1, 0)
}

// merged returns a copy without the marks that the precision does not need.
func (a arrivals) merged(now int64) arrivals {
	kept := append(make(arrivals, 0, len(a)), a[0])
	for i := 1; i < len(a); i++ {
		end := now // no message of the mark arrived later
		if i+1 < len(a) {
			end = a[i+1].at
		}
		if end-kept[len(kept)-1].at > (now-end)/arrivalPrecision {
			kept = append(kept, a[i])
		}
	}
	return kept
}

func (q *Queue) setOlder(l *lane, older arrivals) {
	growth := len(older) - len(l.older)
	l.older = older
	q.marks += growth
	q.account.AddMessages(0, int64(growth)*quota.Arrival)
}

// dropArrivals releases the marks of a queue that has no messages left.
func (q *Queue) dropArrivals() {
	for i := 0; q.marks > 0; i++ {
		q.setOlder(&q.lanes[i], nil)
	}
}

// OldestReady returns when the oldest ready message of any priority entered the queue, in
// milliseconds since the Unix epoch. It returns 0 if no message is ready, and for streams.
func (q *Queue) OldestReady() int64 {
	if q.ready == 0 {
		return 0
	}
	oldest := q.store.now
	for i := range q.lanes {
		if l := &q.lanes[i]; l.ready > 0 {
			oldest = min(oldest, q.firstArrival(l))
		}
	}
	return q.store.WallTime(oldest)
}

// firstArrival returns the time of the first ready message of a lane. Unlike head, it changes nothing.
func (q *Queue) firstArrival(l *lane) int64 {
	if len(l.older) == 0 {
		return l.newest.at
	}
	at := q.messages.find(l.first)
	for q.messages.chunks[at].ready == 0 {
		at++
	}
	c := q.messages.chunks[at]
	if n := c.base + uint64(c.readyBits.next(0)); n < l.newest.from {
		return l.older[l.older.find(n)].at
	}
	return l.newest.at
}

// writeArrivals writes the marks of a lane, the newest first.
func (l *lane) writeArrivals(w *encoding.Writer) {
	w.Uint(l.next - l.newest.from)
	w.Uint(uint64(l.newest.at))
	w.Uint(uint64(len(l.older)))
	if len(l.older) == 0 {
		return
	}
	newest, older := l.newest, l.older
	w.Later(encoding.Func(func(w *encoding.Writer) {
		next := newest
		for _, m := range slices.Backward(older) {
			w.Uint(next.from - m.from)
			w.Uint(uint64(next.at - m.at))
			next = m
		}
	}))
}

// readArrivals reads what writeArrivals wrote. CountIn counts the marks.
func (q *Queue) readArrivals(r *encoding.Reader, l *lane) {
	l.newest = arrival{l.next - r.Bounded(l.next), int64(r.Bounded(maxNumber))}
	m := l.newest
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		m = arrival{m.from - r.Bounded(m.from), m.at - int64(r.Bounded(uint64(m.at)))}
		l.older = append(l.older, m)
	}
	slices.Reverse(l.older)
	q.marks += len(l.older)
}

func (q *Queue) checkArrivals() error {
	marks := 0
	for i := range q.lanes {
		marks += len(q.lanes[i].older)
	}
	if marks != q.marks || marks > 0 && (q.messages.count == 0 || q.deleted) {
		return fmt.Errorf("queue %q counts %d arrival marks, and has %d for %d messages", q.Spec.Name, q.marks, marks, q.messages.count)
	}
	return nil
}
