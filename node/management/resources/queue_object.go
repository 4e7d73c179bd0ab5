package resources

import (
	"cmp"
	"slices"
	"time"

	"warren/fsm"
	"warren/node/management/request"
	"warren/node/management/statistics"
	"warren/protocol/wire"
)

// placement says where queues are: every node has a replica, and the leader leads all.
type placement struct {
	leader          string
	members, online []string
}

func (c *call) placement() placement {
	info := c.Cluster()
	p := placement{leader: cmp.Or(info.Leader, info.Node), members: []string{}, online: []string{}}
	for _, m := range info.Members {
		p.members = append(p.members, m.Name)
		if m.Running {
			p.online = append(p.online, m.Name)
		}
	}
	return p
}

// A queueDescriber describes queues as a request asks.
type queueDescriber struct {
	placement
	c              *call
	fields         []queueField // that the request asks for
	want           request.Columns
	bare           bool // without what changes all the time (disable_stats)
	rates, lengths *statistics.Range
}

func (c *call) newQueueDescriber() (d *queueDescriber, err error) {
	d = &queueDescriber{c: c, placement: c.placement(), want: c.Wanted(), bare: c.Flag("disable_stats")}
	totals := c.Flag("enable_queue_totals")
	for _, f := range queueFields {
		if d.want.Has(f.name) && (!f.live || !d.bare || totals && f.total) {
			d.fields = append(d.fields, f)
		}
	}
	if d.rates, err = statistics.RangeOf(c.Call, "msg_rates"); err != nil {
		return nil, err
	}
	d.lengths, err = statistics.RangeOf(c.Call, "lengths")
	return d, err
}

// A queueView is a queue that is being described.
type queueView struct {
	*fsm.QueueInfo
	d     *queueDescriber
	found *statistics.Object // see stats
}

// stats returns the statistics of the queue.
func (v *queueView) stats() *statistics.Object {
	if v.found == nil {
		v.found = v.d.c.stats.Queue(request.Entity{VHost: v.VHost, Name: v.Name}, &v.QueueStats, v.d.rates != nil || v.d.lengths != nil)
	}
	return v.found
}

// A queueField is a field of a queue's object. It is computed only if the request asks for it.
type queueField struct {
	name  string
	live  bool // changes all the time
	total bool // is one of RabbitMQ's queue totals
	of    func(v *queueView) any
}

