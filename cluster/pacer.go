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
}

const (
	// Each command of a commit lengthens the rest by 1/restShare of the commit's duration, up to
	// restCommands: a full write predicts that more commands are coming.
	restShare    = 4
	restCommands = 5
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
)

// entered records that a batch of so many commands entered the log.
func (p *pacer) entered(now time.Time, commands int) {
	if now.Sub(p.restEnd) > idleAfter && p.commands == 0 {
		p.busySince = now
	}
	p.written, p.restEnd = now, now
	p.commands += commands
	if now.Sub(p.busySince) >= steadyAfter {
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

// left returns how much longer a batch with that patience may be held.
func (p *pacer) left(now time.Time, patience time.Duration) time.Duration {
	return p.restEnd.Add(patience).Sub(now)
}
