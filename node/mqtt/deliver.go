package mqtt

import (
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// identifiers is how many packet identifiers there are.
const identifiers = 65535

// identifierOf returns the packet identifier of a delivery.
func identifierOf(ordinal uint64) uint16 { return uint16((ordinal-1)%identifiers + 1) }

// delivered sends a message to the client, if one of its subscriptions matches.
func (c *connection) delivered(n *session.Notice) {
	k := c.consumer(n.Tag)
	if n.Ordinal > 0 {
		c.channel.Received(n.Ordinal)
	}
	if k == nil { // the client has just unsubscribed
		if n.Ordinal > 0 {
			c.tell(&command.Settle{Channel: c.channel.ID(), From: n.Ordinal, To: n.Ordinal, Disposition: command.Nack})
		}
		return
	}
	c.channel.PaceAcks(n)
	if !c.send(k, n, false) && n.Ordinal > 0 {
		c.gather(n.Ordinal, command.Ack)
	}
	exceeds := k.window.Exceeds(n)
	if raised := c.s.Deliver(&k.window, n); exceeds {
		c.out.draining, c.owed = true, k
	} else if raised {
		c.raiseCredit(k)
	}
}

// sendOwedCredit ends the draining of the output if everything is written. See
// session.Window.Exceeds.
func (c *connection) sendOwedCredit() {
	if !c.out.drained() {
		return
	}
	k := c.owed
	c.out.draining, c.owed = false, nil
	if c.state == stateRunning && c.consumer(k.tag) == k {
		c.raiseCredit(k)
	}
}

// raiseCredit tells the machine that the consumer may receive more.
func (c *connection) raiseCredit(k *consumer) {
	cmd := &c.scratch.credit
	*cmd = command.Credit{Channel: c.channel.ID(), Tag: k.tag, Limit: k.window.Limit, ByteLimit: k.window.ByteLimit}
	c.tell(cmd)
}

// send sends a message. It returns false if the client does not get it, or need not acknowledge it.
// again says that the client may have it already.
func (c *connection) send(k *consumer, n *session.Notice, again bool) (awaits bool) {
	r := c.parse(n.Message, n.Expires)
	m := mqtt.Publish{Topic: r.topic, Dup: again, Retain: r.retained, Properties: r.properties}
	if !mqtt.IsTopic(r.topic) {
		c.dropped(session.CountInvalidTopic, r.topic)
		return false
	}
	matches := c.match(k, &r, &m)
	if isStatistic(r.topic) || !r.subscribed && !c.mayRead(k.queue, n.Message, &r) {
		c.dropped(session.CountNotPermitted, r.topic)
		return false
	}
	if qos := c.sentQoS[n.Ordinal]; qos > 0 {
		m.QoS = qos
	} else if !matches || !again && c.stale(&r) {
		return false
	}
	if m.QoS = min(m.QoS, r.qos); n.Ordinal == 0 {
		m.QoS = 0
	}
	if again && r.qos == 0 { // at most once: a lost node may have sent it
		return false
	}
	if m.QoS == 2 && k.only != nil && n.Redelivered && !again {
		// Another member of the shared subscription may have it. This one must not get it
		// (MQTT-4.8.2-5).
		c.dropped(session.CountQoS2Redelivery, r.topic)
		return false
	}
	if m.QoS > 0 {
		m.ID = identifierOf(n.Ordinal)
	}
	m.Dup = again && m.QoS > 0
	if c.version < mqtt.V5 {
		m.Properties = nil
	}
	if !c.writeMessage(&m, n.Message.Body) {
		return false
	}
	c.channel.TapDelivery(k.queue, n.Message, n.Redelivered)
	if m.QoS == 0 {
		c.channel.Count(session.CountDeliveredAuto, 1)
		return false
	}
	c.channel.Count(session.CountDelivered, 1)
	if n.Redelivered {
		c.channel.Count(session.CountRedelivered, 1)
	}
	awaiting := awaitsPuback
	if m.QoS == 2 {
		awaiting = awaitsPubrec
	}
	c.unacked.add(n.Ordinal, awaiting)
	return true
}

// writeMessage writes a message, unless it is larger than the client accepts: then it counts as
// sent (MQTT-3.1.2-25).
func (c *connection) writeMessage(m *mqtt.Publish, body []byte) bool {
	size := m.Size(c.version, len(body))
	if size > c.most {
		c.dropped(session.CountTooLarge, m.Topic)
		return false
	}
	if c.aliases.most > 0 && size+aliasSize <= c.most {
		c.aliases.replace(m)
	}
	w := c.out.writer()
	w.Set(m.AppendStart(w.Buf(), c.version, len(body)))
	w.Body(body, len(body))
	c.flows[publishesSent]++
	c.flows[payloadSent] += uint64(len(body))
	return true
}

// dropped counts a dropped message for or from the client, and logs the first one of each reason.
func (c *connection) dropped(why session.Count, topic []byte) {
	if c.channel.Counts[why] == 0 {
		c.log.Warn("message dropped; further drops are only counted", "reason", why.String(), "topic", string(topic[:min(len(topic), maxShort)]))
	}
	c.channel.Count(why, 1)
	c.flows[publishesDropped]++
}

// drops returns the counts of dropped, by reason.
func (c *connection) drops() map[string]uint64 {
	all := make(map[string]uint64)
	for _, why := range [...]session.Count{session.CountTooLarge, session.CountInvalidTopic, session.CountNotPermitted, session.CountQoS2Redelivery} {
		all[why.String()] = c.channel.Counts[why]
	}
	return all
}

// match finds the subscriptions that a message is for, and reports whether the client gets it. It
// sets the greatest QoS, the retain flag and the subscription identifiers.
//
// A message without a subscription is delivered too, because an AMQP client may have routed it to
// the queue. The exceptions are topics that begin with $ or contain dots: the exchange matches
// these more widely than MQTT allows.
func (c *connection) match(k *consumer, r *received, m *mqtt.Publish) bool {
	found, excluded := false, r.retained || r.exact || r.topic[0] == '$'
	ids := c.scratch.ids[:0]
	take := func(s *subscription) {
		found, r.subscribed = true, true
		m.QoS = max(m.QoS, s.QoS)
		m.Retain = m.Retain || r.retain && s.RetainAsPublished
		if s.identifier != 0 {
			ids = append(ids, s.identifier)
		}
	}
	if k.only != nil {
		if !excluded || mqtt.Matches(k.only.filter, r.topic) {
			take(k.only)
		}
	} else {
		c.matching(r.topic, func(s *subscription) {
			switch {
			case r.retained && s.name != r.filter: // each new subscription gets its own copy
			case s.NoLocal && r.client == c.client:
				excluded = true
			default:
				take(s)
			}
		})
		found = found || !excluded
		if k.tag == tagQoS1 && !excluded {
			m.QoS = max(m.QoS, 1) // as when it was published, or it would overtake others
		}
	}
	if c.version >= mqtt.V5 && len(ids) > 0 {
		p := c.scratch.properties[:len(m.Properties)]
		for _, id := range ids {
			p = p.AppendNumber(mqtt.SubscriptionIdentifier, id)
		}
		c.scratch.properties, m.Properties = p, p
	}
	c.scratch.ids = ids
	return found
}
