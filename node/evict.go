package node

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync/atomic"
	"time"

	"warren/node/session"
)

// scarceMemory is the part of the watermark above which live memory is scarce.
const scarceMemory = 0.6

// limitSessions derives what connections may use from the memory watermark.
func (n *Node) limitSessions(watermark int64) {
	n.limits.SetMemory(watermark)
	n.limits.SetBytes(n.cfg.kept(watermark))
}

// A holder is a session with the bytes that it holds.
type holder struct {
	*session.Session
	bytes int64
}

// heaviestVHost returns the sessions of the vhost that holds the most bytes, the largest first, and
// the bytes of all vhosts.
func (n *Node) heaviestVHost(held func(*session.Session) int64) (holders []holder, total int64) {
	byVHost, sums := make(map[string][]holder), make(map[string]int64)
	var highest int64
	for _, s := range n.sessions.All() {
		bytes := held(s)
		if bytes == 0 {
			continue
		}
		vhost, _ := s.Place()
		byVHost[vhost] = append(byVHost[vhost], holder{s, bytes})
		total += bytes
		if sums[vhost] += bytes; sums[vhost] > highest {
			holders, highest = byVHost[vhost], sums[vhost]
		}
	}
	slices.SortFunc(holders, func(a, b holder) int { return cmp.Compare(b.bytes, a.bytes) })
	return holders, total
}

// evictOldest closes a connection because all connections together hold too much unfinished data.
// It picks the one with the oldest data in the vhost that holds the most, and a small one only if
// that vhost has no other. Each frame that adds data calls it, until the connection has closed.
func (n *Node) evictOldest() {
	if !n.evicting.TryLock() {
		return
	}
	defer n.evicting.Unlock()
	holders, _ := n.heaviestVHost(func(s *session.Session) int64 {
		bytes, _, _ := s.Held()
		return bytes
	})
	var victim *session.Session
	var oldest time.Time
	for _, h := range holders {
		if _, since, ok := h.Held(); victim == nil || ok && since.Before(oldest) {
			victim, oldest = h.Session, since
		}
	}
	if victim == nil {
		return
	}
	victim.Close(resourceError, fmt.Sprintf("unfinished messages, open transactions and unread replies of all connections hold more than %d bytes on this node, "+
		"and this connection has the oldest in its vhost", n.limits.Bytes()))
}

// evictionTime is about how long an evicted connection takes to end.
const evictionTime = 100 * time.Millisecond

// watchBuffers closes connections whose buffers and unread deliveries fill the memory, before they
// raise the alarm for all vhosts. The live heap decides whether to act, because connections share
// messages: a broadcast to many slow consumers counts much and needs little.
func (n *Node) watchBuffers(ctx context.Context) {
	tick := n.pulse.Every(0)
	defer tick.Stop()
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	var collecting atomic.Bool
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		metrics.Read(live)
		scarce := int64(scarceMemory * float64(n.limits.Memory()))
		excess := int64(live[0].Value.Uint64()) - scarce
		// During a collection, the measurement includes connections that have ended. Wait for the
		// next one, unless deliveries would meanwhile raise the alarm.
		if scarce <= 0 || excess <= 0 || collecting.Load() && excess < scarce/8 {
			continue
		}
		if n.evictBuffers(excess+scarce/4) && !collecting.Swap(true) {
			go func() {
				defer collecting.Store(false)
				time.Sleep(evictionTime)
				runtime.GC()
			}()
		}
	}
}

// evictBuffers closes the largest connections of the heaviest vhost until it has freed bytes, or
// all buffers fit half of session.Limits.Bytes. It reports whether it closed any.
func (n *Node) evictBuffers(bytes int64) (closed bool) {
	holders, total := n.heaviestVHost(func(s *session.Session) int64 {
		if held := s.Buffered(); held >= minBuffered {
			return held
		}
		return 0
	})
	bytes = min(bytes, total-n.limits.Bytes()/2)
	for _, h := range holders {
		if bytes <= 0 {
			break
		}
		bytes -= h.bytes
		closed = true
		n.aborted.Add(1)
		text := fmt.Sprintf("memory is low, and this connection holds %d bytes of unread deliveries and buffers: "+
			"read faster, use fewer connections, or raise --memory-high-watermark", h.bytes)
		h.Logger.Warn("connection evicted", "reason", text)
		h.Abort(resourceError, text)
	}
	return closed
}

// minBuffered is how many bytes a connection must buffer to be evicted.
const minBuffered = 16 << 10
