package amqp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol"
	"warren/protocol/wire"
)

const (
	// refusalDelay is how long a client waits that could not log in or broke the stream of frames
	// (rabbit_reader: SILENT_CLOSE_DELAY).
	refusalDelay = 3 * time.Second
	// lingerTime is how long a client may take to hang up after close-ok.
	lingerTime = time.Second
)

type connState uint8

const (
	stateRunning   connState = iota
	stateClosing             // the server has sent connection.close, and waits for close-ok
	stateFinishing           // the client has sent connection.close, and the machine is to answer
	stateFlushing            // the last bytes go out, then the client hangs up
)

// capabilities are those of the client that change what the server sends
// (https://www.rabbitmq.com/docs/consumer-cancel and others).
type capabilities struct {
	cancelNotify, blocked, authFailureClose bool
}

// A connection belongs to the goroutine that holds turn: the loop or the reader. Before the reader
// starts and after it has ended, it belongs to serve.
type connection struct {
	turn sync.Mutex

	s    *session.Session
	cfg  Settings
	log  *slog.Logger
	in   input
	out  output
	flow session.Flow

	// Agreed in the handshake, constant afterwards.
	user, vhost, mechanism string
	vhostBytes             []byte
	properties             []byte // encoded, because a decoded table can be 16 times as large
	can                    capabilities
	frameMax, channelMax   int
	heartbeat              time.Duration

	state    connState
	err      error // for serve to return
	ended    bool
	gone     bool // the client has hung up
	lingers  bool // all is written, and the client is to hang up
	deadline *time.Timer
	ending   bool            // the end waits for outcomes of what the client has sent …
	hasty    bool            // … no longer
	failure  *protocol.Error // closes the connection when these outcomes are known

	notices []session.Notice // taken from the session
	handled int              // of them

	known     bool                // the machine may hold something of this connection
	counted   bool                // for limits: the machine is told of each channel
	exclusive map[string]struct{} // names of queues

	channels map[uint16]*channel
	closed   closedChannels
	dirty    []*channel // have acks or confirms gathered, new deliveries, or an incomplete message

	streams    []*consumer // those of streams
	nextStream int         // index of the one that was served last
	lastStream uint64      // number of the newest one
	countAt    time.Time   // see countStreams; zero: there is nothing to count

	owed owedCredit // set while the output drains

	buffered  int    // bytes of incomplete messages and open transactions
	listBytes int    // sum over its channels
	publisher bool   // has published
	blocked   string // why publishing is blocked; empty: it is not
	alarm     string // why the node blocks all publishers
	forRoom   bool   // a publish waits because its vhost is full
	confirmed bool   // that publish has a confirm or a transaction
	toldOfIt  bool   // connection.blocked was sent

	// Reused, so that frequent methods and commands need no allocation.
	publish    command.Publish
	settle     command.Settle
	credit     command.Credit
	publishing protocol.PublishView
	acking     protocol.AckView
	spareBody  []byte // for a body in several frames
	withOffset []byte // properties of a message of a stream
}

func newConnection(s *session.Session, cfg Settings) *connection {
	return &connection{
		s: s, cfg: cfg, log: s.Logger, in: newInput(s.Socket), out: newOutput(s.Socket), flow: s.NewFlow(cfg.MaxInFlight),
		exclusive: make(map[string]struct{}), channels: make(map[uint16]*channel),
	}
}

// serve runs the connection from the protocol header to the closed socket.
func (c *connection) serve(ctx context.Context) error {
	socket := c.s.Socket
	// What ends the context must also end a read of the handshake.
	stop := context.AfterFunc(ctx, func() { _ = socket.SetDeadline(time.Unix(1, 0)) })
	err := c.handshake(ctx)
	if !stop() && err == nil {
		// The deadline that is set, or about to be, would break the loop's socket.
		err = context.Cause(ctx)
	}
	if err != nil {
		c.leave()
		_ = socket.Close()
		return c.logHandshake(err)
	}
	c.log = c.log.With("user", c.user, "vhost", c.vhost)
	if name := c.providedName(); name != "" {
		c.log = c.log.With("name", name)
	}
	c.log.Info("connection opened")
	c.s.TellOpened(wire.Field{Name: "auth_mechanism", Value: c.mechanism},
		wire.Field{Name: "channel_max", Value: int64(c.channelMax)}, wire.Field{Name: "frame_max", Value: int64(c.frameMax)},
		wire.Field{Name: "timeout", Value: int64(c.heartbeat.Seconds())})
	c.deadline = time.NewTimer(time.Hour)
	c.deadline.Stop()
	var workers sync.WaitGroup
	workers.Go(func() { c.in.run(c.takeBurst) })
	workers.Go(c.out.run)
	c.loop(ctx)
	c.s.TellClosed()
	c.in.stop()
	_ = socket.Close() // nothing is left to be told
	c.out.stop()
	workers.Wait()
	if c.err != nil {
		c.log.Warn("connection closed", "error", c.err)
	} else {
		c.log.Info("connection closed")
	}
	return c.err
}

