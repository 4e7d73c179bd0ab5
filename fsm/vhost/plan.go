package vhost

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// Routing is atomic, so it has two steps. Planning finds the queues of a message and meters what
// the copies will cost; it changes nothing, and stops when the meter is spent. Only a plan that
// fits limit.CommandCost is carried out.

// A plan holds the destinations of one message.
type plan struct {
	queues []*queue.Queue
	recent []topology.Exchange // keep it in their history
	unkept int                 // of queues: those that will discard it, and need no room
	delay  int64               // milliseconds until it is routed; then it has no destinations yet
}

func (p *plan) empty() bool { return len(p.queues) == 0 && len(p.recent) == 0 }

// A planner meters the plans of one atomic command.
type planner struct {
	*VHost
	work   meter.Meter    // all that the command costs
	later  meter.Cost     // the part of work that arises only when the plans are carried out
	queues []*queue.Queue // of all its plans
	number uint64         // unique in this process; 0 until reserveIndex needs it

	several bool  // it plans several messages
	index   int64 // sum of queue.IndexStart, if it does
}

// planner begins an atomic command. Its plans use the memory of scratch.
func (v *VHost) planner(scratch []*queue.Queue) planner {
	return planner{VHost: v, work: v.Limits.Command(), queues: scratch[:0]}
}

// reserve counts work that arises when the plans are carried out.
func (p *planner) reserve(weight meter.Cost, n int) {
	p.work.Charge(weight, n)
	p.later += weight * meter.Cost(n)
}

// finish reports whether the plans fit the limit. It charges the entry for planning, and for
// carrying out the plans if they fit.
func (p *planner) finish() bool {
	if p.work.Spent() {
		p.Meter.Charge(min(p.work.Used()-p.later, p.work.Used()+p.work.Left()), 1)
		return false
	}
	p.Meter.Charge(p.work.Used(), 1)
	return true
}

// read charges for a message and for searching its headers. It returns the number of their values,
// and whether one of them may ask for a delay.
func (p *planner) read(properties, body []byte) (values int, delayed bool) {
	if wire.Present(properties)&wire.FlagHeaders != 0 {
		values, delayed = wire.CountHeaders(properties, headerDelay)
	}
	p.work.Charge(meter.Copy+meter.Step*meter.Cost(values), 1)
	p.work.Scan(len(properties) + len(body))
	return values, delayed
}

// rewrite charges for parsing properties with a number of values, and for encoding them again.
func (p *planner) rewrite(properties []byte, values int) {
	p.work.Charge(meter.Value, values)
	p.work.Allocate(2 * len(properties))
}

// furtherKeys returns the keys of CC and BCC, each once. It returns false if they are too many.
func (p *planner) furtherKeys(properties []byte) (keys [][]byte, ok bool) {
	if !wire.AnyHeader(properties, command.HeaderCC, command.HeaderBCC) {
		return nil, true
	}
	keys = command.FurtherKeys(properties)
	p.work.Charge(meter.Value, len(keys))
	p.work.Allocate(3 * len(properties))
	if int64(len(keys)) >= p.Limits[limit.RoutingKeys] {
		return nil, false
	}
	if len(keys) < 2 {
		return keys, true
	}
	seen := make(map[string]bool, len(keys))
	return slices.DeleteFunc(keys, func(key []byte) bool {
		repeated := seen[string(key)]
		seen[string(key)] = true
		return repeated
	}), true
}

