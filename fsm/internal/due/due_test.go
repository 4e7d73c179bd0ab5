package due

import (
	"math"
	"math/rand/v2"
	"testing"
)

type thing struct {
	Item
	id uint64
	at int64 // below 0: nothing is due

	asked int
}

func (t *thing) Group() string { return "" }

func (t *thing) Due() (int64, bool) {
	t.asked++
	return t.at, t.at >= 0
}

// TestPostponedItems postpones many items. The index corrects their times as these pass, not all in
// one call, and misses none.
func TestPostponedItems(t *testing.T) {
	const count = 10_000
	var s Groups
	things := make([]thing, count)
	for i := range things {
		it := &things[i]
		it.id, it.at = uint64(i), int64(2*count-i)
		s.Wake(&it.Item, it, it.id, int64(i))
	}
	early, asked := s.Next(0), 0
	for i := range things {
		asked += things[i].asked
	}
	if early != nil || asked > count/4 {
		t.Errorf("%v is due, and one call asked %d times", early, asked)
	}
	for i := count - 1; i >= 0; i-- {
		it := &things[i]
		if s.Next(it.at-1) != nil || s.Next(it.at) != it {
			t.Fatalf("item %d is not due at its time", i)
		}
		it.at = -1
	}
}

// TestIndex changes times at random, and compares the first item with a linear search.
func TestIndex(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	var x Index
	things := make([]*thing, 40)
	for i := range things {
		things[i] = &thing{id: uint64(i), at: -1}
	}
	for range 20000 {
		it := things[r.IntN(len(things))]
		switch r.IntN(4) {
		case 0:
			it.at = int64(r.IntN(50))
			x.Wake(&it.Item, it, it.id, it.at)
		case 1:
			it.at = int64(r.IntN(50))
			x.Wake(&it.Item, it, it.id, it.at-int64(r.IntN(3))) // too early
		case 2:
			if it.at >= 0 {
				it.at += int64(r.IntN(20)) // put off
			}
		case 3:
			it.at = -1
			if r.IntN(2) == 0 {
				it.Remove()
			}
		}
		var want *thing
		for _, other := range things {
			if other.at >= 0 && (want == nil || other.at < want.at) {
				want = other
			}
		}
		got, at := x.First(math.MaxInt64)
		if want == nil {
			if got != nil || x.Len() > 0 && x.Next(1000) != nil {
				t.Fatalf("%v is due and nothing should be", got)
			}
			continue
		}
		if got != want || at != want.at {
			t.Fatalf("%+v is first and not %+v", got, want)
		}
		if x.Next(at-1) != nil || x.Next(at) != want {
			t.Fatal("Next knows another time than First")
		}
	}
}
