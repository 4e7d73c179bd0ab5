package mqtt

import (
	"bytes"
	"errors"
	"log/slog"
	"math"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

// TestKeys wants a topic exchange to match the key of a filter exactly if the filter matches.
func TestKeys(t *testing.T) {
	for topic, key := range map[string]string{
		"a/b": "a.b", "a.b/c": "a/b.c", "/a//b/": ".a..b.", "a*/b": "a+.b", "+/b/#": "*.b.#",
	} {
		if got := appendKey([]byte("x"), []byte(topic)); string(got) != "x"+key {
			t.Errorf("%s becomes %s, want %s", topic, got[1:], key)
		}
		if got := appendKey(nil, []byte(key)); string(got) != topic {
			t.Errorf("%s becomes %s, want %s", key, got, topic)
		}
	}
}

// testConnection returns a connection that has not begun.
func testConnection(t *testing.T) *connection {
	a, b := net.Pipe()
	t.Cleanup(func() { a.Close(); b.Close() })
	s := session.New(session.Config{Conn: a, Logger: slog.New(slog.DiscardHandler)})
	c := newConnection(s, Settings{State: new(limitsState)}.withDefaults())
	c.version, c.client, c.scratch, c.opened = mqtt.V5, "me", new(scratch), true
	c.channel = s.OnlyChannel()
	return c
}

// TestProperties wants every property to survive the way through the log.
func TestProperties(t *testing.T) {
	long := strings.Repeat("l", 300)
	reserved := mqtt.Properties(nil)
	for _, name := range []string{
		"x-delay", "a", headerTopic, headerQoS, headerRetain, headerRetained, headerClient, headerPayloadFormat, headerContentType, headerExpiry,
		headerUser, headerResponseTopic, headerCorrelation, "b", long, "CC", "BCC", "x-death", "x-first-death-queue", "x-last-death-reason", "",
	} {
		reserved = reserved.AppendUser([]byte(name), []byte("1"))
	}
	for name, p := range map[string]mqtt.Properties{
		"none": nil,
		"all": mqtt.Properties(nil).AppendNumber(mqtt.PayloadFormat, 1).AppendNumber(mqtt.MessageExpiry, 60).
			AppendString(mqtt.ContentType, "text/plain").AppendString(mqtt.CorrelationData, "17").
			AppendString(mqtt.ResponseTopic, "re.ply/to").AppendUser([]byte("b"), []byte("2")).AppendUser([]byte("a"), []byte("1")).AppendUser([]byte("b"), nil),
		"long and binary":  mqtt.Properties(nil).AppendString(mqtt.ContentType, long).AppendString(mqtt.CorrelationData, "\x00\xff"),
		"names of headers": reserved,
		"longest expiry":   mqtt.Properties(nil).AppendNumber(mqtt.MessageExpiry, math.MaxUint32),
	} {
		for _, topic := range []string{"a/b", "a.b/c", "a*"} {
			for qos := range uint8(3) {
				c := testConnection(t)
				c.s.BeginTurn()
				sent := mqtt.Publish{QoS: qos, Retain: qos == 1, Topic: []byte(topic), Properties: p}
				cmd := *c.command(&sent)
				if err := wire.NormalizeProperties(cmd.Properties); err != nil {
					t.Fatal(err)
				}
				got := c.parse(&command.Message{Key: bytes.Clone(cmd.Key), Properties: command.WithoutBCC(bytes.Clone(cmd.Properties))}, 0)
				if string(got.topic) != topic || got.qos != qos || got.retain != sent.Retain || !bytes.Equal(got.properties, p) {
					t.Errorf("%s, %s, QoS %d: got %+v\nwant properties %q", name, topic, qos, got, p)
				}
			}
		}
	}
}

// TestUserPropertiesAsHeaders wants AMQP clients to see user properties as headers, and the broker
// not to act on them. AMQP allows no name twice, so then one more header has them all.
func TestUserPropertiesAsHeaders(t *testing.T) {
	c := testConnection(t)
	c.s.BeginTurn()
	var p mqtt.Properties
	for _, pair := range [][2]string{{"x-request", "7"}, {"x-delay", "1000"}, {"x-request", "8"}, {"a", "1"}} {
		p = p.AppendUser([]byte(pair[0]), []byte(pair[1]))
	}
	list, err := wire.ParseProperties(c.command(&mqtt.Publish{Topic: []byte("a"), Properties: p}).Properties)
	if err != nil {
		t.Fatal(err)
	}
	want := wire.Table{{Name: "x-request", Value: "7"}, {Name: "a", Value: "1"}, {
		Name: headerUser, Value: wire.Array{"x-request", "7", "x-delay", "1000", "x-request", "8", "a", "1"},
	}}
	if !reflect.DeepEqual(list.Headers, want) {
		t.Errorf("headers %v, want %v", list.Headers, want)
	}
}

// TestHeadersOfAMQP wants headers to become user properties as in RabbitMQ.
func TestHeadersOfAMQP(t *testing.T) {
	list := wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagHeaders, Headers: wire.Table{
		{Name: "s", Value: "text"}, {Name: "i", Value: int32(-7)}, {Name: "b", Value: true}, {Name: "n", Value: nil},
		{Name: "table", Value: wire.Table{}}, {Name: "binary", Value: []byte("x")}, {Name: "bad", Value: "\xff"},
	}})
	c := testConnection(t)
	var got []string
	for v := range c.parse(&command.Message{Key: []byte("k"), Properties: list}, 0).properties.All() {
		got = append(got, string(v.Name)+"="+string(v.Value))
	}
	if want := []string{"s=text", "i=-7", "b=true", "n=", "bad=%FF"}; !slices.Equal(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestInvalidStrings checks that clients get no string that MQTT forbids or advises against:
// otherwise they disconnect, and get it again when they return. No property comes twice.
func TestInvalidStrings(t *testing.T) {
	long := strings.Repeat("l", 65536)
	for bad, escaped := range map[string]string{"a\x00": "a%00", "\xff\xfe": "%FF%FE", "ü\n": "ü%0A", "\xed\xa0\x80": "%ED%A0%80"} {
		list := wire.AppendProperties(nil, &wire.Properties{
			Present: wire.FlagHeaders | wire.FlagContentType, ContentType: bad, Headers: wire.Table{
				{Name: bad, Value: bad}, {Name: "long", Value: long}, {Name: headerContentType, Value: "again"},
				{Name: headerResponseTopic, Value: bad}, {Name: headerResponseTopic, Value: "a.*"}, {Name: headerResponseTopic, Value: ""},
				{Name: headerCorrelation, Value: long}, {Name: headerPayloadFormat, Value: int32(7)},
			},
		})
		got := testConnection(t).parse(&command.Message{Key: []byte("k"), Properties: list}, 0).properties
		want := mqtt.Properties(nil).AppendString(mqtt.ContentType, escaped).AppendUser([]byte(escaped), []byte(escaped))
		if !bytes.Equal(got, want) {
			t.Errorf("%q: got %.80q, want %.80q", bad, got, want)
		}
	}
}

// TestExpiry wants the broker's time to tell how long a message still lives, whatever timestamp an
// AMQP client has given it.
func TestExpiry(t *testing.T) {
	c := testConnection(t)
	c.s.BeginTurn()
	now := c.s.Now()
	for _, tt := range []struct {
		expiration string
		left       int64 // milliseconds; 0: the message was in no queue
		want       uint32
	}{
		{"60000", 0, 60}, {"60000", 60_000, 60}, {"60000", 59_900, 60}, {"60000", 45_000, 45}, {"60000", 70_000, 60},
		{"60000", -5, 1}, {"300", 200, 1}, {"0", 1, 0},
	} {
		for _, stamp := range []time.Time{time.Unix(1234567890, 0), now.Add(-20 * time.Second), now, now.Add(time.Hour)} {
			list := wire.AppendProperties(nil, &wire.Properties{
				Present: wire.FlagExpiration | wire.FlagTimestamp, Expiration: tt.expiration, Timestamp: wire.Timestamp(stamp.Unix()),
			})
			expires := int64(0)
			if tt.left != 0 {
				expires = now.UnixMilli() + tt.left
			}
			got, ok := c.parse(&command.Message{Key: []byte("k"), Properties: list}, expires).properties.Number(mqtt.MessageExpiry)
			if !ok || got != tt.want {
				t.Errorf("expiration %s, %d ms left, timestamp %v: %d seconds, %v, want %d", tt.expiration, tt.left, stamp, got, ok, tt.want)
			}
		}
	}
}

// TestUnacked wants packet identifiers to find their deliveries, also across the greatest one.
func TestUnacked(t *testing.T) {
	var u unacked
	const first = 3*identifiers - 1
	for ordinal := uint64(first); ordinal < first+5; ordinal++ {
		if ordinal != first+2 { // settled at once
			u.add(ordinal, awaitsPuback)
		}
	}
	if got := identifierOf(first + 2); got != 1 {
		t.Errorf("identifier %d behind the greatest", got)
	}
	for _, ordinal := range []uint64{first + 3, first, first + 1, first + 4} {
		got, a, ok := u.find(identifierOf(ordinal))
		if !ok || got != ordinal {
			t.Fatalf("delivery %d: found %d, %v", ordinal, got, ok)
		}
		*a = settled
		u.trim()
		if _, _, ok := u.find(identifierOf(ordinal)); ok {
			t.Errorf("delivery %d is settled, and found", ordinal)
		}
	}
	if u.count != 0 || u.waits != nil {
		t.Errorf("%d deliveries left", u.count)
	}
	u.add(1, awaitsPuback)
	u.add(identifiers, awaitsPuback)
	if !u.full(u.first+identifiers-1) || u.full(u.first+identifiers-2) {
		t.Error("the next delivery would have the identifier of an unsettled one")
	}
}

// TestAliases wants the first topics to be sent once, and all others in full.
func TestAliases(t *testing.T) {
	a := aliases{most: 2}
	for _, tt := range []struct {
		topic, sent string
		alias       uint32
	}{
		{"a", "a", 1}, {"b", "b", 2}, {"c", "c", 0}, {"a", "", 1}, {"b", "", 2}, {"c", "c", 0},
	} {
		m := mqtt.Publish{Topic: []byte(tt.topic)}
		a.replace(&m)
		if alias, _ := m.Properties.Number(mqtt.TopicAlias); string(m.Topic) != tt.sent || alias != tt.alias {
			t.Errorf("%s: sent %q with alias %d, want %q with %d", tt.topic, m.Topic, alias, tt.sent, tt.alias)
		}
	}
}

// TestMatching wants a topic to find its subscriptions among many.
func TestMatching(t *testing.T) {
	var l subscriptions
	for _, name := range []string{"b", "a/+", "$share/g/a/b", "a/b", "#", "a"} {
		l.replace(nil, newSubscription(name, mqtt.Options{}, 0))
	}
	l.replace(l.subscription("#"), nil)
	l.replace(l.subscription("a/b"), newSubscription("a/b", mqtt.Options{QoS: 2}, 0))
	var got []string
	l.matching([]byte("a/b"), func(s *subscription) { got = append(got, s.name) })
	if want := []string{"a/b", "a/+"}; !slices.Equal(got, want) || l.subscription("a/b").QoS != 2 || len(l.subscribed) != 5 {
		t.Errorf("%q of %d, want %q", got, len(l.subscribed), want)
	}
}

// TestCopiedHeaders wants headers that an AMQP client has copied from another message not to change
// the topic, or who gets the message.
func TestCopiedHeaders(t *testing.T) {
	headers := wire.Table{{Name: headerTopic, Value: "old.er/a"}, {Name: headerRetained, Value: int64(7)}, {Name: headerClient, Value: "me"}}
	list := wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagHeaders, Headers: headers})
	c := testConnection(t)
	for _, tt := range []struct {
		exchange, key, topic string
		known                bool
	}{
		{"amq.topic", "new.b", "new/b", false},
		{"amq.topic", "old.er.a", "old.er/a", true},
		{"", c.queueName(tagQoS1), "old.er/a", true},
		{"amq.topic", c.queueName(tagQoS1), c.queueName(tagQoS1), false},
	} {
		r := c.parse(&command.Message{Exchange: tt.exchange, Key: []byte(tt.key), Properties: list}, 0)
		if string(r.topic) != tt.topic || r.retained != tt.known || (r.client == "me") != tt.known {
			t.Errorf("%s: got topic %s, retained %v, client %q", tt.key, r.topic, r.retained, r.client)
		}
	}
}

