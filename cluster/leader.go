package cluster

import (
	"context"
	"slices"
	"sync"

	"github.com/hashicorp/raft"

	"warren/cluster/pulse"
)

// leaderWatch follows who leads and passes on each change, in order.
type leaderWatch struct {
	c       *Cluster
	changed chan raft.Observation // a signal only: its content may be old

	mu      sync.Mutex
	now     Leader
	process uint64 // of the leader's process
	untold  []Leader
	arrived chan struct{}
}

func newLeaderWatch(c *Cluster) *leaderWatch {
	return &leaderWatch{c: c, changed: make(chan raft.Observation, 1), arrived: make(chan struct{}, 1)}
}

// current returns the leader, and which process of that node leads.
func (w *leaderWatch) current() (l Leader, process uint64) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.now, w.process
}

// AwaitSole returns when no other node can believe that it leads: each other voter is gone,
// follows, or has been silent for Timing.Lease.
func (c *Cluster) AwaitSole(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Timing.Lease())
	defer cancel()
	step := c.cfg.Timing.beat()
	since := c.judge.Now() + step // earlier answers may have been on their way for some time
	for ctx.Err() == nil {
		mayLead := func(id string) bool {
			v := c.judge.View(id)
			return id != c.cfg.ID && !v.Gone && v.Followed <= since
		}
		if !slices.ContainsFunc(c.Voters(), mayLead) {
			return
		}
		pulse.Pause(ctx, step)
	}
}

func (w *leaderWatch) run() {
	r := w.c.raftNow()
	o := raft.NewObserver(w.changed, false, func(o *raft.Observation) bool {
		switch o.Data.(type) {
		case raft.LeaderObservation, raft.RaftState:
			return true
		}
		return false
	})
	r.RegisterObserver(o)
	defer r.DeregisterObserver(o)
	for {
		w.look(r)
		select {
		case <-w.changed:
		case <-w.c.ctx.Done():
			return
		}
	}
}

// look reads the leader and the term. They belong together if the term is the same before and
// after.
func (w *leaderWatch) look(r *raft.Raft) {
	var l Leader
	for {
		l.Term = r.CurrentTerm()
		_, id := r.LeaderWithID()
		l.ID, l.Known, l.Self = string(id), id != "", string(id) == w.c.cfg.ID
		if r.CurrentTerm() == l.Term {
			break
		}
	}
	w.mu.Lock()
	if l == w.now || (!l.Known && !w.now.Known) {
		w.mu.Unlock()
		return
	}
	// The process that leads has greeted this node before its first request.
	w.now, w.process = l, w.c.judge.View(l.ID).Process
	w.untold = append(w.untold, l)
	w.mu.Unlock()
	w.c.transport.Forget()
	w.c.proposals.leaderChanged(l)
	w.c.wake()
	w.c.reporter.leaderChanged()
	select {
	case w.arrived <- struct{}{}:
	default:
	}
}

// announce calls OnLeader.
func (w *leaderWatch) announce() {
	for {
		select {
		case <-w.arrived:
		case <-w.c.ctx.Done():
			return
		}
		w.mu.Lock()
		todo := w.untold
		w.untold = nil
		w.mu.Unlock()
		if w.c.cfg.OnLeader == nil {
			continue
		}
		for _, l := range todo {
			w.c.cfg.OnLeader(l)
		}
	}
}

// verifyLeader returns nil if this node still led at the time of the call: most voters know no
// later term. Raft's own check counts members without a vote (hashicorp/raft#725).
func (c *Cluster) verifyLeader() error {
	term, leads := c.leadingTerm()
	if !leads {
		return ErrNoLeader
	}
	ctx, cancel := context.WithTimeout(c.ctx, callTime)
	defer cancel()
	voters := c.Voters()
	agrees := make(chan bool, len(voters))
	for _, id := range voters {
		go func() {
			p, err := c.askPosition(ctx, id)
			agrees <- err == nil && p.Term <= term
		}()
	}
	needed := len(voters)/2 + 1
	for range voters {
		if <-agrees {
			if needed--; needed == 0 {
				return nil
			}
		}
	}
	return ErrNoLeader
}
