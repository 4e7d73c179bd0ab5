package fsm

import (
	"fmt"

	"warren/fsm/access"
	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/meter"
	"warren/fsm/queue"
	"warren/fsm/vhost"
	"warren/protocol/wire"
)

// Meta is the position of a log entry in Raft's log.
type Meta struct {
	Index uint64 // higher than any before
	Term  uint64
}

// A Verdict says whether an entry was applied.
type Verdict uint8

// The verdicts. Only the commands of Applied and Unnumbered entries get results.
const (
	// Applied: it was the next batch of its epoch. Each command was carried out or refused, or
	// waits.
	Applied Verdict = iota + 1
	// Repeat: the batch was applied before, and was skipped.
	Repeat
	// Gap: earlier batches of the epoch are missing; it was skipped.
	Gap
	// Fenced: its epoch has ended or never existed; it was skipped.
	Fenced
	// Unnumbered: it belongs to no epoch (EpochOpen, EpochRemove, Tick). Each command was carried
	// out or refused.
	Unnumbered
)

// String returns the verdict's name in lower case.
func (v Verdict) String() string {
	names := [...]string{"none", "applied", "repeat", "gap", "fenced", "unnumbered"}
	if int(v) < len(names) {
		return names[v]
	}
	return fmt.Sprintf("verdict(%d)", uint8(v))
}

// Output is what an entry brought about. Apply overwrites it, so it can be reused; the messages
// that it points to stay valid.
type Output struct {
	Index   uint64 // of the entry
	Hash    uint64 // Machine.Hash after the entry
	Header  command.Header
	Verdict Verdict
	// Results answer the commands that this entry has finished, and Refs names these commands. A
	// command that has to wait gets its result in a later entry.
	Results []command.Result
	Refs    []command.Ref
	// Effects are in the order in which they happened. Each follows the result of its command,
	// unless the command has yielded.
	Effects []command.Effect
	Cost    meter.Cost // of the entry
	// Due is when the machine next needs an entry, if AnyDue: see Machine.NextDue.
	Due    int64
	AnyDue bool

	Now         int64 // see Machine.Now
	ClockOffset int64 // see Machine.ClockOffset
	LeaseTime   int64 // see Machine.LeaseTime

	Version uint64 // of the machine, see Machine.Version
	// Parameters changes with each change of a parameter, global or not. It is not state, and differs
	// between nodes.
	Parameters uint64
	// Tight is set if a publish has found its vhost nearly full, or the disk ceiling reached. It is not
	// state either.
	Tight bool
}

// Reset empties the output and keeps its memory.
func (o *Output) Reset() {
	clear(o.Results)
	clear(o.Effects)
	*o = Output{Results: o.Results[:0], Refs: o.Refs[:0], Effects: o.Effects[:0]}
}

// Unreadable is the error of Apply if a message cannot be read from disk. Other methods panic with
// it.
type Unreadable = queue.Unreadable

// A Drop is why a queue drops a message.
type Drop = queue.Drop

// A Machine is the replicated state. Make one with New. Its methods must not be called
// concurrently.
type Machine struct {
	records command.Records
	limit   int64
	node    string     // see Serve
	newest  uint64     // see Newest
	slice   meter.Cost // see defaultSlice

	observers    []func(position int) // see Observe
	maxEntryCost meter.Cost

	state

	// Scratch of Apply.
	out            *Output
	opened         bool // the entry has opened an epoch
	yielded, rerun bool // see vhost.Callbacks
	postponed      bool // the present command could not begin, and waits
	running        Work
	place          place  // of the present command
	lane           uint64 // its number
	arrived        int64  // the time of its entry
	due            []*due.Group
	publish        command.Publish
	settle         command.Settle
	credit         command.Credit

	holds int // of the last capture: a guess for the next

	parameterChanges uint64 // see Output.Parameters
}

// state is what a snapshot holds and Restore replaces.
type state struct {
	shared  *vhost.Shared
	version uint64 // see Machine.Version
	term    uint64
	hash    uint64 // see Hash
	vhosts  map[string]*listing
	epochs  map[uint64]*epoch
	closing map[uint64]*epoch // removed epochs whose connections are not closed yet
	away    *epoch            // not of a node: its connections hold the sessions of clients that are away
	ended   []ended           // in the order of their removal
	access  *access.State
	turns   turns

	strangers bool // an epoch may not be a witness; follows from epochs

	limits map[string]limits // of users
	global map[string]string // global parameters: JSON by name
	counts counts
	seeded bool // see command.Seed

	offsets []offsetChange // oldest first; the last one is in force
}

