// Package replica puts the state machine under hashicorp/raft: it applies the
// committed entries to the node's fsm.Machine, hands each output on, takes
// snapshots and restores them. It decides nothing.
package replica

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"warren/fsm"
	"warren/fsm/command"
)

// Disk stores messages and snapshots. Readers of its snapshots have the method Local, and sinks the
// method Begin: see Local and Sink.
type Disk interface {
	command.Records
	// Collect deletes records that are no longer used.
	Collect() error
	// CheckWith sets what loads each new snapshot on trial before it replaces the previous one.
	CheckWith(interface {
		Affords(size int64, received bool) bool
		Check(snapshot command.RecordReader, whole, received bool) error
	})
}

// Local is the reader of a snapshot on this node's disk.
type Local interface {
	Local() (command.RecordReader, error)
}

// Sink is the raft.SnapshotSink for a snapshot of the machine.
type Sink interface {
	raft.SnapshotSink
	Begin() command.RecordWriter
}

// Config is what a Replica needs.
type Config struct {
	// Disk keeps what memory cannot.
	Disk Disk
	// Node is the id of the node whose clients are served here. See fsm.Machine.Serve.
	Node string
	// MessageMemory is about how much memory messages may use if they are also on disk, in bytes. See
	// fsm.Machine.SetLimit.
	MessageMemory int64
	// Applied takes the output of each entry, in log order, on the apply goroutine. The output is
	// valid during the call only. It must not block.
	Applied func(*fsm.Output)
	// OnApply gets how long the machine took for each entry. It must not block. May be nil.
	OnApply func(time.Duration)
	// Restored is called after a snapshot has replaced the state, on the same goroutine.
	Restored func(*fsm.Machine)
	// Failed is called if the machine cannot continue, because a message or a snapshot cannot be read
	// from disk, or a received snapshot cannot be loaded. The owner must end the process.
	Failed func(error)
	// SkipTrial reports whether memory is too short to load a snapshot of this size on trial. May be
	// nil.
	SkipTrial func(size int64, received bool) bool
	// Expedite runs the capture of a large state, for which all clients wait. May be nil.
	Expedite func(capture func())
	// Note records at which entry the process dies. May be nil.
	Note *CrashNote
	// Suspected is called before an entry at which an earlier process died is applied, with a
	// description of its commands. It must not use the replica. May be nil.
	Suspected func(s Suspect, commands string)
}

// A Replica is the raft.BatchingFSM of a node.
type Replica struct {
	cfg      Config
	total    atomic.Int64 // bytes of entries applied
	taken    atomic.Int64 // of those, at the last capture or restore
	resident atomic.Int64 // see MessageMemory
	unsaved  atomic.Int64 // see Unsaved

	loaded  atomic.Uint64             // see Loaded
	loading atomic.Pointer[time.Time] // see Restoring
	handing sync.Mutex                // held from the start of an entry until its output is handed on
	handed  progress                  // index of the last entry whose output was handed on

	mu       sync.RWMutex // writers: Apply, Capture, Restore; readers: View
	m        *fsm.Machine
	lost     error      // why m is empty after a failed restore
	captured int        // states that are being written to a snapshot
	out      fsm.Output // used by the apply goroutine only
}

var _ raft.BatchingFSM = (*Replica)(nil)

// New returns a replica with an empty machine.
func New(cfg Config) *Replica {
	r := &Replica{cfg: cfg, m: fsm.New(cfg.Disk)}
	r.m.SetLimit(cfg.MessageMemory)
	r.m.Serve(cfg.Node)
	cfg.Disk.CheckWith(&checker{r: r})
	return r
}

// View calls f with the machine. f only reads, and keeps no reference. No entry is applied
// meanwhile, so f must be short.
func (r *Replica) View(f func(*fsm.Machine)) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	f(r.m)
}

// Between calls f between two entries, when sessions have the output of the first. It runs one f at
// a time. Applied, Restored, and goroutines that they wait for must not call it.
func (r *Replica) Between(f func(*fsm.Machine)) {
	r.handing.Lock()
	defer r.handing.Unlock()
	r.View(f)
}

// Handed returns the index of the last entry whose output was handed on, or is just being handed
// on.
func (r *Replica) Handed() uint64 { return r.handed.index.Load() }

// Reach waits until the output of the entry at an index is handed on. It returns
// false when ctx ends first.
func (r *Replica) Reach(ctx context.Context, index uint64) bool { return r.handed.reach(ctx, index) }