// queueFields are the fields that every queue has; object adds the others.
var queueFields = []queueField{
	{name: "name", of: func(v *queueView) any { return v.Name }},
	{name: "vhost", of: func(v *queueView) any { return v.VHost }},
	{name: "type", of: func(v *queueView) any { return queueType(v.QueueInfo) }},
	{name: "state", of: func(*queueView) any { return "running" }},
	{name: "node", of: func(v *queueView) any { return v.d.leader }},
	{name: "leader", of: func(v *queueView) any { return v.d.leader }},
	{name: "members", of: func(v *queueView) any { return v.d.members }},
	{name: "online", of: func(v *queueView) any { return v.d.online }},
	{name: "durable", of: func(v *queueView) any { return v.Durable }},
	{name: "auto_delete", of: func(v *queueView) any { return v.AutoDelete }},
	{name: "exclusive", of: func(v *queueView) any { return v.Exclusive }},
	{name: "arguments", of: func(v *queueView) any { return queueArguments(v.Args) }},
	{name: "policy", of: func(v *queueView) any { return request.OrNull(v.Policy) }},
	{name: "operator_policy", of: func(v *queueView) any { return request.OrNull(v.OperatorPolicy) }},
	{name: "effective_policy_definition", of: func(v *queueView) any { return request.TableToJSON(v.Effective) }},
	{name: "delivery_limit", of: func(v *queueView) any { return deliveryLimit(v.DeliveryLimit) }},

	{name: "messages", live: true, total: true, of: func(v *queueView) any { return v.Messages() }},
	{name: "messages_ready", live: true, total: true, of: func(v *queueView) any { return v.Ready }},
	{name: "messages_unacknowledged", live: true, total: true, of: func(v *queueView) any { return v.Unacked }},
	{name: "messages_details", live: true, of: lengthDetails("messages")},
	{name: "messages_ready_details", live: true, of: lengthDetails("messages_ready")},
	{name: "messages_unacknowledged_details", live: true, of: lengthDetails("messages_unacknowledged")},
	{name: "consumers", live: true, of: func(v *queueView) any { return v.Consumers }},
	{name: "memory", live: true, of: func(v *queueView) any { return memoryOf(v.QueueInfo) }},
	// The node does not count per queue which bodies are in memory.
	{name: "messages_ram", live: true, of: func(*queueView) any { return 0 }},
	{name: "message_bytes_ram", live: true, of: func(*queueView) any { return 0 }},
	{name: "messages_parked", live: true, of: func(v *queueView) any { return v.Parked }},
	{name: "oldest_ready_age_seconds", live: true, of: func(v *queueView) any {
		if v.OldestReady == 0 {
			return nil
		}
		return v.ReadyAge(time.Now().UnixMilli())
	}},
	{name: "messages_delayed", live: true, of: func(v *queueView) any { return v.Delayed }},
	{name: "messages_dropped", live: true, of: func(v *queueView) any { return v.Dropped.Total() }},
	{name: "messages_dropped_by_reason", live: true, of: func(v *queueView) any { return v.Dropped.Named() }},
	// All messages are persistent, because all are in the log.
	{name: "messages_persistent", live: true, of: func(v *queueView) any { return v.Messages() }},
	{name: "message_bytes_persistent", live: true, of: func(v *queueView) any { return v.Bytes() }},
	{name: "message_bytes", live: true, of: func(v *queueView) any { return v.Bytes() }},
	{name: "message_bytes_ready", live: true, of: func(v *queueView) any { return v.ReadyBytes }},
	{name: "message_bytes_unacknowledged", live: true, of: func(v *queueView) any { return v.UnackedBytes }},
	{name: "message_bytes_parked", live: true, of: func(v *queueView) any { return v.ParkedBytes }},
	{name: "message_bytes_delayed", live: true, of: func(v *queueView) any { return v.DelayedBytes }},
	{name: "message_stats", live: true, of: func(v *queueView) any {
		return v.stats().Messages(v.d.rates, v.d.want["message_stats"])
	}},
	{name: "consumer_capacity", live: true, of: func(v *queueView) any { return v.stats().Capacity() }},
	{name: "consumer_utilisation", live: true, of: func(v *queueView) any { return v.stats().Capacity() }},
	{name: "single_active_consumer_tag", live: true, of: func(v *queueView) any { return request.OrNull(v.SingleActiveTag) }},
	{name: "exclusive_consumer_tag", live: true, of: func(v *queueView) any { return request.OrNull(v.ExclusiveTag) }},
}

func lengthDetails(name string) func(v *queueView) any {
	return func(v *queueView) any { return v.stats().Details(name, v.d.lengths) }
}

func (d *queueDescriber) object(q *fsm.QueueInfo) object {
	v := &queueView{QueueInfo: q, d: d}
	o := make(object, len(d.fields))
	for _, f := range d.fields {
		o[f.name] = f.of(v)
	}
	if d.bare {
		return o
	}
	if d.want.Has("idle_since") {
		if since, idle := v.stats().IdleSince(); idle {
			o["idle_since"] = since.Format("2006-01-02T15:04:05.000-07:00")
		}
	}
	if d.want.Has(statistics.Since) {
		v.stats().AddSince(o)
	}
	return o
}

// queueType returns the type that the queue was declared with.
func queueType(q *fsm.QueueInfo) string {
	if v, ok := q.Args.Get("x-queue-type"); ok {
		if s, ok := v.(string); ok {
			return s
		}
	}
	return "classic"
}

// queueArguments returns the arguments of a queue, always with its type, as RabbitMQ shows them. So
// an exported queue keeps its type whatever the default is where it is imported.
func queueArguments(args wire.Table) any {
	if _, ok := args.Get("x-queue-type"); !ok {
		args = append(slices.Clip(args), wire.Field{Name: "x-queue-type", Value: "classic"})
	}
	return request.TableToJSON(args)
}

// deliveryLimit returns a limit as RabbitMQ shows it.
func deliveryLimit(n int64) any {
	if n < 0 {
		return "unlimited"
	}
	return n
}

// Estimates of the memory that a queue uses on a node, without bodies, in bytes.
const (
	queueMemory    = 4096
	messageMemory  = 96 // see "Decisions" in fsm/DESIGN.md
	consumerMemory = 512
)

// memoryOf estimates the memory of a queue without the contents of its messages. The messages of a
// stream take hardly any once they are on disk.
func memoryOf(q *fsm.QueueInfo) int {
	n := queueMemory + q.Consumers*consumerMemory
	if !q.IsStream {
		n += q.Messages() * messageMemory
	}
	return n
}
