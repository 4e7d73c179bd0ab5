package integration

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
	"warren/integration/mqtt"
)

// mosquitto runs a command-line client to its end, or until it has a message, and returns its output.
func mosquitto(t testing.TB, program, addr string, args ...string) string {
	t.Helper()
	host, port, err := net.SplitHostPort(addr)
	must(t, err)
	p := harness.StartProgram(t, "", nil, needProgram(t, program), append([]string{"-h", host, "-p", port, "-V", "5", "-q", "1"}, args...)...)
	_ = p.Wait(t) // the output says what went wrong
	return strings.Join(p.Lines(), "\n")
}

// TestMQTTAccess logs in to a vhost, and publishes and subscribes with topic permissions that contain
// the client id. Limits of the vhost refuse a subscription and a connection.
func TestMQTTAccess(t *testing.T) {
	skipWithPeer(t)
	n, vhost := sharedCluster(t, 1).node(0), unique(t)
	n.ctl(t, "add_vhost", vhost)
	t.Cleanup(func() { n.ctl(t, "delete_vhost", vhost) })
	n.addUser(t, vhost, "secret", "")
	t.Cleanup(func() { n.ctl(t, "delete_user", vhost) })
	n.ctl(t, "set_permissions", "-p", vhost, vhost, ".*", ".*", ".*")
	n.ctl(t, "set_topic_permissions", "-p", vhost, vhost, "amq.topic", `^devices\.{client_id}\.`, `^devices\.{client_id}\.`)
	login := func(args ...string) []string {
		return append([]string{"-u", vhost + ":" + vhost, "-P", "secret", "-i", "device1"}, args...)
	}
	if out := mosquitto(t, "mosquitto_pub", n.MQTT, login("-t", "devices/device1/state", "-m", "on", "-r")...); out != "" {
		t.Errorf("publish: %s", out)
	}
	if out := mosquitto(t, "mosquitto_sub", n.MQTT, login("-t", "devices/device1/#", "-C", "1")...); out != "on" {
		t.Errorf("subscribe: %s", out)
	}
	if out := mosquitto(t, "mosquitto_pub", n.MQTT, login("-t", "devices/device2/state", "-m", "on")...); !strings.Contains(out, "Not authorized") {
		t.Errorf("publish to the topic of another device: %s", out)
	}
	if out := mosquitto(t, "mosquitto_sub", n.MQTT, login("-t", "devices/device2/#")...); !strings.Contains(out, "denied") {
		t.Errorf("subscribe to the topics of another device: %s", out)
	}
	if out := mosquitto(t, "mosquitto_sub", n.MQTT, login("-i", "*", "-t", "devices/+/#", "-C", "1")...); !strings.Contains(out, "denied") {
		t.Errorf("subscribe with a wildcard as client id: %s", out)
	}
	for _, wrong := range [][]string{{"-u", vhost, "-P", "wrong"}, {"-u", vhost}, {"-P", "guest"}} {
		if out := mosquitto(t, "mosquitto_pub", n.MQTT, append(wrong, "-t", "a", "-m", "b")...); !strings.Contains(out, "Bad User Name or Password") {
			t.Errorf("%q: %s", wrong, out)
		}
	}
	n.ctl(t, "set_vhost_limits", "-p", vhost, `{"max-queues": 0}`)
	if out := mosquitto(t, "mosquitto_sub", n.MQTT, login("-t", "devices/device1/#", "-d")...); !strings.Contains(out, fmt.Sprint("Subscribed (mid: 1): ", 0x97)) {
		t.Errorf("subscribe without a queue: %s", out)
	}
	n.ctl(t, "set_vhost_limits", "-p", vhost, `{"max-connections": 0}`)
	if out := mosquitto(t, "mosquitto_pub", n.MQTT, login("-t", "devices/device1/state", "-m", "on")...); !strings.Contains(out, "Quota exceeded") {
		t.Errorf("connect beyond the limit: %s", out)
	}
}

// TestMQTTWithTLS logs in with a certificate.
func TestMQTTWithTLS(t *testing.T) {
	t.Parallel()
	a, addr := newAuthority(t), harness.FreeAddr()
	a.issue(t, "device", "guest")
	startSecure(t, a, 1, "--mqtts-addr", addr)
	certificate := []string{"--cafile", a.file("ca"), "--cert", a.file("device"), "--key", a.file("device-key")}
	if out := mosquitto(t, "mosquitto_pub", addr, append(certificate, "-t", "a", "-m", "secure", "-r")...); out != "" {
		t.Errorf("publish: %s", out)
	}
	if out := mosquitto(t, "mosquitto_sub", addr, append(certificate, "-t", "a", "-C", "1")...); out != "secure" {
		t.Errorf("subscribe: %s", out)
	}
}

