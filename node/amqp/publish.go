package amqp

import (
	"bytes"
	"slices"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

const (
	// maxDirect is the size in bytes of the largest message that goes directly to the consumer of a
	// queue. A larger one would delay the messages behind it on the link between two nodes.
	maxDirect = 256 << 10
	// lookAhead is how many frames behind a publish are searched for another publish.
	lookAhead = 64
)

// mustBlock reports whether the next publish must wait.
func (ch *channel) mustBlock() bool {
	c := ch.c
	if c.blocked == "" {
		c.confirmed = ch.confirms.on || ch.tx != nil
		c.blocked = c.s.Full(c.vhost, c.confirmed)
		c.forRoom = c.blocked != ""
	}
	return c.blocked != ""
}

// publish decides where a complete message goes: directly to the sessions that await it as a reply,
// directly to the consumer of its queue, or into the log. An open transaction collects it until the
// commit.
func (ch *channel) publish(body []byte) {
	t := &ch.content
	replies, queued := t.destinations()
	if ch.mustWait(len(replies) > 0, queued) {
		ch.postpone(body)
		return
	}
	ch.CountPublish(len(body))
	if ch.confirms.on {
		ch.Count(session.CountPublishedChecked, 1)
	}
	ch.TapPublish(t.exchange, t.key, t.properties, body)
	if ch.tx != nil {
		ch.tx.publishes++
	} else {
		ch.sent++
	}
	if len(replies) > 0 {
		// The queues decide the outcome of the publish; without queues, the first reply does.
		if ch.publishReplies(replies, body, !queued); !ch.open {
			return // they made the transaction too large
		}
	}
	if queued {
		if first := ch.pendingDirect(t.key); first != nil {
			ch.publishBehind(first, body)
		} else if to, ok := ch.directConsumer(body); ok {
			ch.sendDirect(ch.newDirect(to, t.key, t.properties, body, true))
		} else {
			ch.publishLogged(body)
		}
	}
	ch.startTimer()
	t.release(ch.c)
}

// destinations returns the routing keys of the message that name channels waiting for direct
// replies, and whether it goes to queues too. Only a message for the default exchange with CC or
// BCC can do both (https://www.rabbitmq.com/docs/sender-selected).
func (t *content) destinations() (replies [][]byte, queued bool) {
	if len(t.exchange) > 0 {
		return nil, true
	}
	if session.IsReplyName(t.key) {
		replies = append(replies, t.key)
	} else {
		queued = true
	}
	if t.keyed {
		seen := map[string]bool{string(t.key): true}
		for _, key := range command.FurtherKeys(t.properties) {
			if !session.IsReplyName(key) {
				queued = true
			} else if !seen[string(key)] {
				seen[string(key)] = true
				replies = append(replies, key)
			}
		}
	}
	return replies, queued
}

// mustWait reports whether the channel must wait for the outcomes of earlier messages. A direct
// reply must not overtake a publish in the log, which may be refused. A direct message for a queue
// may still have to go through the log, so a message that may be routed there must not overtake it.
func (ch *channel) mustWait(replies, queued bool) bool {
	t := &ch.content
	return replies && ch.logged > 0 || queued && (len(t.exchange) > 0 || t.keyed) &&
		slices.ContainsFunc(ch.directs, func(d *session.Direct) bool { return !d.IsReply() })
}

// pendingDirect returns the direct message for a queue that has no outcome yet, or nil.
func (ch *channel) pendingDirect(queue []byte) *session.Direct {
	for _, d := range ch.directs {
		if !d.IsReply() && bytes.Equal(d.Key, queue) {
			return d
		}
	}
	return nil
}

// publishBehind keeps the message until an earlier one for its queue has its outcome. The channel
// continues, so a consumer on a silent node does not delay the messages for other queues.
func (ch *channel) publishBehind(first *session.Direct, body []byte) {
	ch.endRange() // an earlier reject may dead-letter into the queue
	d := ch.newDirect(first.To, first.Key, ch.content.properties, body, true)
	ch.c.flow.AddDirect(d)
	first.Behind = append(first.Behind, d)
}

// postpone keeps the message, and what follows it on the channel, until resume.
func (ch *channel) postpone(body []byte) {
	t := &ch.content
	if len(t.body) == 0 { // it came in one frame, which aliases the reader's buffer
		if !ch.c.hold(len(body)) {
			return
		}
		t.body, ch.c.spareBody = append(ch.c.spareBody, body...), nil
	}
	t.state = contentPostponed
	ch.c.in.postponed += t.size
	ch.waiting = forOutcomes
}

// publishLogged proposes the message for the log, or adds it to the open transaction.
func (ch *channel) publishLogged(body []byte) {
	// If the publish is refused, settles behind it do not count, but those before it do.
	if ch.endRange(); !ch.open {
		return // they made the transaction too large
	}
	t, c := &ch.content, ch.c
	cmd := &c.publish
	*cmd = command.Publish{
		VHost: c.vhostBytes, Exchange: t.exchange, Key: t.key, Mandatory: t.mandatory, Keyed: t.keyed,
		Properties: t.properties, Body: body,
	}
	if ch.tx != nil {
		ch.buffer(cmd)
	} else {
		ch.proposePublish(cmd, ch.sent)
	}
	*cmd = command.Publish{}
}

// proposePublish proposes the publish of a number.
func (ch *channel) proposePublish(cmd *command.Publish, number uint64) {
	cmd.Channel = ch.ID()
	ch.logged++
	ch.c.flow.Publish(ch.Channel, cmd, number, len(cmd.Body)+len(cmd.Properties)+frameCost)
}

// publishReplies sends the message as a direct reply to each channel that a key names, or adds the
// replies to the open transaction. They share one copy of the content, because a header can name
// thousands. With decides, the publish has the outcome of the first reply.
func (ch *channel) publishReplies(keys [][]byte, body []byte, decides bool) {
	t := &ch.content
	properties := t.properties
	if t.keyed {
		properties = command.WithoutBCC(properties)
	}
	d := ch.newDirect(session.Address{}, keys[0], properties, body, decides)
	for i := 0; i < len(keys) && ch.open; i++ {
		if i > 0 { // further keys are copies already
			d = &session.Direct{VHost: d.VHost, Key: keys[i], Properties: d.Properties, Body: d.Body}
		}
		if ch.tx != nil {
			ch.bufferReply(d)
		} else {
			ch.sendReply(d)
		}
	}
}

// directConsumer returns the consumer to which the message can go directly; false if the message
// must go through the log.
func (ch *channel) directConsumer(body []byte) (to session.Address, ok bool) {
	t, c := &ch.content, ch.c
	if len(t.exchange) > 0 || t.keyed || ch.tx != nil || ch.logged > 0 || len(body) > maxDirect ||
		ch.gathered.any && ch.gathered.disposition != command.Ack || ch.publishFollows() ||
		wire.AnyHeader(t.properties, "x-delay", "x-opt-delivery-time", "x-deduplication-header") {
		return to, false
	}
	return c.s.Directs.Consumer(c.vhost, string(t.key))
}

// publishFollows reports whether the client has already sent another publish on the channel. Then
// it does not wait for this one, and the log has the better throughput.
func (ch *channel) publishFollows() bool {
	for _, frames := range [][]protocol.Frame{ch.c.in.replay, ch.c.in.frames} {
		for i := range min(len(frames), lookAhead) {
			if frames[i].Channel == ch.Number && isMethod(frames[i], protocol.IDBasicPublish) {
				return true
			}
		}
	}
	return false
}

// newDirect copies the message, which aliases the reader's buffer. decides says that the latest
// publish has its outcome.
func (ch *channel) newDirect(to session.Address, key, properties, body []byte, decides bool) *session.Direct {
	d := &session.Direct{To: to, VHost: ch.c.vhost}
	d.SetContent(key, properties, body)
	if decides {
		d.Number, d.Mandatory = ch.sent, ch.content.mandatory
	}
	return d
}
