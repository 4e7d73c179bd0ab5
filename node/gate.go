package node

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"time"

	"warren/node/listen"
)

const (
	// pendingPart is the divisor of the memory watermark that gives the memory of connections that
	// have not logged in. They get at least minPendingMemory.
	pendingPart      = 8
	minPendingMemory = 32 << 20
	// loginSlack is the time for a WebSocket's upgrade and for a refusal, besides the handshake.
	loginSlack = 15 * time.Second
	// httpIdle is how long an HTTP connection may be idle, or take for a request without a login.
	httpIdle = 2 * time.Minute
)

// newGate returns the limits on connections that have not logged in. Every port for clients passes
// it: see listenClients and listenHTTP.
func (n *Node) newGate() *listen.Gate {
	return listen.NewGate(listen.GateConfig{
		Limits: func() (int, int64) {
			pending, _ := n.descriptors()
			return pending, max(n.limits.Memory()/pendingPart, minPendingMemory)
		},
		Closed: func(remote net.Addr, why listen.Reason) {
			switch why {
			case listen.TimedOut: // idle HTTP connections are normal
			case listen.BadProxyHeader, listen.UntrustedProxy:
				n.log.Warn("PROXY header refused; see --proxy-protocol, --proxy-trusted and docs/balancers.md", "remote", remote, "reason", why)
			default:
				n.log.Warn("connection closed before its login; see docs/limits.md", "remote", remote, "reason", why)
			}
		},
	})
}

// descriptors returns how many descriptors clients may use before and after their login.
func (n *Node) descriptors() (pending, admitted int) {
	files := 0
	select {
	case <-n.wired:
		files = n.disk.OpenFiles()
	default:
	}
	return listen.Descriptors(files)
}

// loginTimeout backs up the timeouts of the protocols, which tell the client why they close.
func (n *Node) loginTimeout() time.Duration { return 2*n.handshakeTimeout() + loginSlack }

// gated puts a port behind the gate. If Config.ProxyProtocol names its protocol, it accepts PROXY
// headers.
func (n *Node) gated(protocol string, l net.Listener, timeout func() time.Duration) net.Listener {
	l = n.gate.Listener(l, timeout)
	if slices.Contains(n.cfg.ProxyProtocol, protocol) {
		l = listen.Proxied(l, n.cfg.ProxyTrusted, n.handshakeTimeout)
	}
	return l
}

// listenHTTP opens a port for HTTP.
func (n *Node) listenHTTP(protocol, addr string) (net.Listener, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return n.gated(protocol, l, func() time.Duration { return max(httpIdle, n.loginTimeout()) }), nil
}

// serverTLS returns the configuration of a port for clients. With askCert, it asks for their
// certificates.
func (n *Node) serverTLS(askCert bool) *tls.Config {
	return listen.LimitHandshakes(n.certs.Server(askCert))
}

// connKey is the key of a request's *listen.Conn in its context.
type connKey struct{}

// httpConnContext implements http.Server.ConnContext.
func httpConnContext(ctx context.Context, conn net.Conn) context.Context {
	gated := listen.Find(conn)
	if gated == nil {
		return ctx
	}
	ctx, cancel := context.WithCancel(ctx)
	gated.OnDrop(cancel)
	return context.WithValue(ctx, connKey{}, gated)
}

// httpConnState implements http.Server.ConnState.
func httpConnState(conn net.Conn, state http.ConnState) {
	if state == http.StateIdle {
		listen.Find(conn).EndRequest()
	}
}

// httpLoggedIn tells the gate that the request of ctx has logged in.
func httpLoggedIn(ctx context.Context, user string) {
	gated, _ := ctx.Value(connKey{}).(*listen.Conn)
	gated.BeginRequest(user)
}
