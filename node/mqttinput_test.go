package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

// A device is an MQTT client that sends and receives parsed packets.
type device struct {
	mqttClient
	version mqtt.Version
	packets *mqtt.Reader
	connack mqtt.Connack
}

// device connects as ann, with MQTT 5.0 unless m has another version.
func (n target) device(m mqtt.Connect) *device {
	n.t.Helper()
	if m.Version == 0 {
		m.Version = mqtt.V5
	}
	if !m.HasUser {
		m.HasUser, m.HasPassword, m.User, m.Password = true, true, []byte("ann"), []byte("pw")
	}
	d := &device{mqttClient: n.dialPort("mqtt"), version: m.Version}
	d.packets = mqtt.NewReader(d.in, mqtt.MaxLength)
	d.send(m.Append(nil))
	var err error
	d.connack, err = mqtt.ParseConnack(d.expect(mqtt.CONNACK), d.version)
	n.must(err)
	return d
}

// persistent is a CONNECT with a session that outlives the connection.
func persistent(client string) mqtt.Connect {
	return mqtt.Connect{Client: []byte(client), Properties: mqtt.Properties(nil).AppendNumber(mqtt.SessionExpiry, 600)}
}

func (d *device) send(b []byte) {
	d.t.Helper()
	_, err := d.conn.Write(b)
	d.must(err)
}

func (d *device) expect(want mqtt.Type) mqtt.Packet {
	d.t.Helper()
	p, err := d.packets.ReadPacket()
	d.must(err)
	if p.Type != want {
		d.t.Fatalf("got %s %.80q, want %s", p.Type, p.Body, want)
	}
	return p
}

// subscribe returns the code of the SUBACK.
func (d *device) subscribe(filter string, qos uint8) mqtt.ReasonCode {
	d.t.Helper()
	m := mqtt.Subscribe{ID: 1, Filters: []mqtt.Subscription{{Filter: []byte(filter), Options: mqtt.Options{QoS: qos}}}}
	d.send(m.Append(nil, d.version))
	body := d.expect(mqtt.SUBACK).Body
	return mqtt.ReasonCode(body[len(body)-1])
}

// publish sends a message with QoS 1, and returns the code of the PUBACK.
func (d *device) publish(topic, payload string, retain bool) mqtt.ReasonCode {
	d.t.Helper()
	d.send((&mqtt.Publish{QoS: 1, ID: 1, Retain: retain, Topic: []byte(topic), Payload: []byte(payload)}).Append(nil, d.version))
	ack, err := mqtt.ParseAck(d.expect(mqtt.PUBACK), d.version)
	d.must(err)
	return ack.Code
}

// receive returns the next message, which is valid until the next packet, and acknowledges QoS 1.
func (d *device) receive() (m mqtt.Publish) {
	d.t.Helper()
	d.must(m.Parse(d.expect(mqtt.PUBLISH), d.version))
	if m.QoS == 1 {
		d.send((&mqtt.Ack{Type: mqtt.PUBACK, ID: m.ID}).Append(nil, d.version))
	}
	return m
}

func (d *device) wantTopics(topics ...string) {
	d.t.Helper()
	for _, want := range topics {
		if got := d.receive().Topic; string(got) != want {
			d.t.Fatalf("got topic %q, want %q", got, want)
		}
	}
}

// disconnect returns when the node has closed the session.
func (d *device) disconnect() {
	d.t.Helper()
	d.send((&mqtt.Disconnect{}).Append(nil, d.version))
	for {
		if _, err := d.packets.ReadPacket(); err != nil {
			return
		}
	}
}

// TestMQTTNarrowedPermission checks that a device keeps its other subscriptions, and gets nothing
// that waited for the forbidden one.
func TestMQTTNarrowedPermission(t *testing.T) {
	n := newTarget(t)
	away, here, publisher := n.device(persistent("away")), n.device(persistent("here")), n.device(mqtt.Connect{})
	for _, d := range []*device{away, here} {
		d.subscribe("secret", 1)
		d.subscribe("open", 1)
	}
	away.disconnect()
	publisher.publish("secret", "m", false)
	here.wantTopics("secret")
	n.do(&command.TopicPermissionSet{User: "ann", VHost: "/", Exchange: "amq.topic", Write: ".*", Read: "^open$"})
	if away = n.device(persistent("away")); away.connack.Code != mqtt.Success || !away.connack.Present {
		t.Fatalf("CONNACK: %+v", away.connack)
	}
	bound := func(client string) bool {
		all := mqttState{n.Node}.Bindings("/", "mqtt-subscription-"+client+"qos1")
		return slices.ContainsFunc(all, func(b topology.Binding) bool { return b.Key == "secret" })
	}
	within(t, "both subscriptions are dropped", func() bool { return !bound("here") && !bound("away") })
	publisher.publish("secret", "m", false)
	publisher.publish("open", "m", false)
	away.wantTopics("open")
	here.wantTopics("open")
	n.do(&command.PermissionClear{User: "ann", VHost: "/"})
	if code := here.expect(mqtt.DISCONNECT).Body[0]; code != byte(mqtt.NotAuthorized) {
		t.Errorf("without access to the vhost: code %#x", code)
	}
}