// BytesSinceSnapshot returns the size of the entries applied since the last snapshot began; see
// leastEntry.
func (r *Replica) BytesSinceSnapshot() int64 { return r.total.Load() - r.taken.Load() }

// BytesApplied returns the size of all entries applied since the start.
func (r *Replica) BytesApplied() int64 { return r.total.Load() }

// MessageMemory returns about how much memory messages use, in bytes.
func (r *Replica) MessageMemory() int64 { return r.resident.Load() }

// SetMessageMemory changes Config.MessageMemory.
func (r *Replica) SetMessageMemory(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.m.SetLimit(bytes)
}

// Unsaved returns how many bytes of messages the next snapshot must write; see fsm.Machine.Unsaved.
func (r *Replica) Unsaved() int64 { return r.unsaved.Load() }

// measure publishes what messages use. The caller holds r.mu.
func (r *Replica) measure() {
	r.resident.Store(r.m.Resident())
	r.unsaved.Store(r.m.Unsaved())
}

// Hashes identify the state of a replica: replicas with the same index have equal ones.
type Hashes struct {
	Index   uint64 // of the last entry applied
	History uint64 // see fsm.Machine.Hash
	State   uint64 // see fsm.Snapshot.StateHash
}

// Hashes reads the whole state, including messages on disk. It delays entries no longer than a
// snapshot does. See fsm.Snapshot.StateHash for the error.
func (r *Replica) Hashes() (Hashes, error) {
	r.mu.Lock()
	h := Hashes{Index: r.m.Index(), History: r.m.Hash()}
	s := r.capture()
	r.mu.Unlock()
	defer s.Release()
	var err error
	h.State, err = s.StateHash()
	return h, err
}

// Apply applies one entry.
func (r *Replica) Apply(l *raft.Log) any {
	return r.ApplyBatch([]*raft.Log{l})[0]
}

// ApplyBatch applies entries in order.
func (r *Replica) ApplyBatch(logs []*raft.Log) []any {
	for _, l := range logs {
		r.apply(l)
	}
	if len(logs) > 0 && r.cfg.Note.covers(logs[0].Index) {
		r.cfg.Note.survived(logs[len(logs)-1].Index)
	}
	return make([]any, len(logs))
}

// apply panics if the machine cannot apply an entry, because the node's state would silently differ
// from the others'. If a message cannot be read from disk, it ends the caller's goroutine, because
// Raft cannot skip an entry.
func (r *Replica) apply(l *raft.Log) {
	err := r.try(l)
	if err == nil {
		return
	}
	if poison, ok := errors.AsType[*PoisonError](err); ok {
		r.cfg.Note.applying(l.Index, l.Term, int(poison.Command))
		panic(fmt.Sprintf("%v\nIf a newer version of warren wrote it, start this node with that version; %s.\n\n%s",
			poison, PoisonAdvice, poison.Stack))
	}
	r.cfg.Note.survived(l.Index - 1) // the entry is not at fault
	r.cfg.Failed(fmt.Errorf("the state machine can't go on: %w", err))
	runtime.Goexit()
}

// leastEntry is the least size that counts for an entry, in bytes. A start replays the log since
// the last snapshot, and small entries take as long as one of this size.
const leastEntry = 1 << 10

func (r *Replica) try(l *raft.Log) error {
	if l.Type != raft.LogCommand {
		return nil
	}
	r.total.Add(int64(max(len(l.Data), leastEntry)))
	r.handing.Lock()
	defer r.handing.Unlock()
	r.mu.Lock()
	if err := r.lost; err != nil {
		r.mu.Unlock()
		return err
	}
	if r.cfg.Note.covers(l.Index) {
		r.watch(l)
	}
	began := time.Now()
	err := r.step(l)
	if r.cfg.OnApply != nil {
		r.cfg.OnApply(time.Since(began))
	}
	r.measure()
	r.mu.Unlock()
	if err != nil {
		return err
	}
	r.handed.index.Store(l.Index) // before a session can know of it
	r.cfg.Applied(&r.out)
	r.handed.tell()
	return nil
}

// Snapshot captures the state quickly; Persist writes it.
func (r *Replica) Snapshot() (raft.FSMSnapshot, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.lost != nil {
		return nil, r.lost
	}
	r.captured++
	bytes := r.BytesSinceSnapshot()
	r.taken.Add(bytes)
	return &snapshot{r: r, s: r.capture(), bytes: bytes}, nil
}

