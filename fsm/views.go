package fsm

import (
	"cmp"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/sorted"
	"warren/fsm/policy"
	"warren/fsm/queue"
	"warren/fsm/topology"
	"warren/fsm/vhost"
)

// Types of the views.
type (
	QueueInfo       = vhost.QueueInfo
	QueueStats      = vhost.QueueStats
	QueueEntry      = vhost.QueueEntry
	ExchangeEntry   = vhost.ExchangeEntry
	ConsumerEntry   = vhost.ConsumerEntry
	ConsumerInfo    = vhost.ConsumerInfo
	PolicyInfo      = vhost.PolicyInfo
	CacheInfo       = vhost.CacheInfo
	DelayedInfo     = vhost.DelayedInfo
	RetainedQuery   = vhost.RetainedQuery
	Totals          = vhost.Totals
	Seen            = vhost.Seen
	BrowseWindow    = queue.Window
	BrowsedMessage  = queue.Browsed
	StoredOffset    = queue.StoredOffset
	RetainedMessage = queue.RetainedMessage
	RetainedEntry   = queue.RetainedEntry
	StreamInfo      = queue.StreamInfo
	StreamQuery     = queue.StreamQuery
	StreamPart      = queue.StreamPart
	StreamMessage   = queue.StreamMessage
	MessageState    = queue.State // what a message of a queue waits for; states are bits
)

// The states of messages that are browsed.
const (
	BrowseReady   = queue.IsReady
	BrowseUnacked = queue.IsUnacked
	BrowseParked  = queue.IsParked
	BrowseDelayed = queue.IsDelayed
)

// Most views belong to one vhost, and forward to it. So callers cannot change the vhost, and need
// not check whether it exists.
//
// A running node reads long lists with the views whose names end in From. They start at an object
// that need not exist, so a reader can release the machine and continue later.

// nowhere stands for unknown vhosts: it is empty.
var nowhere = &vhost.VHost{Topology: new(topology.Topology)}

// in returns a vhost for reading.
func (m *Machine) in(name string) *vhost.VHost {
	if v := m.vhosts[name]; v != nil {
		return v.VHost
	}
	return nowhere
}

// Queues returns the queues of a vhost, sorted by name.
func (m *Machine) Queues(vhost string) []QueueInfo { return m.in(vhost).Queues() }

// QueuesFrom iterates over the queues of a vhost by name.
func (m *Machine) QueuesFrom(vhost, name string) func(yield func(QueueEntry) bool) {
	return m.in(vhost).QueuesFrom(name)
}

// QueueCount returns the number of queues of a vhost.
func (m *Machine) QueueCount(vhost string) int { return m.in(vhost).QueueCount() }

// ExchangesFrom iterates over the exchanges of a vhost by name.
func (m *Machine) ExchangesFrom(vhost, name string) func(yield func(ExchangeEntry) bool) {
	return m.in(vhost).ExchangesFrom(name)
}

// BindingsFrom iterates over the bindings of a vhost in the order of topology.SortBindings.
func (m *Machine) BindingsFrom(vhost string, start topology.Binding) func(yield func(topology.Binding) bool) {
	return m.in(vhost).BindingsFrom(start)
}

// BoundFrom is BindingsFrom without the default exchange, and with serial numbers: see
// BindingSerial.
func (m *Machine) BoundFrom(vhost string, start topology.Binding) func(yield func(topology.Binding, uint64) bool) {
	return m.in(vhost).Topology.BindingsFrom(start)
}

// BindingSerial returns the serial number of the newest binding of a vhost.
func (m *Machine) BindingSerial(vhost string) uint64 { return m.in(vhost).Topology.Serial() }

// BindingCountTo returns the number of explicit bindings to a queue or an exchange.
func (m *Machine) BindingCountTo(vhost, destination string, toExchange bool) int {
	_, n := m.in(vhost).Topology.Degree(destination, toExchange)
	return n
}

// ConsumersFrom iterates over the consumers of a vhost by queue and then by age.
func (m *Machine) ConsumersFrom(vhost, queue string, id uint64) func(yield func(ConsumerEntry) bool) {
	return m.in(vhost).ConsumersFrom(queue, id)
}

