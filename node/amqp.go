package node

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"warren/fsm/command"
	"warren/node/amqp"
	"warren/node/guard"
	"warren/node/listen"
	"warren/node/session"
)

// serveWhenOpened waits for the first epoch and then listens for AMQP clients. Until then the
// system refuses them, so that they try another node.
func (n *Node) serveWhenOpened(ctx context.Context) {
	select {
	case <-ctx.Done():
		return
	case <-n.proposer.Opened():
	}
	n.awaitFounders(ctx)
	n.seed(ctx)
	n.setClusterDefaults(ctx) // for the queues of the definitions
	if err := n.loadDefinitions(ctx); err != nil {
		n.end(err)
		return
	}
	n.makeFirstUser(ctx)
	n.setClusterDefaults(ctx) // again, because settings take precedence over the definitions
	n.spawn(func() { n.nameCluster(ctx) })
	n.mu.Lock()
	n.serving = true
	n.mu.Unlock()
	for _, p := range n.clientPorts {
		n.spawn(func() { n.accept(ctx, p) })
	}
	n.keepListening(ctx)
}

// A clientProtocol is what the clients of a port speak.
type clientProtocol struct {
	name  string // in the HTTP API
	login string // in events and counts of logins
	// memory is that of an idle connection, in bytes.
	memory int64
	// serve begins to serve a client, and returns at once. It calls Session.End at the end.
	serve func(context.Context, *session.Session)
}

// amqpClients is AMQP 0-9-1.
func (n *Node) amqpClients() clientProtocol {
	return clientProtocol{amqp.Protocol, "amqp091", session.DefaultIdleMemory, func(ctx context.Context, s *session.Session) {
		go func() {
			if err := amqp.Serve(ctx, s, n.amqpSettings()); err != nil {
				n.log.Debug("connection ended", "connection", s.ID, "err", err)
			}
		}()
	}}
}

// A clientPort is a listener for clients. With TLS, its connections make their handshake
// themselves.
type clientPort struct {
	net.Listener
	name     string // RabbitMQ's, in the list of listeners
	protocol clientProtocol
}

// accept serves one listener until it is closed.
func (n *Node) accept(ctx context.Context, l clientPort) {
	pause := 5 * time.Millisecond
	for {
		conn, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// The system is probably out of descriptors or memory, which passes.
			n.log.Error("accept", "err", err, "retry_in", pause)
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
			pause = min(2*pause, time.Second)
			continue
		}
		pause = 5 * time.Millisecond
		n.serveClient(ctx, conn, l.protocol)
	}
}

// serveClient serves an accepted connection. If the gate drops it, its login is cancelled.
func (n *Node) serveClient(ctx context.Context, conn net.Conn, p clientProtocol) {
	ctx, cancel := context.WithCancel(ctx)
	gated := listen.Find(conn)
	gated.OnDrop(cancel)
	cfg := n.sessionConfig(ctx, conn, n.nextID.Add(1), p)
	cfg.Entered, cfg.Ended = gated.Admit, cancel
	n.serve(ctx, cfg, p)
}

// sessionConfig returns what the node gives to a client's session.
func (n *Node) sessionConfig(ctx context.Context, conn net.Conn, id uint64, p clientProtocol) session.Config {
	lane := n.proposer.Lane(command.Origin{Lane: id})
	return session.Config{
		Conn:         conn,
		ID:           id,
		Protocol:     p.name,
		IdleMemory:   p.memory,
		Node:         n.cfg.NodeName,
		NodeID:       n.id,
		Logger:       n.log,
		Proposer:     lane,
		Directs:      n.directs,
		Authenticate: n.login(ctx, p.login),
		External:     n.external(p.login),
		Access:       sessionAccess{n.guard},
		HasVHost:     n.hasVHost,
		ClusterTime:  n.clock.Now,
		Admit: func(ctx context.Context, vhost, user string) (bool, error) {
			return n.admit(ctx, lane, id, vhost, user)
		},
		Limits:    &n.limits,
		Behind:    &n.behind.pauses,
		Tally:     &n.tally,
		OnConfirm: n.latencies.Confirm.Took,
		OnEvent:   n.emitter.Event,
		Full:      n.usage.fullReason,
		Listened:  n.listened,
		Reserved:  n.cfg.MQTT.Reserved,
		Taps:      n.emitter.Taps(),
	}
}

