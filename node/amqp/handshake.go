package amqp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"warren/protocol"
	"warren/protocol/wire"
)

// minFrameMax is the least frame-max that a client may ask for, from the specification. RabbitMQ
// 4.1 refuses less than 8192, which would exclude older clients without need.
const minFrameMax = protocol.FrameMinSize

// handshake brings the connection from the protocol header to connection.open-ok (specification,
// section 2.2.4). It reads and writes the socket itself, because each side waits for the other.
func (c *connection) handshake(ctx context.Context) error {
	socket := c.s.Socket
	if err := socket.SetDeadline(time.Now().Add(c.cfg.HandshakeTimeout)); err != nil {
		return err
	}
	if ctx.Err() != nil { // its deadline may have come before ours
		return context.Cause(ctx)
	}
	if err := socket.Handshake(ctx); err != nil {
		return err
	}
	err := c.in.reader.ReadProtocolHeader()
	var header *protocol.HeaderError
	if errors.As(err, &header) {
		c.out.ProtocolHeader()
		return errors.Join(err, c.send())
	}
	if err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{c.start, c.tune, c.open} {
		if err := step(ctx); err != nil {
			return c.refuse(ctx, err)
		}
	}
	return socket.Limit(2 * c.heartbeat)
}

// send writes what was gathered, during the handshake.
func (c *connection) send() error { return c.out.write(c.out.Writer) }

// silent is an error that is hidden from the client.
type silent struct{ error }

// refuse ends a handshake that failed. It tells the client why, unless the error is silent, and
// makes it wait, so that guessing passwords costs time.
func (c *connection) refuse(ctx context.Context, cause error) error {
	var e *protocol.Error
	switch {
	case errors.As(cause, new(silent)):
		wait := time.NewTimer(refusalDelay)
		defer wait.Stop()
		select {
		case <-wait.C:
		case <-ctx.Done():
		}
		return cause
	case !errors.As(cause, &e):
		return cause
	}
	c.out.Method(0, closeMethod(e))
	if err := c.send(); err != nil {
		return errors.Join(cause, err)
	}
	if ctx.Err() == nil && c.s.Socket.SetReadDeadline(time.Now().Add(refusalDelay)) == nil {
		_, _ = io.Copy(io.Discard, c.s.Socket) // until the client hangs up or the time is over
	}
	return cause
}

// expect reads a method of channel 0.
func (c *connection) expect() (protocol.Method, error) {
	for {
		f, err := c.in.reader.ReadFrame()
		if err != nil {
			return nil, err
		}
		switch {
		case f.Type == protocol.FrameHeartbeat && f.Channel == 0:
			continue
		case f.Type != protocol.FrameMethod || f.Channel != 0:
			return nil, protocol.UnexpectedFrameError(f)
		}
		m, err := protocol.ParseMethod(f.Payload)
		if err != nil {
			return nil, err
		}
		if _, ok := m.(*protocol.ConnectionClose); ok {
			c.out.Method(0, &protocol.ConnectionCloseOk{})
			return nil, errors.Join(errClientClosed, c.send())
		}
		return m, nil
	}
}

var errClientClosed = errors.New("the client closed the connection during the handshake")

// unexpectedIn is the error of a method that the state of the connection does not allow.
func unexpectedIn(state string, m protocol.Method) error {
	return protocol.Errorf(protocol.ChannelError, m.ID(), "unexpected method in connection state %s", state)
}

// start sends connection.start and logs the client in with its answer.
func (c *connection) start(context.Context) error {
	c.out.Method(0, &protocol.ConnectionStart{
		VersionMajor: 0, VersionMinor: 9,
		ServerProperties: c.serverProperties(),
		Mechanisms:       c.mechanisms(),
		Locales:          "en_US",
	})
	if err := c.send(); err != nil {
		return err
	}
	m, err := c.expect()
	if err != nil {
		return err
	}
	ok, is := m.(*protocol.ConnectionStartOk)
	if !is {
		return unexpectedIn("starting", m)
	}
	c.properties, c.mechanism = wire.AppendTable(nil, ok.ClientProperties), ok.Mechanism
	c.can = clientCapabilities(ok.ClientProperties)
	return c.login(ok.Mechanism, ok.Response)
}

