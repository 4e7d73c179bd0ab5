package session

import (
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// fill reserves a cost until the vhost is refused.
func fill(l *Limits, vhost string, c Cost) (releases []func(), refusal string) {
	for {
		release, err := l.Reserve(vhost, c)
		if err != nil {
			return releases, err.Text
		}
		releases = append(releases, release)
	}
}

func TestSharesLeaveRoom(t *testing.T) {
	for setting, c := range map[string]Cost{"--memory-high-watermark": {Memory: 1 << 20}, "ulimit": {Sockets: 1}} {
		l := &Limits{Sockets: func() int { return 900 }}
		l.SetMemory(connectionPart * 900 << 20)
		first, refusal := fill(l, "a", c)
		second, _ := fill(l, "b", c)
		if len(first) != 800 || len(second) != 88 || !strings.Contains(refusal, setting) || l.Refused() != 2 {
			t.Errorf("%d and %d of 900, then %q", len(first), len(second), refusal)
		}
		for _, release := range append(first, second...) {
			release()
		}
		if l.shares.used != (Cost{}) || len(l.shares.byVHost) != 0 {
			t.Errorf("%+v is left", l.shares.used)
		}
	}
}

func TestChannelsAndConsumersUseTheShare(t *testing.T) {
	s := newSession(t)
	s.Limits.SetMemory(1)
	s.IdleMemory = minConnectionMemory*8/9 - 3*channelCost
	if err := s.openAccount("a"); err != nil {
		t.Fatal(err)
	}
	s.AddConsumers(channelCost / consumerCost)
	var open []*Channel
	for ch, err := s.OpenChannel(1); err == nil; ch, err = s.OpenChannel(uint16(len(open) + 1)) {
		open = append(open, ch)
	}
	if len(open) != 2 || s.MayConsume() == nil {
		t.Fatalf("%d channels, and a consumer gets %v", len(open), s.MayConsume())
	}
	open[0].End()
	if err := s.MayConsume(); err != nil {
		t.Error(err)
	}
	s.closeAccount()
	if used := s.Limits.shares.used; used != (Cost{}) {
		t.Errorf("%+v is left", used)
	}
}

func TestBusyVHostLeavesProcessors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits, done := newSession(t).Limits, make(chan struct{})
		work := func(vhost string, turns *atomic.Int64) *Session {
			s := newSession(t)
			s.Limits = limits
			if err := s.openAccount(vhost); err != nil {
				t.Fatal(err)
			}
			s.serving.Store(true)
			go s.Work(func() { turns.Add(1); <-done })
			return s
		}
		var busy, other, aborted atomic.Int64
		processors := int64(runtime.GOMAXPROCS(0))
		for range 3 * processors {
			work("busy", &busy)
		}
		work("other", &other)
		synctest.Wait()
		if busy.Load() != processors || other.Load() != 1 {
			t.Errorf("%d turns of the busy vhost, %d of the other", busy.Load(), other.Load())
		}
		s := work("busy", &aborted)
		synctest.Wait()
		s.Abort(506, "evicted")
		if synctest.Wait(); aborted.Load() != 1 {
			t.Error("an aborted session waits for its turn")
		}
		close(done)
		synctest.Wait()
		if busy.Load() != 3*processors {
			t.Errorf("%d turns in the end", busy.Load())
		}
	})
}

func TestConnectionsAndVHostsHaveOneBudget(t *testing.T) {
	const mib = 1 << 20
	l := new(Limits)
	l.SetMemory(1000 * mib)
	if got := l.VHostCapacity(100 * mib); got != 800*mib {
		t.Errorf("messages leave %d MiB", got/mib)
	}
	l.SetVHostMemory(630 * mib)
	if got := l.MessageRoom(); got/mib != 157 {
		t.Errorf("vhosts leave %d MiB for messages", got/mib)
	}
	if open, _ := fill(l, "a", Cost{Memory: mib}); len(open) != 240 {
		t.Errorf("vhosts leave %d MiB", len(open))
	}
	if got := l.VHostCapacity(100 * mib); got != 660*mib {
		t.Errorf("connections leave %d MiB", got/mib)
	}
	if l.SetMemory(1); l.VHostCapacity(0) != 0 {
		t.Error("a watermark that only raises the alarm is divided")
	}
}

type largeRules struct{ Rules }

func (largeRules) Memory() int64 { return minConnectionMemory }

func TestOwnRulesUseTheShare(t *testing.T) {
	s := newSession(t)
	s.Limits.SetMemory(1)
	s.Permissions.rules = largeRules{}
	if s.openAccount("a") == nil {
		t.Error("the connection was accepted")
	}
}
