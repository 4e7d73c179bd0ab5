package mux

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"time"
)

// maxGreeting bounds how many connections may be greeting, and maxGreetingFrom how many of one
// host. If there are more, the oldest is closed. Nodes greet fast, so strangers that say nothing
// cannot lock them out.
const (
	maxGreeting     = 256
	maxGreetingFrom = 32
)

// Config of a Mux.
type Config struct {
	// Welcome answers a Hello. A Refusal closes the connection. Many goroutines call it.
	Welcome func(Hello) Welcome
	// Handle has a handler for each kind of connection. It runs on a goroutine of its own. Other
	// kinds are refused.
	Handle map[Kind]func(net.Conn, Hello)
	// A caller must prove one of the Secrets. Without any, every caller is accepted.
	Secrets Secrets
	// Timeout bounds the greeting.
	Timeout time.Duration
	Logger  *slog.Logger
	// Name returns the name of a node for the log. May be nil.
	Name func(id string) string
}

// Mux accepts the connections of a listener and passes each to the handler of its kind.
type Mux struct {
	cfg      Config
	listener net.Listener
	wg       sync.WaitGroup

	mu       sync.Mutex
	logged   map[string]time.Time // see limited
	closed   bool
	conns    map[net.Conn]struct{}
	greeting []*tracked // the oldest first
}

// New serves the listener until Close. The Mux owns the listener.
func New(l net.Listener, cfg Config) *Mux {
	m := &Mux{cfg: cfg, listener: l, conns: make(map[net.Conn]struct{}), logged: make(map[string]time.Time)}
	m.wg.Add(1)
	go m.accept()
	return m
}

// Addr is the listener's address.
func (m *Mux) Addr() net.Addr { return m.listener.Addr() }

// Close closes the listener and all accepted connections, and waits until their handlers have
// returned.
func (m *Mux) Close() error {
	m.mu.Lock()
	m.closed = true
	open := make([]net.Conn, 0, len(m.conns))
	for c := range m.conns {
		open = append(open, c)
	}
	m.mu.Unlock()
	err := m.listener.Close()
	for _, c := range open {
		_ = c.Close() // the other side learns nothing from an error
	}
	m.wg.Wait()
	return err
}

func (m *Mux) accept() {
	defer m.wg.Done()
	pause := time.Millisecond
	for {
		conn, err := m.listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			// Most likely there are no file descriptors left. Other connections may free some.
			if m.isClosed() {
				return
			}
			m.cfg.Logger.Error("cannot accept a connection", "error", err)
			time.Sleep(pause)
			pause = min(2*pause, time.Second)
			continue
		}
		pause = time.Millisecond
		c := &tracked{Conn: conn, m: m, host: host(conn)}
		oldest, ok := m.track(c)
		if !ok {
			_ = conn.Close()
			return
		}
		if oldest != nil {
			const crowded = "too many connections in their greeting: closed the oldest"
			m.cfg.Logger.Log(context.Background(), m.limited(slog.LevelWarn, crowded), crowded, "remote", oldest.RemoteAddr())
			_ = oldest.Close() // it has not greeted yet
		}
		go m.serve(c)
	}
}

func (m *Mux) isClosed() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.closed
}

func host(conn net.Conn) string {
	address := conn.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// track registers a new connection. It returns a connection that must be closed in exchange, or
// nil, and false if the Mux is closed.
func (m *Mux) track(c *tracked) (oldest *tracked, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.closed {
		return nil, false
	}
	m.conns[c] = struct{}{}
	m.wg.Add(1)
	oldest = m.makeRoom(c.host)
	m.greeting = append(m.greeting, c)
	return oldest, true
}

// makeRoom selects the oldest greeting connection if there are too many from the same host, or in
// total. The caller holds the lock.
func (m *Mux) makeRoom(host string) *tracked {
	from, first := 0, 0
	for i, c := range m.greeting {
		if c.host == host {
			if from == 0 {
				first = i
			}
			from++
		}
	}
	switch {
	case from >= maxGreetingFrom:
	case len(m.greeting) >= maxGreeting:
		first = 0
	default:
		return nil
	}
	oldest := m.greeting[first]
	m.greeting = slices.Delete(m.greeting, first, first+1)
	return oldest
}

// greeted ends the greeting of a connection, unless it had to make room.
func (m *Mux) greeted(c *tracked) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.greeting = slices.DeleteFunc(m.greeting, func(g *tracked) bool { return g == c })
}

func (m *Mux) serve(conn *tracked) {
	defer m.wg.Done()
	h, err := m.greet(conn)
	m.greeted(conn)
	if err != nil {
		peer := h.Node
		if m.cfg.Name != nil {
			peer = m.cfg.Name(peer)
		}
		m.cfg.Logger.Log(context.Background(), m.level(h.Node, err), "connection refused", "remote", conn.RemoteAddr(), "peer", peer, "kind", h.Kind, "error", err)
		_ = conn.Close()
		return
	}
	m.cfg.Handle[h.Kind](conn, h)
}

// errSelf is routine: the addresses to join may include this node's own.
var errSelf = errors.New("this process has called itself")

// level returns the log level of a refusal. Connections that the Mux closed itself are in the log
// already.
func (m *Mux) level(node string, err error) slog.Level {
	if errors.Is(err, net.ErrClosed) || errors.Is(err, errSelf) || errors.Is(err, io.EOF) { // a port check connects and hangs up
		return slog.LevelDebug
	}
	level := slog.LevelInfo
	if isAboutSecret(err) { // an operator must know
		level = slog.LevelWarn
	}
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		err = op.Err // without the port of the other side, which is always another one
	}
	return m.limited(level, node+": "+err.Error())
}

const (
	// logEvery is the least time between two equal messages, because a node that is refused tries
	// again and again.
	logEvery = 15 * time.Second
	// mostLogged bounds the different messages in that time: strangers choose their text.
	mostLogged = 100
)

// limited returns the level of a message that may repeat: the given one, or debug if the same text
// was logged a short time ago.
func (m *Mux) limited(level slog.Level, text string) slog.Level {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	maps.DeleteFunc(m.logged, func(_ string, at time.Time) bool { return now.Sub(at) >= logEvery })
	if _, repeated := m.logged[text]; repeated || len(m.logged) >= mostLogged {
		return slog.LevelDebug
	}
	m.logged[text] = now
	return level
}

func (m *Mux) greet(conn net.Conn) (Hello, error) {
	if err := conn.SetDeadline(time.Now().Add(m.cfg.Timeout)); err != nil {
		return Hello{}, err
	}
	rest, err := m.cfg.Secrets.check(conn)
	if err != nil {
		return Hello{}, refuse(conn, err)
	}
	h, err := ReadHello(rest)
	if err != nil {
		return h, err
	}
	w := m.cfg.Welcome(h)
	if w.Refusal == "" && m.cfg.Handle[h.Kind] == nil {
		w.Refusal = fmt.Sprintf("does not serve %s", h.Kind)
	}
	if _, err := conn.Write(AppendWelcome(nil, w)); err != nil {
		return h, fmt.Errorf("welcome: %w", err)
	}
	if w.Refusal != "" && h.Node == w.Node && h.Instance == w.Instance {
		return h, errSelf
	}
	if w.Refusal != "" {
		return h, errors.New(w.Refusal)
	}
	return h, conn.SetDeadline(time.Time{})
}

// tracked is a connection that Close closes.
type tracked struct {
	net.Conn
	m    *Mux
	host string // of the other side
}

func (c *tracked) Close() error {
	c.m.mu.Lock()
	delete(c.m.conns, c)
	c.m.mu.Unlock()
	return c.Conn.Close()
}
