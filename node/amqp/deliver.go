package amqp

import (
	"slices"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

// deliver sends a message to a consumer.
func (ch *channel) deliver(n *session.Notice) {
	k, m := ch.consumers[n.Tag], n.Message
	if n.Ordinal > 0 {
		ch.Received(n.Ordinal)
		ch.PaceAcks(n)
		if k == nil { // the client has just cancelled it
			ch.flushSettles()
			ch.tell(&command.Settle{Channel: ch.ID(), From: n.Ordinal, To: n.Ordinal, Disposition: command.Requeue})
		}
	}
	if k == nil {
		return
	}
	ch.countDelivery(n.Ordinal, n.Redelivered, session.CountDelivered, session.CountDeliveredAuto)
	ch.c.out.Deliver(ch.Number, k.tag, ch.nextTag(n.Ordinal), n.Redelivered, m.Exchange, m.Key)
	ch.sendContent(k.queue, m, n.Redelivered, withCounts(m.Properties, n.Acquired, n.Failed))
	exceeds := k.window.Exceeds(n)
	if raised := ch.c.s.Deliver(&k.window, n); exceeds {
		ch.c.out.draining, ch.c.owed = true, owedCredit{ch, k}
	} else if raised {
		ch.raiseCredit(k)
	}
}

// An owedCredit names the consumer that gets credit once the output has drained. See
// session.Window.Exceeds.
type owedCredit struct {
	ch *channel
	k  *consumer
}

// sendOwedCredit ends the draining of the output if everything is written.
func (c *connection) sendOwedCredit() {
	if !c.out.drained() {
		return
	}
	ch, k := c.owed.ch, c.owed.k
	c.out.draining, c.owed = false, owedCredit{}
	if c.state == stateRunning && ch.open && ch.consumers[k.tag] == k {
		ch.raiseCredit(k)
	}
}

// raiseCredit tells the machine that the consumer may receive more.
func (ch *channel) raiseCredit(k *consumer) {
	cmd := &ch.c.credit
	*cmd = command.Credit{Channel: ch.ID(), Tag: k.tag, Limit: k.window.Limit, ByteLimit: k.window.ByteLimit}
	ch.tell(cmd)
}

// deliverDirect sends a direct message to its consumer, unless the client has just cancelled it.
// The machine does not know of the message, so it takes no credit.
func (ch *channel) deliverDirect(tag string, d *session.Direct) {
	queue := "" // of a direct reply
	if k := ch.consumers[tag]; !d.IsReply() && k != nil {
		queue = k.queue
	} else if !d.IsReply() || ch.replies == nil || ch.replies.to != d.To {
		return
	}
	m := &command.Message{Key: d.Key, Properties: d.Properties, Body: d.Body}
	ch.Count(session.CountDeliveredAuto, 1)
	ch.c.out.Deliver(ch.Number, tag, ch.nextTag(0), false, "", m.Key)
	ch.sendContent(queue, m, false, m.Properties)
}

// deliverGot answers basic.get.
func (ch *channel) deliverGot(queue string, r *command.Result) {
	m := r.Message
	if m == nil {
		ch.Count(session.CountGotEmpty, 1)
		ch.send(&protocol.BasicGetEmpty{})
		return
	}
	if r.Ordinal > 0 {
		ch.Received(r.Ordinal)
	}
	ch.countDelivery(r.Ordinal, r.Redelivered, session.CountGot, session.CountGotAuto)
	ch.c.out.GetOk(ch.Number, ch.nextTag(r.Ordinal), r.Redelivered, m.Exchange, m.Key, r.Messages)
	ch.sendContent(queue, m, r.Redelivered, withCounts(m.Properties, r.Acquired, r.Failed))
}

// nextTag returns the next delivery tag. A delivery with an ordinal needs an acknowledgement.
func (ch *channel) nextTag(ordinal uint64) uint64 {
	ch.deliveryTag++
	if ordinal > 0 {
		ch.unacked.push(ch.deliveryTag, ordinal)
		ch.touch()
	}
	return ch.deliveryTag
}

func (ch *channel) countDelivery(ordinal uint64, redelivered bool, acknowledged, auto session.Count) {
	if ordinal > 0 {
		ch.Count(acknowledged, 1)
	} else {
		ch.Count(auto, 1)
	}
	if redelivered {
		ch.Count(session.CountRedelivered, 1)
	}
}

// sendContent sends a message after basic.deliver or basic.get-ok, with the properties that the
// client sees. queue is empty for a direct reply, which the firehose does not copy.
func (ch *channel) sendContent(queue string, m *command.Message, redelivered bool, properties []byte) {
	limit := ch.c.frameMax - headerOverhead
	if len(properties) > limit && !wire.AnyHeader(properties, mqttTopic) {
		limit = max(limit, usualFrameMax-headerOverhead)
	}
	if len(properties) > limit {
		properties = withoutLargestHeaders(properties, limit)
	}
	ch.c.out.Content(ch.Number, properties, m.Body)
	if queue != "" {
		ch.TapDelivery(queue, m, redelivered)
	}
}

const (
	// usualFrameMax is what clients accept by default. Clients that agree on less mostly accept
	// larger content headers, so they get those of AMQP publishers unchanged, as from RabbitMQ.
	usualFrameMax = 128 << 10
	// mqttTopic is a header that every message of an MQTT client with large properties has.
	mqttTopic = "x-mqtt-topic"
	// headerOverhead is the size of a content header frame without its properties.
	headerOverhead = 20
	// headersOmitted counts the headers that a delivery lacks.
	headersOmitted = "x-headers-omitted"
)

// withoutLargestHeaders shrinks a property list to limit bytes. MQTT publishers and dead-lettering
// can produce properties that no frame holds, which would disconnect one consumer after the other.
func withoutLargestHeaders(properties []byte, limit int) []byte {
	p, err := wire.ParseProperties(properties)
	if err != nil {
		return properties // the machine accepts no such message
	}
	sizes, order := make([]int, len(p.Headers)), make([]int, len(p.Headers))
	var encoded []byte
	for i := range p.Headers {
		encoded = wire.AppendTable(encoded[:0], p.Headers[i:i+1])
		sizes[i], order[i] = len(encoded)-4, i // without the table's length
	}
	slices.SortStableFunc(order, func(a, b int) int { return sizes[b] - sizes[a] })
	excess, omitted := len(properties)+len(headersOmitted)+6-limit, 0 // 6: length, type and value
	for ; excess > 0 && omitted < len(order); omitted++ {
		excess -= sizes[order[omitted]]
	}
	kept := wire.Table{{Name: headersOmitted, Value: int32(omitted)}}
	for _, i := range slices.Sorted(slices.Values(order[omitted:])) {
		kept = append(kept, p.Headers[i])
	}
	p.Headers = kept
	return wire.AppendProperties(nil, &p)
}

// The headers that say how often a message was delivered before. The first delivery has none
// (https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling).
const (
	deliveryCount = "x-delivery-count"
	acquiredCount = "x-acquired-count"
)

// withCounts returns a property list with the message's delivery counts. They replace headers of
// the publisher with these names.
func withCounts(properties []byte, acquired, failed uint32) []byte {
	if acquired == 0 {
		return properties
	}
	p, err := wire.ParseProperties(properties)
	if err != nil {
		return properties // the machine accepts no such message
	}
	p.Headers = slices.DeleteFunc(p.Headers, func(f wire.Field) bool {
		return f.Name == deliveryCount || f.Name == acquiredCount
	})
	p.Headers = append(p.Headers,
		wire.Field{Name: deliveryCount, Value: int64(failed)},
		wire.Field{Name: acquiredCount, Value: int64(acquired)})
	p.Present |= wire.FlagHeaders
	return wire.AppendProperties(nil, &p)
}
