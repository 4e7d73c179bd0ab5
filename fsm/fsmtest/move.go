package fsmtest

import (
	"slices"

	"warren/fsm"
	"warren/fsm/command"
	"warren/protocol/wire"
)

// moveTargets are the words for where messages are moved, in the order of command.MoveTo.
var moveTargets = []string{"queue", "exchange", "first-death", "last-death"}

// moveMakers build the command of a script that moves messages: move SOURCE to=WHERE target=NAME,
// with key=, most=, from=, parked, and by-exchange=, by-key=, text= and x-… words for the filter.
var moveMakers = map[string]func(l *line) command.Command{
	"move": func(l *line) command.Command {
		c := &command.Move{
			VHost: l.vhost(), Queue: l.word(), Parked: l.flag("parked"), From: l.option("from", 0), Most: uint32(l.option("most", 100)),
			Target: l.text("target", ""),
		}
		to := slices.Index(moveTargets, l.text("to", "queue"))
		if to < 0 {
			l.fail("messages are moved to one of %v", moveTargets)
			return c
		}
		c.To = command.MoveTo(to)
		_, c.SetKey = l.options["key"]
		_, c.ByExchange = l.options["by-exchange"]
		_, c.ByKey = l.options["by-key"]
		c.Key, c.Exchange, c.RoutingKey = l.text("key", ""), l.text("by-exchange", ""), l.text("by-key", "")
		c.Headers, c.Text = l.args, l.text("text", "")
		return c
	},
	"delete-message": func(l *line) command.Command { return l.messageAction(false) },
	"retry-message":  func(l *line) command.Command { return l.messageAction(true) },
}

// messageAction reads QUEUE QUEUE-ID SEQUENCE, with target=.
func (l *line) messageAction(retry bool) command.Command {
	return &command.MessageAction{VHost: l.vhost(), Queue: l.word(), QueueID: l.number(), Sequence: l.number(), Retry: retry, Target: l.text("target", "")}
}

// move makes a command that moves messages, or deletes or retries one.
func (g *Generator) move() command.Command {
	if g.chance(40) {
		return g.messageAction()
	}
	c := &command.Move{
		VHost: g.vhost(), Queue: g.queue(), Parked: g.chance(40), Most: uint32(g.r.IntN(6)), To: command.MoveTo(g.r.IntN(4)),
		SetKey: g.chance(50), Key: g.key(),
	}
	if g.chance(20) {
		c.From = uint64(g.r.IntN(40))
	}
	switch {
	case c.To == command.ToQueue, c.To >= command.ToFirstDeath && g.chance(30):
		c.Target = g.queue()
	case c.To == command.ToExchange:
		c.Target = g.exchange()
	}
	if g.chance(15) {
		c.ByExchange, c.Exchange = true, g.exchange()
	}
	if g.chance(15) {
		c.ByKey, c.RoutingKey = true, g.key()
	}
	if g.chance(10) {
		c.Text = "1"
	}
	if g.chance(15) {
		c.Headers = wire.Table{{Name: "h", Value: int64(g.r.IntN(2))}}
	}
	return c
}

// messageAction makes a command that deletes or retries a message.
func (g *Generator) messageAction() command.Command {
	c := &command.MessageAction{VHost: g.vhost(), Queue: g.queue(), QueueID: uint64(g.r.IntN(20)), Sequence: uint64(g.r.IntN(20)), Retry: g.chance(70)}
	states, pick := fsm.MessageState(1+g.r.IntN(15)), g.r.IntN(100)
	if g.Machine == nil {
		return c
	}
	if w := g.Machine.Browse(c.VHost, c.Queue, 0, states, 100); w != nil {
		if all, _, _ := w.Read(); len(all) > 0 {
			b := all[pick%len(all)]
			diedIn, _ := wire.Header(b.Message.Properties, "x-last-death-queue")
			c.QueueID, c.Sequence = w.QueueID, b.Sequence
			c.Target, _ = diedIn.(string)
		}
	}
	return c
}
