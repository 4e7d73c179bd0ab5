package members

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"warren/cluster/mux"
	"warren/cluster/pulse"
)

// gossipLabel precedes every packet and stream of gossip, so that those of other programs are
// recognised.
const gossipLabel = "warren/1"

// gossip finds nodes and spreads what they say of themselves. To memberlist, each process is a
// member of its own, named "id#number". So a node that returns at another address need not wait
// until its earlier process is declared dead.
type gossip struct {
	m       *Members
	list    *memberlist.Memberlist
	streams chan net.Conn
	packets chan *memberlist.Packet
	stop    chan struct{}
	wg      sync.WaitGroup

	mu    sync.Mutex
	names map[string]resolved
	other map[string]mux.Welcome     // by address: last answers that came from nodes of other clusters
	alive map[string]map[uint64]Node // node id → its living processes, by number
}

func startGossip(m *Members) (*gossip, error) {
	g := &gossip{
		m:       m,
		streams: make(chan net.Conn),
		packets: make(chan *memberlist.Packet, 64),
		stop:    make(chan struct{}),
		alive:   make(map[string]map[uint64]Node),
		names:   make(map[string]resolved),
		other:   make(map[string]mux.Welcome),
	}
	g.wg.Go(g.readPackets)

	conf := memberlist.DefaultLANConfig()
	conf.Name = gossipName(m.cfg.ID, m.cfg.Process)
	conf.Label = gossipLabel
	conf.Transport = g
	conf.Delegate, conf.Events = g, g
	conf.Logger = newGossipLog(m.log, m.Name)
	conf.EnableCompression = false
	conf.TCPTimeout = m.cfg.Dial
	conf.GossipInterval = 500 * time.Millisecond // a stopping node waits no longer to say goodbye
	conf.ProbeInterval = 2 * time.Second         // links detect failed members, so probes can be rare
	conf.SuspicionMult = 2
	conf.ProbeTimeout = 300 * time.Millisecond
	conf.GossipToTheDeadTime = 10 * time.Second
	conf.DeadNodeReclaimTime = time.Millisecond
	var err error
	if conf.Keyring, err = gossipKeys(m.cfg.Secrets); err == nil {
		time.Sleep(pulse.Until(conf.GossipInterval / 4)) // its tickers then share the default pulse's beats
		g.list, err = memberlist.Create(conf)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("start gossip: %w", err), g.Shutdown())
	}
	return g, nil
}

// gossipKeys derives keys from the secrets; nil without secrets. memberlist encrypts with the
// first, decrypts with all, and drops what it cannot decrypt.
func gossipKeys(secrets []string) (*memberlist.Keyring, error) {
	if len(secrets) == 0 {
		return nil, nil
	}
	var keys [][]byte
	for _, s := range secrets {
		h := hmac.New(sha256.New, []byte(s))
		h.Write([]byte("warren cluster: gossip"))
		keys = append(keys, h.Sum(nil))
	}
	return memberlist.NewKeyring(keys, keys[0])
}

func gossipName(id string, process uint64) string { return id + "#" + strconv.FormatUint(process, 10) }

func splitGossipName(name string) (id string, process uint64, ok bool) {
	at := strings.LastIndexByte(name, '#')
	if at < 0 {
		return "", 0, false
	}
	process, err := strconv.ParseUint(name[at+1:], 10, 64)
	return name[:at], process, err == nil
}

// join contacts addresses. It resolves names each time and contacts every address of a name,
// because the name of a headless service stands for all nodes. It also returns a warning for each
// that belongs to another cluster.
func (g *gossip) join(ctx context.Context, addrs []string) (contacted int, foreign []string, err error) {
	var errs []error
	tried := make(map[string]bool)
	for _, a := range addrs {
		all, err := g.m.cfg.Network.Resolve(ctx, a)
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", a, err))
		}
		for _, to := range all {
			if to := to.String(); !tried[to] {
				tried[to] = true
				if _, err := g.list.Join([]string{to}); err != nil {
					errs = append(errs, fmt.Errorf("%s: %w", a, err))
					if w, ok := g.foreignAt(to); ok && !slices.Contains(foreign, g.m.aboutForeign(a, w)) {
						foreign = append(foreign, g.m.aboutForeign(a, w))
					}
					continue
				}
				contacted++
			}
		}
	}
	return contacted, foreign, errors.Join(errs...)
}

