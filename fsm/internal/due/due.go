// Package due orders timers.
//
// An Index holds a time for each Timed, which may be too early: the index asks the Timed for the
// right time when it comes first. So postponing costs nothing. Machines with the same state but
// other guesses find the same things in the same order.
package due

import "warren/fsm/internal/shrink"

// A Timed is something that happens at a time.
type Timed interface {
	// Due returns when something happens next, in milliseconds since the Unix epoch; false: never.
	// A time in the future may be too early.
	Due() (at int64, ok bool)
}

// An Item is the place of a Timed in an Index. The zero value is in no index.
type Item struct {
	index *Index
	what  Timed
	id    uint64
	at    int64
	place int
}

// An Index is a heap of items by time, then id. The zero value is empty.
type Index struct{ heap []*Item }

// Len returns the number of items.
func (x *Index) Len() int { return len(x.heap) }

// Wake makes the index ask what for its time at the given moment, or earlier. Of several things due
// at one time, the one with the lowest id comes first. Ids are unique in an index.
func (x *Index) Wake(it *Item, what Timed, id uint64, at int64) {
	if it.index == nil {
		*it = Item{index: x, what: what, id: id, at: at, place: len(x.heap)}
		x.heap = append(x.heap, it)
		x.up(it.place)
		return
	}
	if at < it.at {
		it.at = at
		x.up(it.place)
	}
}

// Awaits reports whether the index asks the item for its time at the given moment, or earlier.
func (it *Item) Awaits(at int64) bool { return it.index != nil && it.at <= at }

// Peek returns a time before which nothing is due; false: the index is empty.
func (x *Index) Peek() (at int64, ok bool) {
	if len(x.heap) == 0 {
		return 0, false
	}
	return x.heap[0].at, true
}

// Remove takes the item out of its index, if it is in one.
func (it *Item) Remove() {
	x := it.index
	if x == nil {
		return
	}
	last := len(x.heap) - 1
	at := it.place
	x.swap(at, last)
	x.heap[last] = nil
	x.heap = shrink.Tail(x.heap[:last])
	if at < last {
		x.down(at)
		x.up(at)
	}
	*it = Item{}
}

// lookahead bounds how many future times one call of First corrects. Each saves the caller a
// needless wake-up.
const lookahead = 32

// First returns what is due first, and when; nil if the index is empty. If that time is after now,
// it may be too early, and another item may be due first.
func (x *Index) First(now int64) (what Timed, at int64) {
	for ahead := 0; len(x.heap) > 0; {
		it := x.heap[0]
		if it.at > now {
			if ahead++; ahead > lookahead {
				return it.what, it.at
			}
		}
		at, ok := it.what.Due()
		switch {
		case !ok:
			it.Remove()
		case at == it.at:
			return it.what, at
		default:
			it.at = at
			x.down(0)
		}
	}
	return nil, 0
}

// Next returns what is due first, or nil if nothing is due yet.
func (x *Index) Next(now int64) Timed {
	if len(x.heap) == 0 || x.heap[0].at > now {
		return nil
	}
	if what, at := x.First(now); what != nil && at <= now {
		return what
	}
	return nil
}

func (x *Index) less(i, j int) bool {
	a, b := x.heap[i], x.heap[j]
	return a.at < b.at || a.at == b.at && a.id < b.id
}

func (x *Index) swap(i, j int) {
	x.heap[i], x.heap[j] = x.heap[j], x.heap[i]
	x.heap[i].place, x.heap[j].place = i, j
}

func (x *Index) up(i int) {
	for i > 0 && x.less(i, (i-1)/2) {
		x.swap(i, (i-1)/2)
		i = (i - 1) / 2
	}
}

func (x *Index) down(i int) {
	for {
		child := 2*i + 1
		if child >= len(x.heap) {
			return
		}
		if child+1 < len(x.heap) && x.less(child+1, child) {
			child++
		}
		if !x.less(child, i) {
			return
		}
		x.swap(i, child)
		i = child
	}
}
