package metrics

import (
	"iter"
	"slices"
	"time"

	"warren/fsm"
)

// sumFamilies are the metrics of /metrics.
var sumFamilies = append([]family{queueSums, streamSums, exchangeSums, connectionSums, channelSums, waitingSum, maxEntryWork, usageSums, mqttSums}, append(globalFamilies, nodeFamilies...)...)

// objectFamilies have a series for each object.
var objectFamilies = []family{
	queueFamily(queueCoarse, queueConsumers, queueMetrics, queueDeliveries), streamFamily, streamLagFamily, exchangeFamily,
	connectionFamily(connectionBytes, connectionMetrics), channelFamily, workFamily, usageFamily, mqttFamily,
}

// detailedFamilies are the metrics of /metrics/detailed, by RabbitMQ's names.
var detailedFamilies = map[string]family{
	"connection_churn_metrics":      churnFamily,
	"node_coarse_metrics":           nodeCoarseFamily,
	"node_metrics":                  nodeFamily,
	"ra_metrics":                    raftFamily,
	"auth_attempt_metrics":          attemptsFamily,
	"auth_attempt_detailed_metrics": attemptSourceFamily,
	"alarms":                        alarmFamily,
	"queue_coarse_metrics":          queueFamily(queueCoarse),
	"queue_consumer_count":          queueFamily(queueConsumers),
	"queue_metrics":                 queueFamily(queueMetrics),
	"queue_delivery_metrics":        queueFamily(queueDeliveries),
	"stream_metrics":                streamFamily,
	"stream_consumer_metrics":       streamLagFamily,
	"exchange_metrics":              exchangeFamily,
	"connection_coarse_metrics":     connectionFamily(connectionBytes),
	"connection_metrics":            connectionFamily(connectionMetrics),
	"channel_metrics":               channelFamily,
	"vhost_usage":                   usageFamily,
	"vhost_mqtt":                    mqttFamily,
	"vhost_status":                  vhostFamily,
	"vhost_work":                    workFamily,
	"exchange_names":                exchangeNameFamily,
	"exchange_bindings":             exchangeBindingFamily,
}

type queueColumn = column[fsm.QueueStats]

var queueCoarse = []queueColumn{
	{gauge, "queue_messages_ready", "Messages that wait", func(q *fsm.QueueStats) uint64 { return uint64(q.Ready) }},
	{gauge, "queue_messages_unacked", "Messages delivered and not acknowledged", func(q *fsm.QueueStats) uint64 { return uint64(q.Unacked) }},
	{gauge, "queue_messages", "Messages, whatever their state", func(q *fsm.QueueStats) uint64 { return uint64(q.Messages()) }},
}

var queueConsumers = []queueColumn{
	{gauge, "queue_consumers", "Consumers of queues", func(q *fsm.QueueStats) uint64 { return uint64(q.Consumers) }},
}

var queueMetrics = []queueColumn{
	{gauge, "queue_messages_persistent", "Messages that outlive a restart: all", func(q *fsm.QueueStats) uint64 { return uint64(q.Messages()) }},
	{gauge, "queue_messages_persistent_bytes", "Size of the bodies of messages that outlive a restart", func(q *fsm.QueueStats) uint64 { return q.Bytes() }},
	{gauge, "queue_messages_bytes", "Size of the bodies of all messages", func(q *fsm.QueueStats) uint64 { return q.Bytes() }},
	{gauge, "queue_messages_ready_bytes", "Size of the bodies of messages that wait", func(q *fsm.QueueStats) uint64 { return q.ReadyBytes }},
	{gauge, "queue_messages_unacked_bytes", "Size of the bodies of messages delivered and not acknowledged", func(q *fsm.QueueStats) uint64 { return q.UnackedBytes }},
	{gauge, "queue_oldest_ready_age_seconds", "Age of the oldest ready message, by the broker's clock; 0: there is none", func(q *fsm.QueueStats) uint64 {
		return uint64(q.ReadyAge(time.Now().UnixMilli()))
	}},
	{gauge, "queue_messages_parked", "Messages kept aside because they exceeded their delivery limit or a limit on routing", func(q *fsm.QueueStats) uint64 { return uint64(q.Parked) }},
}

var queueDeliveries = []queueColumn{
	{counter, "queue_messages_published_total", "Messages that entered queues", func(q *fsm.QueueStats) uint64 { return q.Published }},
	{counter, "queue_messages_delivered_ack_total", "Messages delivered to consumers that acknowledge", func(q *fsm.QueueStats) uint64 { return q.Delivered }},
	{counter, "queue_messages_delivered_total", "Messages delivered to consumers that do not acknowledge", func(q *fsm.QueueStats) uint64 { return q.DeliveredAuto }},
	{counter, "queue_get_ack_total", "Messages taken by basic.get with acknowledgement", func(q *fsm.QueueStats) uint64 { return q.Got }},
	{counter, "queue_get_total", "Messages taken by basic.get without acknowledgement", func(q *fsm.QueueStats) uint64 { return q.GotAuto }},
	{counter, "queue_get_empty_total", "basic.get on an empty queue", func(q *fsm.QueueStats) uint64 { return q.GotEmpty }},
	{counter, "queue_messages_redelivered_total", "Messages delivered not for the first time", func(q *fsm.QueueStats) uint64 { return q.Redelivered }},
	{counter, "queue_messages_acked_total", "Messages acknowledged", func(q *fsm.QueueStats) uint64 { return q.Acked }},
	{counter, "queue_messages_dropped_total", "Messages that expired or exceeded a limit, and were not dead-lettered", func(q *fsm.QueueStats) uint64 { return q.Dropped.Total() }},
}

