package quota

import (
	"fmt"

	"warren/fsm/command"
	"warren/fsm/limit"
)

// A Load is what new copies of messages add to an account.
type Load struct {
	Bytes, Index int64
	// Amplified is the part of Bytes that no log entry has carried: all copies but the first.
	Amplified int64
}

// Add adds another load.
func (l *Load) Add(other Load) {
	l.Bytes += other.Bytes
	l.Index += other.Index
	l.Amplified += other.Amplified
}

// A Shortage names the limit that a load would exceed.
type Shortage uint8

// The shortages.
const (
	None Shortage = iota
	OfDisk
	OfMessageBytes
	OfIndex
	OfDiskShare
	OfMemoryShare
)

// Ordinary publishers fill a disk slowly, and the alarm blocks them without loss. So the ceiling
// does not apply to a single copy, and a small load may pass it, which gives the alarm time.
const (
	smallLoad = 1 << 20
	// Overdraft is how far small loads may pass the ceiling, in bytes.
	Overdraft = 16 << 20
)

func (p *Pool) fits(l Load) bool {
	over := p.Messages + l.Bytes - p.Ceiling
	return l.Amplified == 0 || over <= 0 || l.Amplified <= smallLoad && over <= Overdraft
}

// Lacks returns the limit that a load would exceed, or None.
func (a *Account) Lacks(l Load) Shortage {
	switch {
	case !a.pool.fits(l):
		return OfDisk
	case l.Bytes > 0 && !a.messages().fits(l.Bytes):
		return OfMessageBytes
	case l.Index > 0 && !a.index().fits(l.Index):
		return OfIndex
	}
	return a.exceedsShare(l)
}

// HasIndexRoom reports whether the index may grow by so many bytes.
func (a *Account) HasIndexRoom(bytes int64) bool {
	return a.index().fits(bytes) && a.memoryShare(a.Index).fits(bytes)
}

// Admit is Lacks for messages that are rejected or dropped if they do not fit. It counts that.
func (a *Account) Admit(l Load) Shortage {
	if a.wanted > 0 && a.messages().fits(a.wanted) {
		a.wanted = 0
	}
	s := a.Lacks(l)
	if s != None {
		a.Rejected++
	}
	if s == OfMessageBytes && l.Bytes <= a.MaxMessages {
		a.wanted = l.Bytes
	}
	return s
}

// MayOverdraw reports whether waiting messages may pass the limits by a load. Otherwise a vhost that
// holds nothing else could never be drained. own is what their queue holds.
func (a *Account) MayOverdraw(l, own Load) bool {
	bytes, index := a.messages(), a.index()
	return a.pool.fits(l) && (l.Bytes <= smallLoad || a.exceedsShare(Load{l.Bytes - own.Bytes, l.Index - own.Index, l.Amplified}) == None) &&
		(l.Bytes == 0 || l.Bytes <= bytes.Limit && (bytes.Used-own.Bytes+l.Bytes)/2 <= bytes.Limit) &&
		(index.Used-own.Index+l.Index)/2 <= index.Limit
}

// largeBacklog is the size from which the messages of a vhost can fill a node's memory, in bytes.
const largeBacklog = 32 << 20

// Congested reports whether dead letters and delayed messages must wait for a node. They come from
// its disk into its memory, and no alarm slows them down.
func (a *Account) Congested() bool { return a.pool.Congested && a.Messages > largeBacklog }

// minUnacked is the number of deliveries that need no room in the index.
const minUnacked = 1000

// MayHoldMore reports whether clients may hold more unacknowledged messages. Their deliveries may
// exceed the limit of the index by a quarter, so that consumers can drain a full vhost.
func (a *Account) MayHoldMore() bool {
	return a.Unacked < a.defaults[limit.Unacked] &&
		(a.Unacked < minUnacked || a.Index-a.Index/5 < a.index().lower(a.memoryShare(a.Index)).Limit)
}

// minOverflowPart is the divisor of the capacity for memory that gives the index up to which a vhost
// never overflows, however small its share.
const minOverflowPart = 1 << 10

// Overflows reports whether the index exceeds its limit by half. Requeueing and dead-lettering grow
// it without a publish to refuse, so they must then record nothing new.
func (a *Account) Overflows() bool { return a.indexExceeds(a.Index - a.Index/3) }

// Overdrawn reports whether the index is twice its limit. Until then, an operator can move the
// messages that an overflow has parked.
func (a *Account) Overdrawn() bool { return a.indexExceeds(a.Index / 2) }

// indexExceeds reports whether a part of the index alone exceeds the limit or the share.
func (a *Account) indexExceeds(part int64) bool {
	return a.Index > a.pool.Memory/minOverflowPart && part > a.index().lower(a.memoryShare(a.Index)).Limit
}

// nearlyFull leaves a tenth for publishes that are on their way.
func (g Gauge) nearlyFull() bool { return g.Used >= g.Limit-g.Limit/10 }

// NearlyFull returns the limit on messages that the vhost has nearly reached, or None. It is for
// nodes, and must not decide anything in the machine.
func (a *Account) NearlyFull() Shortage {
	switch g := a.messages(); {
	case g.nearlyFull(), a.wanted > 0 && a.wanted <= g.Limit && !g.fits(a.wanted):
		return OfMessageBytes
	case a.index().nearlyFull():
		return OfIndex
	}
	return None
}

// Tight reports whether nodes should check the use of the vhost or their disk now.
func (a *Account) Tight() bool {
	return a.NearlyFull() != None || a.pool.Messages > a.pool.Ceiling ||
		a.messagesShare().nearlyFull() || a.memoryShare(a.Index).nearlyFull()
}

// crowdFactor is how many times its own size a backlog of QoS 0 must leave free.
const crowdFactor = 16

// Crowds reports whether a backlog of QoS 0 must stop growing, because the vhost is short of room.
// The bound shrinks with the room, so no number of backlogs reaches nearlyFull, and the largest ones
// stop first.
func (a *Account) Crowds(backlog Load) bool {
	disk := Gauge{Used: a.pool.Messages, Limit: a.pool.Ceiling}
	return a.messages().crowded(backlog.Bytes) || a.messagesShare().crowded(backlog.Bytes) || disk.crowded(backlog.Bytes) ||
		a.index().crowded(backlog.Index) || a.memoryShare(a.Index).crowded(backlog.Index)
}

func (g Gauge) crowded(backlog int64) bool {
	return g.Used >= g.Limit-g.Limit/4 && backlog*crowdFactor >= g.Limit-g.Limit/8-g.Used
}

// Describe names the limit of a shortage and its setting.
func (a *Account) Describe(s Shortage) string {
	switch s {
	case OfMessageBytes:
		return fmt.Sprintf("vhost '%s' is limited to %d bytes of messages (vhost limit %s)",
			a.vhost, a.MaxMessages, command.MaxMessageBytes)
	case OfIndex:
		return fmt.Sprintf("vhost '%s' is limited to %d MiB of memory for the index of its messages (global parameter %s)",
			a.vhost, a.defaults[limit.IndexMemory], limit.All[limit.IndexMemory].Name)
	case OfDiskShare:
		return a.describeShare("disk", "disk-free-limit")
	case OfMemoryShare:
		return a.describeShare("memory", "memory-high-watermark")
	case OfDisk:
		return "a node has no room for a copy of the message in each queue (setting disk-free-limit or memory-high-watermark)"
	}
	return ""
}
