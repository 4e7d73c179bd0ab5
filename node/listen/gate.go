package listen

import (
	"container/list"
	"net"
	"net/netip"
	"runtime"
	"sync"
	"time"
)

const (
	// connCost is the memory of a pending connection that has sent nothing, in bytes.
	connCost = 32 << 10
	// byteCost is the memory for each byte that it has sent. Parsed HTTP headers need the most.
	byteCost = 16
	// largeBytes is more than an ordinary client sends before its login, with TLS.
	largeBytes = 8 << 10
	// MaxBytes is how many bytes a client may send before its login.
	MaxBytes = 1 << 20

	// smallPart is the divisor of the total cost up to which groups count as equal. So a flood from
	// many addresses does not single out an honest address with a few connections.
	smallPart = 16
	// floodEvictions is by how many evictions must outnumber logins to count as a flood.
	floodEvictions = 64
	// floodConns scales the grace during a flood: it shrinks by the ratio of pending connections to
	// this number. So a backlog of 4,096 connections drains in a second, however few may be pending.
	floodConns = 8192
)

// A stage is how far a pending connection has come.
type stage uint8

const (
	silent  stage = iota // has sent nothing, or is idle between HTTP requests
	talking              // has sent something
	large                // has sent more than largeBytes
	serving              // an HTTP request that has logged in
)

// grace is how long a connection is safe from eviction by new ones, after it enters a stage.
var grace = [...]time.Duration{silent: time.Second, talking: 2 * time.Second, large: time.Second, serving: 20 * time.Second}

// A Reason is why a Gate closed a connection.
type Reason string

// The reasons, which are also labels of metrics.
const (
	Evicted  Reason = "evicted"
	TimedOut Reason = "timeout"
	TooLarge Reason = "too_large"

	BadProxyHeader Reason = "bad_proxy_header"
	UntrustedProxy Reason = "untrusted_proxy" // a PROXY header that the port does not accept from this peer
)

// GateConfig is what NewGate needs. The Gate calls its functions from any goroutine.
type GateConfig struct {
	// Limits returns how many connections may be pending, and their memory in bytes.
	Limits func() (conns int, memory int64)
	// Closed is told of each connection that the Gate closes.
	Closed func(remote net.Addr, why Reason)
}

// A Gate limits the pending connections of all its listeners in number, memory and time. A
// connection is pending until its client has logged in.
//
// When the Gate is full, new connections wait in the system's backlog, so a storm of honest clients
// loses none. If no room frees up, the Gate evicts. It groups connections by address and stage, and
// evicts the oldest one of the costliest group once its grace is over. So a flood evicts itself, and
// an honest client at the flood's address has at least the grace for each stage.
type Gate struct {
	cfg        GateConfig
	turn       chan struct{} // held by the listener that waits for room; waiters are served in order
	freed      chan struct{} // capacity 1: a connection is no longer pending, or has changed its group
	handshakes chan struct{} // has a value for each TLS handshake that computes

	mu     sync.Mutex
	groups map[groupKey]*group
	conns  int
	cost   int64
	budget int64 // of cost, at the last accept
	debt   int   // recent evictions minus logins
	closed map[Reason]uint64
}

type groupKey struct {
	source string // an address, or the user of a request in stage serving
	stage  stage
}

// A group is never empty.
type group struct {
	key   groupKey
	conns list.List // of *Conn, oldest first
	cost  int64
}

func (g *group) oldest() *Conn { return g.conns.Front().Value.(*Conn) }

// NewGate returns a Gate without listeners.
func NewGate(cfg GateConfig) *Gate {
	return &Gate{
		cfg: cfg, turn: make(chan struct{}, 1), freed: make(chan struct{}, 1),
		handshakes: make(chan struct{}, max(1, runtime.GOMAXPROCS(0)/2)),
		groups:     make(map[groupKey]*group),
		closed:     make(map[Reason]uint64),
	}
}

// Pending returns the number of pending connections.
func (g *Gate) Pending() int {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.conns
}

// Closed returns how many connections the Gate has closed for a reason.
func (g *Gate) Closed(why Reason) uint64 {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.closed[why]
}

// Listener returns a listener whose connections pass the Gate. Each is a *Conn, and has as long as
// timeout returns to log in.
func (g *Gate) Listener(l net.Listener, timeout func() time.Duration) net.Listener {
	return &gatedListener{Listener: l, gate: g, timeout: timeout, closed: make(chan struct{})}
}

