// Package mqtt serves what MQTT clients hold in the cluster: sessions and retained messages.
// RabbitMQ has no such resources.
package mqtt

import (
	"bytes"
	"cmp"
	"net/http"
	"unicode/utf8"

	"warren/fsm"
	"warren/fsm/access"
	"warren/node/management/clients"
	"warren/node/management/request"
	server "warren/node/mqtt"
	"warren/protocol/mqtt"
)

type object = request.Object

type call struct {
	*clients.Call
	exchange string
}

// Routes returns the resources. MQTT clients publish to exchange.
func Routes(node clients.Node, exchange string) []request.Route {
	exchange = cmp.Or(exchange, server.DefaultExchange)
	h := request.Handlers[*call](func(c *request.Call) *call { return &call{clients.NewCall(c, node), exchange} })
	return []request.Route{
		h.Handle(http.MethodGet, "mqtt/summary", (*call).summary),
		h.Handle(http.MethodGet, "mqtt/summary/{vhost}", (*call).summary),
		h.Handle(http.MethodGet, "mqtt/sessions", (*call).listSessions),
		h.Handle(http.MethodGet, "mqtt/sessions/{vhost}", (*call).listSessions),
		h.Handle(http.MethodGet, "mqtt/sessions/{vhost}/{client}", (*call).session),
		h.Handle(http.MethodDelete, "mqtt/sessions/{vhost}/{client}", (*call).endSession),
		h.Handle(http.MethodGet, "mqtt/sessions/{vhost}/{client}/subscriptions", (*call).listSubscriptions),
		h.Handle(http.MethodGet, "mqtt/retained/{vhost}", (*call).listRetained),
		h.Handle(http.MethodDelete, "mqtt/retained/{vhost}", (*call).deleteRetained),
		h.Handle(http.MethodGet, "mqtt/retained/{vhost}/count", (*call).countRetained),
	}
}

func (c *call) summary() error {
	vhosts, err := c.VHosts()
	if err != nil {
		return err
	}
	var sum fsm.MQTTCounts
	c.ViewEach(len(vhosts), func(m *fsm.Machine, i int) { sum.Add(m.MQTTCounts(vhosts[i])) })
	return c.One(object{
		"sessions_connected": sum.Connected, "sessions_absent": sum.Absent, "subscriptions": sum.Subscriptions,
		"retained_messages": sum.Retained, "retained_bytes": sum.RetainedBytes,
	})
}

// topicsWith returns a test of the user's right to a topic, and refuses users without that right to
// the exchange. Tags grant no right to messages. The test must not run in a view.
func (c *call) topicsWith(right access.Right) (allows func(topic string) bool, err error) {
	rules := c.Access.Rules(c.User, c.Params["vhost"])
	need := access.Need{Right: right, Exchange: true, Name: c.exchange}
	if !rules.Allows(&need) {
		return nil, request.Refused(need.Refusal(c.User, c.Params["vhost"]))
	}
	need.Topic = true
	return func(topic string) bool {
		need.Key = server.PermissionKey(topic)
		return rules.Allows(&need)
	}, nil
}

// messageObject describes a message with at most truncate bytes of its payload. It copies them,
// because a message keeps its whole log entry or record in memory.
func messageObject(p *mqtt.Publish, truncate int) object {
	o := object{"topic": string(p.Topic), "qos": int(p.QoS), "payload_bytes": len(p.Payload), "properties": propertiesObject(p.Properties)}
	end := min(truncate, len(p.Payload))
	text := end // text is cut between characters
	for text < len(p.Payload) && text > max(0, end-utf8.UTFMax) && !utf8.RuneStart(p.Payload[text]) {
		text--
	}
	if utf8.Valid(p.Payload[:text]) {
		o["payload"], o["payload_encoding"] = string(p.Payload[:text]), "string"
	} else {
		o["payload"], o["payload_encoding"] = request.Base64(bytes.Clone(p.Payload[:end])), "base64"
	}
	return o
}

func propertiesObject(all mqtt.Properties) object {
	o := object{}
	var users []object
	for v := range all.All() {
		switch v.ID {
		case mqtt.PayloadFormat:
			o["payload_format"] = v.Number
		case mqtt.MessageExpiry:
			o["message_expiry_interval"] = v.Number
		case mqtt.ContentType:
			o["content_type"] = string(v.Value)
		case mqtt.ResponseTopic:
			o["response_topic"] = string(v.Value)
		case mqtt.CorrelationData:
			o["correlation_data"] = request.TextOrBase64(string(v.Value))
		case mqtt.UserProperty:
			users = append(users, object{"name": string(v.Name), "value": string(v.Value)})
			o["user_properties"] = users
		}
	}
	return o
}

// wallTime converts a time of the machine to milliseconds since the Unix epoch, and 0 to null.
func wallTime(m *fsm.Machine, t int64) any {
	if t == 0 {
		return nil
	}
	return m.WallTime(t)
}