// publishLog is a Proposer that remembers the bodies of publishes.
type publishLog struct {
	session.Proposer
	bodies []string
}

func (l *publishLog) Propose(cmd command.Command, _ command.Receiver, _ uint64) {
	if p, ok := cmd.(*command.Publish); ok {
		l.bodies = append(l.bodies, string(p.Body))
	}
}
func (l *publishLog) ProposeSoon(cmd command.Command, to command.Receiver, token uint64) {
	l.Propose(cmd, to, token)
}
func (l *publishLog) Room() <-chan struct{} { return nil }

// TestHeld wants pings to be answered while an alarm blocks publishers, and everything else to keep
// its order.
func TestHeld(t *testing.T) {
	log := new(publishLog)
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	s := session.New(session.Config{Conn: a, Logger: slog.New(slog.DiscardHandler), Proposer: log})
	c := newConnection(s, Settings{State: new(limitsState)}.withDefaults())
	c.version, c.state, c.scratch, c.channel = mqtt.V311, stateRunning, new(scratch), s.OnlyChannel()
	s.BeginTurn()
	send := func(packets ...[]byte) {
		t.Helper()
		all := bytes.Join(packets, nil)
		go b.Write(all)
		for c.waiting = false; len(c.reader.Unread()) < len(all); {
			if err := c.reader.Fill(); err != nil {
				t.Fatal(err)
			}
		}
		c.waiting = true
		c.handlePackets()
	}
	publish := func(body string) []byte {
		return (&mqtt.Publish{QoS: 1, ID: 1, Topic: []byte("a"), Payload: []byte(body)}).Append(nil, mqtt.V311)
	}
	ping := []byte{byte(mqtt.PINGREQ) << 4, 0}
	c.alarm = "memory"
	send(publish("1"), ping, publish("2"), ping)
	if got := c.out.buffered(); got != 4 || len(log.bodies) != 0 || c.waiting {
		t.Errorf("%d bytes for the client, want 2 answers to pings; published: %q", got, log.bodies)
	}
	send([]byte{byte(mqtt.UNSUBSCRIBE)<<4 | 2, 5, 0, 9, 0, 1, 't'})
	if got := c.out.buffered(); got != 8 || len(log.bodies) != 0 || c.waiting {
		t.Errorf("%d bytes for the client, want UNSUBACK too; published: %q", got, log.bodies)
	}
	large := strings.Repeat("3", maxHeld)
	send(publish(large), ping)
	if got := c.out.buffered(); got != 8 || !c.waiting {
		t.Errorf("%d bytes for the client: the ping behind a large message must wait", got)
	}
	c.alarm = ""
	c.handlePackets()
	if got := c.out.buffered(); got != 10 || !slices.Equal(log.bodies, []string{"1", "2", large}) {
		t.Errorf("%d bytes for the client, %d messages published after the alarm", got, len(log.bodies))
	}
}

