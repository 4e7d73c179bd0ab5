package mqtt

import (
	"context"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"warren/fsm/command"
	"warren/node/session"
	"warren/protocol/buffer"
	"warren/protocol/mqtt"
)

const (
	// closeTimeout is how long a client may take to accept the last packets.
	closeTimeout = 10 * time.Second
	// lingerTime is how long it may then take to hang up.
	lingerTime = time.Second
	// maxCalls is how many commands that the client waits for may be without a result.
	maxCalls = 1000
	// keepPublishes is the longest list of unanswered publishes that is kept for reuse.
	keepPublishes = 4096
)

type connState uint8

const (
	stateConnecting connState = iota // connect reads CONNECT and logs the client in
	stateOpening                     // SessionOpen has no result yet
	stateRunning
	stateLeaving // the client has disconnected, and SessionClose has no result yet
	stateClosing // the server has disconnected the client, and writes the last packets
	stateEnded
)

// A connection belongs to the goroutine that holds turn. A turn handles everything that has come,
// and ends. Only the reader waits, so an idle client costs one goroutine and few buffers; all other
// goroutines live as long as there is something to wait for.
type connection struct {
	turn  sync.Mutex
	woken atomic.Bool // a goroutine is about to take a turn

	s       *session.Session
	cfg     Settings
	log     *slog.Logger
	reader  *mqtt.Reader
	out     output
	flow    session.Flow
	channel *session.Channel

	version             mqtt.Version
	client, user, vhost string
	vhostBytes          []byte
	exchangeBytes       []byte
	properties          mqtt.Properties // user properties of CONNECT
	keepAlive           time.Duration
	expiry              uint64 // of the session, as command.SessionOpen has it
	most                int    // bytes of a packet that the client accepts
	prefetch            uint32 // messages that the client accepts without acknowledging them
	clean               bool   // the client asked for a clean start
	bridge              bool   // its subscriptions have No Local and Retain As Published
	terse               bool   // the client wants no reasons but for the end of the connection

	state      connState
	err        error       // why the connection has ended
	timer      *time.Timer // limits the time in some states
	stopWatch  func() bool // the connection no longer waits for the node to stop
	opened     bool        // has been in stateRunning
	ending     bool        // see drain
	hungUp     bool        // everything is written
	awaitsRoom bool        // a goroutine waits for room

	waiting bool          // the reader has stopped: the turn may take packets from its buffer
	readErr error         // why the reader has stopped, if not for a packet
	paused  bool          // the reader waits for resume
	resume  chan struct{} // capacity 1
	deep    bool          // the reader's goroutine has needed much stack

	known   bool   // the machine may hold something of this connection
	counted bool   // for limits
	alarm   string // why the node blocks all publishers
	held    held
	filters *filters // of the packet that is being handled; nil: none

	notices []session.Notice // taken from the session
	handled int              // of them
	owed    *consumer        // gets credit once the output has drained

	scratch *scratch // during a turn

	aliases aliases
	calls   []call
	called  uint64 // number of the last call
	publishes
	subscriptions
	unacked
	settles
	resumption
	postponement
	reporter
	retrievals []*retrieval // of retained messages
	retryAt    time.Time    // see wakeLater
	unsaved    bool         // see saveProgress
}

// A scratch has buffers that a turn needs, and an idle connection does not.
type scratch struct {
	publish    command.Publish
	credit     command.Credit
	key, exact []byte
	topic      []byte
	list       []byte // AMQP properties
	properties mqtt.Properties
	ids        []uint32
}

var scratches = sync.Pool{New: func() any { return new(scratch) }}

func newConnection(s *session.Session, cfg Settings) *connection {
	s.Socket.LimitUnsent(maxUnsent)
	return &connection{
		s: s, cfg: cfg, log: s.Logger, reader: mqtt.NewReader(s.Socket, maxUnauthenticated),
		out: output{socket: s.Socket}, flow: s.NewFlow(cfg.MaxInFlight),
	}
}

// begin runs the connection from CONNECT to the closed socket, or leaves that to read.
func (c *connection) begin(ctx context.Context) {
	if err := c.connect(ctx); err != nil {
		c.refuse(err)
		c.logRefusal(err)
		c.finish()
		return
	}
	go c.read()
}

// read is the reader goroutine. It goes on in another one if it has needed much stack, which it
// would keep for as long as the client is idle.
func (c *connection) read() {
	// At the limit, Limits.Evict closes connections, but not at once.
	for c.received(c.fill(2)) {
		if c.deep {
			c.deep = false
			go c.read()
			return
		}
	}
	c.discard()
	if c.opened {
		c.s.TellClosed()
	}
	if c.err != nil {
		c.log.Warn("connection closed", "error", c.err)
	} else {
		c.log.Info("connection closed")
	}
	c.finish()
}

func (c *connection) finish() {
	c.stopWatch()
	c.s.End()
}

// shutdown closes the connection, because the node stops.
func (c *connection) shutdown() {
	c.turn.Lock()
	defer c.turn.Unlock()
	if c.state == stateConnecting {
		_ = c.s.Socket.Close() // ends connect
		return
	}
	c.force(mqtt.ServerShuttingDown, "the node stops")
	c.work()
}

