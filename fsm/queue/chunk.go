package queue

import (
	"cmp"
	"math/bits"
	"slices"

	"warren/fsm/quota"
)

// chunkSize is the number of slots of a chunk.
const chunkSize = 1024

// A bitmap has a bit for each slot of a chunk.
type bitmap [chunkSize / 64]uint64

func (b *bitmap) has(i int) bool { return b[i>>6]&(1<<(i&63)) != 0 }
func (b *bitmap) set(i int)      { b[i>>6] |= 1 << (i & 63) }
func (b *bitmap) clear(i int)    { b[i>>6] &^= 1 << (i & 63) }

// next returns the first bit set from i on, or chunkSize.
func (b *bitmap) next(i int) int {
	for w := i >> 6; w < len(b); w++ {
		v := b[w]
		if w == i>>6 {
			v &= ^uint64(0) << (i & 63)
		}
		if v != 0 {
			return w<<6 + bits.TrailingZeros64(v)
		}
	}
	return chunkSize
}

// count returns the number of bits set.
func (b *bitmap) count() int {
	n := 0
	for _, w := range b {
		n += bits.OnesCount64(w)
	}
	return n
}

// within returns the number of bits set from from to to, to not included.
func (b *bitmap) within(from, to int) int {
	n := 0
	for w := from >> 6; w < len(b) && w<<6 < to; w++ {
		v := b[w]
		if w == from>>6 {
			v &= ^uint64(0) << (from & 63)
		}
		if w == to>>6 {
			v &= 1<<(to&63) - 1
		}
		n += bits.OnesCount64(v)
	}
	return n
}

// leaves returns the number of leaves that a column needs for the bits set.
func (b *bitmap) leaves() (n int64) {
	for _, w := range b {
		n += int64(min(uint32(w), 1) + min(uint32(w>>leafSize), 1))
	}
	return n
}

// end returns the slot behind the last bit set, or 0.
func (b *bitmap) end() int {
	for w := len(b) - 1; w >= 0; w-- {
		if b[w] != 0 {
			return w<<6 + bits.Len64(b[w])
		}
	}
	return 0
}

// A chunk holds the values numbered base to base+chunkSize-1. Values and bits of slots that are not
// present are zero.
//
// Messages on disk may be away: present, but without a value in memory.
type chunk[T comparable] struct {
	generation  uint64 // of the pool when the chunk was made or copied
	base        uint64 // a multiple of chunkSize
	live        int    // values present
	ready       int    // bits set in readyBits
	present     bitmap
	readyBits   bitmap
	redelivered bitmap // delivered before
	values      column[T]

	disk // of messages only
	life // of messages only
}

// at returns the value of a slot; zero if it is not in memory.
func (c *chunk[T]) at(slot int) T { return c.values.at(slot) }

// A pool reuses chunks, and knows which ones a capture may share.
type pool[T comparable] struct {
	generation uint64
	free       []*chunk[T]
	values     spares[T]
	sizes      spares[uint32]
	times      spares[int64]
	tries      spares[Tries]
	dropped    func(*disk) // is called for chunks of messages that are no longer used; may be nil
}

// maxFree bounds the chunks that a pool keeps for reuse.
const maxFree = 64

// freeze has every chunk copied before its next change.
func (p *pool[T]) freeze() { p.generation++ }

func (p *pool[T]) get(base uint64) *chunk[T] {
	if n := len(p.free); n > 0 {
		c := p.free[n-1]
		p.free = p.free[:n-1]
		c.generation, c.base = p.generation, base
		return c
	}
	return &chunk[T]{generation: p.generation, base: base}
}

// put returns an empty chunk to the pool, unless a capture may share it.
func (p *pool[T]) put(c *chunk[T]) {
	if len(c.parts) > 0 {
		p.dropped(&c.disk)
	}
	c.life.end()
	if c.generation == p.generation && len(p.free) < maxFree {
		c.values, c.disk, c.life = column[T]{}, disk{}, life{}
		p.free = append(p.free, c)
	}
}

// A numbered holds values under growing numbers. Most are removed from the front. Memory and time
// depend on the values it holds, not on their numbers.
type numbered[T comparable] struct {
	chunks []*chunk[T] // by base; only the last may be empty
	count  int

	filled, leaves int32 // chunks and leaves with values; not kept up for messages, which may be away
}

// memory returns the counted bytes of values of a size, with their chunks.
func (s *numbered[T]) memory(size int64) int64 {
	return int64(s.filled)*quota.Chunk + int64(s.leaves)*leafSize*size
}

// find returns the index of the first chunk that ends behind n.
func (s *numbered[T]) find(n uint64) int {
	if len(s.chunks) == 0 || n < s.chunks[0].base {
		return 0
	}
	base := n &^ (chunkSize - 1)
	guess := (base - s.chunks[0].base) / chunkSize
	if guess < uint64(len(s.chunks)) && s.chunks[guess].base == base {
		return int(guess)
	}
	i, _ := slices.BinarySearchFunc(s.chunks, base, func(c *chunk[T], base uint64) int {
		return cmp.Compare(c.base, base)
	})
	return i
}

// lookup returns the index of the chunk that holds n and n's slot in it.
func (s *numbered[T]) lookup(n uint64) (at, slot int, ok bool) {
	at = s.find(n)
	if at == len(s.chunks) || n < s.chunks[at].base {
		return 0, 0, false
	}
	slot = int(n - s.chunks[at].base)
	return at, slot, s.chunks[at].present.has(slot)
}

// inUse reports whether the chunk of number n holds any value.
func (s *numbered[T]) inUse(n uint64) bool {
	at, ok := s.chunk(n &^ (chunkSize - 1))
	return ok && s.chunks[at].live > 0
}

