package queue

import (
	"fmt"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
)

// stored returns how many messages of the run are in records.
func (b *run) stored() int {
	if len(b.parts) == 0 {
		return 0
	}
	return b.parts[len(b.parts)-1].to
}

// away returns how many messages of the run are not in memory.
func (b *run) away() int { return b.count - len(b.held) }

// each passes the messages from index from on to f, in order, until f returns false. It reads those
// from disk that are not in memory: then away is true, and f must not keep m.
func (b *run) each(from int, read func(command.Record) ([]byte, error), f func(i int, m *command.Message, at int64, away bool) bool) error {
	held, more := b.away(), true
	for k := range b.parts {
		p := &b.parts[k]
		if p.to <= from || p.from >= held {
			continue
		}
		data, err := read(p.record)
		if err != nil {
			return err
		}
		i, at := p.from, b.start
		err = decodeMessages(data, func(step uint64, m *command.Message) error {
			at += int64(step)
			if more && i >= from && i < held {
				more = f(i, m, at, true)
			}
			i++
			return nil
		})
		if err == nil && i != p.to {
			err = fmt.Errorf("%w: it has %d messages and not %d", errRecord, i-p.from, p.to-p.from)
		}
		if err != nil || !more {
			return err
		}
	}
	for i := max(from, held); i < b.count; i++ {
		if e := &b.held[i-held]; !f(i, e.m, e.at, false) {
			return nil
		}
	}
	return nil
}

// capture returns the runs for another goroutine.
func (s *Stream) capture() []*run {
	all := slices.Clone(s.runs)
	if n := len(all); n > 0 {
		tail := *all[n-1]
		all[n-1] = &tail
	}
	return all
}

// writeRuns writes the messages of a stream: f writes those of each run behind what the run is.
func (v *Contents) writeRuns(w *encoding.Writer, f func(*run) error) {
	writeOffsets(w, v.stream.offsets)
	if len(v.stream.runs) > 0 {
		w.Uint(v.stream.runs[0].first)
	} else {
		w.Uint(0)
	}
	w.Uint(v.stream.last)
	for _, b := range v.stream.runs {
		w.Uint(uint64(b.count))
		w.Uint(b.size)
		w.Uint(b.bodies)
		w.Uint(uint64(b.start))
		w.Uint(uint64(b.end - b.start))
		w.Flags(b.values.many, b.values.without)
		w.Uint(uint64(len(b.values.digests)))
		for _, d := range b.values.digests {
			w.Uint(uint64(d))
		}
		if err := f(b); err != nil {
			w.Fail(fmt.Errorf("stream %q: %w", v.q.Spec.Name, err))
			return
		}
	}
	w.Uint(0)
}

// writeStream writes a stream with all messages.
func (v *Contents) writeStream(w *encoding.Writer, records command.Records) {
	v.writeRuns(w, func(b *run) error {
		at := b.start
		read := func(r command.Record) ([]byte, error) { return records.Read(r) }
		return b.each(0, read, func(_ int, m *command.Message, now int64, _ bool) bool {
			w.Uint(uint64(now - at))
			at = now
			w.String(m.Exchange)
			w.Bytes(m.Key)
			w.Bytes(m.Properties)
			w.Bytes(m.Body)
			return true
		})
	})
}

// saveStream writes a stream with references to records, as Contents.Save.
func (v *Contents) saveStream(w *encoding.Writer, records command.RecordWriter, changes []Change) []Change {
	v.writeRuns(w, func(b *run) error {
		s := runSaver{b: b, w: records}
		last := b == v.stream.runs[len(v.stream.runs)-1]
		err := s.plan(last)
		if len(s.added) > 0 {
			changes = append(changes, Change{v.q, b.first, b.version, b.count, s.parts, s.added})
		}
		if err != nil {
			return err
		}
		w.Uint(uint64(len(s.parts)))
		if len(s.parts) == 1 && !last {
			w.Uint(uint64(b.count))
			return records.ReferLasting(s.parts[0].record, command.Lasting{Queue: v.q.ID, First: b.first, Count: uint32(b.count)})
		}
		for i := range s.parts {
			w.Uint(uint64(s.parts[i].count))
			if err := records.Refer(s.parts[i].record); err != nil {
				return err
			}
		}
		return nil
	})
	return changes
}

// A runSaver decides in which records the messages of a run stand.
type runSaver struct {
	b     *run
	w     command.RecordWriter
	parts []part
	added []command.Record
}

// plan stores what is new. Once a run is complete, a single record holds all of it. In the last
// run, new messages are merged with smaller records before them, so that few remain.
func (s *runSaver) plan(last bool) error {
	b := s.b
	kept := len(b.parts)
	fresh := b.count - b.stored()
	complete := !last && (fresh > 0 || kept > 1)
	for kept > 0 {
		p := &b.parts[kept-1]
		merge := complete || fresh > 0 && p.count <= fresh
		if !merge || !s.w.Spare(int(p.record.Size)) {
			break
		}
		fresh += p.count
		kept--
	}
	for i := range b.parts[:kept] {
		if s.w.Stale(b.parts[i].record) {
			kept, fresh = i, b.count-b.parts[i].from
			break
		}
	}
	s.parts = slices.Clip(b.parts[:kept])
	if fresh == 0 {
		return nil
	}
	return s.store(b.count - fresh)
}

