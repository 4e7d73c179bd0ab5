// Package leader does the work of the leading node: it gives log entries their time, proposes an
// entry when something is due, removes the epochs of lost nodes, upgrades the state machine and
// runs the shovels. All nodes run it, because each may lead at any moment.
package leader

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"time"

	"warren/cluster"
	"warren/fsm"
	"warren/fsm/command"
)

const (
	// VersionTag is the gossip tag with the newest version of the state machine that a node knows.
	VersionTag = "machine"
	// tickRetry is the wait while something is overdue and another node leads, or a tick failed.
	tickRetry = 20 * time.Millisecond
	// upgradeCheck is how often a leader checks whether all members know a newer version.
	upgradeCheck = 50 * time.Millisecond
)

// Cluster is what this package needs of package cluster.
type Cluster interface {
	IsLeader() bool
	Leader() cluster.Leader
	Members() []cluster.Member
	Propose(batch []byte, done func(cluster.Answer))
	AwaitSole(context.Context)
}

// Duties are a node's duties while it leads. Set all fields before use.
type Duties struct {
	Cluster Cluster
	Clock   *Clock
	Node    string // id of this node
	Newest  uint64 // version of the state machine that this node knows
	View    func(func(*fsm.Machine))
	Compare <-chan time.Time // ticks every CompareEvery
	Logger  *slog.Logger
}

// Propose proposes a command that belongs to no epoch, and does not wait for the answer.
func Propose(c Cluster, cmd command.Command) <-chan cluster.Answer {
	answer := make(chan cluster.Answer, 1)
	c.Propose(command.AppendToBatch(command.NewBatch(nil, 0, 0), cmd), func(a cluster.Answer) { answer <- a })
	return answer
}

// Elected begins a term of this node. Its first entry ends the time without a leader, which does
// not count for leases: see fsm.Machine.LeaseTime.
func (d *Duties) Elected() { Propose(d.Cluster, new(command.Tick)) }

// NodeLost removes the epochs of a lost node: its consumers end, and their messages return to the
// queues. An epoch behind logEnd belongs to a process that has returned. The cluster reports a node
// again while it is lost.
func (d *Duties) NodeLost(node string, logEnd uint64) {
	var epochs []fsm.EpochInfo
	d.View(func(m *fsm.Machine) { epochs = m.Epochs() })
	for _, e := range epochs {
		if e.Node != node || node == d.Node || e.Epoch > logEnd {
			continue
		}
		d.Logger.Info("ending the connections of a lost node; their unacknowledged messages are requeued", "peer", e.Name)
		Propose(d.Cluster, &command.EpochRemove{Epoch: e.Epoch})
	}
}

// Run proposes ticks and upgrades, and watches the clocks, until ctx ends.
func (d *Duties) Run(ctx context.Context) {
	var wg sync.WaitGroup
	wg.Go(func() { d.upgrade(ctx) })
	wg.Go(func() { d.watchClocks(ctx) })
	d.tick(ctx)
	wg.Wait()
}

// watchClocks compares the clocks and logs when that finds something new. The leader changes the
// offset if the clocks stay ahead of the cluster's time.
func (d *Duties) watchClocks(ctx context.Context) {
	var logged []string
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.Compare:
		}
		s, subjects := d.Clock.status()
		for i, subject := range subjects {
			if !slices.Contains(logged, subject) {
				d.Logger.Warn(s.Warnings[i])
			}
		}
		if len(subjects) == 0 && len(logged) > 0 {
			d.Logger.Info("clocks agree again")
		}
		logged = subjects
		if cmd := d.Clock.overdueOffset(); cmd != nil && d.Cluster.IsLeader() {
			d.Logger.Warn("clocks still ahead of the cluster's time; recording an offset", "offset_ms", cmd.Offset)
			Propose(d.Cluster, cmd)
		}
	}
}

// tick proposes an entry when something is due or work is left, one at a time.
func (d *Duties) tick(ctx context.Context) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-d.Clock.earlier:
		case <-timer.C:
		}
		wait := d.Clock.wait()
		if wait <= 0 {
			wait = tickRetry
			if d.Cluster.IsLeader() && d.proposeTick(ctx) {
				wait = d.Clock.tickPause()
			}
		}
		timer.Reset(wait)
	}
}

// proposeTick proposes a tick, and reports whether it was applied here. A second tick in the
// pipeline would delay clients by as much work again.
func (d *Duties) proposeTick(ctx context.Context) bool {
	select {
	case <-d.Clock.ticked:
	default:
	}
	select {
	case <-ctx.Done():
		return false
	case a := <-Propose(d.Cluster, new(command.Tick)):
		if a != cluster.Committed {
			return false
		}
	}
	select {
	case <-d.Clock.ticked:
		return true
	case <-ctx.Done():
	case <-time.After(maxTickWait): // a snapshot may have replaced it
	}
	return false
}

// commonVersion returns the newest version that all members know. A member without a tag counts as
// the oldest.
func commonVersion(newest uint64, members []cluster.Member) uint64 {
	version := newest
	for _, m := range members {
		if !m.Member {
			continue
		}
		known, err := strconv.ParseUint(m.Tags[VersionTag], 10, 64)
		if err != nil {
			known = 1
		}
		version = min(version, known)
	}
	return version
}

// upgrade raises the version of the state machine once all members know a newer one. It returns
// when the machine has the newest version that this node knows.
func (d *Duties) upgrade(ctx context.Context) {
	tick := time.NewTicker(upgradeCheck)
	defer tick.Stop()
	for {
		var now uint64
		d.View(func(m *fsm.Machine) { now = m.Version() })
		if now >= d.Newest {
			return
		}
		if common := commonVersion(d.Newest, d.Cluster.Members()); d.Cluster.IsLeader() && common > now {
			d.Logger.Info("upgrading the state machine: all nodes support the new version", "from", now, "to", common)
			select {
			case <-ctx.Done():
				return
			case <-Propose(d.Cluster, &command.Upgrade{Version: common}):
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}
