package amqp

import (
	"slices"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
)

// Each publish ends in confirmed or rejected: after the result from the log, or after the outcome
// of the direct message.

// publishesDone takes the results of count publishes in the log that succeeded, from the one of a
// number on. No queue took unroutable of them.
func (ch *channel) publishesDone(first uint64, count, unroutable int) {
	ch.logged -= count
	ch.confirmed(first, uint64(count))
	if unroutable > 0 {
		ch.Count(session.CountDropped, uint64(unroutable))
	}
	ch.resume()
}

// publishDone takes any other result of a publish in the log.
func (ch *channel) publishDone(number uint64, r *command.Result) {
	ch.logged--
	switch {
	case r.Unseen != 0 && r.Unseen != command.Applied:
		ch.c.fail(unseenResult(protocol.IDBasicPublish, r.Unseen))
		return
	case r.Err != nil:
		ch.setKnown() // the machine refuses the channel's commands until the channel closes
		ch.dropBehind(number)
		ch.failNow(refused(protocol.IDBasicPublish, r.Err))
		return
	case r.Message != nil:
		ch.returnMessage(r.Message)
	}
	if r.Rejected {
		ch.rejected(number)
	} else {
		ch.confirmed(number, 1)
	}
	ch.resume()
}

// returnMessage sends basic.return for a mandatory message that no queue took.
func (ch *channel) returnMessage(m *command.Message) {
	ch.Count(session.CountReturned, 1)
	ch.c.out.Return(ch.Number, protocol.NoRoute, protocol.CodeName(protocol.NoRoute), m.Exchange, m.Key)
	ch.c.out.Content(ch.Number, m.Properties, m.Body)
}

func (ch *channel) sendDirect(d *session.Direct) {
	outcome := ch.SendDirect(d)
	if outcome == session.Pending {
		ch.c.flow.AddDirect(d)
		ch.directs = append(ch.directs, d)
		return
	}
	ch.directDone(d, outcome)
}

// directAnswered takes the outcome of a direct message that was pending. The messages behind it go
// through the log.
func (c *connection) directAnswered(d *session.Direct, o session.Outcome) {
	ch := c.owner(d.From)
	open := ch != nil && ch.open
	end := func(d *session.Direct, o session.Outcome) {
		c.flow.DirectDone(d)
		if open {
			ch.directDone(d, o)
		} else if o == session.Undelivered && !d.IsReply() {
			c.s.Proposer.Propose(queued(d), nil, 0)
		}
	}
	end(d, o)
	for _, next := range d.Behind {
		end(next, session.Undelivered)
	}
	d.Behind = nil // the consumer's session may keep d
	if open {
		ch.directs = slices.DeleteFunc(ch.directs, func(other *session.Direct) bool { return other == d })
		ch.resume()
	}
}

// dropBehind drops the messages that wait behind direct ones and follow a refused publish.
func (ch *channel) dropBehind(refused uint64) {
	for _, d := range ch.directs {
		for n := len(d.Behind) - 1; n >= 0 && d.Behind[n].Number > refused; n-- {
			ch.c.flow.DirectDone(d.Behind[n])
			d.Behind = d.Behind[:n]
		}
	}
}

// directDone ends the publish of a direct message. A reply without a waiting client is unroutable:
// it is returned if it is mandatory, and confirmed. Other undelivered messages go through the log.
func (ch *channel) directDone(d *session.Direct, o session.Outcome) {
	if o == session.Undelivered && d.Mandatory && d.IsReply() {
		ch.returnMessage(&command.Message{Key: d.Key, Properties: d.Properties, Body: d.Body})
	}
	switch {
	case d.Done != nil:
		d.Done(o)
	case o == session.Unknown:
		ch.rejected(d.Number)
	case o == session.Undelivered && !d.IsReply():
		ch.proposePublish(queued(d), d.Number)
	default:
		ch.confirmed(d.Number, 1)
	}
}

// queued returns the command that queues a direct message.
func queued(d *session.Direct) *command.Publish {
	return &command.Publish{
		VHost: []byte(d.VHost), Key: d.Key, Mandatory: d.Mandatory, Properties: d.Properties, Body: d.Body,
	}
}
