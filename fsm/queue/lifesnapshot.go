package queue

import "warren/fsm/internal/encoding"

// piece is about the largest size of a piece of a section, in bytes.
const piece = 64 << 10

// Deadlines encodes when the messages of captured queues expire, in pieces of limited size. Each
// chunk has queue, position and count, then for each message the distance in slots and in
// milliseconds.
func Deadlines(queues []Contents, emit func([]byte)) {
	eachPiece(queues, emit, func(c *page) int { return moments(&c.deadlines) },
		func(w *encoding.Writer, c *page, count int) { writeMoments(w, &c.deadlines, count) })
}

// WriteWaits encodes until when requeued messages are set aside, in the format of Deadlines.
func WriteWaits(queues []Contents, emit func([]byte)) {
	eachPiece(queues, emit, func(c *page) int { return moments(&c.waits) },
		func(w *encoding.Writer, c *page, count int) { writeMoments(w, &c.waits, count) })
}

// eachPiece encodes chunks with write, each after its queue and position. many returns how much a
// chunk has to write; a chunk with 0 is left out.
func eachPiece(queues []Contents, emit func([]byte), many func(*page) int, write func(*encoding.Writer, *page, int)) {
	w := encoding.NewBuffer(0)
	for _, v := range queues {
		for _, c := range v.chunks {
			if count := many(c); count > 0 {
				w.Uint(v.q.ID)
				w.Uint(c.base / chunkSize)
				write(w, c, count)
			}
			if len(w.Buffered()) >= piece {
				emit(w.Buffered())
				w.Reset()
			}
		}
	}
	if len(w.Buffered()) > 0 {
		emit(w.Buffered())
	}
}

// moments returns how many messages have a time.
func moments(times *column[int64]) (n int) {
	for range times.all() {
		n++
	}
	return n
}

func writeMoments(w *encoding.Writer, times *column[int64], count int) {
	w.Uint(uint64(count))
	slot, before := -1, int64(0)
	for s, d := range times.all() {
		w.Uint(uint64(s - slot))
		w.Uint(zigzag(d - before))
		slot, before = s, d
	}
}

func zigzag(v int64) uint64   { return uint64(v)<<1 ^ uint64(v>>63) }
func unzigzag(v uint64) int64 { return int64(v>>1) ^ -int64(v&1) }

// Deadlines reads a piece of what Deadlines encoded.
func (l *Loader) Deadlines(r *encoding.Reader) {
	l.eachPiece(r, func(q *Queue, c *page) {
		if c.deadlines.table != nil {
			r.Fail("deadlines of a chunk come twice")
			return
		}
		l.moments(r, c, func(slot int, at int64) bool {
			if c.deadline(slot) != 0 {
				return false
			}
			q.setDeadline(c, slot, at)
			if c.readyBits.has(slot) {
				q.expect(c, at)
			}
			return true
		})
	})
}

// Waits reads a piece of what WriteWaits encoded.
func (l *Loader) Waits(r *encoding.Reader) {
	l.eachPiece(r, func(q *Queue, c *page) {
		if c.waits.table != nil {
			r.Fail("waits of a chunk come twice")
			return
		}
		l.moments(r, c, func(slot int, at int64) bool {
			if !c.readyBits.has(slot) {
				return false
			}
			q.unready(c, slot)
			q.setAside(c, slot, uint64(bodySize(c, slot)), at)
			return true
		})
	})
}

func (l *Loader) eachPiece(r *encoding.Reader, f func(*Queue, *page)) {
	for r.More() {
		q := l.queues[r.Uint()]
		base := r.Bounded(maxNumber/chunkSize) * chunkSize
		if r.Err() != nil {
			return
		}
		if q == nil {
			r.Fail("a piece is of no queue")
			return
		}
		at, ok := q.messages.chunk(base)
		if !ok {
			r.Fail("a piece is of a chunk that is not there")
			return
		}
		f(q, q.messages.chunks[at])
	}
}

