package node

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"sync/atomic"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/quota"
	"warren/node/alarm"
)

const (
	// usageCheck is the interval between checks of what vhosts hold. While a vhost or the disk is
	// nearly full, log entries cause further checks, usagePause apart.
	usageCheck = time.Second
	usagePause = 20 * time.Millisecond
	// rejectionLog is the shortest interval between log lines about the rejections of one vhost.
	rejectionLog = 10 * time.Second
)

// usage is what the node knows of full vhosts.
type usage struct {
	wake        chan struct{}                       // capacity 1: check now
	full        atomic.Pointer[map[string]fullness] // by vhost; nil: no vhost is nearly full
	largest     atomic.Pointer[holders]             // while any node has an alarm
	messageRoom atomic.Int64                        // see session.Limits.MessageRoom; 0 before the first check
	congested   atomic.Bool                         // after the last entry

	// The rest belongs to watchUsage.
	rejections  map[string]rejections // by vhost
	proposed    waiter                // has the result of the last capacity, once that has come
	blockLogged time.Time             // when the last vhost with a full share was logged
	blamed      alarm.Set             // alarms whose holders were logged
	overrun     bool                  // memoryOverrun has held during the present alarm
}

// fullness is the result of fsm.Machine.Full.
type fullness struct {
	reason string
	all    bool
}

// holders are the largest users of resources, by the name of the resource.
type holders map[string]fsm.Holder

// rejections is the last log line about a vhost's rejected messages.
type rejections struct {
	count uint64
	at    time.Time
}

func (u *usage) checkNow() {
	select {
	case u.wake <- struct{}{}:
	default:
	}
}

// applied runs on the apply goroutine.
func (u *usage) applied(out *fsm.Output, congested bool) {
	if u.congested.Swap(congested) || congested || out.Tight || u.full.Load() != nil {
		u.checkNow()
	}
}

// fullReason implements session.Config.Full.
func (u *usage) fullReason(vhost string, confirmed bool) string {
	if full := u.full.Load(); full != nil {
		if f := (*full)[vhost]; f.all || !confirmed {
			return f.reason
		}
	}
	return ""
}

// holder returns the largest user of a resource that has an alarm. It does not wait for the machine.
func (u *usage) holder(resource string) fsm.Holder {
	if all := u.largest.Load(); all != nil {
		return (*all)[resource]
	}
	return fsm.Holder{}
}

// watchUsage blocks the publishers of full vhosts, and tells the machine how much the node can hold.
func (n *Node) watchUsage(ctx context.Context) {
	tick := n.pulse.Every(usageCheck)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			n.findLargest()
		case <-n.usage.wake:
			if n.usage.blamed != alarm.Set(n.lowOn.Load()) {
				n.findLargest()
			}
		}
		n.checkVHosts()
		n.proposeCapacity()
		select {
		case <-ctx.Done():
			return
		case <-time.After(usagePause):
		}
	}
}

// checkVHosts finds the vhosts that are nearly full, and logs rejected messages.
func (n *Node) checkVHosts() {
	u := &n.usage
	full, rejected := make(map[string]fullness), make(map[string]uint64)
	n.replica.View(func(m *fsm.Machine) {
		n.limits.SetVHostMemory(m.CountedMemory())
		for _, vhost := range m.VHosts() {
			if reason, all := m.Full(vhost); reason != "" {
				full[vhost] = fullness{reason, all}
			}
			if count := m.Usage(vhost).Rejected; count > 0 {
				rejected[vhost] = count
			}
		}
	})
	cache := n.messageCache()
	if u.messageRoom.Store(n.limits.MessageRoom()); n.messageCache() != cache {
		n.replica.SetMessageMemory(n.messageCache())
	}
	n.setFull(full)
	maps.DeleteFunc(u.rejections, func(vhost string, last rejections) bool { return rejected[vhost] < last.count })
	for vhost, count := range rejected {
		if last := u.rejections[vhost]; count > last.count && time.Since(last.at) >= rejectionLog {
			n.log.Warn("messages rejected: their copies exceed a limit of the vhost or the free disk space",
				"vhost", vhost, "messages", count-last.count, "limit", full[vhost].reason)
			u.rejections[vhost] = rejections{count, time.Now()}
		}
	}
}

// setFull replaces the vhosts that are nearly full, and wakes the sessions of vhosts that have room
// again.
func (n *Node) setFull(full map[string]fullness) {
	now := &full
	if len(full) == 0 {
		now = nil
	}
	var before map[string]fullness
	if old := n.usage.full.Swap(now); old != nil {
		before = *old
	}
	for vhost, f := range full {
		if f.all && !before[vhost].all && time.Since(n.usage.blockLogged) >= rejectionLog {
			n.usage.blockLogged = time.Now()
			n.log.Warn("publishers of one vhost blocked", "vhost", vhost, "reason", f.reason)
		}
	}
	freed := maps.Clone(before)
	maps.DeleteFunc(freed, func(vhost string, f fullness) bool { return full[vhost] == f })
	if len(freed) == 0 {
		return
	}
	for _, s := range n.sessions.All() {
		if vhost, _ := s.Place(); freed[vhost].reason != "" {
			s.Wake()
		}
	}
}

// findLargest finds the vhost and the queue that hold most of each resource with an alarm.
func (n *Node) findLargest() {
	u, low := &n.usage, alarm.Set(n.lowOn.Load())
	all := make(holders)
	for one, find := range map[alarm.Set]func(*fsm.Machine) fsm.Holder{
		alarm.Memory: (*fsm.Machine).LargestInMemory, alarm.Disk: (*fsm.Machine).LargestOnDisk,
	} {
		if low&one == 0 {
			continue
		}
		var h fsm.Holder
		n.replica.View(func(m *fsm.Machine) { h = find(m) })
		resource := one.Resources()[0]
		all[resource] = h
		if u.blamed&one == 0 && h.VHost != "" {
			n.log.Warn("alarm: this vhost and queue hold the most", "resource", resource, "vhost", h.VHost, "bytes", h.Bytes, "queue", h.Queue)
		}
	}
	u.blamed = low
	u.largest.Store(&all)
}

