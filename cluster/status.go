package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/hashicorp/raft"
)

// Members returns the members of the cluster, and the nodes that gossip has found and that may join
// it. They are sorted by name, then id.
func (c *Cluster) Members() []Member {
	leader := c.Leader()
	byID := make(map[string]*Member)
	add := func(id string) *Member {
		if byID[id] == nil {
			byID[id] = &Member{ID: id}
		}
		return byID[id]
	}
	for _, s := range c.servers() {
		m := add(string(s.ID))
		m.Member, m.Voter = true, s.Suffrage == raft.Voter
	}
	for _, n := range c.members.Seen() {
		// Gossip remembers a stopped or removed node for some seconds.
		_, removed := c.applied.Load().removed[n.ID]
		if (n.Cluster == "" || n.Cluster == c.ID()) && c.members.Alive(n.ID) && (!removed || n.ID == c.cfg.ID) {
			add(n.ID)
		}
	}
	out := make([]Member, 0, len(byID))
	for id, m := range byID {
		m.Self = id == c.cfg.ID
		m.Leader = leader.Known && leader.ID == id
		m.Alive = c.members.Alive(id)
		n, _ := c.members.Node(id)
		m.Name, m.Addr, m.Tags, m.Drained = n.Name, n.Addr, n.Tags, n.Drained
		if m.Member && !m.Self {
			m.Problem = c.members.Problem(id)
		}
		out = append(out, *m)
	}
	slices.SortFunc(out, func(a, b Member) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), strings.Compare(a.ID, b.ID))
	})
	return out
}

// Warnings says what an operator should correct though the node may serve clients.
func (c *Cluster) Warnings() []string { return append(c.members.Warnings(), c.diskWarnings()...) }

// Stats returns numbers of the local Raft node.
func (c *Cluster) Stats() Stats {
	r := c.raftNow()
	c.mu.Lock()
	waiting := c.waiting
	c.mu.Unlock()
	if waiting == "" {
		waiting = c.missing()
	}
	return Stats{
		State: r.State().String(), Term: r.CurrentTerm(), Waiting: waiting,
		CommitIndex: r.CommitIndex(), AppliedIndex: r.AppliedIndex(), LastLogIndex: r.LastIndex(),
		SnapshotIndex: c.snapshotIndex(),
	}
}

// snapshotIndex returns where the newest snapshot ends, or 0. It asks Raft: the snapshot store
// would read directories, and warn of an unfinished snapshot.
func (c *Cluster) snapshotIndex() uint64 {
	index, _ := strconv.ParseUint(c.raftNow().Stats()["last_snapshot_index"], 10, 64) // 0 on error
	return index
}

// missing says what this node lacks at this moment, or returns "". The steward gives more exact
// reasons, but later. Raft's own timers take seconds to notice that a leader has lost its majority.
func (c *Cluster) missing() string {
	switch s := c.elections.observe(); {
	case c.ID() == "":
		return "a cluster to form or to join"
	case s.leader.Self && !c.hasMajority():
		return "a majority: " + c.describeVoters()
	case s.leader.Known && s.quiet >= c.cfg.Timing.Heartbeat:
		return "a leader: " + c.NameOf(s.leader.ID) + " is silent"
	}
	return ""
}

// HasLeader reports whether this node leads a majority, or hears from a leader.
func (c *Cluster) HasLeader() bool { return c.Leader().Known && c.missing() == "" }

// recoverAdvice points to the way out of a cluster without a leader.
const recoverAdvice = "if a majority is lost for good, see 'warren recover --help'"

// describeVoters says how many voters answer.
func (c *Cluster) describeVoters() string {
	answer, voters := c.answering()
	return fmt.Sprintf("%d of %d voters answer, %d are needed", answer, voters, voters/2+1)
}

// LeaderLastIndex returns where the leader's log ended at its last sign of life. Without another
// node as the leader, it returns the end of this node's log.
func (c *Cluster) LeaderLastIndex() uint64 {
	if l := c.Leader(); l.Known && !l.Self {
		return c.judge.View(l.ID).LastIndex
	}
	return c.raftNow().LastIndex()
}

// Lag returns the step that the next entry of the leader's log waits for on its way to this node's
// state machine. It returns "" if all entries are applied.
func (c *Cluster) Lag() string {
	r := c.raftNow()
	switch end, applied := c.LeaderLastIndex(), r.AppliedIndex(); {
	case c.applying.Load():
		return "its state machine to finish a log entry"
	case applied >= end:
		return ""
	case applied >= r.LastIndex():
		return "log entries from the leader"
	}
	return "a majority to store the latest log entries"
}

// Silence is how long ago this node last heard from a leader. It is 0 if the node leads, and before
// it has heard from any.
func (c *Cluster) Silence() time.Duration {
	r := c.raftNow()
	if r == nil || r.State() == raft.Leader {
		return 0
	}
	last := c.lastContact()
	if last.IsZero() {
		return 0
	}
	return time.Since(last)
}

// lastContact returns when this node last accepted a request of a leader's Raft, or the zero time.
func (c *Cluster) lastContact() time.Time {
	last, heartbeat := c.raftNow().LastContact(), c.transport.LastHeartbeat()
	if heartbeat.After(last) {
		return heartbeat
	}
	return last
}

// LastCommand returns the index of the last command in this node's log, committed or not. It is 0
// if the newest snapshot covers all commands.
func (c *Cluster) LastCommand() (uint64, error) {
	first, _ := c.store.Log.FirstIndex() // it never fails
	last, _ := c.store.Log.LastIndex()
	for i := last; i >= first && i > 0; i-- {
		var l raft.Log
		err := c.store.Log.GetLog(i, &l)
		switch {
		case errors.Is(err, raft.ErrLogNotFound): // deleted meanwhile, at either end
		case err != nil:
			return 0, fmt.Errorf("read log: %w", err)
		case l.Type == raft.LogCommand:
			return i, nil
		}
	}
	return 0, nil
}
