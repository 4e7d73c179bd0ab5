package mqtt

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/node/session"
	"warren/protocol/mqtt"
	"warren/protocol/wire"
)

// A subscription is a topic filter of the client.
type subscription struct {
	name       string // the filter as the client has sent it
	filter     string // without the group of a shared subscription
	identifier uint32 // 0: none
	mqtt.Options
	place int32 // in subscriptions.wildcards
}

func newSubscription(name string, o mqtt.Options, identifier uint32) *subscription {
	return &subscription{name: name, filter: mqtt.WithoutGroup(name), Options: o, identifier: identifier}
}

func (s *subscription) shared() bool { return len(s.filter) < len(s.name) }

func (s *subscription) wildcard() bool { return !s.shared() && strings.ContainsAny(s.filter, "+#") }

// subscriptions are what the client has subscribed to.
type subscriptions struct {
	subscribed []*subscription // by name
	wildcards  []*subscription // with wildcards, and not shared
	noLocal    int             // subscriptions that exclude the client's own messages
	sys        int             // subscriptions that can match statistics
	levels     int             // of all filters
	nameBytes  int             // of all subscriptions
	consumers  []*consumer
}

// A consumer takes the messages of a queue for the client. Two queues serve all subscriptions that
// are not shared: one those with QoS 0, one the others.
type consumer struct {
	tag, queue string
	window     session.Window
	only       *subscription  // of a shared queue
	err        *command.Error // why it does not consume
}

// Tags of the consumers of the client's own queues.
const (
	tagQoS0 = "qos0"
	tagQoS1 = "qos1"
)

// tagOf returns the tag of the consumer for a subscription. That of a shared one has what a node
// needs to restore it.
func tagOf(s *subscription) string {
	switch {
	case s.shared():
		return fmt.Sprintf("%d %d %s", s.Byte(), s.identifier, s.name)
	case s.QoS > 0:
		return tagQoS1
	}
	return tagQoS0
}

// queueName is the name that RabbitMQ gives the queue.
func (c *connection) queueName(tag string) string { return "mqtt-subscription-" + c.client + tag }

// sharedQueue is the name of the queue of a shared subscription, which all its members consume. No
// client's own queue has such an end.
func sharedQueue(filter string) string {
	return "mqtt-subscription-" + strings.TrimPrefix(filter, "$share/") + ":shared"
}

func (c *connection) consumer(tag string) *consumer {
	for _, k := range c.consumers {
		if k.tag == tag {
			return k
		}
	}
	return nil
}

// find returns where the subscription of a name is, or would be.
func (l *subscriptions) find(name string) (at int, found bool) {
	return slices.BinarySearchFunc(l.subscribed, name, func(s *subscription, name string) int {
		return strings.Compare(s.name, name)
	})
}

func (l *subscriptions) subscription(name string) *subscription {
	if at, found := l.find(name); found {
		return l.subscribed[at]
	}
	return nil
}

// matching calls f with the subscriptions that a topic matches and that are not shared.
func (l *subscriptions) matching(topic []byte, f func(*subscription)) {
	if at, found := l.find(string(topic)); found {
		f(l.subscribed[at])
	}
	for _, s := range l.wildcards {
		if mqtt.Matches(s.filter, topic) {
			f(s)
		}
	}
}

// An answer is a SUBACK or UNSUBACK that waits for results.
type answer struct {
	mqtt.Suback
	left int // results
	then func()
}

