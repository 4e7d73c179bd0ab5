package session

import (
	"sync/atomic"
	"time"

	"warren/fsm/command"
)

// LeastHeld is how many bytes a connection must hold to be among the first that are closed for what
// all hold together.
const LeastHeld = 64 << 10

// memory counts what a session holds for its client. The protocol's goroutine and the senders of
// direct messages change it, any goroutine reads it.
type memory struct {
	bytes atomic.Int64
	since atomic.Int64 // when bytes was 0 for the last time; see monotonic
	ended atomic.Bool  // nothing is held any more

	output  atomic.Int64 // see SetBuffers
	aborted atomic.Bool
	abort   chan struct{} // closed with aborted
}

// Held returns how many bytes the node holds for the client, and since when it has held any. ok is
// false if they are too few to matter.
func (s *Session) Held() (bytes int64, since time.Time, ok bool) {
	bytes = s.memory.bytes.Load()
	return bytes, time.Unix(0, s.memory.since.Load()), bytes >= LeastHeld
}

// Hold counts bytes that the session holds for its client, or, below 0, has released.
func (s *Session) Hold(bytes int) {
	if bytes == 0 {
		return // most messages come whole
	}
	m, l := &s.memory, s.Limits
	if m.bytes.Load() == 0 { // before the bytes are counted, so that Held finds the time
		m.since.Store(monotonic())
	}
	m.bytes.Add(int64(bytes))
	all := l.bytes.Add(int64(bytes))
	if m.ended.Load() { // a direct message came just before the end
		s.releaseMemory()
		return
	}
	if most := l.Bytes(); all > most && most > 0 && bytes > 0 && l.Evict != nil {
		l.Evict()
	}
}

func (s *Session) releaseMemory() {
	s.memory.ended.Store(true)
	s.Limits.bytes.Add(-s.memory.bytes.Swap(0))
}

// SetBuffers reports the bytes in the protocol's buffers, except for its read buffer.
func (s *Session) SetBuffers(bytes int) { s.memory.output.Store(int64(bytes)) }

// Buffered returns the bytes in the session's buffers and inbox, or 0 after Abort. It includes
// messages whose memory other sessions or the machine share.
func (s *Session) Buffered() int64 {
	if s.memory.aborted.Load() {
		return 0
	}
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	return s.inbox.bytes + s.inbox.taken + s.memory.output.Load() + s.Socket.readBuffer.Load()
}

// Abort is Close for a client that may not be reading: it closes the socket without waiting.
func (s *Session) Abort(code uint16, text string) {
	s.Close(code, text)
	if !s.memory.aborted.Swap(true) {
		close(s.memory.abort)
	}
	go s.Socket.patient.Close() // a WebSocket may take a second
}

// noticeCost is the memory of a notice with a message, besides the message's bytes.
const noticeCost = 256

func messageCost(m *command.Message) int64 {
	if m == nil {
		return 0
	}
	return int64(noticeCost + m.Size())
}
