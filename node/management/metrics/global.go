package metrics

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"warren/fsm/limit"
	"warren/node/management/statistics"
)

// globalFamilies count since the node started, also for deleted queues and closed connections.
var globalFamilies = []family{globalFamily, deadLetterFamily, sizeFamily}

// Labels of RabbitMQ's global metrics. All queues are replicated, and no dead letter is lost.
var (
	amqp091    = []string{"protocol", "amqp091"}
	deadLetter = []string{"queue_type", "rabbit_quorum_queue", "dead_letter_strategy", "at_least_once"}

	noDeadLetter = []string{"queue_type", "rabbit_quorum_queue", "dead_letter_strategy", "disabled"}
	mqttQoS0     = []string{"queue_type", "rabbit_mqtt_qos0_queue", "dead_letter_strategy", "disabled"}
)

func globalFamily(s *scrape) {
	s.counter("global_messages_routed_total", "Messages put in a queue, counted for each, of all protocols; on the leader only",
		s.Stats.Led().Seen.Routed, amqp091...)
	for protocol, n := range s.Node.CountedBy() {
		s.messagesOf(n, "protocol", protocol)
	}
}

// messagesOf adds what the clients of a protocol have done.
func (s *scrape) messagesOf(n map[string]uint64, of ...string) {
	s.counter("global_messages_received_total", "Messages published", n["publish"], of...)
	s.counter("global_messages_received_confirm_total", "Messages published on channels in confirm mode", n["publish_checked"], of...)
	s.counter("global_messages_confirmed_total", "Messages confirmed", n["confirm"], of...)
	s.counter("global_messages_unroutable_dropped_total", "Messages that no queue took, dropped", n["drop_unroutable"], of...)
	s.counter("global_messages_unroutable_returned_total", "Messages that no queue took, returned", n["return_unroutable"], of...)
	s.gauge("global_publishers", "Channels that have published", float64(n["publishers"]), of...)
	s.gauge("global_consumers", "Consumers", float64(n["consumers"]), of...)
	s.deliveriesOf(func(name string) uint64 { return n[name+"_stream"] }, append(of, "queue_type", "rabbit_stream_queue")...)
	s.deliveriesOf(func(name string) uint64 { return n[name] - n[name+"_stream"] }, append(of, "queue_type", "rabbit_quorum_queue")...)
}

// deliveriesOf adds what the clients of a protocol have received from a type of queue.
func (s *scrape) deliveriesOf(n func(name string) uint64, of ...string) {
	s.counter("global_messages_delivered_total", "Messages delivered, to consumers and by basic.get",
		n("deliver")+n("deliver_no_ack")+n("get")+n("get_no_ack"), of...)
	s.counter("global_messages_redelivered_total", "Messages delivered not for the first time", n("redeliver"), of...)
	s.counter("global_messages_acknowledged_total", "Messages acknowledged", n("ack"), of...)
	s.counter("global_messages_delivered_consume_manual_ack_total", "Messages delivered to consumers that acknowledge", n("deliver"), of...)
	s.counter("global_messages_delivered_consume_auto_ack_total", "Messages delivered to consumers that do not acknowledge", n("deliver_no_ack"), of...)
	s.counter("global_messages_delivered_get_manual_ack_total", "Messages delivered by basic.get with acknowledgement", n("get"), of...)
	s.counter("global_messages_delivered_get_auto_ack_total", "Messages delivered by basic.get without acknowledgement", n("get_no_ack"), of...)
	s.counter("global_messages_get_empty_total", "basic.get on an empty queue", n("get_empty"), of...)
}

func deadLetterFamily(s *scrape) {
	seen := s.Stats.Led().Seen
	const help = "Messages that went to a dead-letter exchange, by the reason; on the leader only"
	s.counter("global_messages_dead_lettered_maxlen_total", help, seen.MaxLen, deadLetter...)
	s.counter("global_messages_dead_lettered_expired_total", help, seen.Expired, deadLetter...)
	s.counter("global_messages_dead_lettered_rejected_total", help, seen.Rejected, deadLetter...)
	s.counter("global_messages_dead_lettered_delivery_limit_total", help, seen.TooOften, deadLetter...)
	s.counter("global_messages_dead_lettered_confirmed_total", "Messages that reached their dead-letter queues: all, in the same step",
		seen.MaxLen+seen.Expired+seen.Rejected+seen.TooOften, deadLetter...)
	drops := seen.Dropped.Named()
	const lost = "Messages that a queue dropped without a dead-letter exchange, by the reason; on the leader only"
	s.counter("global_messages_dead_lettered_maxlen_total", lost, drops["maxlen"], noDeadLetter...)
	s.counter("global_messages_dead_lettered_maxlen_total", lost, drops["slow_client"], mqttQoS0...)
	s.counter("global_messages_dead_lettered_expired_total", lost, drops["expired"], noDeadLetter...)
	const dropped = "Messages dropped on purpose, by the reason: in queues (on the leader only), and for this node's MQTT clients"
	for _, n := range s.Node.CountedBy() {
		for _, why := range [...]string{"too_large", "invalid_topic", "not_permitted", "qos2_redelivery"} {
			drops[why] += n[why]
		}
	}
	for _, why := range slices.Sorted(maps.Keys(drops)) {
		s.counter("global_messages_dropped_total", dropped, drops[why], "reason", why)
	}
	const parked = "Messages that were parked because they exceeded a limit, by the limit; on the leader only"
	s.counter("global_messages_parked_total", parked, seen.ParkedCost, "limit", limit.All[limit.CommandCost].Name)
	s.counter("global_messages_parked_total", parked, seen.ParkedHistory, "limit", limit.All[limit.DeathHistory].Name)
	s.counter("global_messages_parked_total", parked, seen.ParkedCopies, "limit", limit.All[limit.DeadLetterCopies].Name)
	s.counter("global_messages_parked_total", parked, seen.ParkedIndex, "limit", limit.All[limit.IndexMemory].Name)
	s.counter("global_commands_too_costly_total", "Publishes and transactions that exceeded max_command_cost; on the leader only", seen.TooCostly)
	s.counter("global_history_replays_truncated_total",
		"New bindings that got only the newest part of a recent history; on the leader only", seen.ShortReplays)
}

// sizeBounds are RabbitMQ's size classes, in bytes. The last class has no bound.
var sizeBounds = [...]float64{100, 1e3, 10e3, 100e3, 1e6, 10e6, 50e6, 100e6}

func sizeFamily(s *scrape) {
	name := s.prefix + "message_size_bytes"
	text := appendHeader(nil, name, "Sizes of the bodies of messages published", "histogram")
	for protocol, n := range s.Node.CountedBy() {
		count := uint64(0)
		for i, bound := range append(sizeBounds[:], math.Inf(1)) {
			count += n[statistics.SizeClass(i)]
			text = appendSeries(text, name+"_bucket", float64(count), []string{"protocol", protocol, "le", strconv.FormatFloat(bound, 'g', -1, 64)})
		}
		text = appendSeries(text, name+"_sum", float64(n["publish_bytes"]), []string{"protocol", protocol})
		text = appendSeries(text, name+"_count", float64(count), []string{"protocol", protocol})
	}
	s.short[name] = text
}
