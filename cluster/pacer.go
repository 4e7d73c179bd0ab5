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
	wastedAt  time.Time // the last call of wasted
	resume    time.Time // no rest begins before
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
	// After two wasted rests within wastedWithin, the log does not rest for backOff. A single one
	// happens by chance.
	wastedWithin = 50 * time.Millisecond
	backOff      = 250 * time.Millisecond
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

// wasted records that a rest delayed one batch, and no other batch arrived. Its client probably
// waits in a way that its node cannot see, for example for the delivery on another connection.
func (p *pacer) wasted(now time.Time) {
	if now.Sub(p.wastedAt) < wastedWithin {
		p.resume = now.Add(backOff)
	}
	p.wastedAt = now
}

// left returns how much longer a batch with that patience may be held.
func (p *pacer) left(now time.Time, patience time.Duration) time.Duration {
	return p.restEnd.Add(patience).Sub(now)
}
