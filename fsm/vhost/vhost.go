// Package vhost is the broker of one vhost: its exchanges, bindings, queues and policies, and the
// way of a message from publish to its end.
//
// A VHost knows no other vhost, connection or node: it reaches them through Shared. Most tests are
// the golden scripts and random runs of fsm/fsmtest.
package vhost

import (
	"fmt"

	"warren/fsm/command"
	"warren/fsm/internal/shrink"
	"warren/fsm/limit"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/quota"
	"warren/fsm/topology"
	"warren/protocol/wire"
)

// Shared is what all vhosts of a machine have in common.
type Shared struct {
	Callbacks
	Store  *queue.Store
	Index  uint64       // of the present log entry
	Now    int64        // the machine's time
	Meter  *meter.Meter // the store's
	Limits limit.Values
	Pool   quota.Pool
	LastID uint64 // given to a queue, a consumer or a channel

	// ClusterQueueType is the default queue type of vhosts without their own; empty: classic.
	ClusterQueueType string
	// AckTimeout applies to queues that set none, in milliseconds; 0: none.
	AckTimeout int64
	// TimeoutRollouts is the number of vhosts whose queues have not all adopted it yet.
	TimeoutRollouts int
	Seen            Seen
	Tight           bool // see fsm.Output

	busy  map[string]*Jobs // of the vhosts that have any, by name
	seeds uint64           // given out by seed within the entry
	drops int              // calls of reportFirstDrop within the entry

	// Scratch.
	planners uint64 // see planner.number
	publish  command.Publish
	settle   command.Settle
	names    []string
	routes   []*queue.Queue
	events   []*queue.Queue // an event may happen while routes is in use
}

// Callbacks are what a vhost asks of the machine: its clients, and the vhosts that hear of its
// events.
type Callbacks interface {
	// Channel returns a channel; nil if the machine holds nothing of it.
	Channel(command.Owner) *queue.Channel
	// OpenChannel returns a channel that is about to hold a consumer or a delivery of a vhost.
	OpenChannel(of command.Owner, vhost string) *queue.Channel
	// Advance continues a job on connections or channels, and reports whether it has ended.
	Advance(*Job) bool
	// DropSessions ends the sessions of a vhost until the meter is spent, and reports whether none is
	// left. Unlist removes the emptied vhost from the directory.
	DropSessions(vhost string) bool
	Unlist(vhost string)
	// Settle starts a job that settles deliveries of a channel, whatever their vhost.
	Settle(epoch uint64, c *command.Settle)
	// Own ties an exclusive queue to its connection, and Disown unties it.
	Own(*queue.Queue)
	Disown(*queue.Queue)
	// EndSession ends the session that has a channel, if there is one, as soon as its client is away.
	EndSession(command.Owner)
	// Effect adds an effect to the output of the present command.
	Effect(command.Effect)
	// Yield keeps the present command at the head of its connection's commands, unanswered. The
	// machine runs it again in a later turn, with Messages and Next of its result preserved. The
	// state must be valid meanwhile, because a yielded command is dropped if its epoch ends.
	Yield()
	// Resumed reports whether the present command has yielded before.
	Resumed() bool
	// Lags reports whether a command of a vhost has been waiting for long.
	Lags(vhost string) bool
	// Hears reports whether any queue would receive events of a vhost.
	Hears(vhost string) bool
	// Tell publishes an event of a vhost. Ask Hears first.
	Tell(vhost, key string, headers wire.Table)
}

// NewShared returns the Shared of a machine that has applied no entry.
func NewShared(c Callbacks, store *queue.Store) *Shared {
	s := &Shared{Callbacks: c, Store: store, Meter: &store.Meter, Pool: quota.Pool{Ceiling: quota.Unlimited}, busy: make(map[string]*Jobs)}
	store.FirstDrop = s.reportFirstDrop
	return s
}

// maxFirstDrops limits the reports of one entry, because the plan of a fan-out does not count them.
const maxFirstDrops = 100

func (s *Shared) reportFirstDrop(q *queue.Queue, why queue.Drop) {
	if s.drops++; s.drops <= maxFirstDrops {
		s.Effect(command.Effect{Kind: command.EffectFirstDrop, Tag: q.Spec.VHost, Queue: q.Spec.Name, Nonce: uint64(why)})
	}
}

// Begin begins a log entry.
func (s *Shared) Begin(index uint64, now int64) {
	s.Index, s.Now, s.seeds, s.drops = index, now, 0, 0
	s.Store.SetNow(now)
}

func (s *Shared) nextID() uint64 {
	s.LastID++
	return s.LastID
}

