package mqtt

import (
	"strings"

	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/protocol/mqtt"
)

// This file translates what the machine holds back to MQTT's terms, for the HTTP API.

// A Subscription describes a topic filter of a client.
type Subscription struct {
	Filter     string
	Group      string // of a shared subscription; else empty
	Identifier uint32 // 0: none
	mqtt.Options
}

// Subscriptions returns the subscriptions that a consumer of a session serves. bindings lead to the
// consumer's queue.
func Subscriptions(exchange, tag string, bindings []topology.Binding) (all []Subscription) {
	for _, s := range subscriptionsOf(exchange, tag, func() []topology.Binding { return bindings }) {
		group := ""
		if s.shared() {
			group = strings.SplitN(s.name, "/", 3)[1]
		}
		all = append(all, Subscription{s.filter, group, s.identifier, s.Options})
	}
	return all
}

// Decode returns a message of the machine as an MQTT 5.0 client published it.
func Decode(m *command.Message) mqtt.Publish {
	r := (&connection{version: mqtt.V5, scratch: new(scratch)}).parse(m, 0)
	return mqtt.Publish{QoS: r.qos, Retain: r.retain, Topic: r.topic, Properties: r.properties, Payload: m.Body}
}

// PermissionKey returns the routing key that topic permissions see for a topic.
func PermissionKey(topic string) string { return string(appendRabbitKey(nil, topic)) }

// Queues returns the names of a client's own queues.
func Queues(client string) []string {
	c := &connection{client: client}
	return []string{c.queueName(tagQoS0), c.queueName(tagQoS1)}
}