func TestMQTTConnectDetails(t *testing.T) {
	n := newTarget(t, func(cfg *Config) { cfg.MQTT.KeepAlive = 60e9 })
	for asked, want := range map[uint16]uint32{0: 60, 61: 60, 60: 0, 59: 0} {
		if got, _ := n.device(mqtt.Connect{KeepAlive: asked}).connack.Properties.Number(mqtt.ServerKeepAlive); got != want {
			t.Errorf("keep-alive %d: the server sets %d, want %d", asked, got, want)
		}
	}
	for password, want := range map[string]mqtt.ReasonCode{"": mqtt.Success, "pw": mqtt.BadUserNameOrPassword} {
		if got := n.device(mqtt.Connect{HasUser: true, HasPassword: true, Password: []byte(password)}).connack.Code; got != want {
			t.Errorf("empty user name, password %q: code %#x", password, got)
		}
	}
	old := mqtt.Connect{Version: mqtt.V31, Client: []byte("old")}
	n.device(old).disconnect()
	d := n.device(old)
	if d.connack.Present {
		t.Error("3.1 has no flag Session Present")
	}
	d.exchange("\x6a\x02\x00\x05", 0x70, "\x00\x05")                  // PUBREL with DUP
	d.exchange("\x8a\x06\x00\x06\x00\x01a\x00", 0x90, "\x00\x06\x00") // SUBSCRIBE with DUP
	d.exchange("\x38\x04\x00\x01am", 0x30, "\x00\x01am")              // QoS 0 with DUP
	// The flags announce a user name, a password and the QoS of a will. None of them follows.
	n.dialPort("mqtt").exchange("\x10"+withLength(mqttString("MQIsdp")+"\x03\xca\x00\x00"+mqttString("x")), 0x20, "\x00\x00")
}

// TestMQTTCrossing sends what the other protocol cannot carry as it is.
func TestMQTTCrossing(t *testing.T) {
	n := newTarget(t)
	conn, err := amqp.DialConfig("amqp://ann:pw@"+n.amqp.Addr().String(), amqp.Config{FrameSize: 4096})
	n.must(err)
	defer conn.Close()
	ch, err := conn.Channel()
	n.must(err)
	d := n.device(mqtt.Connect{})
	d.subscribe("#", 1)
	for key, topic := range map[string]string{"": "/", "a.*.#": "a/%2A/%23", "a.\xff\x00": "a/%FF%00", "a\nü": "a%0Aü"} {
		n.must(ch.Publish("amq.topic", key, false, false, amqp.Publishing{Headers: amqp.Table{"x-correlation-id": []byte{0xff}}}))
		m := d.receive()
		if id, _ := m.Properties.Bytes(mqtt.CorrelationData); string(m.Topic) != topic || string(id) != "\xff" {
			t.Errorf("key %q: topic %q, correlation data %q", key, m.Topic, id)
		}
	}
	_, err = ch.QueueDeclare("q", true, false, false, false, nil)
	n.must(err)
	n.must(ch.QueueBind("q", "#", "amq.topic", false, nil))
	got, err := ch.Consume("q", "", true, false, false, false, nil)
	n.must(err)
	for _, topic := range []string{strings.Repeat("ü", 200), strings.Repeat("ü", 200) + ".a"} {
		large := mqtt.Properties(nil).AppendUser([]byte("small"), nil).AppendUser([]byte("large"), []byte(strings.Repeat("x", 5000)))
		d.send((&mqtt.Publish{Topic: []byte(topic), Properties: large}).Append(nil, mqtt.V5))
		d.wantTopics(topic)
		want := fmt.Sprint(amqp.Table{"small": "", "x-mqtt-topic": topic, "x-headers-omitted": 1})
		if m := next(t, got); m.RoutingKey != topic[:254] || fmt.Sprint(m.Headers) != want {
			t.Errorf("key %q, headers %.999v", m.RoutingKey, m.Headers)
		}
	}
}

