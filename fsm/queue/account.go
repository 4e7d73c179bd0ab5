package queue

import (
	"warren/fsm/command"
	"warren/fsm/quota"
)

// Queues, consumers and deduplication caches count themselves in the account of their vhost.

// QueueMemory returns the counted memory of an empty queue.
func QueueMemory(spec *command.QueueDeclare) int64 {
	return quota.Queue + quota.Lane*int64(spec.MaxPriority()) + quota.Strings(spec.VHost, spec.Name) + quota.Table(spec.Args)
}

// CountIn has a new queue count itself, its messages and its consumers in an account.
func (q *Queue) CountIn(a *quota.Account) {
	q.account = a
	a.AddEntities(q.memory())
}

// memory returns the counted memory of the queue itself. Hidden and deleted queues have none.
func (q *Queue) memory() int64 {
	if q.deleted || q.Hidden() {
		return 0
	}
	return QueueMemory(&q.Spec)
}

// Hidden reports whether the queue holds delayed or retained messages, or a history.
func (q *Queue) Hidden() bool { return len(q.Spec.Name) > 0 && q.Spec.Name[0] == '\n' }

// Held returns what all messages of the queue add to its account.
func (q *Queue) Held() quota.Load { return quota.Load{Bytes: q.held.bytes, Index: q.held.index} }

// A weight is what messages add to quota.Counts.Messages and Index.
type weight struct{ bytes, index int64 }

// An indexKind says what a queue keeps in memory for each message, besides its chunks.
type indexKind uint8

const (
	indexNothing indexKind = iota
	indexTimes             // of delayed messages, in chunks of their own
	indexTopics            // of retained messages
)

func indexKindOf(name string) indexKind {
	switch name {
	case DelayedName:
		return indexTimes
	case RetainedName:
		return indexTopics
	}
	return indexNothing
}

// weigh returns the weight of a message of a size, of which body bytes are its body. alone says that
// its chunk has no other message.
func (k indexKind) weigh(size, body int, alone bool) weight {
	w := weight{bytes: int64(size) + quota.Copy}
	if alone {
		w.index = quota.Chunk
	}
	switch k {
	case indexTimes:
		w.index = 2*w.index + quota.Entry
	case indexTopics:
		w.index += quota.Entry + int64(size-body) // the topic is in the key or the properties
	}
	return w
}

// weighSlot returns the weight of a message that may be away.
func (q *Queue) weighSlot(c *page, slot int, alone bool) weight {
	return q.indexKind.weigh(wholeSize(c, slot), bodySize(c, slot), alone)
}

// count adds a weight to a chunk, or subtracts it if sign is -1.
func (q *Queue) count(c *page, w weight, sign int64) {
	c.weight.bytes += sign * w.bytes
	c.weight.index += sign * w.index
	q.hold(w, sign)
}

func (q *Queue) hold(w weight, sign int64) {
	q.held.bytes += sign * w.bytes
	q.held.index += sign * w.index
	q.account.AddMessages(sign*w.bytes, sign*w.index)
}

func (q *Queue) countUnacked(n int) {
	q.unacked += n
	q.account.Unacked += int64(n)
}

// weighChunk computes the weight of all messages of a chunk.
func (q *Queue) weighChunk(c *page) (sum weight) {
	c.each(func(slot int) {
		w := q.weighSlot(c, slot, sum.bytes == 0)
		sum.bytes += w.bytes
		sum.index += w.index
	})
	return sum
}

// weight returns the weight of a run of a stream.
func (b *run) weight() weight {
	if b.count == 0 {
		return weight{}
	}
	return weight{int64(b.size) + int64(b.count)*(quota.Copy-recordFraming), quota.Run}
}

// MaxIndexGrowth bounds IndexGrowth.
const MaxIndexGrowth = quota.Chunk + quota.CacheValue

// IndexGrowth returns about the memory that Push would add to the index.
func (q *Queue) IndexGrowth(m *command.Message) (bytes int64) {
	if q.stream != nil {
		return quota.Run
	}
	if q.dedup != nil && !q.window {
		bytes = quota.CacheValue
	}
	if !q.messages.inUse(q.lanes[q.laneOf(m)].next) {
		bytes += quota.Chunk
	}
	return bytes
}

// BeginsChunk reports whether a message needs a new chunk or run, unless the last call had the same
// plan and priority. plan is a number that is never used again.
func (q *Queue) BeginsChunk(plan uint64, m *command.Message) bool {
	lane := q.laneOf(m)
	mark := plan<<8 | uint64(lane)
	if q.planned == mark {
		return false
	}
	q.planned = mark
	return q.stream != nil || !q.messages.inUse(q.lanes[lane].next)
}

// ConsumerMemory returns the counted memory of a consumer.
func ConsumerMemory(spec *command.Consume) int64 {
	return quota.Consumer + quota.Strings(spec.VHost, spec.Queue, spec.Tag) + quota.Table(spec.Args)
}

// count counts a consumer that has joined its channel, or releases one that has left if sign is -1.
// A channel counts in the account of its oldest consumer.
func (c *Consumer) count(sign int64) {
	c.Queue.account.AddClients(sign * ConsumerMemory(&c.Spec))
	ch := c.Channel
	if ch.account != nil {
		ch.account.AddClients(-quota.Channel)
		ch.account = nil
	}
	if len(ch.consumers) > 0 {
		ch.account = ch.consumers[0].Queue.account
		ch.account.AddClients(quota.Channel)
	}
}

// CountIn has a new cache count its values in an account, as part of the topology.
func (d *Dedup) CountIn(a *quota.Account) {
	d.account = a
	a.AddEntities(quota.Cache)
}

// count counts values, or releases them if n is negative.
func (d *Dedup) count(n int) {
	if d.ofMessages {
		d.account.AddMessages(0, int64(n)*quota.CacheValue)
	} else {
		d.account.AddEntities(int64(n) * quota.CacheValue)
	}
}

// Drop releases the cache from its account. It must not be used afterwards.
func (d *Dedup) Drop() {
	d.count(-d.values.count)
	d.account.AddEntities(-quota.Cache)
}

// Recount adds the cache to counts, for tests.
func (d *Dedup) Recount(n *quota.Counts) {
	n.Entities += quota.Cache
	if d.ofMessages {
		n.Index += int64(d.Len()) * quota.CacheValue
	} else {
		n.Entities += int64(d.Len()) * quota.CacheValue
	}
}

// Recount adds the queue to counts, with all that it holds, for tests. It returns false if Held is
// wrong.
func (q *Queue) Recount(n *quota.Counts) bool {
	var sum weight
	add := func(w weight) { sum = weight{sum.bytes + w.bytes, sum.index + w.index} }
	for _, c := range q.messages.chunks {
		add(q.weighChunk(c))
	}
	if q.stream != nil {
		for _, b := range q.stream.runs {
			add(b.weight())
		}
	}
	n.Entities += q.memory()
	n.Unacked += int64(q.unacked)
	n.Messages += sum.bytes
	n.Index += sum.index
	if q.dedup != nil {
		q.dedup.Recount(n)
	}
	for _, c := range q.consumers {
		n.Clients += ConsumerMemory(&c.Spec)
		if c.Channel.consumers[0] == c {
			n.Clients += quota.Channel
		}
	}
	return sum == q.held
}