// lastProposal is a Proposer that remembers how urgent the last command was.
type lastProposal struct {
	session.Proposer
	urgency string
}

func (l *lastProposal) Propose(command.Command, command.Receiver, uint64)     { l.urgency = "now" }
func (l *lastProposal) ProposeSoon(command.Command, command.Receiver, uint64) { l.urgency = "soon" }
func (l *lastProposal) ProposeLate(command.Command)                           { l.urgency = "late" }

// TestPatientAcks checks that acks may wait only while no message has recently waited for one.
func TestPatientAcks(t *testing.T) {
	for name, tt := range map[string]struct {
		first session.Notice
		later int // deliveries after the first, each from an empty queue
		large bool
		want  string
	}{
		"the subscriber keeps up":       {want: "soon"},
		"its large prefetch is free":    {large: true, want: "late"},
		"another message is ready":      {first: session.Notice{More: true}, want: "now"},
		"the queue is empty again":      {first: session.Notice{More: true}, later: 1, want: "soon"},
		"a message has recently waited": {first: session.Notice{Waited: true}, later: 15, want: "now"},
		"the subscriber has caught up":  {first: session.Notice{Waited: true}, later: 16, want: "soon"},
	} {
		last := new(lastProposal)
		c := testConnection(t)
		c.s.Proposer, c.most, c.prefetch = last, 1000, 1
		if tt.large {
			c.prefetch = 100
		}
		c.consumers = append(c.consumers, &consumer{tag: tagQoS1})
		c.s.BeginTurn()
		n := tt.first
		for i := range uint64(1 + tt.later) {
			n.Tag, n.Ordinal, n.Message = tagQoS1, i+1, &command.Message{Key: []byte("a")}
			c.delivered(&n)
			c.flushSettles() // a message with QoS 0 is acknowledged when it is sent
			n = session.Notice{}
		}
		if last.urgency != tt.want {
			t.Errorf("%s: the ack is proposed %q, want %q", name, last.urgency, tt.want)
		}
	}
}

