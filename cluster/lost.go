package cluster

import (
	"slices"
	"time"
)

// lossWatch reports lost nodes to the owner of the leader (Config.OnLost).
type lossWatch struct{ c *Cluster }

const (
	lostRepeat = 5 * time.Second
	// formerRepeat is short because a batch that entered the log just before the removal may still
	// open an epoch.
	formerRepeat = 500 * time.Millisecond
)

// formerMembers returns the removed nodes that the state machine still knows.
func (d *lossWatch) formerMembers() []string {
	if d.c.cfg.Registered == nil {
		return nil
	}
	return slices.DeleteFunc(d.c.cfg.Registered(), d.c.isMember)
}

func (d *lossWatch) run() {
	t := d.c.cfg.Timing
	tick := d.c.cfg.Pulse.Every(min(t.GoneGrace, t.NodeGrace, time.Second) / 4)
	defer tick.Stop()
	told := make(map[string]time.Time)
	var term uint64
	for {
		select {
		case <-tick.C:
		case <-d.c.ctx.Done():
			return
		}
		leading, leads := d.c.leadingTerm()
		if !leads || leading != term {
			term = leading
			clear(told) // a new leader reports all lost nodes again
		}
		if leads {
			d.check(time.Now(), told)
		}
	}
}

// check reports the nodes that are lost and were not reported recently.
func (d *lossWatch) check(now time.Time, told map[string]time.Time) {
	// Read the end of the log first. What a process writes later, it writes after it has greeted
	// this leader, which the judge knows.
	logEnd := d.c.raftNow().LastIndex()
	due := make(map[string]uint64) // where the log ended when the node was seen to be lost
	for _, id := range d.formerMembers() {
		if now.Sub(told[id]) >= formerRepeat {
			due[id] = logEnd
		}
	}
	for _, s := range d.c.servers() {
		id := string(s.ID)
		if id == d.c.cfg.ID {
			continue
		}
		switch seen, is := d.c.isLost(id, logEnd); {
		case !is:
			delete(told, id)
		case now.Sub(told[id]) >= lostRepeat:
			due[id] = seen
		}
	}
	if len(due) == 0 {
		return
	}
	// A deposed leader that does not know it yet must not report anything.
	if err := d.c.verifyLeader(); err != nil {
		return
	}
	for id, logEnd := range due {
		if d.c.cfg.OnLost != nil {
			d.c.cfg.OnLost(id, logEnd)
		}
		told[id] = now
	}
}

// isLost reports whether a node has been gone for GoneGrace, or silent in either direction for
// NodeGrace. It also returns where the log ended at that moment.
func (c *Cluster) isLost(id string, logEnd uint64) (uint64, bool) {
	t, v := c.cfg.Timing, c.judge.View(id)
	if v.Gone && v.For >= t.GoneGrace {
		return min(v.LogEnd, logEnd), true
	}
	return logEnd, max(v.Unanswered, v.Unheard) >= t.NodeGrace
}
