package members

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"warren/cluster/liveness"
	"warren/cluster/mux"
)

// links are the connections that this node keeps to all others. Calls go out on them, and answers
// come back; the judge of liveness learns from both.
type links struct {
	m  *Members
	wg sync.WaitGroup

	mu     sync.Mutex
	closed bool
	byID   map[string]*link
}

// link is the connection to one node. It is opened again whenever it breaks.
type link struct {
	m    *Members
	id   string
	stop context.CancelFunc
	kick chan struct{} // connect now

	created time.Time // the origin of the times in pings

	writing sync.Mutex

	member bool // of the cluster, at the last call of keep; guarded by links.mu

	mu      sync.Mutex
	conn    net.Conn      // nil while there is none
	tried   chan struct{} // closed and renewed after each attempt to connect
	failure error         // of the last attempt
	nextID  uint64
	pending map[uint64]chan reply
	used    time.Time // last call
	reading Reading   // from the last pong on this connection
}

func newLinks(m *Members) *links { return &links{m: m, byID: make(map[string]*link)} }

// get returns the link to a node, and begins one if necessary. After close it returns nil.
func (ls *links) get(id string) *link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	l := ls.byID[id]
	if l == nil && !ls.closed {
		ctx, cancel := context.WithCancel(ls.m.ctx)
		l = &link{
			m: ls.m, id: id, stop: cancel, kick: make(chan struct{}, 1), tried: make(chan struct{}),
			pending: make(map[uint64]chan reply), used: time.Now(), created: time.Now(),
		}
		ls.byID[id] = l
		ls.wg.Go(func() { l.run(ctx) })
	}
	return l
}

// lookup returns the link to a node, or nil.
func (ls *links) lookup(id string) *link {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.byID[id]
}

// idle is how long a link to a node that was never a member remains after the last call.
const idle = time.Minute

// keep begins links to the given nodes, the members. It ends those to removed members, whose
// address may belong to another node by now, and idle ones.
func (ls *links) keep(ids []string) {
	for _, id := range ids {
		if id != ls.m.cfg.ID {
			ls.get(id)
		}
	}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for id, l := range ls.byID {
		l.mu.Lock()
		used := l.used
		l.mu.Unlock()
		was := l.member
		l.member = slices.Contains(ids, id)
		if !l.member && (was || time.Since(used) >= idle) {
			l.stop()
			delete(ls.byID, id)
		}
	}
}

// reopen breaks all links, so that this node greets the others with its new state.
func (ls *links) reopen() {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	for _, l := range ls.byID {
		l.mu.Lock()
		if l.conn != nil {
			_ = l.conn.Close() // read returns
			l.conn = nil       // calls wait for the next connection
		}
		l.mu.Unlock()
	}
}

func (ls *links) close() {
	ls.mu.Lock()
	ls.closed = true
	ls.mu.Unlock()
	ls.wg.Wait()
}

func (l *link) isUp() bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.conn != nil
}

// problem says why there is no connection, and what an operator can do. It is empty if there is
// one, and before the first attempt.
func (l *link) problem() string {
	l.mu.Lock()
	conn, err := l.conn, l.failure
	l.mu.Unlock()
	var refused *mux.RefusedError
	switch {
	case conn != nil || err == nil:
		return ""
	case mux.AboutSecret(err):
		return "it refuses this node's cluster secret: give all nodes the same secrets"
	case errors.Is(err, errNoAddress):
		return "this node has never met it: if it was replaced, run 'warrenctl forget_cluster_node " + l.id + "'"
	case errors.Is(err, mux.ErrVersion):
		return "it speaks another version of the cluster protocol: upgrade the older node"
	case errors.Is(err, mux.ErrNoAnswer):
		return mux.ErrNoAnswer.Error() + ": is its process stopped, or its machine overloaded?"
	case errors.As(err, &refused):
		return fmt.Sprintf("it refuses this node: %s", refused.Reason)
	default:
		return fmt.Sprintf("this node cannot connect to it: check firewalls and its address: %v", err)
	}
}

// Pauses between attempts to connect. The first ones are short, because the listener of a dying
// process may close a moment after its connections.
const (
	firstPause = time.Millisecond
	lastPause  = time.Second
	// samePlace is how long the address of the broken connection is tried, and not yet the one in the
	// address book.
	samePlace = 50 * time.Millisecond
)

func (l *link) run(ctx context.Context) {
	defer l.attempted(nil, ErrClosed)
	wait := firstPause
	last := "" // the address of the connection that broke, as the network knows it
	for ctx.Err() == nil {
		logEnd := l.m.cfg.Raft.LastIndex()
		cluster := l.m.Cluster()
		conn, w, err := l.connect(ctx, last)
		if err == nil {
			wait = firstPause
			l.serve(ctx, conn, w.Process, cluster)
			last = conn.RemoteAddr().String()
			continue
		}
		l.attempted(nil, err)
		refused := errors.Is(err, syscall.ECONNREFUSED)
		// Another node at the address is as good as a refusal. But a node that refuses the secret does
		// not say which one it is.
		var by *mux.RefusedError
		if refused || errors.As(err, &by) && by.Node != l.id && !mux.AboutSecret(err) {
			l.m.cfg.Judge.Refused(l.id, logEnd)
		} else {
			l.m.cfg.Judge.Failed(l.id)
		}
		if refused || wait > samePlace {
			last = ""
		}
		timer := time.NewTimer(wait)
		select {
		case <-timer.C:
		case <-l.kick:
		case <-ctx.Done():
		}
		timer.Stop()
		wait = min(2*wait, lastPause)
	}
}

