package vhost

import (
	"strconv"

	"warren/fsm/command"
	"warren/fsm/queue"
	"warren/protocol/wire"
)

// Delayed messages have the names of RabbitMQ's archived plugin
// (https://github.com/rabbitmq/rabbitmq-delayed-message-exchange): the header x-delay, in
// milliseconds, and the exchange type x-delayed-message. Here the header works with
// every exchange. The message is routed when its time has come, with the header negated.
const headerDelay = "x-delay"

// maxDelay is the longest delay, some 49 days, as with the plugin: a longer one is none.
const maxDelay = 1<<32 - 1

// delayOf returns the delay that a message asks for, in milliseconds, 0 for none. Like the
// plugin it takes numbers of all types, and in strings.
func delayOf(properties []byte) int64 {
	if wire.Present(properties)&wire.FlagHeaders == 0 {
		return 0
	}
	v, ok := wire.Header(properties, headerDelay)
	if !ok {
		return 0
	}
	n, ok := wire.Int(v)
	if s, isText := v.(string); isText {
		n, _ = strconv.ParseInt(s, 10, 64)
	} else if f, isFloat := wire.Float(v); !ok && isFloat && f > 0 && f <= maxDelay {
		n = int64(f)
	}
	if n <= 0 || n > maxDelay {
		return 0
	}
	return n
}

// delays are the delayed messages of a vhost, of all its exchanges.
type delays struct {
	messages *queue.Delayed // nil until the first one
	unread   *queue.Queue   // of a snapshot whose section 31 was not read yet
}

func (d *delays) hidden() []*queue.Queue {
	if d.messages == nil {
		return nil
	}
	return []*queue.Queue{d.messages.Queue()}
}

// forget keeps the messages: routeLate drops them when they are due.
func (d *delays) forget(string) {}

func (d *delays) drop() {
	switch {
	case d.messages != nil:
		d.messages.Delete()
	case d.unread != nil: // the snapshot is damaged
		d.unread.Delete()
	}
}

func (d *delays) check(*VHost) error {
	if d.messages == nil {
		return nil
	}
	return d.messages.Check()
}

// delay stores a message until it is due. It is confirmed now and routed then, so it is never
// returned.
func (v *VHost) delay(c *command.Publish, ms int64) {
	var k dedupKey
	cache := v.caches.of(c.Exchange)
	if cache != nil && k.read(c.Properties) && cache.Knows(k.digest, v.Now) {
		return
	}
	v.routeAt(v.Store.NewMessage(v.exchangeName(c.Exchange), c.Key, c.Properties, c.Body), v.Now+ms)
	if k.found {
		cache.Remember(k.digest, k.ttl, v.Now)
	}
}

// routeAt has RouteDelayed route a message at a time.
func (v *VHost) routeAt(msg *command.Message, at int64) {
	if v.delays.messages == nil {
		v.delays.messages = v.Store.NewDelayed(v.nextID(), v.Name)
		v.delays.messages.Queue().CountIn(v.Account)
	}
	v.delays.messages.Add(msg, v.Now, at)
}

// trimEvery is the number of messages after which an entry frees memory: each may have loaded
// others of its record.
const trimEvery = 64

// RouteDelayed routes delayed messages that are due, as far as the meter allows.
func (v *VHost) RouteDelayed() {
	for n := 1; !v.Meter.Spent(); n++ {
		msg, _ := v.delays.messages.Next(v.Now, v.Meter)
		if msg == nil {
			return
		}
		v.routeLate(msg)
		if n%trimEvery == 0 {
			v.Store.Trim()
		}
	}
}

// If the vhost has no room for the copies of a delayed message, all delayed messages pause. That one
// waits longer, so that it does not hold up smaller ones. In milliseconds.
const roomPause, roomRetry = 250, 1000

// routeLate puts a delayed message in the queues that are bound now. Without any, or without its
// exchange, it is dropped. It is parked if routing is too costly.
func (v *VHost) routeLate(msg *command.Message) {
	if _, ok := v.Topology.Exchange(msg.Exchange); !ok {
		return
	}
	p := v.planner(v.routes)
	var to plan
	properties := msg.Properties
	values, _ := p.read(properties, nil)
	if p.rewrite(properties, values); !p.work.Spent() {
		properties = negated(properties)
		to = p.forward(msg.Exchange, msg.Key, properties, values)
	}
	v.routes = p.queues
	routed := v.Store.NewMessage(msg.Exchange, msg.Key, command.WithoutBCC(properties), msg.Body)
	if !p.finish() {
		v.Seen.ParkedCost++
		v.park(routed)
		return
	}
	strict := len(to.queues) > 1 && v.Account.Overflows() // one copy replaces the delayed message's entry
	if v.congested() || !v.mayForward(v.delays.messages.Queue(), &to, routed, strict) {
		v.routeAt(msg, v.Now+roomRetry)
		v.delays.messages.Pause(v.Now + roomPause)
		return
	}
	v.pushAll(&to, routed)
}

func (v *VHost) cancelDelayed(c *command.DelayedCancel) *command.Error {
	if v.delays.messages == nil || v.delays.messages.Cancel(c.ID) == nil {
		return command.Refuse(command.NotFound, "no delayed message '%d' in vhost '%s'", c.ID, v.Name)
	}
	return nil
}

// negated returns properties with the header x-delay negated. So consumers see that the message was
// delayed, and it is not delayed again.
func negated(properties []byte) []byte {
	p, err := wire.ParseProperties(properties)
	if err != nil {
		return properties
	}
	ms := delayOf(properties)
	for i := range p.Headers {
		if p.Headers[i].Name != headerDelay {
			continue
		}
		p.Headers[i].Value = -ms
		if ms <= 1<<31 {
			p.Headers[i].Value = int32(-ms)
		}
	}
	again := wire.AppendProperties(make([]byte, 0, len(properties)+8), &p)
	again[1] |= properties[1] & 3 // bits of the flags word that are no property
	return again
}

// DelayedInfo describes a delayed message.
type DelayedInfo struct {
	ID            uint64
	Due           int64 // the machine's time
	Exchange, Key string
	Delay         int64 // as requested, in milliseconds
	Bytes         int   // size of the body
}

// Delayed returns at most limit delayed messages, the next due first: those of an exchange, or of
// all if exchange is nil. It looks at some 10,000 messages and reads some 16 MiB at most; more
// reports that there may be others.
func (v *VHost) Delayed(exchange *string, limit int) (all []DelayedInfo, more bool) {
	count := v.DelayedCount(exchange)
	if count == 0 {
		return nil, false
	}
	more = v.delays.messages.First(func(d queue.DelayedMessage) bool {
		if len(all) == limit {
			return false
		}
		if exchange == nil || d.Message.Exchange == *exchange {
			all = append(all, DelayedInfo{
				ID: d.ID, Due: d.Due, Exchange: d.Message.Exchange, Key: string(d.Message.Key),
				Delay: delayOf(d.Message.Properties), Bytes: len(d.Message.Body),
			})
		}
		return exchange == nil || len(all) < count
	})
	return all, more
}

// DelayedCount returns how many delayed messages an exchange has, or all with nil.
func (v *VHost) DelayedCount(exchange *string) int {
	switch {
	case v.delays.messages == nil:
		return 0
	case exchange == nil:
		return v.delays.messages.Len()
	default:
		return v.delays.messages.Count(*exchange)
	}
}
