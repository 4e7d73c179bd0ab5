package fsm

import (
	"bytes"
	"fmt"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/meter"
	"warren/fsm/queue"
)

// A lane holds the waiting commands of one origin and epoch. It is never empty.
type lane struct {
	id       laneID
	runs     []run
	progress progress // of the first command
}

type laneID struct{ epoch, number uint64 }

// A run is a part of a batch without a marker.
type run struct {
	place    // of its first command
	batch    uint64
	arrived  int64 // the machine's time
	count    int
	commands []byte // never changed, so snapshots and messages refer to them
}

// progress is what a command keeps when it yields.
type progress struct {
	yielded  bool
	messages uint32
	next     uint64
}

// Waiting names consecutive commands of a batch that have no result yet.
type Waiting struct {
	Batch           uint64
	Position, Count int
	Yielded         bool // the first one may have taken effect; the others have not
}

// Work is a command or background work.
type Work struct {
	Position int // of a command of the present entry; otherwise -1
	Epoch    uint64
	Kind     command.Kind // 0: background work
	Payload  []byte
	VHost    string // that pays
}

// applyCommands runs the commands of a batch, or has them wait. Commands without an epoch never
// wait.
func (m *Machine) applyCommands(e *epoch, h command.Header, commands []byte) (err error) {
	t := &m.turns
	a, id := &m.tenant("").commands, laneID{epoch: h.Epoch}
	whole := len(commands)
	for ref := (command.Ref{Epoch: h.Epoch, Batch: h.Number}); ref.Position < h.Count; {
		if command.AtOrigin(commands) {
			var vhost []byte
			if vhost, id.number, commands, err = command.NextOrigin(commands); err != nil {
				return fmt.Errorf("origin of command %d: %w", ref.Position, err)
			}
			if string(vhost) != a.tenant.name {
				a = &m.tenantOf(vhost).commands
			}
		}
		var p progress
		if e == nil || t.left(a) > 0 && !t.full() && (a.waiting == 0 || a.byID[id] == nil) {
			m.observe(ref.Position)
			m.place, m.lane, m.arrived = place{m.shared.Index, ref.Position}, id.number, m.shared.Now
			rest, done, err := m.runCommand(a, e, ref, commands, &p, max(t.left(a), m.quantum()))
			if err != nil {
				return fmt.Errorf("command %d: %w", ref.Position, err)
			}
			if done {
				commands = rest
				ref.Position++
				continue
			}
		}
		r := run{place: place{m.shared.Index, ref.Position}, batch: h.Number, arrived: m.shared.Now}
		if commands, err = r.take(commands, h.Count-ref.Position, whole); err != nil {
			return fmt.Errorf("command %d: %w", ref.Position+r.count, err)
		}
		ref.Position += r.count
		a.add(id, r, p)
		m.enqueue(a)
		t.waited = true
	}
	if len(commands) != 0 {
		return fmt.Errorf("%w: %d bytes behind the last command", command.ErrTruncated, len(commands))
	}
	return nil
}

// tenantOf is tenant without an allocation for a known name.
func (s *state) tenantOf(name []byte) *tenant {
	if t := s.turns.tenants[string(name)]; t != nil {
		return t
	}
	return s.tenant(string(name))
}

// take moves up to limit commands into the run, as far as the next marker. It copies them if they
// are a small part of whole bytes, so that they do not keep their log entry in memory.
func (r *run) take(commands []byte, limit, whole int) (rest []byte, err error) {
	for rest = commands; r.count < limit && !command.AtOrigin(rest); r.count++ {
		if _, _, rest, err = command.Next(rest); err != nil {
			return nil, err
		}
	}
	if r.commands = commands[:len(commands)-len(rest)]; len(r.commands) < whole/2 {
		r.commands = bytes.Clone(r.commands)
	}
	return rest, nil
}

// add appends a run to a lane. p is the progress of a new lane.
func (a *share) add(id laneID, r run, p progress) {
	l := a.byID[id]
	if l == nil {
		if a.byID == nil {
			a.byID = make(map[laneID]*lane)
		}
		l = &lane{id: id, progress: p}
		a.byID[id], a.lanes = l, append(a.lanes, l)
	}
	l.runs = append(l.runs, r)
	a.waiting += r.count
}

// runLane gives a turn to the first lane of a share.
func (m *Machine) runLane(a *share) error {
	blocked := m.shared.Blocks(a.tenant.name)
	if !blocked {
		a.rewind()
	}
	t, l := &m.turns, a.lanes[0]
	e := m.epochs[l.id.epoch]
	for end := t.used + m.quantum(); len(l.runs) > 0 && t.used < end && t.left(a) > 0; {
		r := &l.runs[0]
		ref := command.Ref{Epoch: e.number, Batch: r.batch, Position: r.position}
		m.place, m.lane, m.arrived = r.place, l.id.number, r.arrived
		rest, done, err := m.runCommand(a, e, ref, r.commands, &l.progress, m.quantum())
		if err != nil {
			return fmt.Errorf("waiting command %d of batch %d of epoch %d: %w", ref.Position, ref.Batch, ref.Epoch, err)
		}
		if !done {
			if blocked && m.postponed && a.skipped == nil {
				a.skipped = l
			}
			break
		}
		m.hash = mix(mix(m.hash, ref.Epoch), ref.Batch<<24^uint64(ref.Position))
		l.progress = progress{}
		a.waiting--
		if r.commands, r.position, r.count = rest, r.position+1, r.count-1; r.count == 0 {
			l.runs[0], l.runs = run{}, l.runs[1:]
		}
	}
	a.lanes[0], a.lanes = nil, a.lanes[1:]
	if len(l.runs) > 0 {
		a.lanes = append(a.lanes, l)
	} else if a.forget(l); len(a.lanes) == 0 {
		a.lanes, a.byID = nil, nil
	}
	return nil
}