// subscribe is SUBSCRIBE. Later packets do not wait for the results of its commands.
func (c *connection) subscribe(p mqtt.Packet) error {
	limits := c.cfg.State.Limits()
	m, err := mqtt.ParseSubscribe(p, c.version, int(limits[limit.SubscribeFilters]))
	if err != nil {
		return filtersError(err, p, &limits)
	}
	c.deep = true
	identifier, _ := m.Properties.Number(mqtt.SubscriptionIdentifier)
	a := &answer{Suback: mqtt.Suback{Type: mqtt.SUBACK, ID: m.ID, Codes: make([]mqtt.ReasonCode, len(m.Filters))}, left: 1}
	var added []*retrieval
	var refused *mqtt.Error
	c.filters = &filters{count: len(m.Filters)}
	c.filters.handle = func(i int) {
		f := &m.Filters[i]
		f.NoLocal, f.RetainAsPublished = f.NoLocal || c.bridge, f.RetainAsPublished || c.bridge
		s := newSubscription(string(f.Filter), f.Options, identifier)
		a.Codes[i] = mqtt.ReasonCode(f.QoS)
		if err := c.checkSubscription(s, &limits); err != nil {
			a.Codes[i] = err.Code
			a.Properties = c.reason(err.Text, len(a.Codes))
			refused = err
			return
		}
		if refusal := c.maySubscribe(s); refusal != nil {
			c.log.Warn("subscription refused", "filter", s.name, "error", refusal.Text)
			a.Codes[i] = mqtt.NotAuthorized
			a.Properties = c.reason(refusal.Text, len(a.Codes))
			return
		}
		if !s.shared() && (f.RetainHandling == mqtt.RetainedAlways || f.RetainHandling == mqtt.RetainedIfNew && c.subscription(s.name) == nil) {
			added = append(added, &retrieval{to: s, pending: 1})
		}
		a.left++
		c.flow.Spend(len(c.client) + len(s.name))
		c.add(s, func(err *command.Error) {
			if err != nil {
				c.log.Warn("subscription failed", "filter", s.name, "error", err.Text)
				a.Codes[i] = codeOf(err)
				a.Properties = c.reason(err.Text, len(a.Codes))
			}
			c.answerWhole(a)
		})
	}
	c.filters.end = func() {
		if refused != nil {
			c.log.Warn("subscription refused", "error", refused.Text)
		}
		c.s.Permissions.Trim()
		c.retrievals, c.unsaved = append(c.retrievals, added...), true
		c.trimRetrievals()
		a.then = func() {
			for _, r := range added {
				r.pending--
			}
		}
		c.answerWhole(a)
	}
	return nil
}

// answerWhole sends the answer when the last result is here.
func (c *connection) answerWhole(a *answer) {
	if a.left--; a.left > 0 || c.state >= stateLeaving {
		return
	}
	c.out.append(func(dst []byte) []byte { return a.Append(dst, c.version) })
	if a.then != nil {
		a.then()
	}
}

// binding is what makes a queue get the messages of a subscription.
func (c *connection) binding(s *subscription) command.Binding {
	b := command.Binding{VHost: c.vhost, Conn: c.s.ID, InSession: true, Source: c.cfg.Exchange, Key: string(appendKey(nil, s.filter))}
	if s.shared() {
		b.Destination = sharedQueue(s.name)
		return b
	}
	b.Destination = c.queueName(tagOf(s))
	if s.Byte() != min(s.QoS, 1) || s.identifier != 0 {
		b.Args = wire.Table{
			{Name: bindingOptions, Value: s.Byte()}, {Name: bindingIdentifier, Value: int64(s.identifier)},
		}
	}
	return b
}

// Arguments of a binding, so that every node can restore the subscription of a session.
const (
	bindingOptions    = "x-mqtt-options"
	bindingIdentifier = "x-mqtt-identifier"
)

// maySubscribe asks for the permissions that RabbitMQ asks for: to configure, write and read the
// queue, and to read the exchange and the topic.
func (c *connection) maySubscribe(s *subscription) *command.Error {
	b := c.binding(s)
	b.Key = string(appendRabbitKey(nil, s.filter)) // permissions are written for RabbitMQ's
	for _, cmd := range []command.Command{
		&command.QueueDeclare{Name: b.Destination}, &command.Bind{Binding: b}, &command.Consume{Queue: b.Destination},
	} {
		if err := c.s.Permissions.Check(cmd); err != nil {
			return err
		}
	}
	return nil
}