// route plans a message whose headers have a number of values. The plan is incomplete if p.work is
// spent afterwards.
func (p *planner) route(m *topology.Message, values int) plan {
	m.Seed = p.seed()
	p.names = p.Topology.Route(p.names[:0], m, &p.work)
	var to plan
	if recent := p.Topology.Recent(); len(recent) > 0 {
		to.recent = slices.Clone(recent)
		for i := range recent {
			p.reserve(meter.Message+meter.Step*meter.Cost(len(recent[i].Args)), 1)
			if p.histories[recent[i].Name] == nil {
				p.reserve(meter.Message, 1)
			}
		}
	}
	if p.reserve(meter.Copy, len(p.names)); p.work.Spent() {
		return plan{}
	}
	from, digest := len(p.queues), p.caches.of(m.Exchange) != nil
	for _, name := range p.names {
		q := p.VHost.queues[name]
		p.queues = append(p.queues, q)
		if p.keepsNothing(q, m.Properties) {
			to.unkept++
			continue
		}
		if len(p.queues) > fewCopies || p.several {
			p.reserveIndex(q, m.Properties)
		}
		if q.Dedup() != nil {
			digest = true
			p.reserve(meter.Copy, 1)
		}
		if q.IsStream() { // each one indexes the filter value
			p.reserve(meter.Step*meter.Cost(values)+meter.Cost(len(m.Properties)), 1)
		}
	}
	if digest {
		p.reserve(meter.Message+3*meter.Cost(len(m.Properties)), 1)
	}
	to.queues = p.queues[from:]
	return to
}

// fewCopies is the number of copies whose chunks cost nothing: the store keeps as many for reuse.
const fewCopies = 64

// reserveIndex counts the chunk that a copy begins or changes. It costs more than the copy itself.
// The messages of one command share it.
func (p *planner) reserveIndex(q *queue.Queue, properties []byte) {
	if p.number == 0 {
		p.planners++
		p.number = p.planners
	}
	if !q.FirstOfPlan(p.number, properties) {
		return
	}
	p.index += q.IndexStart()
	if len(p.queues) > fewCopies {
		p.reserve(q.ChunkCost(properties, p.several), 1)
	}
}

// toQueue plans a message for one queue.
func (p *planner) toQueue(name string, properties []byte, values int) plan {
	return p.route(&topology.Message{Key: []byte(name), Properties: properties}, values)
}

// publish plans the message of a client.
func (p *planner) publish(epoch uint64, c *command.Publish) (plan, *command.Error) {
	if err := p.Topology.Check(c.Exchange); err != nil {
		return plan{}, err
	}
	if err := p.Limits.CheckRoutingKey(c.Key); err != nil {
		return plan{}, err
	}
	values, delayed := p.read(c.Properties, c.Body)
	m := topology.Message{Exchange: c.Exchange, Key: c.Key, Properties: c.Properties, Epoch: epoch}
	if c.Keyed {
		var ok bool
		if m.Also, ok = p.furtherKeys(c.Properties); !ok {
			return plan{}, p.Limits.Exceeded(limit.RoutingKeys, "the message")
		}
	}
	if len(c.Retained) > 0 {
		p.reserve(meter.Message+meter.Cost(len(c.Retained)), 1)
	}
	if delayed {
		if ms := delayOf(c.Properties); ms > 0 {
			p.reserve(meter.Message/2, 1)
			return plan{delay: ms}, nil
		}
	}
	return p.route(&m, values), nil
}

// forward plans a message that the broker routes by itself, also with the keys of CC and BCC.
func (p *planner) forward(exchange string, key, properties []byte, values int) plan {
	also, ok := p.furtherKeys(properties)
	if !ok {
		p.reserve(p.work.Left(), 1)
		return plan{}
	}
	return p.route(&topology.Message{Exchange: []byte(exchange), Key: key, Also: also, Properties: properties}, values)
}

// park keeps a message for an operator. It exceeded a limit, and has no client to refuse and no
// queue of its own.
func (v *VHost) park(msg *command.Message) {
	v.Meter.Charge(meter.Message, 1)
	v.parking().PushParked(msg)
}

// parking returns the queue for park, and creates it if it is missing.
func (v *VHost) parking() *queue.Queue {
	if q := v.queues[queue.ParkingName]; q != nil {
		return q
	}
	return v.addQueue(0, &command.QueueDeclare{VHost: v.Name, Name: queue.ParkingName, Durable: true}, policy.Applied{})
}
