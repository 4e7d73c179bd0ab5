package node

import (
	"time"

	"fmt"

	"warren/cluster"
	"warren/fsm"
	"warren/fsm/command"
	"warren/node/guard"
	"warren/node/management/resources"
	"warren/node/observe"
)

// stamp runs on the leader as a batch enters the log.
func (n *Node) stamp(batch []byte) {
	n.clock.Stamp(batch, n.proposer.Epoch())
}

// inspect runs on the leader as a batch arrives.
func inspect(batch []byte) (commands int, patience time.Duration) {
	commands, ms := command.Inspect(batch)
	return commands, time.Duration(ms) * time.Millisecond
}

// submit sends a batch to the log.
func (n *Node) submit(batch []byte, done func(ok bool)) {
	n.cluster.Propose(batch, func(a cluster.Answer) { done(a == cluster.Committed) })
}

// emitterLane returns the lane for events and firehose copies in a vhost.
func (n *Node) emitterLane(vhost string) observe.Proposer {
	return n.proposer.Lane(command.Origin{VHost: vhost, Lane: emitterLane})
}

// applied takes the output of each log entry. It runs on the apply goroutine.
func (n *Node) applied(out *fsm.Output) {
	if n.Diverged() {
		return // clients get no confirm or delivery from a state that may be wrong
	}
	n.detector.Applied(out.Index, out.Hash)
	n.behind.check()
	age := n.clock.Applied(out)
	n.version.Store(out.Version)
	n.noteParameters(out.Parameters)
	n.usage.applied(out, n.congested())
	epoch := n.proposer.Epoch()
	// This must count before a client learns that its command is done.
	n.reviewSessions(out.Effects)
	waiters := n.proposer.Applied(out)
	switch out.Verdict {
	case fsm.Repeat:
		if out.Header.Number == 0 { // the proposer's empty batch: every epoch has passed number 0
			n.proposer.Probed(out.Header.Epoch)
		}
	case fsm.Gap:
		n.proposer.Gap(out.Header.Epoch)
	}
	n.latencies.Applied(epoch, out, age)
	n.sessions.Dispatch(epoch, waiters, out.Results, out.Effects)
	for i := range out.Effects {
		switch e := &out.Effects[i]; {
		case e.Kind == command.EffectStream:
			n.streams.Grown(e.Tag, e.Queue)
		case e.Node != n.id:
		case e.Kind == command.EffectEpochOpened:
			n.proposer.EpochOpened(e.To.Epoch, e.Nonce)
			n.usage.checkNow() // the epoch has no capacity yet
		case e.Kind == command.EffectEpochRemoved:
			var end *fsm.EpochInfo
			n.replica.View(func(m *fsm.Machine) { end = ended(m, e.To.Epoch) })
			n.epochRemoved(e.To.Epoch, end)
		}
	}
}

// epochRemoved takes the end of an epoch of this node, as the machine remembers it; nil when the
// machine does not.
func (n *Node) epochRemoved(epoch uint64, end *fsm.EpochInfo) {
	if !n.proposer.EpochRemoved(epoch, end) {
		return
	}
	for _, s := range n.sessions.List() {
		s.EpochLost()
	}
}

// ended returns how far a removed epoch had come, nil when the machine does not remember it.
func ended(m *fsm.Machine, epoch uint64) *fsm.EpochInfo {
	for _, e := range m.Ended() {
		if e.Epoch == epoch {
			return &e
		}
	}
	return nil
}

// restored runs on the apply goroutine after a snapshot has replaced the state. Sessions learn what
// they missed.
func (n *Node) restored(m *fsm.Machine) {
	n.detector.Restored(m.Index(), m.Hash())
	n.behind.check()
	n.guard.Changed()
	n.clock.Restored(m)
	n.version.Store(m.Version())
	n.shovels.Check()
	n.traceVHosts(m)
	n.noteClusterName(m)
	n.streams.Restored()
	defer n.reviewAllSessions(m)
	epoch := n.proposer.Epoch()
	if epoch == 0 {
		return // none at the moment, or none yet: a snapshot read at the start
	}
	for _, e := range m.Epochs() {
		if e.Epoch != epoch {
			continue
		}
		n.log.Warn("snapshot installed, reconciling sessions")
		n.proposer.Restored(e.LastBatch, e.LastFailure, m.Waiting(epoch))
		for conn, s := range n.sessions.All() {
			s.Restored(m.ConnState(epoch, conn, s.Seen))
		}
		return
	}
	n.epochRemoved(epoch, ended(m, epoch))
}

// onLeader takes each change of the leader.
func (n *Node) onLeader(l cluster.Leader) {
	if !n.waitWired() {
		return
	}
	n.proposer.LeaderChanged(l.Known)
	if l.Self {
		n.duties.Elected()
	}
	n.shovels.Check()
}

// onLost takes a lost node from the cluster.
func (n *Node) onLost(id string, logEnd uint64) {
	if n.waitWired() {
		n.duties.NodeLost(id, logEnd)
	}
}

// noteParameters takes the count of changes after a log entry. It runs on the apply goroutine.
func (n *Node) noteParameters(changes uint64) {
	if n.changes.Swap(changes) != changes {
		n.shovels.Check()
		n.replica.View(n.traceVHosts)
		n.replica.View(n.noteClusterName)
	}
}

// traceVHosts turns the firehose on for the vhosts that have it.
func (n *Node) traceVHosts(m *fsm.Machine) {
	n.emitter.Trace(resources.TracedVHosts(m))
}

// waitWired delays a callback of the cluster until open has set all fields. It returns false if the
// start has failed.
func (n *Node) waitWired() bool {
	select {
	case <-n.wired:
	case <-n.stopped:
	}
	select {
	case <-n.wired: // also while the node stops: its last commands must reach the new leader
		return true
	default:
		return false
	}
}

// AMQP's reply codes.
const (
	preconditionFailed = 406
	resourceError      = 506
)

// refuse returns why a command must not be proposed now, or nil.
func (n *Node) refuse(k command.Kind, size int) *command.Error {
	if err := n.tooNew(k); err != nil {
		return err
	}
	return n.tooLarge(k, size)
}

// tooNew refuses a kind of command that some members may not know, because they would stop at it.
func (n *Node) tooNew(k command.Kind) *command.Error {
	now, needed := n.version.Load(), n.cfg.needs(k)
	if now >= needed {
		return nil
	}
	return &command.Error{
		Code: resourceError,
		Text: fmt.Sprintf("this needs version %d of the state machine, and the cluster has version %d: upgrade the remaining nodes, then try again",
			needed, now),
	}
}

func (n *Node) guardConfig() guard.Config {
	return guard.Config{
		View:          n.replica.View,
		LoopbackUsers: n.cfg.LoopbackUsers,
		FirstUser:     n.cfg.DefaultUser,
		FirstPass:     n.cfg.DefaultPass,
	}
}
