package fsm

import (
	"fmt"

	"warren/fsm/command"
	"warren/fsm/internal/encoding"
	"warren/fsm/internal/sorted"
	"warren/fsm/quota"
	"warren/fsm/topology"
)

// Usage is what a vhost holds, against its limits.
type Usage = quota.Usage

// Usage returns what a vhost holds; zero for an unknown vhost.
func (m *Machine) Usage(vhost string) Usage {
	if v := m.vhosts[vhost]; v != nil {
		return v.Account.Usage()
	}
	return Usage{}
}

// CountedMemory returns the memory that all vhosts count for topology and indexes, in bytes.
func (m *Machine) CountedMemory() int64 { return m.shared.Pool.Resident }

// Full returns why nodes block publishers of a vhost, or "". With all, the vhost has used up a share,
// and they block all of them. Otherwise it has nearly reached a limit, and they block only publishers
// that would not learn of a rejection.
func (m *Machine) Full(vhost string) (reason string, all bool) {
	v := m.vhosts[vhost]
	if v == nil {
		return "", false
	}
	if s := v.Account.FullShare(); s != quota.None {
		return v.Account.Describe(s), true
	}
	return v.Account.Describe(v.Account.NearlyFull()), false
}

// A Holder is the vhost that holds most of a resource, and its queue that holds most.
type Holder struct {
	VHost string // empty: no vhost holds any
	Bytes int64  // of the vhost
	Queue string // empty: the topology takes more than the messages of any queue
}

// LargestOnDisk returns the vhost with the most bytes of messages.
func (m *Machine) LargestOnDisk() Holder {
	return m.largest(func(l quota.Load) int64 { return l.Bytes }, func(*Usage) int64 { return 0 })
}

// LargestInMemory returns the vhost with the most counted memory.
func (m *Machine) LargestInMemory() Holder {
	return m.largest(func(l quota.Load) int64 { return l.Index }, func(u *Usage) int64 { return u.Topology.Used })
}

func (m *Machine) largest(ofMessages func(quota.Load) int64, other func(*Usage) int64) (h Holder) {
	var byQueues bool
	for _, v := range m.sortedVHosts() {
		u := v.Account.Usage()
		messages := ofMessages(quota.Load{Bytes: u.Messages.Used, Index: u.Index.Used})
		if sum := messages + other(&u); sum > h.Bytes {
			h, byQueues = Holder{VHost: v.Name, Bytes: sum}, messages > other(&u)
		}
	}
	if byQueues {
		if q := m.vhosts[h.VHost].Largest(ofMessages); q != nil {
			h.Queue = q.Spec.Name
		}
	}
	return h
}

// Creates reports whether a command would add a vhost, queue, exchange or binding.
func (m *Machine) Creates(cmd command.Command) bool {
	switch c := cmd.(type) {
	case *command.VHostPut:
		return !c.IfThere && !m.HasVHost(c.Name)
	case *command.QueueDeclare:
		_, ok := m.QueueStats(c.VHost, topology.StripNewlines(c.Name))
		return !c.Passive && !ok
	case *command.ExchangeDeclare:
		_, ok := m.Exchange(c.VHost, topology.StripNewlines(c.Name))
		return !c.Passive && !ok
	case *command.Bind:
		return !m.in(c.VHost).Topology.HasBinding(&c.Binding)
	}
	return false
}

func sessionMemory(client string, will, progress []byte) int64 {
	return quota.Session + quota.Strings(client) + int64(len(will)+len(progress))
}

// recount updates the account after the will or the progress of a session has changed.
func (s *session) recount() {
	now := sessionMemory(s.client, s.will, s.progress)
	s.account.AddClients(now - s.counted)
	s.counted = now
}

func (p Parameter) memory() int64 {
	return quota.Parameter + quota.Strings(p.Component, p.Name, p.Value, p.Author.Name)
}

// Capacity returns the counted bytes of all messages, and the capacity that an epoch has set; zero
// if it has set none.
func (m *Machine) Capacity(epoch uint64) (used int64, c command.Capacity) {
	if e := m.epochs[epoch]; e != nil {
		c = e.capacity
	}
	return m.shared.Pool.Messages, c
}

// limitPool gives a pool the lowest capacities of the live epochs.
func (s *state) limitPool(p *quota.Pool) {
	lower := func(lowest *int64, bytes uint64) {
		if n := int64(min(bytes, 1<<62)); n > 0 && (*lowest == 0 || n < *lowest) {
			*lowest = n
		}
	}
	p.Ceiling, p.Capacity, p.Congested = quota.Unlimited, quota.Capacity{}, false
	for _, number := range sorted.Keys(s.epochs) {
		c := s.epochs[number].capacity
		lower(&p.Ceiling, c.Ceiling)
		lower(&p.Disk, c.Disk)
		lower(&p.Memory, c.Memory)
		lower(&p.Backlog, c.Backlog)
		p.Congested = p.Congested || c.Congested
	}
}

func (s *state) setCapacity(e *epoch, c command.Capacity) {
	e.capacity = c
	s.limitPool(&s.shared.Pool)
}

func writeCapacities(m *Machine, w *encoding.Writer) {
	m.eachEpoch(func(e *epoch) {
		if c := e.capacity; c != (command.Capacity{}) {
			w.Uint(e.number)
			w.Uint(c.Ceiling)
			w.Uint(c.Disk)
			w.Uint(c.Memory)
			w.Uint(c.Backlog)
			w.Flags(c.Congested)
		}
	})
}

func readCapacities(l *loader, r *encoding.Reader) {
	for r.More() {
		e := l.epochs[r.Uint()]
		c := command.Capacity{Ceiling: r.Uint(), Disk: r.Uint(), Memory: r.Uint(), Backlog: r.Uint(), Congested: r.Flags(1) == 1}
		if e == nil {
			r.Fail("a capacity belongs to no epoch")
			return
		}
		l.setCapacity(e, c)
	}
}

// checkAccounts counts again what each vhost holds.
func (m *Machine) checkAccounts() error {
	pool := quota.Pool{VHosts: int64(len(m.vhosts))}
	m.limitPool(&pool)
	deliveries := make(map[*quota.Account]int64)
	for _, e := range m.owners() {
		for _, conn := range sorted.Keys(e.connections) {
			channels := e.connections[conn].channels
			for _, number := range sorted.Keys(channels) {
				account, bytes := channels[number].Recount()
				deliveries[account] += bytes
			}
		}
	}
	for _, name := range sorted.Keys(m.vhosts) {
		v := m.vhosts[name]
		want, err := v.Recount()
		if err != nil {
			return fmt.Errorf("vhost %q: %w", name, err)
		}
		for _, client := range sorted.Keys(v.sessions) {
			s := v.sessions[client]
			want.Clients += sessionMemory(client, s.will, s.progress)
		}
		for _, k := range sortedParameters(v.parameters) {
			want.Entities += v.parameters[k].memory()
		}
		want.Index += deliveries[v.Account]
		if want != v.Account.Counts {
			return fmt.Errorf("vhost %q counts %+v and holds %+v", name, v.Account.Counts, want)
		}
		pool.Messages += want.Messages
		pool.Resident += want.Entities + want.Clients + want.Index + v.Topology.Memory()
	}
	if pool != m.shared.Pool {
		return fmt.Errorf("all vhosts count %+v and hold %+v", m.shared.Pool, pool)
	}
	return nil
}