// wake has a turn taken on a goroutine of its own, unless one is about to be.
func (c *connection) wake() {
	if !c.woken.Swap(true) {
		go c.takeTurn()
	}
}

func (c *connection) takeTurn() {
	c.turn.Lock()
	defer c.turn.Unlock()
	c.woken.Store(false)
	c.work()
}

// fill reads until a packet is complete. It counts a buffer that a large packet needs, and fails if
// the connections of this node then hold more than so many times their limit.
func (c *connection) fill(times float64) error {
	held := 0
	defer func() { c.s.Hold(-held) }()
	for {
		if _, size, err := c.reader.Peek(); size > 0 || err != nil {
			return nil // the turn gets them from the buffer
		}
		if err := c.reader.Fill(); err != nil {
			return err
		}
		c.s.Socket.SetReadBuffer(c.reader.Size())
		if size := c.reader.Size(); size > session.LeastHeld {
			c.s.Hold(size - held)
			held = size
			if c.s.Limits.Exceeded(times) {
				return mqtt.Errorf(mqtt.QuotaExceeded, "incomplete packets hold more than %.0f bytes on this node", times*float64(c.s.Limits.Bytes()))
			}
		}
	}
}

// received takes a turn with what the reader has brought, and waits until it is handled. It returns
// false if the connection is closing.
func (c *connection) received(err error) bool {
	c.turn.Lock()
	c.waiting, c.readErr = true, err
	c.work()
	if c.paused = c.waiting && c.state < stateLeaving; c.paused {
		if c.resume == nil {
			c.resume = make(chan struct{}, 1)
		}
		c.turn.Unlock()
		<-c.resume
		c.turn.Lock()
	}
	defer c.turn.Unlock()
	return c.state < stateLeaving
}

// readOn lets the reader read on.
func (c *connection) readOn() {
	c.waiting = false
	if c.paused {
		c.paused = false
		c.resume <- struct{}{} // has room: the reader waits for it
	}
}

// discard drops what the client still sends, until it hangs up. So it can read our last packets
// before its socket breaks.
func (c *connection) discard() {
	_, _ = io.Copy(io.Discard, c.s.Socket)
	c.turn.Lock()
	defer c.turn.Unlock()
	c.end()
}

// work does everything that can be done now, writes to the client, and sends the proposed commands.
func (c *connection) work() {
	if c.state != stateEnded {
		c.s.Work(c.handleAll)
	}
}

func (c *connection) handleAll() {
	c.scratch = scratches.Get().(*scratch)
	c.s.BeginTurn()
	c.flow.BeginTurn()
	for again := true; again; {
		c.sendOwedCredit()
		c.handleNotices()
		stalled := c.stalled()
		c.handlePackets()
		c.resend()
		c.sendPostponed()
		c.sendRetained()
		c.sendStatistics()
		c.flushSettles()
		c.saveProgress()
		c.breakDeadlock()
		if c.state == stateEnded {
			break
		}
		w := c.out.flush()
		if w != nil {
			go c.write(w)
		}
		again = w != nil && (c.waiting || c.handled < len(c.notices) || c.resuming || len(c.retrievals)+len(c.postponed) > 0) // there is room again
		again = again || stalled && !c.stalled() || c.out.drained()
	}
	c.s.EndTurn()
	c.countTraffic()
	c.excuse()
	c.s.SetBuffers(c.out.size() + len(c.properties) + len(c.client) + c.aliases.bytes + c.nameBytes + c.postponedBytes)
	c.s.Proposer.Send()
	c.awaitRoom()
	if c.state == stateClosing && c.out.idle() {
		c.hangUp()
	}
	scratches.Put(c.scratch)
	c.scratch = nil
}

// write writes on a goroutine of its own, and then takes a turn.
func (c *connection) write(w *buffer.Writer) {
	before := w.BytesWritten()
	err := w.Flush()
	c.s.Socket.CountSent(w.BytesWritten() - before)
	c.turn.Lock()
	defer c.turn.Unlock()
	c.out.written(w, err)
	if err != nil && c.state == stateRunning {
		c.drain(func() { c.lost(err) })
	} else if err != nil && c.state != stateEnded {
		c.lost(err)
	}
	c.work()
}

// awaitRoom has a turn taken when the proposer has room again.
func (c *connection) awaitRoom() {
	room := c.flow.Room()
	if room == nil || c.awaitsRoom {
		return
	}
	c.awaitsRoom = true
	go func() {
		select {
		case <-room:
		case <-c.s.Done():
			return
		}
		c.turn.Lock()
		defer c.turn.Unlock()
		c.awaitsRoom = false
		c.flow.HasRoom(room)
		c.work()
	}()
}

// blocked reports whether publishes must wait.
func (c *connection) blocked() bool { return c.alarm != "" || c.s.Full(c.vhost, true) != "" }

// excuse tells the socket whether packets wait because of this node, and not because the client
// does not read our answers.
func (c *connection) excuse() {
	c.s.Socket.Excuse(c.waiting && c.out.answers < maxUnwritten && (c.blocked() || c.flow.Room() != nil || !c.out.full()))
}
