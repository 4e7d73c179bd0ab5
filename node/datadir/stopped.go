package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"warren/cluster"
	"warren/fsm"
	"warren/node/msgstore"
	"warren/node/replica"
)

// A Position names a log entry.
type Position = replica.Position

// A Source describes the data of a stopped node. Reading it applies no log entry.
type Source struct {
	Node     Member    `json:"node"`
	Cluster  string    `json:"cluster_id"`
	Snapshot Position  `json:"snapshot"` // that the log continues; zero: none
	Last     Position  `json:"last_entry"`
	LastTime time.Time `json:"last_entry_time,omitzero"` // by the cluster's clock
	Voters   []Member  `json:"voters"`
	// Warnings name the snapshots that could not be loaded, and other reasons for doubt.
	Warnings []string `json:"warnings,omitempty"`
}

// A Member is a node of a cluster. Its name may be unknown.
type Member struct {
	ID   string `json:"id"`
	Name string `json:"name,omitempty"`
}

// Compare orders the data of two nodes of one cluster as a Raft election does: by the term of the
// last entry, then by its index. The greater one is more recent.
func (s Source) Compare(other Source) int {
	return cmp.Or(cmp.Compare(s.Last.Term, other.Last.Term), cmp.Compare(s.Last.Index, other.Last.Index))
}

// Contents summarizes a state.
type Contents struct {
	VHosts   int `json:"vhosts"`
	Queues   int `json:"queues"`
	Messages int `json:"messages"`
}

func contentsOf(m *fsm.Machine) Contents {
	t := m.Totals()
	return Contents{VHosts: t.VHosts, Queues: t.Queues, Messages: t.Ready + t.Unacked + t.Parked + t.Retrying + t.Delayed + t.StreamMessages}
}

// A Poison is a log entry that a process has died of, or that the state machine cannot apply.
type Poison struct {
	Position
	Commands string `json:"commands"` // their kinds and vhosts
	Evidence string `json:"evidence"`
}

// stopped is the data directory of a stopped node, opened for a replay of its log. It changes no
// file there, except for a crash note that the caller has opened for writing. New snapshots and
// their messages go to a work directory, so memory is bounded for any backlog.
type stopped struct {
	Source
	dir, work string
	note      *replica.CrashNote
	log       *cluster.Log
	store     *msgstore.Fork
	replay    *replica.Replay
}

var errEmptyLog = errors.New("has an empty log")

// openStopped loads the directory's snapshot. work must exist, and belongs to the caller.
func openStopped(dir, work string, note *replica.CrashNote) (*stopped, error) {
	if err := checkComplete(dir); err != nil {
		return nil, err
	}
	if _, err := os.Stat(Cluster(dir)); errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("%s holds no data of a node: check --data-dir", dir)
	}
	log, err := cluster.ReadLog(Cluster(dir), msgstore.NewestIndex(Messages(dir)))
	if err != nil {
		return nil, fmt.Errorf("read log: %w", err)
	}
	s := &stopped{dir: dir, work: work, note: note, log: log}
	if err := s.rewind(); err != nil {
		return nil, errors.Join(err, log.Damage(), s.close())
	}
	if s.Last.Index == 0 {
		return nil, errors.Join(cmp.Or(log.Damage(), fmt.Errorf("%s %w: this node never received any data, use another one", dir, errEmptyLog)), s.close())
	}
	return s, nil
}

// rewind begins the replay at the newest snapshot that loads and that the log continues. The last
// resort is a log that still begins with the cluster's first entry.
func (s *stopped) rewind() error {
	ids, err := msgstore.Snapshots(Messages(s.dir))
	if err != nil {
		return fmt.Errorf("list snapshots: %w", err)
	}
	if first, _ := s.log.FirstIndex(); first == 1 || len(ids) == 0 {
		ids = append(ids, "")
	}
	var failures []error
	for _, id := range ids {
		err := s.begin(id)
		if err == nil {
			s.describe(failures)
			return nil
		}
		if id != "" {
			err = fmt.Errorf("snapshot %s of %s: %w", id, s.dir, err)
		}
		failures = append(failures, err)
	}
	return errors.Join(failures...)
}

