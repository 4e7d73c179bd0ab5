package amqp

import (
	"math/big"
	"time"

	"warren/protocol"
)

// closeGrace is the minimum time for which requests on a closed channel are ignored. The maximum is
// twice as long.
const closeGrace = 400 * time.Millisecond

// closedChannels remembers the channels that a connection has closed, with a bit for each number.
//
// Its clock is input.idleTime. So a frame that was sent in time is never late because the node was
// slow to read it.
type closedChannels struct {
	all               big.Int
	current, previous big.Int // closed in this period of closeGrace, and in the one before
	period            int64
}

func (c *closedChannels) advance(now time.Duration) {
	period := int64(now / closeGrace)
	for range min(period-c.period, 2) {
		c.previous, c.current = c.current, big.Int{}
	}
	c.period = period
}

func (c *closedChannels) add(number uint16, now time.Duration) {
	c.advance(now)
	c.all.SetBit(&c.all, int(number), 1)
	c.current.SetBit(&c.current, int(number), 1)
}

// crossed reports whether a frame on a channel that is not open may have crossed the close: another
// thread of the client sent it before the client saw that the channel is closed.
func (c *closedChannels) crossed(f protocol.Frame, now time.Duration) bool {
	number := int(f.Channel)
	if c.all.Bit(number) == 0 {
		return false
	}
	if f.Type != protocol.FrameMethod {
		return true // the content of an ignored publish
	}
	switch id, _ := protocol.PeekID(f.Payload); id {
	case protocol.IDChannelOpen:
		return false
	case protocol.IDBasicAck, protocol.IDBasicNack, protocol.IDBasicReject, protocol.IDChannelClose, protocol.IDChannelCloseOk:
		// A consumer may settle buffered deliveries much later. None of these leaves a client waiting.
		return true
	}
	c.advance(now)
	return c.current.Bit(number) == 1 || c.previous.Bit(number) == 1
}
