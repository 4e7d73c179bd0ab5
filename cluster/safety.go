package cluster

import (
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/raft"

	"warren/cluster/raftlog"
	"warren/cluster/transport"
)

// Diverged stops this node after a violation of Raft's safety. It returns the error that OnFail
// gets.
func (v raftView) Diverged(violation error) error {
	return v.c.store.Disk.Fail(fmt.Errorf("%w: %w", ErrDiverged, violation))
}

// guardedLog is the log as Raft uses it. It adds what needs knowledge of snapshots and commits.
type guardedLog struct {
	*raftlog.Log
	c *Cluster
}

// GetLog implements raft.LogStore. If a follower's log begins right after its snapshot, Raft
// refuses a repeated append of the first entry: it looks for the term of the previous entry in the
// log only (hashicorp/raft#741). So GetLog takes that term from the snapshot. A leader gets no
// compacted entry, so it sends its snapshot.
//
// While the log is empty, that entry has term 0. It then conflicts with the transport's placeholder,
// so that Raft stores the placeholder and forgets its former last entry (hashicorp/raft#697).
func (l guardedLog) GetLog(index uint64, log *raft.Log) error {
	err := l.Log.GetLog(index, log)
	if !errors.Is(err, raft.ErrLogNotFound) || (raftView{l.c}).Leads() {
		return err
	}
	first, _ := l.FirstIndex() // it never fails
	if index == 0 || first != 0 && first != index+1 {
		return err
	}
	snapshot, listErr := l.c.newest()
	if listErr != nil || snapshot.Index != index {
		return err
	}
	*log = raft.Log{Index: index, Type: transport.TypeCompacted}
	if first > 0 {
		log.Term = snapshot.Term
	}
	return nil
}

// StoreLogs implements raft.LogStore. An empty log must not begin again inside the snapshot. Raft
// would allow that for a late append of entry 1, or after its index of the snapshot has gone back
// (hashicorp/raft#248). The transport then sends the part that follows the snapshot.
func (l guardedLog) StoreLogs(logs []*raft.Log) error {
	if len(logs) > 0 && logs[0].Type == transport.TypeCompacted {
		if last, _ := l.LastIndex(); last > 0 { // it never fails
			return errors.New("the log no longer ends with the snapshot")
		}
		return nil // a placeholder; see GetLog
	}
	if last, _ := l.LastIndex(); last == 0 && len(logs) > 0 {
		newest, err := l.c.newest()
		if err != nil {
			return err
		}
		if logs[0].Index <= newest.Index {
			return fmt.Errorf("a snapshot has replaced entry %d", logs[0].Index)
		}
	}
	if (raftView{l.c}).IsCandidate() && slices.ContainsFunc(logs, func(l *raft.Log) bool { return l.Type == raft.LogConfiguration }) {
		return transport.ErrCandidate
	}
	err := l.Log.StoreLogs(logs)
	for _, entry := range logs {
		l.c.submitter.passed(entry.Data)
	}
	return err
}

// DeleteRange implements raft.LogStore. It stops the node rather than delete an entry that is known
// to be committed, unless a snapshot replaces that entry and all earlier ones.
func (l guardedLog) DeleteRange(lo, hi uint64) error {
	first, _ := l.FirstIndex()  // it never fails
	newest, err := l.c.newest() // Raft's own index of it can go back (hashicorp/raft#248)
	if err != nil {
		return err
	}
	snapshot, commit := max(newest.Index, l.c.snapshotIndex()), l.c.raftNow().CommitIndex()
	if first > 0 && lo > first {
		commit, snapshot = max(commit, snapshot), 0 // not compaction: other entries would take their place
	}
	if from, to := max(lo, snapshot+1), min(hi, commit); from <= to {
		return raftView{l.c}.Diverged(fmt.Errorf("the leader would overwrite the committed entries %d to %d", from, to))
	}
	if (raftView{l.c}).IsCandidate() { // the range may hold its latest configuration
		return transport.ErrCandidate
	}
	return l.Log.DeleteRange(lo, hi)
}
