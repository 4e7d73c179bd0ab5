// Package pulse lets the periodic work of a node happen at the same moments. For an idle node,
// waking up costs more than the work: a clock for each task more than doubles its CPU time.
package pulse

import (
	"context"
	"slices"
	"sync"
	"time"
)

// Pulse is a clock that moves in steps. All methods may be called from any goroutine.
type Pulse struct {
	step time.Duration

	mu      sync.Mutex
	count   int
	tickers []*Ticker
}

// Ticker is a time.Ticker that ticks together with the others of its Pulse.
type Ticker struct {
	C <-chan time.Time

	c     chan time.Time
	p     *Pulse
	every int // steps
}

// New returns a pulse that beats while Run runs.
func New(step time.Duration) *Pulse { return &Pulse{step: step} }

// Until returns the time until the wall clock next shows a multiple of period. A pulse beats at such
// moments, so timers without access to it can share its wake-ups, as can other nodes on the machine.
func Until(period time.Duration) time.Duration {
	now := time.Now()
	return now.Truncate(period).Add(period).Sub(now)
}

// Run beats until ctx ends.
func (p *Pulse) Run(ctx context.Context) {
	Pause(ctx, Until(p.step))
	tick := time.NewTicker(p.step)
	defer tick.Stop()
	for {
		select {
		case now := <-tick.C:
			p.beat(now)
		case <-ctx.Done():
			return
		}
	}
}

func (p *Pulse) beat(now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	for _, t := range p.tickers {
		if p.count%t.every == 0 {
			select {
			case t.c <- now:
			default: // it has not taken the last one
			}
		}
	}
}

// Every returns a ticker with a period of d, rounded to whole steps. The shortest is one step.
func (p *Pulse) Every(d time.Duration) *Ticker {
	c := make(chan time.Time, 1)
	t := &Ticker{C: c, c: c, p: p, every: max(1, int((d+p.step/2)/p.step))}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.tickers = append(p.tickers, t)
	return t
}

// Stop ends the ticker. It does not close C.
func (t *Ticker) Stop() {
	t.p.mu.Lock()
	defer t.p.mu.Unlock()
	t.p.tickers = slices.DeleteFunc(t.p.tickers, func(o *Ticker) bool { return o == t })
}

// Pause waits for a time, or until ctx ends. It is for work that is not periodic.
func Pause(ctx context.Context, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
