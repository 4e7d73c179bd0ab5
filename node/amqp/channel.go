package amqp

import (
	"bytes"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
)

// A channel keeps its order: its commands take effect in the order in which the client sent them,
// nothing behind a refused one takes effect, and answers leave in the same order.
type channel struct {
	*session.Channel
	c *connection

	open         bool // neither side has closed it
	awaitCloseOk bool // the server has sent channel.close
	awaitMachine bool // the machine is to close it
	oweCloseOk   bool // to the client, once the machine has closed it

	known     bool      // the machine may hold something of this channel
	waiting   *syncCall // why frames are postponed; nil: they are not
	postponed []protocol.Frame
	failure   *protocol.Error // closes the channel when earlier messages have their outcomes
	dirty     bool            // is in the connection's list

	// What the client publishes.
	content  content
	sent     uint64            // messages so far, without transactions
	logged   int               // of them, those in the log without a result
	directs  []*session.Direct // of them, those sent directly without an outcome
	confirms confirms
	tx       *transaction // nil: the channel is not transactional

	// What the client receives.
	consumers     map[string]*consumer
	replies       *replyConsumer // of direct replies; nil: there is none
	prefetch      uint32         // of consumers to come
	global        uint32         // prefetch of the channel
	leastPrefetch uint32         // of all consumers so far that had one; 0: none
	deliveryTag   uint64         // the last one
	unacked       unackedList
	listBytes     int // memory of its lists of deliveries; see countLists
	gathered      gathered
	settling      int // settles without a result that were proposed when the channel held nothing else

	lastQueue string // most recently declared
}

// syncCall is the synchronous method whose result the channel waits for.
type syncCall struct {
	id   protocol.ID
	done func(*command.Result) // the result is not an error
}

// forOutcomes says that the channel waits for the outcomes of earlier messages.
var forOutcomes = new(syncCall)

// pending reports whether earlier messages of the channel have no outcome yet.
func (ch *channel) pending() bool { return ch.logged > 0 || len(ch.directs) > 0 }

// inOrder reports whether a frame may be handled while earlier messages of its channel have no
// outcome. Only publishes and settles may: if a publish in the log is refused, the machine skips
// the later ones. Any other method waits, so that its answer follows the returns and confirms of
// earlier messages.
func (ch *channel) inOrder(f protocol.Frame) bool {
	if !ch.pending() || f.Type != protocol.FrameMethod {
		return true
	}
	switch id, _ := protocol.PeekID(f.Payload); id {
	case protocol.IDBasicPublish, protocol.IDBasicAck, protocol.IDBasicNack, protocol.IDBasicReject:
		return true
	}
	return false
}

// resume continues with what waits for the outcomes of earlier messages. A postponed publish needs
// only some of them; anything else needs all.
func (ch *channel) resume() {
	t := &ch.content
	switch {
	case ch.logged > 0:
	case len(ch.directs) > 0 && (t.state != contentPostponed || ch.mustWait(false, true)):
	case ch.failure != nil:
		ch.failNow(ch.failure)
	case ch.waiting == forOutcomes:
		ch.waiting = nil
		ch.release()
		if t.state == contentPostponed {
			ch.c.in.postponed -= t.size
			ch.publish(t.body)
		}
	}
}

func (ch *channel) send(m protocol.Method) { ch.c.out.Method(ch.Number, m) }

// reply sends an answer, unless the client has declined it.
func (ch *channel) reply(noWait bool, m protocol.Method) {
	if !noWait {
		ch.send(m)
	}
}

// touch makes flushGathered look at the channel.
func (ch *channel) touch() {
	if !ch.dirty {
		ch.dirty = true
		ch.c.dirty = append(ch.c.dirty, ch)
	}
}

// countLists updates the memory of the channel's lists of deliveries. The machine does not limit
// stream deliveries, or overdue deliveries that it has requeued.
func (ch *channel) countLists() {
	entries := cap(ch.unacked.items)
	if ch.tx != nil {
		entries += cap(ch.tx.settled)
	}
	ch.c.listBytes += entries*unackedSize - ch.listBytes
	ch.listBytes = entries * unackedSize
}

// tell proposes a command whose result does not matter.
func (ch *channel) tell(cmd command.Command) { ch.c.s.Proposer.Propose(cmd, nil, 0) }

// call proposes the command of a synchronous method, if the user may do it. Later frames of the
// channel are postponed until its result is here.
func (ch *channel) call(id protocol.ID, cmd command.Command, done func(*command.Result)) {
	if err := ch.c.s.Permissions.Check(cmd); err != nil {
		ch.fail(refused(id, err))
		return
	}
	ch.flushSettles()
	ch.waiting = &syncCall{id: id, done: done}
	ch.Propose(cmd, session.NewToken(session.ForCall, 0))
}

// simpleCall is call with an answer that has nothing of the result.
func (ch *channel) simpleCall(id protocol.ID, cmd command.Command, noWait bool, ok protocol.Method) {
	ch.call(id, cmd, func(*command.Result) { ch.reply(noWait, ok) })
}

