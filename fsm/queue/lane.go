package queue

import (
	"warren/fsm/command"
	"warren/fsm/internal/encoding"
)

// A lane holds the messages of one priority. Lane 0 has the highest; a queue without priorities has
// only lane 0. The lane is the upper part of a message's sequence, so the chunks of all lanes are
// in one list, in the order of delivery.
type lane struct {
	next  uint64 // sequence of the next message
	first uint64 // no ready message of the lane stands before this
	ready int

	newest arrival  // see arrival.go
	older  arrivals // the marks before it

	planned uint64 // see FirstOfPlan; not state
}

// laneShift is where the number of the lane stands in a sequence: 2^54 messages
// can enter a lane, and 256 lanes stay below maxNumber.
const laneShift = 54

// laneBase is the first sequence of a lane. 0 is no sequence: a snapshot ends with it.
func laneBase(i int) uint64 { return max(uint64(i)<<laneShift, 1) }

// makeLanes makes the lanes for priorities 0 to highest.
func (q *Queue) makeLanes(highest int) {
	q.lanes = q.one[:]
	if highest > 0 {
		q.lanes = make([]lane, highest+1)
	}
	for i := range q.lanes {
		q.lanes[i] = lane{next: laneBase(i), first: laneBase(i), newest: arrival{from: laneBase(i)}}
	}
}

// laneOf returns the number of the lane that a message belongs in. A priority above the
// highest of the queue counts as that, none as 0.
func (q *Queue) laneOf(m *command.Message) int {
	highest := len(q.lanes) - 1
	if highest == 0 {
		return 0
	}
	return highest - min(m.Priority(), highest)
}

// maxFirstSlot is the last slot at which a message begins a chunk, so that a short backlog needs
// only one.
const maxFirstSlot = 32

// nextSequence returns the sequence of a new message in a lane.
func (q *Queue) nextSequence(l *lane) uint64 {
	if l.next%chunkSize > maxFirstSlot && !q.messages.inUse(l.next) {
		l.next += chunkSize - l.next%chunkSize
	}
	if q.store.now-l.newest.at >= arrivalGrain {
		q.markArrival(l, l.next)
	}
	l.next++
	return l.next - 1
}

// laneAt returns the lane in which the message with sequence n stands.
func (q *Queue) laneAt(n uint64) *lane { return &q.lanes[n>>laneShift] }

// headLane returns the first lane with a ready message. There must be one.
func (q *Queue) headLane() *lane {
	i := 0
	for q.lanes[i].ready == 0 {
		i++
	}
	return &q.lanes[i]
}

// fits reports whether a message may have stood in a queue under sequence n: it is of
// a lane that there is, and was given out.
func (q *Queue) fits(n uint64) bool {
	i := n >> laneShift
	return n != 0 && i < uint64(len(q.lanes)) && n < q.lanes[i].next
}

// writeLanes writes the next sequence of each lane, counted from its base, and its marks.
func (q *Queue) writeLanes(w *encoding.Writer) {
	for i := range q.lanes {
		w.Uint(q.lanes[i].next - laneBase(i))
		q.lanes[i].writeArrivals(w)
	}
}

// readLanes reads what writeLanes wrote.
func (q *Queue) readLanes(r *encoding.Reader) {
	for i := range q.lanes {
		q.lanes[i].next = laneBase(i) + r.Bounded(1<<laneShift-1)
		q.readArrivals(r, &q.lanes[i])
	}
}
