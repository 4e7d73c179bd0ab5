// Package session holds what the node knows and does for a client connection of any protocol.
//
// A Session has two sides. The node, the state machine and other sessions call it from their own
// goroutines, and never wait. The protocol's package, such as node/amqp, serves the client: it
// takes notices from the inbox, proposes commands, and asks for permissions, room and memory.
// DESIGN.md says how to add a protocol.
package session

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"sync/atomic"
	"time"

	"warren/fsm/command"
	"warren/node/status"
)

// Defaults of Config.
const (
	DefaultMaxReplies = 64 << 20
	DefaultIdleMemory = 40 << 10
)

// A Proposer puts commands into the replicated log.
type Proposer interface {
	// Propose encodes cmd before it returns, and never blocks. The result comes to
	// to.Result with the token, in the order of the calls. to may be nil.
	Propose(cmd command.Command, to command.Receiver, token uint64)
	// ProposeSoon is Propose for a command without a waiting client: it may travel a little later,
	// with other commands.
	ProposeSoon(cmd command.Command, to command.Receiver, token uint64)
	// ProposeLate is for a command that no delivery waits for either.
	ProposeLate(cmd command.Command)
	// SetOrigin sets the vhost and the lane of the commands, before the first one.
	SetOrigin(command.Origin)
	// Send sends the proposed commands to the leader. It never blocks.
	Send()
	// Room returns nil when more may be proposed; otherwise a channel that is closed
	// when it is the caller's turn to propose a little before it asks again.
	Room() <-chan struct{}
}

// Config is what the node gives to a session. It does not change. Conn, Proposer, Authenticate and
// HasVHost are required; other fields may be nil.
type Config struct {
	Conn     net.Conn
	ID       uint64 // number of the connection, unique in this process
	Protocol string // name in the HTTP API, such as "AMQP 0-9-1"
	Node     string // name of this node
	NodeID   string
	Logger   *slog.Logger

	Proposer Proposer
	// Directs carries direct messages between sessions. Without it there are none.
	Directs Directs

	// Authenticate returns nil if the user may log in from the address. Its error is logged and
	// hidden from the client.
	Authenticate func(user, password string, remote net.Addr) error
	// External returns the user of a TLS client's certificate, if it may log in from the address.
	// Its error is logged and hidden from the client. Without External, certificates are no login.
	External func(state tls.ConnectionState, remote net.Addr) (user string, err error)
	// Access says what users may do. Without it they may do everything.
	Access Access
	// Reserved returns the refusal of a routing key with which no user may publish, or nil.
	Reserved func(exchange, key []byte) *command.Error
	// HasVHost reports whether a vhost exists.
	HasVHost func(ctx context.Context, name string) bool
	// Admit is asked before a client enters a vhost. A *command.Error refuses the client; any other
	// error means that the answer is unknown. counted reports that the machine may know the
	// connection: then it must hear of its channels and its end. Without Admit all are admitted.
	Admit func(ctx context.Context, vhost, user string) (counted bool, err error)

	// ClusterTime returns the time with which the state machine's deadlines compare. Default: the
	// system's clock.
	ClusterTime func() time.Time

	// Limits are those of the node.
	Limits *Limits
	// IdleMemory is the memory of an idle connection of the protocol, in bytes.
	IdleMemory int64
	// Internal marks a connection of the node to itself. It needs no descriptor, and the limits on
	// the number of connections and channels ignore it.
	Internal bool
	// MaxReplies is how many bytes of direct replies may wait for the client to read.
	MaxReplies int
	// Behind says that the node may lack log entries that concern the connection: notices wait
	// until it is false again and the node calls Wake.
	Behind *atomic.Bool

	// Entered is called when the client has logged in and entered its vhost.
	Entered func()
	// Ended is called when the session has ended.
	Ended func()
	// Tally adds up the counts of the node's connections.
	Tally *Tally
	// OnConfirm takes the time from a publish to its confirm, of one message of a channel at a
	// time. It must not block.
	OnConfirm func(time.Duration)
	// OnEvent takes what happens to the connection and its channels. It must not block.
	OnEvent func(Event)
	// Listened reports whether any queue may get the events of a vhost. Without it, OnEvent takes
	// them all.
	Listened func(vhost string) bool
	// Full returns why a vhost blocks its publishers, or "". confirmed is set for a publisher that would
	// learn of a rejection. The session is woken when a reason ends.
	Full func(vhost string, confirmed bool) string
	// Taps say which messages are copied for the firehose.
	Taps *atomic.Pointer[Taps]
}

