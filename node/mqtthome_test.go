package node

import (
	"slices"
	"testing"

	"warren/fsm/command"
	"warren/protocol/mqtt"
)

// subscribeWith subscribes with options and a subscription identifier.
func (d *device) subscribeWith(filter string, o mqtt.Options, identifier uint32) {
	d.t.Helper()
	m := mqtt.Subscribe{
		ID: 1, Filters: []mqtt.Subscription{{Filter: []byte(filter), Options: o}},
		Properties: mqtt.Properties(nil).AppendNumber(mqtt.SubscriptionIdentifier, identifier),
	}
	d.send(m.Append(nil, d.version))
	d.expect(mqtt.SUBACK)
}

// TestMQTTRetainedIsForOneSubscription has overlapping filters. Clients that dispatch by identifier
// would otherwise run the handlers of older subscriptions again.
func TestMQTTRetainedIsForOneSubscription(t *testing.T) {
	d := newTarget(t).device(mqtt.Connect{})
	d.publish("light/hall", "on", true)
	for i, filter := range []string{"light/#", "light/+", "light/hall"} {
		want := uint32(i + 1)
		d.subscribeWith(filter, mqtt.Options{QoS: uint8(2 - i)}, want)
		var got []uint32
		for v := range d.receive().Properties.All() {
			got = append(got, v.Number)
		}
		if !slices.Equal(got, []uint32{want}) {
			t.Errorf("%s: got identifiers %v, want %d", filter, got, want)
		}
	}
}

// TestMQTTNoLocalRetained checks that a bridge does not get its own, perhaps stale, state back.
func TestMQTTNoLocalRetained(t *testing.T) {
	n := newTarget(t)
	bridge := n.device(mqtt.Connect{})
	bridge.subscribeWith("unused", mqtt.Options{NoLocal: true}, 1)
	bridge.publish("state/a", "own", true)
	n.device(mqtt.Connect{}).publish("state/b", "other", true)
	for qos := range uint8(2) {
		bridge.subscribeWith("state/#", mqtt.Options{QoS: qos, NoLocal: true}, 1)
		bridge.wantTopics("state/b")
	}
}

// TestMQTTBridgeWithoutStatePermission checks that a bridge stays connected if its user may publish
// only the bridged topics. It reports its state first on each connection.
func TestMQTTBridgeWithoutStatePermission(t *testing.T) {
	n := newTarget(t)
	n.do(&command.TopicPermissionSet{User: "ann", VHost: "/", Exchange: "amq.topic", Write: `^site\.`, Read: ".*"})
	watcher := n.device(mqtt.Connect{})
	watcher.subscribe("$SYS/broker/connection/#", 1)
	watcher.subscribe("site/#", 1)
	bridge := n.device(mqtt.Connect{Version: mqtt.V311, Client: []byte("b"), Clean: true})
	bridge.publish("$SYS/broker/connection/b/state", "1", true)
	bridge.publish("site/a", "m", false)
	watcher.wantTopics("site/a")
}

// TestMQTTBridgeForwardsSys checks that a bridge stays connected if it forwards the statistics of
// its own broker. They are retained there, so it sends them on each connection.
func TestMQTTBridgeForwardsSys(t *testing.T) {
	const topic = "$SYS/broker/connection/other/state"
	n := newTarget(t)
	watcher := n.device(mqtt.Connect{})
	watcher.subscribe(topic, 1)
	watcher.subscribe("site/#", 1)
	for _, version := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		bridge := n.device(mqtt.Connect{Version: version, Client: []byte("b"), Clean: true})
		bridge.send((&mqtt.Publish{Topic: []byte(topic), Payload: []byte("1")}).Append(nil, version))
		bridge.publish(topic, "1", true)
		bridge.publish("site/a", "m", false)
		watcher.wantTopics("site/a")
	}
}

// TestMQTTRefusalKeepsOrder sends forbidden messages between others, in one write.
func TestMQTTRefusalKeepsOrder(t *testing.T) {
	n := newTarget(t)
	topics := []string{"a", "$SYS/x", "$SYS/y", "b", "$SYS/z"}
	for _, v := range []mqtt.Version{mqtt.V311, mqtt.V5} {
		d := n.device(mqtt.Connect{Version: v, Client: []byte("bridge"), Clean: true})
		var packets []byte
		for i, topic := range topics {
			packets = (&mqtt.Publish{QoS: 1, ID: uint16(i + 1), Topic: []byte(topic)}).Append(packets, v)
		}
		d.send(packets)
		for i := range topics {
			if ack, err := mqtt.ParseAck(d.expect(mqtt.PUBACK), v); err != nil || int(ack.ID) != i+1 {
				t.Fatalf("%v: answer %d is for message %d, %v", v, i+1, ack.ID, err)
			}
		}
	}
}
