package node

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"warren/fsm"
	"warren/node/alarm"
	"warren/node/calls"
	"warren/node/msgstore"
)

// snapshotCheck is how often the node checks whether a snapshot is due. At 100 MB a second, this
// many bytes of new messages exceed the planned memory.
const snapshotCheck = 100 * time.Millisecond

// snapshots takes a snapshot whenever one is due.
func (n *Node) snapshots(ctx context.Context) {
	tick := n.pulse.Every(snapshotCheck)
	defer tick.Stop()
	last := time.Now()
	var looked time.Time
	seen := int64(-1) // BytesApplied then
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		if now := n.replica.BytesApplied(); now == seen && time.Since(looked) < memoryPause {
			continue // an idle node looks less often
		} else {
			seen, looked = now, time.Now()
		}
		if !n.snapshotDue(time.Since(last)) {
			continue
		}
		start, bytes := time.Now(), n.replica.BytesSinceSnapshot()
		last = start
		if err := n.snapshot(); err != nil {
			n.log.Error("snapshot", "err", err)
			select {
			case <-ctx.Done():
				return
			case <-time.After(snapshotRetry):
			}
			continue
		}
		total, live := n.disk.Usage()
		n.log.Info("snapshot taken", "took", time.Since(start), "log_bytes", bytes,
			"message_memory", n.replica.MessageMemory(), "message_disk", total, "message_disk_live", live)
	}
}

const (
	// snapshotRetry is how long the node waits after a snapshot that failed.
	snapshotRetry = 5 * time.Second
	// snapshotPause is the shortest interval between snapshots that only free disk space. While a
	// snapshot is being sent to another node, its files remain.
	snapshotPause = 5 * time.Second
	// memoryPause is the shortest interval between snapshots that only free memory. Few bytes of log
	// can load many messages, for example by moving or dead-lettering them.
	memoryPause = time.Second
)

// snapshotDue reports whether a snapshot is worthwhile to shorten the log, evict messages from
// memory, or free disk space. since is the time since the last one began.
func (n *Node) snapshotDue(since time.Duration) bool {
	applied := n.replica.BytesSinceSnapshot()
	if applied >= n.cfg.SnapshotBytes {
		return true
	}
	if applied >= n.cfg.SnapshotBytes/4 && n.replica.MessageMemory() > n.messageCache() {
		return true
	}
	if applied > 0 && since >= memoryPause && n.congested() {
		return true
	}
	pause := snapshotPause
	if n.monitor.State().Raised&alarm.Disk != 0 {
		pause = memoryPause // publishers wait for it
	}
	return applied > 0 && since >= pause && n.disk.Wasteful()
}

// skipTrial returns the replica's SkipTrial. A second copy of the state that gets the process killed
// would do so at every snapshot and on every node, which is worse than a snapshot that was not tried.
func (n *Node) skipTrial() func(size int64, received bool) bool {
	const warnEvery = 10 * time.Minute
	var warned atomic.Pointer[time.Time]
	return func(size int64, received bool) bool {
		used, err := alarm.MemoryUsed()
		m := trialMemory{used: used, messages: n.replica.MessageMemory(), available: alarm.Available(os.DirFS("/"))}
		m.watermark = memoryLimit(n.tuned.Load().MemoryWatermark)
		n.replica.View(func(machine *fsm.Machine) { m.counted = machine.CountedMemory() })
		if err != nil || m.available == 0 || m.fits(size, received) {
			return false
		}
		if last := warned.Load(); last == nil || time.Since(*last) >= warnEvery {
			warned.Store(new(time.Now()))
			n.log.Warn("not enough memory for a trial load of the snapshot; writing it unverified: give the node more memory",
				"used", used, "available", m.available)
		}
		return true
	}
}

// trialMemory is the memory of a node before a trial load, in bytes. watermark is 0 without one,
// and counted is fsm.Machine.CountedMemory.
type trialMemory struct{ used, messages, counted, watermark, available int64 }

// fits reports whether memory holds both the state and a loaded snapshot. Loading a large local
// snapshot must also not raise the memory alarm.
func (m trialMemory) fits(size int64, received bool) bool {
	const (
		maxExpansion = 256      // of a snapshot when it is loaded
		small        = 32 << 20 // bytes that a trial may take above the watermark
	)
	state := maxExpansion * size
	if !received {
		state = min(state, m.used-m.messages)
	}
	need, ceiling := size+max(state, m.counted), m.available/10*9 // compiled patterns expand further
	if !received && need > small && m.watermark > 0 {
		ceiling = min(ceiling, m.watermark)
	}
	return m.used+need < ceiling
}

// giveBackMemory returns unused memory to the system when the node is idle after a load.
func (n *Node) giveBackMemory(ctx context.Context) {
	const every, busy = 5 * time.Second, 1 << 20 // bytes of log in that time
	const worth = 24 << 20                       // bytes more than remained the last time
	tick := time.NewTicker(every)
	defer tick.Stop()
	var last, kept int64
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		now := n.replica.BytesApplied()
		idle := now-last < busy
		last = now
		used, err := alarm.MemoryUsed()
		if !idle || err != nil || used < kept+worth {
			kept = min(kept, used)
			continue
		}
		debug.FreeOSMemory()
		if used, err = alarm.MemoryUsed(); err == nil {
			kept = used
		}
	}
}

// shortenTime bounds how long shorten waits for the other node.
const shortenTime = 10 * time.Second

// shorten omits messages of streams from a snapshot for another node if the node has them. A node
// that does not answer gets all of them.
func (n *Node) shorten(ctx context.Context, to string, snapshot io.Reader) (size int64, err error) {
	s, ok := snapshot.(*msgstore.Snapshot)
	if !ok {
		return 0, fmt.Errorf("shorten a snapshot of type %T", snapshot)
	}
	ctx, cancel := context.WithTimeout(ctx, shortenTime)
	defer cancel()
	has, err := callRuns.Ask(ctx, n.cluster, to, calls.None{})
	if err != nil {
		n.log.Warn("cannot ask a node which stream messages it has; its snapshot includes all of them", "peer", n.cluster.NameOf(to), "err", err)
	}
	if size, err = s.Omit(has); err == nil {
		n.log.Info("sending a snapshot", "peer", n.cluster.NameOf(to), "bytes", size)
	}
	return size, err
}
