package fsmtest

import (
	"math"
	"strings"

	"warren/fsm/command"
	"warren/protocol/wire"
)

// Some generators put the machine under pressure. Many of their commands keep a few queues busy
// with large messages, little credit and short timeouts, on a node with little memory. Evenly
// random commands almost never hold back a delivery or postpone a timeout.

// underPressure reports whether the generator of a seed does that.
func underPressure(seed uint64) bool { return seed%11 == 2 }

// press makes a command of such a generator.
func (g *Generator) press() command.Command {
	vhost, queue := g.pick("/", "/", "/", "v"), g.pick("c", "d", "e")
	switch n := g.r.IntN(100); {
	case n < 3:
		return &command.VHostPut{Name: "v", IfMissing: true}
	case n < 8:
		return &command.Capacity{Ceiling: 1 << 30, Disk: uint64(g.r.IntN(3)) << 20, Memory: uint64(1+g.r.IntN(4)) * command.LargeMessage}
	case n < 16:
		d := &command.QueueDeclare{VHost: vhost, Name: queue, Durable: true, Args: g.queueArguments()}
		if g.chance(70) {
			d.Args = wire.Table{{Name: "x-consumer-timeout", Value: int32(1 + g.r.IntN(200))}, {Name: "x-max-priority", Value: int32(2)}}
		}
		return d
	case n < 32:
		c := g.consume()
		c.VHost, c.Queue, c.Exclusive, c.Limit, c.ByteLimit = vhost, queue, false, 100, uint64(1+g.r.IntN(80))<<10
		return c
	case n < 40:
		return &command.Credit{Channel: g.channel(), Tag: g.tag(), Limit: 100, ByteLimit: uint64(g.r.IntN(400)) << 10}
	case n < 46:
		return &command.Get{VHost: vhost, Channel: g.channel(), Queue: queue, NoAck: g.chance(30)}
	case n < 56:
		return g.session()
	}
	p := &command.Publish{VHost: []byte(vhost), Key: []byte(queue), Properties: g.properties(), Body: g.publish().Body}
	if g.chance(50) {
		p.Body = append(p.Body, strings.Repeat("x", command.LargeMessage-50+g.r.IntN(10_000))...)
	}
	return p
}

// overflow makes commands that dead-letter a message while the index overflows, which single random
// commands rarely achieve. They share a connection, and so mostly keep their order.
func (g *Generator) overflow() []command.Command {
	ch := command.Channel{Conn: 1, Number: 9}
	return []command.Command{
		&command.VHostPut{Name: "v", IfMissing: true},
		&command.Capacity{Ceiling: 1 << 30, Memory: 4 * command.LargeMessage},
		&command.QueueDeclare{VHost: "/", Conn: ch.Conn, Name: "overflow", Durable: true, Args: wire.Table{
			{Name: "x-queue-type", Value: "quorum"}, {Name: "x-overflow", Value: "reject-publish"},
			{Name: "x-dead-letter-exchange", Value: "amq.fanout"}, {Name: "x-dead-letter-strategy", Value: "at-least-once"},
		}},
		&command.Publish{Channel: ch, VHost: []byte("/"), Key: []byte("overflow"), Properties: []byte{0, 0}, Body: g.publish().Body},
		&command.Get{VHost: "/", Channel: ch, Queue: "overflow"},
		&command.Capacity{Ceiling: 1 << 30, Memory: 1024},
		&command.Settle{Channel: ch, To: math.MaxUint64, Disposition: command.Reject},
		&command.Capacity{Ceiling: 1 << 30, Memory: 4 * command.LargeMessage},
	}
}
