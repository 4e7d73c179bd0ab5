package mqtt

import (
	"slices"
	"testing"
	"time"

	"warren/fsm"
)

// TestLoads checks that an average is the same with and without samples in between, and that
// subscribers share a sample.
func TestLoads(t *testing.T) {
	for _, step := range []time.Duration{10 * time.Second, 5 * time.Minute} {
		reads := 0
		s := &Statistics{Memory: func() int64 { return 0 }, Read: func(string) fsm.MQTTStatistics { reads++; return fsm.MQTTStatistics{} }}
		v := s.of("/")
		start := v.last.at
		for at := step; at <= 5*time.Minute; at += step {
			v.totals[publishesReceived].Add(uint64(step.Seconds()))
			s.sample("/", v, start.Add(at), step)
			s.sample("/", v, start.Add(at+step/2), step)
		}
		if want := int(5 * time.Minute / step); reads != want {
			t.Errorf("%d reads of the replica, want %d", reads, want)
		}
		for period, want := range map[string]string{"1min": "59.60", "5min": "37.93", "15min": "17.01"} {
			i := slices.IndexFunc(v.last.values, func(v statistic) bool { return string(v.topic) == "$SYS/broker/load/publish/received/"+period })
			if got := string(v.last.values[i].value); got != want {
				t.Errorf("a message each second, sampled every %s: %s is %s, want %s", step, period, got, want)
			}
		}
		if s.Forget(func(string) bool { return true }); s.of("/") == v {
			t.Error("a new vhost has the statistics of a deleted one")
		}
	}
}