// dropForbidden ends the subscriptions that the user's permissions no longer allow.
func (c *connection) dropForbidden() {
	defer c.s.Permissions.Trim()
	dropped := 0
	for _, s := range slices.Clone(c.subscribed) {
		if refusal := c.maySubscribe(s); refusal != nil {
			c.log.Warn("subscription dropped: the user's permissions no longer allow it", "filter", s.name, "error", refusal.Text)
			c.remove(s, func() {})
			dropped++
			yieldAt(dropped)
		}
	}
}

// mayRead reports whether the user may read a message that none of its subscriptions matches. The
// message may be left over from a dropped subscription, or from another user's session.
func (c *connection) mayRead(queue string, m *command.Message, r *received) bool {
	p := &c.s.Permissions
	if m.Exchange == "" && !r.retained { // an AMQP client has sent it to the queue
		return p.Check(&command.Consume{Queue: queue}) == nil
	}
	b := command.Binding{Source: c.cfg.Exchange, Destination: queue, Key: string(appendRabbitKey(nil, r.topic))}
	return p.Check(&command.Consume{Queue: queue}) == nil && p.Check(&command.Bind{Binding: b}) == nil
}

// add subscribes, and calls done when that is in the log or has failed. Then the client has no
// subscription of that name.
func (c *connection) add(s *subscription, done func(*command.Error)) {
	b, tag := c.binding(s), tagOf(s)
	k := c.consumer(tag)
	if k == nil {
		k = c.consume(s, b.Destination)
	}
	old := c.subscription(s.name)
	var before *command.Binding // if b does not replace it
	if old != nil && old.shared() && tagOf(old) != tag {
		c.cancel(tagOf(old)) // last, because the queue ends with its last consumer
	} else if old != nil && !old.shared() {
		if o := c.binding(old); o.Destination != b.Destination || !slices.Equal(o.Args, b.Args) {
			before = &o
		}
	}
	c.replace(old, s)
	var err *command.Error
	c.call(&command.Bind{Binding: b}, func(r *command.Result) {
		err = cmp.Or(k.err, r.Err) // without a consumer, the messages would only fill the queue
		if err != nil && c.subscription(s.name) == s {
			c.remove(s, func() {})
		}
		if before == nil {
			done(err)
		}
	})
	if before != nil {
		c.call(&command.Unbind{Binding: *before}, func(*command.Result) { done(err) })
	}
}

// remove ends a subscription, and calls done when no more messages come for it.
func (c *connection) remove(s *subscription, done func()) {
	c.replace(s, nil)
	c.unsaved = true
	if s.shared() {
		c.cancel(tagOf(s))
		done()
		return
	}
	c.call(&command.Unbind{Binding: c.binding(s)}, func(*command.Result) { done() })
}

// replace replaces a subscription by another one of the same name. Either may be nil.
func (l *subscriptions) replace(old, s *subscription) {
	if old != nil {
		at, _ := l.find(old.name)
		l.subscribed = slices.Delete(l.subscribed, at, at+1)
		if last := len(l.wildcards) - 1; old.wildcard() {
			l.wildcards[last].place = old.place
			l.wildcards[old.place] = l.wildcards[last]
			l.wildcards = slices.Delete(l.wildcards, last, last+1)
		}
		l.levels -= old.levels()
		l.nameBytes -= len(old.name)
		if old.NoLocal {
			l.noLocal--
		}
		if old.isSys() {
			l.sys--
		}
	}
	if s != nil {
		at, _ := l.find(s.name)
		l.subscribed = slices.Insert(l.subscribed, at, s)
		if s.wildcard() {
			s.place = int32(len(l.wildcards))
			l.wildcards = append(l.wildcards, s)
		}
		l.levels += s.levels()
		l.nameBytes += len(s.name)
		if s.NoLocal {
			l.noLocal++
		}
		if s.isSys() {
			l.sys++
		}
	}
}

