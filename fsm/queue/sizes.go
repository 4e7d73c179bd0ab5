package queue

import (
	"warren/fsm/command"
	"warren/fsm/internal/encoding"
)

// A size is that of a message: its body, and the rest of Message.Size.
type size struct{ body, head uint32 }

func sizeOf(m *command.Message) size {
	return size{uint32(len(m.Body)), uint32(m.Size() - len(m.Body))}
}

// sizes are those of the messages of a chunk. The columns hold the bits in which a size differs
// from the first one, so equal sizes take no memory, and others below 64 KiB take four bytes.
type sizes struct {
	first     size           // of the message that began the chunk; it is state
	low, high column[uint32] // 16 bits of the body's size, then 16 of the head's
}

func (s *sizes) at(slot int) size {
	low, high := s.low.at(slot), s.high.at(slot)
	return size{s.first.body ^ (high&^0xffff | low>>16), s.first.head ^ (high<<16 | low&0xffff)}
}

// split returns the values of both columns for a size.
func (s *sizes) split(v size) (low, high uint32) {
	body, head := v.body^s.first.body, v.head^s.first.head
	return body<<16 | head&0xffff, body&^0xffff | head>>16
}

func (s *sizes) set(spare *spares[uint32], slot int, v size) {
	low, high := s.split(v)
	s.low.set(spare, slot, low)
	s.high.set(spare, slot, high)
}

// bodySize returns the size of the body of a message that may be away.
func bodySize(c *page, slot int) int { return int(c.sizes.at(slot).body) }

// wholeSize returns Message.Size of a message that may be away.
func wholeSize(c *page, slot int) int {
	s := c.sizes.at(slot)
	return int(s.body) + int(s.head)
}

func (s size) write(w *encoding.Writer) {
	w.Uint(uint64(s.body))
	w.Uint(uint64(s.head))
}

func readSize(r *encoding.Reader) size {
	const maxSize = 1<<31 - 1
	return size{uint32(r.Bounded(maxSize)), uint32(r.Bounded(maxSize))}
}
