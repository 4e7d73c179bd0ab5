package session

import (
	"sync"
	"sync/atomic"

	"warren/fsm/command"
	"warren/node/status"
)

// A NoticeKind says which fields of a Notice have a meaning.
type NoticeKind uint8

// The kinds of notices.
const (
	// Published: Count publishes of Channel have succeeded; the first has the number in the token.
	// No queue took Unroutable of them.
	Published NoticeKind = iota
	// Answered: the Result of any other command of Channel.
	Answered
	// Delivered: a Message for the consumer Tag.
	Delivered
	// Cancelled: the broker has ended the consumer Tag.
	Cancelled
	// Overdue: the broker has requeued a delivery after its acknowledgement Timeout.
	Overdue
	// EpochLost: the machine has forgotten the connection. See Session.NextEpoch.
	EpochLost
	// Restored: State is what the machine holds of the connection. A snapshot has replaced log
	// entries, so notices may be missing.
	Restored
	// Closed: the machine has closed the connection.
	Closed
	// Taken: another connection has opened the session that the machine kept for this one.
	Taken
	// DirectReceived: a Direct message for a consumer of this connection.
	DirectReceived
	// DirectAnswered: the Outcome of a Direct message that this connection has sent.
	DirectAnswered
)

// A Notice tells the protocol what the log or another session has for the connection.
type Notice struct {
	Kind    NoticeKind
	Number  uint16   // of the channel: Delivered, Cancelled, Overdue, DirectReceived
	Channel *Channel // that proposed the command: Published, Answered
	Token   Token
	Tag     string // of the consumer

	Count, Unroutable uint32
	Result            *command.Result

	Message          *command.Message
	Ordinal          uint64 // of the delivery; 0: it needs no acknowledgement
	Redelivered      bool
	More             bool // other messages of the queue were ready behind it
	Waited           bool // it had waited for a settle
	Acquired, Failed uint32
	ConsumerBytes    uint64 // see command.Effect
	Expires          int64  // see command.Effect
	Timeout          uint64 // in milliseconds

	State   *command.ConnState
	Direct  *Direct
	Outcome Outcome
}

// Requests are what the node wants of the connection.
type Requests struct {
	Close     *command.Error
	ShutDown  bool    // Close is for all clients of the node
	Blocked   *string // why publishers are blocked; empty: they are not; nil: no change
	CheckUser bool    // close the connection if its user is deleted
	Count     bool    // see Session.Count
	HandOver  bool    // a newer connection of the client waits for its session
	infos     []chan<- status.Connection
}

// Describe answers those who have asked for Session.Info. It calls info only if there are any.
func (r *Requests) Describe(info func() status.Connection) {
	for _, answer := range r.infos {
		answer <- info()
	}
}

// An inbox carries notices and requests from other goroutines to the protocol's. Credit bounds its
// deliveries, Flow its results, and MaxReplies its direct messages.
type inbox struct {
	wake chan struct{}          // capacity 1: something is here
	call atomic.Pointer[func()] // in place of wake; see Session.OnWake

	mu       sync.Mutex
	closed   bool
	notices  []Notice
	bytes    int64 // of the messages in notices
	taken    int64 // of the messages in the list that Take has returned
	requests Requests
	direct   directBox
}

func newInbox() inbox { return inbox{wake: make(chan struct{}, 1)} }

func (b *inbox) signal() {
	if wake := b.call.Load(); wake != nil {
		(*wake)()
		return
	}
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// add appends a notice. Only the first after a Take wakes the protocol.
func (b *inbox) add(n Notice) {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return
	}
	b.bytes += messageCost(n.Message)
	if n.Result != nil {
		b.bytes += messageCost(n.Result.Message)
	}
	first := b.append(n)
	b.mu.Unlock()
	if first {
		b.signal()
	}
}

// longLists holds empty lists for longList or more notices. Sessions share them, so that a burst of
// deliveries allocates nothing and an idle session holds little.
var longLists sync.Pool

const longList = 16

// append reports whether the notice is the first. The caller holds the lock.
func (b *inbox) append(n Notice) bool {
	if len(b.notices) == longList {
		if l, ok := longLists.Get().(*[]Notice); ok {
			b.notices = append(*l, b.notices...)
		}
	}
	b.notices = append(b.notices, n)
	return len(b.notices) == 1
}

// addPublished appends the notice that a publish has succeeded, or counts it in the last notice if
// that is of the publish before, with the same fate. unroutable is 1 if no queue took the message.
func (b *inbox) addPublished(ch *Channel, t Token, unroutable uint32) {
	b.mu.Lock()
	if n := len(b.notices); n > 0 && !b.closed {
		last := &b.notices[n-1]
		if last.Kind == Published && last.Channel == ch && last.Token.Publish()+uint64(last.Count) == t.Publish() &&
			(last.Unroutable > 0) == (unroutable > 0) {
			last.Count++
			last.Unroutable += unroutable
			b.mu.Unlock()
			return
		}
	}
	b.mu.Unlock()
	b.add(Notice{Kind: Published, Channel: ch, Token: t, Count: 1, Unroutable: unroutable})
}

