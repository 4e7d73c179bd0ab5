package node

import (
	"context"
	"runtime/debug"
	"time"

	"warren/cluster"
	"warren/cluster/events"
	"warren/node/alarm"
	"warren/node/status"
)

// openAlarms creates what watches the memory and the disk of this node.
func (n *Node) openAlarms() {
	n.limitSessions(memoryLimit(n.cfg.MemoryWatermark))
	n.alarms = alarm.NewExchange(n.id, n.log, n.setLow)
	n.monitor = alarm.NewMonitor(alarm.Config{
		MemoryLimit: memoryLimit(n.cfg.MemoryWatermark),
		DiskLimit:   max(n.cfg.DiskFreeLimit, 0),
		MemoryUsed:  alarm.MemoryUsed,
		DiskFree:    n.diskFree,
		Collect:     debug.FreeOSMemory,
		Changed:     n.alarmsChanged,
		Logger:      n.log,
	})
	n.alarmsChanged(n.monitor.State())
}

// alarmsChanged takes the alarms of this node.
func (n *Node) alarmsChanged(s alarm.State) {
	before := n.alarms.Raise(s.Raised)
	for _, one := range []alarm.Set{alarm.Memory, alarm.Disk} {
		if (s.Raised^before)&one == 0 {
			continue
		}
		resource, raised, kind := one.Resources()[0], s.Raised&one != 0, events.AlarmCleared
		if raised {
			kind = events.AlarmRaised
		}
		n.emitter.Alarm(resource, raised)
		n.announce(kind, resource)
	}
}

func (n *Node) exchangeAlarms(ctx context.Context) {
	tick := n.pulse.Every(alarm.ExchangePeriod)
	defer tick.Stop()
	n.alarms.Run(ctx, tick.C, broker{n})
}

// LivingNodes returns the names of the living nodes, by id.
func (b broker) LivingNodes() map[string]string {
	alive := make(map[string]string)
	for _, m := range b.cluster.Members() {
		if m.Alive {
			alive[m.ID] = m.Name
		}
	}
	return alive
}

// An alarmReport tells another node the alarms of a node.
type alarmReport struct {
	Node string
	alarm.Report
}

// TellAlarms exchanges alarms with another node.
func (b broker) TellAlarms(ctx context.Context, node string, own alarm.Report) (alarm.Report, error) {
	return callAlarms.Ask(ctx, b.cluster, node, alarmReport{b.id, own})
}

// raisedAlarms lists the alarms of the cluster, in the order of the members.
func (n *Node) raisedAlarms(members []cluster.Member) []status.Alarm {
	raised := n.alarms.Raised()
	list := []status.Alarm{}
	for _, m := range members {
		for _, resource := range raised[m.ID].Resources() {
			h := n.usage.holder(resource)
			list = append(list, status.Alarm{Node: m.Name, Resource: resource, VHost: h.VHost, Queue: h.Queue})
		}
	}
	return list
}

// stalledReason is what connection.blocked says while nothing can be put in the log.
const stalledReason = "no quorum"

// blockedReason says why publishers are blocked, or returns "" if they are not. The texts for
// alarms are RabbitMQ's.
func blockedReason(stalled bool, low alarm.Set) string {
	switch {
	case !stalled:
		return low.Reason()
	case low == 0:
		return stalledReason
	}
	return low.Reason() + ", " + stalledReason
}

// onStall blocks publishers while nothing can be put in the log.
func (n *Node) onStall(stalled bool) {
	n.block(func() { n.stalled, n.stalledSince = stalled, time.Now() })
}

// setLow blocks publishers while any node of the cluster is low on something.
func (n *Node) setLow(low alarm.Set) {
	if n.lowOn.Swap(uint32(low)) != uint32(low) {
		n.usage.checkNow()
	}
	n.block(func() { n.low = low })
}

// block changes the causes, and blocks or unblocks the sessions accordingly.
func (n *Node) block(change func()) {
	n.mu.Lock()
	before := blockedReason(n.stalled, n.low)
	change()
	reason, serving := blockedReason(n.stalled, n.low), n.serving
	if reason != before {
		for _, s := range n.sessions.All() {
			if reason == "" {
				s.Unblocked()
			} else {
				s.Blocked(reason)
			}
		}
	}
	n.mu.Unlock()
	switch {
	case reason == before, !serving: // a starting node has no publishers
	case reason == "":
		n.log.Info("publishers unblocked", "were_blocked_by", before)
	default:
		n.log.Warn("publishers blocked", "reason", reason)
	}
}
