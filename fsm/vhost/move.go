package vhost

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// A mover carries out one Move.
type mover struct {
	*VHost
	c      *command.Move
	source *queue.Queue
	r      *command.Result
}

// move moves messages from a queue to others. It loses none: a message stays if no queue accepts it
// or routing it is too costly, and the move ends at a full queue.
func (v *VHost) move(epoch uint64, c *command.Move, r *command.Result) *command.Error {
	q, err := v.findQueue(epoch, 0, c.Queue)
	if err != nil {
		return err
	}
	if q.IsStream() {
		return errIsStream("move messages from", v.Name, c.Queue)
	}
	if err := v.Limits.CheckArguments(c.Headers); err != nil {
		return err
	}
	if err := v.checkTarget(epoch, q, c); err != nil {
		return err
	}
	w := mover{v, c, q, r}
	r.Next = q.Scan(max(c.From, 1), c.Parked, v.Meter, w.step)
	return nil
}

// checkTarget refuses to move messages to an exchange or queue that cannot accept them.
func (v *VHost) checkTarget(epoch uint64, q *queue.Queue, c *command.Move) *command.Error {
	switch c.To {
	case command.ToExchange:
		return v.Topology.Check([]byte(c.Target))
	case command.ToQueue:
		target, err := v.findQueue(epoch, 0, c.Target)
		if err == nil && target == q && !c.Parked {
			err = command.Refuse(command.PreconditionFailed, "%s is where the messages are", queueText(v.Name, c.Target))
		}
		return err
	}
	return nil
}

// step moves one message if it is wanted.
func (w *mover) step(n uint64, msg *command.Message) queue.Step {
	if w.r.Messages >= w.c.Most {
		return queue.Stop
	}
	p := w.planner(w.routes)
	values, _ := p.read(msg.Properties, nil)
	// Each header of the filter is searched in all headers of the message.
	p.work.Charge(meter.Step/2*meter.Cost(values)+meter.Cost(len(msg.Properties)/4), len(w.c.Headers))
	if w.c.Text != "" {
		p.work.Charge(1+meter.Cost(len(w.c.Text)/64), len(msg.Body))
	}
	if !p.work.Spent() && !w.c.Matches(msg) {
		p.finish()
		return queue.Leave
	}
	msg, to := w.destinations(&p, msg, values)
	w.routes, to.unkept = p.queues, 0 // no queue discards what an operator moves
	if !p.finish() || len(to.queues) == 0 {
		w.r.Kept++
		return queue.Leave
	}
	var k dedupKey
	for _, q := range to.queues {
		switch {
		case q == w.source && !w.c.Parked || w.hasAlready(q, msg, &k):
			w.r.Kept++
			return queue.Leave
		case q.Full(len(msg.Body)):
			w.r.Rejected = true
			return queue.Stop
		}
	}
	if !w.mayForward(w.source, &to, msg, w.Account.Overdrawn()) {
		w.r.Rejected = true
		return queue.Stop
	}
	w.source.Release(n)
	w.remember(to.recent, msg)
	ttl := expiration(msg.Properties)
	for _, q := range to.queues {
		w.pushMoved(q, msg, ttl, &k)
	}
	w.r.Messages++
	return queue.Take
}

// destinations returns a message as it enters its new queues, and its plan.
func (w *mover) destinations(p *planner, msg *command.Message, values int) (*command.Message, plan) {
	name := w.c.Target
	switch w.c.To {
	case command.ToQueue:
	case command.ToExchange:
		key := msg.Key
		if w.c.SetKey {
			key = []byte(w.c.Key)
		}
		msg = w.Store.NewMessage(name, key, msg.Properties, msg.Body)
		return msg, p.route(&topology.Message{Exchange: []byte(name), Key: key, Properties: msg.Properties}, values)
	default:
		if p.rewrite(msg.Properties, values); p.work.Spent() {
			return msg, plan{}
		}
		name, msg = w.beforeDeath(msg)
		if q := w.queues[name]; q == nil || q.Spec.Exclusive || w.c.Target != "" && w.c.Target != name {
			return msg, plan{}
		}
	}
	return msg, p.toQueue(name, msg.Properties, values)
}

// beforeDeath returns the queue in which a dead letter died first or last, and the message as it
// was there. It returns no queue if the broker has recorded no death.
func (w *mover) beforeDeath(msg *command.Message) (string, *command.Message) {
	p, err := wire.ParseProperties(msg.Properties)
	if err != nil {
		return "", msg
	}
	which := "first"
	if w.c.To == command.ToLastDeath {
		which = "last"
	}
	name, reason := text(p.Headers, "x-"+which+"-death-queue"), text(p.Headers, "x-"+which+"-death-reason")
	history := deaths(&p, msg.Properties)
	i := slices.IndexFunc(history, func(d death) bool { return d.queue == name && d.reason == reason })
	if i < 0 {
		return "", msg
	}
	exchange, key := text(history[i].row, "exchange"), msg.Key
	keys, _ := history[i].row.Get("routing-keys")
	if list, ok := keys.(wire.Array); ok && len(list) > 0 {
		if first, ok := list[0].(string); ok {
			key = []byte(first)
		}
	}
	return name, w.Store.NewMessage(exchange, key, msg.Properties, msg.Body)
}

// hasAlready reports whether a queue holds a duplicate of a message. Past values do not count: they
// may be from the moved message itself.
func (w *mover) hasAlready(q *queue.Queue, msg *command.Message, k *dedupKey) bool {
	d := q.Dedup()
	return d != nil && q != w.source && !q.Window() && k.read(msg.Properties) && d.Knows(k.digest, w.Now)
}

// pushMoved puts a message in a queue, even if the queue remembers its value.
func (w *mover) pushMoved(q *queue.Queue, msg *command.Message, ttl int64, k *dedupKey) {
	q.Push(msg, ttl)
	if d := q.Dedup(); d != nil && k.read(msg.Properties) && !d.Knows(k.digest, w.Now) {
		q.Remember(msg, k.digest, k.ttl, w.Now)
	}
}
