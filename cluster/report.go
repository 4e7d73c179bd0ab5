package cluster

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"warren/cluster/events"
)

// reporter tells operators what this node sees happen to the cluster: one log line and one event
// (Config.OnEvent) for each change. It decides nothing.
type reporter struct {
	c    *Cluster
	wake chan struct{}

	peers map[string]*peer // the members, this node included

	stopping sync.Map // member id → the number of its last process that announced an orderly stop

	leader     Leader    // the last one reported
	leaderless time.Time // since when there is no leader with a majority; zero if there is one
	warned     bool      // this time without a leader has been reported

	looked  time.Time
	judged  time.Duration // the judge's clock at that time
	resumed time.Time     // the end of this process's last pause
}

// A peer is what the reporter has said about a member.
type peer struct {
	process uint64 // 0 until the member has answered this process
	lost    bool
	lostAt  time.Duration // on the judge's clock
	since   time.Time     // when the lost member was last heard; zero if unknown
}

const (
	// leaderlessWarning is longer than an election after a silent leader.
	leaderlessWarning = 2 * time.Second
	// pauseWarning is the shortest pause of this process that is reported.
	pauseWarning = time.Second
)

func newReporter(c *Cluster) *reporter {
	return &reporter{c: c, wake: make(chan struct{}, 1), peers: make(map[string]*peer)}
}

// leaderChanged makes the reporter look at once, so that it times the election.
func (r *reporter) leaderChanged() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// ExpectStop records that the running process of a member stops on request. Its end is then
// reported as a stop, without a warning. It affects only the log and the events.
func (c *Cluster) ExpectStop(id string) { c.reporter.stopping.Store(id, c.judge.View(id).Process) }

func (r *reporter) run() {
	tick := r.c.cfg.Pulse.Every(r.c.cfg.Timing.Heartbeat / 2)
	defer tick.Stop()
	for _, s := range r.c.servers() {
		r.peers[string(s.ID)] = new(peer)
	}
	r.looked, r.judged = time.Now(), r.c.judge.Now()
	for {
		select {
		case <-tick.C:
		case <-r.wake:
		case <-r.c.ctx.Done():
		}
		if r.c.ctx.Err() != nil {
			return // closed connections would look like lost nodes
		}
		now, leader := time.Now(), r.c.Leader()
		r.checkPause(now)
		r.checkMembers()
		for _, id := range slices.Sorted(maps.Keys(r.peers)) {
			if id != r.c.cfg.ID {
				r.checkPeer(now, id, id == r.leader.ID && leader.ID != id)
			}
		}
		r.checkLeader(now, leader)
	}
}

// emit completes an event about a node, and passes it on.
func (r *reporter) emit(kind events.Kind, id string, e events.Event) events.Event {
	e.Time, e.Kind, e.Node, e.NodeID, e.SeenBy = time.Now().UnixMilli(), kind, r.c.NameOf(id), id, []string{r.c.cfg.Name}
	if r.c.cfg.OnEvent != nil {
		r.c.cfg.OnEvent(e)
	}
	return e
}

// checkPause compares real time with the judge's clock, which stops while this process does.
func (r *reporter) checkPause(now time.Time) {
	judged := r.c.judge.Now()
	if pause := now.Sub(r.looked) - (judged - r.judged); pause >= pauseWarning {
		r.resumed = now
		e := r.emit(events.Paused, r.c.cfg.ID, events.Event{Millis: pause.Milliseconds(), Detail: "its process was suspended, or got no CPU"})
		r.c.log.Warn("this node did not run: its process was suspended, or got no CPU", "for", e.Duration())
	}
	r.looked, r.judged = now, judged
}

// checkMembers reports committed joins and removals. A new node replays changes from before its own
// join, and does not report those.
func (r *reporter) checkMembers() {
	conf, settled := r.c.settled()
	if !settled {
		return
	}
	wasMember := r.peers[r.c.cfg.ID] != nil
	for id := range r.peers {
		if conf.has(id) {
			continue
		}
		delete(r.peers, id)
		r.stopping.Delete(id)
		if wasMember {
			r.c.log.Info("node removed", "peer", r.emit(events.Removed, id, events.Event{}).Node, "peer_id", id)
		}
	}
	for _, s := range conf.servers {
		id := string(s.ID)
		if r.peers[id] != nil {
			continue
		}
		r.peers[id] = new(peer)
		if wasMember || id == r.c.cfg.ID {
			r.c.log.Info("node joined", "peer", r.emit(events.Joined, id, events.Event{}).Node, "peer_id", id)
		}
	}
}

