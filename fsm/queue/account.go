package queue

import (
	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/fsm/quota"
	"warren/protocol/wire"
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
	a.AddMessages(0, int64(q.marks)*quota.Arrival)
}

// memory returns the counted memory of the queue itself. Hidden and deleted queues have none.
func (q *Queue) memory() int64 {
	if q.deleted || q.Hidden() {
		return 0
	}
	if q.stream != nil {
		return QueueMemory(&q.Spec) + q.stream.offsets.memory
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

// The bytes of a value in each kind of column.
const (
	sizeBytes       = 4
	timeBytes       = 8
	triesBytes      = 8
	deliveryBytes   = 24
	rememberedBytes = 24
)

// partsMemory returns the counted memory of the parts of so many messages and bytes. A node chooses
// the size of its records, so this assumes small ones.
func partsMemory(messages int, bytes int64) int64 {
	return min(bytes/quota.BytesPerIndexByte, int64(messages)*quota.Part)
}

// indexOf returns the memory that a chunk keeps while its messages are on disk.
func (q *Queue) indexOf(c *page) int64 {
	if c.live == 0 {
		return 0
	}
	bytes := quota.Chunk + partsMemory(c.live, c.weight.bytes) +
		c.sizes.low.memory(sizeBytes) + c.sizes.high.memory(sizeBytes) +
		c.deadlines.memory(timeBytes) + c.waits.memory(timeBytes) + c.tries.memory(triesBytes)
	switch q.indexKind {
	case indexTimes:
		bytes += quota.Chunk + c.present.leaves()*leafSize*timeBytes + int64(c.live)*quota.Entry
	case indexTopics:
		bytes += int64(c.live)*quota.Entry + c.heads // the topic is in the key or the properties
	}
	return bytes
}

// count counts a message that has entered a chunk, or has left it if sign is -1.
func (q *Queue) count(c *page, s size, sign int64) {
	bytes := sign * (int64(s.body) + int64(s.head) + quota.Copy)
	c.heads += sign * int64(s.head)
	c.weight.bytes += bytes
	index := q.indexOf(c) - c.weight.index
	c.weight.index += index
	q.hold(weight{bytes, index}, 1)
}

// reweigh counts a change of the columns of a chunk.
func (q *Queue) reweigh(c *page) { q.count(c, size{}, 0) }

func (q *Queue) hold(w weight, sign int64) {
	q.held.bytes += sign * w.bytes
	q.held.index += sign * w.index
	q.account.AddMessages(sign*w.bytes, sign*w.index)
}

func (q *Queue) countUnacked(n int) {
	q.unacked += n
	q.account.Unacked += int64(n)
}

// weighChunk computes the weight and the heads of a chunk from its messages.
func (q *Queue) weighChunk(c *page) (w weight, heads int64) {
	d := *c
	d.weight.bytes, d.heads = 0, 0
	c.each(func(slot int) {
		s := c.sizes.at(slot)
		d.weight.bytes += int64(s.body) + int64(s.head) + quota.Copy
		d.heads += int64(s.head)
	})
	return weight{d.weight.bytes, q.indexOf(&d)}, d.heads
}

// weight returns the weight of a run of a stream.
func (b *run) weight() weight {
	if b.count == 0 {
		return weight{}
	}
	return weight{int64(b.size) + int64(b.count)*(quota.Copy-recordFraming), quota.Run}
}

// What a message adds at most if it begins a column, or the chunk of its deduplication value.
const (
	newSizes = tableBytes + leafSize*sizeBytes
	newTimes = tableBytes + leafSize*timeBytes
	newValue = quota.Chunk + leafSize*rememberedBytes + quota.CacheValue
)

// MaxIndexGrowth bounds IndexGrowth.
const MaxIndexGrowth = quota.Chunk + quota.Part + 2*newSizes + 2*newTimes + newValue

// expiring reports whether a message gets a deadline in the queue.
func (q *Queue) expiring(properties []byte) bool {
	return q.settings.TTL >= 0 || wire.Present(properties)&wire.FlagExpiration != 0
}

// dedupsMessages reports whether each message may have a deduplication value in the index.
func (q *Queue) dedupsMessages() bool { return q.dedup != nil && q.dedup.ofMessages }

// IndexGrowth returns about the memory that Push would add to the index.
func (q *Queue) IndexGrowth(m *command.Message) (bytes int64) {
	if q.stream != nil {
		return quota.Run
	}
	n := q.lanes[q.laneOf(m)].next
	c, slot := &page{}, int(n%chunkSize)
	if q.messages.inUse(n) {
		c = q.messages.chunks[q.messages.find(n)]
		low, high := c.sizes.split(sizeOf(m))
		bytes = int64(min(low, 1))*c.sizes.low.growth(slot, sizeBytes) + int64(min(high, 1))*c.sizes.high.growth(slot, sizeBytes)
	} else {
		bytes = quota.Chunk
	}
	bytes += partsMemory(1, int64(m.Size())+quota.Copy)
	if q.expiring(m.Properties) {
		bytes += c.deadlines.growth(slot, timeBytes)
	}
	if q.mayPostpone(m.Properties) {
		bytes += c.waits.growth(slot, timeBytes)
	}
	if q.dedupsMessages() {
		if bytes += quota.CacheValue; !q.dedup.values.inUse(n) {
			bytes += newValue - quota.CacheValue
		}
	}
	return bytes
}

// IndexShare returns about what one of many messages adds to the index, on average. The first one
// may also begin a chunk and its columns: see IndexStart.
func (q *Queue) IndexShare(m *command.Message) int64 {
	bytes := 2 + sizeBytes + partsMemory(1, int64(m.Size())+quota.Copy)
	if q.expiring(m.Properties) {
		bytes += timeBytes
	}
	if q.mayPostpone(m.Properties) {
		bytes += timeBytes
	}
	if q.dedupsMessages() {
		bytes += quota.CacheValue
	}
	return bytes
}

// IndexStart returns about what several messages add to the index at most, besides their IndexShare.
func (q *Queue) IndexStart() int64 {
	if q.dedupsMessages() {
		return quota.Chunk + newSizes + newTimes + newValue
	}
	return quota.Chunk + newSizes + newTimes
}

// FirstOfPlan reports whether a plan has had no earlier message for the queue with the same
// priority. plan is a number that is never used again.
func (q *Queue) FirstOfPlan(plan uint64, properties []byte) bool {
	l := &q.lanes[q.laneOf(&command.Message{Properties: properties})]
	first := l.planned != plan
	l.planned = plan
	return first
}

// ChunkCost returns the cost of the first message that a command appends. It begins a chunk, or
// copies one that a snapshot shares. Only some nodes make that copy, but all must charge the same.
// If several messages may follow, their sizes may begin a column.
func (q *Queue) ChunkCost(properties []byte, several bool) meter.Cost {
	cost := meter.Chunk
	if several {
		cost += newSizes
	}
	if q.expiring(properties) {
		cost += newTimes
	}
	if q.dedup != nil {
		cost += 2 * meter.Chunk
	}
	return cost
}

// weigh returns the memory of the channel's deliveries. It counts in the account of the oldest one.
func (ch *Channel) weigh() (*quota.Account, int64) {
	s := &ch.deliveries
	if s.count == 0 {
		return nil, 0
	}
	c := s.chunks[0]
	return c.at(c.present.next(0)).queue.account, s.memory(deliveryBytes) + int64(s.count)*quota.Delivery
}

// reweigh counts a change of the channel's deliveries.
func (ch *Channel) reweigh() {
	if ch.indexAccount != nil {
		ch.indexAccount.AddMessages(0, -ch.index)
	}
	if ch.indexAccount, ch.index = ch.weigh(); ch.indexAccount != nil {
		ch.indexAccount.AddMessages(0, ch.index)
	}
}

// Recount returns the memory of the channel's deliveries and where it counts, for tests.
func (ch *Channel) Recount() (a *quota.Account, bytes int64) {
	a, _ = ch.weigh()
	for _, c := range ch.deliveries.chunks {
		bytes += int64(min(c.live, 1))*quota.Chunk + c.present.leaves()*leafSize*deliveryBytes + int64(c.live)*quota.Delivery
	}
	return a, bytes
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

// memory returns the counted memory of the values. Those of messages leave in any order, and may
// keep a chunk each.
func (d *Dedup) memory() int64 {
	if d.ofMessages {
		return int64(d.Len())*(quota.CacheValue-rememberedBytes) + d.values.memory(rememberedBytes)
	}
	return int64(d.Len()) * quota.CacheValue
}

// reweigh counts a change of the values.
func (d *Dedup) reweigh() { d.count(d.memory() - d.counted) }

func (d *Dedup) count(bytes int64) {
	if d.counted += bytes; d.ofMessages {
		d.account.AddMessages(0, bytes)
	} else {
		d.account.AddEntities(bytes)
	}
}

// Drop releases the cache from its account. It must not be used afterwards.
func (d *Dedup) Drop() {
	d.count(-d.counted)
	d.account.AddEntities(-quota.Cache)
}

// Recount adds the cache to counts, for tests.
func (d *Dedup) Recount(n *quota.Counts) {
	n.Entities += quota.Cache
	if d.ofMessages {
		n.Index += d.memory()
	} else {
		n.Entities += d.memory()
	}
}

// Recount adds the queue to counts, with all that it holds, for tests. It returns false if Held is
// wrong.
func (q *Queue) Recount(n *quota.Counts) bool {
	var sum weight
	add := func(w weight) { sum = weight{sum.bytes + w.bytes, sum.index + w.index} }
	for _, c := range q.messages.chunks {
		w, _ := q.weighChunk(c)
		add(w)
	}
	if q.stream != nil {
		for _, b := range q.stream.runs {
			add(b.weight())
		}
	}
	n.Entities += q.memory()
	n.Unacked += int64(q.unacked)
	for _, c := range q.consumers {
		if !c.gone {
			n.Excess += c.excess()
		}
	}
	n.Messages += sum.bytes
	n.Index += sum.index + int64(q.marks)*quota.Arrival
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
