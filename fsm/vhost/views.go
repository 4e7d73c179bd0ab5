package vhost

import (
	"cmp"

	"warren/fsm/command"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// QueueInfo describes a queue. It is a copy, except for Args, which must not be changed.
type QueueInfo struct {
	VHost, Name                    string
	Durable, AutoDelete, Exclusive bool
	Owner                          command.Owner // Epoch and Conn of an exclusive queue's owner
	Args                           wire.Table
	PolicyInfo

	QueueStats
	Stream          queue.StreamInfo // if IsStream
	DeliveryLimit   int64            // failed deliveries that a message may have; negative: no limit
	SingleActiveTag string           // of the active consumer, if one at a time is active
	ExclusiveTag    string           // of the exclusive consumer
}

// QueueStats has the numbers of a queue.
type QueueStats struct {
	Ready, Unacked, Parked, Delayed                     int    // messages; see queue.Queue.Parked and Delayed
	ReadyBytes, UnackedBytes, ParkedBytes, DelayedBytes uint64 // sizes of their bodies
	Consumers                                           int
	queue.Counters                                      // since the declaration

	IsStream    bool   // Ready counts the messages that it retains
	StreamBytes uint64 // size of a stream, as retention counts it

	OldestReady int64 // see queue.Queue.OldestReady
}

// ConsumerInfo describes a consumer.
type ConsumerInfo struct {
	ID           uint64
	VHost, Queue string
	Owner        command.Owner
	Tag          string
	AckRequired  bool
	Exclusive    bool
	Prefetch     uint32
	Priority     int64
	Args         wire.Table // read-only
	Active       bool       // may be given messages
	Single       bool       // of a queue with a single active consumer
	Timeout      int64      // acknowledgement timeout, in milliseconds; 0: none
	Delivered    uint64     // since it began
	Unacked      int
}

// Totals are sums over vhosts.
type Totals struct {
	VHosts, Exchanges, Bindings, Queues   int
	Consumers, Channels, Connections      int
	Ready, Unacked, Parked, Retrying      int // messages in queues; Retrying is part of QueueInfo's Delayed
	ReadyBytes, UnackedBytes, ParkedBytes uint64
	Delayed                               int // messages that are not routed yet
	Streams, StreamMessages               int // Streams is part of Queues; their messages are not Ready
	StreamBytes                           uint64
	OldestReady                           int64 // the earliest of QueueStats
	queue.Counters
}

// Queues returns the queues, sorted by name.
func (v *VHost) Queues() []QueueInfo {
	all := make([]QueueInfo, 0, len(v.queues))
	for _, q := range v.byName() {
		all = append(all, v.describeQueue(q))
	}
	return all
}

// A QueueEntry is a queue in a long list. Spec must not be changed.
type QueueEntry struct {
	Name string
	Spec *command.QueueDeclare
	QueueStats
}

// QueuesFrom iterates over the queues by name.
func (v *VHost) QueuesFrom(name string) func(yield func(QueueEntry) bool) {
	return func(yield func(QueueEntry) bool) {
		for q := range v.queuesFrom(name) {
			if !yield(QueueEntry{q.Spec.Name, &q.Spec, statsOf(q)}) {
				return
			}
		}
	}
}

// QueueCount returns the number of queues.
func (v *VHost) QueueCount() int { return len(v.queues) }

// An ExchangeEntry is an exchange in a long list.
type ExchangeEntry struct {
	topology.Exchange
	Traffic  topology.Traffic
	Bindings int // from it, if they are explicit
}

// ExchangesFrom iterates over the exchanges by name.
func (v *VHost) ExchangesFrom(name string) func(yield func(ExchangeEntry) bool) {
	return func(yield func(ExchangeEntry) bool) {
		for x := range v.Topology.ExchangesFrom(name) {
			bindings, _ := v.Topology.Degree(x.Name, true)
			if !yield(ExchangeEntry{x, v.Topology.Traffic(x.Name), bindings}) {
				return
			}
		}
	}
}

// BindingsFrom iterates over all bindings in the order of topology.SortBindings.
func (v *VHost) BindingsFrom(start topology.Binding) func(yield func(topology.Binding) bool) {
	return func(yield func(topology.Binding) bool) {
		if start.Source == "" && !start.ToExchange {
			for q := range v.queuesFrom(start.Destination) {
				if !yield(topology.Binding{Destination: q.Spec.Name, Key: q.Spec.Name}) {
					return
				}
			}
		}
		for b := range v.Topology.BindingsFrom(start) {
			if !yield(b) {
				return
			}
		}
	}
}

// A ConsumerEntry is a step in a long list of consumers. Queues and consumers whose clients are away
// are steps too, so that a reader can pause among many of them.
type ConsumerEntry struct {
	ConsumerInfo
	Connected bool // false: only Queue and ID are valid
}

// ConsumersFrom iterates over the consumers by queue and then by age.
func (v *VHost) ConsumersFrom(name string, id uint64) func(yield func(ConsumerEntry) bool) {
	return func(yield func(ConsumerEntry) bool) {
		for q := range v.queuesFrom(name) {
			first := id
			if q.Spec.Name != name {
				first = 0
			}
			if first == 0 && !yield(ConsumerEntry{ConsumerInfo: ConsumerInfo{Queue: q.Spec.Name}}) {
				return
			}
			for c := range q.ConsumersFrom(first) {
				if !yield(ConsumerEntry{DescribeConsumer(c), !c.Channel.Away()}) {
					return
				}
			}
		}
	}
}

// Exclusive reports whether there is an exclusive queue of that name.
func (v *VHost) Exclusive(name string) bool {
	q := v.queues[name]
	return q != nil && q.Spec.Exclusive
}

// QueueStats returns the numbers of one queue.
func (v *VHost) QueueStats(name string) (QueueStats, bool) {
	q := v.queues[name]
	if q == nil {
		return QueueStats{}, false
	}
	return statsOf(q), true
}

// Queue returns one queue.
func (v *VHost) Queue(name string) (QueueInfo, bool) {
	q := v.queues[name]
	if q == nil {
		return QueueInfo{}, false
	}
	return v.describeQueue(q), true
}

// Messages returns the number of messages in any state.
func (s *QueueStats) Messages() int { return s.Ready + s.Unacked + s.Parked + s.Delayed }

// Bytes returns the size of their bodies.
func (s *QueueStats) Bytes() uint64 {
	return s.ReadyBytes + s.UnackedBytes + s.ParkedBytes + s.DelayedBytes
}

// ReadyAge returns the age of the oldest ready message in whole seconds, or 0 if there is none. now
// is in milliseconds since the Unix epoch.
func (s *QueueStats) ReadyAge(now int64) int64 {
	if s.OldestReady == 0 {
		return 0
	}
	return max(now-s.OldestReady, 0) / 1000
}

// earliest returns the earlier of two times, of which 0 is none.
func earliest(a, b int64) int64 { return min(cmp.Or(a, b), cmp.Or(b, a)) }

// Backlog returns the numbers without the messages of a stream, which wait for no consumer.
func (s QueueStats) Backlog() QueueStats {
	if s.IsStream {
		s.Ready, s.ReadyBytes = 0, 0
	}
	return s
}

func statsOf(q *queue.Queue) QueueStats {
	return QueueStats{
		Ready: q.Ready(), ReadyBytes: q.ReadyBytes(), OldestReady: q.OldestReady(),
		Unacked: q.Unacked(), UnackedBytes: q.UnackedBytes(),
		Parked: q.Parked(), ParkedBytes: q.ParkedBytes(),
		Delayed: q.Delayed(), DelayedBytes: q.DelayedBytes(),
		Consumers: q.Connected(), Counters: q.Counters,
		IsStream: q.IsStream(), StreamBytes: q.StreamBytes(),
	}
}

func (v *VHost) describeQueue(q *queue.Queue) QueueInfo {
	s := &q.Spec
	info := QueueInfo{
		VHost: s.VHost, Name: s.Name,
		Durable: s.Durable, AutoDelete: s.AutoDelete, Exclusive: s.Exclusive,
		Owner: q.Owner, Args: s.Args, PolicyInfo: describePolicies(q.Applied),
		QueueStats: statsOf(q), DeliveryLimit: q.Settings().DeliveryLimit,
	}
	info.Stream, _ = q.Stream()
	if active, _ := q.SingleActive(); active != nil {
		info.SingleActiveTag = active.Spec.Tag
	}
	if q.ExclusivelyConsumed() {
		q.EachConsumer(func(c *queue.Consumer) { info.ExclusiveTag = c.Spec.Tag })
	}
	return info
}

// DescribeConsumer describes a consumer.
func DescribeConsumer(c *queue.Consumer) ConsumerInfo {
	s := &c.Spec
	active, single := c.Queue.SingleActive()
	timeout, ends := c.Timeout()
	if !ends {
		timeout = 0
	}
	return ConsumerInfo{
		ID: c.ID, VHost: s.VHost, Queue: s.Queue, Owner: c.Channel.Owner, Tag: s.Tag,
		AckRequired: !s.NoAck, Exclusive: s.Exclusive, Prefetch: s.Prefetch,
		Priority: c.Priority, Args: s.Args, Active: !single || c == active, Single: single,
		Delivered: c.Delivered, Unacked: c.Unacked(), Timeout: timeout,
	}
}

// Totals returns sums over the vhost.
func (v *VHost) Totals() Totals {
	t := Totals{Delayed: v.DelayedCount(nil)}
	t.Exchanges, t.Bindings = v.Topology.Count()
	for _, q := range v.byName() {
		s := statsOf(q)
		t.AddQueue(&s)
	}
	return t
}

// Stored returns the number of ready and unacknowledged messages, and the size of their bodies. It
// is much cheaper than Totals.
func (v *VHost) Stored() (messages int, bytes uint64) {
	for q := range v.queuesFrom("") {
		messages += q.Ready() + q.Unacked()
		bytes += q.ReadyBytes() + q.UnackedBytes()
	}
	return messages, bytes
}

// Add adds the sums of another vhost.
func (t *Totals) Add(o Totals) {
	t.Exchanges += o.Exchanges
	t.Bindings += o.Bindings
	t.Queues += o.Queues
	t.Consumers += o.Consumers
	t.Ready += o.Ready
	t.Unacked += o.Unacked
	t.Parked += o.Parked
	t.Retrying += o.Retrying
	t.ReadyBytes += o.ReadyBytes
	t.UnackedBytes += o.UnackedBytes
	t.ParkedBytes += o.ParkedBytes
	t.Delayed += o.Delayed
	t.Streams += o.Streams
	t.StreamMessages += o.StreamMessages
	t.StreamBytes += o.StreamBytes
	t.OldestReady = earliest(t.OldestReady, o.OldestReady)
	t.Counters.Add(&o.Counters)
}

// AddQueue adds the numbers of one queue.
func (t *Totals) AddQueue(s *QueueStats) {
	t.Queues++
	t.Consumers += s.Consumers
	if s.IsStream {
		t.Streams++
		t.StreamMessages += s.Ready
		t.StreamBytes += s.StreamBytes
	}
	backlog := s.Backlog()
	t.Ready += backlog.Ready
	t.ReadyBytes += backlog.ReadyBytes
	t.OldestReady = earliest(t.OldestReady, s.OldestReady)
	t.Unacked += s.Unacked
	t.UnackedBytes += s.UnackedBytes
	t.Parked += s.Parked
	t.ParkedBytes += s.ParkedBytes
	t.Retrying += s.Delayed
	t.Counters.Add(&s.Counters)
}

// DirectConsumer returns the consumer of an exclusive queue to which the next message may go past
// the log; nil if the message must be queued.
func (v *VHost) DirectConsumer(name string) (*queue.Queue, *queue.Consumer) {
	q := v.queues[name]
	if q == nil || !q.Spec.Exclusive || q.Dedup() != nil {
		return nil, nil
	}
	if s := q.Settings(); s.MaxLength != queue.None || s.MaxBytes != queue.None {
		return nil, nil // a full queue may drop or reject the message
	}
	return q, q.DirectConsumer()
}