// checkPeer reports that a member has stopped, is lost or has returned. A leader that was deposed
// for its silence is lost at once, so that the cause of an election comes before its result.
func (r *reporter) checkPeer(now time.Time, id string, deposed bool) {
	p, v, t := r.peers[id], r.c.judge.View(id), r.c.cfg.Timing
	// Pings are a second apart, but a leader also sends a sign of life at each beat.
	silence := min(v.Unanswered, v.Unheard)
	deposed = deposed && v.Led >= v.Followed && silence >= t.Heartbeat*agrees/4
	lose := func(since time.Time, reason string) {
		p.lost, p.lostAt, p.since = true, r.c.judge.Now(), since
		if process, _ := r.stopping.Load(id); process == cmp.Or(p.process, v.Process) {
			r.c.log.Info("node stopped on request", "peer", r.emit(events.Stopped, id, events.Event{}).Node)
			return
		}
		r.c.log.Warn("node lost", "peer", r.emit(events.Lost, id, events.Event{Detail: reason}).Node, "reason", reason)
	}
	const ended = "its process has ended"
	switch {
	case p.lost:
		if v.Gone || r.c.judge.Now()-v.Unanswered <= p.lostAt || v.Unanswered >= t.LinkTimeout || !r.c.members.Linked(id) {
			return
		}
		p.lost, p.process = false, v.Process
		e := r.emit(events.Returned, id, events.Event{Millis: millisSince(now, p.since)})
		r.c.log.Info("node returned", withDuration("away_for", e, "peer", e.Node)...)
	case p.process == 0 && r.c.members.Linked(id):
		p.process = v.Process
	case p.process == 0: // the members of a cluster start at different times
		if v.Unanswered >= t.LinkTimeout {
			lose(time.Time{}, "no answer since "+r.c.cfg.Name+" started")
		}
	case v.Gone:
		lose(now.Add(-v.For), ended)
	case v.Process > p.process: // restarted between two looks
		lose(time.Time{}, ended)
	case deposed:
		lose(now.Add(-silence), fmt.Sprintf("silent for %v", silence.Round(100*time.Millisecond)))
	case v.Unanswered >= t.LinkTimeout:
		lose(now.Add(-v.Unanswered), fmt.Sprintf("no answer for %v", v.Unanswered.Round(time.Second)))
	}
}

// checkLeader reports a new leader, and a long time without one.
func (r *reporter) checkLeader(now time.Time, l Leader) {
	c := r.c
	led := l.Known && c.HasLeader()
	elected := l.Known && l != r.leader
	if r.leader.Known && (!led || elected) {
		if p := r.peers[r.leader.ID]; p != nil && p.lost && !p.since.IsZero() && (r.leaderless.IsZero() || p.since.Before(r.leaderless)) {
			r.leaderless = p.since
		}
		if !led {
			r.leaderless = cmp.Or(r.leaderless, now)
		}
	}
	e := events.Event{Millis: millisSince(now, r.leaderless)}
	switch {
	case elected:
		if now.Sub(r.resumed) < c.cfg.Timing.Lease() {
			e.Millis = 0 // this node has missed the election
		}
		e.Term = l.Term
		args := []any{"leader", c.NameOf(l.ID), "term", l.Term}
		if r.leader.Known {
			e.Previous = c.NameOf(r.leader.ID)
			args = append(args, "previous", e.Previous)
		}
		c.log.Info("leader", withDuration("leaderless_for", r.emit(events.Leader, l.ID, e), args...)...)
		r.leader = l
	case led && r.warned:
		c.log.Info("leader is back", withDuration("leaderless_for", r.emit(events.LeaderBack, c.cfg.ID, e), "leader", c.NameOf(l.ID))...)
	case !led:
		if !r.warned && e.Duration() >= leaderlessWarning {
			r.warned = true
			reason := c.describeVoters() + r.silentVoters()
			r.emit(events.NoLeader, c.cfg.ID, events.Event{Detail: reason})
			c.log.Warn("no leader: this node confirms and delivers nothing", "reason", reason)
		}
		return
	}
	r.leaderless, r.warned = time.Time{}, false
}

// silentVoters names the voters that do not answer, in parentheses.
func (r *reporter) silentVoters() string {
	var names []string
	for _, id := range r.c.Voters() {
		if id != r.c.cfg.ID && r.c.IsSilent(id) {
			names = append(names, r.c.NameOf(id))
		}
	}
	if names == nil {
		return ""
	}
	slices.Sort(names)
	return " (missing: " + strings.Join(names, ", ") + ")"
}

// millisSince returns at least 1, or 0 if since is zero.
func millisSince(now, since time.Time) int64 {
	if since.IsZero() {
		return 0
	}
	return max(1, now.Sub(since).Milliseconds())
}

// withDuration adds the event's duration to the arguments of a log line, if it is known.
func withDuration(key string, e events.Event, args ...any) []any {
	if e.Millis == 0 {
		return args
	}
	return append(args, key, e.Duration())
}
