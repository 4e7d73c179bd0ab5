package node

import (
	"time"

	"warren/node/alarm"
	"warren/node/listen"
	"warren/node/management/statistics"
	"warren/node/observe"
	"warren/node/session"
	"warren/node/status"
	"warren/protocol/mqtt"
)

// LocalStats measures this node.
func (n *Node) LocalStats() status.Node {
	s := n.monitor.State()
	raft := n.cluster.Stats()
	connections, channels := n.limits.Open()
	stats := status.Node{
		MemoryUsed: s.MemoryUsed, MemoryLimit: s.MemoryLimit, MemoryAlarm: s.Raised&alarm.Memory != 0,
		DiskFree: s.DiskFree, DiskFreeLimit: s.DiskLimit, DiskFreeAlarm: s.Raised&alarm.Disk != 0,
		Uptime:      time.Since(n.started).Milliseconds(),
		SocketsUsed: connections, Channels: channels,
		BeingDrained: n.maintenance() != inService,
		Raft: status.Raft{
			State: raft.State, Term: raft.Term, CommitIndex: raft.CommitIndex, AppliedIndex: raft.AppliedIndex,
			LastIndex: raft.LastLogIndex, SnapshotIndex: raft.SnapshotIndex,
		},
	}
	observe.Process(&stats, n.replica.MessageMemory())
	return stats
}

// mqttLabels are RabbitMQ's names of the versions of MQTT.
var mqttLabels = map[mqtt.Version]string{mqtt.V31: "mqtt310", mqtt.V311: "mqtt311", mqtt.V5: "mqtt50"}

// CountedBy returns the messages, consumers and publishers in Counted, by protocol.
func (n *Node) CountedBy() map[string]map[string]uint64 {
	all := n.tally.Totals()
	by := make(map[string]map[string]uint64)
	for version, tally := range n.mqttTallies {
		t := tally.Totals()
		by[mqttLabels[version]] = messageCounts(&t)
		all.Consumers -= t.Consumers
		all.Publishers -= t.Publishers
	}
	all.Consumers, all.Publishers = max(0, all.Consumers), max(0, all.Publishers) // some may have ended meanwhile
	by["amqp091"] = messageCounts(&all)
	return by
}

func messageCounts(t *session.Totals) map[string]uint64 {
	counted := t.Counts.Named()
	for class, count := range t.Sizes {
		counted[statistics.SizeClass(class)] = count
	}
	counted["publish_bytes"] = t.Bytes
	counted["consumers"], counted["publishers"] = uint64(t.Consumers), uint64(t.Publishers)
	return counted
}

// Counted is what this node has counted since it started, by RabbitMQ's names.
func (n *Node) Counted() map[string]uint64 {
	counted := make(map[string]uint64)
	for _, by := range n.CountedBy() {
		for name, count := range by {
			counted[name] += count
		}
	}
	t := n.tally.Totals()
	counted["connection_created"], counted["connection_closed"] = t.ConnectionsOpened, t.ConnectionsClosed
	for i, sum := range n.allTraffic() {
		counted[[...]string{"recv_oct", "recv_cnt", "send_oct", "send_cnt"}[i]] = sum
	}
	counted["channel_created"], counted["channel_closed"] = t.ChannelsOpened, t.ChannelsClosed
	counted["pending"], counted["share_refused"], counted["buffers_evicted"] = uint64(n.gate.Pending()), n.limits.Refused(), n.aborted.Load()
	for _, why := range []listen.Reason{listen.Evicted, listen.TimedOut, listen.TooLarge, listen.BadProxyHeader, listen.UntrustedProxy} {
		counted["pending_"+string(why)] = n.gate.Closed(why)
	}
	return counted
}

// allTraffic returns what all connections of this node have received and sent since it started:
// bytes and reads, bytes and writes.
func (n *Node) allTraffic() [4]uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	all := n.traffic
	for _, s := range n.sessions.All() {
		for i, sum := range s.Traffic() {
			all[i] += sum
		}
	}
	return all
}