// rewind continues the turns where jobs have interrupted them. Otherwise a lane with a series of jobs
// could be next whenever one of them ends.
func (a *share) rewind() {
	if a.skipped != nil {
		i := slices.Index(a.lanes, a.skipped)
		a.lanes, a.skipped = slices.Concat(a.lanes[i:], a.lanes[:i]), nil
	}
}

// forget removes the references to a lane that leaves a.lanes.
func (a *share) forget(l *lane) {
	if delete(a.byID, l.id); a.skipped == l {
		a.skipped = nil
	}
}

// runCommand runs the first of commands with a meter of limit, and the work that it makes due. If
// the command is done, the output has its result. Otherwise p holds its progress.
func (m *Machine) runCommand(a *share, e *epoch, ref command.Ref, commands []byte, p *progress, limit meter.Cost) (rest []byte, done bool, err error) {
	kind, payload, rest, err := command.Next(commands)
	if err != nil {
		return nil, false, err
	}
	t, out, work := &m.turns, m.out, m.shared.Meter
	m.running = Work{m.running.Position, ref.Epoch, kind, payload, a.tenant.name}
	*work = meter.New(limit)
	m.yielded, m.postponed, m.rerun = false, false, p.yielded
	effects := len(out.Effects)
	out.Results = append(out.Results, command.Result{Kind: kind, Messages: p.messages, Next: p.next})
	last := len(out.Results) - 1
	if err := m.applyCommand(e, ref.Batch, kind, payload, &out.Results[last]); err != nil {
		return nil, false, err
	}
	cost := work.Used()
	if done = e == nil || !m.yielded && !m.postponed; done {
		out.Refs = append(out.Refs, ref)
		cost += baseCost(kind, len(payload))
	} else {
		r := &out.Results[last]
		*p = progress{p.yielded || m.yielded, r.Messages, r.Next}
		*r, out.Results = command.Result{}, out.Results[:last]
		for i := effects; i < len(out.Effects); i++ {
			out.Effects[i].Command = last - 1
		}
		cost = max(cost, m.quantum()/16, rareCost) // so that waiting for background work does not spin
	}
	m.rerun, t.advanced = false, t.advanced || done || m.yielded && work.Spent()
	t.charge(a, cost)
	if b := &a.tenant.background; b.queued && !t.full() {
		m.trimQueues(b, a, min(trimFactor*cost, t.grant))
	}
	if m.shared.Store.Timers.Next(m.shared.Now) != nil {
		m.startDue(a, max(t.left(a), m.quantum()))
	}
	return rest, done, nil
}

// baseCost returns the cost of decoding and answering a command.
func baseCost(kind command.Kind, size int) meter.Cost {
	var base meter.Meter
	switch kind {
	case command.KindPublish, command.KindSettle, command.KindCredit:
		base.Charge(commandCost, 1)
	default:
		base.Charge(rareCost, 1)
	}
	base.Scan(size)
	return base.Used()
}

// trimFactor bounds how much more it costs to dead-letter a message than to publish it.
const trimFactor = 16

// trimQueues keeps length limits in a vhost whose other background work lags behind. Queues that
// are too long are due at time 0.
func (m *Machine) trimQueues(background, payer *share, limit meter.Cost) {
	m.act(background, payer, limit, func() due.Timed {
		if q, ok := background.timers.Next(0).(*queue.Queue); ok {
			return q
		}
		return nil
	})
}

// waitingOf returns the waiting commands of an epoch, in no particular order.
func (t *turns) waitingOf(epoch uint64) (all []Waiting) {
	for _, a := range t.queue {
		for _, l := range a.lanes {
			for i := 0; l.id.epoch == epoch && i < len(l.runs); i++ {
				r := &l.runs[i]
				all = append(all, Waiting{r.batch, r.position, r.count, i == 0 && l.progress.yielded})
			}
		}
	}
	return all
}

// Waiting returns the commands of a live epoch that have no result yet.
func (m *Machine) Waiting(epoch uint64) []Waiting { return m.turns.waitingOf(epoch) }

// dropWaiting drops the waiting commands of an epoch that ends.
func (t *turns) dropWaiting(epoch uint64) {
	t.queue = slices.DeleteFunc(t.queue, func(a *share) bool {
		a.lanes = slices.DeleteFunc(a.lanes, func(l *lane) bool {
			if l.id.epoch != epoch {
				return false
			}
			for i := range l.runs {
				a.waiting -= l.runs[i].count
			}
			a.forget(l)
			return true
		})
		a.queued = a.timers != nil || len(a.lanes) > 0
		return !a.queued
	})
}