// TestRejected wants publishers to learn that a queue has rejected a message: from the answer, or
// before 5.0 from the end of the connection.
func TestRejected(t *testing.T) {
	for _, tt := range []struct {
		version mqtt.Version
		qos     uint8
		state   connState
		answer  bool
	}{
		{mqtt.V5, 0, stateRunning, false}, {mqtt.V5, 1, stateRunning, true}, {mqtt.V5, 2, stateRunning, true},
		{mqtt.V311, 0, stateRunning, false}, {mqtt.V311, 1, stateClosing, false}, {mqtt.V311, 2, stateClosing, false},
	} {
		c := testConnection(t)
		c.version, c.state, c.most = tt.version, stateRunning, 1000
		c.publishes.open = []published{{7, tt.qos}}
		c.publishDone(&command.Result{Rejected: true})
		if c.state != tt.state || c.out.buffered() > 0 != tt.answer {
			t.Errorf("%v, QoS %d: state %d, %d bytes for the client", tt.version, tt.qos, c.state, c.out.buffered())
		}
		c.stopTimer()
	}
}

// TestUnfinishedPackets wants unfinished packets to be refused when the connections of a node hold
// too much.
func TestUnfinishedPackets(t *testing.T) {
	for _, tt := range []struct {
		times   float64
		refused bool
	}{{0.5, true}, {2, false}} {
		a, b := net.Pipe()
		c := newConnection(session.New(session.Config{Conn: a, Logger: slog.New(slog.DiscardHandler), Limits: new(session.Limits)}), Settings{}.withDefaults())
		c.s.Limits.SetBytes(300_000)
		go func() {
			m := mqtt.Connect{Version: mqtt.V5}
			for range 4 {
				m.Properties = m.Properties.AppendUser([]byte("a"), bytes.Repeat([]byte("b"), 60_000))
			}
			b.Write(m.Append(nil))
		}()
		err := c.fill(tt.times)
		var e *mqtt.Error
		if refused := errors.As(err, &e) && e.Code == mqtt.QuotaExceeded; refused != tt.refused || err != nil && !refused {
			t.Errorf("%v times the limit: %v", tt.times, err)
		}
		if held := c.s.Limits.Held(); held != 0 {
			t.Errorf("%d bytes are counted behind the packet", held)
		}
		a.Close()
		b.Close()
	}
}