// proposeCapacity tells the machine how many counted bytes this node can hold, if that has changed
// by an eighth of the room, and whether the node is congested.
func (n *Node) proposeCapacity() {
	u := &n.usage
	if u.proposed != nil && len(u.proposed) == 0 {
		return
	}
	epoch := n.proposer.Epoch()
	var used, resident, vhosts int64
	var told command.Capacity
	n.replica.View(func(m *fsm.Machine) {
		used, told = m.Capacity(epoch)
		resident, vhosts = m.CountedMemory(), int64(len(m.VHosts()))
	})
	free, err := n.diskFree()
	if err != nil || epoch == 0 {
		return
	}
	state := n.monitor.State()
	room := roomBeforeAlarm(free, state.DiskLimit)
	if u.overrun = memoryOverrun(state) || u.overrun && state.Raised&alarm.Memory != 0; u.overrun {
		room = -quota.Overdraft // no more fanouts
	}
	cmd := &command.Capacity{
		Ceiling:   uint64(max(used+room, 1)),
		Disk:      uint64(diskCapacity(used + free - state.DiskLimit)),
		Memory:    uint64(n.limits.VHostCapacity(n.cfg.MessageMemory + n.cfg.SnapshotBytes/4)),
		Congested: n.congested(),
	}
	// The next snapshot ends this block. Counts overstate fanouts, so the process must be large too.
	if room := u.messageRoom.Load(); vhosts > 1 && n.outOfMessageRoom() && n.replica.Unsaved() > room/4 {
		if measured, err := alarm.MemoryUsed(); err == nil && measured > state.MemoryLimit/4*3 {
			cmd.Backlog = uint64(room / vhosts)
		}
	}
	if cmd.Congested == told.Congested && similar(cmd.Backlog, told.Backlog, 0) && similar(cmd.Ceiling, told.Ceiling, used) &&
		similar(cmd.Disk, told.Disk, used) && similar(cmd.Memory, told.Memory, resident) {
		return
	}
	u.proposed = make(waiter, 1)
	lane := n.proposer.Lane(broker{n}.originOf(cmd))
	lane.Propose(cmd, u.proposed, 0)
	lane.Send()
}

// similar reports whether a capacity differs from the old one by at most an eighth of its room.
func similar(now, old uint64, used int64) bool {
	return (now == 0) == (old == 0) && int64(max(now, old)-min(now, old)) <= max((int64(now)-used)/8, 1<<20)
}

// diskCapacity returns what vhosts may divide of the bytes that fit a disk before its alarm. The rest
// is for publishes that are on their way when a vhost is blocked, and for the log's growth during a
// snapshot. It returns 0 if even a node without messages would have the alarm.
func diskCapacity(bytes int64) int64 { return max(bytes-min(bytes/4, 128<<20), 0) }

// congested reports whether messages that no snapshot has exceed their share of the memory. A
// snapshot is then due.
func (n *Node) congested() bool {
	return n.replica.MessageMemory() > n.cfg.MessageMemory+n.cfg.SnapshotBytes || n.outOfMessageRoom()
}

func (n *Node) outOfMessageRoom() bool {
	room := n.usage.messageRoom.Load()
	return room > 0 && n.replica.MessageMemory() > room
}

// messageCache returns the memory for messages that are also on disk. It shrinks if memory is scarce,
// to leave room for new messages.
func (n *Node) messageCache() int64 {
	return min(n.cfg.MessageMemory, cmp.Or(n.usage.messageRoom.Load(), math.MaxInt64)/3)
}

// memoryOverrun reports whether memory has kept growing despite the alarm. The alarm blocks
// publishers, but a fanout multiplies what is already on its way. A watermark that an operator has
// lowered to block publishers is no danger.
func memoryOverrun(s alarm.State) bool {
	const harmless = 256 << 20
	return s.Raised&alarm.Memory != 0 && s.MemoryUsed > max(s.MemoryLimit+s.MemoryLimit/8, harmless)
}

// roomBeforeAlarm returns the bytes that a disk can still take. Close to a full disk it is
// negative, so that a new ceiling does not renew the overdraft of small messages.
func roomBeforeAlarm(free, limit int64) int64 {
	if free == 0 {
		return -quota.Overdraft
	}
	return min(max(free-limit, 0), free-min(limit, 2*quota.Overdraft))
}

// screen refuses new topology while any node is low on memory, because blocking publishers does not
// stop that from growing. What exists may be declared again, so that consumers can connect.
func (n *Node) screen(cmd command.Command) *command.Error {
	if alarm.Set(n.lowOn.Load())&alarm.Memory == 0 {
		return nil
	}
	creates := false
	switch c := cmd.(type) {
	case *command.VHostPut, *command.QueueDeclare, *command.ExchangeDeclare, *command.Bind:
		n.replica.View(func(m *fsm.Machine) { creates = m.Creates(c) })
	case *command.PolicyPut, *command.ParameterPut: // a small policy or shovel may be the remedy
		creates = len(c.Append(nil)) > smallCommand
	}
	if !creates {
		return nil
	}
	return &command.Error{Code: preconditionFailed, Limit: true, Text: fmt.Sprintf("the cluster is %s (setting memory-high-watermark) and "+
		"refuses new topology: consume messages or delete what is not needed, then try again", alarm.Memory.Reason())}
}
