package statistics

import (
	"fmt"
	"net/url"
	"testing"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/management/request"
)

// A machine is a state machine that commands go into one by one.
type machine struct {
	t         testing.TB
	machine   *fsm.Machine
	index     uint64
	lastBatch uint64
}

func newMachine(t testing.TB) *machine {
	m := &machine{t: t, machine: fsm.New(nil)}
	m.apply(command.NewBatch(nil, 0, 0), &command.EpochOpen{Node: "id1", Name: "n1", Nonce: 1})
	m.must(&command.AccessInit{User: "guest", Algorithm: "none", VHost: "/"})
	return m
}

func (m *machine) View(f func(*fsm.Machine)) { f(m.machine) }

func (m *machine) apply(batch []byte, cmd command.Command) {
	m.index++
	batch = command.AppendToBatch(batch, cmd)
	command.Stamp(batch, 1000, min(m.index-1, 1))
	var out fsm.Output
	if err := m.machine.Apply(fsm.Meta{Index: m.index, Term: 1}, batch, &out); err != nil || len(out.Results) != 1 || out.Results[0].Err != nil {
		m.t.Fatalf("apply %T: %v %+v", cmd, err, out)
	}
}

func (m *machine) must(cmd command.Command) {
	m.lastBatch++
	m.apply(command.NewBatch(nil, 1, m.lastBatch), cmd)
}

// publish publishes n messages to a queue.
func (m *machine) publish(queue string, n int) {
	for range n {
		m.must(&command.Publish{VHost: []byte("/"), Key: []byte(queue), Properties: []byte{0, 0}, Body: []byte("x")})
	}
}

func TestHistoryTiers(t *testing.T) {
	h := newHistory(true)
	for at := int64(0); at <= 90_000_000; at += sampleStep {
		h.add(at, []uint64{uint64(at)})
	}
	for i, want := range []int{121, 61, 49, 49} {
		if n := len(h.tiers[i].at); n != want {
			t.Errorf("tier %d keeps %d samples, want %d", i, n, want)
		}
	}
	for at, want := range map[int64]int64{
		90_000_000: 90_000_000, 90_002_000: 90_000_000, 89_998_000: 89_998_000, 89_400_000: 89_400_000, // of the last ten minutes
		86_400_000: 86_400_000, 86_399_999: 86_399_999, // of the last hour
		61_200_000: 61_200_000, 10_000_000: 10_000_000, // of the last eight hours and of the last day
	} {
		if got := h.find(at); got == nil || int64(got[0]) != want {
			t.Errorf("at %d: %v, want %d", at, got, want)
		}
	}
	if got := h.find(3_000_000); got != nil {
		t.Errorf("before all: %v", got)
	}
}

func TestHistoryRates(t *testing.T) {
	h := newHistory(false)
	h.add(0, []uint64{100, 100})
	if h.rates(func(int) bool { return true }) != nil {
		t.Error("rates of one sample")
	}
	h.add(5000, []uint64{150, 50})
	if got := fmt.Sprint(h.rates(func(i int) bool { return i == 0 })); got != "[10 -10]" {
		t.Errorf("%s", got)
	}
	h.add(10000, []uint64{20, 50}) // the counter was reset
	if got := fmt.Sprint(h.rates(func(i int) bool { return i == 0 })); got != "[4 0]" {
		t.Errorf("%s", got)
	}
}

func TestParseRange(t *testing.T) {
	now := time.UnixMilli(100_500)
	for query, want := range map[string]string{
		"":                                     "<nil> <nil>",
		"lengths_age=60":                       "<nil> <nil>",
		"lengths_age=60&lengths_incr=5":        "&{95000 5000 13} <nil>",
		"lengths_age=3600&lengths_incr=60":     "&{60000 60000 61} <nil>",
		"lengths_age=x&lengths_incr=5":         "<nil> bad_request: lengths_age and lengths_incr must be numbers of seconds",
		"lengths_age=5&lengths_incr=0":         "<nil> bad_request: lengths_age and lengths_incr must be numbers of seconds",
		"lengths_age=999999999&lengths_incr=1": "<nil> bad_request: lengths_age and lengths_incr ask for more than 1000 samples",
	} {
		v, err := url.ParseQuery(query)
		if err != nil {
			t.Fatal(err)
		}
		r, err := parseRange(v, "lengths", now)
		if got := fmt.Sprint(r, " ", err); got != want {
			t.Errorf("%q: %s, want %s", query, got, want)
		}
	}
}

// TestAnswerOfAnotherVersion checks that a node which knows fewer series is added up as far as it
// goes.
func TestAnswerOfAnotherVersion(t *testing.T) {
	s := Cluster{
		all:  map[string]Answer{"a": {Now: []uint64{1, 2, 3}, Rates: []float64{1}}, "b": {}},
		past: Answer{Samples: [][]uint64{{1}, nil}},
	}
	if now, rate, at := s.value(0); now != 1 || rate != 1 || at(0) != 1 || at(1) != 0 || at(5) != 0 {
		t.Error(now, rate, at(0))
	}
	if now, rate, _ := s.value(seriesAll - 1); now != 0 || rate != 0 {
		t.Error(now, rate)
	}
}

