package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"warren/fsm"
	"warren/fsm/quota"
)

// resources are the values of the label resource, in the order of gauges.
var resources = [...]string{"topology", "messages", "index"}

func gauges(u *fsm.Usage) [len(resources)]quota.Gauge {
	return [...]quota.Gauge{u.Topology, u.Messages, u.Index}
}

func (s *scrape) eachUsage(f func(vhost string, u *fsm.Usage)) {
	for _, vhost := range s.vhostsThere() {
		var u fsm.Usage
		s.view(func(m *fsm.Machine) { u = m.Usage(vhost) })
		f(vhost, &u)
	}
}

// usageSums shows whether any vhost is close to a limit, without a series for each one.
func usageSums(s *scrape) {
	var fullest [len(resources)]float64
	var rejected uint64
	s.eachUsage(func(_ string, u *fsm.Usage) {
		rejected += u.Rejected
		for i, g := range gauges(u) {
			if g.Limit != quota.Unlimited {
				fullest[i] = max(fullest[i], float64(g.Used)/float64(max(g.Limit, 1)))
			}
		}
	})
	for i, resource := range resources {
		s.put("warren_vhosts_max_usage_ratio", "Use against limit in the fullest vhost", prometheus.GaugeValue, fullest[i], []string{"resource", resource})
	}
	s.put("warren_vhosts_messages_rejected_total", rejectedHelp, prometheus.CounterValue, float64(rejected), nil)
}

const rejectedHelp = "Messages whose copies did not fit a limit of their vhost or the disk"

// usageFamily shows use against limit for each vhost, and the largest user of a resource with an
// alarm.
func usageFamily(s *scrape) {
	s.eachUsage(func(vhost string, u *fsm.Usage) {
		for i, g := range gauges(u) {
			labels := []string{"vhost", vhost, "resource", resources[i]}
			s.put("warren_vhost_used_bytes", "Counted bytes of a vhost", prometheus.GaugeValue, float64(g.Used), labels)
			if g.Limit != quota.Unlimited {
				s.put("warren_vhost_limit_bytes", "The lower of the limit and the share of a vhost", prometheus.GaugeValue, float64(g.Limit), labels)
			}
			if g.Share {
				s.put("warren_vhost_limit_is_share", "1 if the limit is the vhost's share of the smallest node", prometheus.GaugeValue, 1, labels)
			}
		}
		labels := []string{"vhost", vhost}
		s.put("warren_vhost_messages_rejected_total", rejectedHelp, prometheus.CounterValue, float64(u.Rejected), labels)
		s.put("warren_vhost_deduplication_evictions_total", "Deduplication values that were evicted because the topology was full",
			prometheus.CounterValue, float64(u.Forgotten), labels)
	})
	cluster := s.Node.Cluster(s.ctx)
	for _, a := range cluster.Alarms {
		if a.Node == cluster.Node && a.VHost != "" && s.vhosts.wants(a.VHost) {
			s.put("warren_alarm_largest_user", "1 for the vhost and queue that hold most of a resource that is low on this node",
				prometheus.GaugeValue, 1, []string{"resource", a.Resource, "vhost", a.VHost, "queue", a.Queue})
		}
	}
}