// Exclusive reports whether there is an exclusive queue of that name.
func (m *Machine) Exclusive(vhost, name string) bool { return m.in(vhost).Exclusive(name) }

// QueueStats returns the numbers of one queue.
func (m *Machine) QueueStats(vhost, name string) (QueueStats, bool) {
	return m.in(vhost).QueueStats(name)
}

// Queue returns one queue.
func (m *Machine) Queue(vhost, name string) (QueueInfo, bool) { return m.in(vhost).Queue(name) }

// Browse returns a window on messages of a queue: see vhost.VHost.Browse.
func (m *Machine) Browse(vhost, name string, from uint64, states MessageState, most int) *BrowseWindow {
	return m.in(vhost).Browse(name, from, states, most)
}

// CountFrom returns the number of messages of a queue from a sequence on.
func (m *Machine) CountFrom(vhost, name string, from uint64) int {
	return m.in(vhost).CountFrom(name, from)
}

// BrowseBackward is Browse for the messages of a stream below an offset, the newest first.
func (m *Machine) BrowseBackward(vhost, name string, before uint64, states MessageState, most int) *BrowseWindow {
	return m.in(vhost).BrowseBackward(name, before, states, most)
}

// Stream describes a stream; false if there is none of that name.
func (m *Machine) Stream(vhost, name string) (StreamInfo, bool) { return m.in(vhost).Stream(name) }

// ReadStream returns the place from which messages of a stream can be read without the machine: see
// vhost.VHost.ReadStream.
func (m *Machine) ReadStream(vhost, name string, q *StreamQuery) (part *StreamPart, ok bool) {
	return m.in(vhost).ReadStream(name, q)
}

// StoredOffset returns a stored offset of a stream; false if either does not exist.
func (m *Machine) StoredOffset(vhost, stream, name string) (StoredOffset, bool) {
	return m.in(vhost).StoredOffset(stream, name)
}

// StoredOffsets lists stored offsets of a stream: see vhost.VHost.StoredOffsets.
func (m *Machine) StoredOffsets(vhost, stream, from string, count int) []StoredOffset {
	return m.in(vhost).StoredOffsets(stream, from, count)
}

// Delayed returns delayed messages: see vhost.VHost.Delayed.
func (m *Machine) Delayed(vhost string, exchange *string, limit int) (all []DelayedInfo, more bool) {
	return m.in(vhost).Delayed(exchange, limit)
}

// DelayedCount returns how many delayed messages an exchange has, or the vhost with nil.
func (m *Machine) DelayedCount(vhost string, exchange *string) int {
	return m.in(vhost).DelayedCount(exchange)
}

// Retained returns retained messages: see vhost.VHost.Retained.
func (m *Machine) Retained(vhost string, q *RetainedQuery) (all []RetainedMessage, next string, more bool, err error) {
	return m.in(vhost).Retained(q)
}

// RetainedWindow returns a window on the message of a topic, or nil if it has none.
func (m *Machine) RetainedWindow(vhost, topic string) *BrowseWindow {
	return m.in(vhost).RetainedWindow(topic)
}

// Retains reports whether a topic's message is still the one with a sequence.
func (m *Machine) Retains(vhost, topic string, sequence uint64) bool {
	return m.in(vhost).Retains(topic, sequence)
}

// Cache describes what an exchange remembers to deduplicate; false if it does not.
func (m *Machine) Cache(vhost, exchange string) (CacheInfo, bool) { return m.in(vhost).Cache(exchange) }

// History returns how many messages an exchange keeps for new bindings.
func (m *Machine) History(vhost, exchange string) int { return m.in(vhost).History(exchange) }

// Policies returns the policies of a vhost, or its operator policies, sorted by name. They must not
// be changed.
func (m *Machine) Policies(vhost string, operator bool) []*policy.Policy {
	return m.in(vhost).Policies(operator)
}

// Policy returns a policy or an operator policy, or nil. It must not be changed.
func (m *Machine) Policy(vhost, name string, operator bool) *policy.Policy {
	return m.in(vhost).Policy(name, operator)
}

