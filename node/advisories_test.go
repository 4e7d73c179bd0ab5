package node

// These tests try RabbitMQ's security advisories on a running node: see docs/advisories.md.

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/fsm/command"
	"warren/node/guard"
	"warren/node/session"
)

// A target is a node with MQTT and the user ann, who has all permissions.
type target struct {
	*Node
	t *testing.T
}

func newTarget(t *testing.T, changes ...func(*Config)) target {
	cfg := testConfig(t.TempDir())
	cfg.MQTTAddr, cfg.WebMQTTAddr = "127.0.0.1:0", "127.0.0.1:0"
	for _, change := range changes {
		change(&cfg)
	}
	n := target{start(t, cfg), t}
	t.Cleanup(func() { stop(t, n.Node) })
	n.do(&command.UserPut{Name: "ann", SetPassword: true, Hash: n.guard.RabbitHash("pw"), Algorithm: guard.SHA256})
	n.do(&command.PermissionSet{User: "ann", VHost: "/", Configure: ".*", Write: ".*", Read: ".*"})
	return n
}

func (n target) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

func (n target) do(cmd command.Command) {
	n.t.Helper()
	if r, err := (broker{n.Node}).Propose(n.t.Context(), cmd); err != nil || r.Err != nil {
		n.t.Fatal(err, r.Err)
	}
}

