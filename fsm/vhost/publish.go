package vhost

import (
	"strconv"

	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/quota"
	"warren/protocol/wire"
)

// Publish carries out a publish of a client.
func (v *VHost) Publish(epoch uint64, c *command.Publish, r *command.Result) {
	p := v.planner(v.routes)
	to, err := p.publish(epoch, c)
	v.routes = p.queues
	if !p.finish() && err == nil {
		err = v.tooCostly("routing the message")
	}
	if err != nil {
		r.Err = err
		return
	}
	m := v.published(c)
	hidden := hiddenCopies(c, &to)
	if v.replacesRetained(c, &m) {
		hidden--
	}
	if short := v.admit(v.loadOf(&to, &m, hidden)); short != quota.None {
		r.Rejected, r.NoRoom = true, v.Account.Describe(short)
	} else if !v.enqueue(c, &to, r, false) {
		r.Unroutable = true
		if c.Mandatory {
			r.Message = returned(c)
		}
	}
	// A rejection by the queues of present subscribers must not cost later ones the message.
	if len(c.Retained) > 0 && (r.NoRoom == "" || v.mayRetain(c, &m)) {
		v.retain(c)
	}
	v.Tight = v.Tight || v.Account.Tight()
}

// PublishTo carries out a publish with command.Publish.Consumer. It reports whether k, which may be
// nil, got the message.
func (v *VHost) PublishTo(k *queue.Consumer, c *command.Publish, sink queue.Sink) bool {
	m := command.Message{Key: c.Key, Properties: c.Properties, Body: c.Body}
	v.Meter.Charge(meter.Message, 1)
	v.Meter.Allocate(m.Size())
	if k == nil || k.Queue.Spec.VHost != v.Name || !k.AcceptsOwn() || !v.Store.KeepAll && v.Account.Lacks(copies(&m, 1)) != quota.None {
		return false
	}
	k.DeliverOwn(v.Store.NewMessage("", c.Key, c.Properties, c.Body), expiration(c.Properties), sink)
	v.Tight = v.Tight || v.Account.Tight()
	return true
}

// tooCostly counts and returns the refusal of an atomic command.
func (v *VHost) tooCostly(what string) *command.Error {
	v.Seen.TooCostly++
	return v.Limits.Exceeded(limit.CommandCost, what)
}

// returned is an unroutable message as it goes back to its publisher.
func returned(c *command.Publish) *command.Message {
	return &command.Message{
		Exchange: string(c.Exchange), Key: c.Key, Properties: c.Properties,
		Body: c.Body,
	}
}

// enqueue carries out the plan of a publish, and reports whether the message has a queue. With
// checked, the caller has found that no queue rejects it.
func (v *VHost) enqueue(c *command.Publish, to *plan, r *command.Result, checked bool) (routed bool) {
	if to.delay > 0 {
		v.delay(c, to.delay)
		return true
	}
	if c.Keyed {
		c.Properties = command.WithoutBCC(c.Properties)
	}
	v.Topology.Published(c.Exchange, len(to.queues))
	v.Seen.Routed += uint64(len(to.queues))
	if to.empty() {
		return false
	}
	routed = len(to.queues) > 0
	var k dedupKey
	cache := v.caches.of(c.Exchange)
	if cache != nil && k.read(c.Properties) && cache.Knows(k.digest, v.Now) {
		return routed
	}
	msg := v.Store.NewMessage(v.exchangeName(c.Exchange), c.Key, c.Properties, c.Body)
	if c.Identifier != 0 && !checked {
		for _, q := range to.queues {
			if q.RejectsPublish(len(c.Body), 0, 0) {
				r.Rejected = true
				reject(q, msg)
				return true
			}
		}
	}
	v.remember(to.recent, msg)
	ttl := expiration(c.Properties)
	for _, q := range to.queues {
		if !checked && q.RejectsPublish(len(c.Body), 0, 0) {
			r.Rejected = true
			reject(q, msg)
			continue
		}
		v.push(q, msg, ttl, &k)
	}
	if cache != nil && k.found && !r.Rejected && routed {
		cache.Remember(k.digest, k.ttl, v.Now)
	}
	return routed
}

// push appends a message to a queue, unless the queue discards it or drops it as a duplicate.
func (v *VHost) push(q *queue.Queue, msg *command.Message, ttl int64, k *dedupKey) {
	if why, discards := q.Discards(msg.Properties, &v.Limits); discards {
		q.CountDrops(why, 1)
		return
	}
	d := q.Dedup()
	if d == nil || !k.read(msg.Properties) {
		q.Push(msg, ttl)
		return
	}
	if d.Knows(k.digest, v.Now) {
		if v.Store.KeepAll && !q.Window() {
			q.Push(msg, ttl)
		}
		return
	}
	q.Push(msg, ttl)
	q.Remember(msg, k.digest, k.ttl, v.Now)
}

// pushAll carries out the plan of a message that the broker routes by itself. Full queues may
// reject it.
func (v *VHost) pushAll(to *plan, msg *command.Message) {
	v.remember(to.recent, msg)
	var k dedupKey
	ttl := expiration(msg.Properties)
	for _, q := range to.queues {
		if q.RejectsPublish(len(msg.Body), 0, 0) {
			reject(q, msg)
			continue
		}
		v.push(q, msg, ttl, &k)
	}
}

// reject has a message dead-lettered that a full queue rejects, if the queue is configured to.
func reject(q *queue.Queue, msg *command.Message) {
	if s := q.Settings(); s.Overflow == queue.RejectPublishDead && s.DeadLetters {
		q.PushDying(msg)
	}
}

// seedsPerEntry is more than the number of messages that one entry can bring.
const seedsPerEntry = 1 << 24

// seed returns a number for the random choices of one message: a different one for each message,
// and the same on every node.
func (s *Shared) seed() uint64 {
	s.seeds++
	return s.Index*seedsPerEntry + s.seeds
}

// exchangeName returns the name of an existing exchange without allocating a string for each
// message.
func (v *VHost) exchangeName(name []byte) string {
	if v.lastExchange != string(name) {
		x, _ := v.Topology.Exchange(string(name))
		v.lastExchange = x.Name
	}
	return v.lastExchange
}

// maxMilliseconds bounds times that clients give, so that sums with the clock cannot overflow: some
// hundred thousand years.
const maxMilliseconds = 1 << 52

// expiration returns the TTL of a message, in milliseconds; queue.None if it has none. Sessions
// accept only numbers.
func expiration(properties []byte) int64 {
	if wire.Present(properties)&wire.FlagExpiration == 0 {
		return queue.None
	}
	v, _ := wire.ShortProperty(properties, wire.FlagExpiration)
	n, err := strconv.ParseInt(string(v), 10, 64)
	if err != nil || n < 0 {
		return queue.None
	}
	return min(n, maxMilliseconds)
}

// PublishWill publishes the will of a client that has gone, or parks it if it exceeds a limit.
// A full vhost drops it.
func (v *VHost) PublishWill(c *command.Publish) {
	v.Meter.Charge(meter.Message, 1)
	var r command.Result
	if v.Publish(0, c, &r); r.Err != nil && r.Err.Limit {
		msg := v.Store.NewMessage(v.exchangeName(c.Exchange), c.Key, command.WithoutBCC(c.Properties), c.Body)
		if v.Store.KeepAll || v.admitOwn(msg) {
			v.Seen.ParkedCost++
			v.park(msg)
		}
	}
}
