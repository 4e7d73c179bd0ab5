package fsm

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/due"
	"warren/fsm/internal/sorted"
	"warren/fsm/meter"
)

// This file decides which vhost works in an entry, and for how long. See "The meter" in DESIGN.md.

const (
	// defaultSlice is the work that each entry grants to each share.
	defaultSlice = 2 * meter.Millisecond
	// A tick grants quietSlices if no node has proposed a batch for quietAfter milliseconds. So
	// a backlog spends little time on the round trips of ticks while no client waits for them.
	quietSlices, quietAfter = 4, 100
	// Within busyFor milliseconds of a batch, a tick stops at half a slice: the next batch probably
	// waits for it.
	busyFor = 10
	// commandCost is the base cost of a command, and rareCost that of a command that allocates
	// when it is decoded.
	commandCost, rareCost = 4 * meter.Step, meter.Message
)

// A tenant is a vhost as commands and timers name it. The vhost need not exist.
//
// Commands and background work have separate shares, so that neither blocks the other.
type tenant struct {
	name                 string
	commands, background share
	cost                 meter.Cost // see Load; not state
}

// A share pays for work. It may work while used is below turns.granted.
type share struct {
	tenant *tenant
	used   meter.Cost
	queued bool // in turns.queue

	timers *due.Group // of a queued background share

	lanes   []*lane // of commands that wait, in the order of their turns
	byID    map[laneID]*lane
	waiting int   // commands in lanes
	skipped *lane // the first one that lost its turn to the present jobs
}

// turns is the state of the scheduler.
type turns struct {
	tenants map[string]*tenant
	kept    int        // tenants after the last prune
	queue   []*share   // with work left, in the order of their turns
	granted meter.Cost // the sum of all grants; only differences from it are state
	batchAt int64      // the machine's time at the last batch of an epoch

	// Of the present entry.
	grant, used meter.Cost
	waited      bool // one of its commands
	advanced    bool // a turn has done more than find that its command must wait
}

// SetSlice replaces defaultSlice in tests. All machines that apply a log need the same one.
func (m *Machine) SetSlice(c meter.Cost) { m.slice = c }

// Slice returns the work that an entry grants to a vhost.
func (m *Machine) Slice() meter.Cost { return m.slice }

// quantum returns the length of a turn. The tiny slices of tests are not divided.
func (m *Machine) quantum() meter.Cost { return max(m.slice/8, min(m.slice, 16*meter.Message)) }

func (s *state) tenant(name string) *tenant {
	t := s.turns.tenants[name]
	if t == nil {
		t = &tenant{name: name}
		t.commands.tenant, t.background.tenant = t, t
		s.turns.tenants[name] = t
	}
	return t
}

// pruneTenants forgets tenants without a vhost, work or debt, once there may be many.
func (s *state) pruneTenants() {
	t := &s.turns
	if len(t.tenants) < 2*t.kept+64 {
		return
	}
	idle := func(a *share) bool { return !a.queued && t.debt(a) == 0 }
	for _, name := range sorted.Keys(t.tenants) {
		if v := t.tenants[name]; name != "" && s.vhosts[name] == nil && idle(&v.commands) && idle(&v.background) {
			delete(t.tenants, name)
		}
	}
	t.kept = len(t.tenants)
}

// beginTurns makes the grant of an entry.
func (m *Machine) beginTurns(h command.Header, tick bool) {
	m.pruneTenants()
	t := &m.turns
	t.grant, t.used, t.waited = m.slice, 0, false
	if h.Epoch != 0 {
		t.batchAt = m.shared.Now
	} else if tick && m.shared.Now-t.batchAt >= quietAfter {
		t.grant *= quietSlices
	}
	t.granted += t.grant
}

// left returns what a share may still use in this entry. Unused grants are not saved up.
func (t *turns) left(a *share) meter.Cost { return min(t.granted-a.used, t.grant) }

// debt returns how far a share has exceeded its grants.
func (t *turns) debt(a *share) meter.Cost { return max(a.used-t.granted, 0) }

// full reports whether the entry may begin no more work. One busy share leaves room for others.
func (t *turns) full() bool { return t.used >= 2*t.grant }

func (t *turns) charge(a *share, c meter.Cost) {
	a.used = t.granted - t.left(a) + c
	a.tenant.cost += c
	t.used += c
}

// enqueue gives a share turns. One that has used less than a quantum in this entry goes first,
// because it only waits for the work of others.
func (m *Machine) enqueue(a *share) {
	t := &m.turns
	switch {
	case a.queued:
	case a.timers == nil && t.grant-t.left(a) < m.quantum():
		t.queue = slices.Insert(t.queue, 0, a)
	default:
		t.queue = append(t.queue, a)
	}
	a.queued = true
}

