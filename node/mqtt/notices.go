package mqtt

import (
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// handleNotices handles what the log brought. While the client reads slowly it stays in the inbox,
// and no consumer gets more credit.
func (c *connection) handleNotices() {
	if c.stalled() {
		c.handleRequests(c.s.TakeRequests())
		return
	}
	for c.state != stateEnded {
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
			if c.stalled() || c.state == stateEnded {
				return
			}
			c.handled++
			if n := &c.notices[c.handled-1]; !c.s.Outdated(n) {
				c.notice(n)
			}
		}
	}
}

// stalled reports whether no delivery can be sent to the client now.
func (c *connection) stalled() bool {
	return c.s.Behind.Load() || c.state == stateRunning && (c.out.full() || c.out.err != nil || c.unacked.full(c.channel.LastReceived()))
}

func (c *connection) notice(n *session.Notice) {
	switch n.Kind {
	case session.Published:
		c.flow.LoggedDone(int(n.Count))
		c.publishesDone(int(n.Count), n.Unroutable > 0)
	case session.Answered:
		c.answered(n.Token, n.Result)
		yieldAt(c.handled)
	case session.Delivered:
		if c.state == stateRunning && !c.postpone(n) {
			c.delivered(n)
		}
	case session.Cancelled:
		c.cancelled(n.Tag)
	case session.Taken:
		c.takenOver()
	case session.EpochLost:
		c.s.NextEpoch()
		c.force(mqtt.ServerBusy, "the node was removed from the cluster: reconnect")
	case session.Restored:
		c.force(mqtt.ServerBusy, "the node caught up from a snapshot: reconnect")
	}
}

// answered takes the result of a command that is no successful publish.
func (c *connection) answered(t session.Token, r *command.Result) {
	purpose := t.Purpose()
	if purpose == session.ForPublish {
		c.flow.LoggedDone(1)
	}
	switch {
	case c.state >= stateClosing, c.state == stateLeaving && purpose == session.ForPublish:
	case r.Unseen != 0 && (r.Unseen != command.Applied || purpose != session.ForPublish):
		c.fail(mqtt.Errorf(mqtt.ServerBusy, "the node was away from the cluster, the outcome of a command is unknown: reconnect"))
	case purpose == session.ForPublish:
		c.publishDone(r)
	case len(c.calls) > 0:
		c.finishCall(t.Publish(), r)
	}
}

// A call is a command whose result the connection awaits.
type call struct {
	done   func(*command.Result)
	result *command.Result // has come, and waits for earlier calls
}

// finishCall takes the result of the call with a number; 0: of the oldest. It finishes calls in
// their order, although the node answers at once what it refuses to propose.
func (c *connection) finishCall(number uint64, r *command.Result) {
	at := 0
	if number > 0 {
		at = len(c.calls) - 1 - int(c.called-number)
	}
	c.calls[at].result = r
	for len(c.calls) > 0 && c.calls[0].result != nil {
		first := c.calls[0]
		if c.calls = c.calls[1:]; len(c.calls) == 0 {
			c.calls = nil
		}
		first.done(first.result)
	}
}

// await adds a call, and returns its token.
func (c *connection) await(done func(*command.Result)) session.Token {
	c.calls = append(c.calls, call{done: done})
	c.called++
	return session.NewToken(session.ForCall, c.called)
}

// call proposes a command. done takes its result, before any later delivery.
func (c *connection) call(cmd command.Command, done func(*command.Result)) {
	c.channel.Propose(cmd, c.await(done))
}

// tell proposes a command whose result does not matter.
func (c *connection) tell(cmd command.Command) { c.s.Proposer.Propose(cmd, nil, 0) }

// handleRequests does what the node has asked for.
func (c *connection) handleRequests(r session.Requests) {
	r.Describe(c.info)
	if r.Blocked != nil {
		c.alarm = *r.Blocked
	}
	if r.CheckUser && c.s.Permissions.UserDeleted() {
		c.force(mqtt.NotAuthorized, "user '"+c.user+"' was deleted")
	} else if r.CheckUser && !c.s.Permissions.Enter() { // the session keeps its subscriptions
		c.force(mqtt.NotAuthorized, "user '"+c.user+"' has lost access to vhost '"+c.vhost+"'")
	} else if r.CheckUser && c.state == stateRunning {
		c.dropForbidden()
	}
	if r.Count && !c.counted && c.state < stateLeaving {
		c.counted, c.known = true, true
		c.tell(&command.ConnectionOpen{Conn: c.s.ID, VHost: c.vhost, User: c.user, Existing: true})
	}
	if r.HandOver {
		c.drain(c.takenOver)
	}
	if r.Close != nil {
		code := mqtt.AdministrativeAction
		switch {
		case r.ShutDown:
			code = mqtt.ServerShuttingDown
		case r.Close.Code == resourceError:
			code = mqtt.QuotaExceeded
		}
		c.force(code, r.Close.Text)
	}
}

// resourceError is AMQP's code with which the node closes a connection that holds too much.
const resourceError = 506
