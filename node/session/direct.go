package session

import (
	"bytes"
	"crypto/rand"
	"encoding/base64"
	"encoding/binary"
)

const (
	// maxDirectUnread is how many bytes of direct messages for queues may wait in an inbox. Further
	// messages are queued.
	maxDirectUnread = 1 << 20
	// directCost is what a direct message costs besides its bytes, in bytes.
	directCost = 512
)

// A Direct is a message that goes past the log, from the publisher's session to the consumer's, at
// most once. See "Direct deliveries" in DESIGN.md. Once it is sent, only Behind changes.
type Direct struct {
	To         Address
	VHost      string
	Key        []byte // the queue's name, or the name of a reply address
	Properties []byte // as published
	Body       []byte
	Probe      bool // no message: asks only whether the address awaits replies

	// Answer is called once with the outcome of a message that was Pending, from any goroutine.
	Answer func(*Direct, Outcome)

	// For the sender's protocol.
	From      *Channel
	Number    uint64 // of the publish that has the outcome of the message; 0: none
	Mandatory bool
	Done      func(Outcome) // takes the outcome in place of the publisher; may be nil
	Behind    []*Direct     // later messages for the same queue, which wait for the outcome
}

// An Outcome says what has happened to a direct message.
type Outcome uint8

// The outcomes.
const (
	Undelivered Outcome = iota // certainly: a message for a queue goes through the log
	Received                   // the consumer's session has the message
	Unknown                    // the call between the nodes failed
	Pending                    // Answer will be called
)

// Directs carries direct messages between sessions, on one node and between nodes.
type Directs interface {
	// Node is the id of this node.
	Node() [16]byte
	// Consumer returns the address of the consumer to which a message for the queue may go
	// directly, as far as this node knows; false if the message must be queued.
	Consumer(vhost, queue string) (Address, bool)
	// Send does not block. Messages of a vhost to one node arrive in the order of the calls.
	Send(*Direct) Outcome
}

// noDirects is a broker without direct messages.
type noDirects struct{}

func (noDirects) Node() [16]byte                          { return [16]byte{} }
func (noDirects) Consumer(string, string) (Address, bool) { return Address{}, false }
func (noDirects) Send(*Direct) Outcome                    { return Undelivered }

// Size is what the message costs while it waits, in bytes.
func (d *Direct) Size() int { return len(d.Key) + len(d.Properties) + len(d.Body) + directCost }

// SetContent copies the content of the message with one allocation.
func (d *Direct) SetContent(key, properties, body []byte) {
	b := make([]byte, 0, len(key)+len(properties)+len(body))
	b = append(append(append(b, key...), properties...), body...)
	i, j := len(key), len(key)+len(properties)
	d.Key, d.Properties, d.Body = b[:i:i], b[i:j:j], b[j:]
}

// IsReply reports whether the message is a direct reply, which no queue can take.
func (d *Direct) IsReply() bool { return IsReplyName(d.Key) }

// An Address names the consumer of direct messages in a cluster.
type Address struct {
	Node [16]byte // id of its node
	Conn uint64   // its connection
	ID   uint64   // of its queue; for direct replies a random number, which makes the name a secret
}

const addressSize = 16 + 8 + 8

// ReplyQueue is the pseudo-queue of direct replies. Its name, a dot and an encoded Address are the
// name of one channel that consumes it (https://www.rabbitmq.com/docs/direct-reply-to).
const ReplyQueue = "amq.rabbitmq.reply-to"

const replyPrefix = ReplyQueue + "."

// IsReplyName reports whether a routing key is the name of a reply address.
func IsReplyName(key []byte) bool { return bytes.HasPrefix(key, []byte(replyPrefix)) }

// Name returns the routing key of direct replies to the address.
func (a Address) Name() string {
	b := make([]byte, 0, addressSize)
	b = append(b, a.Node[:]...)
	b = binary.BigEndian.AppendUint64(b, a.Conn)
	b = binary.BigEndian.AppendUint64(b, a.ID)
	return replyPrefix + base64.RawURLEncoding.EncodeToString(b)
}

// ParseReplyName is the reverse of Address.Name. It returns false for any other key.
func ParseReplyName(name []byte) (a Address, ok bool) {
	text, ok := bytes.CutPrefix(name, []byte(replyPrefix))
	var b [addressSize]byte
	if !ok || len(text) != base64.RawURLEncoding.EncodedLen(addressSize) {
		return a, false
	}
	// Decode ignores line ends, so fewer bytes may come out. Strict refuses unused bits that are
	// set.
	if n, err := base64.RawURLEncoding.Strict().Decode(b[:], text); err != nil || n != addressSize {
		return a, false
	}
	copy(a.Node[:], b[:])
	a.Conn = binary.BigEndian.Uint64(b[16:])
	a.ID = binary.BigEndian.Uint64(b[24:])
	return a, true
}

