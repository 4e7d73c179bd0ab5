// Package amqp serves AMQP 0-9-1 clients as RabbitMQ does. It turns their methods into commands for
// the replicated log, and results and deliveries into methods.
//
// It keeps the state of the conversation: channels, delivery tags, publish numbers, open
// transactions. Queues, exchanges and messages belong to the state machine. See DESIGN.md.
package amqp

import (
	"context"
	"time"

	"warren/node/session"
	"warren/node/streams"
)

// Defaults of Settings.
const (
	DefaultFrameMax         = 131072
	DefaultChannelMax       = 2047
	DefaultHeartbeat        = 60 * time.Second
	DefaultHandshakeTimeout = 10 * time.Second
	DefaultCloseTimeout     = 10 * time.Second
	DefaultMaxMessageSize   = 16 << 20
	DefaultMaxInFlight      = 4 << 20
	DefaultMaxTransaction   = 32 << 20
)

// besidesMessage is how many bytes a transaction with one message of the largest size, whose
// properties fill a frame, may hold besides it.
const besidesMessage = 1 << 20

// Settings are those of the protocol. Zero numbers mean the defaults above.
type Settings struct {
	FrameMax    int // bytes of a frame, 4096 or more
	ChannelMax  int // highest number of a channel, 1 to 65535
	ConsumerMax int // consumers of a channel; 0: no limit
	Prefetch    int // of consumers on a channel without basic.qos; 0: no limit

	Heartbeat        time.Duration // proposed by the server, negative: none; the client decides
	HandshakeTimeout time.Duration // from accept to connection.open
	CloseTimeout     time.Duration // how long closing a connection may take

	MaxMessageSize int // bytes of a body
	MaxInFlight    int // bytes published on the connection without an outcome
	MaxTransaction int // bytes held by one transaction; more by default if a single message needs it

	Mechanisms []string // that clients may log in with, by preference; empty: all
	// AnonymousUser and AnonymousPass log in a client that uses ANONYMOUS. Without a user the
	// mechanism is not offered.
	AnonymousUser, AnonymousPass string

	Streams *streams.Streams // nil: no queue is a stream

	Version     string // of the server
	ClusterName func() string
}

func (v Settings) withDefaults() Settings {
	session.SetDefault(&v.FrameMax, DefaultFrameMax)
	session.SetDefault(&v.ChannelMax, DefaultChannelMax)
	session.SetDefault(&v.Heartbeat, DefaultHeartbeat)
	session.SetDefault(&v.HandshakeTimeout, DefaultHandshakeTimeout)
	session.SetDefault(&v.CloseTimeout, DefaultCloseTimeout)
	session.SetDefault(&v.MaxMessageSize, DefaultMaxMessageSize)
	session.SetDefault(&v.MaxInFlight, DefaultMaxInFlight)
	session.SetDefault(&v.MaxTransaction, max(DefaultMaxTransaction, v.MaxMessageSize+v.FrameMax+besidesMessage))
	if len(v.Mechanisms) == 0 {
		v.Mechanisms = []string{"PLAIN", "AMQPLAIN", "ANONYMOUS", "EXTERNAL"}
	}
	if v.ClusterName == nil {
		v.ClusterName = func() string { return "" }
	}
	return v
}

// Protocol is the name of the protocol in the HTTP API.
const Protocol = "AMQP 0-9-1"

// Serve serves a client from the protocol header to the closed socket. It returns nil if either
// side closed the connection in good order, else why it ended. The end of ctx closes the client
// with 320 CONNECTION_FORCED.
func Serve(ctx context.Context, s *session.Session, settings Settings) error {
	defer s.End()
	return newConnection(s, settings.withDefaults()).serve(ctx)
}
