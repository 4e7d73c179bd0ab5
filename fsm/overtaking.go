package fsm

import (
	"slices"

	"warren/fsm/command"
	"warren/fsm/meter"
)

// Lanes overtake each other, and timers overtake lanes. This file has the exceptions.

// A place is where a command stands in the log.
type place struct {
	index    uint64 // of the entry
	position int    // in its batch
}

func (p place) before(o place) bool {
	return p.index < o.index || p.index == o.index && p.position < o.position
}

// overtakes reports whether the present command must wait for earlier commands of other lanes. It
// never waits for later ones, so no commands wait for each other.
func (m *Machine) overtakes(e *epoch, cmd command.Command) (waits bool) {
	earlier := func(l *lane) bool { return l != nil && l.runs[0].before(m.place) }
	switch c := cmd.(type) {
	case *command.VHostPut: // commands for a deleted vhost must not reach a new one with its name
		if t := m.turns.tenants[c.Name]; e != nil && t != nil && c.Name != "" && m.vhosts[c.Name] == nil {
			m.shared.Meter.Charge(laneCost, len(t.commands.lanes))
			waits = slices.ContainsFunc(t.commands.lanes, earlier)
			t.commands.used = min(t.commands.used, m.turns.granted-m.turns.grant) // its debt ends with it
		}
	case *command.SessionOpen: // an MQTT client has the same lane on all nodes
		if t := m.turns.tenants[m.running.VHost]; e != nil && t != nil && t.commands.waiting > 0 {
			m.eachEpoch(func(o *epoch) { waits = waits || earlier(t.commands.byID[laneID{o.number, m.lane}]) })
		}
	}
	return waits
}

// laneCost is the cost of looking at a lane.
const laneCost = meter.Step / 2

// lagAfter is how long a command waits before its vhost lags, in milliseconds.
const lagAfter = 100

// Lags implements vhost.Callbacks.
func (m *callbacks) Lags(vhost string) bool {
	cutoff, cost := m.leaseCutoff(vhost)
	m.shared.Meter.Charge(cost, 1)
	return m.shared.Now-cutoff > lagAfter
}

// leaseCutoff returns when the oldest waiting command of a vhost arrived, or the present time. A
// lease that ended later must not expire yet, because a waiting command may have renewed it in time.
// Charge the cost after the work, which a spent meter would prevent.
func (s *state) leaseCutoff(vhost string) (at int64, cost meter.Cost) {
	at = s.shared.Now
	if t := s.turns.tenants[vhost]; t != nil {
		for _, l := range t.commands.lanes {
			at, cost = min(at, l.runs[0].arrived), cost+laneCost
		}
	}
	return at, cost
}

// recheckAt returns when to check a lease again that ended after its cutoff.
func (s *state) recheckAt() int64 { return s.shared.Now + lagAfter }