// A VHost is the broker of one vhost. Make one with New.
type VHost struct {
	*Shared
	Name     string
	Topology *topology.Topology // only the VHost changes it
	Account  *quota.Account
	Jobs     Jobs

	// The machine sets these.
	DefaultType string // of queues whose declaration names no type; empty: ClusterQueueType
	MaxQueues   int64  // below 0: no limit

	queues   map[string]*queue.Queue
	ordered  queueSet       // the same, in order
	deleted  []*queue.Queue // with messages to dead-letter, in the order of their deletion
	policies policies
	rollout  *Rollout // nil: all entities are up to date

	// born holds the log index at which each non-durable exchange was declared.
	born map[string]uint64

	delays    delays
	histories histories
	caches    caches
	retained  retained

	lastExchange string // see exchangeName

	queuesPeak, bornPeak shrink.Peak
}

// New returns a vhost with the predeclared exchanges.
func New(name string, s *Shared) *VHost {
	v := &VHost{
		Shared: s, Name: name, Topology: topology.New(name), MaxQueues: -1,
		queues: make(map[string]*queue.Queue), born: make(map[string]uint64),
		histories: make(histories), caches: make(caches),
	}
	v.Account = quota.NewAccount(name, &s.Pool, &s.Limits)
	v.Topology.Limit(v.Account)
	v.Jobs.vhost = v
	v.Topology.OnRemove(func(exchange string) {
		shrink.Delete(&v.born, &v.bornPeak, exchange)
		for _, k := range v.keepers() {
			k.forget(exchange)
		}
	})
	return v
}

// A keeper holds what a vhost knows besides its topology and queues, mostly for exchanges of one
// type.
type keeper interface {
	// hidden returns the queues that hold its messages, always in the same order.
	hidden() []*queue.Queue
	// forget drops what belongs to a deleted exchange.
	forget(exchange string)
	// drop releases everything, as the vhost is deleted.
	drop()
	check(*VHost) error
}

func (v *VHost) keepers() []keeper { return []keeper{&v.delays, v.histories, v.caches, &v.retained} }

// Apply carries out a command of a client, which belongs to an epoch. An error means that the log
// entry is damaged.
func (v *VHost) Apply(epoch uint64, cmd command.Command, r *command.Result) error {
	switch c := cmd.(type) {
	case *command.ExchangeDeclare:
		r.Err = v.declareExchange(c)
	case *command.ExchangeDelete:
		r.Err = v.deleteExchange(c)
	case *command.Bind:
		r.Err = v.bind(epoch, &c.Binding)
	case *command.Unbind:
		r.Err = v.unbind(epoch, &c.Binding)
	case *command.QueueDeclare:
		r.Err = v.declareQueue(epoch, c, r)
	case *command.QueueDelete:
		r.Err = v.deleteQueue(epoch, c, r)
	case *command.QueuePurge:
		r.Err = v.purgeQueue(epoch, c, r)
	case *command.OffsetStore:
		r.Err = v.storeOffset(c)
	case *command.OffsetDelete:
		r.Err = v.deleteOffset(c)
	case *command.PolicyPut:
		r.Err = v.changePolicy(r, func() *command.Error { return v.putPolicy(c) })
	case *command.PolicyClear:
		r.Err = v.changePolicy(r, func() *command.Error { return v.clearPolicy(c) })
	case *command.Consume:
		r.Err = v.consume(epoch, c)
	case *command.Get:
		r.Err = v.get(epoch, c, r)
	case *command.Commit:
		return v.commit(epoch, c, r)
	case *command.DelayedCancel:
		r.Err = v.cancelDelayed(c)
	case *command.Move:
		r.Err = v.move(epoch, c, r)
	case *command.RetainedDelete:
		r.Err = v.deleteRetained(c, r)
	case *command.MessageAction:
		r.Err = v.actOnMessage(epoch, c, r)
	case *command.Emit:
		v.Emit(c)
	default:
		return fmt.Errorf("%w: %d", command.ErrKind, cmd.Kind())
	}
	return nil
}

// Drop releases all messages of a vhost that is no longer used.
func (v *VHost) Drop() {
	v.endRollout()
	for q := range v.ordered.All() {
		q.Delete()
		q.Drop()
	}
	for _, q := range v.deleted {
		q.Drop()
	}
	for _, k := range v.keepers() {
		k.drop()
	}
}

// Untouched reports whether nothing was ever declared here.
func (v *VHost) Untouched() bool {
	exchanges, bindings := v.Topology.Count()
	fresh, none := topology.New(v.Name).Count()
	return len(v.queues) == 0 && v.delays.messages == nil && v.retained.messages == nil && exchanges == fresh && bindings == none
}
