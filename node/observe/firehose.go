package observe

import (
	"sync/atomic"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	exchanges "warren/fsm/topology"
	"warren/node/session"
	"warren/protocol/wire"
)

// traceExchange is where copies of messages go (https://www.rabbitmq.com/docs/firehose).
const traceExchange = "amq.rabbitmq.trace"

const (
	// maxHops bounds the hops that are examined for the queues of a message.
	maxHops = 1000
	// longView is how long finding the queues of a message may take without a pause afterwards.
	longView = 2 * time.Millisecond
	// maxList bounds the properties, the keys and the queues in the header of a copy, in bytes each.
	// A client refuses a header that does not fit in a frame.
	maxList = 40 << 10
)

// Taps returns what sessions copy. It is nil while no vhost is traced.
func (m *Emitter) Taps() *atomic.Pointer[session.Taps] { return &m.taps }

// Trace makes sessions copy the messages of some vhosts, and of no others.
func (m *Emitter) Trace(vhosts []string) {
	if len(vhosts) == 0 {
		m.taps.Store(nil)
		return
	}
	traced := make(map[string]bool)
	for _, vhost := range vhosts {
		traced[vhost] = true
	}
	m.taps.Store(&session.Taps{VHosts: traced, Take: m.tap})
}

// copyOf returns the command that publishes a copy of a message, or nil if no queue would receive
// it.
func (m *Emitter) copyOf(view func(func(*fsm.Machine)), t *session.Tapped) []command.Command {
	listened := false
	var queues []string
	var took time.Duration
	view(func(machine *fsm.Machine) {
		defer func(began time.Time) { took = time.Since(began) }(time.Now())
		if listened = machine.Listened(t.VHost, traceExchange); listened && !t.Delivered {
			way, refused := machine.Explain(t.VHost, &exchanges.Message{
				Exchange: []byte(t.Exchange), Key: []byte(t.Key), Also: command.FurtherKeys(t.Properties), Properties: t.Properties,
			}, maxHops)
			if refused == nil {
				queues = way.Queues
			}
		}
	})
	if took > longView {
		time.Sleep(took) // the machine has waited, so it gets as long to catch up
	}
	if !listened {
		return nil
	}
	keys := listed(append([][]byte{[]byte(t.Key)}, command.FurtherKeys(t.Properties)...))
	properties, err := wire.ParseProperties(t.Properties)
	if err != nil {
		return nil // a session has checked them
	}
	original := wire.Table{}
	if len(t.Properties) <= maxList {
		original = propertyTable(&properties)
	}
	headers := wire.Table{
		{Name: "exchange_name", Value: t.Exchange}, {Name: "routing_keys", Value: keys}, {Name: "properties", Value: original},
		{Name: "node", Value: m.node}, {Name: "vhost", Value: t.VHost}, {Name: "connection", Value: t.Connection},
		{Name: "channel", Value: int32(t.Channel)}, {Name: "user", Value: t.User},
	}
	key := "publish." + t.Exchange
	if t.Delivered {
		key = "deliver." + t.Queue
		redelivered := int32(0)
		if t.Redelivered {
			redelivered = 1
		}
		headers = append(headers, wire.Field{Name: "redelivered", Value: redelivered})
	} else {
		headers = append(headers, wire.Field{Name: "routed_queues", Value: listed(queues)})
	}
	return []command.Command{&command.Emit{
		VHost: t.VHost, Exchange: traceExchange, Key: []byte(key), Body: t.Body,
		Properties: wire.AppendProperties(nil, &wire.Properties{Present: wire.FlagHeaders, Headers: headers}),
	}}
}

// listed returns as many strings as a copy may list.
func listed[T string | []byte](texts []T) wire.Array {
	list, left := wire.Array{}, maxList
	for _, text := range texts {
		if left -= len(text) + textCost; left < 0 {
			break
		}
		list = append(list, string(text))
	}
	return list
}

// textCost is what a text takes in an array besides its bytes.
const textCost = 5

// propertyTable returns the message's properties as a table with RabbitMQ's names.
func propertyTable(p *wire.Properties) wire.Table {
	var t wire.Table
	for _, f := range []struct {
		flag  uint16
		name  string
		value any
	}{
		{wire.FlagContentType, "content_type", p.ContentType}, {wire.FlagContentEncoding, "content_encoding", p.ContentEncoding},
		{wire.FlagHeaders, "headers", p.Headers}, {wire.FlagDeliveryMode, "delivery_mode", int32(p.DeliveryMode)},
		{wire.FlagPriority, "priority", int32(p.Priority)}, {wire.FlagCorrelationID, "correlation_id", p.CorrelationID},
		{wire.FlagReplyTo, "reply_to", p.ReplyTo}, {wire.FlagExpiration, "expiration", p.Expiration},
		{wire.FlagMessageID, "message_id", p.MessageID}, {wire.FlagTimestamp, "timestamp", int64(p.Timestamp)},
		{wire.FlagType, "type", p.Type}, {wire.FlagUserID, "user_id", p.UserID}, {wire.FlagAppID, "app_id", p.AppID},
		{wire.FlagClusterID, "cluster_id", p.ClusterID},
	} {
		if p.Present&f.flag != 0 {
			t = append(t, wire.Field{Name: f.name, Value: f.value})
		}
	}
	return t
}
