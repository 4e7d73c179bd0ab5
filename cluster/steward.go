package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/pulse"
)

// steward takes this node into a cluster and keeps it there: one step after another, whenever
// something has changed, and every Timing.Retry.
type steward struct {
	c          *Cluster
	leaderless time.Time // since when no leader is known; zero: there is one
	led        bool      // this process has had a leader, and is a member as far as it knows
	asked      time.Time // when other nodes were last asked whether this one is a member
}

const (
	// stewardPause keeps the steward from running at every small event.
	stewardPause = 10 * time.Millisecond
	// leaderlessLong is how long a change of leader may take before the steward looks for reasons.
	leaderlessLong = 3 * time.Second
	// cutOffLong is how long the leader may not answer before the steward says why.
	cutOffLong = time.Second
)

// ErrRemoved ends a node that has learned of its removal from the cluster.
var ErrRemoved = errors.New("the cluster has removed this node: run 'warren reset' and start it again to join as a new one")

func (c *Cluster) steward() {
	tick := c.cfg.Pulse.Every(c.cfg.Timing.Retry)
	defer tick.Stop()
	s := &steward{c: c}
	for {
		c.waitFor(s.step(c.ctx))
		next := time.Now().Add(stewardPause)
		select {
		case <-tick.C:
		case <-c.wakeup:
			pulse.Pause(c.ctx, time.Until(next))
		case <-c.ctx.Done():
			return
		}
	}
}

// wake lets the steward take a step now.
func (c *Cluster) wake() {
	select {
	case c.wakeup <- struct{}{}:
	default:
	}
}

// step returns what the node waits for, or "".
func (s *steward) step(ctx context.Context) (waits string) {
	c := s.c
	if errors.Is(c.store.Disk.Failure(), ErrRemoved) {
		return s.stop()
	}
	if c.ID() == "" {
		waits, founded := c.formation.Step(ctx)
		if founded {
			c.standFirst()
		}
		return waits
	}
	servers, leader := c.servers(), c.Leader()
	ids := make([]string, len(servers))
	for i, s := range servers {
		ids[i] = string(s.ID)
	}
	c.members.Keep(ids)
	c.learnNames(ctx, ids)
	if len(servers) > 0 {
		if err := c.recordLog(); err != nil {
			c.log.Warn("cannot record that this node has a log", "error", err)
		}
	}
	if c.applied.Load().has(c.cfg.ID) {
		s.joined()
	}
	// A removed node may still get the entry that removes it, and then knows the leader.
	_, member := c.server(c.cfg.ID)
	if leader.Known && member {
		s.leaderless, s.led = time.Time{}, true
	}
	s.led = s.led && member
	switch {
	case len(servers) == 0:
		return s.join(ctx)
	case leader.Self:
		c.waitFor("")
		c.giveWay(ctx)
		c.promote(ctx, servers)
		return ""
	case leader.Known && s.suspectsRemoval(member) && s.isRemoved(ctx, leader.ID):
		return s.notMember(ctx)
	case leader.Known && member:
		return s.cutOff(leader.ID)
	}
	return s.withoutLeader(ctx, servers)
}

// join asks the members in sight to add this node.
func (s *steward) join(ctx context.Context) (waits string) {
	c := s.c
	if founders, _ := c.state.Founders(); len(founders) > 0 {
		return "the first configuration to be written"
	}
	var errs []error
	for _, id := range c.inSight() {
		_, err := c.members.Call(ctx, id, methodJoin, []byte(c.cfg.ID))
		if err == nil {
			s.joined()
			return "the leader to send the log"
		}
		errs = append(errs, err)
	}
	if len(errs) == 0 {
		return "a member of cluster " + c.ID() + " to come in sight"
	}
	return "cluster " + c.ID() + " to take this node in: " + errors.Join(errs...).Error()
}

