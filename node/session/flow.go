package session

import (
	"time"

	"warren/fsm/command"
)

const (
	// MaxUnanswered is how many publishes of a connection may be without an outcome.
	MaxUnanswered = 1 << 16
	// After so many commands or bytes, the next command asks for room again.
	roomCommands, roomBytes = 32, 32 << 10
)

// A Flow says when a protocol has to stop reading commands: if too many publishes have no outcome,
// or if the proposer has no room. It belongs to the protocol's goroutine.
type Flow struct {
	proposer Proposer
	socket   *Socket
	most     int // bytes without an outcome

	// Publishes in the log, by size. Their outcomes come in the order of the publishes.
	sizes []int32
	head  int
	bytes int

	directs, directBytes int // messages sent directly

	waits     bool      // the client seems to wait for the outcomes of what it publishes now
	last      time.Time // its last publish before an outcome arrived
	hasToWait int       // how often it must publish promptly to count as waiting

	room    <-chan struct{} // the proposer is full, and closes this when the session may propose again
	unasked int             // commands until the proposer is asked again
	spent   int             // bytes since it was asked
	granted bool            // room came after a wait, and no turn has used it yet
}

// NewFlow returns the flow of a session. Publishes of so many bytes may be without an outcome.
func (s *Session) NewFlow(most int) Flow {
	return Flow{proposer: s.Proposer, socket: s.Socket, most: most}
}

// MayRead reports whether another command may be read.
func (f *Flow) MayRead() bool {
	if f.room != nil || f.Full() {
		return false
	}
	if f.unasked > 0 && f.spent <= roomBytes {
		f.unasked--
		return true
	}
	f.room = f.proposer.Room()
	if f.room != nil {
		return false
	}
	f.unasked, f.spent = roomCommands, 0
	return true
}

// BeginTurn forgets the room of earlier turns. Otherwise thousands of idle connections could all
// use theirs at once.
func (f *Flow) BeginTurn() {
	if !f.granted {
		f.unasked = 0
	}
	f.granted = false
}

// Spend counts bytes of a command against the room. AddLogged does that for publishes.
func (f *Flow) Spend(bytes int) { f.spent += bytes }

// Room is nil if the proposer is not full; otherwise the caller waits for it, and calls HasRoom.
func (f *Flow) Room() <-chan struct{} { return f.room }

// HasRoom says that the proposer has closed room.
func (f *Flow) HasRoom(room <-chan struct{}) {
	if f.room == room {
		f.room, f.unasked, f.spent, f.granted = nil, roomCommands, 0, true // asking now would mean waiting again
	}
}

// Stop forgets room: the connection proposes no more.
func (f *Flow) Stop() { f.room = nil }

// Full reports whether too many publishes have no outcome.
func (f *Flow) Full() bool {
	n := len(f.sizes) - f.head
	return n >= MaxUnanswered || n > 0 && f.bytes >= f.most ||
		f.directs >= MaxUnanswered || f.directs > 0 && f.directBytes >= f.most
}

// AnyProposed reports whether a publish in the log has no outcome.
func (f *Flow) AnyProposed() bool { return f.head < len(f.sizes) }

// AnyDirect reports whether a direct message has no outcome.
func (f *Flow) AnyDirect() bool { return f.directs > 0 }

// A client that waits for the outcomes of what it has published, one message or several, sends more
// at most thinkTime after the last outcome, and without pauses. Other clients do so by chance, and
// one of them would end the batching for all. So a client must make up for each late publish with a
// prompt one, and for a pause with waitsAfter of them. It never owes more than that.
const (
	thinkTime  = time.Millisecond
	pause      = thinkTime / 2
	waitsAfter = 4
)

// clientWaits reports whether the client seems to wait for the outcome of the publish that comes now.
func (f *Flow) clientWaits() bool {
	last := f.last
	switch {
	case !f.AnyProposed():
		f.last = time.Now()
		if f.socket.sinceSent() < thinkTime {
			f.hasToWait = max(f.hasToWait-1, 0)
		} else {
			f.hasToWait = min(f.hasToWait+1, waitsAfter)
		}
		f.waits = f.hasToWait == 0
	case f.head > 0: // it sends more although it has only some outcomes
		f.waits = false
	default:
		if f.last = time.Now(); f.last.Sub(last) > pause {
			f.waits, f.hasToWait = false, waitsAfter
		}
	}
	return f.waits
}

// Publish proposes a publish for the log, and counts it. The publish may travel a little later,
// unless the client waits for its outcome.
func (f *Flow) Publish(ch *Channel, cmd *command.Publish, number uint64, size int) {
	waits := f.clientWaits()
	f.AddLogged(size)
	if t := uint64(NewToken(ForPublish, number)); waits {
		f.proposer.Propose(cmd, ch, t)
	} else {
		f.proposer.ProposeSoon(cmd, ch, t)
	}
}

// AddLogged counts a publish that goes through the log.
func (f *Flow) AddLogged(size int) {
	if f.head == len(f.sizes) {
		f.sizes, f.head = f.sizes[:0], 0
	} else if f.head > 1024 && f.head > len(f.sizes)/2 {
		f.sizes, f.head = f.sizes[:copy(f.sizes, f.sizes[f.head:])], 0
	}
	f.sizes = append(f.sizes, int32(size))
	f.bytes += size
	f.Spend(size)
}

// LoggedDone takes the results of the oldest n publishes in the log.
func (f *Flow) LoggedDone(n int) {
	for range min(n, len(f.sizes)-f.head) {
		f.bytes -= int(f.sizes[f.head])
		f.head++
	}
}

// AddDirect counts a direct message without an outcome.
func (f *Flow) AddDirect(d *Direct) { f.directs, f.directBytes = f.directs+1, f.directBytes+d.Size() }

// DirectDone takes the outcome of a direct message.
func (f *Flow) DirectDone(d *Direct) { f.directs, f.directBytes = f.directs-1, f.directBytes-d.Size() }