// New returns a machine that has applied no entry: it has one vhost, "/". Messages may leave memory
// after a snapshot has stored them in records; nil keeps all in memory.
func New(records command.Records) *Machine {
	m := &Machine{records: records, limit: -1, newest: Version, slice: defaultSlice}
	m.state = m.newState()
	m.list(defaultVHost)
	return m
}

func (m *Machine) newState() state {
	s := state{
		shared:  vhost.NewShared((*callbacks)(m), queue.NewStore(m.records)),
		version: 1,
		vhosts:  make(map[string]*listing),
		epochs:  make(map[uint64]*epoch),
		closing: make(map[uint64]*epoch),
		away:    &epoch{connections: make(map[uint64]*connection)},
		access:  access.New(),
		limits:  make(map[string]limits),
		global:  make(map[string]string),
		counts:  newCounts(),
		turns:   turns{tenants: make(map[string]*tenant)},
	}
	s.readParameters()
	return s
}

// SetLimit bounds the memory of messages, in bytes; below 0: no limit, the default. Messages that
// no snapshot has stored yet stay in memory, and count. The state does not depend on it.
func (m *Machine) SetLimit(bytes int64) {
	m.limit = bytes
	m.shared.Store.SetLimit(bytes)
}

// Serve says that this machine serves the clients of one node, or of all with "", the default.
// Messages on disk are not read for deliveries to other nodes; their effects have no Message. The
// state does not depend on it.
func (m *Machine) Serve(node string) {
	m.node = node
	m.serve()
}

func (m *Machine) serve() {
	if m.node == "" {
		m.shared.Store.Serve = nil
		return
	}
	m.shared.Store.Serve = func(epoch uint64) bool {
		e := m.epochs[epoch]
		return e == nil || e.node == m.node
	}
}

// Resident returns the memory of messages in bytes. A message counts once for each of its queues.
func (m *Machine) Resident() int64 { return m.shared.Store.Resident() }

// Unsaved returns how many bytes of messages the next snapshot must write, because no snapshot has
// them. A message counts once for each of its queues.
func (m *Machine) Unsaved() int64 { return m.shared.Store.Unsaved() }

// Evict removes all messages from memory that are on disk too.
func (m *Machine) Evict() { m.shared.Store.Evict() }

// Index returns the index of the last entry, whatever its verdict.
func (m *Machine) Index() uint64 { return m.shared.Index }

// Now returns the machine's time: the highest timestamp of an entry, in milliseconds since the Unix
// epoch plus ClockOffset. All times that the machine stores and returns are on this scale.
func (m *Machine) Now() int64 { return m.shared.Now }

// Apply applies one log entry and writes its output to out. The machine keeps parts of batch,
// which must not change afterwards.
//
// An error means that the entry is damaged or from a newer version, or that a message cannot be
// read from disk (*Unreadable). The machine may have applied a part of the entry, so the node must
// stop.
func (m *Machine) Apply(meta Meta, batch []byte, out *Output) (err error) {
	defer func() {
		m.observers = nil
		if p := recover(); p != nil {
			unreadable, ok := p.(*Unreadable)
			if !ok {
				panic(p)
			}
			err = fmt.Errorf("log entry %d: %w", meta.Index, unreadable)
		}
	}()
	out.Reset()
	m.running = Work{Position: -1}
	if meta.Index <= m.shared.Index {
		return fmt.Errorf("log entry %d comes after %d", meta.Index, m.shared.Index)
	}
	header, commands, err := command.ReadHeader(batch)
	if err != nil {
		return fmt.Errorf("log entry %d: %w", meta.Index, err)
	}
	out.Header = header
	m.out, m.opened = out, false
	now := m.advance(header)
	m.shared.Store.Unled += m.unled(header, now, m.term != 0 && meta.Term > m.term)
	m.term = meta.Term
	m.shared.Begin(meta.Index, now)
	if err = m.applyBatch(header, commands); err == nil {
		err = m.finishWaiting()
	}
	if err != nil {
		return fmt.Errorf("log entry %d: %w", meta.Index, err)
	}
	m.tellGrown()
	m.foldHash(batch, out)
	out.Index, out.Hash, out.Cost = meta.Index, m.hash, m.turns.used
	m.maxEntryCost = max(m.maxEntryCost, out.Cost)
	m.shared.Store.Trim()
	out.Due, out.AnyDue = m.NextDue()
	out.Now, out.ClockOffset, out.LeaseTime = now, m.ClockOffset(), m.LeaseTime()
	out.Tight, m.shared.Tight = m.shared.Tight, false
	out.Version, out.Parameters = m.version, m.parameterChanges
	m.out, m.running = nil, Work{}
	return nil
}

