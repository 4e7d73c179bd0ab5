package queue

import (
	"errors"
	"fmt"
	"slices"
	"testing"

	"warren/fsm/command"
	"warren/fsm/meter"
)

// scanned is a queue of three chunks whose messages are on disk, with every tenth unacknowledged
// and every hundredth of these parked.
func scanned(t *testing.T) (*Store, *pages, *Queue) {
	s, p, q := newPaged()
	settings := DefaultSettings()
	settings.DeliveryLimit = 0
	q.SetSettings(settings)
	for i := range 3 * chunkSize {
		q.Push(s.NewMessage("x", fmt.Appendf(nil, "%d", i), nil, make([]byte, 100)), None)
	}
	p.snapshot(t, s, q)
	ch := s.NewChannel(command.Owner{})
	for range 20 {
		ch.Get(q)
	}
	ch.Settle(1, 10, command.Requeue) // once too often: parked
	s.Evict()
	return s, p, q
}

func keysOf(all []Browsed) (keys []string) {
	for _, b := range all {
		keys = append(keys, string(b.Message.Key))
	}
	return keys
}

// TestBrowse looks at a queue that is on disk: nothing comes to memory and nothing changes.
func TestBrowse(t *testing.T) {
	s, p, q := scanned(t)
	resident, census1 := s.Resident(), census(t, q)
	for states, want := range map[State][2]int{
		IsParked: {0, 10}, IsUnacked: {10, 20}, IsReady: {20, 3 * chunkSize}, IsParked | IsUnacked: {0, 20}, IsReady | IsUnacked | IsParked: {0, 3 * chunkSize},
	} {
		var all []Browsed
		var from uint64
		for {
			some, next, err := q.Browse(from, states, 77).Read()
			if all = append(all, some...); err != nil || len(some) > 77 {
				t.Fatal(len(some), err)
			}
			if next == 0 {
				break
			}
			from = next
		}
		keys := keysOf(all)
		if len(keys) != want[1]-want[0] || keys[0] != fmt.Sprint(want[0]) || keys[len(keys)-1] != fmt.Sprint(want[1]-1) {
			t.Errorf("states %d: %d messages, from %s to %s, want %v", states, len(keys), keys[0], keys[len(keys)-1], want)
		}
		if !slices.IsSortedFunc(all, func(a, b Browsed) int { return int(a.Sequence) - int(b.Sequence) }) {
			t.Errorf("states %d: they are not in order", states)
		}
	}
	if s.Resident() != resident || census(t, q).Records() != census1.Records() {
		t.Errorf("looking brought %d bytes to memory", s.Resident()-resident)
	}
	p.fail = errors.New("no disk")
	w := q.Browse(0, IsReady, 1) // needs no disk
	if _, _, err := w.Read(); !errors.As(err, new(*Unreadable)) {
		t.Errorf("without a disk: %v", err)
	}
	for from, want := range map[uint64]int{0: 3 * chunkSize, 2: 3*chunkSize - 1, chunkSize + 5: 2*chunkSize - 4, 4 * chunkSize: 0} {
		if got := q.CountFrom(from); got != want {
			t.Errorf("%d messages from %d on, want %d", got, from, want)
		}
	}
}

// TestWindowIsBounded checks the limits on messages, bytes, and messages in other states.
func TestWindowIsBounded(t *testing.T) {
	for _, c := range []struct {
		count, size int
		states      State
		next        uint64
	}{
		{2 * windowMessages, 1, IsReady, windowMessages + 1},
		{10, windowBytes / 4, IsReady, 5},
		{2 * windowSkipped, 1, IsParked, windowSkipped + 1},
	} {
		s, p, q := newPaged()
		for range c.count {
			q.Push(s.NewMessage("", nil, nil, make([]byte, c.size)), None)
		}
		for _, place := range []string{"memory", "disk"} {
			if _, next, err := q.Browse(0, c.states, c.count).Read(); err != nil || next == 0 || next > 2*c.next || place == "memory" && next != c.next {
				t.Errorf("%+v, %s: it continues at %d: %v", c, place, next, err)
			}
			p.snapshot(t, s, q)
			s.Evict()
		}
	}
}

// TestScan removes messages from a queue on disk and from one in memory, within an allowance. Both
// must stop at the same messages.
func TestScan(t *testing.T) {
	s, p, q := scanned(t)
	_, _, other := scanned(t)
	other.messages.each(func(n uint64, _ *command.Message) { // all in memory
		at, slot, _ := other.messages.lookup(n)
		other.message(at, slot)
	})
	for _, parked := range []bool{true, false} {
		from, entries := uint64(1), 0
		for from != 0 {
			entries++
			var taken [2][]string
			var next [2]uint64
			for i, one := range []*Queue{q, other} {
				one.store.SetNow(int64(entries))
				b := meter.New(1000 * meter.Message)
				next[i] = one.Scan(from, parked, &b, func(_ uint64, m *command.Message) Step {
					if len(m.Key) == 1 {
						return Leave
					}
					taken[i] = append(taken[i], string(m.Key))
					return Take
				})
				one.store.Trim()
			}
			if next[0] != next[1] || !slices.Equal(taken[0], taken[1]) {
				t.Fatalf("from %d: %d messages and then %d, in memory %d and %d", from, len(taken[0]), next[0], len(taken[1]), next[1])
			}
			from = next[0]
		}
		if !parked && entries < 3 {
			t.Errorf("an allowance of 1000 let %d messages go in %d entries", 3*chunkSize, entries)
		}
	}
	census(t, q)
	census(t, other)
	if q.Parked() != 10 || q.Ready() != 0 || q.Unacked() != 10 || s.Resident() != 0 {
		t.Errorf("%d are parked, %d ready, %d unacknowledged, %d bytes in memory", q.Parked(), q.Ready(), q.Unacked(), s.Resident())
	}
	b := meter.New(1 * meter.Message)
	if next := q.Scan(1, true, &b, func(uint64, *command.Message) Step { return Stop }); next != 1 {
		t.Errorf("it stopped at %d", next)
	}
	b = meter.New(0 * meter.Message)
	if next := q.Scan(1, true, &b, func(uint64, *command.Message) Step { t.Error("a message without an allowance"); return Take }); next != 1 {
		t.Errorf("without an allowance it goes on at %d", next)
	}
	q.Delete()
	if len(p.live) != 0 {
		t.Errorf("%d records are left", len(p.live))
	}
}
