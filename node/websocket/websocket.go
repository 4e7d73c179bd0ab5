// Package websocket accepts WebSockets as connections of clients. A protocol such as MQTT reads and
// writes its bytes as with TCP.
package websocket

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
)

// closePatience bounds the closing handshake with a client that does not answer.
const closePatience = time.Second

// A Handler upgrades requests and gives the connections to Serve.
type Handler struct {
	// Protocols are the names of the protocol, in order of preference. A client must offer one.
	Protocols []string
	// AnyOrigin accepts pages of other hosts. Otherwise browsers connect only from pages of this host.
	AnyOrigin bool
	// Serve takes over the connection. It returns at once.
	Serve func(net.Conn)
}

func (h Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	offered := strings.FieldsFunc(strings.Join(r.Header.Values("Sec-WebSocket-Protocol"), ","), func(c rune) bool { return c == ',' || c == ' ' })
	if r.Header.Get("Upgrade") != "" && !slices.ContainsFunc(offered, func(name string) bool { return slices.Contains(h.Protocols, name) }) {
		http.Error(w, "the client must offer the WebSocket subprotocol "+h.Protocols[0], http.StatusBadRequest)
		return
	}
	hijacker := &hijacker{ResponseWriter: w}
	ws, err := websocket.Accept(hijacker, r, &websocket.AcceptOptions{Subprotocols: h.Protocols, InsecureSkipVerify: h.AnyOrigin})
	if err != nil {
		return // the client has been told
	}
	ws.SetReadLimit(-1) // the protocol limits its packets itself
	c := &conn{Conn: hijacker.conn, ws: ws, remote: hijacker.conn.RemoteAddr()}
	if origin := r.Header.Get("Origin"); origin != "" && !isLocalOrigin(origin) {
		c.remote = foreignPage{c.remote}
	}
	h.Serve(c)
}

// A foreignPage is the address of a browser that runs a page from another host than its own. Such a
// client must not count as local, or any web site could log in as guest on a developer's machine.
type foreignPage struct{ net.Addr }

// ForeignPage marks the address for package guard.
func (foreignPage) ForeignPage() {}

// isLocalOrigin resolves no names, because a site can point its own name at the loopback address.
func isLocalOrigin(origin string) bool {
	u, err := url.Parse(origin)
	return err == nil && (u.Hostname() == "localhost" || net.ParseIP(u.Hostname()).IsLoopback())
}

// A Listener accepts the WebSockets that clients open at a port.
type Listener struct {
	net.Listener // below
	server       *http.Server
	conns        chan net.Conn
	closed       chan struct{}
	close        sync.Once
}

// Listen serves HTTP on a listener: WebSockets at any path, and nothing else. It sets Serve of h
// and Handler of the server.
func Listen(below net.Listener, server *http.Server, h Handler) *Listener {
	l := &Listener{Listener: below, server: server, conns: make(chan net.Conn), closed: make(chan struct{})}
	h.Serve = func(c net.Conn) {
		select {
		case l.conns <- c:
		case <-l.closed:
			_ = c.Close() // there is no session that could report an error
		}
	}
	server.Handler = h
	go func() {
		_ = server.Serve(below) // ends when below is closed, and reports other errors to its log
		l.end()
	}()
	return l
}

func (l *Listener) end() { l.close.Do(func() { close(l.closed) }) }

// Accept implements net.Listener.
func (l *Listener) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. WebSockets that were accepted stay open.
func (l *Listener) Close() error {
	l.end()
	return l.server.Close()
}

// A hijacker remembers the connection below a WebSocket.
type hijacker struct {
	http.ResponseWriter
	conn net.Conn
}

// Hijack implements http.Hijacker.
func (h *hijacker) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	conn, buffers, err := http.NewResponseController(h.ResponseWriter).Hijack()
	h.conn = conn
	return conn, buffers, err
}

// A conn is the stream of bytes in the binary messages of a WebSocket. Addresses and deadlines are
// those of the connection below.
type conn struct {
	net.Conn
	ws      *websocket.Conn
	remote  net.Addr
	message io.Reader // that is being read; nil between messages
}

// RemoteAddr implements net.Conn.
func (c *conn) RemoteAddr() net.Addr { return c.remote }

// NetConn returns the connection below, as tls.Conn does.
func (c *conn) NetConn() net.Conn { return c.Conn }

func (c *conn) Read(p []byte) (int, error) {
	for {
		if c.message == nil {
			kind, message, err := c.ws.Reader(context.Background())
			if status := websocket.CloseStatus(err); status == websocket.StatusNormalClosure || status == websocket.StatusGoingAway {
				return 0, io.EOF
			}
			if err != nil {
				return 0, err
			}
			if kind != websocket.MessageBinary {
				_ = c.ws.Close(websocket.StatusUnsupportedData, "only binary messages are accepted") // the error below tells enough
				return 0, errors.New("the client sent a WebSocket message that is not binary")
			}
			c.message = message
		}
		n, err := c.message.Read(p)
		if errors.Is(err, io.EOF) {
			c.message, err = nil, nil
		}
		if n > 0 || err != nil {
			return n, err
		}
	}
}

// Write sends a message.
func (c *conn) Write(p []byte) (int, error) {
	if err := c.ws.Write(context.Background(), websocket.MessageBinary, p); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close tells the client, and waits a moment for its answer.
func (c *conn) Close() error {
	if err := c.SetDeadline(time.Now().Add(closePatience)); err != nil {
		return err
	}
	return c.ws.Close(websocket.StatusNormalClosure, "")
}
