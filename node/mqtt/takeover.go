package mqtt

import (
	"time"

	"warren/fsm/command"
	"warren/protocol/mqtt"
)

const (
	// maxHandover is how long a new connection waits for the old one to release the session. It
	// passes only if the old connection's node does not respond.
	maxHandover = 500 * time.Millisecond
	// A connection has drained its socket after quietTicks without input, or after maxTicks. One
	// tick is not enough: after a pause of the process, it can fire before the reader runs.
	drainTick            = 10 * time.Millisecond
	quietTicks, maxTicks = 2, 40
)

// openSession opens the client's session. If another connection has it, that one first handles what
// the client sent before it reconnected. Of several connections that wait, the newest one wins.
func (c *connection) openSession(cmd *command.SessionOpen, done func(*command.Result)) {
	cmd.IfFree = true
	c.call(cmd, func(r *command.Result) {
		if !r.Rejected {
			done(r)
			return
		}
		cmd.IfFree, cmd.Ticket = false, r.Ordinal
		c.awaitHandover(time.Now(), func() { c.call(cmd, done) })
	})
}

// awaitHandover calls then once the session has no connection, or after maxHandover.
func (c *connection) awaitHandover(since time.Time, then func()) {
	switch waited := time.Since(since); {
	case c.state != stateOpening:
	case waited >= maxHandover || !c.cfg.State.Connected(c.vhost, c.client):
		then()
	default:
		c.later(min(time.Millisecond+waited/4, maxHandover-waited), func() { c.awaitHandover(since, then) })
	}
}

// takenOver closes the connection, because the client has a newer one.
func (c *connection) takenOver() {
	c.force(mqtt.SessionTakenOver, "another connection has taken over the client identifier")
}

// drain calls end once the packets that are on their way have been handled, unless one of them ends
// the connection. The last ones may be a PUBLISH, and the DISCONNECT that prevents the will.
func (c *connection) drain(end func()) {
	if c.ending {
		return
	}
	c.ending = true
	received, ticks, quiet := c.s.Traffic()[0], 0, 0
	var tick func()
	tick = func() {
		before := received
		received = c.s.Traffic()[0]
		ticks, quiet = ticks+1, quiet+1
		if received != before || c.waiting && !c.blocked() {
			quiet = 0
		}
		switch {
		case c.state >= stateLeaving:
		case quiet == quietTicks || ticks == maxTicks:
			end()
		default:
			c.later(drainTick, tick)
		}
	}
	c.later(drainTick, tick)
}

// later calls f in a turn, after a delay.
func (c *connection) later(delay time.Duration, f func()) {
	time.AfterFunc(delay, func() {
		c.turn.Lock()
		defer c.turn.Unlock()
		f()
		c.work()
	})
}
