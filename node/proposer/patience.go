package proposer

import (
	"slices"
	"time"

	"warren/fsm/command"
)

// Soon and Late are how long after its last write of the log the leader may delay a batch of such
// commands, if it is smaller than smallBatch.
const (
	Soon       = 2 * time.Millisecond
	Late       = 20 * time.Millisecond
	smallBatch = 8 << 10
)

// One fast publisher sends several messages in a packet, and they share a batch. Many slow publishers
// don't, so each of their messages would become a log entry. A node is crowded for crowdedFor after
// crowd publishers have met in a small batch. Meanwhile its batches may wait for crowdedSoon instead
// of Soon, and it sends two in that time.
const (
	crowd       = 3
	crowdedFor  = 20 * time.Millisecond
	crowdedSoon = 3 * time.Millisecond
)

// ProposeSoon is Propose for a command without a waiting client. The leader may delay a small batch
// of such commands, to write it together with others: at a low rate, writes of the log are most of
// what a message costs. The receiver identifies the publisher, so it must be comparable.
func (p *Proposer) ProposeSoon(cmd command.Command, to command.Receiver, token uint64) {
	p.propose(cmd, to, token, Soon)
}

// ProposeLate is ProposeSoon for a command that may wait longer. While a batch of this node is on
// its way, it also waits for the next one.
func (p *Proposer) ProposeLate(cmd command.Command) { p.propose(cmd, nil, 0, Late) }

// staysOpen reports whether the open batch waits for more commands although the window has room. It
// needs no timer: the batch leaves at the latest when those in flight are applied.
func (p *Proposer) staysOpen() bool {
	if len(p.flight) == 0 || p.open.patience == 0 {
		return false
	}
	last := p.flight[len(p.flight)-1]
	return p.open.patience == Late ||
		last.patience == crowdedSoon && len(p.open.buf) < smallBatch && time.Since(last.proposed) < crowdedSoon/2
}

// setPatience writes into a batch that leaves now how long the leader may delay it.
func (p *Proposer) setPatience(b *batch) {
	switch {
	case len(b.buf) >= smallBatch:
		b.patience = 0
	case b.patience == Soon:
		if b.hasCrowd() {
			p.crowdedUntil = b.proposed.Add(crowdedFor)
		}
		if b.proposed.Before(p.crowdedUntil) {
			b.patience = crowdedSoon
		}
	}
	command.SetPatience(b.buf, uint64(b.patience/time.Millisecond))
}

// hasCrowd reports whether the results of the batch go to at least crowd receivers.
func (b *batch) hasCrowd() bool {
	seen := make([]command.Receiver, 0, crowd)
	for _, w := range b.waiters {
		if w.To == nil || slices.Contains(seen, w.To) {
			continue
		}
		if seen = append(seen, w.To); len(seen) == crowd {
			return true
		}
	}
	return false
}