// store writes the messages from index from on as one record.
func (s *runSaver) store(from int) error {
	data := s.w.AvailableBuffer()
	at := s.b.start
	err := s.b.each(from, s.w.Read, func(_ int, m *command.Message, now int64, _ bool) bool {
		data = appendNumbered(data, uint64(now-at), m)
		at = now
		return true
	})
	if err != nil {
		return err
	}
	r, err := s.w.Store(data)
	if err != nil {
		return err
	}
	s.parts = append(s.parts, part{from: from, to: s.b.count, count: s.b.count - from, record: r})
	s.added = append(s.added, r)
	return nil
}

// find returns the index of the run that begins at an offset.
func (s *Stream) find(first uint64) (int, bool) {
	return slices.BinarySearchFunc(s.runs, first, func(b *run, first uint64) int {
		switch {
		case b.first < first:
			return -1
		case b.first > first:
			return 1
		}
		return 0
	})
}

// storedRun takes over a change of a stream, unless the run is gone or was stored otherwise.
func (q *Queue) storedRun(ch *Change) bool {
	i, ok := q.stream.find(ch.base)
	if q.deleted || !ok || q.stream.runs[i].version != ch.version {
		return false
	}
	s := q.store
	b := *q.stream.runs[i]
	for k := range b.parts {
		if old := b.parts[k].record; !slices.ContainsFunc(ch.parts, func(p part) bool { return p.record == old }) {
			s.records.Drop(old)
		}
	}
	s.versions++
	b.parts, b.version = ch.parts, s.versions
	s.unsaved -= b.unsaved
	b.unsaved = 0
	for _, e := range b.held[b.stored()-b.away():] {
		b.unsaved += recorded(e.m)
	}
	s.unsaved += b.unsaved
	q.stream.runs[i] = &b
	if b.resident > 0 {
		s.visits = append(s.visits, visit{q, b.first, s.round - 1})
	}
	return true
}

// evictRun removes the messages of a run from memory that are on disk.
func (q *Queue) evictRun(first uint64) {
	i, ok := q.stream.find(first)
	if !ok {
		return
	}
	b := *q.stream.runs[i]
	gone := b.stored() - b.away()
	if gone <= 0 {
		return
	}
	b.held = slices.Clone(b.held[gone:])
	q.store.resident -= b.resident
	b.resident = 0
	for k := range b.held {
		b.resident += cost(b.held[k].m)
	}
	q.store.resident += b.resident
	q.stream.runs[i] = &b
}

// stream reads what writeRuns wrote. next returns the next record; nil if the messages follow.
func (l *Loader) stream(r *encoding.Reader, q *Queue, next func() (command.Record, error)) {
	s := q.stream
	q.readOffsets(r)
	first := r.Bounded(maxNumber)
	s.last = r.Bounded(maxNumber)
	for n := r.Bounded(runMessages); n > 0 && r.Err() == nil; n = r.Bounded(runMessages) {
		b := &run{first: first, count: int(n), size: r.Bounded(maxNumber), bodies: r.Bounded(maxNumber)}
		b.start = int64(r.Bounded(maxNumber))
		b.end = b.start + int64(r.Bounded(maxNumber))
		flags := r.Flags(flagMany | flagWithout)
		b.values.many, b.values.without = flags&flagMany != 0, flags&flagWithout != 0
		for n := r.Bounded(mostValues); n > 0 && r.Err() == nil; n-- {
			b.values.digests = append(b.values.digests, uint32(r.Bounded(1<<32-1)))
		}
		if next == nil {
			l.held(r, b)
		} else {
			l.parts(r, next, b)
		}
		if r.Err() != nil {
			return
		}
		if next != nil {
			for i := range b.parts {
				l.store.records.Hold(b.parts[i].record)
			}
		} else {
			l.store.resident += b.resident
			l.store.unsaved += b.unsaved
		}
		l.store.versions++
		b.version = l.store.versions
		s.runs = append(s.runs, b)
		q.hold(b.weight(), 1)
		s.size += b.size
		s.bodies += b.bodies
		first += n
	}
	if r.Err() == nil && (s.last > s.next() || len(s.runs) == 0 && first > 0) {
		r.Fail("stream %q ends at %d, and has a message at %d", q.Spec.Name, s.next(), s.last)
	}
}

// Flags of a run in a snapshot.
const (
	flagMany    = 1 << 0 // filterValues.many
	flagWithout = 1 << 1 // filterValues.without
)

// parts reads which records hold the messages of a run.
func (l *Loader) parts(r *encoding.Reader, next func() (command.Record, error), b *run) {
	end := 0
	for n := r.Bounded(runMessages); n > 0 && r.Err() == nil; n-- {
		count := int(r.Bounded(runMessages))
		record, err := next()
		if err != nil {
			r.Fail("%v", err)
			return
		}
		b.parts = append(b.parts, part{from: end, to: end + count, count: count, record: record})
		end += count
	}
	if r.Err() == nil && end != b.count {
		r.Fail("%d messages of a stream are stored, and not %d", end, b.count)
	}
}

// held reads the messages of a run.
func (l *Loader) held(r *encoding.Reader, b *run) {
	whole := run{start: b.start, end: b.start}
	for i := 0; i < b.count && r.Err() == nil; i++ {
		at := whole.end + int64(r.Bounded(maxNumber))
		whole.add(l.message(r), at)
	}
	if r.Err() == nil && (whole.size != b.size || whole.bodies != b.bodies || whole.end != b.end || !whole.values.equal(&b.values)) {
		r.Fail("the messages of a stream from %d on are not as described", b.first)
	}
	b.held, b.resident, b.unsaved = whole.held, whole.resident, whole.unsaved
}

func (f *filterValues) equal(g *filterValues) bool {
	return f.many == g.many && f.without == g.without && slices.Equal(f.digests, g.digests)
}
