package mqtt

import (
	"bytes"
	"runtime"

	"warren/protocol/mqtt"
)

// handlePackets handles the packets in the reader's buffer, as long as there is room for what they
// cause.
func (c *connection) handlePackets() {
	if !c.handleFilters() {
		return
	}
	for c.state == stateRunning && len(c.held) > 0 && c.mayHandle(c.held[0]) {
		c.handle(c.held.next())
	}
	for c.waiting {
		if c.state >= stateLeaving {
			c.readOn()
			return
		}
		p, size, err := c.reader.Peek()
		switch {
		case err != nil:
			c.fail(err)
			continue
		case size == 0 && c.readErr != nil:
			if len(c.held) > 0 {
				return // the client has gone, but its messages count
			}
			c.lost(c.readErr)
			continue
		case size == 0:
			c.readOn()
			return
		case p.Type == mqtt.PUBLISH && (c.blocked() || len(c.held) > 0) && c.held.add(p):
			c.reader.Take(size)
			continue
		case len(c.held) > 0 && !overtakes(p.Type), !c.mayHandle(p):
			return
		}
		c.reader.Take(size)
		c.handle(p)
		if !c.handleFilters() {
			return
		}
	}
}

// filters are the topic filters of a SUBSCRIBE or UNSUBSCRIBE. Each one proposes commands, so each
// one waits for room. They refer to the reader's buffer, so the reader waits too.
type filters struct {
	next, count int
	handle      func(i int)
	end         func()
}

// handleFilters handles filters as long as there is room. It reports whether none is left.
func (c *connection) handleFilters() bool {
	f := c.filters
	if f == nil || c.state != stateRunning {
		c.filters = nil
		return true
	}
	before := c.out.buffered()
	for ; f.next < f.count; f.next++ {
		if f.next > 0 && !c.flow.MayRead() {
			return false
		}
		f.handle(f.next)
		yieldAt(f.next + 1)
	}
	c.filters = nil
	f.end()
	c.out.answers += c.out.buffered() - before
	return true
}

// yieldAt lets other goroutines run after every so many filters or answers. Otherwise each step of
// another client waits for the scheduler's 10 ms.
func yieldAt(count int) {
	if count%64 == 0 {
		runtime.Gosched()
	}
}

func (c *connection) handle(p mqtt.Packet) {
	c.flows[packetsReceived]++
	before := c.out.buffered()
	if err := c.packet(p); err != nil {
		c.fail(err)
	}
	c.out.answers += c.out.buffered() - before
}

// mayHandle reports whether a packet may be handled now.
func (c *connection) mayHandle(p mqtt.Packet) bool {
	switch {
	case c.state == stateOpening, c.out.answers >= maxUnwritten, len(c.calls) > maxCalls:
		return false
	case p.Type == mqtt.PINGREQ, p.Type == mqtt.DISCONNECT:
		return true
	case p.Type == mqtt.PUBLISH && c.blocked():
		return false
	}
	return c.flow.MayRead()
}

func (c *connection) packet(p mqtt.Packet) error {
	switch p.Type {
	case mqtt.PUBLISH:
		return c.publish(p)
	case mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBREL, mqtt.PUBCOMP:
		return c.ack(p)
	case mqtt.SUBSCRIBE:
		return c.subscribe(p)
	case mqtt.UNSUBSCRIBE:
		return c.unsubscribe(p)
	case mqtt.PINGREQ:
		if err := mqtt.CheckPing(p); err != nil {
			return err
		}
		c.out.append(mqtt.AppendPingresp)
		c.reader.Shrink() // a client that pings has nothing else to send
		c.deep = true
		return nil
	case mqtt.DISCONNECT:
		return c.disconnect(p)
	}
	return mqtt.Errorf(mqtt.ProtocolError, "protocol error: unexpected %s", p.Type)
}

// held are PUBLISH packets that wait until an alarm has cleared. So the node can read the packets
// behind them: the client's acknowledgements, and its pings, without whose answers it would give up
// the connection.
type held []mqtt.Packet

// maxHeld is how many bytes of packets are held for a client. Behind more, its pings have to wait.
const maxHeld = 8 << 10

// add keeps a copy of a packet, if there is room.
func (h *held) add(p mqtt.Packet) bool {
	const packetCost = 32 // a body may be empty
	size := len(p.Body) + len(*h)*packetCost
	for _, p := range *h {
		size += len(p.Body)
	}
	if size > maxHeld {
		return false
	}
	p.Body = bytes.Clone(p.Body)
	*h = append(*h, p)
	return true
}

// next removes the oldest packet.
func (h *held) next() mqtt.Packet {
	p := (*h)[0]
	if *h = (*h)[1:]; len(*h) == 0 {
		*h = nil
	}
	return p
}

// overtakes reports whether packets of a type may be handled before an earlier PUBLISH. Many clients
// publish that they are there, subscribe, and then wait for SUBACK.
func overtakes(t mqtt.Type) bool {
	switch t {
	case mqtt.PINGREQ, mqtt.PUBACK, mqtt.PUBREC, mqtt.PUBREL, mqtt.PUBCOMP, mqtt.SUBSCRIBE, mqtt.UNSUBSCRIBE:
		return true
	}
	return false
}