// inSight returns the other nodes of this cluster that gossip has found alive.
func (c *Cluster) inSight() (ids []string) {
	for _, n := range c.members.Seen() {
		if n.ID != c.cfg.ID && n.Cluster == c.ID() {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// cutOff says why a follower cannot connect to the leader, after it has failed for a while.
func (s *steward) cutOff(leader string) (waits string) {
	c := s.c
	if problem := c.members.Problem(leader); problem != "" && c.judge.View(leader).Unanswered >= cutOffLong {
		return fmt.Sprintf("a connection to the leader %s: %s", c.NameOf(leader), problem)
	}
	return ""
}

// withoutLeader says why there is no leader. If the cluster has removed this node, it stops: its
// clients must go elsewhere. A node that has just started finds out at once.
func (s *steward) withoutLeader(ctx context.Context, servers []raft.Server) (waits string) {
	c, now := s.c, time.Now()
	if s.leaderless.IsZero() {
		s.leaderless = now
	}
	pause := leaderlessLong
	if !s.led {
		pause = c.cfg.Timing.Retry
	}
	if min(now.Sub(s.leaderless), now.Sub(s.asked)) >= pause && s.isRemoved(ctx, c.inSight()...) {
		return s.notMember(ctx)
	}
	if now.Sub(s.leaderless) < leaderlessLong || c.Leader().Known {
		return ""
	}
	waits = "a leader: " + c.describeVoters()
	for _, server := range servers {
		// The problem of a node that has just restarted is out of date.
		id := string(server.ID)
		if problem, v := c.members.Problem(id), c.judge.View(id); problem != "" && max(v.Unanswered, v.Unheard) >= cutOffLong {
			waits += fmt.Sprintf("; %s: %s", c.NameOf(id), problem)
		}
	}
	if answer, voters := c.answering(); answer <= voters/2 {
		waits += "; " + recoverAdvice
	}
	return waits
}

// suspectsRemoval reports whether it is time to ask the leader about this node. A removed node
// either gets the entry that removes it, or Raft's heartbeats just end.
func (s *steward) suspectsRemoval(member bool) bool {
	t := s.c.cfg.Timing
	return (!member || s.c.Silence() > 2*t.Heartbeat) && time.Since(s.asked) >= t.Retry/2
}

// joined records that this node's join is committed.
func (s *steward) joined() {
	if s.c.state.WasMember() {
		return
	}
	if err := s.c.state.Joined(); err != nil {
		s.c.log.Warn("cannot record that this node has joined", "error", err)
	}
}

// notMember acts on the leader's answer that this node is not a member. A new node gets the log
// before its join is committed, and the next leader may discard that entry. Then the node joins
// again.
func (s *steward) notMember(ctx context.Context) (waits string) {
	if s.c.state.WasMember() {
		return s.stop()
	}
	return s.join(ctx)
}

// stop ends this node after its removal.
func (s *steward) stop() (waits string) {
	s.c.Fail(ErrRemoved)
	return "nothing: " + ErrRemoved.Error()
}

// isRemoved asks other nodes. Only a leader with a majority answers.
func (s *steward) isRemoved(ctx context.Context, nodes ...string) bool {
	for _, id := range nodes {
		ctx, cancel := context.WithTimeout(ctx, s.c.cfg.Timing.Dial)
		answer, err := s.c.members.Call(ctx, id, methodMember, []byte(s.c.cfg.ID))
		cancel()
		if err == nil && string(answer) == noMember {
			return true
		}
	}
	s.asked = time.Now()
	return false
}

// waitFor records what the node waits for, and logs it when it changes and once in a while.
func (c *Cluster) waitFor(what string) {
	const logEvery = 15 * time.Second
	c.mu.Lock()
	due := what != "" && (c.waiting != what || time.Since(c.waitLogged) > logEvery)
	c.waiting = what
	if due {
		c.waitLogged = time.Now()
	}
	c.mu.Unlock()
	if due {
		c.log.Info("waiting for " + what)
	}
}
