package session

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"warren/fsm/command"
	"warren/protocol/wire"
)

// A Channel proposes commands of a session in their order. It receives their results, so those of a
// closed channel never reach the next one with the same number. A protocol without channels uses
// one for the whole connection.
type Channel struct {
	Session *Session
	Number  uint16
	Counts  Counts

	only     bool          // see Session.OnlyChannel
	ordinal  atomic.Uint64 // of the last delivery
	urgent   int           // deliveries until acks may wait again; see PaceAcks
	noted    noted[Counts]
	writable writable
}

// Purposes of the commands of a channel.
const (
	ForPublish = iota
	ForCall    // the client waits for its answer
	ForSettle
	ForClose // of the channel
)

// A Token says what the result of a command of a channel is for: the purpose, and the number of a
// publish on its channel.
type Token uint64

// NewToken returns a token. publish is 0 for commands that are no publish.
func NewToken(purpose int, publish uint64) Token { return Token(publish<<2 | uint64(purpose)) }

// Purpose is one of the purposes above.
func (t Token) Purpose() int { return int(t & 3) }

// Publish is the number of the publish.
func (t Token) Publish() uint64 { return uint64(t >> 2) }

// Propose proposes a command. Its result comes as a Notice with the token.
func (ch *Channel) Propose(cmd command.Command, t Token) {
	ch.Session.Proposer.Propose(cmd, ch, uint64(t))
}

// Result takes the answer to a command of the channel, from any goroutine.
func (ch *Channel) Result(token uint64, r *command.Result) {
	t, b := Token(token), &ch.Session.inbox
	known := r.Unseen == 0 || r.Unseen == command.Applied
	if t.Purpose() == ForPublish && known && r.Err == nil && !r.Rejected && r.Message == nil {
		unroutable := uint32(0)
		if r.Unroutable {
			unroutable = 1
		}
		b.addPublished(ch, t, unroutable)
		return
	}
	result := *r // valid during the call only
	b.add(Notice{Kind: Answered, Channel: ch, Token: t, Result: &result})
}

// ID names the channel to the machine.
func (ch *Channel) ID() command.Channel {
	return command.Channel{Conn: ch.Session.ID, Number: ch.Number}
}

// Received remembers the ordinal of the last delivery that the channel has received.
func (ch *Channel) Received(ordinal uint64) { ch.ordinal.Store(ordinal) }

// LastReceived returns the ordinal that Received has set.
func (ch *Channel) LastReceived() uint64 { return ch.ordinal.Load() }

// urgentAcks is for how many deliveries acks are urgent after a message has waited for one. Holding
// an ack saves a part of a commit, but can delay the next message by some 16 times as much.
const urgentAcks = 16

// PaceAcks decides from a delivery whether the acks that follow are urgent. An empty queue does not
// prove that they can wait: the next publish may overtake them. So a message that had to wait makes
// them urgent for some time. PaceAcks and AcksAreUrgent belong to the protocol's goroutine.
func (ch *Channel) PaceAcks(n *Notice) {
	switch {
	case n.Waited:
		ch.urgent = urgentAcks
	case n.More:
		ch.urgent = max(ch.urgent, 1)
	case ch.urgent > 0:
		ch.urgent--
	}
}

// AcksAreUrgent reports whether a delivery probably waits for the channel's next ack.
func (ch *Channel) AcksAreUrgent() bool { return ch.urgent > 0 }

// OpenChannel opens a channel, unless the node has too many.
func (s *Session) OpenChannel(number uint16) (*Channel, *command.Error) {
	l := s.Limits
	if refusal := s.Reserve(channelCost); refusal != nil {
		return nil, refusal
	}
	if most := l.mostChannels.Load(); !s.Internal && !takeOne(&l.channels, most) {
		s.Charge(-channelCost)
		return nil, command.RefuseLimit(command.NotAllowed, "number of channels opened on node '%s' has reached the maximum allowed limit of %d", s.Node, most)
	}
	s.Tally.channelsOpened.Add(1)
	ch := &Channel{Session: s, Number: number}
	s.channels.add(ch)
	s.tellChannel("channel.created", number)
	return ch, nil
}

// OnlyChannel returns the channel of a connection whose protocol has none. Clients and operators do
// not see it, and limits do not count it.
func (s *Session) OnlyChannel() *Channel {
	ch := &Channel{Session: s, Number: 1, only: true}
	s.channels.add(ch)
	return ch
}

// End removes a closed channel.
func (ch *Channel) End() {
	s := ch.Session
	if ch.Counts[CountPublished] > 0 {
		s.addPublishers(-1)
	}
	s.channels.remove(ch.Number)
	if ch.only {
		return
	}
	s.tellChannel("channel.closed", ch.Number)
	if !s.Internal {
		s.Limits.channels.Add(-1)
	}
	s.Charge(-channelCost)
	s.Tally.channelsClosed.Add(1)
}

func (s *Session) tellChannel(key string, number uint16) {
	if s.listened() {
		s.Tell(key, wire.Field{Name: "name", Value: fmt.Sprintf("%s (%d)", s.base.Name, number)},
			wire.Field{Name: "number", Value: int64(number)}, wire.Field{Name: "connection", Value: s.base.Name})
	}
}

// channels are the open channels of a connection. The protocol's goroutine changes them, any
// goroutine reads them.
type channels struct {
	mu   sync.Mutex
	open []*Channel // by number
}

func (c *channels) find(number uint16) (at int, found bool) {
	return slices.BinarySearchFunc(c.open, number, func(ch *Channel, n uint16) int { return cmp.Compare(ch.Number, n) })
}

func (c *channels) all() []*Channel {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.open)
}

func (c *channels) get(number uint16) *Channel {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, found := c.find(number); found {
		return c.open[at]
	}
	return nil
}

func (c *channels) add(ch *Channel) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, _ := c.find(ch.Number)
	c.open = slices.Insert(c.open, at, ch)
}

func (c *channels) remove(number uint16) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if at, found := c.find(number); found {
		c.open = slices.Delete(c.open, at, at+1)
	}
}
