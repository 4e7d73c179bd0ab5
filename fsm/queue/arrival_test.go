package queue

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"testing"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
)

func wantAge(t *testing.T, q *Queue, arrived int64) {
	t.Helper()
	age, got := q.store.now-arrived, q.store.now-q.OldestReady()
	if got < age || got > age+max(arrivalGrain, age/arrivalPrecision) {
		t.Fatalf("the oldest ready message is %d ms old, and is reported as %d", age, got)
	}
}

// TestOldestReady compares the age with a model that knows the time of each message, through
// priorities, requeues and evictions.
func TestOldestReady(t *testing.T) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 2))
		p := newPages()
		s := NewStore(p)
		q, ch := ranking(s, int(seed%3)), s.NewChannel(command.Owner{})
		var ready []int64 // sorted times
		unacked := make(map[uint64]int64)
		now := int64(1 << 40)
		for step := range 3000 {
			now += r.Int64N(1 << r.IntN(16))
			s.SetNow(now)
			switch n := r.IntN(100); {
			case n < 70-step/50:
				q.Push(s.NewMessage("", binary.AppendVarint(nil, now), ranked(r.IntN(3)), nil), None)
				ready = append(ready, now)
			case n < 80 && len(ready) > 0:
				g := ch.Get(q)
				at, _ := binary.Varint(g.Message.Key)
				i := slices.Index(ready, at)
				ready, unacked[g.Ordinal] = slices.Delete(ready, i, i+1), at
			case n < 99:
				from, requeue := ch.Ordinal-r.Uint64N(min(ch.Ordinal, 40)+1), n < 83
				for o := from; o <= from+10; o++ {
					if at, ok := unacked[o]; ok && requeue {
						ready = append(ready, at)
					}
					delete(unacked, o)
				}
				slices.Sort(ready)
				ch.Settle(from, from+10, map[bool]command.Disposition{true: command.Requeue, false: command.Ack}[requeue])
			default:
				p.snapshot(t, s, q)
				s.Evict()
				check(t, q, ch)
			}
			if len(ready) > 0 {
				wantAge(t, q, ready[0])
			} else if q.OldestReady() != 0 {
				t.Fatal("a queue without ready messages has an age")
			}
		}
	}
}

// A backlog of a day needs few marks. They survive a snapshot, and are released with the messages.
func TestArrivalsOfLongBacklog(t *testing.T) {
	const start, seconds = 1 << 40, 24 * 3600
	s, q := newQueue()
	for i := range int64(seconds) {
		s.SetNow(start + i*1000)
		push(s, q, 1)
	}
	if q.marks > 200 {
		t.Errorf("%d marks", q.marks)
	}
	var saved bytes.Buffer
	w := encoding.NewWriter(&saved)
	q.Write(w)
	q.Capture().Write(w, nil)
	w.Close()
	restored := NewStore(nil)
	restored.SetNow(s.now)
	l, r := NewLoader(restored, 1), encoding.NewReader(&saved)
	q = l.Queue(r)
	q.CountIn(restored.unowned)
	l.Messages(r, q)
	for i := range int64(seconds) {
		wantAge(t, q, start+i*1000)
		q.Get()
	}
	if index := restored.unowned.Index; q.marks != 0 || index != 0 {
		t.Errorf("the empty queue has %d marks and an index of %d bytes", q.marks, index)
	}
}

// A publish to many queues marks them all, and its plan does not count their merges.
func TestQueuesMergeArrivalsAtDifferentTimes(t *testing.T) {
	const queues = 256
	s := NewStore(nil)
	var all []*Queue
	for i := range uint64(queues) {
		all = append(all, s.NewQueue(1+i*mergeEvery, command.QueueDeclare{Name: "q"}))
	}
	for second := range int64(300) {
		s.SetNow(1<<40 + second*1000)
		merges := 0
		for _, q := range all {
			before := q.marks
			if push(s, q, 1); q.marks < before {
				merges++
			}
		}
		if merges > queues/4 {
			t.Fatalf("%d of %d queues merge their marks in second %d", merges, queues, second)
		}
	}
}

// Small messages in an existing chunk need no room in the index, so their marks must not fill it.
func TestArrivalsStayWithinIndexLimit(t *testing.T) {
	const start = 1 << 40
	s, q := newQueue()
	s.SetNow(start)
	push(s, q, 1)
	for q.account.HasIndexRoom(1 << 20) {
		q.account.AddMessages(0, 1<<20)
	}
	q.account.AddMessages(0, 1<<20)
	for i := range int64(20) {
		s.SetNow(start + i*1000)
		push(s, q, 1)
	}
	if q.Get(); q.marks > 0 || q.OldestReady() != start {
		t.Errorf("%d marks, and the oldest message arrived at %d", q.marks, q.OldestReady()-start)
	}
}
