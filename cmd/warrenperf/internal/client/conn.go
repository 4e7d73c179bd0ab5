// Package client is a minimal AMQP client for the load generator. It connects and makes synchronous
// calls during setup. Then the caller uses its reader, writer and socket directly, in loops without
// a cost per message.
package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"time"

	"warren/protocol"
	"warren/protocol/wire"
)

// Timeout limits the handshake and the wait for the answer to a Call.
const Timeout = 30 * time.Second

// ErrClosed means that the connection ended at the caller's request: close-ok arrived.
var ErrClosed = errors.New("connection closed")

// A ClosedError means that the broker closed the connection or the channel.
type ClosedError struct {
	Channel bool // only the channel
	Code    uint16
	Text    string
}

func (e *ClosedError) Error() string {
	what := "connection"
	if e.Channel {
		what = "channel"
	}
	return fmt.Sprintf("broker closed the %s: %d %s", what, e.Code, e.Text)
}

// CancelledError means that the broker cancelled a consumer, for example because its queue was
// deleted.
type CancelledError struct{ Tag string }

func (e *CancelledError) Error() string { return "broker cancelled consumer " + e.Tag }

// A Conn is one connection with channel 1 open. One goroutine may read while
// another writes.
type Conn struct {
	Reader *protocol.Reader
	Writer *protocol.Writer // for the goroutine that writes
	Server string           // name and version of the broker

	net      net.Conn
	frameMax int
}

// Channel is the channel that Dial opens.
const Channel uint16 = 1

// Dial connects and opens Channel. It disables heartbeats, because the load shows that both sides
// are alive. name is shown in the broker's list of connections.
func Dial(ctx context.Context, e Endpoint, name string) (*Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	socket, err := e.dial(ctx)
	if err != nil {
		return nil, err
	}
	c := New(socket)
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	err = c.open(e, name)
	if !stop() && err == nil {
		err = ctx.Err()
	}
	if err != nil {
		_ = socket.Close()
		return nil, fmt.Errorf("connect to %s: %w", e.Addr(), err)
	}
	return c, nil
}

func (e Endpoint) dial(ctx context.Context) (net.Conn, error) {
	if e.TLS {
		return (&tls.Dialer{Config: &tls.Config{ServerName: e.Host}}).DialContext(ctx, "tcp", e.Addr())
	}
	return new(net.Dialer).DialContext(ctx, "tcp", e.Addr())
}

// New returns a Conn for a fresh socket.
func New(socket net.Conn) *Conn {
	return &Conn{Reader: protocol.NewReader(socket), Writer: protocol.NewWriter(socket), net: socket}
}

func (c *Conn) open(e Endpoint, name string) error {
	c.Writer.ProtocolHeader()
	if err := c.Writer.Flush(); err != nil {
		return err
	}
	start, err := expect[*protocol.ConnectionStart](c)
	if err != nil {
		return err
	}
	c.Server = server(start.ServerProperties)
	c.Writer.Method(0, &protocol.ConnectionStartOk{
		ClientProperties: properties(name), Mechanism: "PLAIN",
		Response: protocol.PlainResponse(e.User, e.Password), Locale: "en_US",
	})
	if err := c.Writer.Flush(); err != nil {
		return err
	}
	tune, err := expect[*protocol.ConnectionTune](c)
	if errors.Is(err, io.EOF) {
		return errors.New("the broker refused the login")
	}
	if err != nil {
		return err
	}
	c.frameMax = int(tune.FrameMax)
	c.Reader.SetFrameMax(c.frameMax)
	c.Writer.SetFrameMax(c.frameMax)
	c.Writer.Method(0, &protocol.ConnectionTuneOk{ChannelMax: tune.ChannelMax, FrameMax: tune.FrameMax})
	c.Writer.Method(0, &protocol.ConnectionOpen{VirtualHost: e.VHost})
	if err := c.Writer.Flush(); err != nil {
		return err
	}
	if _, err := expect[*protocol.ConnectionOpenOk](c); err != nil {
		return err
	}
	return c.OpenChannel()
}

// OpenChannel opens Channel, again after a broker closed it.
func (c *Conn) OpenChannel() error {
	_, err := Call[*protocol.ChannelOpenOk](c, &protocol.ChannelOpen{})
	return err
}

func properties(name string) wire.Table {
	capabilities := wire.Table{}
	for _, capability := range []string{"publisher_confirms", "basic.nack", "consumer_cancel_notify",
		"connection.blocked", "authentication_failure_close"} {
		capabilities = append(capabilities, wire.Field{Name: capability, Value: true})
	}
	return wire.Table{
		{Name: "product", Value: "warrenperf"},
		{Name: "connection_name", Value: name},
		{Name: "capabilities", Value: capabilities},
	}
}