func (g *gossip) foreignAt(addr string) (w mux.Welcome, ok bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	w, ok = g.other[addr]
	return w, ok
}

// refresh spreads a change of what this node says of itself.
func (g *gossip) refresh() {
	// The update is on its way in any case. An error only means that UpdateNode did not wait for
	// it.
	if err := g.list.UpdateNode(time.Nanosecond); err != nil {
		g.m.log.Debug("gossip: update", "error", err)
	}
}

// aliveNodes returns the ids of all living nodes, this one included.
func (g *gossip) aliveNodes() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Sorted(maps.Keys(g.alive))
}

func (g *gossip) isAlive(id string) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.alive[id]) > 0
}

// leave tells the other nodes that this one stops.
func (g *gossip) leave() {
	if err := g.list.Leave(500 * time.Millisecond); err != nil {
		g.m.log.Debug("gossip: leave", "error", err)
	}
}

// close ends gossip.
func (g *gossip) close() {
	if err := g.list.Shutdown(); err != nil {
		g.m.log.Debug("gossip: shut down", "error", err)
	}
}

// memberlist.Delegate.

// NodeMeta implements memberlist.Delegate.
func (g *gossip) NodeMeta(int) []byte {
	meta, err := encodeMeta(g.m.self())
	if err != nil {
		g.m.log.Error("gossip: cannot publish this node's state", "error", err)
	}
	return meta
}

// NotifyMsg implements memberlist.Delegate; there are no such messages.
func (g *gossip) NotifyMsg([]byte) {}

// GetBroadcasts implements memberlist.Delegate; there are none.
func (g *gossip) GetBroadcasts(int, int) [][]byte { return nil }

// LocalState implements memberlist.Delegate; all state is in the metadata.
func (g *gossip) LocalState(bool) []byte { return nil }

// MergeRemoteState implements memberlist.Delegate.
func (g *gossip) MergeRemoteState([]byte, bool) {}

// NotifyJoin implements memberlist.EventDelegate.
func (g *gossip) NotifyJoin(n *memberlist.Node) { g.note(n) }

// NotifyUpdate implements memberlist.EventDelegate.
func (g *gossip) NotifyUpdate(n *memberlist.Node) { g.note(n) }

func (g *gossip) note(n *memberlist.Node) {
	id, process, ok := splitGossipName(n.Name)
	if !ok {
		g.m.log.Warn("gossip: message from an unknown node", "name", n.Name, "addr", n.Address())
		return
	}
	said, err := decodeMeta(n.Meta)
	if err != nil {
		g.m.log.Warn("gossip: invalid message", "peer", g.m.Name(id), "error", err)
		return
	}
	said.ID, said.Process = id, process
	g.mu.Lock()
	if g.alive[id] == nil {
		g.alive[id] = make(map[uint64]Node)
	}
	g.alive[id][process] = said
	g.mu.Unlock()
	g.m.learn(said)
	g.m.cfg.Changed()
}

// NotifyLeave implements memberlist.EventDelegate.
func (g *gossip) NotifyLeave(n *memberlist.Node) {
	id, process, ok := splitGossipName(n.Name)
	if !ok {
		return
	}
	g.mu.Lock()
	delete(g.alive[id], process)
	var older Node // still runs, if the ended process had a copy of its data directory
	for _, n := range g.alive[id] {
		if n.Process > older.Process {
			older = n
		}
	}
	if len(g.alive[id]) == 0 {
		delete(g.alive, id)
	}
	g.mu.Unlock()
	g.m.book.replace(process, older)
	g.m.learn(older) // the book ignored it while the ended process ran
	g.m.cfg.Changed()
}

// memberlist.NodeAwareTransport.

// FinalAdvertiseAddr implements memberlist.Transport. memberlist wants an IP address, which is only
// a fallback: target prefers the address book.
func (g *gossip) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	host, port, err := net.SplitHostPort(g.m.advertise)
	if err != nil {
		return nil, 0, err
	}
	n, err := strconv.Atoi(port)
	if ip := net.ParseIP(host); ip != nil {
		return ip, n, err
	}
	return privateIP(), n, err
}

