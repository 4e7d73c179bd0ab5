package queue

import (
	"fmt"

	"warren/fsm/command"
)

// A page is a chunk of messages.
type page = chunk[*command.Message]

// disk says which messages of a chunk are on disk, and where. Its parts are never changed in
// place, because a copy of the chunk may share them.
type disk struct {
	parts   []part // by slot, without overlap
	stored  int    // messages in slots below this have a record
	sizes   sizes
	heads   int64  // sum of the sizes without bodies
	bytes   int64  // cost of the messages in memory
	unsaved int64  // bytes of the messages without a record
	weight  weight // of all messages, in memory or not
	version uint64 // changes with parts
}

// A part is a run of messages in one record.
type part struct {
	from, to int // slots, to not included
	count    int // messages in the record
	record   command.Record
}

// messageCost is the memory of a message besides its bytes.
const messageCost = 128

func cost(m *command.Message) int64 {
	return int64(len(m.Key) + len(m.Properties) + len(m.Body) + messageCost)
}

// recorded is about the size of a message in a record.
func recorded(m *command.Message) int64 { return int64(m.Size() + recordFraming) }

const recordFraming = 8

// An Unreadable is the value of the panic that stops the machine if a message cannot be read from
// disk.
type Unreadable struct {
	Queue string
	Err   error
}

// Error says what could not be read.
func (u *Unreadable) Error() string {
	return fmt.Sprintf("read messages of queue %q: %v", u.Queue, u.Err)
}

// Unwrap returns the error of the disk.
func (u *Unreadable) Unwrap() error { return u.Err }

// message returns the message at a place, and loads it if necessary.
func (q *Queue) message(at, slot int) *command.Message {
	if m := q.messages.chunks[at].at(slot); m != nil {
		return m
	}
	q.load(at, slot)
	return q.messages.chunks[at].at(slot)
}

// load loads the part of a slot.
func (q *Queue) load(at, slot int) {
	s := q.store
	c := q.messages.writable(&s.messages, at)
	i, err := c.partOf(slot)
	if err == nil {
		err = readPart(s.records.Read, c, &c.parts[i], func(slot int, m *command.Message) {
			c.values.set(&s.messages.values, slot, m)
			c.bytes += cost(m)
			s.resident += cost(m)
		})
	}
	if err == nil && c.at(slot) == nil {
		err = fmt.Errorf("%w: message %d is not in %+v", errRecord, c.base+uint64(slot), c.parts[i].record)
	}
	if err != nil {
		panic(&Unreadable{Queue: q.Spec.Name, Err: err})
	}
	s.visits = append(s.visits, visit{q, c.base, s.round})
	q.ahead(at, i)
}

// leaving is the last part that was read for messages that leave their queue.
type leaving struct {
	record   command.Record
	messages map[int]*command.Message // nil: no part was read
}

// last returns a message that is about to leave the queue. It does not load its neighbours.
func (q *Queue) last(at, slot int) *command.Message { return q.detach(at, slot, q.fetch(at, slot)) }

// detach copies a message that may have been read from a record. In another queue, it would keep
// the whole record in memory, which nothing counts.
func (q *Queue) detach(at, slot int, m *command.Message) *command.Message {
	if slot >= q.messages.chunks[at].stored || m.Size() >= recordBytes/2 {
		return m
	}
	c, own := *m, make([]byte, 0, m.Size()-len(m.Exchange))
	c.Key, own = keep(own, m.Key)
	c.Properties, own = keep(own, m.Properties)
	c.Body, _ = keep(own, m.Body)
	return &c
}

// fetch returns a message without loading its part.
func (q *Queue) fetch(at, slot int) *command.Message {
	s, c := q.store, q.messages.chunks[at]
	if m := c.at(slot); m != nil {
		return m
	}
	i, err := c.partOf(slot)
	if err == nil {
		p := &c.parts[i]
		if m := s.leaving.messages[slot]; m != nil && s.leaving.record == p.record {
			return m
		}
		s.leaving = leaving{p.record, make(map[int]*command.Message)}
		err = readPart(s.records.Read, c, p, func(slot int, m *command.Message) { s.leaving.messages[slot] = m })
		q.ahead(at, i)
		if m := s.leaving.messages[slot]; m != nil && err == nil {
			return m
		}
	}
	if err == nil {
		err = fmt.Errorf("%w: message %d is not there", errRecord, c.base+uint64(slot))
	}
	panic(&Unreadable{Queue: q.Spec.Name, Err: err})
}

