package vhost

import (
	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/queue"
)

func (v *VHost) consume(epoch uint64, c *command.Consume) *command.Error {
	q, err := v.findQueue(epoch, c.Conn, c.Queue)
	if err != nil {
		return err
	}
	if err := v.Limits.CheckArguments(c.Args); err != nil {
		return err
	}
	priority, err := consumerPriority(c)
	if err == nil {
		err = checkConsumerTimeout(c)
	}
	if err == nil && q.IsStream() {
		err = checkStreamConsumer(c)
	} else if err == nil {
		err = checkStreamArguments(c, q.Spec.Args)
	}
	if err != nil {
		return err
	}
	if !q.IsStream() && (q.ExclusivelyConsumed() || c.Exclusive && q.Consumers() > 0) {
		return command.Refuse(command.AccessRefused, "%s in exclusive use", queueText(v.Name, c.Queue))
	}
	owner := command.Owner{Epoch: epoch, Channel: c.Channel}
	if ch := v.Channel(owner); ch != nil && ch.Consumer(c.Tag) != nil {
		return command.Refuse(command.NotAllowed, "attempt to reuse consumer tag '%s'", c.Tag)
	}
	if err := v.Account.AdmitClient(queue.ConsumerMemory(c), "consumer", c.Tag); err != nil {
		return err
	}
	v.Store.Consume(v.nextID(), *c, priority, q, v.OpenChannel(owner, v.Name))
	v.consumerCreated(c)
	return nil
}

// Left does what follows when a consumer has left its queue: an auto-delete queue is deleted after
// its last one.
func (v *VHost) Left(c *queue.Consumer) {
	q := c.Queue
	v.consumerDeleted(c)
	if q.Spec.AutoDelete && q.Consumers() == 0 && v.queues[q.Spec.Name] == q {
		v.DropQueue(q)
	}
}

// Away releases what an MQTT client that has left must not keep: deliveries that other members of a
// shared subscription can take, and the backlog of its QoS 0 subscriptions.
func (v *VHost) Away(ch *queue.Channel) {
	if ch.HoldsShared() {
		v.Start(Job{Kind: RequeueShared, Owner: ch.Owner})
	}
	ch.EachConsumer(func(c *queue.Consumer) {
		if q := c.Queue; v.Limits[limit.OfflineQoS0] == 0 && v.queues[q.Spec.Name] == q && q.Abandoned() {
			v.Meter.Charge(meter.Message, 1)
			n, ends := q.Purgeable()
			q.CountDrops(queue.DropOfflineQoS0, n)
			v.Start(Job{Kind: Purge, Name: q.Spec.Name, Numbers: ends})
		}
	})
}

func (v *VHost) get(epoch uint64, c *command.Get, r *command.Result) *command.Error {
	q, err := v.findQueue(epoch, c.Conn, c.Queue)
	if err != nil {
		return err
	}
	if q.IsStream() {
		return errNotByStreams("basic.get", v.Name, c.Queue)
	}
	q.Use()
	if v.Store.KeepAll {
		return nil
	}
	if !c.NoAck && q.Ready() > 0 && !v.Account.MayHoldMore() {
		full := limit.Unacked
		if v.Account.Unacked < v.Limits[full] {
			full = limit.IndexMemory
		}
		return v.Limits.Exceeded(full, "basic.get in vhost '"+v.Name+"'")
	}
	for q.DropStale() {
		if v.Meter.Spent() {
			v.Yield()
			return nil
		}
	}
	var got queue.Got
	if c.NoAck || q.Ready() == 0 {
		got = q.Get()
	} else {
		ch := v.OpenChannel(command.Owner{Epoch: epoch, Channel: c.Channel}, v.Name)
		if ch.ID == 0 { // its deliveries can become overdue
			ch.ID = v.nextID()
		}
		got = ch.Get(q)
	}
	r.Message, r.Ordinal, r.Redelivered = got.Message, got.Ordinal, got.Redelivered
	r.Acquired, r.Failed = got.Tries.Acquired, got.Tries.Failed
	r.Messages = uint32(q.Ready())
	return nil
}
