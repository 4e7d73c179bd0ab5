package amqp

import (
	"crypto/rand"
	"encoding/base64"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

// A consumer takes messages of a queue. For direct replies see replyConsumer.
type consumer struct {
	tag    string
	queue  string
	noAck  bool
	window session.Window
	stream *streamConsumer // nil: the queue is no stream
}

func (ch *channel) basicMethod(m protocol.Method) error {
	switch m := m.(type) {
	case *protocol.BasicQos:
		return ch.qos(m)
	case *protocol.BasicConsume:
		return ch.consume(m)
	case *protocol.BasicCancel:
		ch.cancel(m)
		return nil
	case *protocol.BasicGet:
		return ch.get(m)
	case *protocol.BasicRecover:
		return ch.recover(m.ID(), m.Requeue, false)
	case *protocol.BasicRecoverAsync:
		return ch.recover(m.ID(), m.Requeue, true)
	}
	return unimplemented(m)
}

// qos is basic.qos: the prefetch of later consumers, or, with global, of the channel
// (https://www.rabbitmq.com/docs/consumer-prefetch). As in RabbitMQ, the first removes the second.
func (ch *channel) qos(m *protocol.BasicQos) error {
	if m.PrefetchSize != 0 {
		return protocol.Errorf(protocol.NotImplemented, m.ID(), "prefetch_size!=0 (%d)", m.PrefetchSize)
	}
	n := uint32(m.PrefetchCount)
	if !m.Global {
		ch.prefetch = n
		if ch.global == 0 {
			ch.send(&protocol.BasicQosOk{})
			return nil
		}
		n = 0
	}
	ch.setKnown()
	ch.call(m.ID(), &command.Qos{Channel: ch.ID(), Prefetch: n}, func(*command.Result) {
		ch.global = n
		ch.send(&protocol.BasicQosOk{})
	})
	return nil
}

// generatedName returns prefix and 22 random characters, as RabbitMQ names queues ("amq.gen-…")
// and consumers ("amq.ctag-…").
func generatedName(prefix string) string {
	var random [16]byte
	rand.Read(random[:]) // never fails: crypto/rand.Read
	return prefix + base64.RawURLEncoding.EncodeToString(random[:])
}

func (ch *channel) consume(m *protocol.BasicConsume) error {
	queue, err := ch.queueName(m.ID(), m.Queue)
	if err != nil {
		return err
	}
	tag := m.ConsumerTag
	if tag == "" {
		tag = generatedName("amq.ctag-")
	}
	if _, taken := ch.consumers[tag]; taken {
		return protocol.Errorf(protocol.NotAllowed, m.ID(), "attempt to reuse consumer tag '%s'", tag)
	}
	if queue == session.ReplyQueue {
		return ch.consumeReplies(m, tag)
	}
	if most := ch.c.cfg.ConsumerMax; most > 0 && len(ch.consumers) >= most {
		return protocol.Errorf(protocol.NotAllowed, m.ID(), "reached maximum (%d) of consumers per channel", most)
	}
	if refusal := ch.c.s.MayConsume(); refusal != nil {
		return refused(m.ID(), refusal)
	}
	prefetch := ch.prefetch
	if m.NoAck {
		prefetch = 0
	}
	k := &consumer{tag: tag, queue: queue, noAck: m.NoAck, window: ch.c.s.NewWindow(prefetch)}
	cmd := &command.Consume{
		VHost: ch.c.vhost, Channel: ch.ID(), Queue: queue, Tag: tag,
		NoAck: m.NoAck, Exclusive: m.Exclusive, Prefetch: prefetch, Args: m.Arguments,
		Limit: k.window.Limit, ByteLimit: k.window.ByteLimit,
	}
	// The callback keeps the arguments encoded: decoded, they can be 16 times their counted size.
	args := wire.AppendTable(nil, m.Arguments)
	m.Arguments = nil
	ch.setKnown()
	ch.call(m.ID(), cmd, func(*command.Result) {
		if !ch.mayConsume(queue) { // revoked while the command was in the log
			return
		}
		if refusal := ch.c.s.MayConsume(); refusal != nil { // other channels were faster
			ch.fail(refused(m.ID(), refusal))
			return
		}
		if ch.c.cfg.Streams.Exists(ch.c.vhost, queue) {
			m.Arguments, _, _ = wire.ParseTable(args)
			if err := ch.openStream(k, m); err != nil {
				ch.fail(err)
				return
			}
		}
		ch.consumers[tag] = k
		if prefetch != 0 && (ch.leastPrefetch == 0 || prefetch < ch.leastPrefetch) {
			ch.leastPrefetch = prefetch
		}
		ch.c.s.AddConsumers(1)
		ch.reply(m.NoWait, &protocol.BasicConsumeOk{ConsumerTag: tag})
	})
	return nil
}

// mayConsume reports whether the user may still read a queue. If not, it closes the channel.
func (ch *channel) mayConsume(queue string) bool {
	refusal := ch.c.s.Permissions.Check(&command.Consume{Queue: queue})
	if refusal != nil {
		ch.fail(refused(protocol.IDBasicConsume, refusal))
	}
	return refusal == nil
}

// checkConsumers closes the channels with a consumer whose permission was revoked.
func (c *connection) checkConsumers() {
	for _, ch := range c.channels {
		for _, k := range ch.consumers {
			if c.state != stateRunning || !ch.open || !ch.mayConsume(k.queue) {
				break
			}
		}
	}
}

// cancel is basic.cancel. As in RabbitMQ, an unknown tag is no error.
func (ch *channel) cancel(m *protocol.BasicCancel) {
	ok := &protocol.BasicCancelOk{ConsumerTag: m.ConsumerTag}
	if ch.replies != nil && ch.replies.tag == m.ConsumerTag {
		ch.stopReplies()
		ch.reply(m.NoWait, ok)
		return
	}
	k := ch.consumers[m.ConsumerTag]
	if k == nil {
		ch.reply(m.NoWait, ok)
		return
	}
	ch.c.closeStream(k)
	ch.call(m.ID(), &command.Cancel{Channel: ch.ID(), Tag: m.ConsumerTag}, func(*command.Result) {
		ch.removeConsumer(m.ConsumerTag)
		ch.reply(m.NoWait, ok)
	})
}

func (ch *channel) removeConsumer(tag string) {
	if k := ch.consumers[tag]; k != nil {
		ch.c.closeStream(k)
		delete(ch.consumers, tag)
		ch.c.s.AddConsumers(-1)
	}
}

// cancelled removes a consumer that the broker has ended, and tells the client if it supports that
// (https://www.rabbitmq.com/docs/consumer-cancel).
func (ch *channel) cancelled(tag string) {
	if ch.consumers[tag] == nil {
		return
	}
	ch.removeConsumer(tag)
	if ch.c.can.cancelNotify {
		ch.send(&protocol.BasicCancel{ConsumerTag: tag, NoWait: true})
	}
}

// expel ends a consumer of the client. Its unacknowledged deliveries stay with the client.
func (ch *channel) expel(tag string) {
	ch.flushSettles()
	if k := ch.consumers[tag]; k != nil {
		ch.c.closeStream(k)
	}
	ch.tell(&command.Cancel{Channel: ch.ID(), Tag: tag})
	ch.cancelled(tag)
}

// overdue handles a delivery that the client did not settle in time: the broker has requeued it and
// ended its consumer. A client that supports basic.cancel gets one. Otherwise the channel is
// closed, also if it has no such consumer: the delivery came from basic.get, or the client has
// cancelled the consumer (https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout). The
// machine ignores a later settle.
func (ch *channel) overdue(tag string, ms uint64) {
	if tag != "" && ch.c.can.cancelNotify {
		ch.cancelled(tag)
		return
	}
	ch.fail(preconditionFailed(0, "delivery acknowledgement on channel %d timed out. Timeout value used: %d ms. "+
		"This timeout value can be configured, see consumers doc guide to learn more", ch.Number, ms))
}

func (ch *channel) get(m *protocol.BasicGet) error {
	queue, err := ch.queueName(m.ID(), m.Queue)
	if err != nil {
		return err
	}
	if !m.NoAck {
		ch.setKnown()
	}
	cmd := &command.Get{VHost: ch.c.vhost, Channel: ch.ID(), Queue: queue, NoAck: m.NoAck}
	ch.call(m.ID(), cmd, func(r *command.Result) { ch.deliverGot(queue, r) })
	return nil
}

// recover is basic.recover and basic.recover-async, which has no answer. It requeues what the
// client has not settled. Deliveries that are still on their way to the client stay.
func (ch *channel) recover(id protocol.ID, requeue, async bool) error {
	if !requeue {
		return protocol.Errorf(protocol.NotImplemented, id, "requeue=false")
	}
	done := func(*command.Result) { ch.reply(async, &protocol.BasicRecoverOk{}) }
	ranges := ch.unsettled()
	ch.unacked.clear()
	if len(ranges) == 0 {
		done(nil)
		return nil
	}
	ch.flushSettles()
	last := len(ranges) - 1
	for i := range ranges[:last] {
		ch.tell(&ranges[i])
	}
	ch.call(id, &ranges[last], done)
	return nil
}

// unsettled returns commands that requeue the unsettled deliveries. That is one command, unless an
// open transaction has settled some: these stay as they are.
func (ch *channel) unsettled() []command.Settle {
	if ch.unacked.len() == 0 {
		return nil
	}
	all, _ := ch.unacked.take(0, true)
	ch.creditStreams(all)
	if all = withoutStreams(all); len(all) == 0 {
		return nil
	}
	whole := command.Settle{Channel: ch.ID(), From: all[0].ordinal, To: all[len(all)-1].ordinal, Disposition: command.Requeue}
	if ch.tx == nil || len(ch.tx.settled) == 0 {
		return []command.Settle{whole}
	}
	var ranges []command.Settle
	for _, u := range all {
		switch n := len(ranges); {
		case u.settled || u.streamed():
		case n > 0 && ranges[n-1].To+1 == u.ordinal:
			ranges[n-1].To = u.ordinal
		default:
			whole.From, whole.To = u.ordinal, u.ordinal
			ranges = append(ranges, whole)
		}
	}
	return ranges
}