// SendDirect sends a message from the channel. If the outcome is Pending, a Notice will have it.
func (ch *Channel) SendDirect(d *Direct) Outcome {
	d.From, d.Answer = ch, ch.Session.answer
	return ch.Session.Directs.Send(d)
}

// answered takes the outcome of a pending message, on any goroutine.
func (s *Session) answered(d *Direct, o Outcome) {
	s.inbox.add(Notice{Kind: DirectAnswered, Direct: d, Outcome: o})
}

// directBox is the part of an inbox for direct messages. Senders look into it, so they have their
// answer at once.
type directBox struct {
	awaited map[Address]awaited // reply consumers
	bytes   int                 // of the direct messages in the inbox
	full    bool                // has refused a reply since it was last empty
}

// awaited is a consumer of direct replies.
type awaited struct {
	vhost   string
	channel uint16
	tag     string
}

// AwaitReplies makes a consumer of direct replies, and returns its new address.
func (ch *Channel) AwaitReplies(tag string) Address {
	var id [8]byte
	rand.Read(id[:]) // never fails: crypto/rand.Read
	s := ch.Session
	to := Address{Node: s.Directs.Node(), Conn: s.ID, ID: binary.BigEndian.Uint64(id[:])}
	vhost, _ := s.Place()
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	if s.inbox.direct.awaited == nil {
		s.inbox.direct.awaited = make(map[Address]awaited)
	}
	s.inbox.direct.awaited[to] = awaited{vhost: vhost, channel: ch.Number, tag: tag}
	return to
}

// StopReplies ends the consumer of an address.
func (s *Session) StopReplies(to Address) {
	s.inbox.mu.Lock()
	defer s.inbox.mu.Unlock()
	delete(s.inbox.direct.awaited, to)
}

// ReceiveReply hands a direct reply to the channel that awaits it, or answers a probe. It returns
// false if no channel awaits it, or if MaxReplies bytes wait for the client. Any goroutine may call
// it.
func (s *Session) ReceiveReply(d *Direct) bool {
	s.inbox.mu.Lock()
	to, ok := s.inbox.direct.awaited[d.To]
	s.inbox.mu.Unlock()
	if !ok || to.vhost != d.VHost {
		return false
	}
	if d.Probe {
		return true
	}
	most := s.MaxReplies
	if s.Limits.Exceeded(1) {
		most = 0
	}
	accepted, overflow := s.receiveDirect(d, to.channel, to.tag, most)
	if overflow {
		s.Logger.Warn("client does not read its direct replies, dropping them", "channel", to.channel, "max_bytes", s.MaxReplies)
	}
	return accepted
}

// ReceiveQueued hands a message to the consumer of an exclusive queue. It returns false if too much
// waits for the client. Any goroutine may call it while no log entry is applied: then the inbox has
// everything that the log brought before.
func (s *Session) ReceiveQueued(d *Direct, channel uint16, tag string) bool {
	accepted, _ := s.receiveDirect(d, channel, tag, maxDirectUnread)
	return accepted
}

// receiveDirect also reports whether it is the first message that does not fit.
func (s *Session) receiveDirect(d *Direct, channel uint16, tag string, limit int) (accepted, overflow bool) {
	b := &s.inbox
	b.mu.Lock()
	box := &b.direct
	if b.closed || box.bytes > 0 && box.bytes+d.Size() > limit {
		overflow, box.full = !box.full && !b.closed, true
		b.mu.Unlock()
		return false, overflow
	}
	box.bytes += d.Size()
	first := b.append(Notice{Kind: DirectReceived, Number: channel, Tag: tag, Direct: d})
	b.mu.Unlock()
	s.Hold(d.Size())
	if first {
		b.signal()
	}
	return true, false
}

// ReleaseDirect makes room for further messages, once one has been taken from the inbox.
func (s *Session) ReleaseDirect(d *Direct) {
	s.inbox.mu.Lock()
	box := &s.inbox.direct
	box.bytes -= d.Size()
	box.full = box.full && box.bytes > 0
	s.inbox.mu.Unlock()
	s.Hold(-d.Size())
}