// server returns the name of the broker. Warren's product is RabbitMQ, for clients that decide by
// it; its platform has the real name, as in "Warren 1.2 (go1.26)". RabbitMQ's platform is Erlang.
func server(t wire.Table) string {
	platform, _ := t.Get("platform")
	if text, _ := platform.(string); strings.HasPrefix(text, "Warren ") {
		name, _, _ := strings.Cut(text, " (")
		return name
	}
	product, _ := t.Get("product")
	version, _ := t.Get("version")
	return fmt.Sprintf("%v %v", product, version)
}

// FrameMax is the agreed frame-max in bytes, 0 for no limit.
func (c *Conn) FrameMax() int { return c.frameMax }

// Write sends whole encoded frames. Frames of concurrent calls don't mix.
func (c *Conn) Write(frames []byte) error {
	_, err := c.net.Write(frames)
	return err
}

// SetReadDeadline interrupts a waiting read after a time. Reading can continue with a new deadline.
// The zero time means no deadline.
func (c *Conn) SetReadDeadline(t time.Time) error { return c.net.SetReadDeadline(t) }

// Call sends a method on Channel and waits for its answer. Use it only during setup, when no other
// goroutine reads and no deliveries are expected.
func Call[M protocol.Method](c *Conn, m protocol.Method) (M, error) {
	var none M
	if err := c.net.SetDeadline(time.Now().Add(Timeout)); err != nil {
		return none, err
	}
	c.Writer.Method(Channel, m)
	if err := c.Writer.Flush(); err != nil {
		return none, fmt.Errorf("%s: %w", m.ID(), err)
	}
	answer, err := expect[M](c)
	if err != nil {
		return none, fmt.Errorf("%s: %w", m.ID(), err)
	}
	return answer, c.net.SetDeadline(time.Time{})
}

// expect reads until a method of type M arrives.
func expect[M protocol.Method](c *Conn) (M, error) {
	var none M
	for {
		f, err := c.Reader.ReadFrame()
		if err != nil {
			return none, err
		}
		if f.Type != protocol.FrameMethod {
			continue
		}
		m, err := protocol.ParseMethod(f.Payload)
		if err != nil {
			return none, err
		}
		if got, ok := m.(M); ok {
			return got, nil
		}
		if _, err := c.event(m); err != nil {
			return none, err
		}
	}
}

// An Event is the meaning of a frame that belongs to no message.
type Event int

// The events. Ignored frames need no reaction of the caller.
const (
	Ignored Event = iota
	Blocked
	Unblocked
)

// Handle handles a frame that the caller's loop does not know. After an error, the connection
// cannot be used: a *ClosedError, a *CancelledError, or ErrClosed.
func (c *Conn) Handle(f protocol.Frame) (Event, error) {
	if f.Type != protocol.FrameMethod {
		return Ignored, nil
	}
	m, err := protocol.ParseMethod(f.Payload)
	if err != nil {
		return Ignored, err
	}
	return c.event(m)
}

func (c *Conn) event(m protocol.Method) (Event, error) {
	switch m := m.(type) {
	case *protocol.ConnectionClose:
		_ = c.Write(protocol.AppendMethod(nil, 0, &protocol.ConnectionCloseOk{})) // it may be gone already
		return Ignored, &ClosedError{Code: m.ReplyCode, Text: m.ReplyText}
	case *protocol.ChannelClose:
		_ = c.Write(protocol.AppendMethod(nil, Channel, &protocol.ChannelCloseOk{}))
		return Ignored, &ClosedError{Channel: true, Code: m.ReplyCode, Text: m.ReplyText}
	case *protocol.ConnectionCloseOk:
		return Ignored, ErrClosed
	case *protocol.BasicCancel:
		return Ignored, &CancelledError{Tag: m.ConsumerTag}
	case *protocol.ConnectionBlocked:
		return Blocked, nil
	case *protocol.ConnectionUnblocked:
		return Unblocked, nil
	}
	return Ignored, nil
}

// SendClose asks the broker to close the connection. The reader then gets ErrClosed.
func (c *Conn) SendClose(wait time.Duration) error {
	if err := c.net.SetDeadline(time.Now().Add(wait)); err != nil {
		return err
	}
	return c.Write(protocol.AppendMethod(nil, 0, &protocol.ConnectionClose{ReplyCode: protocol.ReplySuccess, ReplyText: "done"}))
}

// Drop closes the socket without connection.close.
func (c *Conn) Drop() { _ = c.net.Close() }

// Close sends connection.close, waits for the answer up to a limit, and closes the socket. The
// caller must be the only user.
func (c *Conn) Close(wait time.Duration) error {
	defer c.Drop()
	if err := c.SendClose(wait); err != nil {
		return err
	}
	for {
		f, err := c.Reader.ReadFrame()
		if err != nil {
			return err
		}
		switch _, err := c.Handle(f); {
		case errors.Is(err, ErrClosed):
			return nil
		case err == nil, errors.As(err, new(*CancelledError)):
		default:
			return err
		}
	}
}