// consume begins to consume a subscription's queue, which it declares.
func (c *connection) consume(s *subscription, queue string) *consumer {
	k := &consumer{tag: tagOf(s), queue: queue}
	declare := &command.QueueDeclare{VHost: c.vhost, Conn: c.s.ID, Name: queue, Durable: true, AutoDelete: true}
	if s.shared() {
		k.only = s
	} else {
		declare.Exclusive = c.expiry == 0
	}
	if k.tag == tagQoS0 {
		declare.Args = wire.Table{{Name: "x-yields-to", Value: c.queueName(tagQoS1)}}
	}
	k.window = c.newWindow(k.tag)
	if len(c.consumers) == 0 {
		c.limitUnsettled()
	}
	c.consumers = append(c.consumers, k)
	c.s.AddConsumers(1)
	done := func(r *command.Result) {
		if r.Err != nil && k.err == nil { // the first error causes the others
			k.err = r.Err
			c.cancel(k.tag) // it may consume a queue that an AMQP client has declared
		}
	}
	c.call(declare, done)
	c.call(&command.Consume{
		VHost: c.vhost, Channel: c.channel.ID(), Queue: queue, Tag: k.tag, NoAck: k.tag == tagQoS0, Limit: k.window.Limit,
		ByteLimit: k.window.ByteLimit, Subscriber: true, Shared: s.shared(), AtMostOnce: s.QoS == 0, ExactlyOnce: s.shared() && s.QoS == 2,
	}, done)
	return k
}

// newWindow returns the window of a consumer. Except for the client's QoS 1 queue, only its bytes and
// the prefetch bound the deliveries. A limit on their number would let a QoS 0 publisher outrun any
// subscriber, and give most of a burst to the first member of a shared subscription that raises it.
func (c *connection) newWindow(tag string) session.Window {
	w := c.s.NewWindow(c.prefetch)
	if tag != tagQoS1 {
		w.Limit = math.MaxUint64
	}
	return w
}

// limitUnsettled tells the machine how many deliveries the client accepts without acknowledging
// them.
func (c *connection) limitUnsettled() {
	c.tell(&command.Qos{Channel: c.channel.ID(), Prefetch: c.prefetch})
}

// cancel ends a consumer.
func (c *connection) cancel(tag string) {
	c.flushSettles()
	c.tell(&command.Cancel{Channel: c.channel.ID(), Tag: tag})
	c.forget(tag)
}

func (c *connection) forget(tag string) {
	before := len(c.consumers)
	c.consumers = slices.DeleteFunc(c.consumers, func(k *consumer) bool { return k.tag == tag })
	c.s.AddConsumers(len(c.consumers) - before)
}

// cancelled takes the end of a consumer whose queue was deleted. The client would wait in vain.
func (c *connection) cancelled(tag string) {
	if c.consumer(tag) != nil {
		c.forget(tag)
		c.force(mqtt.AdministrativeAction, "the queue of the subscriptions was deleted")
	}
}

// unsubscribe is UNSUBSCRIBE.
func (c *connection) unsubscribe(p mqtt.Packet) error {
	limits := c.cfg.State.Limits()
	m, err := mqtt.ParseUnsubscribe(p, c.version, int(limits[limit.SubscribeFilters]))
	if err != nil {
		return filtersError(err, p, &limits)
	}
	a := &answer{Suback: mqtt.Suback{Type: mqtt.UNSUBACK, ID: m.ID, Codes: make([]mqtt.ReasonCode, len(m.Filters))}, left: 1}
	done := func() { c.answerWhole(a) }
	c.filters = &filters{count: len(m.Filters), end: done}
	c.filters.handle = func(i int) {
		s := c.subscription(string(m.Filters[i]))
		if s == nil {
			a.Codes[i] = mqtt.NoSubscriptionExisted
			return
		}
		a.left++
		c.flow.Spend(len(c.client) + len(s.name))
		c.remove(s, done)
	}
	return nil
}