func (c *connection) serverProperties() wire.Table {
	can := wire.Table{}
	for _, name := range []string{
		"publisher_confirms", "exchange_exchange_bindings", "basic.nack", "consumer_cancel_notify",
		"connection.blocked", "consumer_priorities", "authentication_failure_close", "per_consumer_qos",
		"direct_reply_to",
	} {
		can = append(can, wire.Field{Name: name, Value: true})
	}
	return wire.Table{
		{Name: "capabilities", Value: can},
		{Name: "cluster_name", Value: c.cfg.ClusterName()},
		{Name: "copyright", Value: "Copyright (c) 2026 the Warren authors"},
		{Name: "information", Value: "Warren " + c.cfg.Version + ", compatible with " + protocol.Product + " " + protocol.ProductVersion},
		{Name: "node", Value: c.s.Node},
		{Name: "platform", Value: "Warren " + c.cfg.Version + " (" + runtime.Version() + ")"},
		{Name: "product", Value: protocol.Product},
		{Name: "version", Value: protocol.ProductVersion},
	}
}

func clientCapabilities(properties wire.Table) capabilities {
	v, _ := properties.Get("capabilities")
	t, _ := v.(wire.Table)
	has := func(name string) bool {
		v, _ := t.Get(name)
		yes, _ := v.(bool)
		return yes
	}
	return capabilities{
		cancelNotify:     has("consumer_cancel_notify"),
		blocked:          has("connection.blocked"),
		authFailureClose: has("authentication_failure_close"),
	}
}

func (c *connection) login(mechanism, response string) error {
	var user, password string
	var err error
	switch {
	case !slices.Contains(c.cfg.Mechanisms, mechanism), mechanism == "ANONYMOUS" && c.cfg.AnonymousUser == "":
		return protocol.Errorf(protocol.CommandInvalid, protocol.IDConnectionStartOk, "unknown authentication mechanism '%s'", mechanism)
	case mechanism == "ANONYMOUS":
		user, password = c.cfg.AnonymousUser, c.cfg.AnonymousPass
	case mechanism == "PLAIN":
		user, password, err = protocol.ParsePlain(response)
	case mechanism == "AMQPLAIN":
		user, password, err = protocol.ParseAMQPlain(response)
	default:
		return c.loginExternal()
	}
	if err != nil {
		return silent{fmt.Errorf("%s login: %w", mechanism, err)}
	}
	if err := c.s.Authenticate(user, password, c.s.Socket.RemoteAddr()); err != nil {
		return c.refuseLogin(mechanism, user, err)
	}
	c.user = user
	return nil
}

// mechanisms are those of connection.start. As in RabbitMQ, EXTERNAL is also offered to a client
// without a certificate, which then learns why it is refused.
func (c *connection) mechanisms() string {
	return strings.Join(slices.DeleteFunc(slices.Clone(c.cfg.Mechanisms), func(name string) bool {
		return name == "ANONYMOUS" && c.cfg.AnonymousUser == "" || name == "EXTERNAL" && !c.external()
	}), " ")
}

func (c *connection) external() bool { return c.s.Socket.TLS != nil && c.s.External != nil }

// loginExternal logs the client in by its certificate, and ignores its response.
func (c *connection) loginExternal() error {
	if !c.external() {
		return protocol.Errorf(protocol.CommandInvalid, protocol.IDConnectionStartOk, "invalid authentication mechanism 'EXTERNAL'")
	}
	user, err := c.s.External(*c.s.Socket.TLS, c.s.Socket.RemoteAddr())
	if err != nil {
		return c.refuseLogin("EXTERNAL", user, err)
	}
	c.user = user
	return nil
}

