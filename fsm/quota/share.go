package quota

import "fmt"

// A Capacity is what all vhosts together may hold on the smallest node, in counted bytes. A resource
// with the capacity 0 is not divided.
type Capacity struct {
	Disk    int64 // for messages
	Memory  int64 // for topologies and indexes
	Backlog int64 // for the messages of each vhost; see command.Capacity
}

const (
	// ShareFactor is how many times as much as remains free a vhost may use. So one vhost gets 8/9 of a
	// resource, and the largest vhost is the first to reach its share.
	ShareFactor = 8
	// reservePart is the divisor of a capacity that gives its reserve, of which each vhost owns an
	// equal part. Without it, a few vhosts that fill their shares one after another would leave nothing.
	reservePart = 16
)

// share returns how much of a capacity a vhost may use for one purpose. others is what the other
// vhosts use, and besides what the vhost uses for other purposes. A sole vhost has no neighbor to
// protect, so only alarms stop it.
func (p *Pool) share(capacity, others, besides int64) int64 {
	if capacity == 0 || p.VHosts < 2 {
		return Unlimited
	}
	reserve := capacity / reservePart
	return max((capacity-reserve-others)/(ShareFactor+1)*ShareFactor-besides, reserve/p.VHosts, 1)
}

func (a *Account) messagesShare() Gauge {
	return Gauge{a.Messages, a.pool.share(a.pool.Disk, a.pool.Messages-a.Messages, 0), true}
}

// memoryShare returns the share for the part of the vhost's memory that now uses so many bytes.
// Each part has its own reserve, so a vhost with a full topology can publish after it is drained.
func (a *Account) memoryShare(used int64) Gauge {
	own := a.memory()
	return Gauge{used, a.pool.share(a.pool.Memory, a.pool.Resident-own, own-used), true}
}

// excessPart is the divisor of the capacity for memory that bounds the Excess of one vhost.
const excessPart = 4

// MayExceedCredit reports whether another consumer may get a large message beyond its credit. Like
// a share, this does not limit a sole vhost.
func (a *Account) MayExceedCredit() bool {
	return a.pool.Memory == 0 || a.pool.VHosts < 2 || a.Excess <= a.pool.Memory/excessPart
}

// lower returns the gauge with the lower limit.
func (g Gauge) lower(other Gauge) Gauge {
	if other.Limit < g.Limit {
		return other
	}
	return g
}

// nearlyFits allows a tenth more than a share, for publishes that are on their way when nodes block
// the vhost.
func (g Gauge) nearlyFits(bytes int64) bool { return g.fits(bytes - g.Limit/10) }

// inReserve reports whether the other vhosts have used half of the reserve of a capacity.
func inReserve(capacity, others int64) bool { return others > capacity-capacity/reservePart/2 }

// exceedsShare returns the share that a load would exceed, or None. Nodes block publishers without
// loss, so a single copy passes until what was on its way for many vhosts threatens the reserve.
// During a disk alarm, only the ceiling applies.
func (a *Account) exceedsShare(l Load) Shortage {
	p, fanout := a.pool, l.Amplified > 0
	switch {
	case l.Bytes > 0 && (fanout || inReserve(p.Disk, p.Messages-a.Messages)) && p.Messages < p.Ceiling && !a.messagesShare().nearlyFits(l.Bytes):
		return OfDiskShare
	case l.Index > 0 && (fanout || inReserve(p.Memory, p.Resident-a.memory())) && !a.memoryShare(a.Index).nearlyFits(l.Index):
		return OfMemoryShare
	}
	return None
}

// FullShare returns the share that the vhost's messages have used up, or None. Nodes then block all
// its publishers.
func (a *Account) FullShare() Shortage {
	switch {
	case !a.messagesShare().fits(1):
		return OfDiskShare
	case !a.memoryShare(a.Index).fits(1), a.pool.Backlog > 0 && a.Messages > a.pool.Backlog:
		return OfMemoryShare
	}
	return None
}

// describeShare begins with RabbitMQ's reason for the alarm that the share prevents.
func (a *Account) describeShare(resource, setting string) string {
	return fmt.Sprintf("low on %s: vhost '%s' has reached its share of the smallest node (setting %s)", resource, a.vhost, setting)
}
