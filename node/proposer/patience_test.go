package proposer

import (
	"testing"
	"testing/synctest"
	"time"

	"warren/fsm/command"
)

// TestCrowd: many publishers share few batches. That delays neither an urgent command nor a single
// publisher, and it ends when the publishers stop.
func TestCrowd(t *testing.T) {
	bubble(t, 1, Config{}, func(l *fakeLog, p *Proposer, r *receiver) {
		p.LeaderChanged(true)
		time.Sleep(time.Second)
		cmd := &command.QueuePurge{VHost: "/", Name: "q"}
		// leaves proposes one command for each receiver, and reports whether they left at once.
		leaves := func(propose func(command.Command, command.Receiver, uint64), to ...*receiver) bool {
			for _, r := range to {
				propose(cmd, r, 0)
			}
			p.Send()
			synctest.Wait()
			p.mu.Lock()
			defer p.mu.Unlock()
			return len(p.open.waiters) == 0
		}
		second, third, held := new(receiver), new(receiver), new(receiver)
		for range 2 {
			if !leaves(p.ProposeSoon, r, second, r, second) || !leaves(p.ProposeSoon, r) {
				t.Error("two publishers count as a crowd")
			}
			time.Sleep(5 * time.Millisecond)
			if !leaves(p.ProposeSoon, r, second, third) {
				t.Error("an idle node holds a batch")
			}
			if leaves(p.ProposeSoon, r) {
				t.Error("a crowded node sends a batch for each command")
			}
			if !leaves(p.Propose, r) {
				t.Error("a crowded node holds an urgent command")
			}
			time.Sleep(5 * time.Millisecond)
			before := held.count()
			if !leaves(p.ProposeSoon, r) || leaves(p.ProposeSoon, held) {
				t.Error("the node has forgotten the crowd too early")
			}
			time.Sleep(2*time.Millisecond + time.Microsecond) // two commits
			if held.count() != before+1 {
				t.Error("a held command did not leave when the batch before it was applied")
			}
			time.Sleep(crowdedFor)
		}
	})
}
