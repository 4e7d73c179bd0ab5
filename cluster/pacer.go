package cluster

import "time"

// A pacer spaces the leader's log writes under steady light load, where an fsync on each node is
// most of what a message costs. After each commit the log rests, and batches with patience gather
// for the next write. The rest is a multiple of the commit's duration, so it suits fast and slow
// machines.
type pacer struct {
	busySince time.Time // the first write after an idle period
	written   time.Time // the last write
	commands  int       // written since the whole log was last committed
	restEnd   time.Time // an upper bound until the last write is committed
	timeouts  int       // +1 for each hold that times out, -1 for each other; 0 to maxTimeouts
	resume    time.Time // no rest begins before
}

const (
	// Each command of a commit lengthens the rest by 1/restShare of the commit's duration, up to
	// restCommands: a full write predicts that more commands are coming.
	restShare    = 4
	restCommands = 6
	// maxCycle bounds a commit and its rest together, so that a slow commit delays no later batch
	// much.
	maxCycle = 5 * time.Millisecond
	// The log rests only when it has been busy for steadyAfter, with no pause longer than
	// idleAfter. So a burst on a quiet cluster is not delayed.
	steadyAfter = 20 * time.Millisecond
	idleAfter   = 5 * time.Millisecond
	// leastHeld is the shortest time for which a batch is held. With less patience left, it
	// triggers the write. So under steady load most writes start when a batch arrives, and that
	// batch does not wait.
	leastHeld = 2 * time.Millisecond
	// When maxTimeouts more holds have timed out than not, the log does not rest for backOff. Fewer
	// happen by chance.
	maxTimeouts = 4
	backOff     = 250 * time.Millisecond
)

// entered records that a batch of so many commands entered the log.
func (p *pacer) entered(now time.Time, commands int) {
	if now.Sub(p.restEnd) > idleAfter && p.commands == 0 {
		p.busySince = now
	}
	p.written, p.restEnd = now, now
	p.commands += commands
	if now.Sub(p.busySince) >= steadyAfter && !now.Before(p.resume) {
		p.restEnd = now.Add(maxCycle)
	}
}

// committed records that the whole log is committed.
func (p *pacer) committed(now time.Time) {
	took := now.Sub(p.written)
	if end := now.Add(took * time.Duration(min(p.commands, restCommands)) / restShare); end.Before(p.restEnd) {
		p.restEnd = end
	}
	p.commands = 0
}

// released records the end of a hold, given the least patience of its batches. Under steady load,
// the next batch usually ends it. If holds time out instead, the load stops while they last: the
// clients wait in a way that their nodes cannot see, such as for a delivery on another connection.
func (p *pacer) released(now time.Time, patience time.Duration, timedOut bool) {
	switch {
	case patience == 0 || patience > leastHeld: // no batch was held because of the rest
	case timedOut:
		if p.timeouts = min(p.timeouts+1, maxTimeouts); p.timeouts == maxTimeouts {
			p.resume = now.Add(backOff)
		}
	case p.timeouts > 0:
		p.timeouts--
	}
}

// left returns how much longer a batch with that patience may be held.
func (p *pacer) left(now time.Time, patience time.Duration) time.Duration {
	return p.restEnd.Add(patience).Sub(now)
}
