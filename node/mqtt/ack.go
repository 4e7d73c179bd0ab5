package mqtt

import (
	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// An awaiting is the packet that a delivery waits for.
type awaiting uint8

const (
	settled awaiting = iota
	awaitsPuback
	awaitsPubrec
	awaitsCommit // the machine marks it as received; see committed
	awaitsPubcomp
)

// The unacked are the deliveries that the client has not acknowledged. The packet identifier of a
// delivery follows from its ordinal, so it is the same on every node.
type unacked struct {
	first uint64     // ordinal of waits[0]
	waits []awaiting // by ordinal
	count int        // that are not settled
}

// full reports whether the delivery after last would have the identifier of an unsettled one.
func (u *unacked) full(last uint64) bool { return len(u.waits) > 0 && last+1 >= u.first+identifiers }

func (u *unacked) add(ordinal uint64, a awaiting) {
	if len(u.waits) == 0 {
		u.first = ordinal
	}
	for u.first+uint64(len(u.waits)) < ordinal {
		u.waits = append(u.waits, settled)
	}
	u.waits = append(u.waits, a)
	u.count++
}

// find returns the delivery of a packet identifier. ok is false if there is none.
func (u *unacked) find(id uint16) (ordinal uint64, a *awaiting, ok bool) {
	if len(u.waits) == 0 {
		return 0, nil, false
	}
	first := (u.first - 1) % identifiers // its identifier - 1
	i := (uint64(id) - 1 + identifiers - first) % identifiers
	if i >= uint64(len(u.waits)) || u.waits[i] == settled {
		return 0, nil, false
	}
	return u.first + i, &u.waits[i], true
}

// trim forgets settled deliveries at the front.
func (u *unacked) trim() {
	u.count--
	n := 0
	for n < len(u.waits) && u.waits[n] == settled {
		n++
	}
	u.first += uint64(n)
	if n == len(u.waits) {
		u.waits = nil
	} else {
		u.waits = u.waits[n:]
	}
}

// settles gathers acknowledgements of successive deliveries, to propose them with one command.
type settles struct {
	from, to    uint64
	disposition command.Disposition
}

// ack is PUBACK, PUBREC or PUBCOMP for a delivery, or PUBREL for a message of the client.
func (c *connection) ack(p mqtt.Packet) error {
	m, err := mqtt.ParseAck(p, c.version)
	if err != nil {
		return err
	}
	if m.Type == mqtt.PUBREL {
		c.release(m.ID)
		return nil
	}
	c.s.Socket.Reads()
	ordinal, a, ok := c.unacked.find(m.ID)
	switch {
	case m.Type == mqtt.PUBREC && (!ok || *a == awaitsPuback):
		c.reply(mqtt.PUBREL, m.ID, mqtt.PacketIdentifierNotFound)
	case !ok:
	case m.Type == mqtt.PUBREC && m.Code < mqtt.UnspecifiedError:
		if c.expiry == 0 || *a == awaitsPubcomp {
			*a = awaitsPubcomp
			c.reply(mqtt.PUBREL, m.ID, mqtt.Success)
		} else if *a == awaitsPubrec {
			*a = awaitsCommit
			c.gather(ordinal, command.Received)
		}
	case m.Type == mqtt.PUBACK && *a == awaitsPuback, m.Type == mqtt.PUBREC, m.Type == mqtt.PUBCOMP && *a == awaitsPubcomp:
		*a = settled
		c.unacked.trim()
		c.channel.Count(session.CountAcked, 1)
		c.gather(ordinal, command.Ack)
	}
	return nil
}

// committed sends PUBREL for deliveries that the machine has marked as received. Before, the client
// must not forget their identifiers: after a failure, the cluster would send them again.
func (c *connection) committed(from, to uint64) {
	for ordinal := from; ordinal <= to; ordinal++ {
		id := identifierOf(ordinal)
		if _, a, ok := c.unacked.find(id); ok && *a == awaitsCommit {
			*a = awaitsPubcomp
			c.reply(mqtt.PUBREL, id, mqtt.Success)
		}
	}
}

// breakDeadlock closes the connection if the result that would free a packet identifier waits
// behind deliveries that need one. The client's next connection starts with PUBREL.
func (c *connection) breakDeadlock() {
	if c.unacked.full(c.channel.LastReceived()) && c.unacked.waits[0] == awaitsCommit {
		c.force(mqtt.ServerBusy, "no packet identifier is free: reconnect")
	}
}

func (c *connection) reply(t mqtt.Type, id uint16, code mqtt.ReasonCode) {
	w := c.out.writer()
	w.Set((&mqtt.Ack{Type: t, ID: id, Code: code}).Append(w.Buf(), c.version))
}

// release is PUBREL: the client may use the identifier again once the machine has forgotten it.
func (c *connection) release(id uint16) {
	c.call(&command.Forget{Channel: c.channel.ID(), Identifier: id}, func(*command.Result) {
		c.reply(mqtt.PUBCOMP, id, mqtt.Success)
	})
}

// gather adds a delivery to the gathered range if it is the next one. Otherwise it proposes the
// range and begins a new one.
func (c *connection) gather(ordinal uint64, disposition command.Disposition) {
	g := &c.settles
	if g.from != 0 && g.disposition == disposition && ordinal == g.to+1 {
		g.to = ordinal
		return
	}
	c.flushSettles()
	g.from, g.to, g.disposition = ordinal, ordinal, disposition
}

// flushSettles proposes what was gathered.
func (c *connection) flushSettles() {
	g := &c.settles
	if g.from == 0 {
		return
	}
	from, to := g.from, g.to
	cmd := &command.Settle{Channel: c.channel.ID(), From: from, To: to, Disposition: g.disposition}
	g.from = 0
	switch {
	case g.disposition == command.Received:
		c.call(cmd, func(*command.Result) { c.committed(from, to) })
	case g.disposition != command.Ack || c.channel.AcksAreUrgent():
		c.tell(cmd)
	case c.unacked.count < int(c.prefetch)/2:
		c.s.Proposer.ProposeLate(cmd)
	default:
		c.s.Proposer.ProposeSoon(cmd, nil, 0)
	}
}
