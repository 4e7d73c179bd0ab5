package queue

// leafSize is the number of slots of a leaf. It bounds what one change of a column allocates, and
// how much memory one value keeps.
const leafSize = 32

type (
	leaf[T any]  [leafSize]T
	table[T any] [chunkSize / leafSize]*leaf[T]
)

// tableBytes is the memory of a table.
const tableBytes = 8 * chunkSize / leafSize

// A column holds a value for each slot of a chunk. A leaf exists only while one of its values is
// not zero. So the memory of a column follows from its values, and is the same on all nodes.
type column[T comparable] struct {
	table  *table[T] // nil: all values are zero
	shared uint32    // a bit for each leaf that a capture may read
	leaves uint8
	frozen bool // a capture may read the table
}

// memory returns the bytes of a column whose values have a size.
func (c *column[T]) memory(size int64) int64 {
	if c.table == nil {
		return 0
	}
	return tableBytes + int64(c.leaves)*leafSize*size
}

// growth returns what a value in a slot would add to memory.
func (c *column[T]) growth(slot int, size int64) int64 {
	switch {
	case c.table == nil:
		return tableBytes + leafSize*size
	case c.table[slot/leafSize] == nil:
		return leafSize * size
	}
	return 0
}

func (c *column[T]) at(slot int) (v T) {
	if c.table != nil {
		if l := c.table[uint(slot)/leafSize]; l != nil {
			v = l[uint(slot)%leafSize]
		}
	}
	return v
}

// all iterates over the values that are not zero.
func (c *column[T]) all() func(yield func(int, T) bool) {
	return func(yield func(int, T) bool) {
		var zero T
		for i := 0; c.table != nil && i < len(c.table); i++ {
			l := c.table[i]
			for k := 0; l != nil && k < leafSize; k++ {
				if l[k] != zero && !yield(i*leafSize+k, l[k]) {
					return
				}
			}
		}
	}
}

// share has the table and each leaf copied before they change.
func (c *column[T]) share() { c.shared, c.frozen = 1<<len(c.table)-1, true }

// clear sets the value of a slot to zero.
func (c *column[T]) clear(s *spares[T], slot int) {
	if c.table != nil {
		var zero T
		c.set(s, slot, zero)
	}
}

func (c *column[T]) set(s *spares[T], slot int, v T) {
	if c.at(slot) == v {
		return
	}
	i := uint(slot) / leafSize
	if c.table == nil || c.frozen {
		c.table, c.frozen = s.tables.copyOf(c.table), false
	}
	l := c.table[i]
	if l == nil {
		c.leaves++
	}
	if l == nil || c.shared&(1<<i) != 0 {
		l = s.leaves.copyOf(l)
		c.table[i] = l
		c.shared &^= 1 << i
	}
	l[uint(slot)%leafSize] = v
	var zero T
	if v != zero {
		return
	}
	for k := leafSize - 1; k >= 0; k-- { // backwards, because most values leave from the front
		if l[k] != zero {
			return
		}
	}
	s.leaves.put(l)
	c.table[i] = nil
	if c.leaves--; c.leaves == 0 {
		s.tables.put(c.table)
		c.table = nil
	}
}

// spares are empty leaves and tables, so that values pass through columns without allocations.
type spares[T any] struct {
	leaves freeList[leaf[T]]
	tables freeList[table[T]]
}

// A freeList holds zero values for reuse.
type freeList[T any] []*T

// maxSpares bounds a freeList to some hundred KiB.
const maxSpares = 512

// copyOf returns a copy of a value, or a zero value for nil.
func (f *freeList[T]) copyOf(from *T) (v *T) {
	if last := len(*f) - 1; last >= 0 {
		v, (*f)[last] = (*f)[last], nil
		*f = (*f)[:last]
	} else {
		v = new(T)
	}
	if from != nil {
		*v = *from
	}
	return v
}

func (f *freeList[T]) put(v *T) {
	if len(*f) < maxSpares {
		*f = append(*f, v)
	}
}
