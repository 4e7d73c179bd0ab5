package listen

import (
	"container/list"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"sync/atomic"
	"time"
)

// A Conn is a connection that has passed a Gate. The methods that report its progress do nothing on
// a nil Conn, which stands for a connection without a Gate.
type Conn struct {
	net.Conn
	gate    *Gate
	remote  net.Addr // the client's; a PROXY header changes it and address before Accept returns
	address string
	unread  []byte // read together with that header
	timeout time.Duration
	done    chan struct{} // closed if the connection is closed while it is pending

	unmetered atomic.Bool // the client has logged in, so its bytes do not count
	computing atomic.Bool // it has a value in gate.handshakes

	// These belong to the Gate's lock.
	group    *group // nil when the connection is no longer pending
	place    *list.Element
	since    time.Time // in its group
	received int64
	timer    *time.Timer
	cancels  []context.CancelFunc
}

// Find returns the Conn that is conn, or below it as a socket is below a tls.Conn. It returns nil if
// there is none.
func Find(conn net.Conn) *Conn {
	for {
		switch c := conn.(type) {
		case *Conn:
			return c
		case interface{ NetConn() net.Conn }:
			conn = c.NetConn()
		default:
			return nil
		}
	}
}

// Unwrap returns the system's connection. A caller may write to it, but must read from c.
func (c *Conn) Unwrap() net.Conn { return c.Conn }

// RemoteAddr implements net.Conn.
func (c *Conn) RemoteAddr() net.Addr { return c.remote }

func (c *Conn) cost() int64 { return connCost + c.received*byteCost }

// OnDrop has cancel called if the connection is closed while it is pending, so that work for its
// login ends.
func (c *Conn) OnDrop(cancel context.CancelFunc) {
	if c == nil {
		return
	}
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	select {
	case <-c.done:
		cancel()
	default:
		c.cancels = append(c.cancels, cancel)
	}
}

// Admit ends the Gate's limits: the client has logged in, and other limits count its connection.
func (c *Conn) Admit() {
	c.whilePending(func(g *Gate) {
		c.loggedIn()
		c.cancels = nil
		g.remove(c)
	})
}

// BeginRequest lifts the limits on time and bytes until EndRequest, because a user has logged in for
// one HTTP request. The connection stays pending, and competes with the user's other requests.
func (c *Conn) BeginRequest(user string) {
	c.whilePending(func(g *Gate) {
		c.loggedIn()
		g.remove(c)
		g.add(c, groupKey{user, serving})
	})
}

// EndRequest treats an idle HTTP connection like a new one.
func (c *Conn) EndRequest() {
	c.whilePending(func(g *Gate) {
		g.remove(c)
		c.received = 0
		c.unmetered.Store(false)
		c.timer.Reset(c.timeout)
		g.add(c, groupKey{c.address, silent})
	})
}

func (c *Conn) loggedIn() {
	c.unmetered.Store(true)
	c.timer.Stop()
	c.gate.debt = max(c.gate.debt-1, 0)
}

// whilePending calls f under the Gate's lock if the connection is pending, and reports whether it
// is.
func (c *Conn) whilePending(f func(*Gate)) bool {
	if c == nil {
		return false
	}
	c.gate.mu.Lock()
	defer c.gate.mu.Unlock()
	if c.group == nil {
		return false
	}
	f(c.gate)
	return true
}

// Read implements net.Conn.
func (c *Conn) Read(p []byte) (n int, err error) {
	if len(c.unread) == 0 {
		n, err = c.Conn.Read(p)
	} else if n = copy(p, c.unread); n < len(c.unread) {
		c.unread = c.unread[n:]
	} else {
		c.unread = nil // frees the buffer
	}
	if n == 0 || c.unmetered.Load() {
		return n, err
	}
	var total int64
	c.whilePending(func(g *Gate) { total = c.count(int64(n)) })
	if total > MaxBytes {
		c.drop(TooLarge)
		return 0, net.ErrClosed
	}
	if total == int64(n) && isProxyHeader(p[:n]) { // the protocol's own error would not name the cause
		c.drop(UntrustedProxy)
		return 0, net.ErrClosed
	}
	c.gate.evictExcess()
	return n, err
}

// count adds received bytes and returns their total. The caller holds the lock.
func (c *Conn) count(n int64) int64 {
	g, key := c.gate, c.group.key
	next := talking
	if c.received+n > largeBytes {
		next = large
	}
	if next > key.stage {
		g.remove(c)
		g.add(c, groupKey{key.source, next})
	}
	c.received += n
	c.group.cost += n * byteCost
	g.cost += n * byteCost
	return c.received
}

// Write implements net.Conn.
func (c *Conn) Write(p []byte) (int, error) {
	c.endComputing()
	return c.Conn.Write(p)
}

// CloseWrite shuts down the sending side.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close implements net.Conn.
func (c *Conn) Close() error {
	c.endComputing()
	c.whilePending(c.leave)
	return c.Conn.Close()
}

// leave removes a pending connection that is about to be closed. The caller holds the lock.
func (c *Conn) leave(g *Gate) {
	g.remove(c)
	c.timer.Stop()
	close(c.done)
	for _, cancel := range c.cancels {
		cancel()
	}
}

// drop closes the connection if it is still pending.
func (c *Conn) drop(why Reason) {
	dropped := c.whilePending(func(g *Gate) {
		c.leave(g)
		g.closed[why]++
		if why == Evicted {
			g.debt = min(g.debt+1, 2*floodEvictions)
		}
	})
	if dropped {
		_ = c.Conn.Close() // its reader gets the error
		c.gate.cfg.Closed(c.RemoteAddr(), why)
	}
}

// LimitHandshakes returns a TLS configuration whose handshakes use at most half of the processors,
// if their connections have passed a Gate. cfg must have GetConfigForClient, which must return one
// certificate.
func LimitHandshakes(cfg *tls.Config) *tls.Config {
	limited := cfg.Clone()
	limited.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c := Find(hello.Conn)
		current, err := cfg.GetConfigForClient(hello)
		if err != nil || c == nil {
			return current, err
		}
		// The signature waits again, because a HelloRetryRequest ends the first turn.
		cert := &current.Certificates[0]
		current = current.Clone()
		current.Certificates = nil
		current.GetCertificate = func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return cert, c.beginComputing() }
		return current, c.beginComputing()
	}
	return limited
}

// beginComputing waits for a turn to compute, which lasts until the next Write or Close. The
// connection's grace begins again, so that the work is not wasted.
func (c *Conn) beginComputing() error {
	if c.computing.Load() {
		return nil
	}
	select {
	case c.gate.handshakes <- struct{}{}:
	case <-c.done:
		return net.ErrClosed
	}
	c.computing.Store(true)
	pending := c.whilePending(func(g *Gate) {
		key := c.group.key
		g.remove(c)
		g.add(c, key)
	})
	if !pending {
		c.endComputing()
		return net.ErrClosed
	}
	return nil
}

func (c *Conn) endComputing() {
	if c.computing.Load() && c.computing.Swap(false) {
		<-c.gate.handshakes
	}
}
