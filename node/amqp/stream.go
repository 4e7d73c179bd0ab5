package amqp

import (
	"slices"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/node/status"
	"warren/node/streams"
	"warren/protocol"
	"warren/protocol/wire"
)

// A streamConsumer is what a consumer of a stream has besides. Its deliveries are in the channel's
// list of unsettled ones, but the machine knows nothing of them: any settle is credit for another
// message (https://www.rabbitmq.com/docs/streams#consuming).
type streamConsumer struct {
	reader *streams.Reader
	ch     *channel
	id     uint64 // the ordinal of its deliveries
	credit uint32 // messages that the client accepts now
	memory int64  // of its filter, counted in the vhost's share

	delivered uint64         // messages so far
	counted   command.Credit // the last that countStream has sent
}

// countEvery is how often the machine learns how many messages the consumers of streams have
// received and settled. Only statistics need that.
const countEvery = 5 * time.Second

// ofStream marks the ordinals of deliveries from streams.
const ofStream = 1 << 63

// openStream begins to read the stream of a consumer that the machine has accepted.
func (ch *channel) openStream(k *consumer, m *protocol.BasicConsume) *protocol.Error {
	name := "queue '" + k.queue + "' in vhost '" + ch.c.vhost + "'"
	switch {
	case ch.prefetch == 0:
		return preconditionFailed(m.ID(), "consumer prefetch count is not set for stream %s", name)
	case m.NoAck:
		return protocol.Errorf(protocol.NotImplemented, m.ID(), "automatic acknowledgement not supported by stream %s", name)
	case ch.global != 0:
		return protocol.Errorf(protocol.NotImplemented, m.ID(), "%s does not support global qos", name)
	}
	start, reason := streams.ParseStart(m.Arguments, ch.c.s.ClusterTime())
	if reason != "" {
		return preconditionFailed(m.ID(), "invalid arg '%s' for %s: %s", streams.OffsetArgument, name, reason)
	}
	reader, ok := ch.c.cfg.Streams.Open(ch.c.vhost, k.queue, status.ReaderID(ch.c.s.ID, ch.Number, k.tag), start, ch.c.s.Wake)
	if !ok {
		return nil // it has just been deleted: basic.cancel follows
	}
	memory := start.Memory()
	if refusal := ch.c.s.Reserve(memory); refusal != nil {
		reader.Close()
		return refused(m.ID(), refusal)
	}
	ch.c.lastStream++
	k.stream = &streamConsumer{reader: reader, ch: ch, id: ofStream | ch.c.lastStream, credit: ch.prefetch, memory: memory}
	ch.c.streams = append(ch.c.streams, k)
	return nil
}

// closeStream ends the reading of a consumer, if it reads a stream. The caller has not yet told the
// machine that the consumer ends, so the last deliveries count too.
func (c *connection) closeStream(k *consumer) {
	if k.stream == nil {
		return
	}
	k.countStream()
	k.stream.reader.Close()
	for i := range c.streams {
		if c.streams[i] == k {
			c.streams = slices.Delete(c.streams, i, i+1)
			c.s.Charge(-k.stream.memory)
			return
		}
	}
}

// streamTurn is how long one turn reads streams. The connection's frames and the vhost's other
// sessions wait meanwhile. Tests shorten it.
var streamTurn = time.Millisecond

// deliverStreams sends messages to the consumers of streams, in turn, as far as the client has room
// for them. After streamTurn, the next consumer continues in the next turn.
func (c *connection) deliverStreams() {
	if len(c.streams) == 0 {
		return
	}
	deadline := time.Now().Add(streamTurn)
	for range len(c.streams) {
		if c.out.full() || c.state != stateRunning || len(c.streams) == 0 {
			return
		}
		c.nextStream = (c.nextStream + 1) % len(c.streams)
		k := c.streams[c.nextStream]
		if late := k.stream.ch.deliverStream(k, deadline); late {
			c.s.Wake()
			return
		}
	}
}

// countStreams tells the machine what consumers of streams have received and settled, if it is
// time.
func (c *connection) countStreams() {
	if c.countAt.IsZero() || c.s.Now().Before(c.countAt) {
		return
	}
	c.countAt = time.Time{}
	for _, k := range c.streams {
		k.countStream()
	}
}

// countSoon has countStreams count a delivery or its settling.
func (c *connection) countSoon() {
	if c.countAt.IsZero() {
		c.countAt = c.s.Now().Add(countEvery)
		time.AfterFunc(countEvery, c.s.Wake)
	}
}

func (k *consumer) countStream() {
	s := k.stream
	cmd := command.Credit{Channel: s.ch.ID(), Tag: k.tag, Limit: s.delivered + uint64(s.credit), Delivered: s.delivered}
	if s.delivered > 0 && cmd != s.counted {
		s.counted = cmd
		s.ch.tell(&cmd)
	}
}

// deliverStream sends what the consumer accepts and the client has room for. It stops after a read
// that ends past the deadline, and reports that. If the stream cannot be read, the consumer is
// cancelled.
func (ch *channel) deliverStream(k *consumer, deadline time.Time) (late bool) {
	for s := k.stream; s.credit > 0 && !ch.c.out.full() && !late; {
		m, read, err := s.reader.Next()
		if err != nil {
			ch.c.log.Error("cancel consumer: cannot read stream", "queue", k.queue, "tag", k.tag, "err", err)
			ch.expel(k.tag)
			return false
		}
		if m == nil && !read {
			return false
		}
		if late = read && !time.Now().Before(deadline); m == nil {
			continue
		}
		s.credit--
		s.delivered++
		ch.Count(session.CountDelivered, 1)
		ch.Count(session.CountDeliveredStream, 1)
		ch.c.countSoon()
		ch.c.out.Deliver(ch.Number, k.tag, ch.nextTag(s.id), false, m.Message.Exchange, m.Message.Key)
		ch.c.withOffset = wire.AppendWithHeader(ch.c.withOffset[:0], m.Message.Properties, streams.OffsetArgument, int64(m.Offset))
		ch.sendContent(k.queue, m.Message, false, ch.c.withOffset)
	}
	return late
}

// streamed reports whether the delivery came from a stream.
func (u *unacked) streamed() bool { return u.ordinal&ofStream != 0 }

// streamOf returns the consumer with an id, or an unused one if the client has cancelled it.
func (c *connection) streamOf(id uint64) *streamConsumer {
	for _, k := range c.streams {
		if k.stream.id == id {
			return k.stream
		}
	}
	return &streamConsumer{id: id}
}

// creditStreams renews the credit of streams for settled deliveries.
func (ch *channel) creditStreams(settled []unacked) {
	if ch.c.lastStream == 0 {
		return
	}
	var of *streamConsumer
	for i := range settled {
		u := &settled[i]
		if u.settled || !u.streamed() {
			continue
		}
		if of == nil || of.id != u.ordinal {
			of = ch.c.streamOf(u.ordinal)
		}
		of.credit++
		ch.c.countSoon()
	}
}

// countAcks counts acknowledged deliveries.
func (ch *channel) countAcks(acked []unacked) {
	var all, streamed uint64
	for i := range acked {
		if !acked[i].settled {
			all++
			if acked[i].streamed() {
				streamed++
			}
		}
	}
	ch.Count(session.CountAcked, all)
	ch.Count(session.CountAckedStream, streamed)
}

// withoutStreams cuts deliveries from streams off both ends of a list.
func withoutStreams(list []unacked) []unacked {
	for len(list) > 0 && list[0].streamed() {
		list = list[1:]
	}
	for len(list) > 0 && list[len(list)-1].streamed() {
		list = list[:len(list)-1]
	}
	return list
}
