package alarm

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// ExchangePeriod is the period of the tick for Exchange.Run.
	ExchangePeriod = time.Second
	// refresh is how often each node is called although nothing seems to have changed.
	refresh     = 10 * time.Second
	callTimeout = 2 * time.Second
)

// Peers are the nodes of the cluster.
type Peers interface {
	// LivingNodes returns the names of the living nodes, by id.
	LivingNodes() map[string]string
	// TellAlarms sends the alarms of this node to another one and returns those of the other.
	TellAlarms(ctx context.Context, node string, own Report) (Report, error)
}

// An Exchange knows the alarms of all nodes. Each node sends its changes to all living nodes, and
// the answer has the alarms of the other. This needs no log, which a full disk may keep from
// growing.
type Exchange struct {
	node    string // id
	log     *slog.Logger
	onLow   func(Set)
	board   Board
	changed chan struct{} // capacity 1

	mu    sync.Mutex
	own   Report
	peers map[string]*peer
}

// A peer is what another node knows of this one.
type peer struct {
	busy    bool // a call is under way
	version uint64
	at      time.Time
}

// NewExchange returns the exchange of a node, given by id. onLow receives what any node is low on;
// it must not block.
func NewExchange(node string, log *slog.Logger, onLow func(Set)) *Exchange {
	return &Exchange{
		node: node, log: log, onLow: onLow, changed: make(chan struct{}, 1), peers: make(map[string]*peer),
		own: Report{Instance: uint64(time.Now().UnixNano()), Version: 1},
	}
}

// Raise takes the alarms of this node and returns those before.
func (x *Exchange) Raise(now Set) (before Set) {
	x.mu.Lock()
	if before = x.own.Raised; now != before {
		x.own.Raised = now
		x.own.Version++
	}
	own := x.own
	x.mu.Unlock()
	x.board.Put(x.node, own)
	x.onLow(x.board.All())
	x.wake()
	return before
}

func (x *Exchange) wake() {
	select {
	case x.changed <- struct{}{}:
	default:
	}
}

// Raised returns the alarms of all nodes, by id.
func (x *Exchange) Raised() map[string]Set { return x.board.Raised() }

// Run keeps the nodes informed of each other until ctx ends.
func (x *Exchange) Run(ctx context.Context, tick <-chan time.Time, peers Peers) {
	var calls sync.WaitGroup
	defer calls.Wait()
	for {
		x.spread(ctx, peers, &calls)
		select {
		case <-ctx.Done():
			return
		case <-tick:
		case <-x.changed:
		}
	}
}

// spread clears the alarms of lost nodes, and calls nodes that lack ours or were not asked lately.
func (x *Exchange) spread(ctx context.Context, peers Peers, calls *sync.WaitGroup) {
	alive := peers.LivingNodes()
	isAlive := func(id string) bool { _, ok := alive[id]; return ok || id == x.node }
	for _, id := range x.board.Keep(isAlive) {
		x.log.Debug("alarms of a lost node cleared", "peer_id", id)
	}
	x.onLow(x.board.All())

	x.mu.Lock()
	defer x.mu.Unlock()
	for id := range x.peers {
		if !isAlive(id) {
			delete(x.peers, id)
		}
	}
	for id, name := range alive {
		if id == x.node {
			continue
		}
		p := x.peers[id]
		if p == nil {
			p = new(peer)
			x.peers[id] = p
		}
		if p.busy || p.version == x.own.Version && time.Since(p.at) < refresh {
			continue
		}
		p.busy = true
		own := x.own
		calls.Go(func() { x.call(ctx, peers, id, name, p, own) })
	}
}

// call exchanges alarms with one node. After a failure, the next tick tries again.
func (x *Exchange) call(ctx context.Context, peers Peers, id, name string, p *peer, own Report) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	theirs, err := peers.TellAlarms(ctx, id, own)
	if err == nil {
		x.take(id, theirs)
	} else {
		x.log.Debug("cannot exchange alarms", "with", name, "err", err)
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	p.busy = false
	if err != nil {
		return
	}
	p.version, p.at = own.Version, time.Now()
	if own.Version != x.own.Version {
		x.wake()
	}
}

// Answer takes the alarms of another node and returns those of this one.
func (x *Exchange) Answer(node string, theirs Report) Report {
	x.take(node, theirs)
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.own
}

func (x *Exchange) take(node string, theirs Report) {
	if x.board.Put(node, theirs) {
		x.log.Debug("alarms of another node changed", "peer_id", node, "low_on", theirs.Raised.Resources())
		x.onLow(x.board.All())
	}
}
