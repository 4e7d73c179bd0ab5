package node

import (
	"context"
	"errors"
	"net"

	rights "warren/fsm/access"
	"warren/fsm/command"
	"warren/node/guard"
	"warren/node/session"
)

// Connect implements leader.Broker. An administrator's shovel has all permissions, which its author
// could grant anyway, and outlives that user. Any other has the permissions that its author has now.
func (b broker) Connect(ctx context.Context, author command.Author, asAuthor bool) (net.Conn, error) {
	n := b.Node
	select {
	case <-n.ready:
	default:
		return nil, errors.New("the node does not serve clients yet")
	}
	ours, theirs := net.Pipe()
	id, protocol := n.nextID.Add(1), n.amqpClients()
	cfg := n.sessionConfig(ctx, &insideConn{theirs, id, n.amqp.Addr(), author.Loopback}, id, protocol)
	cfg.Internal = true
	switch {
	case asAuthor && author.Administrator:
		cfg.Authenticate = func(string, string, net.Addr) error { return nil }
		cfg.Access, cfg.Admit = trust{}, nil
	case asAuthor:
		cfg.Authenticate = func(user, _ string, remote net.Addr) error {
			if user != author.Name {
				return guard.ErrCredentials
			}
			return n.guard.Known(user, remote)
		}
	}
	n.serve(ctx, cfg, protocol)
	return ours, nil
}

// reserveShovel counts a shovel against its vhost's share of the node.
func (n *Node) reserveShovel(vhost string, memory int64, sockets int) (release func(), err error) {
	release, refusal := n.limits.Reserve(vhost, session.Cost{Memory: memory, Sockets: int64(sockets)})
	if refusal != nil {
		return nil, errors.New(refusal.Text)
	}
	return release, nil
}

// insideConn is the node's half of a connection to itself. It has an address that no client has,
// which is a loopback address only if the shovel was set from one.
type insideConn struct {
	net.Conn
	id       uint64
	local    net.Addr
	loopback bool
}

func (c *insideConn) LocalAddr() net.Addr { return c.local }

func (c *insideConn) RemoteAddr() net.Addr {
	if !c.loopback {
		return &net.TCPAddr{IP: net.IPv4zero, Port: int(c.id)}
	}
	return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 0), Port: int(c.id)}
}

// trust allows everything. It is both session.Access and session.Rules.
type trust struct{}

func (trust) Version() uint64                    { return 1 }
func (trust) Rules(_, _, _ string) session.Rules { return trust{} }
func (trust) User() uint64                       { return 1 }
func (trust) Enter() bool                        { return true }
func (trust) Allows(*rights.Need) bool           { return true }
func (trust) Impersonates() bool                 { return true }
func (trust) Memory() int64                      { return 0 }
func (trust) Restricted(string) bool             { return false }
