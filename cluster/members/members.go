// Package members knows the nodes of a cluster and how to reach them. It keeps their addresses,
// finds new nodes by gossip, and connects to each: for calls, and for the streams of Raft. It
// decides nothing; hashicorp/raft alone says which nodes are members.
package members

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"warren/cluster/liveness"
	"warren/cluster/mux"
	"warren/cluster/pulse"
	"warren/cluster/vfs"
)

// Config describes this node to the others. cluster.Config explains the fields of the same names.
type Config struct {
	ID, Name                string
	Process                 uint64 // how often the node was started
	Cluster                 string // empty before the node belongs to one
	Replaces                string // the cluster that this one was recovered from, or empty
	BindAddr, AdvertiseAddr string
	Join                    []string
	Expect                  int
	Tags                    map[string]string
	Secrets                 []string
	TLSListen, TLSDial      *tls.Config

	Network Network
	Files   vfs.FS // for the addresses of members
	Judge   *liveness.Judge
	Raft    Raft
	Times   func() Times

	Pulse       *pulse.Pulse  // the leader is pinged at each beat
	Ping        time.Duration // between pings to another node
	LinkTimeout time.Duration // silence after which a link is broken
	Dial        time.Duration // to connect and greet
	Retry       time.Duration // between attempts to find other nodes

	// Errors keep their identity when a handler on another node returns them.
	Errors []error
	// Changed is called after a change of what is known about other nodes.
	Changed func()
	// Fail is called if another process of this node runs, on a copy of the data directory.
	Fail   func(error)
	Logger *slog.Logger
}

// Raft is what this package needs to know of this node's Raft.
type Raft interface {
	Leads() bool       // this node leads
	LastIndex() uint64 // of the log
}

// Service is what other nodes can ask of this one.
type Service struct {
	Streams   map[mux.Kind]func(net.Conn, mux.Hello)
	Open      map[string]Handler // calls of every node, by method
	ByMembers map[string]Handler // calls of nodes that belong to the same cluster
}

// Members is this node's view of the others. Its methods may be called from any goroutine.
type Members struct {
	cfg       Config
	log       *slog.Logger
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
	wg        sync.WaitGroup
	instance  uint64 // random: differs between processes on copies of one data directory
	advertise string
	listener  net.Listener
	packets   net.PacketConn
	service   Service

	book   *book
	former string // where an earlier process of this node ran; empty if that is here
	links  *links
	gossip *gossip  // nil before Start
	mux    *mux.Mux // likewise

	mu      sync.Mutex
	cluster string
	drained bool
	members []string  // ids; see Keep
	foreign []string  // warnings about addresses to join that belong to another cluster
	warned  time.Time // when a refused secret was last logged
}

// New opens the node's port. Other nodes get no answer before Start.
func New(cfg Config) (*Members, error) {
	if err := cfg.check(); err != nil {
		return nil, err
	}
	var random [8]byte
	_, _ = rand.Read(random[:]) // never fails, see crypto/rand
	m := &Members{cfg: cfg, log: cfg.Logger, instance: binary.BigEndian.Uint64(random[:]) | 1, cluster: cfg.Cluster}
	m.ctx, m.cancel = context.WithCancel(context.Background())
	m.links = newLinks(m)
	var err error
	if m.book, err = openBook(cfg.Files); err != nil {
		return nil, err
	}
	if err := m.listen(); err != nil {
		return nil, err
	}
	if m.advertise, err = advertised(cfg, m.listener.Addr()); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	if n, ok := m.book.get(cfg.ID); ok && n.Addr != m.advertise {
		m.former = n.Addr
	}
	self := m.self()
	self.Cluster = fmt.Sprintf("%24s", self.Cluster) // as long as the id that a new node gets later
	if _, err := encodeMeta(self); err != nil {
		return nil, errors.Join(err, m.Close())
	}
	return m, nil
}

// Start looks for other nodes and answers them.
func (m *Members) Start(s Service) (err error) {
	m.service = s
	if m.gossip, err = startGossip(m); err != nil {
		return err
	}
	handle := map[mux.Kind]func(net.Conn, mux.Hello){mux.Gossip: m.gossip.accept, mux.Call: m.answerCalls}
	for kind, handler := range s.Streams {
		handle[kind] = func(conn net.Conn, h mux.Hello) {
			// A stream may precede the link, and the judge must know which process leads.
			m.cfg.Judge.Greeted(h.Node, h.Process)
			handler(conn, h)
		}
	}
	m.mux = mux.New(m.listener, mux.Config{
		Welcome: m.welcome, Secrets: secrets(m.cfg.Secrets), Timeout: m.cfg.Dial, Logger: m.log.With("part", "mux"), Handle: handle,
		Name: m.Name,
	})
	m.wg.Go(m.seek)
	if m.former != "" {
		m.wg.Go(m.seekOriginal)
	}
	return nil
}

