package vhost

import (
	"warren/fsm/command"
	"warren/fsm/queue"
	"warren/fsm/quota"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// Emit routes a message of the broker through an internal exchange. Without a queue for it, or if
// the queue or the vhost is full, it is dropped. It is parked if routing is too costly.
func (v *VHost) Emit(c *command.Emit) {
	if !v.Topology.Listened(c.Exchange) {
		return
	}
	msg := v.Store.NewMessage(c.Exchange, c.Key, c.Properties, c.Body)
	if !v.admitOwn(msg) {
		return
	}
	p := v.planner(v.events)
	values, _ := p.read(c.Properties, c.Body)
	p.rewrite(c.Properties, values)
	to := p.route(&topology.Message{Exchange: []byte(c.Exchange), Key: c.Key, Properties: c.Properties}, values)
	v.events = p.queues
	if !p.finish() {
		v.Seen.ParkedCost++
		v.park(msg)
		return
	}
	if v.admit(v.loadOf(&to, msg, 0)) != quota.None {
		return
	}
	var k dedupKey
	for _, q := range to.queues {
		if !q.RejectsPublish(len(c.Body), 0, 0) {
			v.push(q, msg, queue.None, &k)
		}
	}
}

// Happened publishes an event whose headers are strings: names and values in turn. vhost is empty
// for events of the whole cluster.
func (s *Shared) Happened(vhost, key string, pairs ...string) {
	if !s.Hears(vhost) {
		return
	}
	var t wire.Table
	for i := 0; i+1 < len(pairs); i += 2 {
		t = append(t, wire.Field{Name: pairs[i], Value: pairs[i+1]})
	}
	s.Tell(vhost, key, t)
}

func (v *VHost) happened(key string, pairs ...string) { v.Happened(v.Name, key, pairs...) }

func (v *VHost) queueCreated(q *queue.Queue) {
	if !v.Hears(v.Name) {
		return
	}
	v.Tell(v.Name, "queue.created", wire.Table{
		{Name: "name", Value: q.Spec.Name}, {Name: "vhost", Value: v.Name}, {Name: "durable", Value: q.Spec.Durable},
		{Name: "auto_delete", Value: q.Spec.AutoDelete}, {Name: "exclusive", Value: q.Spec.Exclusive},
		{Name: "arguments", Value: eventTable(q.Spec.Args)},
	})
}

func (v *VHost) exchangeCreated(x *topology.Exchange) {
	if !v.Hears(v.Name) {
		return
	}
	v.Tell(v.Name, "exchange.created", wire.Table{
		{Name: "name", Value: x.Name}, {Name: "vhost", Value: v.Name}, {Name: "type", Value: x.Type}, {Name: "durable", Value: x.Durable},
		{Name: "auto_delete", Value: x.AutoDelete}, {Name: "internal", Value: x.Internal}, {Name: "arguments", Value: eventTable(x.Args)},
	})
}

func (v *VHost) bindingEvent(key string, c *command.Binding) {
	if !v.Hears(v.Name) {
		return
	}
	kind := "queue"
	if c.ToExchange {
		kind = "exchange"
	}
	v.Tell(v.Name, key, wire.Table{
		{Name: "source_name", Value: c.Source}, {Name: "source_kind", Value: "exchange"},
		{Name: "destination_name", Value: c.Destination}, {Name: "destination_kind", Value: kind},
		{Name: "routing_key", Value: c.Key}, {Name: "vhost", Value: v.Name}, {Name: "arguments", Value: eventTable(c.Args)},
	})
}

func (v *VHost) consumerCreated(c *command.Consume) {
	if !v.Hears(v.Name) {
		return
	}
	v.Tell(v.Name, "consumer.created", wire.Table{
		{Name: "consumer_tag", Value: c.Tag}, {Name: "queue", Value: c.Queue}, {Name: "vhost", Value: v.Name},
		{Name: "exclusive", Value: c.Exclusive}, {Name: "ack_required", Value: !c.NoAck}, {Name: "prefetch_count", Value: int64(c.Prefetch)},
		{Name: "arguments", Value: eventTable(c.Args)},
	})
}

func (v *VHost) consumerDeleted(c *queue.Consumer) {
	v.happened("consumer.deleted", "consumer_tag", c.Spec.Tag, "queue", c.Queue.Spec.Name, "vhost", v.Name)
}

// eventTable returns an empty table for an absent one, which could not be encoded.
func eventTable(t wire.Table) wire.Table {
	if t == nil {
		return wire.Table{}
	}
	return t
}