// queueFamily adds metrics for each queue that the request asks for, on the leader.
func queueFamily(columns ...[]queueColumn) family {
	return func(s *scrape) {
		if !s.leads() {
			return
		}
		queues := s.view.Queues(s.vhostsThere())
		stream(s, s.prefix, slices.Concat(columns...), func(yield func(row[fsm.QueueStats]) bool) {
			r := row[fsm.QueueStats]{new(fsm.QueueStats), []string{"queue", "", "vhost", ""}}
			for q := range queues {
				*r.of, r.labels[1], r.labels[3] = q.Item.Backlog(), q.Item.Name, q.VHost
				if s.queues.wants(q.Item.Name) && !yield(r) {
					return
				}
			}
		})
	}
}

// vhostsThere returns the vhosts that the request asks for.
func (s *scrape) vhostsThere() (all []string) {
	s.view(func(m *fsm.Machine) { all = m.VHosts() })
	return slices.DeleteFunc(all, func(vhost string) bool { return !s.vhosts.wants(vhost) })
}

// queueSums adds the sums over all queues, on the leader. Counts of deleted queues stay in them.
func queueSums(s *scrape) {
	t := s.ledTotals()
	q := s.Stats.Led().Queues
	q.Ready, q.Unacked, q.Parked, q.Consumers = t.Ready, t.Unacked, t.Parked, t.Consumers
	q.ReadyBytes, q.UnackedBytes, q.ParkedBytes = t.ReadyBytes, t.UnackedBytes, t.ParkedBytes
	q.OldestReady = t.OldestReady
	sum(s, slices.Concat(queueCoarse, queueConsumers, queueMetrics, queueDeliveries), &q)
}

type exchangeColumn = column[fsm.ExchangeEntry]

// exchanges iterates over the exchanges for which labels returns some.
func (s *scrape) exchanges(labels func(vhost string, x *fsm.ExchangeEntry) []string) iter.Seq[row[fsm.ExchangeEntry]] {
	return func(yield func(row[fsm.ExchangeEntry]) bool) {
		for x := range s.view.Exchanges(s.vhostsThere()) {
			if l := labels(x.VHost, &x.Item); l != nil && !yield(row[fsm.ExchangeEntry]{&x.Item, l}) {
				return
			}
		}
	}
}

func exchangeFamily(s *scrape) {
	if !s.leads() {
		return
	}
	stream(s, s.prefix, []exchangeColumn{
		{counter, "exchange_messages_published_total", "Messages published to exchanges", func(x *fsm.ExchangeEntry) uint64 { return x.Traffic.In }},
		{counter, "exchange_messages_routed_total", "Messages put in queues by exchanges, counted for each queue", func(x *fsm.ExchangeEntry) uint64 { return x.Traffic.Out }},
	}, s.exchanges(func(vhost string, x *fsm.ExchangeEntry) []string {
		if x.Traffic.In == 0 {
			return nil
		}
		return []string{"vhost", vhost, "exchange", x.Name}
	}))
}

func exchangeSums(s *scrape) {
	s.counter("exchange_messages_published_total", "Messages published to exchanges", s.Node.Counted()["publish"])
}

func vhostFamily(s *scrape) {
	for _, vhost := range s.vhostsThere() {
		s.ofCluster("vhost_status", "1: the virtual host runs", 1, "vhost", vhost)
	}
}

func exchangeNameFamily(s *scrape) {
	s.namedExchanges(exchangeColumn{gauge, "exchange_name", "1 for each exchange", func(*fsm.ExchangeEntry) uint64 { return 1 }})
}

func exchangeBindingFamily(s *scrape) {
	s.namedExchanges(exchangeColumn{gauge, "exchange_bindings", "Bindings from exchanges", func(x *fsm.ExchangeEntry) uint64 { return uint64(x.Bindings) }})
}

// namedExchanges adds a metric that is the same on all nodes, for each exchange but the default one.
func (s *scrape) namedExchanges(c exchangeColumn) {
	stream(s, clusterPrefix, []exchangeColumn{c}, s.exchanges(func(vhost string, x *fsm.ExchangeEntry) []string {
		if x.Name == "" {
			return nil
		}
		return []string{"vhost", vhost, "exchange", x.Name, "type", x.Type}
	}))
}