type gatedListener struct {
	net.Listener
	gate    *Gate
	timeout func() time.Duration
	closed  chan struct{}
	once    sync.Once
}

func (l *gatedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &Conn{Conn: conn, gate: l.gate, remote: conn.RemoteAddr(), address: sourceOf(conn.RemoteAddr()), timeout: l.timeout(), done: make(chan struct{})}
	if !l.gate.enter(c, l.closed) {
		_ = conn.Close() // it was never served
		return nil, net.ErrClosed
	}
	return c, nil
}

func (l *gatedListener) Close() error {
	l.once.Do(func() { close(l.closed) })
	return l.Listener.Close()
}

// sourceOf returns an address without its port. Of IPv6 it returns the network, because a host has
// a whole one.
func sourceOf(remote net.Addr) string {
	ap, err := netip.ParseAddrPort(remote.String())
	if err != nil {
		return remote.String()
	}
	addr := ap.Addr().Unmap()
	if network, err := addr.Prefix(64); err == nil { // fails for IPv4
		addr = network.Addr()
	}
	return addr.String()
}

// enter waits for room and makes a connection pending. It returns false if cancel is closed first.
func (g *Gate) enter(c *Conn, cancel <-chan struct{}) bool {
	select {
	case g.turn <- struct{}{}:
		defer func() { <-g.turn }()
	case <-cancel:
		return false
	}
	for {
		victim, wait := g.tryEnter(c)
		switch {
		case victim == nil:
			return true
		case wait <= 0:
			victim.drop(Evicted)
			continue
		}
		select {
		case <-g.freed:
		case <-time.After(wait):
		case <-cancel:
			return false
		}
	}
}

// tryEnter makes a connection pending if there is room. Otherwise it returns the connection to
// evict, and the rest of its grace.
func (g *Gate) tryEnter(c *Conn) (victim *Conn, wait time.Duration) {
	maxConns, budget := g.cfg.Limits()
	g.mu.Lock()
	defer g.mu.Unlock()
	g.budget = budget
	if g.conns > 0 && (g.conns >= maxConns || g.cost+connCost > budget) {
		victim = g.victim()
		return victim, time.Until(g.graceEnd(victim))
	}
	if g.conns < maxConns/2 && g.cost < budget/2 {
		g.debt = 0
	}
	c.timer = time.AfterFunc(c.timeout, func() { c.drop(TimedOut) })
	g.add(c, groupKey{c.address, silent})
	return nil, 0
}

// victim returns the oldest connection of the costliest group. The caller holds the lock, and there
// is a group.
func (g *Gate) victim() *Conn {
	var victim *Conn
	var highest int64
	for _, group := range g.groups {
		c, cost := group.oldest(), max(group.cost, g.cost/smallPart)
		if cost > highest || cost == highest && g.graceEnd(c).Before(g.graceEnd(victim)) {
			victim, highest = c, cost
		}
	}
	return victim
}

func (g *Gate) graceEnd(c *Conn) time.Time {
	d := grace[c.group.key.stage]
	if g.debt > floodEvictions {
		d = d * time.Duration(g.conns) / floodConns
	}
	return c.since.Add(d)
}

// add puts a connection at the end of a group. The caller holds the lock.
func (g *Gate) add(c *Conn, key groupKey) {
	to := g.groups[key]
	if to == nil {
		to = &group{key: key}
		g.groups[key] = to
	}
	c.group, c.place, c.since = to, to.conns.PushBack(c), time.Now()
	to.cost += c.cost()
	g.cost += c.cost()
	g.conns++
}

// remove takes a connection out of its group. The caller holds the lock.
func (g *Gate) remove(c *Conn) {
	from := c.group
	if from.conns.Remove(c.place); from.conns.Len() == 0 {
		delete(g.groups, from.key)
	}
	c.group, c.place = nil, nil
	from.cost -= c.cost()
	g.cost -= c.cost()
	g.conns--
	select {
	case g.freed <- struct{}{}:
	default:
	}
}

// evictExcess evicts without grace while pending connections have grown a quarter beyond their
// memory.
func (g *Gate) evictExcess() {
	for {
		g.mu.Lock()
		var victim *Conn
		if g.cost > g.budget+g.budget/4 {
			victim = g.victim()
		}
		g.mu.Unlock()
		if victim == nil {
			return
		}
		victim.drop(Evicted)
	}
}