// Leave tells the other nodes that this one stops.
func (m *Members) Leave() { m.gossip.leave() }

// Close closes all connections and returns when their handlers have.
func (m *Members) Close() error {
	m.cancel()
	var err error
	if m.gossip != nil {
		m.gossip.close()
	} else if m.packets != nil {
		_ = m.packets.Close() // startGossip may have closed it
	}
	if m.mux != nil {
		err = errors.Join(err, m.mux.Close())
	} else if m.listener != nil {
		err = errors.Join(err, m.listener.Close())
	}
	m.links.close()
	m.wg.Wait()
	return err
}

// Addr is the address that other nodes dial, host:port.
func (m *Members) Addr() string { return m.advertise }

// Cluster is the id of the cluster that this node belongs to, or "".
func (m *Members) Cluster() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.cluster
}

// Belong lets this node say that it belongs to a cluster.
func (m *Members) Belong(cluster string) {
	m.mu.Lock()
	m.cluster = cluster
	m.mu.Unlock()
	m.gossip.refresh()
	m.links.reopen()
}

// SetDrained lets this node say whether it leaves leading to others.
func (m *Members) SetDrained(drained bool) {
	m.mu.Lock()
	m.drained = drained
	m.mu.Unlock()
	m.gossip.refresh()
}

// self is what this node says of itself.
func (m *Members) self() Node {
	m.mu.Lock()
	defer m.mu.Unlock()
	return Node{
		ID: m.cfg.ID, Addr: m.advertise, Name: m.cfg.Name, Process: m.cfg.Process,
		Cluster: m.cluster, Expect: m.cfg.Expect, Tags: m.cfg.Tags, Drained: m.drained,
	}
}

// Node returns what is known of a node.
func (m *Members) Node(id string) (n Node, known bool) {
	if id == m.cfg.ID {
		return m.self(), true
	}
	return m.book.get(id)
}

// Name returns the name of a node, or its id if no name is known.
func (m *Members) Name(id string) string {
	n, _ := m.Node(id)
	return cmp.Or(n.Name, id)
}

// Seen returns the nodes that gossip has found alive, this one included.
func (m *Members) Seen() []Node {
	var seen []Node
	for _, id := range m.gossip.aliveNodes() {
		if n, known := m.Node(id); known {
			seen = append(seen, n)
		}
	}
	return seen
}

// Dial connects to another node for a stream of the given kind.
func (m *Members) Dial(ctx context.Context, kind mux.Kind, id string) (net.Conn, error) {
	addr, err := m.book.addr(id)
	if err != nil {
		return nil, err
	}
	conn, _, err := m.greet(ctx, kind, id, addr)
	return conn, err
}

// Linked reports whether this node has a connection to another one.
func (m *Members) Linked(id string) bool { return m.links.lookup(id).isUp() }

// Alive reports whether a node runs, as far as this one sees: it answers on its link, or gossip has
// found it and its process is not gone.
func (m *Members) Alive(id string) bool {
	if id == m.cfg.ID {
		return true
	}
	v := m.cfg.Judge.View(id)
	if m.Linked(id) {
		return v.Unanswered < m.cfg.LinkTimeout
	}
	return !v.Gone && m.gossip.isAlive(id)
}

// Problem says why a node and this one do not reach each other, and what to do. It is empty if they
// do, and if the node's process has ended.
func (m *Members) Problem(id string) string {
	l, v := m.links.lookup(id), m.cfg.Judge.View(id)
	switch {
	case l == nil || v.Gone:
		return ""
	case l.isUp() && v.Unheard >= m.cfg.LinkTimeout && v.Unanswered < m.cfg.LinkTimeout/2:
		// A node that is silent in both directions hangs, and its link is about to break.
		return "it does not connect to this node: its log says why"
	}
	return l.problem()
}

// Keep takes the ids of the cluster's members. This node keeps a connection to each, looks for them
// if they are lost, and saves their addresses.
func (m *Members) Keep(ids []string) {
	m.mu.Lock()
	m.members = ids
	m.mu.Unlock()
	m.links.keep(ids)
	if err := m.book.save(ids); err != nil {
		m.log.Warn("cannot save addresses", "error", err)
	}
}