// TestMQTTManagement finds an MQTT client in the HTTP API, and closes its connection there.
func TestMQTTManagement(t *testing.T) {
	skipWithPeer(t)
	n, id := sharedCluster(t, 1).node(0), unique(t)
	client := mqtt.NewPatient(t, id, n.MQTT)
	must(t, client.Subscribe("a/"+id))
	var all []struct {
		Name, Protocol string
		Client         struct {
			ID string `json:"client_id"`
		} `json:"client_properties"`
	}
	must(t, n.Get("/api/connections?name="+id, &all))
	if len(all) != 1 || all[0].Protocol != "MQTT 5-0" || all[0].Client.ID != id {
		t.Fatalf("connections: %+v", all)
	}
	if out := n.ctl(t, "list_mqtt_connections", "-q", "client_id", "protocol"); !strings.Contains(out, id+"\tMQTT 5-0") {
		t.Errorf("list_mqtt_connections prints:\n%s", out)
	}
	if out := n.ctl(t, "list_queues", "-q", "name", "consumers"); !strings.Contains(out, fmt.Sprintf("mqtt-subscription-%sqos1\t1", id)) {
		t.Errorf("list_queues prints:\n%s", out)
	}
	n.ctl(t, "close_connection", all[0].Name, "enough")
	must(t, client.Publish(1, "b/"+id, ""))
	if client.Reconnects != 2 {
		t.Errorf("after close_connection, the client has connected %d times, want 2", client.Reconnects)
	}
}

// TestMQTTExpiry wants a subscriber to learn how long an AMQP message still lives, although its
// application has set a timestamp by which it had expired.
func TestMQTTExpiry(t *testing.T) {
	skipWithPeer(t)
	n, id := sharedCluster(t, 1).node(0), unique(t)
	subscribe := func(args ...string) string {
		return mosquitto(t, "mosquitto_sub", n.MQTT, append([]string{"-i", id, "-c", "-x", "600", "-t", "a/" + id}, args...)...)
	}
	if out := subscribe("-E"); out != "" {
		t.Fatalf("subscribe: %s", out)
	}
	confirmed(t, openConfirming(t, n), "amq.topic", "a."+id, amqp.Publishing{
		DeliveryMode: amqp.Persistent, Expiration: "6000000", Timestamp: time.Now().Add(-time.Hour), Body: []byte("m"),
	})
	out := subscribe("-C", "1", "-F", "%E")
	if left, err := strconv.Atoi(out); err != nil || left > 6000 || left < 6000-int(harness.Patience.Seconds()) {
		t.Errorf("a message that was to live for 6000 seconds has %s left", out)
	}
}

// TestMQTTDirect wants a client to get what an AMQP client sends straight to its queue.
func TestMQTTDirect(t *testing.T) {
	skipWithPeer(t)
	n, id := sharedCluster(t, 1).node(0), unique(t)
	queue := fmt.Sprintf("mqtt-subscription-%sqos1", id)
	subscribe := func(args ...string) string {
		return mosquitto(t, "mosquitto_sub", n.MQTT, append([]string{"-i", id, "-c", "-x", "600", "-t", "a/" + id}, args...)...)
	}
	subscribe("-E")
	if strings.Contains(n.ctl(t, "export_definitions", "-"), queue) {
		t.Error("definitions include the queue of an MQTT session")
	}
	confirmed(t, openConfirming(t, n), "", queue, amqp.Publishing{DeliveryMode: amqp.Persistent, Body: []byte("m")})
	if out := subscribe("-C", "1", "-F", "%t %q %p"); out != queue+" 1 m" {
		t.Errorf("got %q", out)
	}
}

