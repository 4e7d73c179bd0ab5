package command

import (
	"bytes"
	"strconv"

	"warren/protocol/wire"
)

// The kinds of Move and MessageAction.
const (
	KindMove          Kind = 70
	KindMessageAction Kind = 71
)

// A MoveTo says where moved messages go.
type MoveTo uint8

// Where moved messages go.
const (
	ToQueue    MoveTo = 0 // to the queue Target, unchanged
	ToExchange MoveTo = 1 // through the exchange Target, as if they were published there
	// ToFirstDeath and ToLastDeath: dead letters return to the queue in which they died first or
	// last, with their old exchange and routing key. If Target is set, it selects the messages that
	// died in that queue.
	ToFirstDeath MoveTo = 2
	ToLastDeath  MoveTo = 3
)

// Move takes matching messages out of a queue, in order, and puts each into its new queues in the
// same step. A message that no queue accepts stays. One entry moves a limited number; the result
// says where to continue.
type Move struct {
	VHost, Queue string
	Parked       bool   // parked messages instead of ready ones
	From         uint64 // sequence of the first message to look at; see Result.Next
	Most         uint32 // messages to move
	To           MoveTo
	Target       string
	SetKey       bool   // ToExchange: Key is the routing key; else each message's own is
	Key          string // of ToExchange with SetKey

	// Filter selects the messages.
	Filter
}

// A Filter selects messages. All conditions must match.
type Filter struct {
	ByExchange, ByKey bool   // Exchange and RoutingKey count
	Exchange          string // that it was published to
	RoutingKey        string // that it was published with
	// Headers are those that it has, with equal values. Numbers of any width are equal. A void value
	// matches any value, and a string also matches the integer or boolean that it spells.
	Headers wire.Table

	MessageID, CorrelationID string // "": any
	Text                     string // that its body contains
}

// Empty reports whether the filter selects every message.
func (f *Filter) Empty() bool {
	return !f.ByExchange && !f.ByKey && len(f.Headers) == 0 && f.MessageID == "" && f.CorrelationID == "" && f.Text == ""
}

// Matches reports whether the filter selects a message.
func (f *Filter) Matches(m *Message) bool {
	if f.ByExchange && f.Exchange != m.Exchange || f.ByKey && f.RoutingKey != string(m.Key) ||
		!hasProperty(m, wire.FlagMessageID, f.MessageID) || !hasProperty(m, wire.FlagCorrelationID, f.CorrelationID) {
		return false
	}
	for i := range f.Headers {
		have, ok := wire.Header(m.Properties, f.Headers[i].Name)
		if !ok || !headerMatches(f.Headers[i].Value, have) {
			return false
		}
	}
	return bytes.Contains(m.Body, []byte(f.Text))
}

func hasProperty(m *Message, flag uint16, want string) bool {
	if want == "" {
		return true
	}
	have, _ := wire.ShortProperty(m.Properties, flag)
	return string(have) == want
}

func headerMatches(want, have any) bool {
	if text, ok := want.(string); ok { // operators rarely know the type of a header
		if n, ok := wire.Int(have); ok {
			return text == strconv.FormatInt(n, 10)
		}
		if b, ok := have.(bool); ok {
			return text == strconv.FormatBool(b)
		}
	}
	return want == nil || wire.EqualValue(want, have)
}

func (*Move) Kind() Kind { return KindMove }

func (m *Move) Append(dst []byte) []byte {
	dst = appendStrings(dst, m.VHost, m.Queue)
	dst = appendFlags(dst, m.Parked, m.SetKey, m.ByExchange, m.ByKey)
	dst = appendUint(dst, m.From)
	dst = appendUint(dst, uint64(m.Most))
	dst = append(dst, byte(m.To))
	dst = appendStrings(dst, m.Target, m.Key, m.Exchange, m.RoutingKey, m.MessageID, m.CorrelationID, m.Text)
	return appendTable(dst, m.Headers)
}
func (m *Move) decode(c *cursor) {
	c.strings(&m.VHost, &m.Queue)
	c.flags(&m.Parked, &m.SetKey, &m.ByExchange, &m.ByKey)
	m.From, m.Most = c.uint(), c.uint32()
	if m.To = MoveTo(c.byte()); m.To > ToLastDeath {
		c.fail()
	}
	c.strings(&m.Target, &m.Key, &m.Exchange, &m.RoutingKey, &m.MessageID, &m.CorrelationID, &m.Text)
	m.Headers = c.table()
}

// MessageAction deletes or retries one message of a queue, unless it is unacknowledged. The result
// of a retry has the Name of the queue in which the message is now.
type MessageAction struct {
	VHost, Queue      string
	QueueID, Sequence uint64 // together they never identify another message
	// Retry makes a parked or delayed message ready. It returns a ready dead letter to Target, which
	// must be the queue in which it died last.
	Retry  bool
	Target string
}

func (*MessageAction) Kind() Kind { return KindMessageAction }

func (m *MessageAction) Append(dst []byte) []byte {
	dst = appendStrings(dst, m.VHost, m.Queue, m.Target)
	dst = appendUint(appendUint(dst, m.QueueID), m.Sequence)
	return appendFlags(dst, m.Retry)
}
func (m *MessageAction) decode(c *cursor) {
	c.strings(&m.VHost, &m.Queue, &m.Target)
	m.QueueID, m.Sequence = c.uint(), c.uint()
	c.flags(&m.Retry)
}
