package queue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/protocol/wire"
)

func newStream(s Settings) *Queue {
	q := NewStore(nil).NewQueue(1, command.QueueDeclare{Name: "s", Args: wire.Table{{Name: "x-queue-type", Value: "stream"}}})
	q.SetSettings(s)
	return q
}

// TestStreamFilter compares what consumers with filters read with a search through all messages.
func TestStreamFilter(t *testing.T) {
	s := DefaultSettings()
	s.SegmentBytes = 500
	q := newStream(s)
	type one struct {
		value string
		at    int64
	}
	var all []one
	for i := range 3000 {
		o := one{at: int64(i / 3)}
		p := wire.Properties{}
		if i%7 != 0 {
			o.value = fmt.Sprint(i / 100 % 20)
			if i > 2500 { // more values than a run remembers
				o.value = fmt.Sprint(i)
			}
			p.Present, p.Headers = wire.FlagHeaders, wire.Table{{Name: FilterHeader, Value: o.value}}
		}
		all = append(all, o)
		q.store.SetNow(o.at)
		q.Push(&command.Message{Properties: wire.AppendProperties(nil, &p)}, None)
	}
	if len(q.stream.runs) < 100 {
		t.Fatalf("only %d runs", len(q.stream.runs))
	}
	for _, want := range []StreamQuery{
		{}, {From: 1234}, {Since: 500}, {Since: 5000}, {Values: []string{"3"}}, {Values: []string{"19", "3"}, Unfiltered: true},
		{Values: []string{"2700"}, Since: 100}, {Values: []string{"none"}}, {Values: []string{"none"}, Unfiltered: true, From: 2000},
	} {
		var expect, got []uint64
		for i, o := range all {
			wanted := len(want.Values) == 0 || o.value == "" && want.Unfiltered || o.value != "" && slices.Contains(want.Values, o.value)
			if wanted && uint64(i) >= want.From && o.at >= want.Since {
				expect = append(expect, uint64(i))
			}
		}
		place, reads := want, 0
		if want.From == 0 {
			place.Bytes = 1 << 20 // else each read returns one message
		}
		for part := q.ReadStream(place); part != nil; part = q.ReadStream(place) {
			found, next, err := part.Read()
			if err != nil || next <= place.From && place.From > 0 {
				t.Fatalf("%+v: continues at %d: %v", place, next, err)
			}
			for _, m := range found {
				got = append(got, m.Offset)
			}
			place.From = next
			reads++
		}
		if !slices.Equal(got, expect) {
			t.Errorf("%+v: got %d messages and not %d", want, len(got), len(expect))
		}
		if len(want.Values) == 1 && !want.Unfiltered && reads > 50 {
			t.Errorf("%+v: read %d of %d runs", want, reads, len(q.stream.runs))
		}
	}
}

// TestStreamRetentionHasItsPrice checks that one entry does not drop all runs of a large stream.
func TestStreamRetentionHasItsPrice(t *testing.T) {
	s := DefaultSettings()
	s.SegmentBytes = 1
	q := newStream(s)
	for range 1000 {
		q.Push(&command.Message{Body: make([]byte, 200)}, None)
	}
	s.MaxBytes = 1
	q.SetSettings(s)
	for entries := 1; ; entries++ {
		before := q.Ready()
		b := meter.New(100 * meter.Message)
		q.Act(&b)
		if dropped := before - q.Ready(); dropped > 100 {
			t.Fatalf("one entry dropped %d runs", dropped)
		}
		if _, due := q.Due(); !due {
			if q.Ready() != 1 || entries != 10 {
				t.Errorf("%d messages are left after %d entries", q.Ready(), entries)
			}
			return
		}
	}
}

// TestStreamKeepsItsLimit sets limits on streams that have grown without one. They may keep a
// sixteenth more, and never less.
func TestStreamKeepsItsLimit(t *testing.T) {
	for _, c := range []struct{ count, body int }{{100, 1000}, {20_000, 1}, {3000, 10_000}, {7, 2 << 20}} {
		for _, percent := range []uint64{95, 50, 10} {
			q := newStream(DefaultSettings())
			push := func() { q.Push(&command.Message{Body: make([]byte, c.body)}, None) }
			for range c.count {
				push()
			}
			whole := q.stream.size
			one := whole / uint64(c.count)
			s := DefaultSettings()
			s.MaxBytes = int64(whole * percent / 100)
			q.SetSettings(s)
			for range 10 {
				b := meter.New(10_000 * meter.Message)
				q.Act(&b)
				least, most := uint64(s.MaxBytes), uint64(s.MaxBytes)+whole/runsInStream+one
				if size := q.stream.size; size < least || size > most {
					t.Fatalf("%d of %d bytes with a limit of %d%%: %d are left, and not %d to %d", c.count, c.body, percent, size, least, most)
				}
				push()
			}
		}
	}
}

// TestTinySegments checks that a tiny segment size does not give each message a run of its own.
func TestTinySegments(t *testing.T) {
	s := DefaultSettings()
	s.SegmentBytes = 100
	q := newStream(s)
	m := &command.Message{Properties: []byte{0, 0}, Body: make([]byte, 128)}
	for range 200_000 {
		q.Push(m, None)
	}
	if n := len(q.stream.runs); n > 10*finestRuns {
		t.Errorf("the stream has %d runs", n)
	}
}

// TestLongFilterValue wants a long value to be hashed once, not for each run, because the machine
// waits for ReadStream. Hashing for each run is about 1,000 times slower.
func TestLongFilterValue(t *testing.T) {
	s := DefaultSettings()
	s.SegmentBytes = 1
	q := newStream(s)
	for range 1000 {
		q.Push(&command.Message{Properties: []byte{0, 0}, Body: make([]byte, minRun)}, None)
	}
	fastest := func(f func()) time.Duration {
		best := time.Hour
		for range 20 {
			began := time.Now()
			f()
			best = min(best, time.Since(began))
		}
		return best
	}
	want := StreamQuery{Values: []string{strings.Repeat("x", 60_000)}}
	once := fastest(func() { q.ReadStream(StreamQuery{Values: want.Values, From: 998}) })
	if all := fastest(func() { q.ReadStream(want) }); all > 50*once {
		t.Errorf("skipping %d runs takes %v, and one run %v", len(q.stream.runs), all, once)
	}
}