func (c Config) withDefaults() Config {
	SetDefault(&c.MaxReplies, DefaultMaxReplies)
	SetDefault(&c.IdleMemory, DefaultIdleMemory)
	SetDefault(&c.Logger, slog.Default())
	SetDefault(&c.Directs, Directs(noDirects{}))
	SetDefault(&c.Taps, &noTaps)
	SetDefault(&c.Behind, &notBehind)
	if c.ClusterTime == nil {
		c.ClusterTime = time.Now
	}
	if c.Reserved == nil {
		c.Reserved = func(_, _ []byte) *command.Error { return nil }
	}
	if c.Full == nil {
		c.Full = func(string, bool) string { return "" }
	}
	if c.Limits == nil {
		c.Limits = new(Limits)
	}
	if c.Tally == nil {
		c.Tally = new(Tally)
	}
	return c
}

var notBehind atomic.Bool

// SetDefault sets a field that has no value.
func SetDefault[T comparable](field *T, value T) {
	var zero T
	if *field == zero {
		*field = value
	}
}

// A Session is one client connection. Any goroutine may call the methods for the node; those for
// the protocol belong to the goroutine that serves the client.
type Session struct {
	Config
	// Messages, if not nil, counts messages in place of Tally. So a protocol can tell its clients from
	// others. Consumers and publishers are in both. The protocol sets it before Enter.
	Messages *Tally

	Socket      *Socket
	Permissions Permissions
	Version     string // of Protocol, if the client chooses it: set before Enter
	// Successor is set if the connection continues the last one with the same client name: its
	// commands must not overtake those of that connection. The protocol sets it before Enter.
	Successor bool

	base     status.Connection // what never changes of Info
	inbox    inbox
	place    atomic.Pointer[place]
	channels channels
	memory   memory
	account  account
	counter  counter
	answer   func(*Direct, Outcome) // Session.answered
	entered  bool                   // counted in Limits
	serving  atomic.Bool            // the protocol's goroutine answers requests
	done     chan struct{}          // closed by End

	epochsLost atomic.Int32 // notices of lost epochs that the protocol has not handled
}

// New returns the session of an accepted connection. A protocol's package serves it, and calls End.
func New(cfg Config) *Session {
	cfg = cfg.withDefaults()
	s := &Session{
		Config: cfg, Socket: newSocket(cfg.Conn), base: baseInfo(cfg, time.Now()),
		inbox: newInbox(), done: make(chan struct{}), memory: memory{abort: make(chan struct{})},
	}
	s.Logger = cfg.Logger.With("connection", s.base.Name)
	s.answer, s.Socket.internal = s.answered, cfg.Internal
	return s
}

// End closes the session: the connection is closed, and its commands are proposed.
func (s *Session) End() {
	s.serving.Store(false)
	s.leave()
	s.inbox.close()
	s.releaseMemory()
	s.Proposer.Send()
	close(s.done)
	if s.Ended != nil {
		s.Ended()
	}
}

// Done is closed by End.
func (s *Session) Done() <-chan struct{} { return s.done }

// Name is the name of the connection: "peer:port -> host:port".
func (s *Session) Name() string { return s.base.Name }

// Close asks the protocol to close the connection with one of AMQP's reply codes and a text. It
// returns at once.
func (s *Session) Close(code uint16, text string) {
	s.inbox.ask(func(r *Requests) { r.Close = &command.Error{Code: code, Text: text} })
}

// ShutDown is Close for a node that stops serving clients: they should go to another one.
func (s *Session) ShutDown(code uint16, text string) {
	s.inbox.ask(func(r *Requests) { r.Close, r.ShutDown = &command.Error{Code: code, Text: text}, true })
}

// AccessChanged says that users or permissions have changed. It ends the connection if its user is
// deleted, and consumers that are no longer permitted. Later commands see the change by
// Access.Version.
func (s *Session) AccessChanged() {
	s.inbox.ask(func(r *Requests) { r.CheckUser = true })
}

// Blocked stops the client from publishing until Unblocked: its next publish is not read, and
// neither is what follows it (https://www.rabbitmq.com/docs/connection-blocked).
func (s *Session) Blocked(reason string) {
	s.inbox.ask(func(r *Requests) { r.Blocked = &reason })
}

// Unblocked lets the client publish again.
func (s *Session) Unblocked() {
	s.inbox.ask(func(r *Requests) { r.Blocked = new(string) })
}

// Count asks the connection to make itself and its channels known to the machine, because a limit
// applies to them now (see command.ConnectionOpen).
func (s *Session) Count() { s.inbox.ask(func(r *Requests) { r.Count = true }) }

// Wake makes the protocol look into the inbox, after Config.Behind or Config.Full has changed.
func (s *Session) Wake() { s.inbox.signal() }