// largeState is the counted memory from which Config.Expedite is worth its cost, in bytes.
const largeState = 16 << 20

// capture captures the machine. The caller holds r.mu.
func (r *Replica) capture() (s *fsm.Snapshot) {
	if r.cfg.Expedite == nil || r.m.CountedMemory() < largeState {
		return r.m.Capture()
	}
	r.cfg.Expedite(func() { s = r.m.Capture() })
	return s
}

// Restore replaces the state with a snapshot. It is quick, because messages stay on disk.
func (r *Replica) Restore(rc io.ReadCloser) error {
	defer rc.Close()
	r.handing.Lock()
	defer r.handing.Unlock()
	if err := r.restore(rc); err != nil {
		err = fmt.Errorf("restore snapshot: %w", err)
		r.cfg.Failed(err) // otherwise Raft would retry it forever
		return err
	}
	r.handed.index.Store(r.m.Index())
	r.cfg.Restored(r.m)
	r.handed.tell()
	return nil
}

func (r *Replica) restore(rc io.ReadCloser) error {
	local, err := localOf(rc)
	if err != nil {
		return err
	}
	records, err := local.Local()
	if err != nil {
		return err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.loading.Store(new(time.Now()))
	defer r.loading.Store(nil)
	r.m.Clear() // two states may not fit in memory, and a node that cannot restore stops anyway
	if r.lost = load(r.m, &loading{records, &r.loaded}); r.lost != nil {
		return r.lost
	}
	r.cfg.Note.survived(r.m.Index())
	r.taken.Store(r.total.Load())
	r.measure()
	if r.captured > 0 {
		return nil // a snapshot in progress still reads messages of the former state; the next one collects
	}
	return r.cfg.Disk.Collect()
}

// Loaded returns how many bytes of snapshots were restored. View waits for a restore; while Loaded
// grows, the restore makes progress.
func (r *Replica) Loaded() uint64 { return r.loaded.Load() }

// Restoring returns how long the present restore has taken, or 0.
func (r *Replica) Restoring() time.Duration {
	began := r.loading.Load()
	if began == nil {
		return 0
	}
	return max(1, time.Since(*began))
}

// loading counts the bytes read.
type loading struct {
	command.RecordReader
	count *atomic.Uint64
}

func (l *loading) Read(p []byte) (int, error) {
	l.count.Add(1)
	return l.RecordReader.Read(p)
}

func (l *loading) Next() (command.Record, error) {
	l.count.Add(1)
	return l.RecordReader.Next()
}

// localOf unwraps the reader in which Raft counts bytes.
func localOf(rc io.ReadCloser) (Local, error) {
	for {
		if local, ok := rc.(Local); ok {
			return local, nil
		}
		wrapper, ok := rc.(raft.ReadCloserWrapper)
		if !ok {
			return nil, fmt.Errorf("%T is no snapshot of the message store", rc)
		}
		rc = wrapper.WrappedReadCloser()
	}
}

type snapshot struct {
	r      *Replica
	s      *fsm.Snapshot
	bytes  int64 // of log that it replaces
	stored bool
}

// Persist writes the captured state to a sink of the message store, while entries are applied.
func (s *snapshot) Persist(to raft.SnapshotSink) error {
	sink, ok := to.(Sink)
	if !ok {
		return errors.Join(fmt.Errorf("%T is no sink of the message store", to), to.Cancel())
	}
	err := s.s.Save(sink.Begin())
	if err == nil {
		err = sink.Close()
	}
	end := s.r.m.Abandon
	if s.stored = err == nil; s.stored {
		end = s.r.m.Stored
	}
	for done := false; !done; runtime.Gosched() { // entries are applied between the slices
		s.r.mu.Lock()
		done = end(s.s)
		s.r.measure()
		s.r.mu.Unlock()
	}
	if err != nil {
		err = errors.Join(fmt.Errorf("write snapshot %s: %w", sink.ID(), err), sink.Cancel())
	}
	return errors.Join(err, s.r.cfg.Disk.Collect())
}

// Release frees the captured state.
func (s *snapshot) Release() {
	s.r.mu.Lock()
	s.r.captured--
	s.r.mu.Unlock()
	if !s.stored {
		s.r.taken.Add(-s.bytes)
	}
	s.s.Release()
}
