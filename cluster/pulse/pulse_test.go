package pulse

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// Tickers of one pulse tick at the same moments, each at its own period. Ticks that are not
// received are dropped.
func TestTogether(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		p := New(100 * time.Millisecond)
		time.Sleep(30 * time.Millisecond)
		go p.Run(ctx)
		short, long, late := p.Every(0), p.Every(290*time.Millisecond), p.Every(time.Second)
		defer short.Stop()
		defer late.Stop()
		begin := time.Now().Add(70 * time.Millisecond) // the wall clock's next multiple of the step
		for i := 1; i <= 6; i++ {
			if at := (<-short.C).Sub(begin); at != time.Duration(i)*100*time.Millisecond {
				t.Errorf("tick %d after %v", i, at)
			}
			if i%3 == 0 {
				if at := (<-long.C).Sub(begin); at != time.Duration(i)*100*time.Millisecond {
					t.Errorf("the slower one ticked after %v", at)
				}
			}
		}
		long.Stop()
		time.Sleep(2 * time.Second)
		if n := len(late.C); n != 1 {
			t.Errorf("%d ticks wait", n)
		}
		if n := len(long.C); n != 0 {
			t.Error("a stopped ticker ticks")
		}
	})
}
