package metrics

import (
	"runtime"

	"github.com/prometheus/client_golang/prometheus"

	"warren/fsm"
	"warren/protocol"
)

// nodeFamilies describe the node as a whole.
var nodeFamilies = []family{churnFamily, nodeCoarseFamily, nodeFamily, raftFamily, attemptsFamily, alarmFamily, clockFamily, openFamily, voterFamily, divergenceFamily}

// identity adds the names and versions of the node, with which dashboards join all other metrics.
func identity(s *scrape) {
	info := s.Node.Cluster(s.ctx)
	labels := []string{
		"rabbitmq_node", info.Node, "rabbitmq_cluster", info.Name, "rabbitmq_cluster_permanent_id", info.ID, "rabbitmq_endpoint", s.endpoint,
	}
	s.put("rabbitmq_identity_info", "Names of node and cluster", prometheus.GaugeValue, 1, labels)
	s.put("rabbitmq_build_info", "Versions of the RabbitMQ release that the node is compatible with, of Warren, and of Go in place of Erlang",
		prometheus.GaugeValue, 1, []string{
			"rabbitmq_version", protocol.ProductVersion, "product_name", protocol.Product, "product_version", protocol.ProductVersion,
			"warren_version", s.Version, "prometheus_plugin_version", protocol.ProductVersion, "prometheus_client_version", "client_golang", "erlang_version", runtime.Version(),
		})
}

func churnFamily(s *scrape) {
	n := s.Node.Counted()
	s.counter("connections_opened_total", "Connections opened", n["connection_created"])
	s.counter("connections_closed_total", "Connections closed", n["connection_closed"])
	s.counter("channels_opened_total", "Channels opened", n["channel_created"])
	s.counter("channels_closed_total", "Channels closed", n["channel_closed"])
	s.put("warren_connections_pending", "Connections that have not logged in, and HTTP connections", prometheus.GaugeValue, float64(n["pending"]), nil)
	for _, why := range []string{"evicted", "timeout", "too_large", "bad_proxy_header", "untrusted_proxy"} {
		s.put("warren_connections_pending_closed_total", "Pending connections that a limit closed",
			prometheus.CounterValue, float64(n["pending_"+why]), []string{"reason", why})
	}
	s.put("warren_connections_evicted_total", "Connections closed because their buffers filled the memory",
		prometheus.CounterValue, float64(n["buffers_evicted"]), nil)
	s.put("warren_vhost_share_refusals_total", "Connections, channels, consumers and shovels that exceeded their vhost's share of the node",
		prometheus.CounterValue, float64(n["share_refused"]), nil)
	seen := s.Stats.Led().Seen
	s.counter("queues_declared_total", "Queues declared, those too that were there", seen.Declared)
	s.counter("queues_created_total", "Queues made", seen.Created)
	s.counter("queues_deleted_total", "Queues deleted", seen.Deleted)
}

func nodeCoarseFamily(s *scrape) {
	n := s.Node.LocalStats()
	s.gauge("process_open_fds", "Open file descriptors", float64(n.FDUsed))
	s.gauge("process_resident_memory_bytes", "Resident memory of the process, without mapped files", float64(n.MemoryUsed))
	s.gauge("disk_space_available_bytes", "Free disk space below the data directory", float64(n.DiskFree))
	s.gauge("erlang_processes_used", "Goroutines", float64(n.Processes))
}

func nodeFamily(s *scrape) {
	n := s.Node.LocalStats()
	s.gauge("process_max_fds", "Most file descriptors that may be open", float64(n.FDTotal))
	s.gauge("resident_memory_limit_bytes", "Memory above which publishers are blocked", float64(n.MemoryLimit))
	s.gauge("disk_space_available_limit_bytes", "Free disk space below which publishers are blocked", float64(n.DiskFreeLimit))
	s.gauge("erlang_uptime_seconds", "Time since the node started", float64(n.Uptime)/1000)
}

// raftFamily describes the node in the Raft group, which holds all queues.
func raftFamily(s *scrape) {
	r := s.Node.LocalStats().Raft
	s.gauge("raft_term", "Raft term", float64(r.Term))
	s.counter("raft_term_total", "Raft term", r.Term)
	for _, prefix := range []string{"raft_", "raft_log_"} {
		s.gauge(prefix+"commit_index", "Index of the last log entry that is committed", float64(r.CommitIndex))
		s.gauge(prefix+"last_applied_index", "Index of the last log entry that is applied", float64(r.AppliedIndex))
		s.gauge(prefix+"last_written_index", "Index of the last log entry that is written", float64(r.LastIndex))
		s.gauge(prefix+"snapshot_index", "Index of the last log entry in the last snapshot", float64(r.SnapshotIndex))
	}
	latency := 0.0
	if s.CommitLatency != nil {
		latency = s.CommitLatency().Seconds()
	}
	s.gauge("raft_commit_latency_seconds", "From proposal to apply, of this node's last log entry", latency)
	s.gauge("raft_entry_commit_latency_seconds", "From proposal to apply, of this node's last log entry", latency)
}