// target returns where to reach a member. The address book knows host names and newer addresses.
func (g *gossip) target(a memberlist.Address) string {
	if id, process, ok := splitGossipName(a.Name); ok {
		if e, known := g.m.book.get(id); known && e.Process == process {
			return e.Addr
		}
	}
	return a.Addr
}

// WriteTo implements memberlist.Transport.
func (g *gossip) WriteTo(b []byte, addr string) (time.Time, error) {
	return g.WriteToAddress(b, memberlist.Address{Addr: addr})
}

// WriteToAddress implements memberlist.NodeAwareTransport.
func (g *gossip) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	to, err := g.resolve(g.target(a))
	if err != nil {
		return time.Time{}, err
	}
	_, err = g.m.packets.WriteTo(b, to)
	return time.Now(), err
}

// resolved is the result of a lookup.
type resolved struct {
	addr  net.Addr
	err   error
	until time.Time
}

// How long lookups are remembered. Packets go out many times a second, and a slow name server must
// not delay those to other nodes.
const (
	resolvedTime   = 5 * time.Second
	unresolvedTime = time.Second
)

// resolve returns where packets to an address go.
func (g *gossip) resolve(addr string) (net.Addr, error) {
	now := time.Now()
	g.mu.Lock()
	r, ok := g.names[addr]
	g.mu.Unlock()
	if ok && now.Before(r.until) {
		return r.addr, r.err
	}
	ctx, cancel := context.WithTimeout(g.m.ctx, g.m.cfg.Dial)
	defer cancel()
	all, err := g.m.cfg.Network.Resolve(ctx, addr)
	r = resolved{err: err, until: time.Now().Add(unresolvedTime)}
	if err == nil {
		r.addr, r.until = all[0], time.Now().Add(resolvedTime)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for a, old := range g.names {
		if now.After(old.until) {
			delete(g.names, a)
		}
	}
	g.names[addr] = r
	return r.addr, r.err
}

// DialTimeout implements memberlist.Transport.
func (g *gossip) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	return g.DialAddressTimeout(memberlist.Address{Addr: addr}, timeout)
}

// DialAddressTimeout implements memberlist.NodeAwareTransport.
func (g *gossip) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	addr := g.target(a)
	ctx, cancel := context.WithTimeout(g.m.ctx, timeout)
	defer cancel()
	conn, w, err := g.m.greet(ctx, mux.Gossip, "", addr)
	var refused *mux.RefusedError
	g.mu.Lock()
	defer g.mu.Unlock()
	if errors.As(err, &refused) && w.Cluster != "" && w.Cluster != g.m.Cluster() {
		g.other[a.Addr] = w
	} else {
		delete(g.other, a.Addr)
	}
	return conn, err
}

// PacketCh implements memberlist.Transport.
func (g *gossip) PacketCh() <-chan *memberlist.Packet { return g.packets }

// StreamCh implements memberlist.Transport.
func (g *gossip) StreamCh() <-chan net.Conn { return g.streams }

// Shutdown implements memberlist.Transport.
func (g *gossip) Shutdown() error {
	close(g.stop)
	err := g.m.packets.Close()
	g.wg.Wait()
	return err
}

// accept handles gossip streams of other nodes.
func (g *gossip) accept(conn net.Conn, _ mux.Hello) {
	select {
	case g.streams <- conn:
	case <-g.stop:
		_ = conn.Close() // gossip has ended
	}
}

// maxPacket is larger than any packet of memberlist.
const maxPacket = 65536

func (g *gossip) readPackets() {
	buf := make([]byte, maxPacket)
	for {
		n, from, err := g.m.packets.ReadFrom(buf)
		now := time.Now()
		if err != nil {
			select {
			case <-g.stop:
				return
			default:
			}
			if errors.Is(err, net.ErrClosed) {
				return
			}
			g.m.log.Debug("gossip: read packet", "error", err)
			time.Sleep(time.Millisecond)
			continue
		}
		if n < 1 {
			continue
		}
		p := &memberlist.Packet{Buf: slices.Clone(buf[:n]), From: from, Timestamp: now}
		select {
		case g.packets <- p:
		case <-g.stop:
			return
		}
	}
}

// Metadata: version (1), flags (1), expected nodes (2), then strings, each after its length (2):
// cluster id, address, name, and the tags as key, value …
const (
	metaVersion = 1
	metaDrained = 1 << 0
)

