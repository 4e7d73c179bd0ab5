package cluster

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"warren/cluster/vfs"
)

// A disk can slow down or stall without an error: a controller resets, a network volume is
// throttled, a file system is frozen. A leader with such a disk still sends heartbeats, so no other
// node would replace it, and all clients would wait for that disk. So the leader compares its
// latency with its followers', and hands over if one of them is much faster. A node stops if its
// disk does not recover (Timing.DiskFail), so that its clients go elsewhere.

const (
	methodDiskLatency = "cluster.disklatency" // nothing → peak latency in nanoseconds
	methodStandIn     = "cluster.standin"     // term → nothing; an error is a refusal
)

const (
	// slowLatency is the sustained latency from which on a disk is slow.
	slowLatency = 100 * time.Millisecond
	// fasterBy is the factor by which a successor's peak latency must be below the leader's sustained
	// latency. Disks that are alike never differ so much, so leadership does not circle.
	fasterBy = 4
	// handOverAgain is the min time between two attempts to hand over.
	handOverAgain = time.Second
	// slowWarning is how long a disk counts as slow after it last was.
	slowWarning = 10 * time.Second
	// stoodStill is how late a tick must be to mean that this process was stopped, and not the
	// disk.
	stoodStill = time.Second
)

// slowDisk is the last observation of a slow disk.
type slowDisk struct {
	at      time.Time
	latency time.Duration
}

// watchDisk samples the latency of the disk, until the node stops.
func (c *Cluster) watchDisk() {
	t, disk := c.cfg.Timing, c.cfg.DiskMonitor
	if t.DiskStall <= 0 {
		return
	}
	every := t.DiskStall / vfs.Samples
	tick := c.cfg.Pulse.Every(every)
	defer tick.Stop()
	last := time.Now()
	var tried time.Time
	warned := false
	for {
		select {
		case <-tick.C:
		case <-c.ctx.Done():
			return
		}
		now := time.Now()
		if now.Sub(last) > every+stoodStill {
			disk.Restart(now)
		}
		last = now
		op, age := disk.Oldest(now)
		stalled := age >= t.DiskStall
		if stalled && !warned {
			c.log.Warn("disk stalled", "operation", op.String(), "for", age)
		}
		warned = stalled
		if t.DiskFail > 0 && age >= t.DiskFail {
			c.Fail(fmt.Errorf("%v: the disk has not answered for %v: is it broken, full or unreachable?", op, age.Round(time.Millisecond)))
			return
		}
		latency := disk.Sample(now)
		if latency < slowLatency {
			continue
		}
		if before := c.slowDisk.Swap(&slowDisk{now, latency}); !before.current(now) {
			c.log.Warn("disk is slow", "latency", latency)
		}
		if term, leads := c.leadingTerm(); leads && now.Sub(tried) >= handOverAgain {
			tried = now
			c.wg.Go(func() { c.leaveSlowDisk(term, latency, stalled) }) // waiting here would look like a stopped process
		}
	}
}

func (s *slowDisk) current(now time.Time) bool { return s != nil && now.Sub(s.at) < slowWarning }

// diskWarnings returns a warning while the disk is slow.
func (c *Cluster) diskWarnings() []string {
	s := c.slowDisk.Load()
	if !s.current(time.Now()) {
		return nil
	}
	return []string{fmt.Sprintf("the disk of this node is slow: operations take %v or more; check the disk and its other users",
		s.latency.Round(time.Millisecond))}
}

// leaveSlowDisk hands leadership to a voter with a much faster disk, if there is one. Behind a
// stalled disk, this node's Raft may be unable to send a successor the end of the log. Then the
// faster voters elect one of them without it.
func (c *Cluster) leaveSlowDisk(term uint64, latency time.Duration, stalled bool) {
	faster := c.fasterVoters(latency / fasterBy)
	if len(faster) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c.ctx, handOverAgain)
	defer cancel()
	if !stalled {
		if err := c.handTo(ctx, faster...); err != nil {
			c.log.Debug("slow disk: no other node took over", "error", err)
		} else {
			c.log.Warn("handed over leadership because the disk is slow", "latency", latency)
		}
		return
	}
	var wg sync.WaitGroup
	for _, id := range faster {
		wg.Go(func() {
			if _, err := c.members.Call(ctx, id, methodStandIn, strconv.AppendUint(nil, term, 10)); err != nil {
				c.log.Info("another node refused to take over from this node's stalled disk", "peer", c.NameOf(id), "error", err)
			}
		})
	}
	wg.Wait()
}

// fasterVoters returns the other voters whose peak latency is within a limit.
func (c *Cluster) fasterVoters(limit time.Duration) (faster []string) {
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.Timing.Heartbeat/2)
	defer cancel()
	var mu sync.Mutex
	var wg sync.WaitGroup
	for _, id := range c.Voters() {
		if id == c.cfg.ID || !c.members.Linked(id) {
			continue
		}
		wg.Go(func() {
			answer, err := c.members.Call(ctx, id, methodDiskLatency, nil)
			if err != nil {
				return
			}
			if peak, err := strconv.ParseInt(string(answer), 10, 64); err == nil && time.Duration(peak) <= limit {
				mu.Lock()
				defer mu.Unlock()
				faster = append(faster, id)
			}
		})
	}
	wg.Wait()
	slices.Sort(faster)
	return faster
}

func (c *Cluster) onDiskLatency(context.Context, string, []byte) ([]byte, error) {
	return strconv.AppendInt(nil, int64(c.cfg.DiskMonitor.Peak(time.Now())), 10), nil
}

// onStandIn answers a leader whose disk has stalled.
func (c *Cluster) onStandIn(_ context.Context, from string, payload []byte) ([]byte, error) {
	term, err := strconv.ParseUint(string(payload), 10, 64)
	if err != nil {
		return nil, err
	}
	if c.drained.Load() {
		return nil, ErrDrained
	}
	l := c.Leader()
	if !l.Known || l.ID != from || l.Term != term {
		return nil, fmt.Errorf("%s does not lead in term %d", from, term)
	}
	c.elections.takeOver(l)
	return nil, nil
}
