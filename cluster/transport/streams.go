package transport

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/mux"
)

// A server's address in Raft's configuration is the node's id. It is resolved when the node is
// dialled, so a node may return at another address without a change of the configuration.

// idAddr is a node id as a net.Addr.
type idAddr string

func (idAddr) Network() string  { return "warren" }
func (a idAddr) String() string { return string(a) }

// streams carry the requests of the library's own transport.
type streams struct {
	t    *Transport
	in   chan net.Conn
	stop chan struct{}
	once sync.Once

	senders sync.Map // the node id of each *inbound
}

func (s *streams) accept(conn net.Conn, h mux.Hello) {
	conn = &inbound{conn, s}
	s.senders.Store(conn, h.Node)
	select {
	case s.in <- conn:
	case <-s.stop:
		_ = conn.Close() // Raft has ended
	}
}

// Accept implements net.Listener.
func (s *streams) Accept() (net.Conn, error) {
	select {
	case conn := <-s.in:
		return conn, nil
	case <-s.stop:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener. The port stays open; other traffic uses it too.
func (s *streams) Close() error {
	s.once.Do(func() { close(s.stop) })
	return nil
}

// Addr implements net.Listener.
func (s *streams) Addr() net.Addr { return idAddr(s.t.cfg.ID) }

// Dial implements raft.StreamLayer. A connection to this node itself needs no network.
func (s *streams) Dial(id raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	if string(id) != s.t.cfg.ID {
		conn, err := s.t.cfg.Dial(s.t.cfg.Context, mux.Raft, string(id))
		if err != nil {
			return nil, err
		}
		return outbound{conn, context.AfterFunc(s.t.cfg.Context, func() { _ = conn.Close() })}, nil
	}
	near, far := net.Pipe()
	select {
	case s.in <- far:
		return near, nil
	case <-s.stop:
		return nil, net.ErrClosed
	}
}

// An inbound is a connection that another node has opened.
type inbound struct {
	net.Conn
	s *streams
}

func (c *inbound) Close() error {
	c.s.senders.Delete(c)
	return c.Conn.Close()
}

// disconnect closes the connections from a node.
func (s *streams) disconnect(node string) {
	for conn, sender := range s.senders.Range {
		if sender == node {
			_ = conn.(*inbound).Close() // its reader gets the error
		}
	}
}

// writeStall bounds one write, which has at most 256 KiB. The library's own deadline grows with a
// snapshot's size, to hours, and a follower that has returned would get no new snapshot meanwhile.
const writeStall = 30 * time.Second

// An outbound is a connection to another node. It closes when this node stops, because Raft's
// shutdown waits for requests to silent nodes.
type outbound struct {
	net.Conn
	unwatch func() bool
}

func (c outbound) Close() error {
	c.unwatch()
	return c.Conn.Close()
}

func (c outbound) Write(b []byte) (int, error) {
	_ = c.SetWriteDeadline(time.Now().Add(writeStall)) // on a closed connection the write fails
	return c.Conn.Write(b)
}

// readStall is how long the sender of a snapshot may be silent while another request waits.
const readStall = 500 * time.Millisecond

// A download is a snapshot that this node's Raft reads from the network.
type download struct {
	io.Reader
	sender string
	since  atomic.Pointer[time.Time] // when the current read began; nil between reads

	// refusal returns why this node does not install the snapshot, or nil. It is nil after the first
	// read.
	refusal func() error
}

// ErrRedundant ends the download of a snapshot whose entries this node has. The leader is told
// that it was installed. hashicorp/raft would delete the later entries, and still count them.
var ErrRedundant = errors.New("this node has the entries of the snapshot")

// ErrCandidate refuses a leader's request that could change the configuration of a candidate.
// hashicorp/raft computes the quorum before the pre-vote, and may accept such a request without
// stepping down. The candidate could then win with too few votes. The leader retries.
var ErrCandidate = errors.New("this node is a candidate: its configuration stays until the election ends")

func (t *Transport) refuseSnapshot(req *raft.InstallSnapshotRequest) error {
	switch {
	case t.cfg.Raft.HasEntry(req.LastLogIndex, req.LastLogTerm):
		return ErrRedundant
	case t.cfg.Raft.IsCandidate():
		return ErrCandidate
	}
	return nil
}

// Read runs on Raft's main goroutine, so no append comes between its check and the installation.
func (d *download) Read(p []byte) (int, error) {
	if refusal := d.refusal; refusal != nil {
		d.refusal = nil
		if refused := refusal(); refused != nil {
			_, err := io.Copy(io.Discard, d)
			return 0, cmp.Or(err, refused)
		}
	}
	d.since.Store(new(time.Now()))
	defer d.since.Store(nil)
	return d.Reader.Read(p)
}

func (d *download) stalled() bool {
	since := d.since.Load()
	return since != nil && time.Since(*since) >= readStall
}

// forward passes on the requests that came over the library's connections.
func (t *Transport) forward() {
	for {
		select {
		case rpc := <-t.NetworkTransport.Consumer():
			var d *download
			switch req := rpc.Command.(type) {
			case *raft.RequestVoteRequest:
				// With an id, Raft refuses a candidate that is no voter in this node's configuration. If
				// that is stale, a running majority could elect no leader (hashicorp/raft#472).
				req.ID = nil
			case *raft.InstallSnapshotRequest:
				d = &download{Reader: rpc.Reader, sender: string(req.ID), refusal: func() error { return t.refuseSnapshot(req) }}
				rpc.Reader, rpc.RespChan = d, t.acceptRedundant(rpc.RespChan)
			}
			if !t.deliver(rpc) {
				return
			}
			t.download.Store(d)
		case <-t.cfg.Context.Done():
			return
		}
	}
}

// acceptRedundant passes on Raft's answer to a snapshot, with ErrRedundant turned into success.
func (t *Transport) acceptRedundant(out chan<- raft.RPCResponse) chan<- raft.RPCResponse {
	in := make(chan raft.RPCResponse, 1)
	t.wg.Go(func() {
		select {
		case a := <-in:
			if resp, ok := a.Response.(*raft.InstallSnapshotResponse); ok && errors.Is(a.Error, ErrRedundant) {
				resp.Success, a.Error = true, nil
			}
			out <- a // it has room for one answer
		case <-t.cfg.Context.Done():
		}
	})
	return in
}

// deliver hands a request to Raft. It returns false if the node stops first.
//
// While Raft reads a snapshot, it takes no request and has no deadline. If the sender froze, this node
// could neither vote nor follow another leader. So a waiting request aborts a stalled snapshot.
func (t *Transport) deliver(rpc raft.RPC) bool {
	if err := t.checkSender(rpc.Command); err != nil {
		rpc.Respond(nil, err)
		return true
	}
	select {
	case t.rpcs <- rpc:
		return true
	default:
	}
	for {
		select {
		case t.rpcs <- rpc:
			return true
		case <-t.cfg.Context.Done():
			return false
		case <-time.After(readStall / 10):
		}
		if d := t.download.Load(); d != nil && d.stalled() {
			t.cfg.Logger.Warn("aborting a snapshot because its sender is silent", "peer", raft.ServerID(d.sender))
			t.streams.disconnect(d.sender)
		}
	}
}