func encodeMeta(n Node) ([]byte, error) {
	b := []byte{metaVersion, 0}
	if n.Drained {
		b[1] |= metaDrained
	}
	b = binary.BigEndian.AppendUint16(b, uint16(min(n.Expect, 65535)))
	put := func(s string) {
		b = binary.BigEndian.AppendUint16(b, uint16(len(s)))
		b = append(b, s...)
	}
	put(n.Cluster)
	put(n.Addr)
	put(n.Name)
	for _, k := range slices.Sorted(maps.Keys(n.Tags)) {
		put(k)
		put(n.Tags[k])
	}
	if len(b) > memberlist.MetaMaxSize {
		return nil, fmt.Errorf("name, address and tags are too long to spread: %d bytes, %d allowed", len(b), memberlist.MetaMaxSize)
	}
	return b, nil
}

var errMeta = errors.New("mangled metadata")

func decodeMeta(b []byte) (Node, error) {
	if len(b) < 4 || b[0] != metaVersion {
		return Node{}, errMeta
	}
	n := Node{Expect: int(binary.BigEndian.Uint16(b[2:])), Drained: b[1]&metaDrained != 0}
	var fields []string
	for b = b[4:]; len(b) > 0; {
		if len(b) < 2 || len(b) < 2+int(binary.BigEndian.Uint16(b)) {
			return Node{}, errMeta
		}
		end := 2 + int(binary.BigEndian.Uint16(b))
		fields = append(fields, string(b[2:end]))
		b = b[end:]
	}
	if len(fields) < 3 || len(fields)%2 == 0 {
		return Node{}, errMeta
	}
	n.Cluster, n.Addr, n.Name = fields[0], fields[1], fields[2]
	n.Tags = make(map[string]string)
	for i := 3; i < len(fields); i += 2 {
		n.Tags[fields[i]] = fields[i+1]
	}
	return n, nil
}

// gossipLog passes memberlist's lines, which begin with a level in brackets, on to slog. Many of
// its errors only mean that a node has stopped, so each line goes one level down.
type gossipLog struct {
	to   *slog.Logger
	name func(id string) string
	// The lock of the log.Logger guards these.
	since time.Time
	lines int // above debug, since then
}

// maxGossipLines is how many lines a minute are logged above debug: any packet can cause one.
const maxGossipLines = 60

// gossipNames matches the results of gossipName.
var gossipNames = regexp.MustCompile(`[\w.@-]+#\d+`)

func newGossipLog(l *slog.Logger, name func(id string) string) *log.Logger {
	return log.New(&gossipLog{to: l.With("part", "gossip"), name: name}, "", 0)
}

func (l *gossipLog) Write(line []byte) (int, error) {
	msg := bytes.TrimSpace(line)
	level := slog.LevelDebug
	for prefix, at := range map[string]slog.Level{
		"[ERR]": slog.LevelWarn, "[WARN]": slog.LevelInfo, "[INFO]": slog.LevelDebug, "[DEBUG]": slog.LevelDebug - 4,
	} {
		if rest, ok := bytes.CutPrefix(msg, []byte(prefix)); ok {
			msg, level = bytes.TrimSpace(rest), at
		}
	}
	msg = bytes.TrimPrefix(msg, []byte("memberlist: "))
	for _, ordinary := range []string{
		`unacceptable label ""`, // the peer closed the connection before it sent anything
		"Decrypt packet failed", // comes with every packet; connections tell of a wrong secret, too
		// A node is away or has restarted. Package cluster reports that once, and by name.
		"Failed fallback TCP ping", "Push/Pull with", "Failed to send", "Failed to push local state", "Failed to read remote state",
		"failed to receive", "Refuting a", "Got ping for unexpected node",
	} {
		if bytes.Contains(msg, []byte(ordinary)) {
			level = slog.LevelDebug
		}
	}
	if time.Since(l.since) > time.Minute {
		l.since, l.lines = time.Now(), 0
	}
	if level > slog.LevelDebug {
		if l.lines++; l.lines > maxGossipLines {
			level = slog.LevelDebug
		}
	}
	if l.to.Enabled(context.Background(), level) {
		l.to.Log(context.Background(), level, gossipNames.ReplaceAllStringFunc(string(msg), func(s string) string {
			id, _, _ := splitGossipName(s)
			return l.name(id)
		}))
	}
	return len(line), nil
}