// tellGrown has nodes wake the consumers of streams that have got messages.
func (m *Machine) tellGrown() {
	for _, q := range m.shared.Store.TakeGrown() {
		info, _ := q.Stream()
		m.shared.Effect(command.Effect{Kind: command.EffectStream, Tag: q.Spec.VHost, Queue: q.Spec.Name, Ordinal: info.Next})
	}
}

// LeaseTime returns the time that counts for leases, in milliseconds: Now without the time in which
// clients could not renew them.
func (m *Machine) LeaseTime() int64 { return m.shared.Now - m.shared.Store.Unled }

// leaseLag is how far the leader's lease time may lag within a term, in milliseconds: the leader
// counts in steps, and corrects itself by applied entries.
const leaseLag = 1000

// unled returns how much of the time between the last entry and now does not count for leases. The
// leader knows how long there was no leader before it, and whether its own process was paused. If
// it does not know, nothing between two terms counts.
func (m *Machine) unled(h command.Header, now int64, newTerm bool) int64 {
	late := now - m.shared.Store.Unled - h.LeaseTime
	if !newTerm && (h.LeaseTime == 0 || late <= leaseLag) {
		return 0
	}
	return min(max(late, 0), now-m.shared.Now)
}

func (m *Machine) applyBatch(h command.Header, commands []byte) error {
	tick := h.Epoch == 0 && len(commands) > 0 && command.Kind(commands[0]) == command.KindTick
	m.beginTurns(h, tick)
	if !tick {
		m.startDue(nil, m.quantum())
	} else if err := m.tick(); err != nil {
		return err
	}
	m.witness(m.epochs[h.LeaderEpoch])
	e := m.epochs[h.Epoch]
	m.out.Verdict = verdict(h, e)
	switch m.out.Verdict {
	case Applied:
		e.lastBatch = h.Number
		m.witness(e)
	case Unnumbered:
	default:
		return nil
	}
	before := m.turns.used
	if err := m.applyCommands(e, h, commands); err != nil || tick {
		return err
	}
	return m.afterBatch(m.turns.used - before)
}

// verdict decides whether to apply a batch. e is its epoch, or nil if it is unknown.
func verdict(h command.Header, e *epoch) Verdict {
	switch {
	case h.Epoch == 0:
		return Unnumbered
	case e == nil:
		return Fenced
	case h.Number <= e.lastBatch:
		return Repeat
	case h.Number != e.lastBatch+1:
		return Gap
	default:
		return Applied
	}
}

// applyCommand carries out one command from a batch of an epoch, or of none.
func (m *Machine) applyCommand(e *epoch, batch uint64, kind command.Kind, payload []byte, r *command.Result) error {
	var err error
	switch kind {
	case command.KindPublish:
		if err = command.Decode(payload, &m.publish); err == nil && allowed(e, r) && !m.postpone(e, &m.publish) {
			m.applyPublish(e, &m.publish, r)
			e.noteFailure(batch, r)
		}
	case command.KindSettle:
		if err = command.Decode(payload, &m.settle); err == nil && allowed(e, r) && !m.postpone(e, &m.settle) {
			m.settleRange(e, &m.settle)
		}
	case command.KindCredit:
		if err = command.Decode(payload, &m.credit); err == nil && allowed(e, r) {
			if consumer := e.consumer(m.credit.Channel, m.credit.Tag); consumer != nil {
				consumer.Credit(&m.credit)
			}
		}
	default:
		err = m.applyRare(e, kind, payload, r)
	}
	if err != nil {
		return err
	}
	m.followUp()
	return nil
}

// allowed refuses commands that need an epoch in a batch that has none.
func allowed(e *epoch, r *command.Result) bool {
	if e == nil {
		r.Err = command.Refuse(command.CommandInvalid, "a command of this kind needs an epoch")
	}
	return e != nil
}

