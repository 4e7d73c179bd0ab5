package vhost

import (
	"math/bits"
	"slices"
	"strings"

	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// deadMark is a bit of the flags word of properties that means nothing in AMQP. It says that
// the history in the headers is the broker's own: what a client sends is not believed.
const deadMark = 1 << 1

// A death is one row of the history of a message, the header x-death
// (https://www.rabbitmq.com/docs/dlx).
type death struct {
	queue, reason string
	row           wire.Table
}

// headerCopies estimates how many dead letters descend from one message since a client last
// rejected it: the product of all fan-outs to queues that dead-letter again. It is absent if that
// is 1.
const headerCopies = "x-death-copies"

// retryAfter is when at-least-once dead-lettering is tried again if no queue accepted the message,
// in milliseconds.
const retryAfter = 30_000

// DeadLetter publishes a dead message to its queue's dead-letter exchange. Without that exchange,
// or a queue bound to it, the message is dropped, or waits if its queue asks for at-least-once. It
// waits while the vhost has no room for its copies, and is parked if it exceeds another limit.
func (v *VHost) DeadLetter(d queue.Dead) {
	q := d.Queue
	s := q.Settings()
	var l letter
	if _, ok := v.Topology.Exchange(s.DeadExchange); ok && s.DeadLetters {
		l = v.planDead(&d)
	}
	switch {
	case l.exceeded != nil:
		*l.exceeded++
		v.parkDead(&d)
	case s.AtLeastOnce && !acceptedByAll(l.queues, len(d.Message.Body)):
		if !v.parkOnOverflow(&d) {
			d.RetryAt(v.Now + retryAfter)
		}
	case l.message == nil:
		d.Remove()
	case v.congested():
		if !v.parkOnOverflow(&d) {
			d.AwaitRoom()
		}
	case !v.mayForward(q, &l.plan, l.message, v.Account.Overflows()):
		if q.Deleted() {
			v.parkDead(&d) // so that an operator can purge it
		} else if !v.parkOnOverflow(&d) {
			d.AwaitRoom()
		}
	default:
		d.Remove() // first, so that a queue that deduplicates accepts its own dead letter
		v.Seen.died(d.Reason)
		v.remember(l.recent, l.message)
		var k dedupKey
		for _, to := range l.queues {
			v.pushDead(to, l.message, &k)
		}
	}
	if q.Deleted() {
		v.Acted(q)
	}
}

// parkOnOverflow parks a dead message that would have to wait, if the vhost's index overflows. A
// parked message adds nothing to the index. It reports whether it parked the message.
func (v *VHost) parkOnOverflow(d *queue.Dead) bool {
	if !v.Account.Overflows() {
		return false
	}
	v.Store.ParkedIndex++
	v.parkDead(d)
	return true
}

// parkDead parks a dead message in its own queue, if that still exists.
func (v *VHost) parkDead(d *queue.Dead) {
	if !d.Queue.Deleted() {
		d.Park()
		return
	}
	d.Remove()
	v.park(d.Message)
}

// A letter is a dead message with its new history, and its destinations.
type letter struct {
	plan
	message  *command.Message
	exceeded *uint64 // the counter of the limit that it exceeds; nil: none
}

// planDead rewrites and plans a dead message.
func (v *VHost) planDead(d *queue.Dead) letter {
	p := v.planner(v.routes)
	l := p.deadLetter(d)
	v.routes = p.queues
	if !p.finish() {
		return letter{exceeded: &v.Seen.ParkedCost}
	}
	return l
}

func (p *planner) deadLetter(d *queue.Dead) letter {
	s, old := d.Queue.Settings(), d.Message.Properties
	values, _ := p.read(old, nil)
	if p.rewrite(old, values+deathValues); p.work.Spent() {
		return letter{}
	}
	parsed, err := wire.ParseProperties(old)
	if err != nil {
		parsed = wire.Properties{} // a session lets none such through
	}
	copies := copiesOf(&parsed, d)
	history := addDeath(deaths(&parsed, old), &parsed, *d, p.Store.WallTime(p.Now))
	setHistory(&parsed, history, *d)
	key := d.Message.Key
	if s.HasDeadKey {
		key = []byte(s.DeadKey)
		p.work.Allocate(len(key))
		parsed.Headers = without(parsed.Headers, func(name string) bool { return name == command.HeaderCC })
	}
	parsed.Present = parsed.Present&^wire.FlagExpiration | wire.FlagHeaders
	properties := wire.AppendProperties(make([]byte, 0, len(old)+deathBytes), &parsed)
	if int64(len(properties)) > p.Limits[limit.DeathHistory] && p.historyTooLong(&parsed) {
		return letter{exceeded: &p.Seen.ParkedHistory}
	}
	var l letter
	if s.HasDeadKey {
		l.plan = p.route(&topology.Message{Exchange: []byte(s.DeadExchange), Key: key, Properties: properties}, values)
	} else {
		l.plan = p.forward(s.DeadExchange, key, properties, values)
	}
	l.queues = p.withoutCycles(l.queues, history)
	if n := multipliers(l.queues); n > 1 && copies > 1 && copies*n > p.Limits[limit.DeadLetterCopies] {
		return letter{exceeded: &p.Seen.ParkedCopies}
	} else if copies *= max(n, 1); copies > 1 {
		p.work.Allocate(len(properties))
		properties = wire.AppendWithHeader(nil, properties, headerCopies, copies)
	}
	properties[1] |= deadMark
	body := d.Message.Body
	if len(old) > max(len(body), largeProperties) { // key and body would keep the old properties in memory
		p.work.Allocate(len(key) + len(body))
		key, body = slices.Clone(key), slices.Clone(body)
	}
	l.message = p.Store.NewMessage(s.DeadExchange, key, properties, body)
	return l
}

// largeProperties is the size in bytes from which it pays to copy a smaller body.
const largeProperties = 1 << 10

// One death adds about so many values and bytes to the headers.
const deathValues, deathBytes = 14, 384

func (p *planner) historyTooLong(parsed *wire.Properties) bool {
	rows, _ := parsed.Headers.Get("x-death")
	size, _ := wire.Measure(wire.Table{{Value: rows}})
	p.work.Allocate(2 * size)
	return int64(size) > p.Limits[limit.DeathHistory]
}

// copiesOf returns headerCopies of a dead message. The count begins again if a client has failed
// the message, because then the client sets the pace.
func copiesOf(p *wire.Properties, d *queue.Dead) int64 {
	if d.Reason == queue.Rejected || d.Reason == queue.TooOften || !trusted(d.Message.Properties) {
		return 1
	}
	n, _ := command.Integer(p.Headers, headerCopies)
	return max(n, 1)
}

// multipliers returns the number of queues from which a message may be dead-lettered again.
func multipliers(queues []*queue.Queue) (n int64) {
	for _, q := range queues {
		if q.Settings().DeadLetters {
			n++
		}
	}
	return n
}

// withoutCycles removes the queues in which a message has died since a client last rejected it.
// RabbitMQ drops such copies too.
func (p *planner) withoutCycles(queues []*queue.Queue, history []death) []*queue.Queue {
	visited := make([]string, 0, 8)
	for _, d := range history {
		if d.reason == string(queue.Rejected) {
			break
		}
		visited = append(visited, d.queue)
	}
	slices.Sort(visited)
	p.work.Charge(meter.Step*meter.Cost(bits.Len(uint(len(visited))))/2, len(queues))
	return slices.DeleteFunc(queues, func(q *queue.Queue) bool {
		_, found := slices.BinarySearch(visited, q.Spec.Name)
		return found
	})
}

// acceptedByAll reports whether there is at least one queue, and none rejects a message of a size.
func acceptedByAll(queues []*queue.Queue, size int) bool {
	return len(queues) > 0 && !slices.ContainsFunc(queues, func(q *queue.Queue) bool { return q.RejectsPublish(size, 0, 0) })
}

// pushDead appends a dead letter to a queue. A queue that remembers past values accepts a message
// that returns to it.
func (v *VHost) pushDead(q *queue.Queue, msg *command.Message, k *dedupKey) {
	if d := q.Dedup(); d != nil && q.Window() && k.read(msg.Properties) && d.Knows(k.digest, v.Now) {
		q.Push(msg, queue.None)
		return
	}
	v.push(q, msg, queue.None, k)
}

// trusted reports whether the broker has written the history in the headers.
func trusted(properties []byte) bool { return len(properties) >= 2 && properties[1]&deadMark != 0 }

// deaths reads the history of a message, newest first.
func deaths(p *wire.Properties, properties []byte) []death {
	if !trusted(properties) {
		return nil
	}
	rows, _ := p.Headers.Get("x-death")
	list, _ := rows.(wire.Array)
	var all []death
	for _, one := range list {
		row, ok := one.(wire.Table)
		if !ok {
			continue
		}
		all = append(all, death{text(row, "queue"), text(row, "reason"), row})
	}
	return all
}

// addDeath puts a death in front. If there is a row for the queue and the reason, it moves to the
// front and its count grows.
func addDeath(history []death, p *wire.Properties, d queue.Dead, at int64) []death {
	now := death{queue: d.Queue.Spec.Name, reason: string(d.Reason)}
	i := slices.IndexFunc(history, func(old death) bool { return old.queue == now.queue && old.reason == now.reason })
	if i >= 0 {
		now.row = slices.Clone(history[i].row)
		count, _ := now.row.Get("count")
		n, _ := wire.Int(count)
		now.row[0] = wire.Field{Name: "count", Value: n + 1}
		return slices.Insert(slices.Delete(slices.Clone(history), i, i+1), 0, now)
	}
	keys := wire.Array{string(d.Message.Key)}
	if cc, ok := p.Headers.Get(command.HeaderCC); ok {
		if more, ok := cc.(wire.Array); ok {
			keys = append(keys, more...)
		}
	}
	now.row = wire.Table{
		{Name: "count", Value: int64(1)},
		{Name: "reason", Value: now.reason},
		{Name: "queue", Value: now.queue},
		{Name: "time", Value: wire.Timestamp(at / 1000)},
		{Name: "exchange", Value: d.Message.Exchange},
		{Name: "routing-keys", Value: keys},
	}
	if p.Present&wire.FlagExpiration != 0 {
		now.row = append(now.row, wire.Field{Name: "original-expiration", Value: p.Expiration})
	}
	return append([]death{now}, history...)
}

// setHistory writes the history of a message into its headers.
func setHistory(p *wire.Properties, history []death, d queue.Dead) {
	rows := make(wire.Array, len(history))
	for i := range history {
		rows[i] = history[i].row
	}
	first := len(history) == 1 && count(history[0]) == 1
	p.Headers = without(p.Headers, func(name string) bool {
		return name == "x-death" || name == headerCopies || strings.HasPrefix(name, "x-last-death-") ||
			first && strings.HasPrefix(name, "x-first-death-")
	})
	p.Headers = append(p.Headers, wire.Field{Name: "x-death", Value: rows})
	put := func(which string) {
		p.Headers = append(p.Headers,
			wire.Field{Name: "x-" + which + "-death-reason", Value: string(d.Reason)},
			wire.Field{Name: "x-" + which + "-death-queue", Value: d.Queue.Spec.Name},
			wire.Field{Name: "x-" + which + "-death-exchange", Value: d.Message.Exchange})
	}
	if first {
		put("first")
	}
	put("last")
}

func count(d death) int64 {
	v, _ := d.row.Get("count")
	n, _ := wire.Int(v)
	return n
}

// without removes the fields of a table whose names drop selects.
func without(t wire.Table, drop func(name string) bool) wire.Table {
	return slices.DeleteFunc(t, func(f wire.Field) bool { return drop(f.Name) })
}

// Acted does what follows after queue.Queue.Act: an unused queue expires, and a deleted one goes
// when it has no more messages to dead-letter.
func (v *VHost) Acted(q *queue.Queue) {
	switch {
	case q.Unused() && v.Lags(v.Name): // a waiting command may use it
		q.Reprieve()
	case q.Unused():
		v.DropQueue(q)
	case q.Deleted() && q.Dying() == 0:
		v.Meter.Charge(2, len(v.deleted))
		v.deleted = slices.DeleteFunc(v.deleted, func(other *queue.Queue) bool { return other == q })
	}
}
