package queue

import (
	"fmt"
	"strings"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
	"warren/fsm/quota"
)

// A StoredOffset is a reader's position in a stream: see command.OffsetStore.
type StoredOffset struct {
	Name   string
	Offset int64
	At     int64 // of the last write, in the machine's time
}

// Compare orders stored offsets by name.
func (o *StoredOffset) Compare(other *StoredOffset) int { return strings.Compare(o.Name, other.Name) }

// Resume returns the offset of the first message that the reader has not processed.
func (o *StoredOffset) Resume() uint64 { return uint64(max(o.Offset, -1)) + 1 }

// storedOffsets are those of one stream. Captures share the items, so a write replaces one.
type storedOffsets struct {
	sorted.Set[*StoredOffset]
	count  int
	memory int64
}

// OffsetMemory returns the counted memory of a stored offset.
func OffsetMemory(name string) int64 { return quota.StoredOffset + quota.Strings(name) }

// StoredOffsets returns the number of stored offsets of a stream.
func (q *Queue) StoredOffsets() int { return q.stream.offsets.count }

// StoredOffsetsFrom iterates over the stored offsets of a stream by name. The loop must not change
// them.
func (q *Queue) StoredOffsetsFrom(name string) func(yield func(*StoredOffset) bool) {
	return q.stream.offsets.From(func(o *StoredOffset) bool { return o.Name < name })
}

// StoredOffset returns a stored offset of a stream, or nil. The caller must not change it.
func (q *Queue) StoredOffset(name string) *StoredOffset {
	for o := range q.StoredOffsetsFrom(name) {
		if o.Name == name {
			return o
		}
		break
	}
	return nil
}

// StoreOffset adds or replaces a stored offset of a stream.
func (q *Queue) StoreOffset(name string, offset int64) {
	q.DeleteOffset(name)
	q.store.Meter.Charge(meter.Entity, 1)
	q.addOffset(&StoredOffset{name, offset, q.store.now})
}

func (q *Queue) addOffset(o *StoredOffset) {
	q.stream.offsets.Add(o)
	q.countOffset(o.Name, 1)
}

// DeleteOffset deletes a stored offset of a stream, and reports whether it existed.
func (q *Queue) DeleteOffset(name string) bool {
	q.store.Meter.Charge(meter.Entity, 1)
	o := q.StoredOffset(name)
	if o != nil {
		q.stream.offsets.Delete(o)
		q.countOffset(name, -1)
	}
	return o != nil
}

func (q *Queue) countOffset(name string, sign int) {
	bytes := int64(sign) * OffsetMemory(name)
	q.stream.offsets.count += sign
	q.stream.offsets.memory += bytes
	q.account.AddEntities(bytes)
}

func writeOffsets(w *encoding.Writer, all []*StoredOffset) {
	w.Uint(uint64(len(all)))
	for _, o := range all {
		w.String(o.Name)
		w.Uint(zigzag(o.Offset))
		w.Uint(uint64(o.At))
	}
}

func (q *Queue) readOffsets(r *encoding.Reader) {
	previous := ""
	for n := r.Uint(); n > 0 && r.Err() == nil; n-- {
		o := &StoredOffset{r.String(), unzigzag(r.Uint()), int64(r.Bounded(maxNumber))}
		if o.Name <= previous || len(o.Name) > command.MaxOffsetName || q.deleted {
			r.Fail("stream %q has an invalid stored offset", q.Spec.Name)
			return
		}
		q.addOffset(o)
		previous = o.Name
	}
}

func (s *storedOffsets) check() error {
	count, memory := 0, int64(0)
	for o := range s.All() {
		count, memory = count+1, memory+OffsetMemory(o.Name)
	}
	if count != s.count || memory != s.memory {
		return fmt.Errorf("it counts %d stored offsets of %d bytes, and has %d of %d", s.count, s.memory, count, memory)
	}
	return nil
}