// ask changes the requests. It reports whether the session still runs.
func (b *inbox) ask(change func(*Requests)) bool {
	b.mu.Lock()
	if b.closed {
		b.mu.Unlock()
		return false
	}
	change(&b.requests)
	b.mu.Unlock()
	b.signal()
	return true
}

// close drops everything that is here or comes later.
func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.closed = true
	b.direct.awaited = nil
	b.notices, b.requests = nil, Requests{}
}

// Woken receives a value when notices or requests are waiting.
func (s *Session) Woken() <-chan struct{} { return s.inbox.wake }

// OnWake has wake called in place of Woken, from any goroutine. It must not block. So a protocol
// needs no goroutine that waits for notices.
func (s *Session) OnWake(wake func()) {
	s.inbox.call.Store(&wake)
	wake() // something may have come before
}

// Take empties the inbox. It reuses handled, which is the list that the previous call returned.
func (s *Session) Take(handled []Notice) ([]Notice, Requests) {
	clear(handled)
	if cap(handled) >= longList {
		l := handled[:0]
		longLists.Put(&l)
		handled = nil
	}
	b := &s.inbox
	b.mu.Lock()
	defer b.mu.Unlock()
	notices, requests := b.notices, b.requests
	b.notices, b.requests = handled[:0], Requests{}
	b.taken, b.bytes = b.bytes, 0
	return notices, requests
}

// TakeRequests takes the requests and leaves the notices.
func (s *Session) TakeRequests() Requests {
	b := &s.inbox
	b.mu.Lock()
	defer b.mu.Unlock()
	requests := b.requests
	b.requests = Requests{}
	return requests
}

// Result takes the answer to the one command of the connection itself: its close.
func (s *Session) Result(uint64, *command.Result) { s.inbox.add(Notice{Kind: Closed}) }

// Effect takes what the log has for a consumer of this connection.
func (s *Session) Effect(e *command.Effect) {
	switch e.Kind {
	case command.EffectDeliver:
		s.inbox.add(Notice{
			Kind: Delivered, Number: e.To.Number, Tag: e.Tag, Message: e.Message,
			More: e.More, Waited: e.Waited, ConsumerBytes: e.ConsumerBytes,
			Ordinal: e.Ordinal, Redelivered: e.Redelivered, Acquired: e.Acquired, Failed: e.Failed, Expires: e.Expires,
		})
	case command.EffectCancel:
		s.inbox.add(Notice{Kind: Cancelled, Number: e.To.Number, Tag: e.Tag})
	case command.EffectOverdue:
		s.inbox.add(Notice{Kind: Overdue, Number: e.To.Number, Tag: e.Tag, Timeout: e.Nonce})
	case command.EffectSessionTaken:
		if e.Tag == command.EndedByOperator { // also if the client does not read
			s.Close(connectionForced, "an operator ended the session")
		} else {
			s.inbox.add(Notice{Kind: Taken})
		}
	case command.EffectSessionWanted: // a request, because notices wait for a client that does not read
		s.inbox.ask(func(r *Requests) { r.HandOver = true })
	}
}

// EpochLost says that the cluster has removed this node's epoch, and with it all that the machine
// held of this connection.
func (s *Session) EpochLost() {
	s.epochsLost.Add(1)
	s.inbox.add(Notice{Kind: EpochLost})
}

// NextEpoch says that the protocol has handled EpochLost. The machine counts deliveries from 0
// again.
func (s *Session) NextEpoch() {
	for _, ch := range s.channels.all() {
		ch.ordinal.Store(0)
	}
	s.epochsLost.Add(-1)
}

// Outdated reports whether a notice is void, because the cluster has removed the epoch since: other
// consumers have its messages by now.
func (s *Session) Outdated(n *Notice) bool {
	if s.epochsLost.Load() == 0 {
		return false
	}
	switch n.Kind {
	case Delivered:
		return n.Ordinal != 0
	case Restored:
		return true
	case Answered:
		if n.Result.Kind == command.KindGet && n.Result.Ordinal != 0 {
			n.Result = &command.Result{Kind: command.KindGet, Unseen: command.NotApplied}
		}
	}
	return false
}

// Seen returns the ordinal of the last delivery that a channel has certainly received, for
// Restored, or 0.
func (s *Session) Seen(channel uint16) (ordinal uint64) {
	if ch := s.channels.get(channel); ch != nil {
		ordinal = ch.ordinal.Load()
	}
	if s.epochsLost.Load() != 0 { // it is an ordinal of the lost epoch
		return 0
	}
	return ordinal
}

// Restored says what the machine holds of this connection, after a snapshot has replaced log
// entries that this node did not apply.
func (s *Session) Restored(c *command.ConnState) {
	n := Notice{Kind: Restored, State: new(command.ConnState)}
	if c != nil {
		*n.State = *c
		n.State.Channels = append([]command.ChannelState(nil), c.Channels...)
	}
	s.inbox.add(n)
}

// connectionForced is the reply code of AMQP for a connection that an operator closes.
const connectionForced = 320
