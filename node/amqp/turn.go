package amqp

import (
	"context"
	"errors"
	"fmt"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
)

// loop handles every event except frames of the client, until the connection has ended.
func (c *connection) loop(ctx context.Context) {
	defer c.deadline.Stop()
	var ticks <-chan time.Time
	if c.heartbeat > 0 {
		ticker := time.NewTicker(c.heartbeat / 2)
		defer ticker.Stop()
		ticks = ticker.C
	}
	stopped := ctx.Done()
	for {
		room, ended := c.takeTurn(nil)
		if ended {
			return
		}
		select {
		case <-c.s.Woken():
			continue
		case done := <-c.out.written:
			c.turn.Lock()
			c.out.spare = done.w
			if done.err != nil {
				c.socketEnded(fmt.Errorf("write to the client: %w", done.err))
			}
		case <-room:
			c.turn.Lock()
			c.flow.HasRoom(room)
		case <-ticks:
			c.turn.Lock()
			if c.out.tick() && (c.state == stateRunning || c.state == stateFinishing) {
				c.out.Heartbeat()
			}
		case <-c.deadline.C:
			c.turn.Lock()
			c.timeout()
		case <-stopped:
			stopped = nil
			c.turn.Lock()
			c.force(protocol.ConnectionForced, "broker forced connection closure with reason 'shutdown'")
		}
		c.turn.Unlock()
	}
}

// takeBurst takes a turn with what the reader brought. It returns false when the connection has
// ended.
func (c *connection) takeBurst(b burst) bool {
	room, ended := c.takeTurn(&b)
	if room != nil || ended {
		c.s.Wake() // for the loop to see it
	}
	return !ended
}

// takeTurn does everything that can be done now, writes to the client, and sends the proposed
// commands. b is the reader's burst, if it is the reader's turn. It returns what the loop has to
// wait for besides, and whether the connection has ended.
func (c *connection) takeTurn(b *burst) (room <-chan struct{}, ended bool) {
	c.turn.Lock()
	defer c.turn.Unlock()
	if c.ended {
		return nil, true
	}
	if b != nil {
		c.in.received(*b)
	}
	c.s.Work(c.work)
	full := c.out.full()
	if c.out.flush() && (full || c.in.waiting() || c.handled < len(c.notices)) {
		c.s.Work(c.work) // there is room again for what did not fit
	}
	if c.out.drained() {
		c.s.Wake()
	}
	c.excuse()
	c.reportBuffers()
	c.s.Proposer.Send()
	if c.state == stateFlushing && c.out.idle() {
		c.linger()
	}
	return c.flow.Room(), c.ended
}

// nameCost is the most memory of a name in a map, in bytes.
const nameCost = 320

// reportBuffers reports all memory that a client can make its connection keep, except what hold
// counts.
func (c *connection) reportBuffers() {
	bytes := c.out.size() + c.in.postponed + cap(c.withOffset) + cap(c.spareBody) + c.listBytes + len(c.exclusive)*nameCost
	for _, k := range c.streams {
		bytes += k.stream.reader.Held()
	}
	c.s.SetBuffers(bytes)
}

// excuse tells the socket whether frames wait because of this node (an alarm, a full proposer), and
// not because the client doesn't read our answers.
func (c *connection) excuse() {
	c.s.Socket.Excuse(c.in.waiting() && c.out.answers < maxUnwritten &&
		(c.blocked != "" || c.flow.Room() != nil || !c.out.full()))
}

// linger ends a connection that has told the client everything, now or when the client hangs up.
func (c *connection) linger() {
	if c.gone {
		c.ended = true
	} else if !c.lingers {
		c.lingers = true
		c.deadline.Reset(lingerTime)
	}
}

func (c *connection) work() {
	c.s.BeginTurn()
	c.flow.BeginTurn()
	c.sendOwedCredit()
	c.handleNotices()
	c.handleFrames()
	c.deliverStreams()
	c.countStreams()
	c.flushGathered()
	c.s.EndTurn()
}

// handleNotices handles what the log and other sessions brought. While the client reads slowly it
// stays in the inbox, and no consumer gets more credit.
func (c *connection) handleNotices() {
	if c.out.full() || c.s.Behind.Load() {
		c.handleRequests(c.s.TakeRequests())
		return
	}
	for !c.ended {
		if c.handled == len(c.notices) {
			var requests session.Requests
			c.notices, requests = c.s.Take(c.notices)
			c.handled = 0
			c.handleRequests(requests)
			if len(c.notices) == 0 {
				return
			}
		}
		for c.handled < len(c.notices) {
			if c.out.full() {
				return
			}
			c.handled++
			if n := &c.notices[c.handled-1]; !c.s.Outdated(n) {
				c.notice(n)
			}
		}
	}
}

