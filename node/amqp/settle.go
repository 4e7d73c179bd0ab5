package amqp

import (
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
)

// gathered is a range of deliveries that the client has settled in the same way, and that are not
// proposed yet.
type gathered struct {
	from, to    uint64 // ordinals
	disposition command.Disposition
	any         bool
}

// settleMethod is basic.ack, basic.nack or basic.reject.
func (ch *channel) settleMethod(payload []byte) error {
	v := &ch.c.acking
	if err := v.Parse(payload); err != nil {
		return err
	}
	disposition := command.Ack
	switch {
	case v.ID == protocol.IDBasicAck:
	case v.Requeue && v.ID == protocol.IDBasicNack:
		disposition = command.Nack
	case v.Requeue:
		disposition = command.Requeue
	default:
		disposition = command.Reject
	}
	taken, ok := ch.unacked.take(v.DeliveryTag, v.Multiple)
	if !ok {
		return preconditionFailed(v.ID, "unknown delivery tag %d", v.DeliveryTag)
	}
	if len(taken) == 0 {
		return nil
	}
	ch.c.s.Socket.Reads()
	ch.touch()
	if disposition == command.Ack {
		ch.countAcks(taken)
	}
	if ch.tx == nil {
		ch.creditStreams(taken)
	} else {
		for _, u := range taken {
			if !u.settled {
				ch.tx.settled = append(ch.tx.settled, u)
			}
		}
	}
	if taken = withoutStreams(taken); len(taken) == 0 {
		return nil
	}
	// The range covers the holes too: they were settled before, so the machine skips them.
	ch.gather(taken[0].ordinal, taken[len(taken)-1].ordinal, disposition)
	return nil
}

// gather adds a range to the gathered one if they are neighbours. Otherwise it proposes that and
// begins a new one. Messages are requeued and dead-lettered in the order in which the client
// settled them, so only acks may extend the range downwards.
func (ch *channel) gather(from, to uint64, disposition command.Disposition) {
	g := &ch.gathered
	switch {
	case !g.any || g.disposition != disposition:
	case from == g.to+1 || disposition == command.Ack && from <= g.to+1 && to+1 >= g.from:
		g.from, g.to = min(g.from, from), max(g.to, to)
		return
	}
	ch.endRange()
	if !ch.open {
		return
	}
	*g = gathered{from: from, to: to, disposition: disposition, any: true}
}

// flushSettles proposes what was gathered, before any other command of the channel. Settles of an
// open transaction wait for its commit.
func (ch *channel) flushSettles() {
	if ch.tx == nil {
		ch.endRange()
	}
}

// endRange proposes the gathered range, or adds it to the open transaction. That may make the
// transaction too large, which closes the channel.
func (ch *channel) endRange() {
	g := ch.gathered
	if !g.any || !ch.open {
		return
	}
	ch.gathered = gathered{}
	cmd := &ch.c.settle
	*cmd = command.Settle{Channel: ch.ID(), From: g.from, To: g.to, Disposition: g.disposition}
	if ch.tx != nil {
		ch.buffer(cmd)
		return
	}
	switch {
	case len(ch.consumers) == 0 && ch.unacked.len() == 0:
		// Nothing else is left by which epochLost could tell that the client has lost something.
		ch.settling++
		ch.Propose(cmd, session.NewToken(session.ForSettle, 0))
	case g.disposition != command.Ack || ch.AcksAreUrgent():
		ch.tell(cmd)
	case ch.hasPrefetched():
		ch.c.s.Proposer.ProposeLate(cmd)
	default:
		ch.c.s.Proposer.ProposeSoon(cmd, nil, 0)
	}
}

// hasPrefetched reports whether the client has more messages to process while its last acks are
// applied. With a prefetch below 20, it runs out of them too soon.
func (ch *channel) hasPrefetched() bool {
	most := uint32(2 * (ch.unacked.len() + 10))
	return (ch.leastPrefetch == 0 || ch.leastPrefetch >= most) && (ch.global == 0 || ch.global >= most)
}

// settleDone takes the result of a settle that left the channel empty. If it had no
// effect, EpochLost follows, and epochLost handles it.
func (ch *channel) settleDone(r *command.Result) {
	if r.Unseen != command.NotApplied && r.Unseen != command.MaybeApplied {
		ch.settling--
	}
}
