// Package divergence compares the history hashes of nodes (fsm.Machine.Hash), and decides whether
// this node has diverged. Package node carries the reports and stops a diverged node.
//
// The only evidence is two different hashes for one log index. Lag, restarts and lost or late
// reports delay a verdict, but cannot cause one.
package divergence

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

// Period is the period of the tick for Detector.Run.
const Period = 500 * time.Millisecond

// A Report is what two nodes exchange. Its JSON form travels between them.
type Report struct {
	Node        string       `json:"node"`                  // id
	Checkpoints []Checkpoint `json:"checkpoints,omitempty"` // newest first
	Stopped     bool         `json:"stopped,omitempty"`     // the node has diverged and stops serving
}

// A Member is a node of the cluster.
type Member struct {
	ID, Name     string
	Voter, Alive bool
}

// Cluster is how a Detector reaches the other nodes.
type Cluster interface {
	// HashPeers returns all members, including this node.
	HashPeers() []Member
	// ExchangeHashes sends this node's report to another node, and returns that node's report.
	ExchangeHashes(ctx context.Context, node string, own Report) (Report, error)
}

// A Peer is the result of the comparisons with another node.
type Peer struct {
	DiffersAt uint64 // an index at which the hashes differ; 0 if none is known
	Stopped   bool   // see Report
}

type peer struct {
	Peer
	name   string     // empty before the first tick
	agreed Checkpoint // the last entry of this node, if the last exchange confirmed it
	busy   bool       // a call is under way
}

// A Detector compares the history of one node with those of the others. Its methods may be called
// from any goroutine.
type Detector struct {
	node     string // id
	log      *slog.Logger
	mismatch chan struct{} // capacity 1; wakes Run

	mu      sync.Mutex
	history history
	peers   map[string]*peer
}

// NewDetector returns the detector of a node, given by id.
func NewDetector(node string, log *slog.Logger) *Detector {
	return &Detector{node: node, log: log, mismatch: make(chan struct{}, 1), peers: make(map[string]*peer)}
}

// Applied records the hash after an entry.
func (d *Detector) Applied(index, hash uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.history.add(Checkpoint{index, hash})
}

// Restored records the hash of a snapshot. Earlier checkpoints and comparisons describe a state
// that the node no longer has.
func (d *Detector) Restored(index, hash uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.history = history{last: Checkpoint{index, hash}}
	d.history.rings[0][index%perLevel] = d.history.last
	for _, p := range d.peers {
		p.DiffersAt = 0
	}
}

// Run exchanges reports with the voters at each tick. It returns why this node has diverged, or ""
// when ctx ends. An idle cluster exchanges nothing once its nodes agree.
func (d *Detector) Run(ctx context.Context, tick <-chan time.Time, c Cluster) (reason string) {
	var calls sync.WaitGroup
	defer calls.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for {
		ticked := false
		select {
		case <-ctx.Done():
			return ""
		case <-d.mismatch:
		case <-tick:
			ticked = true
		}
		members := c.HashPeers()
		if reason := d.verdict(members); reason != "" {
			return reason
		}
		for _, m := range members {
			if ticked && m.Voter && m.Alive && d.begin(m.ID) {
				calls.Go(func() { d.call(ctx, c, m) })
			}
		}
	}
}

// verdict returns why this node has diverged, or "". It has diverged if so many voters differ from
// it that the remaining ones are no majority. Voters that have not been compared count in its
// favour.
func (d *Detector) verdict(members []Member) string {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.peers, func(id string, p *peer) bool {
		return !p.busy && !slices.ContainsFunc(members, func(m Member) bool { return m.ID == id })
	})
	var voters int
	var differ []string
	var index uint64
	for _, m := range members {
		if m.ID != d.node {
			d.peer(m.ID).name = m.Name
		}
		if !m.Voter {
			continue
		}
		voters++
		if p := d.peers[m.ID]; p != nil && p.DiffersAt != 0 {
			differ, index = append(differ, m.Name), max(index, p.DiffersAt)
		}
	}
	if len(differ) == 0 || voters-len(differ) > voters/2 {
		return ""
	}
	return fmt.Sprintf("at log index %d, its history hash disagrees with %d of %d voters (%s)",
		index, len(differ), voters, strings.Join(differ, ", "))
}

// begin reports whether a call to a node is due, and marks it as under way.
func (d *Detector) begin(node string) bool {
	if node == d.node {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.peer(node)
	if p.busy || p.agreed == d.history.last {
		return false
	}
	p.busy = true
	return true
}

// call exchanges reports with one node. After a failure, the next tick retries.
func (d *Detector) call(ctx context.Context, c Cluster, m Member) {
	theirs, err := c.ExchangeHashes(ctx, m.ID, d.Report())
	if err == nil {
		d.Answer(theirs)
	} else {
		d.log.Debug("cannot compare history hashes", "with", m.Name, "err", err)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.peer(m.ID).busy = false
}

// peer returns the record of a node. The caller holds d.mu.
func (d *Detector) peer(node string) *peer {
	if d.peers[node] == nil {
		d.peers[node] = new(peer)
	}
	return d.peers[node]
}

// Report returns the report of this node.
func (d *Detector) Report() Report {
	d.mu.Lock()
	h := d.history
	d.mu.Unlock()
	return Report{Node: d.node, Checkpoints: h.checkpoints()}
}

// Answer compares the report of another node, and returns the report of this one.
func (d *Detector) Answer(theirs Report) Report {
	own, differsAt := d.record(theirs)
	if differsAt != 0 {
		d.mu.Lock()
		name := cmp.Or(d.peer(theirs.Node).name, theirs.Node)
		d.mu.Unlock()
		d.log.Error("another node has a different history hash; see \"Node diverged\" in docs/runbooks.md",
			"peer", name, "index", differsAt)
		select {
		case d.mismatch <- struct{}{}:
		default:
		}
	}
	return Report{Node: d.node, Checkpoints: own}
}

// record compares a report. It returns this node's checkpoints, and the index of a new mismatch or
// 0.
func (d *Detector) record(theirs Report) (own []Checkpoint, differsAt uint64) {
	d.mu.Lock()
	defer d.mu.Unlock()
	own = d.history.checkpoints()
	index, equal := compare(own, theirs.Checkpoints)
	p := d.peer(theirs.Node)
	p.Stopped = p.Stopped || theirs.Stopped // a node returns only with a new id
	p.agreed = Checkpoint{}
	switch {
	case !equal && p.DiffersAt == 0:
		p.DiffersAt, differsAt = index, index
	case equal && index >= p.DiffersAt: // a snapshot may have replaced the other node's history
		p.DiffersAt = 0
		if index == d.history.last.Index {
			p.agreed = d.history.last
		}
	}
	return own, differsAt
}

// Peer returns what is known of another node.
func (d *Detector) Peer(node string) Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.peers[node]; p != nil {
		return p.Peer
	}
	return Peer{}
}