// get returns the value with number n, which must be there.
func (s *numbered[T]) get(n uint64) T {
	at, slot, _ := s.lookup(n)
	return s.chunks[at].at(slot)
}

// next returns the lowest number of a value from n on.
func (s *numbered[T]) next(n uint64) (uint64, bool) {
	for at := s.find(n); at < len(s.chunks); at++ {
		c := s.chunks[at]
		if slot := c.present.next(int(max(n, c.base) - c.base)); slot < chunkSize {
			return c.base + uint64(slot), true
		}
	}
	return 0, false
}

// writable returns a chunk that may be changed: a copy if a capture shares the chunk.
func (s *numbered[T]) writable(p *pool[T], at int) *chunk[T] {
	c := s.chunks[at]
	if c.generation == p.generation {
		return c
	}
	d := new(chunk[T])
	*d = *c
	d.generation = p.generation
	d.values.share()
	d.sizes.low.share()
	d.sizes.high.share()
	d.deadlines.share()
	d.tries.share()
	d.waits.share()
	s.chunks[at] = d
	return d
}

// add adds a value under a new number, mostly the highest.
func (s *numbered[T]) add(p *pool[T], n uint64, v T) (*chunk[T], int) {
	base := n &^ (chunkSize - 1)
	at := len(s.chunks) - 1
	if at < 0 || s.chunks[at].base != base {
		at = s.open(p, base)
	}
	c := s.writable(p, at)
	slot := int(n - base)
	s.leaves -= int32(c.values.leaves)
	c.values.set(&p.values, slot, v)
	s.leaves += int32(c.values.leaves)
	c.present.set(slot)
	if c.live++; c.live == 1 {
		s.filled++
	}
	s.count++
	return c, slot
}

// open returns the index of the chunk with a base, and creates it if necessary.
func (s *numbered[T]) open(p *pool[T], base uint64) int {
	at := s.find(base)
	if at < len(s.chunks) {
		if s.chunks[at].base != base {
			s.chunks = slices.Insert(s.chunks, at, p.get(base))
		}
		return at
	}
	if last := at - 1; last >= 0 && s.chunks[last].live == 0 {
		p.put(s.chunks[last])
		s.chunks = s.chunks[:last]
	}
	s.chunks = append(s.chunks, p.get(base))
	return len(s.chunks) - 1
}

// erase removes a value from a writable chunk. The caller must tidy.
func (s *numbered[T]) erase(p *pool[T], c *chunk[T], slot int) {
	s.leaves -= int32(c.values.leaves)
	c.values.clear(&p.values, slot)
	s.leaves += int32(c.values.leaves)
	c.sizes.low.clear(&p.sizes, slot)
	c.sizes.high.clear(&p.sizes, slot)
	c.deadlines.clear(&p.times, slot)
	c.waits.clear(&p.times, slot)
	c.tries.clear(&p.tries, slot)
	if c.readyBits.has(slot) {
		c.readyBits.clear(slot)
		c.ready--
	}
	c.present.clear(slot)
	c.redelivered.clear(slot)
	c.parked.clear(slot)
	if c.live--; c.live == 0 {
		s.filled--
	}
	s.count--
}

// tidy removes an empty chunk, unless new values may enter it.
func (s *numbered[T]) tidy(p *pool[T], at int) {
	c := s.chunks[at]
	if c.live > 0 || (at == len(s.chunks)-1 && s.count > 0) {
		return
	}
	if at == 0 && len(s.chunks) > 1 {
		s.chunks[0] = nil
		s.chunks = s.chunks[1:]
	} else {
		s.chunks = slices.Delete(s.chunks, at, at+1)
	}
	p.put(c)
	if s.count == 0 && len(s.chunks) > 0 { // the last one, which was empty before
		p.put(s.chunks[0])
		s.chunks = s.chunks[:0]
	}
}

// remove removes the value at a place that lookup has returned.
func (s *numbered[T]) remove(p *pool[T], at, slot int) T {
	c := s.writable(p, at)
	v := c.at(slot)
	s.erase(p, c, slot)
	s.tidy(p, at)
	return v
}

// removeRange removes the values numbered from to to, both included. It calls f for each in order,
// and stops before the first one that f refuses. It reports whether it removed all. f must not
// change s.
func (s *numbered[T]) removeRange(p *pool[T], from, to uint64, f func(n uint64, v T) bool) bool {
	for at := s.find(from); at < len(s.chunks) && s.chunks[at].base <= to; {
		before := len(s.chunks)
		if !s.removeFrom(p, at, from, to, f) {
			return false
		}
		if len(s.chunks) == before {
			at++
		}
	}
	return true
}

func (s *numbered[T]) removeFrom(p *pool[T], at int, from, to uint64, f func(n uint64, v T) bool) bool {
	base := s.chunks[at].base
	slot, end := 0, chunkSize-1
	if from > base {
		slot = int(from - base)
	}
	if to-base < chunkSize-1 {
		end = int(to - base)
	}
	slot = s.chunks[at].present.next(slot)
	if slot > end {
		return true
	}
	c := s.writable(p, at)
	for ; slot <= end; slot = c.present.next(slot + 1) {
		if !f(base+uint64(slot), c.at(slot)) {
			return false
		}
		s.erase(p, c, slot)
	}
	s.tidy(p, at)
	return true
}

// each calls f for every value in order.
func (s *numbered[T]) each(f func(n uint64, v T)) {
	for _, c := range s.chunks {
		c.each(func(slot int) { f(c.base+uint64(slot), c.at(slot)) })
	}
}

func (c *chunk[T]) each(f func(slot int)) {
	for slot := c.present.next(0); slot < chunkSize; slot = c.present.next(slot + 1) {
		f(slot)
	}
}
