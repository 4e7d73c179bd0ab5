// Package mqtt serves MQTT clients of versions 3.1, 3.1.1 and 5.0. It turns their packets into
// commands for the replicated log, and results and deliveries into packets. See DESIGN.md.
package mqtt

import (
	"context"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/topology"
	"warren/node/session"
	"warren/protocol/mqtt"
)

// Defaults of Settings.
const (
	DefaultExchange         = "amq.topic"
	DefaultVHost            = "/"
	DefaultHandshakeTimeout = 10 * time.Second
	DefaultMaxMessageSize   = 16 << 20
	DefaultMaxInFlight      = 4 << 20
	DefaultMaxExpiry        = 24 * time.Hour
	DefaultTopicAliasMax    = 16
	DefaultPrefetch         = 1000
)

// Settings are those of the protocol. Zero values mean the defaults above.
type Settings struct {
	Exchange string // topic exchange that connects MQTT with AMQP
	VHost    string // of clients that name none

	HandshakeTimeout time.Duration // from accept to CONNACK
	MaxMessageSize   int           // bytes of a payload
	MaxInFlight      int           // bytes published on a connection without an outcome
	MaxExpiry        time.Duration // how long a session may outlive its connection; below 0: forever
	TopicAliasMax    int           // topic aliases of a client; below 0: none
	Prefetch         int           // messages that a client may have unacknowledged
	KeepAlive        time.Duration // longest keep-alive of a 5.0 client, in whole seconds; 0: no limit
	SysInterval      time.Duration // between updates of the topics below $SYS; 0: the node has none

	// AnonymousUser and AnonymousPass log in a client without a user name. Without a user it is
	// refused.
	AnonymousUser, AnonymousPass string

	State      State
	Statistics *Statistics // may be nil

	// Tallies add up the counts of clients, by their version. They may be missing.
	Tallies map[mqtt.Version]*session.Tally
}

// A State reads what this node knows of the replicated state.
type State interface {
	// Unsettled returns deliveries that the client of a connection has not acknowledged, with
	// ordinals above after.
	Unsettled(of command.Channel, after uint64, most int) ([]command.Effect, error)
	// MayMonitor reports whether a user may see what concerns the whole node.
	MayMonitor(user string) bool
	// MappedVHost returns the vhost that global parameters assign to a client's certificate or else
	// to its port, or "". certified reports whether the client has a certificate with a login name.
	MappedVHost(socket *session.Socket) (vhost string, certified bool)
	// Limits returns the limits in force.
	Limits() limit.Values
	// Connected reports whether a connection has the session of a client.
	Connected(vhost, client string) bool
	// Bindings returns the bindings of a queue.
	Bindings(vhost, queue string) []topology.Binding
	// Retained returns retained messages: see fsm.Machine.Retained.
	Retained(vhost string, q *fsm.RetainedQuery) (all []fsm.RetainedMessage, next string, more bool, err error)
	// Retains reports whether a topic's message is still the one with a sequence.
	Retains(vhost, topic string, sequence uint64) bool
}

func (v Settings) withDefaults() Settings {
	session.SetDefault(&v.Exchange, DefaultExchange)
	session.SetDefault(&v.VHost, DefaultVHost)
	session.SetDefault(&v.HandshakeTimeout, DefaultHandshakeTimeout)
	session.SetDefault(&v.MaxMessageSize, DefaultMaxMessageSize)
	session.SetDefault(&v.MaxInFlight, DefaultMaxInFlight)
	session.SetDefault(&v.MaxExpiry, DefaultMaxExpiry)
	session.SetDefault(&v.TopicAliasMax, DefaultTopicAliasMax)
	session.SetDefault(&v.Prefetch, DefaultPrefetch)
	v.TopicAliasMax = max(v.TopicAliasMax, 0)
	return v
}

// Names of the protocol in the HTTP API, before the version.
const (
	Protocol    = "MQTT"
	WebProtocol = "Web MQTT" // over WebSockets
)

// IdleMemory is the memory of an idle connection, in bytes.
const IdleMemory = 12 << 10

// Subprotocols are the names of MQTT in WebSockets. The second one is that of MQTT 3.1.
var Subprotocols = []string{"mqtt", "mqttv3.1"}

// Serve begins to serve a client, from its CONNECT packet to the closed socket, and returns at
// once. Then it calls s.End. The end of ctx closes the connection.
func Serve(ctx context.Context, s *session.Session, settings Settings) {
	c := newConnection(s, settings.withDefaults())
	c.stopWatch = context.AfterFunc(ctx, c.shutdown)
	go c.begin(ctx)
}