// partOf returns the index of the part in which a slot is.
func (d *disk) partOf(slot int) (int, error) {
	for i := range d.parts {
		if slot >= d.parts[i].from && slot < d.parts[i].to {
			return i, nil
		}
	}
	return 0, fmt.Errorf("%w: no record is known of slot %d", errRecord, slot)
}

// readAhead is the number of records that are read ahead.
const readAhead = 2

// ahead has the next records behind part i of a chunk read ahead.
func (q *Queue) ahead(at, i int) {
	left := readAhead
	for i++; at < len(q.messages.chunks) && left > 0; at, i = at+1, 0 {
		c := q.messages.chunks[at]
		for ; i < len(c.parts) && left > 0; i++ {
			p := &c.parts[i]
			if slot := c.readyBits.next(p.from); slot < p.to && c.at(slot) == nil {
				q.store.records.Ahead(p.record)
				left--
			}
		}
		if c.stored == 0 {
			return
		}
	}
}

// readPart reads a record and hands those of its messages to f that are present
// in the chunk and not in memory.
func readPart(read func(command.Record) ([]byte, error), c *page, p *part, f func(int, *command.Message)) error {
	b, err := read(p.record)
	if err != nil {
		return err
	}
	left, held := 0, 0
	wanted := func(slot int) bool {
		return slot >= p.from && slot < p.to && c.present.has(slot) && c.at(slot) == nil
	}
	err = decodeRecord(b, func(slot int, m *command.Message) {
		if wanted(slot) {
			left++
			held += len(m.Key) + len(m.Properties) + len(m.Body)
		}
	})
	if err != nil {
		return fmt.Errorf("%w in %+v", err, p.record)
	}
	// Few messages of a large record would keep all of it in memory: copy them.
	var own []byte
	if 2*held < len(b) {
		own = make([]byte, 0, held)
	}
	messages := make([]command.Message, 0, left)
	return decodeRecord(b, func(slot int, m *command.Message) {
		if !wanted(slot) || len(messages) == cap(messages) {
			return
		}
		if own != nil {
			m.Key, own = keep(own, m.Key)
			m.Properties, own = keep(own, m.Properties)
			m.Body, own = keep(own, m.Body)
		}
		messages = append(messages, *m)
		f(slot, &messages[len(messages)-1])
	})
}

// keep copies b to the end of own, which has room.
func keep(own, b []byte) (kept, rest []byte) {
	at := len(own)
	own = append(own, b...)
	return own[at:len(own):len(own)], own
}

// evict removes the messages of a chunk from memory that are on disk too. It returns false if there
// were none.
func (q *Queue) evict(at int) bool {
	c := q.messages.chunks[at]
	if c.stored == 0 || c.bytes == 0 {
		return false
	}
	s := q.store
	c = q.messages.writable(&s.messages, at)
	s.resident -= c.bytes
	all := c.values
	c.values, c.bytes = column[*command.Message]{}, 0
	for slot := c.present.next(c.stored); slot < chunkSize; slot = c.present.next(slot + 1) {
		c.values.set(&s.messages.values, slot, all.at(slot))
		c.bytes += cost(all.at(slot))
	}
	s.resident += c.bytes
	return true
}

// A peeker reads messages from disk without loading them. It keeps the last part that it read.
type peeker struct {
	chunk    *page
	from, to int
	messages map[int]*command.Message
}

func (k *peeker) message(records recordReader, c *page, slot int) (*command.Message, error) {
	if m := c.at(slot); m != nil {
		return m, nil
	}
	if k.chunk != c || slot < k.from || slot >= k.to {
		i, err := c.partOf(slot)
		if err != nil {
			return nil, err
		}
		p := &c.parts[i]
		k.chunk, k.from, k.to = c, p.from, p.to
		k.messages = make(map[int]*command.Message)
		err = readPart(records.Read, c, p, func(slot int, m *command.Message) { k.messages[slot] = m })
		if err != nil {
			return nil, err
		}
	}
	m := k.messages[slot]
	if m == nil {
		return nil, fmt.Errorf("%w: message %d is not there", errRecord, c.base+uint64(slot))
	}
	return m, nil
}