// voterFamily describes the leader and the voters as this node sees them.
func voterFamily(s *scrape) {
	info := s.Node.Cluster(s.ctx)
	s.put("warren_cluster_has_leader", "1 while this node leads a majority or hears from a leader; at 0 it confirms nothing",
		prometheus.GaugeValue, oneIf(info.HasLeader), nil)
	s.put("warren_cluster_is_leader", "1 while this node leads a majority", prometheus.GaugeValue, oneIf(info.HasLeader && s.leads()), nil)
	s.put("warren_cluster_failure_tolerance", "Voters that may still fail before the majority is lost; negative without a majority",
		prometheus.GaugeValue, float64(info.Tolerance()), nil)
	for _, m := range info.Voters() {
		s.put("warren_cluster_voter_down", "1 while a voter is down: start it, or run warrenctl forget_cluster_node with its id",
			prometheus.GaugeValue, oneIf(!m.Running), []string{"voter", m.Name, "voter_id", m.ID})
	}
}

func attemptsFamily(s *scrape) {
	for _, a := range s.Node.LocalAttempts(false) {
		s.counter("auth_attempts_total", "Logins tried", a.Succeeded+a.Failed, "protocol", a.Protocol)
		s.counter("auth_attempts_succeeded_total", "Logins that succeeded", a.Succeeded, "protocol", a.Protocol)
		s.counter("auth_attempts_failed_total", "Logins that failed", a.Failed, "protocol", a.Protocol)
	}
}

// attemptSourceFamily counts logins by source.
func attemptSourceFamily(s *scrape) {
	for _, a := range s.Node.LocalAttempts(true) {
		labels := []string{"remote_address", a.Address, "username", a.User, "protocol", a.Protocol}
		s.counter("auth_attempts_detailed_total", "Logins tried", a.Succeeded+a.Failed, labels...)
		s.counter("auth_attempts_detailed_succeeded_total", "Logins that succeeded", a.Succeeded, labels...)
		s.counter("auth_attempts_detailed_failed_total", "Logins that failed", a.Failed, labels...)
	}
}

func alarmFamily(s *scrape) {
	n := s.Node.LocalStats()
	s.gauge("alarms_memory_used_watermark", "1 while memory is low on this node", oneIf(n.MemoryAlarm))
	s.gauge("alarms_free_disk_space_watermark", "1 while disk space is low on this node", oneIf(n.DiskFreeAlarm))
	s.gauge("alarms_file_descriptor_limit", "1 while there are no more file descriptors", oneIf(n.FDTotal > 0 && n.FDUsed >= n.FDTotal))
}

func clockFamily(s *scrape) {
	c := s.Node.Cluster(s.ctx).Clock
	seconds := func(name, help string, ms int64) { s.put(name, help, prometheus.GaugeValue, float64(ms)/1000, nil) }
	seconds("warren_clock_skew_seconds", "How far this node's clock is ahead of the majority's", c.NodeSkew)
	seconds("warren_cluster_time_skew_seconds", "How far the cluster's time is ahead of the majority's clocks", c.ClusterSkew)
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// openFamily counts what exists now. Connections and channels are those of this node.
func openFamily(s *scrape) {
	n := s.Node.LocalStats()
	s.gauge("connections", "Open connections", float64(n.SocketsUsed))
	s.gauge("channels", "Open channels", float64(n.Channels))
	s.gauge("consumers", "Consumers", float64(s.Node.Counted()["consumers"]))
	s.gauge("queues", "Queues; 0 on nodes that do not lead", float64(s.ledTotals().Queues))
	unreachable := 0
	for _, m := range s.Node.Cluster(s.ctx).Members {
		if !m.Running {
			unreachable++
		}
	}
	s.gauge("unreachable_cluster_peers_count", "Members of the cluster that this node does not reach", float64(unreachable))
}

// ledTotals returns the sums over all queues on the leader, and zeros on other nodes.
func (s *scrape) ledTotals() fsm.Totals {
	if !s.leads() {
		return fsm.Totals{}
	}
	return s.Stats.Totals()
}

func (s *scrape) leads() bool { return s.Node.LocalStats().Leads() }