// TestSysIsReserved tries each way to fake a statistic.
func TestSysIsReserved(t *testing.T) {
	const fake, state = "$SYS/broker/fake", "$SYS/broker/connection/bridge/state"
	n := newTarget(t)
	watcher := n.device(mqtt.Connect{})
	watcher.subscribe(fake, 1)
	watcher.subscribe("$SYS/broker/connection/#", 1)
	bridge := n.device(mqtt.Connect{Client: []byte("bridge"), Will: &mqtt.Will{Topic: []byte(fake), Payload: []byte("m"), Retain: true}})
	for _, topic := range []string{fake, "$SYS", "$SYS.broker.fake", "$SYS/broker/connection/other/state"} {
		if code := bridge.publish(topic, "m", true); code != mqtt.NotAuthorized {
			t.Errorf("%s: code %#x", topic, code)
		}
	}
	ch := n.channel()
	n.must(ch.ExchangeBind("amq.topic", "", "amq.fanout", false, nil))
	n.must(ch.Publish("amq.fanout", "$SYS.broker.fake", false, false, amqp.Publishing{}))
	_, err := ch.QueueDeclare("barrier", true, false, false, false, nil)
	n.must(err)
	n.must(ch.Publish("amq.topic", "$SYS.broker.fake", false, false, amqp.Publishing{}))
	within(t, "the channel is closed", ch.IsClosed)
	r, err := (broker{n.Node}).Propose(t.Context(), &command.Publish{VHost: []byte("/"), Exchange: []byte("amq.topic"), Key: []byte("$SYS.a")})
	if err != nil || r.Err == nil || r.Err.Code != command.AccessRefused {
		t.Errorf("publish over HTTP: %v, %v", r.Err, err)
	}
	bridge = n.device(mqtt.Connect{Client: []byte("bridge"), Will: &mqtt.Will{Topic: []byte(state), Payload: []byte("0"), QoS: 1}})
	bridge.publish(state, "1", true)
	n.must(bridge.conn.Close())
	watcher.wantTopics(state, state)
	late := n.device(mqtt.Connect{})
	late.subscribe(fake, 0)
	late.subscribe(state, 0)
	late.wantTopics(state)
}

// TestRetainedUnderLimits stores retained messages while a subscriber's queue is full, and checks
// that a slow new subscriber gets all of them, also across a reconnect.
func TestRetainedUnderLimits(t *testing.T) {
	const count = 150
	n := newTarget(t)
	publisher := n.device(mqtt.Connect{})
	for i, definition := range []wire.Table{
		{{Name: "max-length", Value: int64(1)}}, {{Name: "max-length", Value: int64(0)}, {Name: "overflow", Value: "reject-publish"}},
		{{Name: "max-length-bytes", Value: int64(1)}}, {{Name: "message-ttl", Value: int64(0)}},
	} {
		n.do(&command.PolicyPut{VHost: "/", Name: "p", Pattern: "^mqtt-", ApplyTo: "queues", Definition: definition})
		topic := func(k int) string { return fmt.Sprintf("%d/%03d", i, k) }
		full := n.device(persistent(fmt.Sprint("full", i)))
		full.subscribe(fmt.Sprint(i, "/#"), 1)
		full.disconnect()
		for k := range count {
			publisher.send((&mqtt.Publish{QoS: 1, ID: uint16(k + 1), Retain: true, Topic: []byte(topic(k)), Payload: []byte("on")}).Append(nil, mqtt.V5))
		}
		for range count {
			publisher.expect(mqtt.PUBACK)
		}
		slow := persistent(fmt.Sprint("slow", i))
		slow.Properties = slow.Properties.AppendNumber(mqtt.ReceiveMaximum, 2)
		d := n.device(slow)
		d.subscribe(fmt.Sprint(i, "/#"), 1)
		d.expect(mqtt.PUBLISH)
		d.expect(mqtt.PUBLISH)
		d.send([]byte{byte(mqtt.PINGREQ) << 4, 0})
		d.expect(mqtt.PINGRESP) // and no third message
		d.disconnect()
		d = n.device(slow)
		for k := range count {
			if m := d.receive(); string(m.Topic) != topic(k) || m.QoS != 1 || !m.Retain {
				t.Fatalf("%v: got %+v, want %s", definition, m, topic(k))
			}
		}
	}
}