// notice handles one notice. Results go to the channel that proposed the command, all others to the
// channel that has the number now.
func (c *connection) notice(n *session.Notice) {
	switch n.Kind {
	case session.Published, session.Answered:
		c.result(n)
		return
	case session.EpochLost:
		c.epochLost()
		return
	case session.Restored:
		c.restored(n.State)
		return
	case session.Closed:
		if c.state == stateFinishing {
			c.closeOk()
		}
		return
	case session.DirectAnswered:
		c.directAnswered(n.Direct, n.Outcome)
		return
	case session.DirectReceived:
		c.s.ReleaseDirect(n.Direct)
	}
	ch := c.channels[n.Number]
	if ch == nil || !ch.open {
		return
	}
	switch n.Kind {
	case session.Delivered:
		ch.deliver(n)
	case session.DirectReceived:
		ch.deliverDirect(n.Tag, n.Direct)
	case session.Cancelled:
		ch.cancelled(n.Tag)
	case session.Overdue:
		ch.overdue(n.Tag, n.Timeout)
	}
}

// result handles the result of a command, or of several publishes.
func (c *connection) result(n *session.Notice) {
	r, purpose := n.Result, n.Token.Purpose()
	switch {
	case n.Kind == session.Published:
		c.flow.LoggedDone(int(n.Count))
	case purpose == session.ForPublish, r.Kind == command.KindCommit:
		c.flow.LoggedDone(1)
	}
	ch := c.owner(n.Channel)
	switch {
	case ch == nil:
	case purpose == session.ForClose:
		ch.machineClosed()
	case !ch.open:
	case n.Kind == session.Published:
		ch.publishesDone(n.Token.Publish(), int(n.Count), int(n.Unroutable))
	case purpose == session.ForPublish:
		ch.publishDone(n.Token.Publish(), r)
	case purpose == session.ForCall:
		ch.answered(r)
	case purpose == session.ForSettle:
		ch.settleDone(r)
	}
}

// owner returns the channel that has proposed a command, or nil if it is gone.
func (c *connection) owner(s *session.Channel) *channel {
	if ch := c.channels[s.Number]; ch != nil && ch.Channel == s {
		return ch
	}
	return nil
}

// handleFrames handles the postponed frames and then those of the burst, as long as there
// is room for what they cause.
func (c *connection) handleFrames() {
	in := &c.in
	for len(in.replay) > 0 && c.mayHandle() {
		if !c.handle(in.replay[0], true) {
			return
		}
		in.replayed()
	}
	if len(in.replay) > 0 {
		return
	}
	if c.failure != nil && c.mayEnd() {
		c.fail(c.failure)
	}
	if in.reading || c.failure != nil {
		return
	}
	for len(in.frames) > 0 {
		// Heartbeats cause nothing, so they need no room. If they had to wait, a client that reads
		// no more because it is gone would not be noticed.
		free := c.state == stateRunning && !c.ended && in.frames[0].Type == protocol.FrameHeartbeat && in.frames[0].Channel == 0
		if !free && (in.postponed > maxPostponed || !c.mayHandle()) || !c.handle(in.frames[0], false) {
			return
		}
		in.frames = in.frames[1:]
		if c.failure != nil {
			c.handleFrames()
			return
		}
	}
	if in.err != nil && c.state == stateRunning && !c.mayEnd() {
		return
	}
	c.endBurst()
}

// mayHandle reports whether another frame may be handled now.
func (c *connection) mayHandle() bool {
	if c.state != stateRunning {
		return !c.ended
	}
	return c.out.answers < maxUnwritten && c.flow.MayRead()
}

// handle handles one frame, and counts the bytes that it causes for the client. Deliveries do not
// count: however many wait to be written, the session takes acks, closes and heartbeats.
func (c *connection) handle(f protocol.Frame, replayed bool) bool {
	before := c.out.Buffered()
	done := c.dispatch(f, replayed)
	c.out.answers += c.out.Buffered() - before
	return done
}

// dispatch returns false if the frame has to wait, and all behind it. replayed says that the
// payload stays valid.
func (c *connection) dispatch(f protocol.Frame, replayed bool) bool {
	switch {
	case c.state != stateRunning:
		c.closingFrame(f)
	case f.Channel == 0:
		if isMethod(f, protocol.IDConnectionClose) && !c.mayEnd() {
			return false
		}
		c.frame(f)
	case f.Type == protocol.FrameHeartbeat:
		c.failInOrder(protocol.UnexpectedFrameError(f))
	default:
		return c.channelFrame(f, replayed)
	}
	return true
}

func isMethod(f protocol.Frame, want protocol.ID) bool {
	id, _ := protocol.PeekID(f.Payload)
	return f.Type == protocol.FrameMethod && id == want
}

// endBurst lets the reader read on, and handles the error with which the burst ended, if it did.
func (c *connection) endBurst() {
	for _, ch := range c.dirty {
		if !ch.content.own(c) {
			break
		}
	}
	err := c.in.next()
	if err == nil {
		return
	}
	var broken *protocol.Error
	if errors.As(err, &broken) {
		c.fail(broken)
		// The client's close-ok cannot be found in what follows, so wait less.
		c.deadline.Reset(min(refusalDelay, c.cfg.CloseTimeout))
		return
	}
	c.socketEnded(err)
}

// flushGathered proposes the acknowledgements that were gathered, and sends the confirms.
func (c *connection) flushGathered() {
	kept := c.dirty[:0]
	for _, ch := range c.dirty {
		ch.flushSettles()
		ch.flushConfirms()
		ch.countLists()
		ch.dirty = ch.content.state != contentNone
		if ch.dirty {
			kept = append(kept, ch)
		}
	}
	clear(c.dirty[len(kept):])
	c.dirty = kept
}
