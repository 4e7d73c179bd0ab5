package mqtt

import (
	"fmt"
	"strings"

	"warren/fsm/command"
	"warren/fsm/topology"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// A resumption sends the client again what it has not acknowledged on earlier connections. Its
// consumers have no credit until it is complete, so new messages come later.
type resumption struct {
	resuming bool
	after    uint64           // ordinal of the last delivery that was sent again
	sentQoS  map[uint64]uint8 // see progress.QoS
}

// slice is how many messages are read from the replica at once.
const slice = 64

// resumeSession restores what the machine has kept of the session; nil: it is new. It returns why
// the client may not have it: the vhost's share is used up.
func (c *connection) resumeSession(s *command.ConnState) *command.Error {
	if s == nil {
		return nil
	}
	for i := range s.Channels {
		ch := &s.Channels[i]
		if ch.Number != c.channel.Number {
			continue
		}
		c.channel.Received(ch.Ordinal)
		for _, k := range ch.Consumers {
			if refusal := c.s.MayConsume(); refusal != nil {
				return refusal
			}
			c.consumers = append(c.consumers, &consumer{tag: k.Tag, queue: k.Queue})
			c.s.AddConsumers(1)
			for _, s := range c.resumed(k.Tag, k.Queue) {
				c.replace(nil, s)
			}
		}
		c.limitUnsettled()
		c.restoreProgress(s.Progress)
		c.dropForbidden()
		c.resuming, c.reported = true, new(sample) // every statistic may have changed
	}
	return nil
}

// resumed returns the subscriptions of a consumer that the machine has kept.
func (c *connection) resumed(tag, queue string) []*subscription {
	all := subscriptionsOf(c.cfg.Exchange, tag, func() []topology.Binding { return c.cfg.State.Bindings(c.vhost, queue) })
	if len(all) == 1 && all[0].shared() {
		c.consumer(tag).only = all[0]
	}
	return all
}

// subscriptionsOf reads subscriptions from a consumer's tag, or from the bindings of its queue.
func subscriptionsOf(exchange, tag string, bindings func() []topology.Binding) (all []*subscription) {
	if tag != tagQoS0 && tag != tagQoS1 {
		var options uint8
		var identifier uint32
		if _, err := fmt.Sscanf(tag, "%d %d", &options, &identifier); err != nil {
			return nil
		}
		s := newSubscription(strings.SplitN(tag, " ", 3)[2], mqtt.ParseOptions(options), identifier)
		return []*subscription{s}
	}
	for _, b := range bindings() {
		if b.Source != exchange {
			continue // an AMQP client has bound the queue
		}
		s := newSubscription(string(appendKey(nil, b.Key)), mqtt.Options{}, 0)
		if tag == tagQoS1 {
			s.QoS = 1
		}
		if n, ok := command.Integer(b.Args, bindingOptions); ok {
			s.Options = mqtt.ParseOptions(uint8(n))
		}
		if n, ok := command.Integer(b.Args, bindingIdentifier); ok {
			s.identifier = uint32(n)
		}
		all = append(all, s)
	}
	return all
}

// resend sends again as much as the client accepts now. Then the consumers go on.
func (c *connection) resend() {
	for c.resuming && c.state == stateRunning && !c.stalled() {
		room := int(c.prefetch) - c.unacked.count
		if room <= 0 {
			return
		}
		all, err := c.cfg.State.Unsettled(c.channel.ID(), c.after, min(room, slice))
		if err != nil {
			c.fail(mqtt.Errorf(mqtt.UnspecifiedError, "unacknowledged messages cannot be read: %s", err))
			return
		}
		for i := range all {
			c.sendAgain(&all[i])
		}
		if len(all) > 0 {
			c.after = all[len(all)-1].Ordinal
			continue
		}
		c.resuming, c.sentQoS = false, nil
		for _, k := range c.consumers {
			k.window = c.newWindow(k.tag)
			c.raiseCredit(k)
		}
	}
}

func (c *connection) sendAgain(e *command.Effect) {
	if e.Received {
		c.unacked.add(e.Ordinal, awaitsPubcomp)
		c.reply(mqtt.PUBREL, identifierOf(e.Ordinal), mqtt.Success)
		return
	}
	k := c.consumer(e.Tag)
	if k == nil && c.sentQoS[e.Ordinal] > 0 { // the client has left a shared subscription since
		k = &consumer{tag: e.Tag, queue: e.Queue}
	}
	n := &session.Notice{Message: e.Message, Ordinal: e.Ordinal, Redelivered: e.Redelivered, Expires: e.Expires}
	if k == nil || !c.send(k, n, true) {
		c.gather(e.Ordinal, command.Ack)
	}
}
