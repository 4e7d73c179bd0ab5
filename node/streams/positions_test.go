package streams

import (
	"math"
	"testing"
	"time"
)

func TestReplayHidesNoStalledReader(t *testing.T) {
	s, start := New(newStream(t)), time.Now()
	replay, _ := s.Open("/", "s", "replay", Start{place: atFirst}, func() {})
	stalled, _ := s.Open("/", "s", "stalled", Start{place: atOffset, offset: 90}, func() {})
	expect := func(after time.Duration, lowest, lowestStalled uint64) {
		t.Helper()
		if got := s.SampleSlowest(start.Add(after)); len(got) != 1 || got[0].Position != lowest || got[0].Stalled != lowestStalled {
			t.Errorf("after %v: %+v, want the positions %d and %d", after, got, lowest, lowestStalled)
		}
	}
	advance := func(r *Reader) {
		t.Helper()
		if m, _, err := r.Next(); m == nil {
			t.Fatalf("no message: %v", err)
		}
	}
	expect(0, 0, math.MaxUint64)
	expect(time.Minute, 0, math.MaxUint64)
	advance(replay)
	expect(trendWindow, 1, 90)
	advance(replay)
	advance(stalled)
	expect(2*trendWindow, 2, math.MaxUint64)
}
