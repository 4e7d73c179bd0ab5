package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sort"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// Snapshot writes a snapshot of the state machine to disk, unless nothing is new since the last
// one. Then it truncates the log, except for the part that other members need.
func (c *Cluster) Snapshot() error {
	r := c.raftNow()
	if newest, err := c.newest(); err == nil && newest.Index >= r.AppliedIndex() {
		return nil
	}
	if err := r.Snapshot().Error(); err != nil && !errors.Is(err, raft.ErrNothingNewToSnapshot) {
		return fmt.Errorf("snapshot: %w", err)
	}
	done := make(chan error, 1)
	select {
	case c.retention.requests <- done:
		return <-done
	case <-c.ctx.Done():
		return nil // the next process truncates the log
	}
}

// LogGrowth returns how many bytes of disk the log may still take before it stops growing, if the
// node takes a snapshot after so many bytes. The log then holds what remains behind a snapshot, and
// the entries since the snapshot and while the next one is written. Its oldest and newest files may
// have little of that, and there is a spare one.
func (c *Cluster) LogGrowth(between int64) int64 {
	return max(0, c.cfg.RetentionBytes+3*int64(c.cfg.SegmentBytes)+2*between-c.store.Log.Size())
}

// retention truncates the log behind the newest snapshot. hashicorp/raft would keep a number of
// entries, whatever their size and whether or not a member needs them.
//
// Followers keep what a leader would, because the leader may change while a member is away.
type retention struct {
	c        *Cluster
	requests chan chan error
	reached  map[string]uint64 // by member: the end of its log, when it last answered
}

// retentionCheck is how often a node that keeps log for a member checks whether it still must.
const retentionCheck = 2 * time.Second

func newRetention(c *Cluster) *retention {
	return &retention{c: c, requests: make(chan chan error), reached: make(map[string]uint64)}
}

func (r *retention) run() {
	again := time.NewTimer(retentionCheck) // an earlier process may have kept log
	defer again.Stop()
	for {
		var done chan error
		select {
		case done = <-r.requests:
		case <-again.C:
		case <-r.c.ctx.Done():
			return
		}
		kept, err := r.truncate()
		if done != nil {
			done <- err // the disk has reported it too
		}
		if kept {
			again.Reset(retentionCheck)
		}
	}
}

// truncate reports whether it kept more than Config.TrailingBytes for a member.
func (r *retention) truncate() (kept bool, err error) {
	c, log := r.c, r.c.store.Log
	snapshot := c.snapshotIndex()
	first, _ := log.FirstIndex() // it never fails
	last, _ := log.LastIndex()
	if first == 0 || first >= snapshot {
		return false, nil
	}
	// The snapshot's last entry stays: Raft needs its term to send the next one, also after a later
	// snapshot.
	trailing := first + uint64(sort.Search(int(min(snapshot, last)-first), func(i int) bool {
		return log.BytesFrom(first+uint64(i)) <= int64(c.cfg.TrailingBytes)
	}))
	r.poll(first)
	from := trailing
	for id, index := range r.reached {
		sent := c.transport.SnapshotSent(id)
		index = max(index, sent)
		limit := r.limit(sent > 0 && !c.IsSilent(id))
		if index >= first && log.BytesFrom(index)-log.BytesFrom(snapshot) <= limit {
			from = min(from, index)
		}
	}
	if from > first {
		if err := log.DeleteRange(first, from-1); err != nil {
			return false, fmt.Errorf("truncate log: %w", err)
		}
	}
	return from < trailing, nil
}

// limit returns how many bytes of log behind the snapshot are worth keeping for a member. Beyond
// the snapshot's size, the snapshot is cheaper.
//
// A member that catches up from a snapshot gets more, as long as the disk has room. Otherwise it
// would get one snapshot after another while clients publish.
func (r *retention) limit(afterSnapshot bool) int64 {
	cfg := &r.c.cfg
	var size int64
	if cfg.SnapshotSize != nil {
		size = cfg.SnapshotSize()
	}
	if afterSnapshot && (cfg.DiskLow == nil || !cfg.DiskLow()) {
		return size + int64(cfg.TrailingBytes+4*cfg.SegmentBytes)
	}
	return min(size+int64(cfg.TrailingBytes), cfg.RetentionBytes)
}

// poll updates reached. A member that has never answered may need the whole log, which begins with
// first.
func (r *retention) poll(first uint64) {
	c := r.c
	var others []string
	for _, s := range c.servers() {
		if id := string(s.ID); id != c.cfg.ID {
			others = append(others, id)
		}
	}
	maps.DeleteFunc(r.reached, func(id string, _ uint64) bool { return !slices.Contains(others, id) })
	ctx, cancel := context.WithTimeout(c.ctx, c.cfg.Timing.Heartbeat/2)
	defer cancel()
	applied := c.raftNow().AppliedIndex() // a new leader may replace later entries
	ends := make([]uint64, len(others))
	var wg sync.WaitGroup
	for i, id := range others {
		end, known := r.reached[id]
		if !known {
			end = first
		}
		ends[i] = end
		if c.members.Linked(id) && !c.IsSilent(id) {
			wg.Go(func() {
				if p, err := c.askPosition(ctx, id); err == nil {
					ends[i] = min(p.LastIndex, applied)
				}
			})
		}
	}
	wg.Wait()
	for i, id := range others {
		r.reached[id] = ends[i]
	}
}
