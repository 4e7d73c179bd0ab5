package liveness

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

const every = 50 * time.Millisecond

// judged runs a test in a bubble, with a judge whose clock moves.
func judged(t *testing.T, test func(t *testing.T, j *Judge)) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		j := New(every)
		go j.Run(ctx, time.NewTicker(every).C)
		test(t, j)
	})
}

func wantGone(t *testing.T, j *Judge, number uint64, gone bool, why string) {
	t.Helper()
	if got := j.IsGone("a", number); got != gone {
		t.Errorf("%s: gone is %v", why, got)
	}
}

// TestGone: a process is gone when its address refuses and all connections that it opened have
// ended.
func TestGone(t *testing.T) {
	judged(t, func(t *testing.T, j *Judge) {
		j.Answered("a", 1, Unsaid)
		first, second := j.Opened("a", 1), j.Opened("a", 1)
		wantGone(t, j, 1, false, "it answers")
		j.Refused("a", 7)
		wantGone(t, j, 1, false, "a firewall refuses connections to it, and its own are open")
		first.Ended()
		wantGone(t, j, 1, false, "one of its connections is open")
		second.Ended()
		wantGone(t, j, 1, true, "nothing is left of it")
		select {
		case <-j.Gone():
		default:
			t.Error("nobody was woken")
		}
		time.Sleep(10 * every)
		if v := j.View("a"); !v.Gone || v.For < 8*every || v.LogEnd != 7 {
			t.Errorf("%+v", v)
		}
		j.Failed("a")
		wantGone(t, j, 1, false, "the last attempt to connect says nothing")
	})
}

// TestReturned: a judgement about one process does not touch the next one of the same node.
func TestReturned(t *testing.T) {
	judged(t, func(t *testing.T, j *Judge) {
		old := j.Opened("a", 1)
		j.Refused("a", 7)
		back := j.Opened("a", 2)
		wantGone(t, j, 1, true, "a later process runs")
		wantGone(t, j, 2, false, "it has just connected")
		old.Ended()
		wantGone(t, j, 2, false, "a connection of the former process ended late")
		j.Answered("a", 1, Leads)
		if v := j.View("a"); v.Process != 2 || v.Led != 0 {
			t.Errorf("a late word of the former process counts: %+v", v)
		}
		back.Ended()
		wantGone(t, j, 2, false, "its address has not refused")
	})
}

// TestSilence: each direction has a silence of its own, and a process that did not run itself hears
// none.
func TestSilence(t *testing.T) {
	judged(t, func(t *testing.T, j *Judge) {
		link := j.Opened("a", 1)
		time.Sleep(20*every + every/2)
		link.Heard()
		if v := j.View("a"); v.Unheard != 0 || v.Unanswered < 19*every || v.Unanswered > 21*every {
			t.Errorf("%+v", v)
		}
	})
}

// TestStoodStill: time in which this process did not run is no silence of others.
func TestStoodStill(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j, tick := New(every), make(chan time.Time)
		go j.Run(t.Context(), tick)
		j.Opened("a", 1)
		for _, gap := range []time.Duration{every, time.Hour} {
			time.Sleep(gap)
			tick <- time.Now()
		}
		time.Sleep(every / 2)
		if v := j.View("a"); v.Unanswered != 3*every+every/2 {
			t.Errorf("%v of silence", v.Unanswered)
		}
	})
}

// TestSpeaking: a process speaks while something comes on a connection that it opened.
func TestSpeaking(t *testing.T) {
	judged(t, func(t *testing.T, j *Judge) {
		want := func(number uint64, why string) {
			t.Helper()
			if got := j.Speaking("a"); got != number {
				t.Errorf("%s: process %d speaks", why, got)
			}
		}
		want(0, "none is known")
		link := j.Opened("a", 2)
		want(2, "it has connected")
		time.Sleep(2 * time.Second)
		want(0, "it is silent")
		link.Heard()
		want(2, "it spoke again")
		link.Ended()
		want(0, "its connection has ended")
	})
}