func (c *connection) clientProperties() wire.Table {
	t, _, _ := wire.ParseTable(c.properties) // start has encoded it
	return t
}

func (c *connection) providedName() string {
	v, _ := c.clientProperties().Get("connection_name")
	name, _ := v.(string)
	return name
}

// frame handles a frame of channel 0.
func (c *connection) frame(f protocol.Frame) {
	switch f.Type {
	case protocol.FrameHeartbeat:
		return
	case protocol.FrameMethod:
	default:
		c.failInOrder(protocol.UnexpectedFrameError(f))
		return
	}
	m, err := protocol.ParseMethod(f.Payload)
	if err != nil {
		c.failWith(err)
		return
	}
	switch m := m.(type) {
	case *protocol.ConnectionClose:
		c.clientClose(m)
	case *protocol.ConnectionUpdateSecret:
		c.updateSecret(m)
	default:
		c.failWith(unexpectedIn("running", m))
	}
}

// updateSecret is connection.update-secret. As in RabbitMQ, a user of the broker itself may send
// any secret: only tokens expire. The connection ends if the user may no longer be in the vhost,
// and its consumers are checked again.
func (c *connection) updateSecret(m *protocol.ConnectionUpdateSecret) {
	if !c.s.Permissions.Enter() {
		c.fail(protocol.Errorf(protocol.NotAllowed, m.ID(), "access to vhost '%s' refused for user '%s'", c.vhost, c.user))
		return
	}
	c.checkConsumers()
	c.log.Info("client updated its secret", "reason", m.Reason)
	c.out.Method(0, &protocol.ConnectionUpdateSecretOk{})
}

// handleRequests does what the node has asked for.
func (c *connection) handleRequests(r session.Requests) {
	r.Describe(c.info)
	if r.Blocked != nil {
		c.alarm = *r.Blocked
	}
	if blocked := c.blockedBy(); blocked != c.blocked {
		c.blocked, c.forRoom = blocked, c.forRoom && blocked != ""
		c.tellBlocked()
	}
	if r.CheckUser && c.s.Permissions.UserDeleted() {
		c.force(protocol.ConnectionForced, "user '"+c.user+"' was deleted")
	} else if r.CheckUser {
		c.checkConsumers()
	}
	if r.Count && !c.counted {
		c.count()
	}
	if r.Close != nil {
		c.force(r.Close.Code, r.Close.Text)
	}
}

// blockedBy returns why publishing is blocked now.
func (c *connection) blockedBy() string {
	if c.alarm == "" && c.forRoom {
		return c.s.Full(c.vhost, c.confirmed)
	}
	return c.alarm
}

// count makes the connection and its channels known to the machine.
func (c *connection) count() {
	if c.state != stateRunning {
		return
	}
	c.counted, c.known = true, true
	cmd := &command.ConnectionOpen{Conn: c.s.ID, VHost: c.vhost, User: c.user, Existing: true}
	for _, number := range slices.Sorted(maps.Keys(c.channels)) {
		if ch := c.channels[number]; ch.open {
			ch.setKnown()
			cmd.Channels = append(cmd.Channels, number)
		}
	}
	c.s.Proposer.Propose(cmd, nil, 0)
}

// tellBlocked sends connection.blocked or connection.unblocked to a client that publishes, if its
// state has changed.
func (c *connection) tellBlocked() {
	if !c.can.blocked || c.state != stateRunning {
		return
	}
	switch {
	case c.blocked != "" && c.publisher && !c.toldOfIt:
		c.toldOfIt = true
		c.out.Method(0, &protocol.ConnectionBlocked{Reason: c.blocked})
	case c.blocked == "" && c.toldOfIt:
		c.toldOfIt = false
		c.out.Method(0, &protocol.ConnectionUnblocked{})
	}
}

// hold counts bytes of incomplete messages and open transactions, or, below 0, releases them. If
// there are too many it closes the connection and returns false.
func (c *connection) hold(bytes int) bool {
	c.buffered += bytes
	c.s.Hold(bytes)
	most := 2*c.cfg.MaxMessageSize + 2*c.cfg.MaxTransaction
	text := ""
	switch l := c.s.Limits; {
	case bytes <= 0:
		return true
	case c.buffered > most:
		text = fmt.Sprintf("unfinished messages and open transactions of the connection hold more than %d bytes", c.buffered-bytes)
	case c.buffered > session.LeastHeld && l.Exceeded(2): // Limits.Evict closes connections, but not at once
		text = fmt.Sprintf("unfinished messages, open transactions and unread replies hold more than %d bytes on this node", 2*l.Bytes())
	default:
		return true
	}
	c.fail(protocol.Errorf(protocol.ResourceError, 0, "%s", text))
	return false
}

// mayEnd reports whether the connection may end: everything that the client has sent before has
// its outcome, or CloseTimeout is over. So closing swallows neither commands behind a synchronous
// method nor answers.
func (c *connection) mayEnd() bool {
	waits := c.flow.AnyProposed() || c.flow.AnyDirect() // direct messages may still have to go through the log
	for _, ch := range c.channels {
		waits = waits || ch.open && ch.waiting != nil || ch.awaitMachine
	}
	if !waits || c.hasty {
		return true
	}
	if !c.ending {
		c.ending = true
		c.deadline.Reset(c.cfg.CloseTimeout)
	}
	return false
}