// RankedPolicies is Policies in the order of precedence, which costs no sorting.
func (m *Machine) RankedPolicies(vhost string, operator bool) []*policy.Policy {
	return m.in(vhost).RankedPolicies(operator)
}

// ExchangePolicy returns the policies that apply to an exchange.
func (m *Machine) ExchangePolicy(vhost, name string) PolicyInfo {
	return m.in(vhost).ExchangePolicy(name)
}

// Exchanges returns the exchanges of a vhost, sorted by name.
func (m *Machine) Exchanges(vhost string) []topology.Exchange {
	return m.in(vhost).Topology.Exchanges()
}

// Exchange returns one exchange.
func (m *Machine) Exchange(vhost, name string) (topology.Exchange, bool) {
	return m.in(vhost).Topology.Exchange(name)
}

// Bindings returns the bindings of a vhost, unsorted (see topology.SortBindings).
func (m *Machine) Bindings(vhost string) []topology.Binding {
	return m.in(vhost).Topology.AppendBindings(nil)
}

// BindingsTo returns the bindings to a queue or an exchange, unsorted.
func (m *Machine) BindingsTo(vhost, destination string, toExchange bool) []topology.Binding {
	return m.in(vhost).Topology.AppendTo(nil, destination, toExchange)
}

// Listened reports whether something is bound to an internal exchange.
func (m *Machine) Listened(vhost, exchange string) bool {
	return m.in(vhost).Topology.Listened(exchange)
}

// Traffic returns what went through an exchange.
func (m *Machine) Traffic(vhost, exchange string) topology.Traffic {
	return m.in(vhost).Topology.Traffic(exchange)
}

// EntityCounts returns how many exchanges, bindings and delayed messages a vhost has.
func (m *Machine) EntityCounts(vhost string) (exchanges, bindings, delayed int) {
	exchanges, bindings = m.in(vhost).Topology.Count()
	return exchanges, bindings, m.DelayedCount(vhost, nil)
}

// Explain returns the way that a message would take now from an exchange on, and why: see
// topology.Explain. It refuses what a publish would be refused for.
func (m *Machine) Explain(vhost string, msg *topology.Message, most int) (topology.Way, *command.Error) {
	v := m.vhosts[vhost]
	if v == nil {
		return topology.Way{}, errNoVHost(vhost)
	}
	if err := v.Topology.Check(msg.Exchange); err != nil {
		return topology.Way{}, err
	}
	return v.Topology.Explain(msg, most, m.shared.Limits.Command()), nil
}

// Totals returns sums over the whole machine.
func (m *Machine) Totals() (t Totals) {
	t.VHosts = len(m.vhosts)
	for _, v := range m.sortedVHosts() {
		t.Add(v.Totals())
	}
	m.eachEpoch(func(e *epoch) {
		t.Connections += len(e.connections)
		for _, number := range sorted.Keys(e.connections) {
			t.Channels += len(e.connections[number].channels)
		}
	})
	return t
}

// Seen returns what has happened since the process began.
func (m *Machine) Seen() Seen {
	seen := m.shared.Seen
	seen.ParkedIndex, seen.Dropped = m.shared.Store.ParkedIndex, m.shared.Store.Dropped
	return seen
}

// VHosts returns the names of all vhosts, sorted.
func (m *Machine) VHosts() []string { return sorted.Keys(m.vhosts) }

// HasVHost reports whether there is a vhost of that name.
func (m *Machine) HasVHost(name string) bool { return m.vhosts[name] != nil }

// DefaultQueueType returns the default queue type of vhosts without their own.
func (m *Machine) DefaultQueueType() string { return cmp.Or(m.shared.ClusterQueueType, "classic") }

// VHostInfo describes a vhost. Tags must not be changed.
type VHostInfo struct {
	Name, Description string
	Tags              []string
	DefaultType       string // of queues; empty: the cluster's
	Protected         bool   // from deletion
	Limits            []command.Limit
}

