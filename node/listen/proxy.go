package listen

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"
)

// maxProxyHeader limits a PROXY header, in bytes. Version 2 allows extensions of up to 64 KiB, but
// balancers send about a hundred bytes.
const maxProxyHeader = 4 << 10

// Proxied returns a listener that reads a PROXY header, version 1 or 2, from peers in the trusted
// networks (https://www.haproxy.org/download/3.0/doc/proxy-protocol.txt). gated must come from
// Gate.Listener. A trusted peer has as long as timeout returns to send its header. It may omit the
// header, as health checks do, and then counts as a direct client.
//
// Accept returns a connection once its address is known. Until then it counts for the peer.
func Proxied(gated net.Listener, trusted []netip.Prefix, timeout func() time.Duration) net.Listener {
	l := &proxiedListener{Listener: gated, trusted: trusted, timeout: timeout, ready: make(chan accepted)}
	l.open, l.close = context.WithCancel(context.Background())
	return l
}

type proxiedListener struct {
	net.Listener
	trusted []netip.Prefix
	timeout func() time.Duration

	start sync.Once
	ready chan accepted
	open  context.Context
	close context.CancelFunc
}

type accepted struct {
	conn net.Conn
	err  error
}

func (l *proxiedListener) Accept() (net.Conn, error) {
	l.start.Do(func() { go l.acceptLoop() })
	select {
	case a := <-l.ready:
		return a.conn, a.err
	case <-l.open.Done():
		return nil, net.ErrClosed
	}
}

func (l *proxiedListener) Close() error {
	l.close()
	return l.Listener.Close()
}

// acceptLoop reads each header on a goroutine, so a slow peer delays no other. The Gate bounds
// these goroutines.
func (l *proxiedListener) acceptLoop() {
	for l.open.Err() == nil {
		conn, err := l.Listener.Accept()
		if err != nil || !l.trusts(conn.RemoteAddr()) {
			l.deliver(conn, err) // the caller of Accept backs off after an error
			continue
		}
		go func() {
			if l.identify(conn.(*Conn)) {
				l.deliver(conn, nil)
			}
		}()
	}
}

func (l *proxiedListener) deliver(conn net.Conn, err error) {
	select {
	case l.ready <- accepted{conn, err}:
	case <-l.open.Done():
		if conn != nil {
			_ = conn.Close() // it was never served
		}
	}
}

func (l *proxiedListener) trusts(peer net.Addr) bool {
	addr := addrPortOf(peer).Addr().WithZone("")
	return slices.ContainsFunc(l.trusted, func(network netip.Prefix) bool { return network.Contains(addr) })
}

// identify gives a connection the address from its header, and reports whether it is still open.
func (l *proxiedListener) identify(c *Conn) bool {
	defer time.AfterFunc(l.timeout(), func() { c.drop(TimedOut) }).Stop()
	defer context.AfterFunc(l.open, func() { _ = c.Close() })()
	client, unread, err := readProxyHeader(c.Conn, c.Conn.RemoteAddr())
	switch {
	case errors.Is(err, errSilent):
		_ = c.Close() // a check of the port
	case err != nil:
		c.drop(BadProxyHeader)
	}
	return c.whilePending(func(g *Gate) {
		g.remove(c)
		c.remote, c.address, c.unread = client, sourceOf(client), unread
		g.add(c, groupKey{c.address, silent})
	})
}

var errSilent = errors.New("the peer has sent nothing")

// readProxyHeader returns the client's address, which is peer if there is no header, and the bytes
// that it has read beyond the header.
func readProxyHeader(from io.Reader, peer net.Addr) (client net.Addr, unread []byte, err error) {
	r := bufio.NewReaderSize(io.LimitReader(from, maxProxyHeader), maxProxyHeader)
	if _, err := r.Peek(1); err != nil {
		return nil, nil, errSilent
	}
	switch header, err := proxyproto.Read(r); {
	case errors.Is(err, proxyproto.ErrNoProxyProtocol):
		client = peer
	case err != nil:
		return nil, nil, err
	default:
		client = proxiedClient(header, peer)
	}
	unread, _ = r.Peek(r.Buffered()) // cannot fail for buffered bytes
	return client, bytes.Clone(unread), nil
}

// proxiedClient returns the address for a header. It is never a loopback address, so no code that
// sees it can take a proxied client for a local one. If the header has no usable address, as in a
// health check, it returns the balancer's. A balancer on this machine becomes 0.0.0.0.
func proxiedClient(header *proxyproto.Header, peer net.Addr) net.Addr {
	client := addrPortOf(peer)
	if source, _, ok := header.TCPAddrs(); ok && header.Command.IsProxy() {
		if claimed := addrPortOf(source); claimed.IsValid() && !claimed.Addr().IsLoopback() {
			client = claimed
		}
	}
	if client.Addr().IsLoopback() {
		client = netip.AddrPortFrom(netip.IPv4Unspecified(), client.Port())
	}
	return net.TCPAddrFromAddrPort(client)
}

// addrPortOf returns the zero value for an address that is not IP.
func addrPortOf(a net.Addr) netip.AddrPort {
	ap, _ := netip.ParseAddrPort(a.String())
	return netip.AddrPortFrom(ap.Addr().Unmap(), ap.Port())
}

// isProxyHeader reports whether the first bytes of a connection begin a PROXY header.
func isProxyHeader(first []byte) bool {
	return bytes.HasPrefix(first, []byte("PROXY ")) || bytes.HasPrefix(first, proxyproto.SIGV2)
}
