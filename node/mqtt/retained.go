package mqtt

import (
	"slices"
	"strconv"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

// A retrieval sends a new subscription the retained messages, in slices.
type retrieval struct {
	to      *subscription
	after   string // topic of the last message
	pending int    // results to wait for: of SUBSCRIBE, then of messages for the session's queue
}

// maxQueries bounds the queries for retained messages in one turn. Filters that match nothing fill
// no buffer, and would otherwise keep the other connections of the vhost waiting.
const maxQueries = 8

// trimRetrievals drops the retrievals of replaced subscriptions, if a client subscribes again and
// again faster than it gets the retained messages.
func (c *connection) trimRetrievals() {
	const spare = 16
	if len(c.retrievals) > 2*len(c.subscribed)+spare {
		c.retrievals = slices.DeleteFunc(c.retrievals, func(r *retrieval) bool { return c.subscription(r.to.name) != r.to })
	}
}

// sendRetained sends as many retained messages as the client accepts now.
func (c *connection) sendRetained() {
	for queries := 0; len(c.retrievals) > 0 && c.state == stateRunning && !c.stalled(); queries++ {
		if queries == maxQueries {
			c.wake()
			return
		}
		r := c.retrievals[0]
		if r.pending > 0 || r.to.QoS > 0 && (c.resuming || len(c.postponed) > 0) || !c.flow.MayRead() {
			return
		}
		if r.to.QoS > 0 && !c.s.MayCopy() {
			c.wakeLater()
			return
		}
		c.unsaved = c.unsaved || r.to.QoS > 0
		if c.subscription(r.to.name) == nil { // it was refused, or the client has unsubscribed
			c.retrievals = c.retrievals[1:]
			continue
		}
		filter := r.to.filter
		all, next, more, err := c.cfg.State.Retained(c.vhost, &fsm.RetainedQuery{
			Prefix: mqtt.LiteralPrefix(filter), After: r.after, Most: slice, Bytes: maxUnwritten,
			Match: func(topic string) bool { return mqtt.Matches(filter, topic) },
		})
		if err != nil {
			c.fail(mqtt.Errorf(mqtt.UnspecifiedError, "retained messages cannot be read: %s", err))
			return
		}
		for i := range all {
			c.deliverRetained(r, &all[i])
		}
		if r.after = next; !more {
			c.sendRetainedStatistics(r.to)
			c.retrievals = c.retrievals[1:]
		}
	}
	if len(c.retrievals) == 0 {
		c.retrievals = nil
	}
}

// copyRetry is how long a client waits while its vhost queues too many retained messages.
const copyRetry = 100 * time.Millisecond

// wakeLater schedules a turn after copyRetry, unless one is already scheduled.
func (c *connection) wakeLater() {
	if now := c.s.Now(); !now.Before(c.retryAt) {
		c.retryAt = now.Add(copyRetry)
		time.AfterFunc(copyRetry, c.wake)
	}
}

// deliverRetained sends a message with QoS 0 itself. For a higher QoS, the machine keeps a copy
// until the client has acknowledged it. If the vhost has no room for the copy, the client gets the
// message with QoS 0.
func (c *connection) deliverRetained(r *retrieval, m *fsm.RetainedMessage) {
	if r.to.NoLocal && c.parse(m.Message, 0).client == c.client {
		return
	}
	if r.to.QoS == 0 || wire.DeliveryMode(m.Message.Properties) != 2 {
		c.writeRetained(r.to, m)
		return
	}
	r.pending++
	size := m.Message.Size()
	c.flow.Spend(size)
	c.s.AddCopies(size)
	c.copies++
	c.call(c.queueRetained(r.to, m), func(result *command.Result) {
		r.pending--
		c.s.AddCopies(-size)
		c.copies--
		if result.Rejected && c.state == stateRunning && c.subscription(r.to.name) != nil && c.cfg.State.Retains(c.vhost, m.Topic, m.Sequence) {
			c.writeRetained(r.to, m)
		}
	})
}

// writeRetained sends a retained message with QoS 0.
func (c *connection) writeRetained(to *subscription, m *fsm.RetainedMessage) {
	p := mqtt.Publish{Retain: true, Topic: []byte(m.Topic)}
	if c.version >= mqtt.V5 {
		p.Properties = c.parse(m.Message, m.Expires).properties
		if to.identifier != 0 {
			p.Properties = p.Properties.AppendNumber(mqtt.SubscriptionIdentifier, to.identifier)
		}
	}
	c.writeMessage(&p, m.Message.Body)
}

// A postponement has deliveries that exceed the client's Receive Maximum. Only copies of retained
// messages cause that, because the machine delivers them without credit. So it holds about a slice.
type postponement struct {
	postponed      []session.Notice
	postponedBytes int
	copies         int // proposed, and without a result
}

// postpone keeps a delivery if the client may not get it yet, and reports whether it did.
func (c *connection) postpone(n *session.Notice) bool {
	if n.Ordinal == 0 || len(c.postponed) == 0 && c.unacked.count < int(c.prefetch) {
		return false
	}
	c.channel.Received(n.Ordinal) // if the client leaves, it stays unsettled, and no limit drops it
	c.postponed = append(c.postponed, *n)
	c.postponedBytes += n.Message.Size()
	return true
}

// sendPostponed sends the postponed deliveries for which the client has room.
func (c *connection) sendPostponed() {
	last := c.channel.LastReceived()
	for len(c.postponed) > 0 && c.state == stateRunning && c.unacked.count < int(c.prefetch) && !c.out.full() {
		n := c.postponed[0]
		c.postponed[0] = session.Notice{}
		if c.postponed = c.postponed[1:]; len(c.postponed) == 0 {
			c.postponed = nil
		}
		c.postponedBytes -= n.Message.Size()
		c.delivered(&n)
		c.channel.Received(last)
	}
}

// queueRetained returns the command that delivers a retained message through the session.
func (c *connection) queueRetained(to *subscription, m *fsm.RetainedMessage) *command.Publish {
	p, err := wire.ParseProperties(m.Message.Properties)
	if err != nil {
		p = wire.Properties{} // the machine accepts no such message
	}
	headers := wire.Table{
		{Name: headerTopic, Value: m.Topic}, {Name: headerRetained, Value: int64(m.Sequence)}, {Name: headerFilter, Value: to.name},
	}
	for _, f := range p.Headers {
		if f.Name != headerTopic && f.Name != command.HeaderBCC {
			headers = append(headers, f)
		}
	}
	p.Headers = headers
	p.Present |= wire.FlagHeaders
	if m.Expires != 0 {
		p.Expiration = strconv.FormatInt(max(0, m.Expires-c.s.ClusterTime().UnixMilli()), 10)
		p.Present |= wire.FlagExpiration
	}
	return &command.Publish{
		Channel: c.channel.ID(), InSession: true, VHost: c.vhostBytes, Key: []byte(c.queueName(tagQoS1)), Consumer: tagQoS1,
		Properties: wire.AppendProperties(nil, &p), Body: m.Message.Body,
	}
}

// stale reports whether the vhost no longer retains a message that was meant for a new subscription.
// The client gets the later one too, perhaps earlier, and should not end with the older one.
func (c *connection) stale(r *received) bool {
	return r.retained && !c.cfg.State.Retains(c.vhost, string(r.topic), r.sequence)
}