// setKnown says that the machine will hold something of this channel.
func (ch *channel) setKnown() { ch.known, ch.c.known = true, true }

// answered takes the result of the synchronous method.
func (ch *channel) answered(r *command.Result) {
	w := ch.waiting
	if w == nil {
		return
	}
	ch.waiting = nil
	switch {
	case r.Unseen != 0:
		ch.c.fail(unseenResult(w.id, r.Unseen))
		return
	case r.Err != nil:
		ch.fail(refused(w.id, r.Err))
		return
	}
	w.done(r)
	if ch.waiting == nil {
		ch.release()
	}
}

// postponeFrame keeps a frame until the channel continues.
func (ch *channel) postponeFrame(f protocol.Frame, replayed bool) {
	if !replayed {
		f.Payload = bytes.Clone(f.Payload)
	}
	ch.postponed = append(ch.postponed, f)
	ch.c.in.postponed += len(f.Payload) + frameCost
}

// release lets the postponed frames be handled.
func (ch *channel) release() {
	if len(ch.postponed) > 0 {
		ch.c.in.release(ch.postponed)
		ch.postponed = nil
	}
}

// channelFrame handles a frame of a channel other than 0. It returns false if the frame has to
// wait, and all behind it.
func (c *connection) channelFrame(f protocol.Frame, replayed bool) bool {
	ch := c.channels[f.Channel]
	switch {
	case ch == nil && c.closed.crossed(f, c.in.idleTime()):
		// It is ignored, except for a close, which has an answer.
		if isMethod(f, protocol.IDChannelClose) {
			c.out.Method(f.Channel, &protocol.ChannelCloseOk{})
		}
	case ch == nil:
		c.openChannel(f)
	case !ch.open && ch.awaitCloseOk:
		ch.closingFrame(f)
	case !ch.open || ch.waiting != nil:
		ch.postponeFrame(f, replayed)
	case !ch.inOrder(f):
		ch.waiting = forOutcomes
		ch.postponeFrame(f, replayed)
	case isMethod(f, protocol.IDBasicPublish) && ch.mustBlock():
		c.publisher = true
		c.tellBlocked()
		return false
	default:
		ch.frame(f)
	}
	return true
}

// openChannel handles a frame of a channel that is not open: only channel.open is allowed.
func (c *connection) openChannel(f protocol.Frame) {
	if f.Type != protocol.FrameMethod {
		c.failInOrder(protocol.Errorf(protocol.UnexpectedFrame, 0, "expected method frame, got non method frame instead"))
		return
	}
	m, err := protocol.ParseMethod(f.Payload)
	if err != nil {
		c.failWith(err)
		return
	}
	if _, ok := m.(*protocol.ChannelOpen); !ok {
		c.failInOrder(protocol.Errorf(protocol.ChannelError, m.ID(), "expected 'channel.open'"))
		return
	}
	if n := len(c.channels); n >= c.channelMax {
		c.failInOrder(protocol.Errorf(protocol.NotAllowed, m.ID(),
			"number of channels opened (%d) has reached the negotiated channel_max (%d)", n, c.channelMax))
		return
	}
	s, refusal := c.s.OpenChannel(f.Channel)
	if refusal != nil {
		c.failInOrder(refused(m.ID(), refusal))
		return
	}
	ch := &channel{Channel: s, c: c, open: true, prefetch: uint32(c.cfg.Prefetch), consumers: make(map[string]*consumer)}
	c.channels[f.Channel] = ch
	if c.counted {
		ch.setKnown()
		ch.simpleCall(m.ID(), &command.ChannelOpen{Channel: ch.ID()}, false, &protocol.ChannelOpenOk{})
		return
	}
	ch.send(&protocol.ChannelOpenOk{})
}

// frame handles a frame of an open channel that does not wait.
func (ch *channel) frame(f protocol.Frame) {
	var err error
	switch f.Type {
	case protocol.FrameMethod:
		err = ch.methodFrame(f.Payload)
	case protocol.FrameHeader:
		err = ch.headerFrame(f.Payload)
	case protocol.FrameBody:
		err = ch.bodyFrame(f.Payload)
	default:
		err = protocol.UnexpectedFrameError(f)
	}
	if err != nil {
		ch.failWith(err)
	}
}

// methodFrame handles a method. Frequent ones are parsed without allocating.
func (ch *channel) methodFrame(payload []byte) error {
	if err := ch.content.expectsMethod(); err != nil {
		return err
	}
	id, _ := protocol.PeekID(payload)
	switch id {
	case protocol.IDBasicPublish:
		return ch.publishMethod(payload)
	case protocol.IDBasicAck, protocol.IDBasicNack, protocol.IDBasicReject:
		return ch.settleMethod(payload)
	}
	m, err := protocol.ParseMethod(payload)
	if err != nil {
		return err
	}
	ch.c.flow.Spend(len(payload))
	ch.touch()         // the method may change the lists of deliveries
	ch.flushConfirms() // answers leave in the order of the requests
	return ch.method(m)
}