// clientClose is connection.close from the client. Its close-ok follows the machine's answer: by
// then published and unacknowledged messages are in their queues.
func (c *connection) clientClose(m *protocol.ConnectionClose) {
	if m.ReplyCode != protocol.ReplySuccess {
		c.log.Info("client closed the connection", "code", m.ReplyCode, "text", m.ReplyText)
	}
	c.flushGathered()
	c.dropChannels()
	if !c.known && !c.flow.AnyProposed() || c.hasty {
		c.leave()
		c.closeOk()
		return
	}
	c.state = stateFinishing
	c.deadline.Reset(c.cfg.CloseTimeout)
	c.s.Proposer.Propose(&command.ConnectionClose{Conn: c.s.ID}, c.s, 0)
}

// closeOk answers connection.close. The connection ends when that is written and the client has
// hung up.
func (c *connection) closeOk() {
	c.out.Method(0, &protocol.ConnectionCloseOk{})
	c.state = stateFlushing
	c.deadline.Reset(c.cfg.CloseTimeout) // linger shortens it once everything is written
}

// closingFrame handles a frame that arrives after either side has closed the connection.
func (c *connection) closingFrame(f protocol.Frame) {
	if f.Type != protocol.FrameMethod || f.Channel != 0 {
		return
	}
	switch id, _ := protocol.PeekID(f.Payload); {
	case id == protocol.IDConnectionCloseOk && c.state == stateClosing:
		c.ended = true
	case id == protocol.IDConnectionClose && c.state == stateClosing:
		// Both closed at once; each answers the other.
		c.closeOk()
	}
}

// failInOrder closes the connection with an error of the client, once everything that the client
// has sent before has its outcome. No frame is handled until then.
func (c *connection) failInOrder(e *protocol.Error) {
	if c.failure == nil {
		c.failure = e
	}
}

// failWith is failInOrder with an error of package protocol.
func (c *connection) failWith(err error) {
	var e *protocol.Error
	if !errors.As(err, &e) {
		e = protocol.Errorf(protocol.InternalError, 0, "%s", err)
	}
	c.failInOrder(e)
}

// fail closes the connection with an error, at once.
func (c *connection) fail(e *protocol.Error) {
	if c.state == stateRunning {
		c.err = e
		c.close(e)
	}
}

// force closes the connection for the operator or the node. That is no error of the connection.
func (c *connection) force(code uint16, text string) {
	if c.state == stateRunning {
		c.log.Info("closing connection", "code", code, "reason", text)
		c.close(&protocol.Error{Code: code, Text: text})
	}
}

// close sends connection.close and makes the machine forget the connection.
func (c *connection) close(e *protocol.Error) {
	c.state, c.failure = stateClosing, nil // first: flushGathered may find a transaction too large
	c.flushGathered()
	c.dropChannels()
	c.leave()
	c.out.Method(0, closeMethod(e))
	c.deadline.Reset(c.cfg.CloseTimeout)
}

// leave makes the machine forget the connection. A publish without a result may be refused, which
// the machine remembers too.
func (c *connection) leave() {
	if c.known || c.flow.AnyProposed() {
		c.known = false
		c.s.Proposer.Propose(&command.ConnectionClose{Conn: c.s.ID}, nil, 0)
	}
}

func (c *connection) dropChannels() {
	for n, ch := range c.channels {
		ch.drop()
		ch.End()
		delete(c.channels, n)
	}
	c.dirty = c.dirty[:0]
	c.in.dropReplay()
	c.flow.Stop()
}

// closeMethod is connection.close, also for errors that elsewhere close a channel.
func closeMethod(e *protocol.Error) protocol.Method {
	return &protocol.ConnectionClose{ReplyCode: e.Code, ReplyText: e.ReplyText(), ClassID: e.ClassID, MethodID: e.MethodID}
}

// socketEnded handles the end of the socket.
func (c *connection) socketEnded(err error) {
	c.gone = true
	switch c.state {
	case stateRunning:
		c.flushGathered()
		c.dropChannels()
		c.leave()
		c.err = c.socketError(err)
		c.ended = true
	case stateFlushing:
		// If something is left to write, the client may have closed only its half, and wait for it.
		c.ended = c.out.idle()
	default:
		c.ended = true
	}
}

func (c *connection) socketError(err error) error {
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Errorf("missed heartbeats from client, timeout: %s", c.heartbeat)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed), errors.Is(err, io.ErrClosedPipe):
		return errors.New("client unexpectedly closed the TCP connection")
	}
	return fmt.Errorf("connection to the client broke: %w", err)
}

// timeout is the end of the time that closing may take.
func (c *connection) timeout() {
	switch c.state {
	case stateRunning:
		c.hasty = true
	case stateFinishing:
		c.log.Warn("the cluster did not confirm the closed connection in time", "timeout", c.cfg.CloseTimeout)
		c.closeOk()
	case stateClosing, stateFlushing:
		c.ended = true
	}
}