// tick continues the work that is left. If all shares are in debt, it forgives the smallest
// debt, so the machine never idles. Only ticks do that, and the leader proposes one at a time.
func (m *Machine) tick() error {
	t := &m.turns
	m.startDue(nil, 0)
	limit := t.grant
	if m.shared.Now-t.batchAt < busyFor {
		limit -= limit / 2
	}
	t.forgive(func(*share) bool { return true })
	t.advanced = false
	err := m.takeTurns(limit)
	if !t.advanced { // the commands only wait for background work, which may be in debt
		t.forgive(func(a *share) bool { return a.timers != nil })
	}
	return err
}

// forgive cancels the smallest debt among some queued shares, unless one of them may work.
func (t *turns) forgive(among func(*share) bool) {
	var least *share
	for _, a := range t.queue {
		switch {
		case !among(a):
		case t.left(a) > 0:
			return
		case least == nil || a.used < least.used:
			least = a
		}
	}
	if least != nil {
		least.used = t.granted - t.grant
	}
}

// afterBatch continues the work that is left, unless the batch was small: its clients probably wait
// for their results. So a backlog keeps pace with a flood.
func (m *Machine) afterBatch(cost meter.Cost) error {
	t := &m.turns
	if !t.waited && cost < m.quantum() {
		return nil
	}
	return m.takeTurns(2 * t.grant)
}

// finishWaiting runs all waiting commands in a replay that has dropped a queue. It has other costs
// than the cluster had, so it cannot tell which commands were answered before their epoch ended.
func (m *Machine) finishWaiting() error {
	t := &m.turns
	for m.shared.Store.KeepAll && slices.ContainsFunc(t.queue, func(a *share) bool { return a.waiting > 0 }) {
		t.granted, t.used = t.granted+t.grant, 0
		if err := m.tick(); err != nil {
			return err
		}
	}
	return nil
}

// takeTurns gives turns to the queued shares without debt, until the entry has cost limit.
func (m *Machine) takeTurns(limit meter.Cost) (err error) {
	t := &m.turns
	for skipped := 0; err == nil && skipped < len(t.queue) && t.used < limit; {
		a := t.queue[0]
		t.queue[0], t.queue = nil, t.queue[1:]
		m.observe(-1)
		switch {
		case t.left(a) <= 0:
			skipped++
		case a.timers != nil:
			skipped = 0
			a.queued = m.runTimers(a, a, m.quantum())
		default:
			skipped, err = 0, m.runLane(a)
			a.queued = len(a.lanes) > 0
		}
		if a.queued {
			t.queue = append(t.queue, a)
		}
	}
	return err
}

// startDue does the work that has become due in vhosts without a backlog, for about limit. The rest
// becomes their backlog. cause pays; if it is nil, time is the cause, and each vhost pays.
func (m *Machine) startDue(cause *share, limit meter.Cost) {
	t, timers := &m.turns, &m.shared.Store.Timers
	for end := t.used + limit; timers.Next(m.shared.Now) != nil; clear(m.due) {
		m.due = timers.TakeDue(m.due[:0], m.shared.Now)
		for _, g := range m.due {
			a := &m.tenant(g.Name).background
			a.timers = g
			payer := cause
			if payer == nil && t.left(a) > 0 {
				payer = a
			}
			if payer == nil || t.used >= end || t.full() || m.runTimers(a, payer, end-t.used) {
				m.enqueue(a)
			}
		}
	}
}

// runTimers does background work of a share for about limit, and reports whether more is due.
func (m *Machine) runTimers(a, payer *share, limit meter.Cost) (more bool) {
	m.act(a, payer, limit, func() due.Timed { return a.timers.Next(m.shared.Now) })
	if a.timers.Next(m.shared.Now) != nil {
		return true
	}
	m.shared.Store.Timers.Release(a.timers)
	a.timers = nil
	return false
}

// act acts on the timers of a share that next returns, for about limit.
func (m *Machine) act(a, payer *share, limit meter.Cost, next func() due.Timed) {
	work := m.shared.Meter
	*work = meter.New(limit)
	m.running = Work{Position: m.running.Position, VHost: a.tenant.name}
	for !work.Spent() && m.actDue(next()) {
		m.followUp()
		work.Charge(meter.Step, 1)
		m.turns.advanced = true
	}
	m.turns.charge(payer, work.Used())
}

// MaxEntryCost returns the cost of the most expensive entry that this machine has applied.
func (m *Machine) MaxEntryCost() meter.Cost { return m.maxEntryCost }

// Load is the work of a vhost.
type Load struct {
	VHost   string     // "" for commands of operators and nodes
	Cost    meter.Cost // since this machine was made or restored
	Waiting int        // commands
}

// Loads returns the work of the vhosts that have had any, sorted by name.
func (m *Machine) Loads() (all []Load) {
	for _, name := range sorted.Keys(m.turns.tenants) {
		if t := m.turns.tenants[name]; name == "" || m.vhosts[name] != nil {
			all = append(all, Load{name, t.cost, t.commands.waiting})
		}
	}
	return all
}