// applyRare carries out commands that need not be fast.
func (m *Machine) applyRare(e *epoch, kind command.Kind, payload []byte, r *command.Result) error {
	cmd := command.New(kind)
	if cmd == nil {
		return fmt.Errorf("%w: %d", command.ErrKind, kind)
	}
	if err := command.Decode(payload, cmd); err != nil {
		return err
	}
	if t := command.TableOf(cmd); t != nil {
		m.shared.Meter.Charge(meter.Value, wire.CountValues(t))
		m.shared.Meter.Allocate(len(payload))
	}
	switch {
	case m.postpone(e, cmd):
		return nil
	case m.overtakes(e, cmd):
		m.postponed = true
		return nil
	case !answersAfterJobs(kind):
		return m.execute(e, cmd, r)
	case m.rerun:
		return nil
	}
	err := m.execute(e, cmd, r)
	m.yielded = r.Err == nil && m.blocked(e, cmd)
	return err
}

// execute carries out a command of applyRare.
func (m *Machine) execute(e *epoch, cmd command.Command, r *command.Result) error {
	if c, ok := cmd.(*command.Upgrade); ok {
		return m.upgrade(e, c, r)
	}
	if m.applyToEpochs(e, cmd, r) || !allowed(e, r) || m.applyToVHosts(e, cmd, r) || m.applyToAccess(cmd, r) || m.applyToParameters(cmd, r) {
		return nil
	}
	switch c := cmd.(type) {
	case *command.ConnectionClose:
		m.closeConnection(e, c.Conn)
	case *command.ChannelClose:
		m.closeChannel(e, c.Channel)
	case *command.SessionOpen:
		r.Err = m.openSession(e, c, r)
	case *command.SessionClose:
		m.closeSession(e, c)
	case *command.SessionEnd:
		r.Err = m.endByOperator(c)
	case *command.SessionSave:
		if s := e.session(c.Conn); s != nil {
			s.progress = c.Progress
			s.recount()
		}
	case *command.Forget:
		if ch := e.channel(c.Channel); ch != nil {
			ch.Forget(c.Identifier)
		}
	case *command.Cancel:
		if consumer := e.consumer(c.Channel, c.Tag); consumer != nil {
			consumer.Cancel()
			m.left(consumer)
		}
	case *command.Capacity:
		m.setCapacity(e, *c)
	case *command.Qos:
		m.makeChannel(e, c.Channel).SetPrefetch(c.Prefetch)
	case command.InVHost:
		return m.applyInVHost(e, c, r)
	default:
		return fmt.Errorf("%w: %d", command.ErrKind, cmd.Kind())
	}
	return nil
}

// applyPublish publishes a message, unless an earlier publish on the channel was refused.
func (m *Machine) applyPublish(e *epoch, c *command.Publish, r *command.Result) {
	if e.hasFailed(c.Channel) {
		r.Err = errSkipped
		return
	}
	switch v := m.vhosts[string(c.VHost)]; {
	case v == nil:
		r.Err = errNoVHost(string(c.VHost))
	case (c.InSession || c.Identifier != 0) && e.session(c.Conn) == nil:
		r.Err = errNoSession
	case c.Consumer != "":
		ch := m.channel(command.Owner{Epoch: e.number, Channel: c.Channel})
		r.Rejected = ch == nil || !v.PublishTo(ch.Consumer(c.Consumer), c, (*callbacks)(m))
	case c.Identifier != 0:
		m.publishOnce(e, v.VHost, c, r)
	default:
		v.Publish(e.number, c, r)
	}
	if r.Err != nil {
		e.fail(c.Channel)
	}
}

// applyInVHost carries out a command on queues or exchanges.
func (m *Machine) applyInVHost(e *epoch, c command.InVHost, r *command.Result) error {
	v := m.vhosts[c.In()]
	if v == nil {
		if c.Kind() != command.KindEmit { // it has no result
			r.Err = errNoVHost(c.In())
		}
		return nil
	}
	if e.lostSession(c) {
		r.Err = errNoSession
		return nil
	}
	return v.Apply(e.number, c, r)
}

// applyToEpochs carries out a command that belongs to no epoch; false if cmd is none.
func (m *Machine) applyToEpochs(e *epoch, cmd command.Command, r *command.Result) bool {
	switch c := cmd.(type) {
	case *command.EpochOpen:
		if e != nil {
			r.Err = command.Refuse(command.CommandInvalid, "epoch.open within an epoch")
		} else {
			r.Err = m.openEpoch(c)
		}
	case *command.EpochRemove:
		if e != nil {
			r.Err = command.Refuse(command.CommandInvalid, "epoch.remove within an epoch")
		} else {
			m.endEpoch(m.epochs[c.Epoch])
		}
	case *command.SetClockOffset:
		r.Err = m.setClockOffset(c)
	case *command.Tick:
	default:
		return false
	}
	return true
}
