package command

import "math"

// The kinds of command of MQTT sessions.
const (
	KindSessionOpen  Kind = 90
	KindSessionClose Kind = 91
	KindForget       Kind = 92
	KindSessionSave  Kind = 93

	KindSessionEnd     Kind = 98
	KindRetainedDelete Kind = 99
)

// EffectSessionTaken: another connection has opened the session of the connection To.Conn, which
// holds nothing of it any more and must close. If Tag is EndedByOperator, SessionEnd caused it.
const EffectSessionTaken EffectKind = 90

// EndedByOperator is a Tag of EffectSessionTaken.
const EndedByOperator = "operator"

// SubscriptionPrefix begins the names of the queues that serve MQTT subscriptions.
const SubscriptionPrefix = "mqtt-subscription-"

// EffectSessionWanted: another connection waits for the session of the connection To.Conn, which
// should handle its last packets and close. See SessionOpen.IfFree.
const EffectSessionWanted EffectKind = 91

// EffectFirstDrop: the queue Queue of the vhost Tag has dropped its first message for the reason
// Nonce, a queue.Drop. Only queues of MQTT clients report it.
const EffectFirstDrop EffectKind = 92

// HeaderQoS is 2 in a message that an MQTT client has published with QoS 2. The delivery mode
// distinguishes QoS 0 and 1.
const HeaderQoS = "x-mqtt-publish-qos"

// Forever as the expiry of a session means that it never ends.
const Forever uint64 = math.MaxUint64

// SessionOpen gives a connection the session of an MQTT client, which can outlive connections. All
// that the connection holds from now on belongs to the session: channels with their consumers and
// unsettled deliveries, and exclusive queues. If another connection has the session, it loses it
// (see EffectSessionTaken).
//
// The consumers of a resumed session receive nothing until their next Credit, which counts from 0
// again. So the node can first send again what fsm.Machine.Unsettled returns.
type SessionOpen struct {
	VHost, Client string // the session's name
	Conn          uint64
	Clean         bool   // end the client's present session first, and begin a new one
	IfFree        bool   // if another connection has the session, only send it EffectSessionWanted; the result is Rejected
	Ticket        uint64 // from that result, or 0. If a later request has got the session since, the result is Rejected
	Expiry        uint64 // how long the session outlives its connection, in milliseconds: 0 not at all, or Forever
	// Will is the payload of a Publish (see Publish.Append), or empty. The machine publishes it
	// after the connection has ended without SessionClose: WillDelay milliseconds later, or when
	// the session ends, if that is earlier. A connection that resumes the session in time prevents
	// it.
	Will      []byte
	WillDelay uint64
}

// SessionClose parts a connection from its session, as the client wishes.
type SessionClose struct {
	Conn   uint64
	Expiry uint64 // replaces the expiry of SessionOpen
	Will   bool   // publish the will, as if the connection had been lost
	// NodeLost marks a connection that ends because its node stops or has fallen behind.
	NodeLost bool
	// Unsent is the ordinal of the first delivery that was not sent to the client, or 0. It and
	// later ones return to their queues as if they had not been made, for any consumer.
	Unsent uint64
}

// SessionSave replaces the bytes that the session's next connection gets as ConnState.Progress. It
// does nothing if the connection has no session.
type SessionSave struct {
	Conn     uint64
	Progress []byte
}

// Forget forgets the identifier of a Publish, so that the client can use it for another message.
type Forget struct {
	Channel
	Identifier uint16
}

func (*SessionOpen) Kind() Kind  { return KindSessionOpen }
func (*SessionClose) Kind() Kind { return KindSessionClose }
func (*SessionSave) Kind() Kind  { return KindSessionSave }
func (*Forget) Kind() Kind       { return KindForget }

func (m *SessionOpen) Append(dst []byte) []byte {
	dst = appendStrings(dst, m.VHost, m.Client)
	dst = appendUint(dst, m.Conn)
	dst = appendFlags(dst, m.Clean, m.IfFree)
	dst = appendUint(appendUint(dst, m.Ticket), m.Expiry)
	dst = appendString(dst, m.Will)
	return appendUint(dst, m.WillDelay)
}
func (m *SessionOpen) decode(c *cursor) {
	c.strings(&m.VHost, &m.Client)
	m.Conn = c.uint()
	c.flags(&m.Clean, &m.IfFree)
	m.Ticket = c.uint()
	m.Expiry, m.Will, m.WillDelay = c.uint(), append([]byte(nil), c.bytes()...), c.uint() // the machine keeps it
}

func (m *SessionClose) Append(dst []byte) []byte {
	dst = appendUint(appendUint(dst, m.Conn), m.Expiry)
	return appendUint(appendFlags(dst, m.Will, m.NodeLost), m.Unsent)
}
func (m *SessionClose) decode(c *cursor) {
	m.Conn, m.Expiry = c.uint(), c.uint()
	c.flags(&m.Will, &m.NodeLost)
	m.Unsent = c.uint()
}

func (m *SessionSave) Append(dst []byte) []byte {
	return appendString(appendUint(dst, m.Conn), m.Progress)
}
func (m *SessionSave) decode(c *cursor) {
	m.Conn, m.Progress = c.uint(), append([]byte(nil), c.bytes()...) // the machine keeps it
}

func (m *Forget) Append(dst []byte) []byte {
	return appendUint(appendChannel(dst, m.Channel), uint64(m.Identifier))
}
func (m *Forget) decode(c *cursor) { m.Channel, m.Identifier = c.channel(), c.uint16() }

// SessionEnd ends the session of a client, connected or not, for an operator.
type SessionEnd struct {
	VHost, Client string
	Will          bool // publish the will now; else discard it
}

func (*SessionEnd) Kind() Kind   { return KindSessionEnd }
func (m *SessionEnd) In() string { return m.VHost }
func (m *SessionEnd) Append(dst []byte) []byte {
	return appendFlags(appendStrings(dst, m.VHost, m.Client), m.Will)
}
func (m *SessionEnd) decode(c *cursor) {
	c.strings(&m.VHost, &m.Client)
	c.flags(&m.Will)
}

// RetainedDelete deletes the retained messages of at most MaxRetainedDelete topics. Subscribers are
// not told. Result.Messages is the number of deleted messages.
type RetainedDelete struct {
	VHost  string
	Topics []string
}

// MaxRetainedDelete keeps the cost of a RetainedDelete near a millisecond.
const MaxRetainedDelete = 1000

func (*RetainedDelete) Kind() Kind   { return KindRetainedDelete }
func (m *RetainedDelete) In() string { return m.VHost }
func (m *RetainedDelete) Append(dst []byte) []byte {
	return appendList(appendString(dst, m.VHost), m.Topics)
}
func (m *RetainedDelete) decode(c *cursor) { m.VHost, m.Topics = c.string(), c.list() }
