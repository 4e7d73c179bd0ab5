package mqtt

import (
	"cmp"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// publishes are the messages of the client that have no outcome yet. Outcomes come in their order.
type publishes struct {
	sent     uint64
	outcomes uint64
	open     []published
	done     int // of open

	timed uint64    // the publish that is being timed; 0: none
	since time.Time // when it came

	refused []refusal // oldest first
}

// A refusal is an answer that waits for those of earlier messages (MQTT-4.6.0-2).
type refusal struct {
	published
	code  mqtt.ReasonCode
	why   string
	after uint64 // the value of outcomes at which it is due
}

// Flow control does not count refusals. So beyond maxRefusals, they are answered out of order, and a
// waiting one keeps a reason of at most maxRefusalReason bytes.
const maxRefusals, maxRefusalReason = 128, 256

type published struct {
	id  uint16
	qos uint8
}

// publish is PUBLISH from the client. Some libraries ignore Receive Maximum, so only session.Flow
// limits a burst: it stops reading until outcomes arrive. They need no packet of the client.
func (c *connection) publish(p mqtt.Packet) error {
	var m mqtt.Publish
	if err := m.Parse(p, c.version); err != nil {
		return err
	}
	if len(m.Properties) > 0 {
		if err := c.resolve(&m); err != nil {
			return err
		}
	}
	if len(m.Payload) > c.cfg.MaxMessageSize {
		err := mqtt.Errorf(mqtt.PacketTooLarge, "a message of %d bytes, the limit is %d", len(m.Payload), c.cfg.MaxMessageSize)
		return c.refusePublish(&m, mqtt.QuotaExceeded, err)
	}
	if err := c.checkTopic(m.Topic); err != nil {
		return c.refusePublish(&m, mqtt.TopicNameInvalid, err)
	}
	cmd := c.command(&m)
	if err := c.mayPublish(cmd, m.Topic); err != nil {
		return c.refusePublish(&m, mqtt.NotAuthorized, mqtt.Errorf(mqtt.NotAuthorized, "%s", err.Text))
	}
	c.channel.CountPublish(len(m.Payload))
	c.flows[publishesReceived]++
	c.flows[payloadReceived] += uint64(len(m.Payload))
	c.channel.TapPublish(cmd.Exchange, cmd.Key, cmd.Properties, cmd.Body)
	if m.QoS == 2 {
		cmd.Identifier = m.ID
	}
	c.sent++
	if m.QoS > 0 {
		c.channel.Count(session.CountPublishedChecked, 1)
		if c.timed == 0 {
			c.timed, c.since = c.sent, c.s.Now()
		}
	}
	c.publishes.open = append(c.publishes.open, published{m.ID, m.QoS})
	c.flow.Publish(c.channel, cmd, c.sent, len(cmd.Body)+len(cmd.Properties))
	return nil
}

// command returns the command that publishes a message. It is valid during the turn.
func (c *connection) command(m *mqtt.Publish) *command.Publish {
	t := c.scratch
	t.key = appendRabbitKey(t.key[:0], m.Topic)
	var exact []byte
	if !isExact(m.Topic) {
		t.exact = appendKey(t.exact[:0], m.Topic)
		exact = t.exact
	}
	t.list = c.appendList(t.list[:0], m, exact)
	t.publish = command.Publish{
		Channel: command.Channel{Conn: c.s.ID, Number: 1},
		VHost:   c.vhostBytes, Exchange: c.exchangeBytes, Key: t.key, Keyed: exact != nil, Properties: t.list, Body: m.Payload,
	}
	// A client does not repeat a QoS 0 message on its next connection, so a late one is accepted,
	// unless it could replace a newer retained message.
	t.publish.InSession = m.QoS > 0 || m.Retain
	if m.Retain {
		t.publish.Retained = m.Topic
	}
	return &t.publish
}

func (c *connection) mayPublish(cmd *command.Publish, topic []byte) *command.Error {
	if c.isOwnState(topic) {
		return c.s.Permissions.Check(cmd)
	}
	return c.channel.MayPublish(cmd.Exchange, cmd.Key)
}

// resolve replaces a topic alias, and refuses properties that only a server may send.
func (c *connection) resolve(m *mqtt.Publish) error {
	if _, ok := m.Properties.Number(mqtt.SubscriptionIdentifier); ok {
		return mqtt.Errorf(mqtt.ProtocolError, "protocol error: subscription identifier in PUBLISH from a client")
	}
	alias, ok := m.Properties.Number(mqtt.TopicAlias)
	switch {
	case !ok:
		return nil
	case int(alias) > c.cfg.TopicAliasMax:
		return mqtt.Errorf(mqtt.TopicAliasInvalid, "topic alias %d, the greatest is %d", alias, c.cfg.TopicAliasMax)
	}
	return c.aliases.resolve(m, uint16(alias))
}

// refusePublish answers a refused message with a code in PUBACK or PUBREC. Only 5.0 has such codes,
// and QoS 0 has no answer: otherwise it returns err, which ends the connection.
//
// A forbidden message below $SYS is only dropped. A bridge sends its state and statistics on each
// connection, and would never get to its other topics.
func (c *connection) refusePublish(m *mqtt.Publish, code mqtt.ReasonCode, err error) error {
	switch {
	case code == mqtt.NotAuthorized && isBelowSys(m.Topic, '/'):
		c.dropped(session.CountNotPermitted, m.Topic)
	case c.version < mqtt.V5 || m.QoS == 0:
		return err
	default:
		c.log.Warn("publish refused", "topic", string(m.Topic), "error", err)
	}
	r, pending := refusal{published: published{m.ID, m.QoS}, code: code, why: err.Error()}, len(c.publishes.open)-c.publishes.done
	if pending == 0 || m.QoS == 0 || len(c.refused) == maxRefusals {
		c.publishAck(r.published, r.code, r.why)
		return nil
	}
	if r.after = c.outcomes + uint64(pending); len(r.why) > maxRefusalReason {
		r.why = ""
	}
	c.refused = append(c.refused, r)
	return nil
}

// ackRefused sends the refusals that are due.
func (c *connection) ackRefused() {
	for len(c.refused) > 0 && c.refused[0].after <= c.outcomes && c.state < stateLeaving {
		r := c.refused[0]
		if c.refused = c.refused[1:]; len(c.refused) == 0 {
			c.refused = nil
		}
		c.publishAck(r.published, r.code, r.why)
	}
}

// publishAck answers a message with QoS 1 or 2. why may be empty.
func (c *connection) publishAck(p published, code mqtt.ReasonCode, why string) {
	m := mqtt.Ack{Type: mqtt.PUBACK, ID: p.id, Code: code, Properties: c.reason(why, 0)}
	switch p.qos {
	case 0:
		return
	case 2:
		m.Type = mqtt.PUBREC
	}
	c.channel.Count(session.CountConfirmed, 1)
	w := c.out.writer()
	w.Set(m.Append(w.Buf(), c.version))
}

// next removes the oldest message without an outcome.
func (p *publishes) next() published {
	oldest := p.open[p.done]
	p.done++
	p.outcomes++
	switch {
	case p.done < len(p.open):
		if p.done > 1024 && p.done > len(p.open)/2 {
			p.open, p.done = p.open[:copy(p.open, p.open[p.done:])], 0
		}
	case cap(p.open) > keepPublishes:
		p.open, p.done = nil, 0
	default:
		p.open, p.done = p.open[:0], 0
	}
	return oldest
}

// publishesDone takes the results of count messages that succeeded. unroutable says that no queue
// took them.
func (c *connection) publishesDone(count int, unroutable bool) {
	code := mqtt.Success
	if unroutable {
		code = mqtt.NoMatchingSubscribers
		c.channel.Count(session.CountDropped, uint64(count))
	}
	for range count {
		if p := c.publishes.next(); c.state < stateLeaving {
			c.publishAck(p, code, "")
			c.ackRefused()
		}
	}
	if c.timed > 0 && c.outcomes >= c.timed {
		if c.s.OnConfirm != nil {
			c.s.OnConfirm(c.s.Now().Sub(c.since))
		}
		c.timed = 0
	}
}

// publishDone takes any other result of a message.
func (c *connection) publishDone(r *command.Result) {
	p := c.publishes.next()
	defer c.ackRefused()
	switch {
	case r.Err != nil:
		// The machine skips what the client has published since.
		c.fail(mqtt.Errorf(publishCode(r.Err), "%s", r.Err.Text))
	case r.Rejected && c.version >= mqtt.V5:
		c.publishAck(p, mqtt.QuotaExceeded, cmp.Or(r.NoRoom, rejected))
	case r.Rejected && p.qos > 0:
		// Without an answer, the client would wait forever. It sends the message again when it has
		// reconnected (MQTT-4.8.0-2 of 3.1.1).
		c.fail(mqtt.Errorf(mqtt.QuotaExceeded, "%s", cmp.Or(r.NoRoom, rejected)))
	default:
		c.publishAck(p, mqtt.Success, "")
	}
}

// publishCode returns the reason code for a message that the machine has refused.
func publishCode(refusal *command.Error) mqtt.ReasonCode {
	if refusal.Limit {
		return mqtt.QuotaExceeded
	}
	return mqtt.ImplementationSpecificError
}

const rejected = "a queue is full and rejects the message"
