package mqtt

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// disconnect is DISCONNECT from the client.
func (c *connection) disconnect(p mqtt.Packet) error {
	m, err := mqtt.ParseDisconnect(p, c.version)
	if err != nil {
		return err
	}
	if seconds, ok := m.Properties.Number(mqtt.SessionExpiry); ok {
		if c.expiry == 0 && seconds > 0 {
			return mqtt.Errorf(mqtt.ProtocolError, "protocol error: DISCONNECT sets an expiry that CONNECT did not have")
		}
		c.expiry = c.expiryOf(seconds)
	}
	if m.Code >= mqtt.UnspecifiedError {
		c.log.Info("client closed the connection", "code", uint8(m.Code))
	}
	// A client that waits for the end of the socket can be sure that its session is closed.
	c.state = stateLeaving
	c.setTimer(closeTimeout)
	c.await(func(*command.Result) { c.end() })
	c.leave(command.SessionClose{Will: m.Code != mqtt.Success}, c.channel)
	return nil
}

// fail closes the connection with an error of the client or of this node.
func (c *connection) fail(err error) {
	var e *mqtt.Error
	if !errors.As(err, &e) {
		e = mqtt.Errorf(mqtt.UnspecifiedError, "%s", err)
	}
	if c.state < stateLeaving {
		c.err = e
		c.close(e.Code, e.Text)
	}
}

// force closes the connection for the operator or the node. That is no error of the connection.
func (c *connection) force(code mqtt.ReasonCode, text string) {
	if c.state < stateLeaving {
		c.log.Info("closing connection", "code", uint8(code), "reason", text)
		c.close(code, text)
	}
}

// close sends the client the reason, if its version has a packet for that.
func (c *connection) close(code mqtt.ReasonCode, text string) {
	switch {
	case c.state == stateOpening:
		c.connack(&mqtt.Connack{Code: code, Properties: c.reason(text, 0)})
	case c.version >= mqtt.V5:
		m := mqtt.Disconnect{Code: code, Properties: mqtt.Properties(nil).AppendString(mqtt.ReasonString, text)}
		if len(text) > maxReason || len(text)+16 > c.most {
			m.Properties = nil
		}
		c.out.append(func(dst []byte) []byte { return m.Append(dst, c.version) })
	}
	c.state = stateClosing
	c.leave(command.SessionClose{Will: true, NodeLost: code == mqtt.ServerShuttingDown || code == mqtt.ServerBusy}, nil)
	c.setTimer(closeTimeout)
}

// maxReason is the longest text of a reason that clients are sent.
const maxReason = 1 << 10

// reason returns properties that say why a request was refused, for a packet of size bytes.
func (c *connection) reason(text string, size int) mqtt.Properties {
	if text == "" || c.version < mqtt.V5 || c.terse || len(text) > maxReason || size+len(text)+16 > c.most {
		return nil
	}
	return mqtt.Properties(nil).AppendString(mqtt.ReasonString, text)
}

// lost handles the end of the socket.
func (c *connection) lost(err error) {
	if c.state < stateLeaving {
		c.err = c.lostError(err)
		var e *mqtt.Error
		if errors.As(c.err, &e) {
			c.close(e.Code, e.Text)
			return
		}
		c.leave(command.SessionClose{Will: true}, nil)
	}
	c.end()
}

// leave takes the session from the connection: it ends, or waits for the client. cmd has the
// cause. to takes the result, and may be nil.
func (c *connection) leave(cmd command.SessionClose, to command.Receiver) {
	c.flushSettles()
	c.saveProgress()
	c.flow.Stop()
	if c.known {
		c.known = false
		cmd.Conn, cmd.Expiry = c.s.ID, c.expiry
		// Before it has opened, this node does not know what earlier connections were sent. A copy
		// of a retained message must not return to the queue, whose limits could drop it.
		if c.opened && c.copies == 0 {
			cmd.Unsent = c.channel.LastReceived() + 1
		}
		c.s.Proposer.Propose(&cmd, to, uint64(session.NewToken(session.ForCall, 0)))
	}
}

// hangUp closes the connection once everything is written. The client has a moment to read it.
func (c *connection) hangUp() {
	if c.hungUp {
		return
	}
	c.hungUp = true
	if c.s.Socket.CloseWrite() {
		c.setTimer(lingerTime)
		return
	}
	c.end()
}

// end closes the socket, which ends the reader.
func (c *connection) end() {
	if c.state == stateEnded {
		return
	}
	c.state = stateEnded
	if c.timer != nil {
		c.timer.Stop()
	}
	_ = c.s.Socket.Close() // nothing is left to be told
	c.readOn()
	c.channel.End()
	c.s.AddConsumers(-len(c.consumers))
}

func (c *connection) setTimer(d time.Duration) {
	if c.timer == nil {
		c.timer = time.AfterFunc(d, c.timeout)
	} else {
		c.timer.Reset(d)
	}
}

func (c *connection) stopTimer() {
	if c.timer != nil {
		c.timer.Stop()
		c.timer = nil
	}
}

// timeout is the end of the time that opening or closing may take.
func (c *connection) timeout() {
	c.turn.Lock()
	defer c.turn.Unlock()
	switch c.state {
	case stateOpening:
		c.fail(mqtt.Errorf(mqtt.ServerUnavailable, "the cluster did not open the session in time"))
		c.work()
	case stateLeaving, stateClosing:
		c.end()
	}
}

// lostError says why the socket ended. A client that was silent for too long is told so.
func (c *connection) lostError(err error) error {
	switch {
	case errors.As(err, new(*mqtt.Error)):
		return err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return mqtt.Errorf(mqtt.KeepAliveTimeout, "the client sent nothing for %s, its keep-alive is %s", c.keepAlive*3/2, c.keepAlive)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed), errors.Is(err, io.ErrClosedPipe):
		return errors.New("client unexpectedly closed the TCP connection")
	}
	return fmt.Errorf("connection to the client broke: %w", err)
}
