package shovel

import (
	"fmt"
	"net"
	"sync"
	"time"
)

const (
	// defaultBudget is the budget of a shovel that runs alone, in bytes. It fits maxMessage.
	defaultBudget = 1 << 30
	// maxReadAhead is how many bytes of messages one shovel holds, unless a single one is larger.
	maxReadAhead = 32 << 20
	// expectedCost is reserved for a message of unknown size: one of 16 MiB.
	expectedCost = 21 << 20
	// expectFor is how long that reservation lasts if no message arrives.
	expectFor = 5 * time.Second
)

// messageCost returns the memory that the client library needs for a message, in bytes. It grows
// the body step by step, and parses the headers into maps.
func messageCost(header int, body int64) int64 { return 512 + 16*int64(header) + body + body/4 }

// A Budget limits the bytes of the messages that shovels have received and not yet published. A
// shovel that finds no room stops reading from its source.
//
// The shovels of a vhost may use twice as much as they leave free, so they cannot starve those of
// other vhosts. Beyond a third of the budget each holds only one message, so a blocked shovel leaves
// room for the others of its vhost.
//
// A quarter of the memory of a vhost's connections counts against its share, because the node has
// no room for both in full: it copies each message again when a shovel publishes it. One message
// always fits.
type Budget struct {
	limit       func() int64
	connections func(vhost string) int64

	mu      sync.Mutex
	used    int64
	byVHost map[string]int64
	freed   chan struct{} // closed when bytes are released; nil while no shovel waits
}

// NewBudget returns a budget of as many bytes as limit returns; 0: the default. connections returns
// the memory of a vhost's connections, and may be nil.
func NewBudget(limit func() int64, connections func(vhost string) int64) *Budget {
	return &Budget{limit: limit, connections: connections, byVHost: make(map[string]int64)}
}

func (b *Budget) bytes() int64 {
	if n := b.limit(); n > 0 {
		return n
	}
	return defaultBudget
}

// largest returns the cost of the largest message that can fit.
func (b *Budget) largest() int64 { return b.bytes() * 2 / 3 }

// add counts bytes, or, below 0, releases them. The caller holds the lock.
func (b *Budget) add(vhost string, bytes int64) {
	b.used += bytes
	if b.byVHost[vhost] += bytes; b.byVHost[vhost] == 0 {
		delete(b.byVHost, vhost)
	}
	if bytes < 0 && b.freed != nil {
		close(b.freed)
		b.freed = nil
	}
}

// A holding is the part of a Budget that one connection to a source uses. The Budget's lock guards
// its fields.
type holding struct {
	budget *Budget
	vhost  string
	closed chan struct{}

	costs    []int64 // of the messages, oldest first
	bytes    int64   // their sum
	expected int64   // see expect
}

func (b *Budget) newHolding(vhost string) *holding {
	return &holding{budget: b, vhost: vhost, closed: make(chan struct{})}
}

// expect waits for room for a large message, and reserves it until the first message arrives. A
// shovel that consumed without room would make the source hold the message for it.
func (h *holding) expect() error {
	cost := min(expectedCost, h.budget.largest())
	if _, err := h.await(cost, func() { h.expected = cost }); err != nil {
		return err
	}
	time.AfterFunc(expectFor, func() {
		h.budget.mu.Lock()
		defer h.budget.mu.Unlock()
		h.budget.add(h.vhost, -h.expected)
		h.expected = 0
	})
	return nil
}

// acquire waits for room for a message, and counts it. It reports whether it had to wait.
func (h *holding) acquire(cost int64) (waited bool, err error) {
	if largest := h.budget.largest(); cost > largest {
		return false, fmt.Errorf("a message needs %d MiB, and the shovels of a vhost may hold %d MiB: raise --memory-high-watermark", cost>>20, largest>>20)
	}
	return h.await(cost, func() { h.costs, h.bytes = append(h.costs, cost), h.bytes+cost })
}

// await waits until a cost fits in place of what is expected. Then it counts the cost and calls
// granted under the lock.
func (h *holding) await(cost int64, granted func()) (waited bool, err error) {
	for b := h.budget; ; waited = true {
		b.mu.Lock()
		if h.isClosed() {
			b.mu.Unlock()
			return waited, net.ErrClosed
		}
		if h.fits(cost) {
			b.add(h.vhost, cost-h.expected)
			h.expected = 0
			granted()
			b.mu.Unlock()
			return waited, nil
		}
		if b.freed == nil {
			b.freed = make(chan struct{})
		}
		freed := b.freed
		b.mu.Unlock()
		select {
		case <-freed:
		case <-h.closed:
		}
	}
}

func (h *holding) fits(cost int64) bool {
	b, more := h.budget, cost-h.expected
	own, limit := b.byVHost[h.vhost]+more, b.bytes()
	if h.bytes > 0 && (h.bytes+cost > maxReadAhead || own > limit/3) {
		return false
	}
	if more <= 0 {
		return true
	}
	if own > cost && b.connections != nil && own+b.connections(h.vhost)/4 > b.largest() {
		return false
	}
	return own <= 2*(limit-b.used-more)
}

// release stops counting the oldest message.
func (h *holding) release() {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	if len(h.costs) > 0 {
		h.budget.add(h.vhost, -h.costs[0])
		h.costs, h.bytes = h.costs[1:], h.bytes-h.costs[0]
	}
}

func (h *holding) isClosed() bool {
	select {
	case <-h.closed:
		return true
	default:
		return false
	}
}

// close ends all waiting. The messages count until releaseAll, because one may still be on its way
// to a blocked destination.
func (h *holding) close() {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	if !h.isClosed() {
		close(h.closed)
	}
}

func (h *holding) releaseAll() {
	h.budget.mu.Lock()
	defer h.budget.mu.Unlock()
	h.budget.add(h.vhost, -h.bytes-h.expected)
	h.costs, h.bytes, h.expected = nil, 0, 0
}
