package vhost

import (
	"fmt"
	"slices"

	"warren/fsm/command"
	"warren/fsm/internal/sorted"
	"warren/fsm/queue"
	"warren/fsm/quota"
)

// copies returns the load of n copies of a message, with a bound in place of the exact index.
func copies(m *command.Message, n int) quota.Load {
	each := int64(m.Size()) + quota.Copy
	return quota.Load{Bytes: int64(n) * each, Index: int64(n) * queue.MaxIndexGrowth, Amplified: int64(max(n-1, 0)) * each}
}

// loadOf returns what a plan adds to the account. hidden is the number of further copies, in hidden
// queues.
func (v *VHost) loadOf(to *plan, m *command.Message, hidden int) quota.Load {
	l := copies(m, len(to.queues)-to.unkept+len(to.recent)+hidden)
	if !v.Account.HasIndexRoom(l.Index) {
		for _, q := range to.queues {
			if to.unkept == 0 || !v.keepsNothing(q, m.Properties) {
				l.Index += q.IndexGrowth(m) - queue.MaxIndexGrowth
			}
		}
	}
	return l
}

// keepsNothing reports whether a queue will discard a message, and will not dead-letter it first.
func (v *VHost) keepsNothing(q *queue.Queue, properties []byte) bool {
	_, discards := q.Discards(properties, &v.Limits)
	return discards && q.Settings().Overflow != queue.RejectPublishDead
}

// hiddenCopies returns how often a publish is kept as a delayed or retained message.
func hiddenCopies(c *command.Publish, to *plan) (n int) {
	if to.delay > 0 {
		n++
	}
	if len(c.Retained) > 0 && len(c.Body) > 0 {
		n++
	}
	return n
}

// published returns the message of a publish, to measure it.
func (v *VHost) published(c *command.Publish) command.Message {
	return command.Message{Exchange: v.exchangeName(c.Exchange), Key: c.Key, Properties: c.Properties, Body: c.Body}
}

// admit returns the limit for which new messages are rejected or dropped, or quota.None.
func (v *VHost) admit(l quota.Load) quota.Shortage {
	if v.Store.KeepAll {
		return quota.None
	}
	return v.Account.Admit(l)
}

// admitOwn reports whether the vhost has room for a message that has no publisher to block. It
// counts one that does not fit.
func (v *VHost) admitOwn(m *command.Message) bool {
	fits := v.Account.Lacks(copies(m, 1)) == quota.None && v.Account.FullShare() == quota.None
	if !fits {
		v.Account.Rejected++
	}
	return fits
}

func (v *VHost) congested() bool { return v.Account.Congested() && !v.Store.KeepAll }

// mayForward reports whether a message may leave a queue for those of a plan, or has to wait. Its
// own copy makes room for one, unless that begins a chunk. With strict, only a message for empty
// queues may add to the index.
func (v *VHost) mayForward(from *queue.Queue, to *plan, m *command.Message, strict bool) bool {
	l := v.loadOf(to, m, 0)
	if l.Bytes = l.Amplified; l.Amplified == 0 && l.Index < quota.Chunk && !strict {
		l.Index = 0
	}
	if v.Store.KeepAll || v.Account.Lacks(l) == quota.None && (!strict || l.Index == 0) {
		return true
	}
	// Wait only if consumers of the destinations can make room.
	backlog := func(q *queue.Queue) bool {
		return q.Ready()+q.Unacked() > 0 || strict && (q.Delayed() > 0 || q.Parked() > 0 && q != from)
	}
	return !slices.ContainsFunc(to.queues, backlog) && v.Account.MayOverdraw(l, from.Held())
}

// Largest returns the queue whose messages weigh most; nil if all are empty.
func (v *VHost) Largest(weigh func(quota.Load) int64) (largest *queue.Queue) {
	var top int64
	for q := range v.queuesFrom("") {
		if w := weigh(q.Held()); w > top {
			largest, top = q, w
		}
	}
	return largest
}

// Recount computes the counts of the account from the state, without sessions and parameters. It is
// for tests.
func (v *VHost) Recount() (n quota.Counts, err error) {
	for _, q := range v.allQueues() {
		if !q.Recount(&n) {
			return n, fmt.Errorf("queue %q counts its messages wrongly", q.Spec.Name)
		}
	}
	for _, name := range sorted.Keys(v.caches) {
		v.caches[name].Recount(&n)
	}
	for _, p := range slices.Concat(v.policies.user.Ranked(), v.policies.operator.Ranked()) {
		n.Entities += p.Memory()
	}
	if have, want := v.Topology.Memory(), v.Topology.CountMemory(); have != want {
		return n, fmt.Errorf("exchanges and bindings count %d bytes and hold %d", have, want)
	}
	return n, nil
}