// TestMQTTQueues deletes the queue of a client that is connected, whose session must end with it. The
// next queue rejects messages, which must disconnect a publisher with MQTT 3.1.1. Where an AMQP client
// has declared the queue, the client gets no subscription, and one as soon as the queue is deleted.
func TestMQTTQueues(t *testing.T) {
	skipWithPeer(t)
	n, id := sharedCluster(t, 1).node(0), unique(t)
	queue := fmt.Sprintf("mqtt-subscription-%sqos1", id)
	text := func(s string) string { return string([]byte{byte(len(s) >> 8), byte(len(s))}) + s }
	packet := func(first byte, body string) string { return string([]byte{first, byte(len(body))}) + body }
	exchange := func(c net.Conn, sent, want string) {
		t.Helper()
		must(t, c.SetDeadline(time.Now().Add(harness.Patience)))
		_, err := io.WriteString(c, sent)
		must(t, err)
		got := make([]byte, max(len(want), 1))
		if n, err := io.ReadFull(c, got); string(got[:n]) != want || want == "" && !errors.Is(err, io.EOF) {
			t.Fatalf("got %x, %v, want %x", got[:n], err, want)
		}
	}
	subscribe := packet(0x82, "\x00\x01"+text("a/"+id)+"\x01")
	subscribed, refused := "\x90\x03\x00\x01\x01", "\x90\x03\x00\x01\x80"
	connect := func(answer string) net.Conn {
		t.Helper()
		c, err := net.Dial("tcp", n.MQTT)
		must(t, err)
		t.Cleanup(func() { _ = c.Close() })
		noSession := "\x20\x02\x00\x00"
		exchange(c, packet(0x10, text("MQTT")+"\x04\xc0\x00\x00"+text(id)+text("guest")+text("guest")), noSession)
		exchange(c, subscribe, answer)
		return c
	}
	ch := open(t, n)
	declareDurable(t, ch, queue)
	c := connect(refused)
	publish, published := packet(0x32, text("a/"+id)+"\x00\x02m"), "\x40\x02\x00\x02"
	exchange(c, publish, published)
	if purged, err := ch.QueuePurge(queue, false); err != nil || purged != 0 {
		t.Errorf("the queue of an AMQP client has %d messages of a refused subscription, %v", purged, err)
	}
	n.ctl(t, "delete_queue", queue)
	exchange(c, subscribe, subscribed)
	closed := ""
	n.ctl(t, "delete_queue", queue)
	exchange(c, "", closed)
	c = connect(subscribed)
	n.ctl(t, "set_policy", id, "^"+queue, `{"max-length": 0, "overflow": "reject-publish"}`)
	t.Cleanup(func() { n.ctl(t, "clear_policy", id) })
	exchange(c, publish, closed)
}

// TestMQTTCrossingClients sends what the other protocol cannot carry to clients that are strict about
// it: libmosquitto refuses control characters, and pika decodes a routing key only if it is UTF-8.
func TestMQTTCrossingClients(t *testing.T) {
	skipWithPeer(t)
	n, id := sharedCluster(t, 1).node(0), unique(t)
	subscribe := func(args ...string) string {
		return mosquitto(t, "mosquitto_sub", n.MQTT, append([]string{"-i", id, "-c", "-x", "600", "-t", id + "/in/#"}, args...)...)
	}
	subscribe("-E")
	confirmed(t, openConfirming(t, n), "amq.topic", id+".in.*.\xff\t", amqp.Publishing{
		DeliveryMode: amqp.Persistent, ContentType: "a\x01", Headers: amqp.Table{"trace": "one\ntwo"},
	})
	if got, want := subscribe("-C", "1", "-F", "%t %C %P"), id+"/in/%2A/%FF%09 a%01 trace:one%0Atwo"; got != want {
		t.Errorf("mosquitto_sub got %q, want %q", got, want)
	}

	ch := open(t, n)
	declareDurable(t, ch, id)
	must(t, ch.QueueBind(id, id+".out.#", "amq.topic", false, nil))
	long := strings.Repeat("€", 100)
	for _, pad := range []string{"", "a", "aa"} { // one of them has its 255th byte inside a character
		mosquitto(t, "mosquitto_pub", n.MQTT, "-t", id+"/out/"+pad+long, "-m", "m", "-D", "publish", "content-type", long,
			"-D", "publish", "correlation-data", long, "-D", "publish", "response-topic", long, "-D", "publish", "user-property", long, "v",
			"-D", "publish", "user-property", "large", strings.Repeat("x", 9000))
	}
	const script = `import sys, pika
channel = pika.BlockingConnection(pika.URLParameters("amqp://" + sys.argv[1] + "/?frame_max=4096")).channel()
for _ in range(3):
    method, properties, _ = channel.basic_get(sys.argv[2], auto_ack=True)
    assert properties.headers["x-mqtt-topic"].replace("/", ".").startswith(method.routing_key)
    assert properties.headers["x-mqtt-content-type"] == properties.headers["x-correlation-id"] == properties.headers["x-reply-to-topic"]
    assert "large" not in properties.headers and properties.headers["x-headers-omitted"] == 2
`
	harness.RunProgram(t, "", nil, pythonWithPika(t), "-B", "-c", script, n.AMQP, id)
}