func (s *stopped) begin(snapshot string) (err error) {
	if err := errors.Join(s.closeStore(), os.RemoveAll(Messages(s.work))); err != nil {
		return err
	}
	s.store, err = msgstore.OpenFork(Messages(s.dir), snapshot, msgstore.Config{Dir: Messages(s.work), Logger: slog.New(slog.DiscardHandler)})
	if err == nil {
		s.replay, err = replica.ReplayLog(s.store, s.log, s.note)
	}
	return err
}

func (s *stopped) describe(skipped []error) {
	id, _ := readID(s.dir) // the data is usable without it
	names := cluster.Names(Cluster(s.dir))
	s.Source = Source{Node: Member{id, names[id]}, Cluster: ClusterID(s.dir), Snapshot: s.replay.At(), Last: s.replay.Last()}
	if ms := s.replay.LastTime(); ms > 0 {
		s.LastTime = time.UnixMilli(ms).UTC()
	}
	for _, id := range s.replay.Voters() {
		s.Voters = append(s.Voters, Member{id, names[id]})
	}
	if reason, _ := Diverged(s.dir); reason != "" {
		s.Warnings = append(s.Warnings, "this node has diverged, so its data may differ from what the cluster confirmed: "+reason)
	}
	if err := s.log.Damage(); err != nil {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the log cannot be read after entry %d: %v", s.Last.Index, err))
	}
	for _, err := range skipped {
		s.Warnings = append(s.Warnings, fmt.Sprintf("using older data and the log instead of %v", err))
	}
}

// suspect returns the entry at which the last process died, if it is still to be applied.
func (s *stopped) suspect() (replica.Suspect, bool) {
	suspect := s.note.Suspect()
	return suspect, s.replay.Pending(suspect)
}

// checkDiscard returns an error unless the entries from an index on can be left out. 0 is no entry.
// The unreadable end of a log is left out only on request.
func (s *stopped) checkDiscard(from uint64) error {
	switch damage := s.log.Damage(); {
	case damage != nil && from == 0:
		return fmt.Errorf("%w\nUse another node's data if you can. --discard-from %d leaves out the unreadable entry and all later ones, with their messages",
			damage, s.Last.Index+1)
	case damage != nil && from == s.Last.Index+1:
		return nil
	}
	return s.checkIndex(from)
}

// checkIndex returns an error unless the replay can stop before an entry. 0 is no entry.
func (s *stopped) checkIndex(index uint64) error {
	switch {
	case index == 0:
	case index <= s.Snapshot.Index:
		return fmt.Errorf("entry %d is already part of this node's snapshot, which ends at entry %d", index, s.Snapshot.Index)
	case index > s.Last.Index:
		return fmt.Errorf("entry %d is not in this node's log, which ends at entry %d", index, s.Last.Index)
	}
	return nil
}

// end returns the last entry to apply if the entries from an index on are left out. 0 is no entry.
func (s *stopped) end(discardFrom uint64) uint64 {
	if discardFrom == 0 {
		return s.Last.Index
	}
	return discardFrom - 1
}

func (s *stopped) closeStore() error {
	store := s.store
	if s.store = nil; store == nil {
		return nil
	}
	return store.Close()
}

func (s *stopped) close() error { return errors.Join(s.closeStore(), s.log.Close()) }

// workDir creates a temporary directory in the first parent that allows it. "" is the system's.
func workDir(parents ...string) (dir string, err error) {
	for _, parent := range parents {
		if dir, err = os.MkdirTemp(parent, "warren-replay-"); err == nil {
			return dir, nil
		}
	}
	return "", fmt.Errorf("create a temporary directory: %w; set TMPDIR to a writable one", err)
}

// withStopped calls f with a directory that stays unchanged, and that no node can start on
// meanwhile.
func withStopped(dir, workIn string, f func(*stopped) error) error {
	unlock, err := lockShared(dir)
	if err != nil {
		return err
	}
	defer unlock()
	work, err := workDir(workIn, "")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	s, err := openStopped(dir, work, replica.ReadCrashNote(CrashNote(dir)))
	if err != nil {
		return err
	}
	return errors.Join(f(s), s.close())
}

// Inspect describes the data of a stopped node, and changes nothing.
func Inspect(dir string) (source Source, err error) {
	err = withStopped(dir, "", func(s *stopped) error {
		source = s.Source
		return nil
	})
	return source, err
}
