package request

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	maxWait    = 15 * time.Second // for capacity of a limiter
	maxWaiting = 256              // requests of one client at one limiter
)

// A limiter shares a capacity among clients. No client holds more than its share. When capacity
// becomes free, the waiting client that holds least goes first.
type limiter struct {
	unit            string // for refusals
	capacity, share int

	mu       sync.Mutex
	used     int
	clients  map[string]*usage // of clients that hold or wait
	arrivals uint64
}

type usage struct {
	used    int
	waiting []*waiter // the oldest first
}

type waiter struct {
	amount  int
	arrival uint64
	granted chan struct{}
}

func newLimiter(unit string, capacity, share int) *limiter {
	return &limiter{unit: unit, capacity: capacity, share: share, clients: make(map[string]*usage)}
}

// acquire waits for an amount, which must not exceed the share. It fails with 429 if the client's
// own requests are in the way, and with 503 if those of others are. A request that adds to
// what it holds goes before the client's others, which may be waiting for it to end.
func (l *limiter) acquire(ctx context.Context, client string, amount int, adds bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.clients[client]
	if a == nil {
		a = new(usage)
		l.clients[client] = a
	}
	l.arrivals++
	w := &waiter{amount, l.arrivals, make(chan struct{})}
	if adds {
		a.waiting = slices.Insert(a.waiting, 0, w)
	} else {
		a.waiting = append(a.waiting, w)
	}
	l.grant()
	if len(a.waiting) <= maxWaiting && slices.Contains(a.waiting, w) {
		l.mu.Unlock()
		select {
		case <-w.granted:
		case <-ctx.Done():
		case <-time.After(maxWait):
		}
		l.mu.Lock()
	}
	i := slices.Index(a.waiting, w)
	if i < 0 {
		return nil
	}
	a.waiting = slices.Delete(a.waiting, i, i+1)
	own := a.used+amount > l.share
	l.grant()
	if own {
		return &Failure{http.StatusTooManyRequests, "too_many_requests",
			fmt.Sprintf("%s has reached its limit of %d %s: retry later", client, l.share, l.unit)}
	}
	return Unavailable(fmt.Sprintf("the node has reached its limit of %d %s: retry later", l.capacity, l.unit))
}

func (l *limiter) release(client string, amount int) {
	if amount == 0 {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.used -= amount
	l.clients[client].used -= amount
	l.grant()
}

// grant serves waiters while there is capacity, and forgets idle clients.
func (l *limiter) grant() {
	for {
		var next *usage
		for client, a := range l.clients {
			switch {
			case len(a.waiting) == 0 && a.used == 0:
				delete(l.clients, client)
			case len(a.waiting) == 0 || a.used+a.waiting[0].amount > l.share:
			case next == nil || a.used < next.used || a.used == next.used && a.waiting[0].arrival < next.waiting[0].arrival:
				next = a
			}
		}
		if next == nil || l.used+next.waiting[0].amount > l.capacity {
			return
		}
		w := next.waiting[0]
		next.waiting = slices.Delete(next.waiting, 0, 1)
		next.used += w.amount
		l.used += w.amount
		close(w.granted)
	}
}
