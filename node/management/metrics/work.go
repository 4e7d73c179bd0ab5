package metrics

import (
	"warren/fsm"
	"warren/fsm/meter"
)

func (s *scrape) loads() (all []fsm.Load) {
	s.view(func(m *fsm.Machine) { all = m.Loads() })
	return all
}

// waitingSum adds the commands of all vhosts that wait for their turn.
func waitingSum(s *scrape) {
	waiting := 0
	for _, l := range s.loads() {
		waiting += l.Waiting
	}
	s.put("warren_waiting_commands", "Commands that wait for their vhost's turn", gauge, float64(waiting), nil)
}

// maxEntryWork adds the longest time for which one entry has kept other vhosts waiting.
func maxEntryWork(s *scrape) {
	var cost meter.Cost
	s.view(func(m *fsm.Machine) { cost = m.MaxEntryCost() })
	s.put("warren_entry_work_max_seconds", "Metered work of the most expensive log entry since the node started", gauge, workSeconds(cost), nil)
}

func workSeconds(c meter.Cost) float64 { return float64(c) / float64(1000*meter.Millisecond) }

// workFamily adds what each vhost costs the state machine.
func workFamily(s *scrape) {
	for _, l := range s.loads() {
		if labels := []string{"vhost", l.VHost}; s.vhosts.wants(l.VHost) {
			s.put("warren_vhost_work_seconds_total", "Metered work of the state machine for the vhost",
				counter, workSeconds(l.Cost), labels)
			s.put("warren_vhost_waiting_commands", "Commands of the vhost that wait for their turn", gauge, float64(l.Waiting), labels)
		}
	}
}