// moments reads what writeMoments wrote. set returns false for a message that cannot have the time.
func (l *Loader) moments(r *encoding.Reader, c *page, set func(slot int, at int64) bool) {
	slot, before := -1, int64(0)
	count := r.Bounded(chunkSize)
	if count == 0 {
		r.Fail("a chunk has no times")
	}
	for ; count > 0 && r.Err() == nil; count-- {
		slot += int(r.Bounded(chunkSize))
		before += unzigzag(r.Uint())
		if r.Err() != nil {
			return
		}
		if slot < 0 || slot >= chunkSize || !c.present.has(slot) || before <= 0 || !set(slot, before) {
			r.Fail("a time is of no message")
			return
		}
	}
}

// isTried reports whether the message of a slot was requeued before, or is parked.
func (c *chunk[T]) isTried(slot int) bool { return c.triesOf(slot) != (Tries{}) || c.parked.has(slot) }

// tried returns the number of such messages.
func (c *chunk[T]) tried() (n int) {
	if c.tries.table == nil && c.parked.next(0) == chunkSize {
		return 0
	}
	for slot := range chunkSize {
		if c.isTried(slot) {
			n++
		}
	}
	return n
}

// WriteTries encodes how often messages were delivered before, in pieces as Deadlines does:
// distance in slots, acquired, failed, parked.
func WriteTries(queues []Contents, emit func([]byte)) {
	eachPiece(queues, emit, (*page).tried, writeTries)
}

func writeTries(w *encoding.Writer, c *page, count int) {
	w.Uint(uint64(count))
	slot := -1
	for s := range chunkSize {
		if !c.isTried(s) {
			continue
		}
		t := c.triesOf(s)
		w.Uint(uint64(s - slot))
		w.Uint(uint64(t.Acquired))
		w.Uint(uint64(t.Failed))
		w.Flags(c.parked.has(s))
		slot = s
	}
}

// Tries reads a piece of what WriteTries wrote.
func (l *Loader) Tries(r *encoding.Reader) {
	l.eachPiece(r, func(q *Queue, c *page) {
		if c.tries.table != nil {
			r.Fail("tries of a chunk come twice")
			return
		}
		l.tries(r, q, c)
	})
}

func (l *Loader) tries(r *encoding.Reader, q *Queue, c *page) {
	slot := -1
	count := r.Bounded(chunkSize)
	if count == 0 {
		r.Fail("a chunk has no tries")
	}
	for ; count > 0 && r.Err() == nil; count-- {
		slot += int(r.Bounded(chunkSize))
		t := Tries{Acquired: uint32(r.Bounded(1<<32 - 1)), Failed: uint32(r.Bounded(1<<32 - 1))}
		parked := r.Flags(1) == 1
		if r.Err() != nil {
			return
		}
		if slot < 0 || slot >= chunkSize || !c.present.has(slot) || t.Acquired == 0 && !parked || c.isTried(slot) ||
			parked && !c.readyBits.has(slot) {
			r.Fail("tries are of no message")
			return
		}
		q.setTries(c, slot, t)
		if parked {
			q.unready(c, slot)
			q.park(c, slot, uint64(bodySize(c, slot)))
		}
	}
}

// unready makes a message of a snapshot not ready.
func (q *Queue) unready(c *page, slot int) {
	c.readyBits.clear(slot)
	c.ready--
	q.laneAt(c.base).ready--
	q.ready--
	q.bytes -= uint64(bodySize(c, slot))
}

// WriteUse writes when the queue was last used, if that matters.
func (q *Queue) WriteUse(w *encoding.Writer) {
	if q.settings.Expires >= 0 {
		w.Uint(q.ID)
		w.Uint(uint64(q.used))
	}
}

// Uses reads what WriteUse wrote for all queues.
func (l *Loader) Uses(r *encoding.Reader) {
	for r.More() {
		q, used := l.queues[r.Uint()], r.Bounded(maxNumber)
		if q == nil {
			r.Fail("the time of use is of no queue")
			return
		}
		q.used = int64(used)
	}
}
