package fsm

import (
	"cmp"
	"math"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/shrink"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/vhost"
)

// An epoch is the registration of a node: it owns connections and numbers batches.
type epoch struct {
	number      uint64 // log index at which it was opened
	node, name  string
	nonce       uint64
	lastBatch   uint64 // number of its last applied batch
	lastFailure uint64 // number of its last batch with a failure: see noteFailure
	witness     bool   // see Machine.witness
	capacity    command.Capacity
	connections map[uint64]*connection
	ordered     sorted.Set[*connection] // the same, by number
	closing     map[uint64]*epoch       // state.closing, once the epoch is in it

	peak shrink.Peak // of connections
}

// A connection is known to the machine while one of its channels holds something or has failed, it
// owns exclusive queues, limits count it, or it has a session.
type connection struct {
	number    uint64
	vhost     string // whose jobs close it: see enter
	channels  map[uint16]*queue.Channel
	failed    []uint16       // channels: see connection.go
	exclusive []*queue.Queue // by ID
	counted   *counted       // nil: no limit counts it
	session   *session       // of an MQTT client

	channelsPeak, exclusivePeak shrink.Peak
}

// Compare orders the connections of an epoch by number.
func (c *connection) Compare(o *connection) int { return cmp.Compare(c.number, o.number) }

func (e *epoch) connection(number uint64) *connection {
	c := e.connections[number]
	if c == nil {
		c = &connection{number: number, channels: make(map[uint16]*queue.Channel)}
		e.connections[number] = c
		e.ordered.Add(c)
	}
	return c
}

// enter records the vhost in which a connection is about to hold something. Only the HTTP API uses
// several.
func (c *connection) enter(vhost string) {
	if c.session == nil {
		c.vhost = vhost
	}
}

// findExclusive returns the place of the first exclusive queue from an ID on.
func (c *connection) findExclusive(id uint64) int {
	i, _ := slices.BinarySearchFunc(c.exclusive, id, func(q *queue.Queue, id uint64) int { return cmp.Compare(q.ID, id) })
	return i
}

// makeChannel returns the channel that a command names, and creates it if necessary.
func (m *Machine) makeChannel(e *epoch, id command.Channel) *queue.Channel {
	c := e.connection(id.Conn)
	ch := c.channels[id.Number]
	if ch == nil {
		ch = m.shared.Store.NewChannel(command.Owner{Epoch: e.number, Channel: id})
		ch.Patient = c.session != nil
		c.vhost = cmp.Or(c.vhost, m.running.VHost) // basic.qos names no vhost
		c.channels[id.Number] = ch
	}
	return ch
}

// channel returns the channel that a command names; nil if the machine holds nothing of it.
func (e *epoch) channel(id command.Channel) *queue.Channel {
	c := e.connections[id.Conn]
	if c == nil {
		return nil
	}
	return c.channels[id.Number]
}

// consumer returns a consumer by its channel and tag, nil if it has ended.
func (e *epoch) consumer(id command.Channel, tag string) *queue.Consumer {
	ch := e.channel(id)
	if ch == nil {
		return nil
	}
	return ch.Consumer(tag)
}

func (m *Machine) openEpoch(c *command.EpochOpen) *command.Error {
	if m.opened {
		return command.Refuse(command.CommandInvalid, "a second epoch in one log entry")
	}
	old := m.epochOfNode(c.Node)
	if old == nil || old.nonce != c.Nonce {
		m.opened = true
		m.removeEpoch(old)
		m.forgetReturned(c)
		old = m.newEpoch(c)
	}
	m.shared.Effect(command.Effect{
		Kind: command.EffectEpochOpened, To: command.Owner{Epoch: old.number},
		Node: c.Node, Nonce: c.Nonce,
	})
	return nil
}

func (m *Machine) newEpoch(c *command.EpochOpen) *epoch {
	e := &epoch{
		number: m.shared.Index, node: c.Node, name: c.Name, nonce: c.Nonce,
		witness:     len(m.epochs) == 0,
		connections: make(map[uint64]*connection),
	}
	m.epochs[e.number] = e
	m.strangers = m.strangers || !e.witness
	return e
}

func (m *Machine) epochOfNode(node string) *epoch {
	for _, number := range sorted.Keys(m.epochs) {
		if e := m.epochs[number]; e.node == node {
			return e
		}
	}
	return nil
}

// byVHost returns the sorted numbers of the connections of each vhost.
func (e *epoch) byVHost() map[string][]uint64 {
	all := make(map[string][]uint64)
	for number, c := range e.connections {
		all[c.vhost] = append(all[c.vhost], number)
	}
	for _, numbers := range all {
		slices.Sort(numbers)
	}
	return all
}

// removeEpoch ends an epoch at once; nil is fine. Each vhost closes its connections in its own turns.
func (m *Machine) removeEpoch(e *epoch) {
	if e == nil {
		return
	}
	m.turns.dropWaiting(e.number)
	delete(m.epochs, e.number)
	m.setCapacity(e, command.Capacity{})
	if len(e.connections) > 0 {
		m.closing[e.number], e.closing = e, m.closing
	}
	m.shared.Meter.Charge(meter.Copy, len(e.connections))
	byVHost := e.byVHost()
	for _, name := range sorted.Keys(byVHost) {
		m.startClose(name, e, byVHost[name], vhost.DetachSessions, true)
	}
	m.shared.Effect(command.Effect{
		Kind: command.EffectEpochRemoved, To: command.Owner{Epoch: e.number}, Node: e.node, Nonce: e.nonce,
	})
	if e.witness {
		m.witnessGone()
	}
}

// witness says that an epoch is alive at the present entry; nil is fine. Transient entities live as
// long as a process that remembers them. An epoch that is alive together with a witness becomes
// one: see "Life of a transient entity" in node/DESIGN.md.
func (m *Machine) witness(e *epoch) {
	if m.strangers && e != nil && e.witness {
		m.allWitness()
	}
}

func (m *Machine) allWitness() {
	m.eachEpoch(func(e *epoch) { e.witness = true })
	m.strangers = false
}

func (m *Machine) eachEpoch(f func(*epoch)) {
	for _, number := range sorted.Keys(m.epochs) {
		f(m.epochs[number])
	}
}

// witnessGone deletes transient entities if the last witness has ended. It keeps entities that were
// declared while a live epoch was open.
func (m *Machine) witnessGone() {
	left, oldest := false, uint64(math.MaxUint64)
	m.eachEpoch(func(e *epoch) {
		left = left || e.witness
		oldest = min(oldest, e.number)
	})
	if left {
		return
	}
	m.allWitness()
	for _, name := range sorted.Keys(m.vhosts) {
		m.vhosts[name].Start(vhost.Job{Kind: vhost.DeleteTransient, To: oldest})
	}
}
