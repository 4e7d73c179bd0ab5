package cluster

import (
	"context"
	"encoding/json"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// elections replaces a leader that is gone or silent, long before Raft's own timers would. A voter
// without a leader asks the others. If most of them have none either, the voter with the longest
// log stands for election. So a node that alone cannot reach the leader, because of a firewall, a
// wrong secret or a broken cable, does not disturb the others.
type elections struct {
	c     *Cluster
	wake  chan struct{}
	stood atomic.Int64
	asked atomic.Pointer[Leader] // the leader that has asked this node to take over

	mu      sync.Mutex
	last    sight
	contact time.Time     // see lastContact
	heard   time.Duration // on the judge's clock: the last request of the leader's Raft, or the last change
	changed time.Duration // on the judge's clock: the last change of leader or term
	led     time.Duration // on the judge's clock: the last sign of a leader, or the last change
}

// sight is what this node knows of the leader.
type sight struct {
	leader  Leader
	process uint64        // of the leader's process
	term    uint64        // of Raft
	failed  int           // terms since the last leader
	quiet   time.Duration // time since the last word of a leader; forever if it is gone

	unreachable bool // the leader has not answered this node for Timing.LinkTimeout
}

// same reports whether both are of one term and leader.
func (s sight) same(o sight) bool { return s.leader == o.leader && s.term == o.term }

const (
	// agrees is the part of Timing.Heartbeat, in quarters, after which a voter agrees that there is no
	// leader. The voter that asks has waited all of it, but they last heard from the leader at
	// different moments.
	agrees = 3
	// standStep is how long a voter waits for each voter with a longer log. An election on a busy
	// machine takes less. If two stand at once, both may fail.
	standStep = 200 * time.Millisecond
	// stagger separates voters that each found the other's log longer, because both grew meanwhile.
	stagger = 30 * time.Millisecond
	// lookAgain is how soon a voter asks again whether it is its turn.
	lookAgain = 10 * time.Millisecond
	// positionTime is how long a voter waits for answers beyond a majority.
	positionTime = 50 * time.Millisecond
	// mostPatience bounds how often Timing.Heartbeat is doubled, once for each term without a
	// leader. On a busy machine, elections take longer than a heartbeat.
	mostPatience = 2

	forever = time.Duration(math.MaxInt64)
)

func newElections(c *Cluster) *elections {
	return &elections{c: c, wake: make(chan struct{}, 1)}
}

func (e *elections) run() {
	tick := e.c.cfg.Pulse.Every(0)
	defer tick.Stop()
	again := time.NewTimer(lookAgain)
	defer again.Stop()
	var v vacancy
	for {
		select {
		case <-tick.C:
		case <-again.C:
		case <-e.c.judge.Gone():
		case <-e.wake:
		case <-e.c.ctx.Done():
			return
		}
		if wait := e.look(&v); wait < e.c.cfg.Timing.beat() {
			again.Reset(wait)
		}
	}
}

// takeOver lets this node stand against a leader that has asked for it.
func (e *elections) takeOver(l Leader) {
	e.asked.Store(&l)
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// observe updates how long this node has had no leader.
func (e *elections) observe() sight {
	c := e.c
	r := c.raftNow()
	e.mu.Lock()
	defer e.mu.Unlock()
	s := sight{term: r.CurrentTerm(), failed: e.last.failed}
	s.leader, s.process = c.leaders.current()
	now, contact := c.judge.Now(), c.lastContact()
	switch {
	case s.leader.Known:
		s.failed = 0
	case s.term != e.last.term && e.last.term != 0:
		s.failed++
	}
	e.countLed(s, now, !contact.Equal(e.contact))
	switch {
	case !s.same(e.last) || r.State() == raft.Leader:
		e.heard = now // after a change of term, too: an election needs its time
	case !contact.Equal(e.contact):
		// The last look was at most a beat ago, unless this process stood still.
		e.heard = max(e.heard, now-min(time.Since(contact), c.cfg.Timing.beat()))
	}
	if !s.same(e.last) {
		e.changed = now
	}
	heard, other := e.heard, s.leader.Known && !s.leader.Self
	if other {
		v := c.judge.View(s.leader.ID)
		// A leader's pings count only for a while if its Raft sends nothing.
		heard = max(heard, min(v.Led, e.heard+c.cfg.Timing.Lease()/2))
		// A leader that this node hears but cannot reach gets none of its batches.
		reached := max(e.changed, now-v.Unanswered) + c.cfg.Timing.LinkTimeout
		heard, s.unreachable = min(heard, reached), now > reached
	}
	s.quiet = now - heard
	if other && (c.judge.IsGone(s.leader.ID, s.process) || e.isAsked(s.leader)) {
		s.quiet = forever
	}
	e.last, e.contact = s, contact
	return s
}

// countLed tells OnLed how long there has been a leader. In one term, a leader leads without a
// break between two signs of it. spoke reports whether another node's Raft has sent something.
// Called with the lock held.
func (e *elections) countLed(s sight, now time.Duration, spoke bool) {
	leads := s.leader.Known && spoke
	if s.leader.Self {
		leads = e.c.raftNow().State() == raft.Leader && e.c.hasMajority()
	}
	same := s.same(e.last)
	if same && leads && e.c.cfg.OnLed != nil {
		e.c.cfg.OnLed(now - e.led)
	}
	if leads || !same {
		e.led = now
	}
}

func (e *elections) isAsked(l Leader) bool {
	asked := e.asked.Load()
	return asked != nil && *asked == l
}

// vacancy says since when most voters have had no leader, on the judge's clock.
type vacancy struct {
	sight
	since time.Duration
	runs  bool
}

// look stands for election when it is this node's turn. It returns how long the next look can wait.
func (e *elections) look(v *vacancy) (wait time.Duration) {
	c := e.c
	s := e.observe()
	if s.unreachable {
		// Drop the connection for batches: after a long outage, TCP retransmits only once a minute.
		c.proposals.leaderChanged(Leader{})
	}
	patience := c.cfg.Timing.Heartbeat << min(s.failed, mostPatience)
	if s.quiet < patience {
		v.runs = false
		return patience - s.quiet
	}
	if !c.mayStand() || c.diskHangs(time.Now()) {
		v.runs = false
		return forever
	}
	former := s.leader.ID
	if c.judge.View(former).Process > s.process {
		former = "" // it has returned as a voter like the others
	}
	rank, place, term, agree := e.poll(former)
	if !agree && !e.isAsked(s.leader) {
		v.runs = false
		// Other voters may notice a moment later that the leader is gone. If they do not, only this
		// node cannot reach it.
		if s.quiet == forever && c.judge.View(s.leader.ID).For < c.cfg.Timing.Heartbeat {
			return lookAgain
		}
		return forever
	}
	now := c.judge.Now()
	if !v.runs || !v.same(s) {
		*v = vacancy{sight: s, since: now, runs: true}
	}
	if rank > 0 && now-v.since < time.Duration(rank)*standStep+time.Duration(place)*stagger {
		return lookAgain
	}
	if now := e.observe(); now.quiet < patience || !now.same(s) {
		return lookAgain // there was a leader or another candidate meanwhile
	}
	v.runs = false
	e.stood.Add(1)
	c.log.Info("starting an election", "previous", c.NameOf(s.leader.ID), "gone", s.quiet == forever, "term", s.term, "rank", rank)
	if err := c.transport.Stand(c.raftNow(), term, c.cfg.Timing.Heartbeat); err != nil {
		c.log.Warn("cannot start an election", "error", err)
	}
	return forever
}

// mayStand reports whether this node votes, or has the entry that removes it. If that entry is not
// committed, the others may need this node's vote, and cannot get it for their shorter logs. So it
// must lead until they have the entry (Ongaro's thesis, 4.2.2).
func (c *Cluster) mayStand() bool {
	s, member := c.server(c.cfg.ID)
	return member && s.Suffrage == raft.Voter || !member && c.state.WasMember()
}

// poll asks the other voters, except the former leader, for their positions. agree reports whether
// most voters have no leader. rank is how many voters should stand before this one: they have a
// longer log, or an equal one and a lower id. place is how many have a lower id. A removed node
// does not count itself, and gets no agreement unless its log is the longest.
//
// term is the highest term of those voters. It can rise without this node hearing of it: a
// candidate that has missed this node's promotion does not ask for its vote.
//
// This node reads its own position first. So of two voters with growing logs, both wait rather than
// both stand.
func (e *elections) poll(former string) (rank, place int, term uint64, agree bool) {
	c := e.c
	own := c.position()
	type answer struct {
		id string
		position
		err error
	}
	voters := c.Voters()
	answers := make(chan answer, len(voters)) // has room for late answers
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.Timing.Heartbeat/2)
	defer cancel()
	waiting, votes := 0, 0
	isVoter := slices.Contains(voters, c.cfg.ID)
	if isVoter {
		votes++
	}
	for _, id := range voters {
		if id == c.cfg.ID || id == former || c.IsSilent(id) || !c.members.Linked(id) {
			continue
		}
		waiting++
		c.wg.Go(func() {
			p, err := c.askPosition(ctx, id)
			answers <- answer{id, p, err}
		})
	}
	best := true // no other voter has as much of the log
	short := time.NewTimer(positionTime)
	defer short.Stop()
	agree = votes > len(voters)/2
	for ; waiting > 0; waiting-- {
		var enough <-chan time.Time // never, until a majority agrees
		if agree {
			enough = short.C
		}
		select {
		case a := <-answers:
			switch {
			case a.err != nil:
				best = false
				rank++
				continue
			case a.Quiet >= c.cfg.Timing.Heartbeat*agrees/4:
				votes++
				agree = votes > len(voters)/2
			}
			term = max(term, a.Term)
			best = best && own.better(a.position)
			if a.id < c.cfg.ID {
				place++
			}
			if a.Term > own.Term || a.better(own) || (!own.better(a.position) && a.id < c.cfg.ID) {
				rank++
			}
		case <-enough:
			return rank + waiting, place, term, agree && (isVoter || best)
		}
	}
	if c.drained.Load() && !best {
		rank += len(voters) // all others come first, if any of them can be elected
	}
	return rank, place, term, agree && (isVoter || best)
}

// IsSilent reports whether another node is gone, or has not answered a ping in time.
func (c *Cluster) IsSilent(id string) bool {
	v := c.judge.View(id)
	return v.Gone || v.Unanswered > c.cfg.Timing.Heartbeat+c.cfg.Timing.Ping
}

// answering counts the voters that answer, this node included, and all voters.
func (c *Cluster) answering() (answer, voters int) {
	for _, id := range c.Voters() {
		voters++
		if id == c.cfg.ID || !c.IsSilent(id) {
			answer++
		}
	}
	return answer, voters
}

// hasMajority reports whether most voters answer.
func (c *Cluster) hasMajority() bool {
	answer, voters := c.answering()
	return answer > voters/2
}

// diskHangs reports whether a disk operation is overdue right now, so this node should not lead.
func (c *Cluster) diskHangs(now time.Time) bool {
	_, age := c.cfg.DiskMonitor.Oldest(now)
	return age >= c.cfg.Timing.Heartbeat/2
}

// position is how far a node's log goes, and for how long the node has had no leader.
type position struct {
	LastTerm, LastIndex uint64
	Term                uint64
	Quiet               time.Duration
}

func (p position) better(q position) bool {
	return p.LastTerm > q.LastTerm || (p.LastTerm == q.LastTerm && p.LastIndex > q.LastIndex)
}

// methodPosition: nothing → position.
const methodPosition = "cluster.position"

func (c *Cluster) position() position {
	s := c.elections.observe()
	p := position{LastIndex: c.raftNow().LastIndex(), Term: s.term, Quiet: s.quiet}
	var l raft.Log
	if err := c.store.Log.Read(p.LastIndex, &l); err == nil {
		p.LastTerm = l.Term
	} else if newest, err := c.newest(); err == nil {
		p.LastIndex, p.LastTerm = newest.Index, newest.Term
	}
	return p
}

func (c *Cluster) onPosition(context.Context, string, []byte) ([]byte, error) {
	return json.Marshal(c.position())
}

func (c *Cluster) askPosition(ctx context.Context, id string) (position, error) {
	b, err := c.members.Call(ctx, id, methodPosition, nil)
	if err != nil {
		return position{}, err
	}
	var p position
	err = json.Unmarshal(b, &p)
	return p, err
}

// standFirst makes this node a candidate at once, in a cluster where no other node can lead yet.
func (c *Cluster) standFirst() {
	r := c.raftNow()
	if _, leader := r.LeaderWithID(); leader != "" || r.State() != raft.Follower || !c.isVoter(c.cfg.ID) {
		return
	}
	if err := c.transport.Stand(r, 0, c.cfg.Timing.Heartbeat); err != nil {
		c.log.Debug("cannot start the first election", "error", err)
	}
}