// seek contacts the addresses to join, and those of members, until it has found enough nodes. Then
// it looks from time to time, because gossip may have split.
func (m *Members) seek() {
	const rarely = 10 * time.Second
	for m.ctx.Err() == nil {
		m.mu.Lock()
		members := m.members
		m.mu.Unlock()
		seen := m.Seen()
		known := []string{m.advertise}
		own := m.Cluster()
		for _, n := range seen {
			if own == "" || n.Cluster == "" || n.Cluster == own {
				known = append(known, n.Addr)
			}
		}
		addrs := slices.Clone(m.cfg.Join)
		for _, id := range members {
			if n, ok := m.Node(id); ok {
				addrs = append(addrs, n.Addr)
			}
		}
		slices.Sort(addrs)
		addrs = slices.DeleteFunc(slices.Compact(addrs), func(a string) bool { return slices.Contains(known, a) })
		n, foreign, err := m.gossip.join(m.ctx, addrs)
		if err != nil {
			m.log.Debug("cannot look for nodes", "contacted", n, "error", err)
		}
		m.setForeign(foreign)
		wait := m.cfg.Retry
		if len(m.gossip.aliveNodes()) >= max(2, m.cfg.Expect, len(members)) {
			wait = rarely
		}
		pulse.Pause(m.ctx, wait)
	}
}

// seekOriginal greets the former address of this node, because this data directory may be a copy of
// one that is in use. Then greet ends this process.
func (m *Members) seekOriginal() {
	if conn, _, err := m.greet(m.ctx, mux.Call, "", m.former); err == nil {
		_ = conn.Close() // another node has the address now
	}
}

// setForeign records the warnings about addresses of other clusters, and logs new ones.
func (m *Members) setForeign(warnings []string) {
	m.mu.Lock()
	before := m.foreign
	m.foreign = warnings
	m.mu.Unlock()
	for _, w := range warnings {
		if !slices.Contains(before, w) {
			m.log.Warn(w)
		}
	}
}

// aboutForeign says what to do about an address at which a node of another cluster has answered.
func (m *Members) aboutForeign(addr string, w mux.Welcome) string {
	switch {
	case w.Refusal == recovered:
		return fmt.Sprintf("%s refuses this node: %s", addr, recovered)
	case w.Cluster == m.cfg.Replaces:
		return fmt.Sprintf("%s still belongs to the cluster that 'warren recover' replaced, and a majority of such nodes "+
			"would serve stale data: stop that node, run 'warren reset' on it, and start it again to join", addr)
	}
	return fmt.Sprintf("%s (--join) belongs to another cluster, which shares no data with this one: keep the cluster whose data "+
		"you need, run 'warren reset --alone' on the nodes of the other one, and start them again to join; or remove the address from --join", addr)
}

// Warnings says what is wrong with the settings of this node though it may serve clients, and what
// to do.
func (m *Members) Warnings() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.foreign)
}

// MinSecret is the least length of a secret in bytes. An attacker who has recorded a greeting can
// try secrets offline.
const MinSecret = 16

func (cfg *Config) check() error {
	if cfg.Expect > 1 && len(cfg.Join) == 0 {
		return fmt.Errorf("expecting %d nodes needs addresses to join", cfg.Expect)
	}
	for _, a := range cfg.Join {
		if err := checkAddr(a); err != nil {
			return fmt.Errorf("join address %q: %w", a, err)
		}
	}
	if cfg.AdvertiseAddr != "" {
		if err := checkAddr(cfg.AdvertiseAddr); err != nil {
			return fmt.Errorf("advertised address %q: %w", cfg.AdvertiseAddr, err)
		}
	}
	for _, s := range cfg.Secrets {
		if len(s) < MinSecret {
			return fmt.Errorf("cluster secret of %d bytes: at least %d needed", len(s), MinSecret)
		}
	}
	if (cfg.TLSListen == nil) != (cfg.TLSDial == nil) {
		return errors.New("TLS to listen and to dial go together")
	}
	if cfg.Network == nil {
		cfg.Network = System{}
	}
	if cfg.TLSListen != nil {
		cfg.Network = &tlsNetwork{Network: cfg.Network, listen: cfg.TLSListen, dial: cfg.TLSDial}
	}
	return nil
}

func checkAddr(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if host == "" {
		return errors.New("no host")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return fmt.Errorf("bad port %q", port)
	}
	return nil
}