func (l *link) connect(ctx context.Context, addr string) (net.Conn, mux.Welcome, error) {
	if addr == "" {
		var err error
		if addr, err = l.m.book.addr(l.id); err != nil {
			return nil, mux.Welcome{}, err
		}
	}
	return l.m.greet(ctx, mux.Call, l.id, addr)
}

// attempted records the outcome of an attempt to connect, and wakes the calls that wait for it.
func (l *link) attempted(conn net.Conn, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.conn, l.failure = conn, err
	close(l.tried)
	l.tried = make(chan struct{})
}

// connected waits until there is a connection, or an attempt to get one has failed.
func (l *link) connected(ctx context.Context) (net.Conn, error) {
	l.mu.Lock()
	conn, tried := l.conn, l.tried
	l.mu.Unlock()
	if conn != nil {
		return conn, nil
	}
	select {
	case l.kick <- struct{}{}:
	default:
	}
	select {
	case <-tried:
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, l.id, ctx.Err())
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.conn == nil {
		if l.failure == nil {
			return nil, l.broke()
		}
		return nil, fmt.Errorf("%w: %s: %w", ErrUnreachable, l.id, l.failure)
	}
	return l.conn, nil
}

// serve uses a connection to a process of the node until it breaks. cluster is what this node said
// that it belongs to.
func (l *link) serve(ctx context.Context, conn net.Conn, process uint64, cluster string) {
	l.m.cfg.Judge.Answered(l.id, process, liveness.Unsaid)
	// The pong precedes the answers to all calls, so a candidate knows the clocks of its voters.
	if err := l.write(conn, l.pingFrame()); err != nil {
		_ = conn.Close() // read returns
	}
	l.attempted(conn, nil)
	if l.m.Cluster() != cluster { // reopen did not see the connection
		_ = conn.Close() // read returns
	}
	l.m.cfg.Changed()

	broken := make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		l.ping(ctx, conn, broken)
		_ = conn.Close() // read returns
	})
	err := l.read(conn, process)
	close(broken)
	wg.Wait()
	if ctx.Err() == nil {
		l.m.log.Debug("link lost", "peer", l.m.Name(l.id), "error", err)
	}

	l.mu.Lock()
	if l.conn == conn {
		l.conn = nil
	}
	l.reading = Reading{}
	pending := l.pending
	l.pending = make(map[uint64]chan reply)
	l.mu.Unlock()
	for _, ch := range pending {
		ch <- reply{err: l.broke()}
	}
	l.m.cfg.Changed()
}

func (l *link) broke() error { return fmt.Errorf("%w: link to %s broke", ErrUnreachable, l.id) }

// ping asks for signs of life until the connection is broken or the node has been silent for too
// long. While this node leads, it gives a sign of life more often.
func (l *link) ping(ctx context.Context, conn net.Conn, broken <-chan struct{}) {
	cfg := &l.m.cfg
	tick := cfg.Pulse.Every(0)
	defer tick.Stop()
	var last time.Time
	for {
		select {
		case now := <-tick.C:
			if cfg.Judge.View(l.id).Unanswered > cfg.LinkTimeout {
				return
			}
			var frames [][]byte
			if now.Sub(last) >= cfg.Ping {
				last, frames = now, append(frames, l.pingFrame())
			}
			if cfg.Raft.Leads() {
				frames = append(frames, mux.AppendFrame(nil, mux.FrameLeads, cfg.Raft.LastIndex()))
			}
			if len(frames) == 0 {
				continue
			}
			if err := l.write(conn, frames...); err != nil {
				return
			}
		case <-ctx.Done():
			return
		case <-broken:
			return
		}
	}
}

func (l *link) write(conn net.Conn, b ...[]byte) error {
	l.writing.Lock()
	defer l.writing.Unlock()
	if err := conn.SetWriteDeadline(time.Now().Add(l.m.cfg.LinkTimeout)); err != nil {
		return err
	}
	bufs := net.Buffers(b)
	_, err := bufs.WriteTo(conn)
	return err
}

func (l *link) read(conn net.Conn, process uint64) error {
	for {
		f, err := mux.ReadFrame(conn, MaxCall+1)
		if err != nil {
			return err
		}
		role := liveness.Unsaid
		if f.Type == mux.FramePong {
			role = l.readPong(f.ID, f.Payload)
		}
		l.m.cfg.Judge.Answered(l.id, process, role)
		switch {
		case f.Type == mux.FramePong:
		case f.Type == mux.FrameReply && len(f.Payload) > 0:
			l.mu.Lock()
			ch := l.pending[f.ID]
			delete(l.pending, f.ID)
			l.mu.Unlock()
			if ch != nil {
				ch <- reply{status: mux.ReplyStatus(f.Payload[0]), payload: f.Payload[1:]}
			}
		default:
			return fmt.Errorf("%w: %d in answer", mux.ErrFrameType, f.Type)
		}
	}
}
