package alarm

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"warren/cluster/pulse"
)

const (
	// every is the usual interval between measurements. Near the memory limit it is often, because a
	// loaded node may allocate a hundred megabytes in a second.
	every = time.Second
	often = 100 * time.Millisecond
	// diskRate is how many bytes of disk a node may write in a millisecond. The disk is measured again
	// before it can reach its limit, but not sooner than after the shortest interval.
	diskRate = 2 << 20
	shortest = 10 * time.Millisecond
	// collectEvery is the shortest interval between collections while memory is low, and collectShare
	// the largest share of time that they may take.
	collectEvery = 2 * time.Second
	collectShare = 20 // 1/20th
)

// Config is what a Monitor needs.
type Config struct {
	// MemoryLimit is the memory use that raises the alarm, in bytes; 0: no alarm.
	MemoryLimit int64
	// DiskLimit is the free disk space below which the alarm is raised, in bytes; 0: no alarm.
	DiskLimit int64

	// MemoryUsed and DiskFree measure, in bytes. An error leaves the alarm as it is.
	MemoryUsed func() (int64, error)
	DiskFree   func() (int64, error)
	// Collect returns garbage to the system. It is called while the memory alarm is raised, because an
	// idle process would not collect by itself.
	Collect func()

	// Changed is called with each change of the alarms. It must not block for long.
	Changed func(State)
	Logger  *slog.Logger // default: slog.Default()
}

// A Monitor watches the memory and the disk of its node.
type Monitor struct {
	cfg Config

	wake chan struct{} // capacity 1: measure now

	mu    sync.Mutex
	state State

	// The rest belongs to Run.
	failing   map[string]bool // what the last measurement could not read
	notBefore time.Time       // of the next collection
	told      Set             // what Changed was last told
}

// NewMonitor returns a monitor that has measured once. So a node that starts with an alarm accepts
// no publish before it; see State.
func NewMonitor(cfg Config) *Monitor {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	m := &Monitor{cfg: cfg, wake: make(chan struct{}, 1), failing: make(map[string]bool)}
	m.state.MemoryLimit, m.state.DiskLimit = cfg.MemoryLimit, cfg.DiskLimit
	m.measure()
	return m
}

// State returns what was measured last.
func (m *Monitor) State() State {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.state
}

// SetLimits changes the limits of Config. They apply at once.
func (m *Monitor) SetLimits(memory, disk int64) {
	m.mu.Lock()
	m.state.MemoryLimit, m.state.DiskLimit = memory, disk
	m.mu.Unlock()
	select {
	case m.wake <- struct{}{}:
	default:
	}
}

// Run measures until ctx ends. Meanwhile the garbage collector respects the memory limit.
func (m *Monitor) Run(ctx context.Context) {
	guided, undo := int64(0), func() {}
	defer func() { undo() }()
	m.measure()
	for {
		s := m.State()
		if s.MemoryLimit != guided {
			undo()
			guided, undo = s.MemoryLimit, GuideCollector(s.MemoryLimit)
		}
		if s.Raised != m.told {
			m.log(s)
			m.told = s.Raised
			m.cfg.Changed(s)
		}
		if s.Raised&Memory != 0 {
			m.collect()
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pulse.Until(interval(s))):
		case <-m.wake:
		}
		m.measure()
	}
}

func (m *Monitor) measure() {
	used, errMemory := m.cfg.MemoryUsed()
	free, errDisk := m.cfg.DiskFree()
	m.note(memoryName, errMemory)
	m.note(diskName, errDisk)
	m.mu.Lock()
	defer m.mu.Unlock()
	if errMemory == nil {
		m.state.MemoryUsed = used
	}
	if errDisk == nil {
		m.state.DiskFree = free
	}
	m.state.Raised = m.state.judge(errMemory == nil, errDisk == nil)
}

// judge updates the alarms after a measurement. It clears an alarm only at some distance from the
// limit. Otherwise the alarm would change with every message.
func (s *State) judge(memory, disk bool) Set {
	raised := s.Raised
	if memory {
		raised = raised.with(Memory,
			s.MemoryLimit > 0 && s.MemoryUsed > s.MemoryLimit,
			s.MemoryUsed <= s.MemoryLimit-s.MemoryLimit/20)
	}
	if disk {
		raised = raised.with(Disk,
			s.DiskFree < s.DiskLimit,
			s.DiskFree >= s.DiskLimit+s.DiskLimit/20)
	}
	return raised
}

// with raises an alarm if low, clears it if fine, and otherwise leaves it as it is.
func (s Set) with(alarm Set, low, fine bool) Set {
	switch {
	case low:
		return s | alarm
	case fine:
		return s &^ alarm
	}
	return s
}

// interval is the time until the next measurement.
func interval(s State) time.Duration {
	next := every
	if s.MemoryLimit > 0 && between(s.MemoryUsed, s.MemoryLimit-s.MemoryLimit/5, s.MemoryLimit+s.MemoryLimit/5) {
		next = often
	}
	if s.DiskLimit > 0 {
		away := max(s.DiskFree-s.DiskLimit, s.DiskLimit-s.DiskFree)
		next = min(next, max(time.Duration(away/diskRate)*time.Millisecond, shortest))
	}
	return next
}

func between(v, low, high int64) bool { return low <= v && v <= high }

// collect returns garbage to the system, at intervals.
func (m *Monitor) collect() {
	start := time.Now()
	if start.Before(m.notBefore) {
		return
	}
	m.cfg.Collect()
	m.notBefore = start.Add(max(collectEvery, collectShare*time.Since(start)))
}

// note logs when a measurement starts to fail, and when it works again.
func (m *Monitor) note(what string, err error) {
	switch failed := err != nil; {
	case failed && !m.failing[what]:
		m.cfg.Logger.Error("cannot measure resource, its alarm does not change", "resource", what, "err", err)
	case !failed && m.failing[what]:
		m.cfg.Logger.Info("resource measured again", "resource", what)
	}
	m.failing[what] = err != nil
}

// log logs changes of the alarms.
func (m *Monitor) log(s State) {
	for _, a := range []struct {
		alarm            Set
		name             string
		measured, limit  string
		amount, boundary int64
	}{
		{Memory, memoryName, "used", "limit", s.MemoryUsed, s.MemoryLimit},
		{Disk, diskName, "free", "limit", s.DiskFree, s.DiskLimit},
	} {
		args := []any{"resource", a.name, a.measured, a.amount, a.limit, a.boundary}
		switch now, before := s.Raised&a.alarm != 0, m.told&a.alarm != 0; {
		case now && !before:
			m.cfg.Logger.Warn("alarm raised: the cluster blocks publishers", args...)
		case before && !now:
			m.cfg.Logger.Info("alarm cleared", args...)
		}
	}
}
