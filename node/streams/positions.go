package streams

import (
	"math"
	"time"

	"warren/fsm"
	"warren/node/status"
)

// updatePosition publishes the offset of the next message to deliver. It passes the messages that a
// filter has skipped.
func (r *Reader) updatePosition() {
	if len(r.held) > 0 {
		r.position.Store(r.held[0].Offset)
	} else {
		r.position.Store(r.next.From)
	}
}

// Positions returns how far consumers of this node have read. Unknown ones are missing.
func (s *Streams) Positions(q status.PositionQuery) status.Positions {
	p := status.Positions{Readers: make(map[string]uint64), Slowest: make(map[uint64]uint64)}
	if len(q.Streams) > 0 {
		all := make(map[uint64]uint64)
		for _, r := range s.Slowest() {
			all[r.ID] = r.Position
		}
		for _, id := range q.Streams {
			if position, ok := all[id]; ok {
				p.Slowest[id] = position
			}
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range q.Readers {
		if r := s.byID[id]; r != nil {
			p.Readers[id] = r.position.Load()
		}
	}
	return p
}

// Slowest returns the lowest position in each stream that has consumers on this node.
func (s *Streams) Slowest() []status.SlowestReader {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := make([]status.SlowestReader, 0, len(s.readers))
	for q, readers := range s.readers {
		slowest := status.SlowestReader{VHost: q.vhost, Stream: q.name, Position: math.MaxUint64}
		for r := range readers {
			// Readers of a deleted stream of the same name, with a lower id, are about to close.
			if at := r.position.Load(); r.stream > slowest.ID || r.stream == slowest.ID && at < slowest.Position {
				slowest.ID, slowest.Position = r.stream, at
			}
		}
		all = append(all, slowest)
	}
	return all
}

// trendWindow is the shortest time over which a reader's lag is compared.
const trendWindow = 5 * time.Minute

// A trend tells a reader that catches up from one that does not.
type trend struct {
	at      time.Time // of the last sample
	lag     uint64    // in messages, including those that retention has removed
	stalled bool      // the lag did not shrink between the last two samples
}

func (t *trend) sample(lag uint64, now time.Time) {
	if t.at.IsZero() || now.Sub(t.at) >= trendWindow {
		*t = trend{at: now, lag: lag, stalled: !t.at.IsZero() && lag >= t.lag}
	}
}

// SampleSlowest is Slowest with the positions of stalled readers. Only its calls sample the lags.
func (s *Streams) SampleSlowest(now time.Time) []status.SlowestReader {
	all := s.Slowest()
	for i := range all {
		slowest := &all[i]
		var info fsm.StreamInfo
		s.view(func(m *fsm.Machine) { info, _ = m.Stream(slowest.VHost, slowest.Stream) })
		slowest.Stalled = math.MaxUint64
		s.mu.Lock()
		for r := range s.readers[queue{slowest.VHost, slowest.Stream}] {
			if r.stream != info.ID {
				continue
			}
			at := r.position.Load()
			if r.trend.sample(info.Next-min(at, info.Next), now); r.trend.stalled {
				slowest.Stalled = min(slowest.Stalled, at)
			}
		}
		s.mu.Unlock()
	}
	return all
}