// TestSurveyIsBounded checks how many objects are watched at a time, and that it ends.
func TestSurveyIsBounded(t *testing.T) {
	a := newMachine(t)
	const queues = maxWatched + 10
	for i := range queues {
		a.must(&command.QueueDeclare{VHost: "/", Name: fmt.Sprint("q", i), Durable: true})
	}
	s := New(nil)
	s.survey.take(a.View, 0)
	for i := range queues {
		stats := s.Queue(request.Entity{VHost: "/", Name: fmt.Sprint("q", i)}, &fsm.QueueStats{}, true)
		if watched := stats.past != nil; watched != (i < maxWatched) {
			t.Fatalf("queue %d is watched: %v", i, watched)
		}
	}
	s.survey.take(a.View, watchFor+1)
	if n := s.survey.queues.watched; n != 0 {
		t.Errorf("%d queues are still watched", n)
	}
	for _, o := range s.survey.queues.all {
		if o.history != nil {
			t.Fatal("a history is left")
		}
	}
}

// TestRank checks that the longest and the busiest queues have samples before a client asks.
func TestRank(t *testing.T) {
	a := newMachine(t)
	name := func(i int) string { return fmt.Sprintf("q%03d", i) }
	publish := func(from, to, n int) {
		for i := from; i < to; i++ {
			a.publish(name(i), n)
		}
	}
	for i := range 3 * maxRanked {
		a.must(&command.QueueDeclare{VHost: "/", Name: name(i), Durable: true})
	}
	s := New(nil)
	at := int64(watchFor)
	survey := func() {
		at += sampleStep
		s.survey.take(a.View, at)
	}
	kept := func(from, to int) (n int) {
		for i := from; i < to; i++ {
			if q := s.survey.queues.all[request.Entity{VHost: "/", Name: name(i)}]; q.history != nil {
				n++
			}
		}
		return n
	}
	want := func(what string, long, busy, others int) {
		t.Helper()
		got := []int{kept(0, maxRanked), kept(maxRanked, 2*maxRanked), kept(2*maxRanked, 3*maxRanked)}
		if fmt.Sprint(got) != fmt.Sprint([]int{long, busy, others}) || s.survey.queues.watched != long+busy+others {
			t.Errorf("%s: %v queues are kept, %d in all; want %d, %d, %d", what, got, s.survey.queues.watched, long, busy, others)
		}
	}
	survey()
	want("empty queues", 0, 0, 0)
	publish(0, maxRanked, 10)
	survey()
	want("long queues", maxRanked, 0, 0)
	for range 10 { // the traffic of long ago counts less and less
		for i := maxRanked; i < 2*maxRanked; i++ {
			a.publish(name(i), 4)
			a.must(&command.QueuePurge{VHost: "/", Name: name(i)})
		}
		survey()
	}
	want("busy queues", maxRanked, maxRanked, 0)
	publish(2*maxRanked, 3*maxRanked, 11) // longer, but not twice as long
	survey()
	want("about equal queues", maxRanked, maxRanked, 0)
	publish(2*maxRanked, 3*maxRanked, 30)
	survey()
	survey() // forgets the samples of queues that are no longer among the first
	want("longer queues", 0, maxRanked, maxRanked)
	if past := s.Queue(request.Entity{VHost: "/", Name: name(2 * maxRanked)}, &fsm.QueueStats{}, true).past; len(past.at) < 3 {
		t.Errorf("a client is told %d samples", len(past.at))
	}
}

// BenchmarkSurvey is what a sample of 10,000 queues costs.
func BenchmarkSurvey(b *testing.B) {
	br := newMachine(b)
	for i := range 10000 {
		br.must(&command.QueueDeclare{VHost: "/", Name: fmt.Sprint("queue", i), Durable: true})
	}
	s := New(nil)
	at := int64(0)
	b.ReportAllocs()
	for b.Loop() {
		at += sampleStep
		s.survey.take(br.View, at)
	}
	longest := time.Duration(0)
	s.survey.take(func(f func(*fsm.Machine)) {
		br.View(func(m *fsm.Machine) {
			began := time.Now()
			f(m)
			longest = max(longest, time.Since(began))
		})
	}, at+sampleStep)
	b.ReportMetric(float64(longest.Microseconds()), "µs-locked")
}

func TestUsage(t *testing.T) {
	var u usage
	for i, c := range []struct {
		consumers int
		ready     uint64
		happened  bool // since the survey before
		want      string
	}{
		{0, 0, true, "0.00 false 1"},  // seen for the first time
		{0, 0, false, "0.00 true 1"},  // nothing has happened since
		{1, 0, false, "1.00 false 3"}, // a consumer came
		{1, 9, true, "0.70 false 4"},  // messages wait
		{1, 9, true, "0.49 false 5"},
		{1, 0, false, "0.64 true 5"},
		{0, 0, false, "0.00 false 7"}, // it left
	} {
		now, before := queueCounts{readyGauge: c.ready}, queueCounts{readyGauge: c.ready}
		if c.happened {
			now[0]++
		}
		u.note(int64(i+1), c.consumers, &now, &before)
		since, idle := u.idleSince()
		if got := fmt.Sprintf("%.2f %v %d", u.capacity, idle, since.UnixMilli()); got != c.want {
			t.Errorf("survey %d: %s, want %s", i+1, got, c.want)
		}
	}
}

// TestClockSetBack: samples continue after a clock that was ahead is corrected.
func TestClockSetBack(t *testing.T) {
	h := newHistory(true)
	for i, at := range []int64{sampleStep, 1e12, 2 * sampleStep, 3 * sampleStep} {
		h.add(at, []uint64{uint64(i)})
	}
	if got := h.find(3 * sampleStep); len(got) != 1 || got[0] != 3 {
		t.Errorf("the newest sample is %v, want [3]", got)
	}
}
