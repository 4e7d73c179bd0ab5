package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/pulse"
)

// configuration is a committed configuration that this node has applied. It is immutable.
type configuration struct {
	index   uint64 // of its log entry; hashicorp/raft's GetConfiguration always reports 0
	servers []raft.Server
	removed map[string]time.Time // when this node applied recent removals, by id and by name
}

func (conf *configuration) has(id string) bool {
	return slices.ContainsFunc(conf.servers, func(s raft.Server) bool { return string(s.ID) == id })
}

// configured takes each configuration from the apply goroutine, from entries and from snapshots.
func (c *Cluster) configured(index uint64, conf raft.Configuration) {
	old := c.applied.Load()
	if index < old.index {
		return
	}
	next := &configuration{index: index, servers: conf.Servers, removed: make(map[string]time.Time)}
	maps.Copy(next.removed, old.removed)
	maps.DeleteFunc(next.removed, func(_ string, at time.Time) bool { return time.Since(at) >= nameReuse })
	for _, s := range old.servers {
		if id := string(s.ID); !next.has(id) {
			next.removed[id], next.removed[c.NameOf(id)] = time.Now(), time.Now()
		}
	}
	c.applied.Store(next)
	c.wake()
}

// snapshotRestored takes the configuration of the snapshot that the state machine has restored.
func (c *Cluster) snapshotRestored() error {
	snapshot, err := c.newest()
	if err == nil {
		c.configured(snapshot.ConfigurationIndex, snapshot.Configuration)
	}
	return err
}

// isMember reports whether a node is in the applied configuration or in the latest one. So a join
// counts at once, and a removal once it is committed. For members it neither locks nor allocates.
func (c *Cluster) isMember(id string) bool {
	if c.applied.Load().has(id) {
		return true
	}
	_, ok := c.server(id)
	return ok
}

// settled returns the applied configuration, and reports whether it is also the latest.
func (c *Cluster) settled() (*configuration, bool) {
	conf := c.applied.Load()
	return conf, slices.Equal(conf.servers, c.servers())
}

const (
	// configTime limits how long a change of the configuration may take.
	configTime = 10 * time.Second
	// configPoll is the pause while a change waits for the previous one, or for a new leader.
	configPoll = 5 * time.Millisecond
	// probeTime is how long a voter may take to store an entry and still count toward the majority.
	probeTime = configTime / 2
)

// A change gives a node a new role.
type change struct {
	id   string
	role role
}

type role uint8

const (
	nonMember role = iota
	nonVoter
	voter
)

// votersAfter returns the voters after the change.
func (ch change) votersAfter(before []string) []string {
	after := slices.DeleteFunc(slices.Clone(before), func(id string) bool { return id == ch.id })
	if ch.role == voter {
		after = append(after, ch.id)
	}
	return after
}

// reconfigure is the only way to change the configuration. The leader calls plan with the current
// configuration, checks the majority, and waits for the commit. plan returns the zero change if
// nothing is to do.
//
// Changes take turns on this node. Another leader may still change the configuration after the
// check; then Raft refuses this change.
func (c *Cluster) reconfigure(ctx context.Context, plan func(*configuration) (change, error)) error {
	ctx, cancel := context.WithTimeout(ctx, configTime)
	defer cancel()
	select {
	case c.reconfiguring <- struct{}{}:
		defer func() { <-c.reconfiguring }()
	case <-ctx.Done():
		return fmt.Errorf("another change of members is in progress: %w", ctx.Err())
	}
	conf, err := c.awaitSettled(ctx)
	if err != nil {
		return err
	}
	ch, err := plan(conf)
	if err != nil || ch.id == "" {
		return err
	}
	if err := c.checkMajority(ctx, conf, ch); err != nil {
		return err
	}
	done := make(chan error, 1)
	go func() { done <- c.submitChange(ch, conf.index).Error() }() // ends when this node stops leading, at the latest
	select {
	case err := <-done:
		return raftError(err)
	case <-ctx.Done():
		return fmt.Errorf("the change of members may still take effect: %w", ctx.Err())
	}
}

func (c *Cluster) submitChange(ch change, prevIndex uint64) raft.Future {
	r, id, addr := c.raftNow(), raft.ServerID(ch.id), raft.ServerAddress(ch.id)
	switch ch.role {
	case voter:
		return r.AddVoter(id, addr, prevIndex, configTime)
	case nonVoter:
		return r.AddNonvoter(id, addr, prevIndex, configTime)
	default:
		return r.RemoveServer(id, prevIndex, configTime)
	}
}

// awaitSettled waits until this leader has applied the latest configuration.
func (c *Cluster) awaitSettled(ctx context.Context) (*configuration, error) {
	for ; ctx.Err() == nil; pulse.Pause(ctx, configPoll) {
		if _, leads := c.leadingTerm(); !leads {
			return nil, ErrNoLeader
		}
		if conf, ok := c.settled(); ok {
			return conf, nil
		}
	}
	return nil, fmt.Errorf("the previous change of members is not applied yet: %w", ctx.Err())
}

// checkMajority returns ErrQuorum unless a majority of the voters follows this leader, both before
// and after a change. The voters must store a new, empty entry: gossip and pings report a dead node
// seconds late, and an idle node does not know that its disk hangs.
func (c *Cluster) checkMajority(ctx context.Context, conf *configuration, ch change) error {
	before := votersOf(conf.servers)
	after := ch.votersAfter(before)
	switch len(after) {
	case len(before):
		return nil // the change is about a non-voter
	case 0:
		return ErrLastVoter
	}
	ctx, cancel := context.WithTimeout(ctx, probeTime)
	defer cancel()
	r := c.raftNow()
	term, probe := r.CurrentTerm(), r.LastIndex()+1
	r.Barrier(probeTime) // the voters' answers show whether it entered the log
	all := before
	if ch.role == voter {
		all = after
	}
	type answer struct{ id, problem string }
	answers := make(chan answer, len(all)) // has room for late answers
	for _, id := range all {
		go func() { answers <- answer{id, c.voterProblem(ctx, id, term, probe)} }()
	}
	ready := make(map[string]bool)
	isMajority := func(voters []string) bool {
		missing := slices.DeleteFunc(slices.Clone(voters), func(id string) bool { return ready[id] })
		return len(voters)-len(missing) > len(voters)/2
	}
	var problems []string
	for range all {
		a := <-answers
		if ready[a.id] = a.problem == ""; !ready[a.id] && a.id != ch.id {
			problems = append(problems, c.NameOf(a.id)+" "+a.problem)
		}
		if isMajority(before) && isMajority(after) {
			return nil
		}
	}
	if !isMajority(before) {
		return fmt.Errorf("%w: most of its %d voters do not answer", ErrNoLeader, len(before))
	}
	slices.Sort(problems)
	return fmt.Errorf("%w: %s", ErrQuorum, strings.Join(problems, ", "))
}

// voterProblem waits until a node has stored an entry of this leader. It returns why the node has not,
// or "".
func (c *Cluster) voterProblem(ctx context.Context, id string, term, index uint64) string {
	if id == c.cfg.ID {
		return ""
	}
	for ; ctx.Err() == nil; pulse.Pause(ctx, configPoll) {
		call, cancel := context.WithTimeout(ctx, c.cfg.Timing.Dial)
		p, err := c.askPosition(call, id)
		cancel()
		switch {
		case err != nil && ctx.Err() == nil:
			return "does not answer"
		case p.Term > term:
			return "does not follow the leader"
		case p.LastTerm == term && p.LastIndex >= index:
			return ""
		}
	}
	return "is still catching up, or its disk is stalled"
}