// TestRetainedByClusterTime: a retained message keeps the time that it has left, even if this
// node's clock is far ahead of the cluster's time.
func TestRetainedByClusterTime(t *testing.T) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	s := session.New(session.Config{Conn: a, Logger: slog.New(slog.DiscardHandler), ClusterTime: func() time.Time { return time.UnixMilli(1000) }})
	c := newConnection(s, Settings{State: new(limitsState)}.withDefaults())
	c.channel = s.OnlyChannel()
	s.BeginTurn()
	cmd := c.queueRetained(&subscription{name: "#"}, &fsm.RetainedMessage{Topic: "t", Expires: 6000, Message: &command.Message{Properties: []byte{0, 0}}})
	if p, err := wire.ParseProperties(cmd.Properties); err != nil || p.Expiration != "5000" {
		t.Errorf("expiration %q, %v; want 5000", p.Expiration, err)
	}
}

// TestCallsKeepTheirOrder has the node refuse a command at once, while an earlier one is in the log.
func TestCallsKeepTheirOrder(t *testing.T) {
	c := testConnection(t)
	var done []string
	note := func(r *command.Result) { done = append(done, r.Name) }
	first, second := c.await(note), c.await(note)
	c.answered(second, &command.Result{Name: "second"})
	c.answered(first, &command.Result{Name: "first"})
	if len(done) != 2 || done[0] != "first" || len(c.calls) != 0 {
		t.Errorf("finished %v, %d calls are left", done, len(c.calls))
	}
}
