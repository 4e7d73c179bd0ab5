// Package listen opens the node's ports for clients. A Listener can refuse clients for a while and
// keep its port. A Gate limits the connections that have not logged in, on all ports together.
// Proxied reads the addresses of clients behind a load balancer.
package listen

import (
	"io"
	"net"
	"sync"
)

// A Listener refuses connections while it is paused, so that clients try another node at once. It
// keeps its port, and Accept waits.
type Listener struct {
	addr net.Addr // as bound first, also when the configured port is 0

	mu      sync.Mutex
	inner   net.Listener  // nil while paused
	port    io.Closer     // keeps the port while paused; nil where the system cannot
	changed chan struct{} // closed when inner changes
	closed  bool
}

// New returns a paused listener. A port that is in use is an error now, not later.
func New(addr string) (*Listener, error) {
	inner, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	l := &Listener{addr: inner.Addr(), inner: inner, changed: make(chan struct{})}
	return l, l.Pause()
}

// Addr implements net.Listener.
func (l *Listener) Addr() net.Addr { return l.addr }

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	for {
		l.mu.Lock()
		inner, changed, closed := l.inner, l.changed, l.closed
		l.mu.Unlock()
		if closed {
			return nil, net.ErrClosed
		}
		if inner == nil {
			<-changed
			continue
		}
		conn, err := inner.Accept()
		if err != nil && l.replaced(inner) {
			continue
		}
		return conn, err
	}
}

func (l *Listener) replaced(inner net.Listener) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inner != inner
}

// Pause refuses new connections.
func (l *Listener) Pause() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inner == nil || l.closed {
		return nil
	}
	err := l.replace(nil)
	l.port = reservePort(l.addr)
	return err
}

// Resume accepts connections again. It fails if another process listens on the port.
func (l *Listener) Resume() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.inner != nil || l.closed {
		return nil
	}
	l.release()
	inner, err := net.Listen(l.addr.Network(), l.addr.String())
	if err != nil {
		l.port = reservePort(l.addr)
		return err
	}
	return l.replace(inner)
}

// Close implements net.Listener: Accept returns for good.
func (l *Listener) Close() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	l.release()
	return l.replace(nil)
}

func (l *Listener) replace(inner net.Listener) (err error) {
	if l.inner != nil {
		err = l.inner.Close()
	}
	l.inner = inner
	close(l.changed)
	l.changed = make(chan struct{})
	return err
}

func (l *Listener) release() {
	if l.port != nil {
		l.port.Close()
		l.port = nil
	}
}