func (ch *channel) method(m protocol.Method) error {
	switch m := m.(type) {
	case *protocol.ChannelOpen:
		return protocol.Errorf(protocol.ChannelError, m.ID(), "second 'channel.open' seen")
	case *protocol.ChannelClose:
		ch.clientClose(m)
		return nil
	case *protocol.ChannelFlow: // as in RabbitMQ, it cannot stop anything
		if !m.Active {
			return protocol.Errorf(protocol.NotImplemented, m.ID(), "active=false")
		}
		ch.send(&protocol.ChannelFlowOk{Active: true})
		return nil
	case *protocol.AccessRequest:
		ch.send(&protocol.AccessRequestOk{Ticket: 1})
		return nil
	}
	switch m.ID().Class() {
	case protocol.ClassExchange:
		return ch.exchangeMethod(m)
	case protocol.ClassQueue:
		return ch.queueMethod(m)
	case protocol.ClassBasic:
		return ch.basicMethod(m)
	case protocol.ClassConfirm:
		return ch.confirmMethod(m)
	case protocol.ClassTx:
		return ch.txMethod(m)
	case protocol.ClassConnection:
		return protocol.Errorf(protocol.CommandInvalid, m.ID(), "%s on channel %d", m.ID(), ch.Number)
	}
	return unimplemented(m)
}

// clientClose is channel.close from the client. Its close-ok follows the machine's answer: by then
// unacknowledged messages are back in their queues.
func (ch *channel) clientClose(m *protocol.ChannelClose) {
	if m.ReplyCode != protocol.ReplySuccess {
		ch.c.log.Info("client closed the channel", "channel", ch.Number, "code", m.ReplyCode, "text", m.ReplyText)
	}
	ch.flushSettles()
	ch.flushConfirms()
	ch.drop()
	ch.oweCloseOk = true
	ch.closeInMachine()
	ch.finish()
}

// fail closes the channel with an error, or the connection if the error is a connection's. It waits
// for the outcomes of earlier messages: if one of them is refused, the client must see that error.
func (ch *channel) fail(e *protocol.Error) {
	switch {
	case !ch.open:
	case ch.pending():
		ch.waiting, ch.failure = forOutcomes, e
	default:
		ch.failNow(e)
	}
}

func (ch *channel) failNow(e *protocol.Error) {
	ch.flushSettles()
	ch.flushConfirms()
	ch.drop()
	if e.Connection() {
		ch.c.failInOrder(e)
		return
	}
	ch.c.log.Warn("channel error", "channel", ch.Number, "code", e.Code, "text", e.ReplyText())
	ch.send(e.Close())
	ch.awaitCloseOk = true
	ch.closeInMachine()
	ch.release() // to be ignored, except for a close
}

func (ch *channel) failWith(err error) {
	if e, ok := err.(*protocol.Error); ok {
		ch.fail(e)
		return
	}
	ch.c.failWith(err)
}

// drop forgets what an open channel holds.
func (ch *channel) drop() {
	ch.open = false
	ch.waiting, ch.failure, ch.directs = nil, nil, nil
	ch.content.drop(ch.c)
	if ch.tx != nil {
		ch.c.hold(-ch.tx.size())
		ch.tx = nil
	}
	ch.stopReplies()
	ch.gathered = gathered{}
	ch.c.s.AddConsumers(-len(ch.consumers))
	for _, k := range ch.consumers {
		ch.c.closeStream(k)
	}
	ch.consumers = nil
	ch.unacked.clear()
	ch.countLists()
}

func (ch *channel) closeInMachine() {
	if ch.known {
		ch.awaitMachine = true
		ch.Propose(&command.ChannelClose{Channel: ch.ID()}, session.NewToken(session.ForClose, 0))
	}
}

// machineClosed says that the machine holds nothing of the channel any more.
func (ch *channel) machineClosed() {
	ch.awaitMachine = false
	ch.finish()
}

// closingFrame handles a frame that arrives after the server has sent channel.close: all are
// ignored except close and close-ok.
func (ch *channel) closingFrame(f protocol.Frame) {
	switch {
	case isMethod(f, protocol.IDChannelClose):
		ch.send(&protocol.ChannelCloseOk{})
	case isMethod(f, protocol.IDChannelCloseOk):
		ch.awaitCloseOk = false
		ch.finish()
	}
}

// finish removes a closed channel, unless it still waits for an answer. Then its number may be
// opened again, and frames that were held are for the next channel.
func (ch *channel) finish() {
	if ch.open || ch.awaitCloseOk || ch.awaitMachine {
		return
	}
	if ch.oweCloseOk {
		ch.send(&protocol.ChannelCloseOk{})
	}
	ch.End()
	delete(ch.c.channels, ch.Number)
	ch.c.closed.add(ch.Number, ch.c.in.idleTime())
	ch.release()
}
