package cluster

import (
	"math/rand/v2"
	"sync"
	"time"

	"warren/cluster/pulse"
)

// refusalPause delays the refusal of a batch while there is no leader, so that the caller does not
// propose it again in a busy loop.
const refusalPause = 5 * time.Millisecond

// proposals are this node's own batches on their way to the leader.
//
// They travel in generations. A generation goes to one leader over one way: the local submitter, or
// one connection. Its batches enter the log in order, and none after a batch that did not. After
// such a failure, new batches wait until the generation has all its answers. They become the next
// generation.
type proposals struct {
	c  *Cluster
	wg sync.WaitGroup

	mu     sync.Mutex
	closed bool
	now    *generation
	next   []proposal // wait for the end of a failed generation
}

type proposal struct {
	batch []byte
	done  func(Answer)
}

type generation struct {
	leader      Leader
	send        func(id uint64, batch []byte)
	abandon     func()
	nextID      uint64
	outstanding map[uint64]func(Answer)
	failed      bool
}

func newProposals(c *Cluster) *proposals { return &proposals{c: c} }

// Propose sends a batch to the leader, which puts it in the log. It returns at once. done is called
// exactly once, on any goroutine, but never within Propose. It must not block.
//
// Batches of one goroutine enter the log in order. If one is not Committed, later ones that were
// proposed before its answer are not committed either, unless the answer was Unknown. After Refused
// or Unknown, the caller proposes them again in order; then the log may have a batch twice.
//
// The batch changes owner, because Prepare writes into it, and Raft and the state machine keep it.
// To propose it again, the caller needs a copy.
func (c *Cluster) Propose(batch []byte, done func(Answer)) {
	c.proposals.propose(proposal{batch, done})
}

func (p *proposals) propose(pr proposal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(pr.batch) > MaxBatch {
		p.refuse([]proposal{pr}, 0)
		return
	}
	if p.now != nil && p.now.failed {
		p.next = append(p.next, pr)
		return
	}
	if p.now == nil && !p.begin() {
		p.refuse([]proposal{pr}, refusalPause)
		return
	}
	p.now.add(pr)
}

// refuse answers on a goroutine of its own. The caller holds the lock.
func (p *proposals) refuse(prs []proposal, after time.Duration) {
	p.wg.Go(func() {
		pulse.Pause(p.c.ctx, after)
		for _, pr := range prs {
			pr.done(Refused)
		}
	})
}

// begin starts a generation with the present leader. The caller holds the lock.
func (p *proposals) begin() bool {
	leader := p.c.Leader()
	if !leader.Known {
		return false
	}
	// Ids begin at random, so that a reference never names a batch of another generation.
	g := &generation{leader: leader, nextID: rand.Uint64() >> 1, outstanding: make(map[uint64]func(Answer))}
	if leader.Self {
		src := &source{answer: func(id uint64, a Answer) { p.answer(g, id, a) }}
		g.send = func(id uint64, batch []byte) {
			p.c.submitter.put(submission{from: src, id: id, batch: batch})
		}
		g.abandon = src.fail // the batches in Raft's hands still get their answers
	} else {
		l := newBatchLink(p.c, leader.ID)
		l.answer = func(id uint64, a Answer) { p.answer(g, id, a) }
		l.ended = func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.fail(g)
		}
		g.send, g.abandon = l.send, l.abandon
		p.wg.Go(func() { l.run(p.c.ctx) })
	}
	p.now = g
	return true
}

func (g *generation) add(pr proposal) {
	g.nextID++
	g.outstanding[g.nextID] = pr.done
	g.send(g.nextID, pr.batch)
}

// answer passes on the outcome of a batch.
func (p *proposals) answer(g *generation, id uint64, a Answer) {
	p.mu.Lock()
	done := g.outstanding[id]
	delete(g.outstanding, id)
	if a == Committed {
		p.nextGeneration(g)
	} else {
		p.fail(g)
	}
	p.mu.Unlock()
	if done != nil {
		done(a)
	}
}

// nextGeneration begins the next generation once a failed one has no batch left. The caller holds
// the lock.
func (p *proposals) nextGeneration(g *generation) {
	if p.now != g || !g.failed || len(g.outstanding) > 0 {
		return
	}
	p.now = nil
	waiting := p.next
	p.next = nil
	if len(waiting) == 0 {
		return
	}
	if p.closed || !p.begin() {
		p.refuse(waiting, refusalPause)
		return
	}
	for _, pr := range waiting {
		p.now.add(pr)
	}
}

// fail ends a generation. The caller holds the lock.
func (p *proposals) fail(g *generation) {
	if !g.failed {
		g.failed = true
		g.abandon()
	}
	p.nextGeneration(g)
}

// leaderChanged ends the generation that goes to another leader or term.
func (p *proposals) leaderChanged(l Leader) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.now != nil && (l.ID != p.now.leader.ID || l.Term != p.now.leader.Term) {
		p.fail(p.now)
	}
}

// stop refuses all batches from now on.
func (p *proposals) stop() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	if p.now != nil {
		p.fail(p.now)
	}
}

// wait returns when all callbacks have returned. Call stop first.
func (p *proposals) wait() { p.wg.Wait() }