func TestRetainedInFullVHost(t *testing.T) {
	n := newTarget(t)
	d := n.device(mqtt.Connect{})
	d.publish("state", "on", true)
	d.publish("tail", strings.Repeat("x", 50_000), true)
	n.do(&command.VHostLimits{VHost: "/", Limits: command.Limits{Set: []command.Limit{{Name: "max-message-bytes", Value: 40_000}}}})
	if replaced, added := d.publish("state", "off", true), d.publish("new", "on", true); replaced >= 0x80 || added != mqtt.QuotaExceeded {
		t.Errorf("code %#x for a replacement, %#x for a new topic", replaced, added)
	}
	d.subscribe("#", 1)
	if m := d.receive(); string(m.Payload) != "off" || !m.Retain {
		t.Errorf("got %+v", m)
	}
	d.wantTopics("tail")
}

// TestSysStatistics checks that a client gets the numbers of its own vhost, first as retained
// messages and then as they change.
func TestSysStatistics(t *testing.T) {
	const broker = "$SYS/broker/"
	n := newTarget(t, func(cfg *Config) { cfg.MQTT.SysInterval, cfg.Version = 10*time.Millisecond, "1.2.3" })
	n.do(&command.VHostPut{Name: "other"})
	n.do(&command.PermissionSet{User: "ann", VHost: "other", Configure: ".*", Write: ".*", Read: ".*"})
	n.device(mqtt.Connect{HasUser: true, HasPassword: true, User: []byte("other:ann"), Password: []byte("pw")}).publish("a", "m", true)
	away, publisher := n.device(persistent("away")), n.device(mqtt.Connect{})
	away.subscribe("a", 1)
	away.disconnect()
	publisher.publish("a", "12345", true)

	d, got := n.device(mqtt.Connect{}), make(map[string]string)
	d.subscribe("$SYS/#", 1)
	await := func(want map[string]string) {
		t.Helper()
		for topic, value := range want {
			for got[topic] != value {
				m := d.receive()
				name := strings.TrimPrefix(string(m.Topic), broker)
				if _, known := got[name]; known == m.Retain || name == "version" && known {
					t.Fatalf("%s comes with retain %t after %q", name, m.Retain, got[name])
				}
				got[name] = string(m.Payload)
			}
		}
	}
	await(map[string]string{
		"version": "warren version 1.2.3", "clients/connected": "2", "clients/disconnected": "1", "clients/total": "3",
		"clients/maximum": "2", "subscriptions/count": "2", "retained messages/count": "1", "store/messages/count": "2",
		"store/messages/bytes": "10", "publish/messages/received": "1", "publish/bytes/received": "5", "messages/received": "7",
	})
	publisher.publish("b", "m", true)
	publisher.send((&mqtt.Publish{Topic: []byte("a")}).Append(nil, mqtt.V5)) // QoS 0 for an absent client
	await(map[string]string{"retained messages/count": "2", "publish/messages/received": "3", "publish/messages/dropped": "1"})
	brief := mqtt.Connect{Client: []byte("brief"), Properties: mqtt.Properties(nil).AppendNumber(mqtt.SessionExpiry, 1)}
	n.device(brief).disconnect()
	await(map[string]string{"clients/expired": "1", "clients/maximum": "3"})
	for _, topic := range []string{"bytes/received", "bytes/sent", "messages/sent", "publish/bytes/sent", "load/bytes/received/1min"} {
		for got[topic] == "" || strings.Trim(got[topic], "0.") == "" {
			m := d.receive()
			got[strings.TrimPrefix(string(m.Topic), broker)] = string(m.Payload)
		}
	}
	if got["heap/current"] != "" {
		t.Error("a user without a tag sees the memory of the node")
	}
	admin := n.device(mqtt.Connect{HasUser: true})
	admin.subscribe(broker+"heap/current", 0)
	admin.wantTopics(broker + "heap/current")
	n.do(&command.TopicPermissionSet{User: "ann", VHost: "/", Exchange: "amq.topic", Write: ".*", Read: "^[^$]"})
	if code := n.device(mqtt.Connect{}).subscribe("$SYS/#", 0); code != mqtt.NotAuthorized {
		t.Errorf("without a topic permission: code %#x", code)
	}
}