func (n *Node) amqpSettings() amqp.Settings {
	tuned := n.tuned.Load()
	return amqp.Settings{
		FrameMax:         tuned.FrameMax,
		ChannelMax:       tuned.ChannelMax,
		ConsumerMax:      tuned.ConsumerMax,
		Heartbeat:        tuned.Heartbeat,
		HandshakeTimeout: tuned.HandshakeTimeout,
		MaxMessageSize:   n.cfg.MaxMessageSize,
		Prefetch:         n.cfg.DefaultPrefetch,
		Mechanisms:       n.cfg.AuthMechanisms,
		AnonymousUser:    n.cfg.AnonymousUser,
		AnonymousPass:    n.cfg.AnonymousPass,
		Version:          n.cfg.Version,
		ClusterName:      n.clusterName,
		Streams:          n.streams,
	}
}

// serve runs one connection. A connection that is accepted while the node closes ends at once.
func (n *Node) serve(ctx context.Context, cfg session.Config, p clientProtocol) {
	var s *session.Session
	id, ended := cfg.ID, cfg.Ended
	cfg.Ended = func() {
		if ended != nil {
			ended()
		}
		n.left(id, s)
		n.clients.Done()
	}
	s = session.New(cfg)
	n.sessions.Add(id, s)
	n.mu.Lock()
	if n.closing || n.service == drained || n.Diverged() { // Close may be waiting for the clients that there are
		n.mu.Unlock()
		n.sessions.Remove(id)
		cfg.Conn.Close()
		return
	}
	if reason := blockedReason(n.stalled, n.low); reason != "" {
		s.Blocked(reason)
	}
	n.clients.Add(1)
	n.mu.Unlock()
	p.serve(ctx, s)
}

// left removes a closed connection.
func (n *Node) left(id uint64, s *session.Session) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, sum := range s.Traffic() {
		n.traffic[i] += sum
	}
	n.sessions.Remove(id)
}

// login checks the passwords of clients. A login that takes longer than a handshake may is refused.
func (n *Node) login(ctx context.Context, protocol string) func(user, password string, remote net.Addr) error {
	return func(user, password string, remote net.Addr) error {
		ctx, cancel := context.WithTimeout(ctx, n.handshakeTimeout())
		defer cancel()
		n.linearizeLogin(ctx)
		err := n.guard.Login(ctx, user, password, remote)
		n.noteLogin(protocol, user, remote, err)
		return err
	}
}

func (n *Node) handshakeTimeout() time.Duration {
	return cmp.Or(n.tuned.Load().HandshakeTimeout, amqp.DefaultHandshakeTimeout)
}

// httpLogin is the protocol of logins to the HTTP API, by RabbitMQ's name.
const httpLogin = "http"

// noteLogin counts a login, unless it could not be checked.
func (n *Node) noteLogin(protocol, user string, remote net.Addr, err error) {
	if errors.Is(err, guard.ErrBusy) {
		return
	}
	if n.listened("") {
		n.emitter.Login(protocol, user, remote, err)
	}
	address := ""
	if remote != nil {
		address, _, _ = net.SplitHostPort(remote.String())
	}
	n.attempts.Note(guard.Source{Protocol: protocol, Address: address, User: user}, err == nil)
}

// sessionAccess is the guard as sessions see it.
type sessionAccess struct{ *guard.Guard }

// Rules returns what a user may do in a vhost.
func (a sessionAccess) Rules(user, vhost, client string) session.Rules {
	return a.Guard.Rules(user, vhost).For(client)
}