type recordReader interface {
	Read(command.Record) ([]byte, error)
}

// evictChunk removes the messages of a chunk from memory if they are on disk.
func (q *Queue) evictChunk(base uint64) {
	if q.stream != nil {
		q.evictRun(base)
		return
	}
	if at, ok := q.messages.chunk(base); ok {
		q.evict(at)
	}
}

// A visit is a chunk that has messages in memory that are on disk too.
type visit struct {
	q     *Queue
	base  uint64
	round uint64 // they are evicted at the end of the next one
}

// SetLimit bounds the memory of messages, in bytes; below 0: no limit. Above it, messages that are
// on disk are evicted, those loaded or stored first come first.
func (s *Store) SetLimit(bytes int64) { s.limit = bytes }

// Resident returns the memory of messages, in bytes. A message counts once for each of its queues.
func (s *Store) Resident() int64 { return s.resident }

// Unsaved returns how many bytes of messages the next checkpoint must write. A message counts once
// for each of its queues, because each one has its own records.
func (s *Store) Unsaved() int64 { return s.unsaved }

// add adds a message under a number, and returns its place. It is not ready yet.
func (q *Queue) add(n uint64, m *command.Message) (c *page, slot int) {
	return q.addAfter(sizeOf(m), n, m)
}

// addAfter is add with the first size of the chunk, in case the chunk is empty.
func (q *Queue) addAfter(first size, n uint64, m *command.Message) (c *page, slot int) {
	s := q.store
	if c, slot = q.messages.add(&s.messages, n, m); c.live == 1 {
		c.sizes.first = first
	}
	size := sizeOf(m)
	c.sizes.set(&s.messages.sizes, slot, size)
	q.count(c, size, 1)
	c.bytes += cost(m)
	c.unsaved += recorded(m)
	s.resident += cost(m)
	s.unsaved += recorded(m)
	return c, slot
}

// EvictSlice is how many chunks one call evicts at most, so that it stops the machine only briefly.
// The meter cannot decide this, because what is in memory differs between nodes.
const EvictSlice = 512

// Trim evicts messages that are on disk until memory is within the limit, or it has evicted several
// slices. Call it after each log entry.
func (s *Store) Trim() {
	s.leaving = leaving{}
	for n := 4 * EvictSlice; n > 0 && s.limit >= 0 && s.resident > s.limit && len(s.visits) > 0; n-- {
		s.forget()
	}
}

// Age evicts a slice of what was loaded or stored before the last round. If nothing is left, it
// begins a new round and returns true. Young messages are slices of log entries, and one of them
// keeps its whole entry in memory.
func (s *Store) Age() bool {
	for n := 0; len(s.visits) > 0 && s.visits[0].round < s.round; n++ {
		if n == EvictSlice {
			return false
		}
		s.forget()
	}
	s.round++
	return true
}

// Evict removes all messages from memory that are on disk too.
func (s *Store) Evict() {
	for len(s.visits) > 0 {
		s.forget()
	}
}

func (s *Store) forget() {
	v := s.visits[0]
	s.visits[0] = visit{}
	s.visits = s.visits[1:]
	if v.q.deleted {
		return
	}
	v.q.evictChunk(v.base)
}

// chunk returns the index of the chunk with a base.
func (s *numbered[T]) chunk(base uint64) (int, bool) {
	at := s.find(base)
	return at, at < len(s.chunks) && s.chunks[at].base == base
}

// thin reports whether to evict a chunk because few messages are left in it and none is ready,
// though it may keep much memory.
func thin(c *page, base uint64) bool {
	return c.ready == 0 && c.stored > 0 && c.base == base && (c.live == chunkSize/4 || c.live == chunkSize/32)
}

// dropped releases the records of a chunk that is no longer used.
func (s *Store) dropped(d *disk) {
	for i := range d.parts {
		s.records.Drop(d.parts[i].record)
	}
}