func (c *connection) refuseLogin(mechanism, user string, err error) error {
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		// The password may be correct. A client that reads 403 gives up; a client that loses its
		// connection tries the next node.
		return fmt.Errorf("%s login of user %q: %w", mechanism, user, err)
	}
	c.log.Warn("login refused", "mechanism", mechanism, "user", user, "error", err)
	if !c.can.authFailureClose {
		return silent{fmt.Errorf("%s login refused: %w", mechanism, err)}
	}
	return protocol.Errorf(protocol.AccessRefused, 0,
		"Login was refused using authentication mechanism %s. For details see the broker logfile.", mechanism)
}

// tune agrees on the limits. As in RabbitMQ the client may lower the server's limits but not raise
// them, and decides the heartbeat.
func (c *connection) tune(context.Context) error {
	c.out.Method(0, &protocol.ConnectionTune{
		ChannelMax: uint16(min(c.cfg.ChannelMax, math.MaxUint16)),
		FrameMax:   uint32(c.cfg.FrameMax),
		Heartbeat:  uint16(min(c.cfg.Heartbeat/time.Second, math.MaxUint16)),
	})
	if err := c.send(); err != nil {
		return err
	}
	m, err := c.expect()
	if err != nil {
		return err
	}
	ok, is := m.(*protocol.ConnectionTuneOk)
	if !is {
		return unexpectedIn("tuning", m)
	}
	if err := negotiated("frame_max", int(ok.FrameMax), minFrameMax, c.cfg.FrameMax); err != nil {
		return err
	}
	if err := negotiated("channel_max", int(ok.ChannelMax), 1, c.cfg.ChannelMax); err != nil {
		return err
	}
	c.frameMax, c.channelMax = int(ok.FrameMax), int(ok.ChannelMax)
	c.heartbeat = time.Duration(ok.Heartbeat) * time.Second
	c.in.reader.SetFrameMax(c.frameMax)
	c.out.SetFrameMax(c.frameMax)
	c.out.spare.SetFrameMax(c.frameMax)
	return nil
}

// negotiated checks the client's value for one of the server's limits (rabbit_reader:
// validate_negotiated_integer_value). 0 means no limit, so it exceeds any. The text says that for
// channel_max only.
func negotiated(name string, value, least, most int) error {
	detail := ""
	if value == 0 && name == "channel_max" {
		detail = " (no limit)"
	}
	switch {
	case value == 0 || value > most:
		return protocol.Errorf(protocol.NotAllowed, protocol.IDConnectionTune,
			"negotiated %s = %d%s is higher than the maximum allowed value (%d)", name, value, detail, most)
	case value < least:
		return protocol.Errorf(protocol.NotAllowed, protocol.IDConnectionTune,
			"negotiated %s = %d is lower than the minimum allowed value (%d)", name, value, least)
	}
	return nil
}

func (c *connection) open(ctx context.Context) error {
	m, err := c.expect()
	if err != nil {
		return err
	}
	open, is := m.(*protocol.ConnectionOpen)
	if !is {
		return unexpectedIn("opening", m)
	}
	c.vhost, c.vhostBytes = open.VirtualHost, []byte(open.VirtualHost)
	ctx, cancel := context.WithTimeout(ctx, c.cfg.HandshakeTimeout)
	defer cancel()
	counted, refusal := c.s.Enter(ctx, c.user, c.vhost, c.providedName())
	c.counted, c.known = counted, counted
	if refusal != nil {
		return refused(m.ID(), refusal)
	}
	c.out.Method(0, &protocol.ConnectionOpenOk{})
	return c.send()
}

func (c *connection) logHandshake(err error) error {
	var header *protocol.HeaderError
	switch {
	case errors.Is(err, io.EOF):
		c.log.Debug("connection closed without data, as health checks do")
		return nil
	case errors.As(err, &header) && header.Guess == protocol.GuessHTTP:
		c.log.Warn("connection refused: an HTTP client on the AMQP port; use the HTTP port")
	case errors.As(err, &header) && header.Guess == protocol.GuessTLS:
		c.log.Warn("connection refused: a TLS client on the plain AMQP port; use --amqps-addr")
	case errors.Is(err, os.ErrDeadlineExceeded):
		err = fmt.Errorf("handshake timeout: %w", err)
		fallthrough
	default:
		c.log.Warn("connection not opened", "error", err)
	}
	return err
}