// channel opens an AMQP channel as ann.
func (n target) channel() *amqp.Channel {
	n.t.Helper()
	conn, err := amqp.Dial("amqp://ann:pw@" + n.amqp.Addr().String())
	n.must(err)
	n.t.Cleanup(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	n.must(err)
	return ch
}

// An mqttClient sends and receives raw packets of MQTT 5.
type mqttClient struct {
	target
	conn net.Conn
	in   *bufio.Reader
}

func (n target) dialPort(name string) mqttClient {
	n.t.Helper()
	port := n.clientPorts[slices.IndexFunc(n.clientPorts, func(p clientPort) bool { return p.name == name })]
	conn, err := net.Dial("tcp", port.Addr().String())
	n.must(err)
	n.t.Cleanup(func() { _ = conn.Close() })
	n.must(conn.SetDeadline(time.Now().Add(time.Minute)))
	return mqttClient{n, conn, bufio.NewReader(conn)}
}

func mqttString(s string) string {
	return string(binary.BigEndian.AppendUint16(nil, uint16(len(s)))) + s
}
func withLength(s string) string { return string(binary.AppendUvarint(nil, uint64(len(s)))) + s }

func connectPacket(user, password, properties string) string {
	return "\x10" + withLength(mqttString("MQTT")+"\x05\xc2\x00\x00"+withLength(properties)+mqttString("")+mqttString(user)+mqttString(password))
}

func publishPacket(topic, properties string) string {
	return "\x32" + withLength(mqttString(topic)+"\x00\x01"+withLength(properties))
}

// exchange sends bytes, and checks the first byte of the next packet and the start of its body.
func (c mqttClient) exchange(send string, first byte, body string) {
	c.t.Helper()
	_, err := io.WriteString(c.conn, send)
	c.must(err)
	kind, err := c.in.ReadByte()
	c.must(err)
	size, err := binary.ReadUvarint(c.in)
	c.must(err)
	got := make([]byte, size)
	_, err = io.ReadFull(c.in, got)
	c.must(err)
	if kind != first || !bytes.HasPrefix(got, []byte(body)) {
		c.t.Fatalf("got packet %#x %.80q, want %#x %q", kind, got, first, body)
	}
}

func (n target) mqttLogin() mqttClient {
	n.t.Helper()
	c := n.dialPort("mqtt")
	c.exchange(connectPacket("ann", "pw", ""), 0x20, "\x00\x00")
	return c
}

// TestForwardingNeedsTopicPermission has the broker publish what the user may not.
func TestForwardingNeedsTopicPermission(t *testing.T) {
	n := newTarget(t)
	for exchange, write := range map[string]string{"amq.topic": `^ann\.`, "later": `^ann\.`, "amq.direct": `^ann\.`, "open": ".*"} {
		n.do(&command.TopicPermissionSet{User: "ann", VHost: "/", Exchange: exchange, Write: write, Read: ".*"})
	}
	check := func(what any, err error, allowed bool) {
		t.Helper()
		if (err == nil) != allowed || err != nil && !strings.Contains(err.Error(), "ACCESS_REFUSED") {
			t.Errorf("%v: %v", what, err)
		}
	}
	for i, c := range []struct {
		exchange, key string
		allowed       bool
	}{
		{"amq.topic", "ann.dead", true}, {"amq.topic", "bob.orders", false}, {"amq.topic", "", false},
		{"later", "bob.orders", false}, {"amq.direct", "", true}, {"open", "", true},
	} {
		args := amqp.Table{"x-dead-letter-exchange": c.exchange}
		if c.key != "" {
			args["x-dead-letter-routing-key"] = c.key
		}
		_, err := n.channel().QueueDeclare(fmt.Sprint("q", i), true, false, false, false, args)
		check(c, err, c.allowed)
	}
	check("alternate", n.channel().ExchangeDeclare("x", "direct", true, false, false, false, amqp.Table{"alternate-exchange": "amq.topic"}), false)
	check("binding", n.channel().ExchangeBind("amq.topic", "", "amq.fanout", false, nil), false)
	check("binding from it", n.channel().ExchangeBind("amq.fanout", "#", "amq.topic", false, nil), true)
}

func TestRevokedConsumersEnd(t *testing.T) {
	n := newTarget(t)
	consume := func(queue string) (*amqp.Channel, <-chan amqp.Delivery) {
		ch := n.channel()
		_, err := ch.QueueDeclare(queue, true, false, false, false, nil)
		n.must(err)
		got, err := ch.Consume(queue, "", true, false, false, false, nil)
		n.must(err)
		return ch, got
	}
	kept, got := consume("kept")
	revoked, _ := consume("revoked")
	n.do(&command.PermissionSet{User: "ann", VHost: "/", Configure: ".*", Write: ".*", Read: "^kept"})
	within(t, "the channel is closed", revoked.IsClosed)
	publish(t, kept, "kept", false, amqp.Publishing{})
	next(t, got)
}

// TestForeignPageIsNotLoopback logs in as guest from a browser on the node's machine.
func TestForeignPageIsNotLoopback(t *testing.T) {
	n := newTarget(t)
	for _, c := range []struct {
		origin, user, password string
		code                   byte
	}{
		{"", "guest", "guest", 0}, {"http://localhost:3000", "guest", "guest", 0}, {"http://[::1]", "guest", "guest", 0},
		{"https://evil.example", "guest", "guest", 0x86}, {"null", "guest", "guest", 0x86},
		{"https://shop.example", "ann", "pw", 0},
	} {
		ws := n.dialPort("http/web-mqtt")
		fmt.Fprintf(ws.conn, "GET /ws HTTP/1.1\r\nHost: evil.example\r\nOrigin: %s\r\nUpgrade: websocket\r\nConnection: Upgrade\r\n"+
			"Sec-WebSocket-Key: AAAAAAAAAAAAAAAAAAAAAA==\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Protocol: mqtt\r\n"+
			"Sec-WebSocket-Extensions: permessage-deflate\r\n\r\n", c.origin)
		answer, err := http.ReadResponse(ws.in, nil)
		n.must(err)
		n.must(answer.Body.Close())
		if agreed := answer.Header.Get("Sec-WebSocket-Extensions"); agreed != "" {
			t.Errorf("the node accepts %s, so a small message can inflate", agreed)
		}
		packet := connectPacket(c.user, c.password, "")
		_, err = ws.conn.Write(append([]byte{0x82, 0x80 | byte(len(packet)), 0, 0, 0, 0}, packet...))
		n.must(err)
		var got [6]byte // the frame's header, and CONNACK up to its code
		_, err = io.ReadFull(ws.in, got[:])
		n.must(err)
		if got[5] != c.code {
			t.Errorf("%+v: code %#x", c, got[5])
		}
		n.must(ws.conn.Close())
	}
}

// TestManyReplyNames publishes one message to a thousand forged reply names, and a thousand times to
// a real one.
func TestManyReplyNames(t *testing.T) {
	n := newTarget(t)
	ch := n.channel()
	replies, err := ch.Consume(session.ReplyQueue, "", true, false, false, false, nil)
	n.must(err)
	returns := ch.NotifyReturn(make(chan amqp.Return, 1))
	n.must(ch.Publish("", "nowhere", true, false, amqp.Publishing{ReplyTo: session.ReplyQueue}))
	name := (<-returns).ReplyTo
	var names []any
	for i := range uint64(800) {
		forged, _ := session.ParseReplyName([]byte(name))
		forged.ID += 1 + i
		names = append(names, name, forged.Name())
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	n.must(ch.Publish("", name, false, false, amqp.Publishing{Headers: amqp.Table{"BCC": names}, Body: make([]byte, 1<<20)}))
	n.must(ch.Publish("", name, false, false, amqp.Publishing{Body: []byte("last")}))
	next(t, replies)
	if d := next(t, replies); string(d.Body) != "last" {
		t.Error("the reply arrives more than once")
	}
	runtime.ReadMemStats(&after)
	if used := (after.TotalAlloc - before.TotalAlloc) >> 20; used > 400 {
		t.Errorf("a message of 1 MiB allocates %d MiB", used)
	}
	if err := n.channel().QueueBind(name, "", "amq.fanout", false, nil); err == nil {
		t.Error("a reply name can be bound")
	}
}

// TestHostileMQTTProperties sends properties that must not reach or disturb other clients.
func TestHostileMQTTProperties(t *testing.T) {
	n := newTarget(t)
	n.dialPort("mqtt").exchange(connectPacket("ann", "pw", "\x21\x00\x00"), 0x20, "\x00\x82") // Receive Maximum 0
	ch := n.channel()
	_, err := ch.QueueDeclare("q", true, false, false, false, nil)
	n.must(err)
	n.must(ch.QueueBind("q", "#", "amq.topic", false, nil))
	got, err := ch.Consume("q", "", true, false, false, false, nil)
	n.must(err)
	n.mqttLogin().exchange(publishPacket("a", "\x11\x00\x00\x00\x01"), 0xe0, "") // Session Expiry belongs in CONNECT
	c := n.mqttLogin()
	var large string
	for _, name := range []string{"a", "b", "c"} {
		large += "\x26" + mqttString(name) + mqttString(strings.Repeat("x", 60_000))
	}
	c.exchange(publishPacket("a", large), 0x40, "\x00\x01") // more than an AMQP frame holds
	if d := next(t, got); len(d.Headers) != 4 || d.Headers["x-headers-omitted"] != int32(1) {
		t.Errorf("%d headers arrive, and %v are omitted", len(d.Headers), d.Headers["x-headers-omitted"])
	}
	long := strings.Repeat("t", 300)
	c.exchange(publishPacket(long, "\x03"+mqttString(long)+"\x09"+mqttString("\xff"+long)), 0x40, "\x00\x01")
	if d := next(t, got); d.RoutingKey != long[:255] {
		t.Errorf("got %q", d.RoutingKey)
	}
}

// TestHashOfOddHeaders dead-letters through a consistent hash of headers that are no strings.
func TestHashOfOddHeaders(t *testing.T) {
	n := newTarget(t)
	ch := n.channel()
	n.must(ch.ExchangeDeclare("hash", "x-consistent-hash", true, false, false, false, amqp.Table{"hash-header": "h"}))
	_, err := ch.QueueDeclare("dying", true, false, false, false, amqp.Table{"x-dead-letter-exchange": "hash", "x-message-ttl": 0})
	n.must(err)
	_, err = ch.QueueDeclare("dead", true, false, false, false, nil)
	n.must(err)
	n.must(ch.QueueBind("dead", "1", "hash", false, nil))
	got, err := ch.Consume("dead", "", true, false, false, false, nil)
	n.must(err)
	for _, value := range []any{[]any{}, amqp.Table{}, nil, 1.5, []byte{}} {
		publish(t, ch, "dying", false, amqp.Publishing{Headers: amqp.Table{"h": value}})
		next(t, got)
	}
	if err := n.channel().QueueBind("dead", "4000000000", "hash", false, nil); err == nil {
		t.Error("a huge weight is accepted")
	}
}

func TestRetainedMessagesAreLimited(t *testing.T) {
	n := newTarget(t)
	n.do(&command.VHostLimits{VHost: "/", Limits: command.Limits{Set: []command.Limit{{Name: "max-message-bytes", Value: 100_000}}}})
	retain := func(topic string) string {
		return "\x33" + withLength(mqttString(topic)+"\x00\x01\x00"+strings.Repeat("x", 60_000))
	}
	c := n.mqttLogin()
	c.exchange(retain("a"), 0x40, "\x00\x01\x10") // no subscribers
	c.exchange(retain("b"), 0x40, "\x00\x01\x97") // quota exceeded
}
