package session

import (
	"math"

	"warren/fsm/command"
)

const (
	// maxWindow is how many deliveries a consumer may be sent ahead of what it has read, if its
	// prefetch is large or has no limit.
	maxWindow = 2048
	// firstWindow is the window until the consumer reads. A smaller prefetch needs no limit on the
	// number of deliveries.
	firstWindow = 32
	// maxWindowBytes and minWindowBytes bound the bytes of a window. They are fewer if the node has
	// many consumers.
	maxWindowBytes, minWindowBytes = 16 << 20, 64 << 10
	firstWindowBytes               = 1 << 20
)

// A Window bounds the deliveries on their way to one consumer, in number and in bytes. The machine
// delivers up to limits that count from the consumer's start; the session raises them as it writes
// to the client (see command.Credit).
type Window struct {
	Limit, ByteLimit uint64
	Delivered        uint64 // messages so far

	bytes uint64 // delivered so far, as the machine counts them
}

// NewWindow returns the window of a consumer. prefetch 0 means no limit.
func (s *Session) NewWindow(prefetch uint32) Window {
	w := Window{Limit: math.MaxUint64, ByteLimit: s.windowBytes(0)}
	if prefetch == 0 || prefetch > firstWindow {
		w.Limit = firstWindow
	}
	return w
}

// Exceeds reports whether a delivery is large and beyond the window. The protocol then sends no
// credit until it has written the message, so that the machine counts it for as long as the node
// holds it. Call Exceeds before Deliver.
func (w *Window) Exceeds(n *Notice) bool {
	return n.ConsumerBytes > w.ByteLimit && n.Message.Size() > command.LargeMessage
}

// Deliver counts a delivery. It reports whether half of the window is used, and the limits were
// raised.
func (s *Session) Deliver(w *Window, n *Notice) (raised bool) {
	w.Delivered++
	w.bytes = max(w.bytes, n.ConsumerBytes)
	size := s.windowBytes(w.bytes)
	if w.Limit > w.Delivered+maxWindow/2 && w.ByteLimit > w.bytes+size/2 {
		return false
	}
	w.raise(size)
	return true
}

// Restore takes the machine's numbers after a snapshot. It reports whether the window's limits are
// above the machine's.
func (s *Session) Restore(w *Window, c *command.ConsumerState) (raised bool) {
	w.Delivered, w.bytes = max(w.Delivered, c.Delivered), max(w.bytes, c.Bytes)
	w.raise(s.windowBytes(w.bytes))
	return w.Limit > c.Limit || w.ByteLimit > c.ByteLimit
}

func (w *Window) raise(size uint64) {
	w.Limit, w.ByteLimit = max(w.Limit, w.Delivered+maxWindow), max(w.ByteLimit, w.bytes+size)
}

// windowBytes returns how many bytes may be on their way to a consumer that has received so many.
// The window grows as the consumer proves that it reads.
func (s *Session) windowBytes(received uint64) uint64 {
	return min(s.windowShare(), max(received, firstWindowBytes))
}

// windowShare returns a consumer's share of the bytes of all windows. The many consumers of one
// vhost do not narrow the windows of another.
func (s *Session) windowShare() uint64 {
	budget, consumers := s.Limits.Bytes(), s.Tally.consumers.Load()
	if budget == 0 || consumers*maxWindowBytes <= budget {
		return maxWindowBytes
	}
	if own := s.account.share; own != nil {
		consumers = min(consumers, own.consumers.Load()*s.Limits.shares.vhosts.Load())
	}
	return uint64(min(maxWindowBytes, max(minWindowBytes, budget/max(consumers, 1))))
}