// VHost describes a vhost.
func (m *Machine) VHost(name string) (VHostInfo, bool) {
	v := m.vhosts[name]
	if v == nil {
		return VHostInfo{}, false
	}
	return VHostInfo{
		Name: v.Name, Description: v.description, Tags: v.tags, DefaultType: v.DefaultType, Protected: v.protected,
		Limits: v.limits.list(),
	}, true
}

// UserLimitsInfo is a user that has limits.
type UserLimitsInfo struct {
	User   string
	Limits []command.Limit
}

// LimitedUsers returns the users that have limits, by name.
func (m *Machine) LimitedUsers() []UserLimitsInfo {
	var all []UserLimitsInfo
	for _, name := range sorted.Keys(m.limits) {
		all = append(all, UserLimitsInfo{User: name, Limits: m.limits[name].list()})
	}
	return all
}

// UserLimits returns the limits of a user, by name.
func (m *Machine) UserLimits(user string) []command.Limit { return m.limits[user].list() }

func (l limits) list() []command.Limit {
	var all []command.Limit
	for _, name := range sorted.Keys(l) {
		all = append(all, command.Limit{Name: name, Value: l[name]})
	}
	return all
}

// Counts reports whether a limit applies to connections of the vhost or user, so that they must be
// registered with ConnectionOpen.
func (m *Machine) Counts(vhost, user string) bool {
	v := m.vhosts[vhost]
	return v != nil && v.countsConnections() || m.countsUser(user)
}

// Seeded reports whether there was a Seed.
func (m *Machine) Seeded() bool { return m.seeded }

// CountedInfo is a connection that counts for limits.
type CountedInfo struct {
	Epoch, Conn uint64
	VHost, User string
	Channels    []uint16
}

