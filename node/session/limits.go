package session

import "sync/atomic"

// Limits are what the connections of a node share. The zero value limits nothing.
type Limits struct {
	mostConnections, mostChannels, mostBytes atomic.Int64
	connections, channels, bytes             atomic.Int64
	memory, vhostMemory                      atomic.Int64
	shares                                   shares

	// Sockets returns how many descriptors the sessions may use; nil: no limit.
	Sockets func() int

	// Evict is called when all sessions together hold more than SetBytes allows. It should close the
	// connection with the oldest data.
	Evict func()
}

// Set limits how many connections and channels may be open on the node; 0: no limit. Those above it
// stay open.
func (l *Limits) Set(connections, channels int) {
	l.mostConnections.Store(int64(connections))
	l.mostChannels.Store(int64(channels))
}

// Open returns how many connections and channels are open.
func (l *Limits) Open() (connections, channels int) {
	return int(l.connections.Load()), int(l.channels.Load())
}

// takeOne counts one more, unless that would exceed a limit.
func takeOne(count *atomic.Int64, limit int64) bool {
	if n := count.Add(1); limit > 0 && n > limit {
		count.Add(-1)
		return false
	}
	return true
}

// SetMemory sets the node's memory watermark, of which connections may use a part; 0: no limit.
func (l *Limits) SetMemory(n int64) { l.memory.Store(n) }

// Memory returns the value of SetMemory.
func (l *Limits) Memory() int64 { return l.memory.Load() }

// SetBytes limits how much all sessions may hold for their clients: incomplete messages, open
// transactions and unread direct replies; 0: no limit. Delivery windows share a second budget of
// the same size.
func (l *Limits) SetBytes(n int64) { l.mostBytes.Store(n) }

// Bytes returns the limit of SetBytes.
func (l *Limits) Bytes() int64 { return l.mostBytes.Load() }

// Held returns how many bytes all sessions hold for their clients.
func (l *Limits) Held() int64 { return l.bytes.Load() }

// Exceeded reports whether the sessions hold more than so many times the limit.
func (l *Limits) Exceeded(times float64) bool {
	most := l.Bytes() // once: a reload may change it
	return most > 0 && float64(l.bytes.Load()) > times*float64(most)
}