// CountedConnections returns the connections that count for limits, by epoch and number.
func (m *Machine) CountedConnections() []CountedInfo {
	var all []CountedInfo
	for _, e := range m.owners() {
		for conn := range e.ordered.All() {
			if c, number := conn.counted, conn.number; c != nil {
				all = append(all, CountedInfo{
					Epoch: e.number, Conn: number, VHost: c.vhost, User: c.user, Channels: sorted.Keys(c.channels),
				})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b CountedInfo) int { return cmp.Compare(a.Epoch, b.Epoch) })
	return all
}

// EpochInfo describes an epoch.
type EpochInfo struct {
	Epoch       uint64
	Node, Name  string
	LastBatch   uint64            // number of its last applied batch
	LastFailure uint64            // number of its last batch with a publish that was refused, rejected or returned; 0: none
	Dropped     []Waiting         // commands that were waiting when the epoch ended
	Failed      []command.Channel // of an ended epoch: see FailedChannels
	Witness     bool              // see node/DESIGN.md, "Life of a transient entity"
}

// ChannelConsumers returns the n oldest consumers of a channel, sorted by queue and tag.
func (m *Machine) ChannelConsumers(of command.Owner, n int) []ConsumerInfo {
	e := m.epochs[of.Epoch]
	if e == nil || e.connections[of.Conn] == nil {
		return nil
	}
	ch := e.connections[of.Conn].channels[of.Number]
	if ch == nil {
		return nil
	}
	var all []ConsumerInfo
	ch.EachConsumer(func(c *queue.Consumer) {
		if len(all) < n {
			all = append(all, vhost.DescribeConsumer(c))
		}
	})
	slices.SortFunc(all, func(a, b ConsumerInfo) int {
		return cmp.Or(cmp.Compare(a.Queue, b.Queue), cmp.Compare(a.Tag, b.Tag))
	})
	return all
}

// Epochs returns the live epochs, sorted by number.
func (m *Machine) Epochs() []EpochInfo {
	all := make([]EpochInfo, 0, len(m.epochs))
	m.eachEpoch(func(e *epoch) {
		all = append(all, EpochInfo{
			Epoch: e.number, Node: e.node, Name: e.name, LastBatch: e.lastBatch, LastFailure: e.lastFailure, Witness: e.witness,
		})
	})
	return all
}

// FailedChannels returns the channels of a live epoch of which a publish was refused, and which have
// not closed since. It looks at every connection.
func (m *Machine) FailedChannels(epoch uint64) []command.Channel {
	return m.epochs[epoch].failedChannels()
}

// Nodes returns the id of each epoch's node.
func (m *Machine) Nodes() (ids []string) {
	m.eachEpoch(func(e *epoch) { ids = append(ids, e.node) })
	return ids
}

// Connections returns the numbers of an epoch's connections that the machine knows, sorted. Epoch 0
// has those that hold the sessions of clients that are away.
func (m *Machine) Connections(epoch uint64) []uint64 {
	e := m.epochOf(command.Owner{Epoch: epoch})
	if e == nil {
		return nil
	}
	return sorted.Keys(e.connections)
}

// ConnState returns what the machine knows of a connection, nil if nothing. It includes the
// unsettled deliveries of each channel with ordinals above seen(channel), and reads their messages.
func (m *Machine) ConnState(epoch, conn uint64, seen func(channel uint16) uint64) *command.ConnState {
	e := m.epochOf(command.Owner{Epoch: epoch})
	if e == nil || e.connections[conn] == nil {
		return nil
	}
	return connState(e.connections[conn], seen)
}

// allSeen is higher than any ordinal.
const allSeen = 1 << 63

func connState(c *connection, seen func(channel uint16) uint64) *command.ConnState {
	s := &command.ConnState{Conn: c.number}
	for _, q := range c.exclusive {
		s.Exclusive = append(s.Exclusive, q.Spec.Name)
	}
	slices.Sort(s.Exclusive)
	for _, number := range sorted.Keys(c.channels) {
		s.Channels = append(s.Channels, describeChannel(c.channels[number], seen(number)))
	}
	return s
}

func describeChannel(ch *queue.Channel, seen uint64) command.ChannelState {
	s := command.ChannelState{Number: ch.Owner.Number, Ordinal: ch.Ordinal, Identifiers: ch.Identifiers()}
	ch.EachConsumer(func(c *queue.Consumer) {
		s.Consumers = append(s.Consumers, command.ConsumerState{
			Tag: c.Spec.Tag, Queue: c.Queue.Spec.Name, Delivered: c.Delivered, Limit: c.Limit,
			Bytes: c.Bytes, ByteLimit: c.ByteLimit,
		})
	})
	slices.SortFunc(s.Consumers, func(a, b command.ConsumerState) int { return cmp.Compare(a.Tag, b.Tag) })
	err := ch.Unsettled(seen, func(u *queue.Unsettled) bool {
		s.Unsettled = append(s.Unsettled, describeUnsettled(ch, u))
		return true
	})
	if err != nil {
		panic(err)
	}
	return s
}

func describeUnsettled(ch *queue.Channel, u *queue.Unsettled) command.Effect {
	e := command.Effect{
		Kind: command.EffectDeliver, To: ch.Owner, Queue: u.Queue.Spec.Name, Ordinal: u.Ordinal, Redelivered: u.Redelivered,
		Received: u.Received, Acquired: u.Tries.Acquired, Failed: u.Tries.Failed, Expires: u.Expires, Size: uint32(u.Message.Size()), Message: u.Message,
	}
	if u.Consumer != nil {
		e.Tag = u.Consumer.Spec.Tag
	}
	return e
}

// A DirectConsumer is the only consumer of an empty exclusive queue. It needs no acknowledgements
// and has credit, so it would receive the next message at once.
type DirectConsumer struct {
	Queue   uint64        // the queue's id
	Node    string        // id of the consumer's node
	Channel command.Owner // the consumer's channel
	Tag     string        // the consumer's tag
}

// DirectConsumer returns the consumer to which a message for the queue may go directly, past the
// log; false if the message must be queued. See "Direct deliveries" in node/session/DESIGN.md.
func (m *Machine) DirectConsumer(vhost, name string) (DirectConsumer, bool) {
	q, c := m.in(vhost).DirectConsumer(name)
	if c == nil || m.epochs[q.Owner.Epoch] == nil {
		return DirectConsumer{}, false
	}
	return DirectConsumer{Queue: q.ID, Node: m.epochs[q.Owner.Epoch].node, Channel: c.Channel.Owner, Tag: c.Spec.Tag}, true
}
