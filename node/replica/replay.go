package replica

import (
	"errors"
	"fmt"
	"io"
	"math"

	"github.com/hashicorp/raft"

	"warren/fsm"
	"warren/fsm/command"
)

// Bounds of a replay's memory, in bytes. They are a node's defaults.
const (
	replayMemory   = 128 << 20 // of messages that are on disk too
	replaySnapshot = 64 << 20  // of log between two snapshots
)

// A Store is a Disk with its snapshots.
type Store interface {
	Disk
	raft.SnapshotStore
}

// A Log is the Raft log of a stopped node.
type Log interface {
	FirstIndex() (uint64, error)
	LastIndex() (uint64, error)
	Read(index uint64, log *raft.Log) error
}

// A Position names a log entry.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// A Replay builds a state without Raft, from a snapshot and the log after it. Restore, recovery and
// offline backup use it. After an error, it is unusable.
type Replay struct {
	r      *Replica
	store  Store
	log    Log
	config raft.Configuration // the newest one, as in Raft: committed or not

	at, last Position
	wall     int64  // see LastTime
	offset   int64  // of the clock at the last entry: see fsm.Machine.ClockOffset
	saved    uint64 // index of the store's snapshot
	every    int64  // bytes of log between two snapshots
}

func newReplay(store Store, note *CrashNote) *Replay {
	return &Replay{store: store, every: replaySnapshot, r: New(Config{
		Disk: store, MessageMemory: replayMemory, Note: note,
		Node:    "offline", // serves no client, so deliveries read no messages
		Applied: func(*fsm.Output) {}, Restored: func(*fsm.Machine) {}, Failed: func(error) {},
	})}
}

// ReplayStream begins with the stream of a snapshot that another cluster had at an entry. If the
// stream fails, the store does not change.
func ReplayStream(store Store, stream io.Reader, at Position) (*Replay, error) {
	p := newReplay(store, nil)
	sink, err := p.create(at, raft.Configuration{})
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(sink, stream); err != nil {
		return nil, errors.Join(err, sink.Cancel())
	}
	if err := sink.Close(); err != nil {
		return nil, err
	}
	return p, p.load()
}

// ReplayLog begins with the store's snapshot, if it has one. Run applies the log. The note may be
// nil.
func ReplayLog(store Store, log Log, note *CrashNote) (*Replay, error) {
	p := newReplay(store, note)
	if err := p.load(); err != nil {
		return nil, err
	}
	p.log = log
	if note != nil {
		note.through.Store(math.MaxUint64)
	}
	return p, p.scan()
}

func (p *Replay) load() error {
	list, err := p.store.List()
	if err != nil || len(list) == 0 {
		return err
	}
	meta, rc, err := p.store.Open(list[0].ID)
	if err != nil {
		return fmt.Errorf("open snapshot: %w", err)
	}
	if err := p.r.Restore(rc); err != nil {
		return err
	}
	if p.r.m.Index() > meta.Index {
		return fmt.Errorf("the state is at entry %d already, after the snapshot's entry %d", p.r.m.Index(), meta.Index)
	}
	p.at, p.saved, p.config = Position{meta.Term, meta.Index}, meta.Index, meta.Configuration
	p.last, p.offset = p.at, p.r.m.ClockOffset()
	p.wall = p.r.m.Now() - p.offset
	return nil
}

// scan finds the end of the log, its time and its members, without applying anything.
func (p *Replay) scan() error {
	first, _ := p.log.FirstIndex() // it never fails
	last, _ := p.log.LastIndex()
	if first > p.at.Index+1 {
		return fmt.Errorf("entries %d to %d are missing between the snapshot and the log", p.at.Index+1, first-1)
	}
	for index := max(first, p.at.Index, 1); index <= last; index++ {
		var l raft.Log
		if err := p.log.Read(index, &l); err != nil {
			return err
		}
		if index == p.at.Index && l.Term != p.at.Term {
			return nil // the node crashed before it deleted the log that a leader's snapshot replaces
		}
		p.last = Position{l.Term, l.Index}
		switch l.Type {
		case raft.LogConfiguration:
			p.config = raft.DecodeConfiguration(l.Data)
		case raft.LogCommand:
			p.noteTime(l.Data)
		}
	}
	return nil
}

// noteTime follows the time and the clock offset through a batch.
func (p *Replay) noteTime(batch []byte) {
	h, rest, err := command.ReadHeader(batch)
	if err != nil {
		return
	}
	for i := 0; i < h.Count && err == nil; i++ {
		var kind command.Kind
		var payload []byte
		var c command.SetClockOffset
		if kind, payload, rest, err = command.Next(rest); kind == c.Kind() && command.Decode(payload, &c) == nil {
			p.offset = c.Offset
		}
	}
	if p.wall = h.Stamp; !h.Wall {
		p.wall -= p.offset
	}
}

// At returns the last entry that was applied.
func (p *Replay) At() Position { return p.at }

// Last returns the last entry of the log, or of the snapshot if none follows it.
func (p *Replay) Last() Position { return p.last }

// LastTime returns the wall time of the last entry, in milliseconds since the Unix epoch, or 0.
func (p *Replay) LastTime() int64 { return p.wall }

// MemberCount returns the number of members at the last entry, with or without a vote.
func (p *Replay) MemberCount() int { return len(p.config.Servers) }

// Voters returns the ids of the voters at the last entry.
func (p *Replay) Voters() (ids []string) {
	for _, s := range p.config.Servers {
		if s.Suffrage == raft.Voter {
			ids = append(ids, string(s.ID))
		}
	}
	return ids
}

// Machine returns the state at At.
func (p *Replay) Machine() *fsm.Machine { return p.r.m }

// Pending reports whether a suspect is among the entries that are not applied yet.
func (p *Replay) Pending(s Suspect) bool {
	var l raft.Log
	return s.Index > p.at.Index && s.Index <= p.last.Index && p.log.Read(s.Index, &l) == nil && l.Term == s.Term
}

// Describe names the commands of a suspect, with their vhosts.
func (p *Replay) Describe(s Suspect) string {
	var l raft.Log
	if err := p.log.Read(s.Index, &l); err != nil {
		return err.Error()
	}
	return describe(l.Data, int(s.Command), p.r.m)
}

// Remaining counts the commands that are not applied yet, by their descriptions.
func (p *Replay) Remaining() (map[string]int, error) {
	const maxKinds = 1000
	counts := make(map[string]int)
	for index := p.at.Index + 1; index <= p.last.Index; index++ {
		var l raft.Log
		if err := p.log.Read(index, &l); err != nil {
			return nil, err
		}
		if l.Type != raft.LogCommand {
			continue
		}
		for _, name := range describeAll(l.Data, p.r.m) {
			if counts[name] == 0 && len(counts) >= maxKinds {
				name = "others"
			}
			counts[name]++
		}
	}
	return counts, nil
}

// Run applies the entries up to an index, or to the end of the log, whether they were committed or
// not. It takes snapshots on the way, so that messages leave memory. If the machine cannot apply an
// entry, the error is a *PoisonError.
func (p *Replay) Run(through uint64) error {
	defer func() { p.r.cfg.Note.survived(p.at.Index) }()
	for p.at.Index < min(through, p.last.Index) {
		var l raft.Log
		if err := p.log.Read(p.at.Index+1, &l); err != nil {
			return err
		}
		if err := p.r.try(&l); err != nil {
			return err
		}
		p.at = Position{l.Term, l.Index}
		if bytes := p.r.BytesSinceSnapshot(); bytes >= p.every || bytes >= p.every/4 && p.r.MessageMemory() > replayMemory+p.every {
			p.r.cfg.Note.survived(p.at.Index)
			if err := p.Save(); err != nil {
				return err
			}
		}
	}
	return nil
}

// Drop deletes a queue, or the whole vhost if queue is "". See fsm.Machine.DropVHost. The crash
// note keeps its suspect, which is still fatal for the node's own state.
func (p *Replay) Drop(vhost, queue string) {
	if note := p.r.cfg.Note; note != nil {
		note.pinned = true
	}
	if queue == "" {
		p.r.m.DropVHost(vhost)
	} else {
		p.r.m.DropQueue(vhost, queue)
	}
}

// Save makes the state at At the store's snapshot.
func (p *Replay) Save() error {
	if p.saved == p.at.Index {
		return nil
	}
	snapshot, err := p.r.Snapshot()
	if err != nil {
		return fmt.Errorf("capture state: %w", err)
	}
	defer snapshot.Release()
	sink, err := p.create(p.at, p.config)
	if err != nil {
		return err
	}
	p.saved = p.at.Index
	return snapshot.Persist(sink)
}

func (p *Replay) create(at Position, config raft.Configuration) (raft.SnapshotSink, error) {
	// A snapshot store asks a transport to encode addresses; ids stay as they are.
	_, transport := raft.NewInmemTransport("offline")
	sink, err := p.store.Create(raft.SnapshotVersionMax, at.Index, at.Term, config, at.Index, transport)
	if err != nil {
		return nil, fmt.Errorf("create snapshot: %w", err)
	}
	return sink, nil
}

// Found ends the replay with the first snapshot of a new cluster that has one voter. As after a
// restart of all nodes, epochs with their consumers and exclusive queues end, transient entities
// are deleted, and unacknowledged messages are requeued. This takes one more entry, in the same
// term.
func (p *Replay) Found(voter string) error {
	p.r.cfg.Note = nil // the entry is not in the node's log
	p.config = raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(voter), Address: raft.ServerAddress(voter)}}}
	p.at.Index++
	if epochs := p.r.m.Epochs(); len(epochs) > 0 {
		batch := command.NewBatch(nil, 0, 0) // without a time of its own
		for _, e := range epochs {
			batch = command.AppendToBatch(batch, &command.EpochRemove{Epoch: e.Epoch})
		}
		if err := p.r.try(&raft.Log{Index: p.at.Index, Term: p.at.Term, Type: raft.LogCommand, Data: batch}); err != nil {
			return fmt.Errorf("close the connections of the old cluster: %w", err)
		}
	}
	return p.Save()
}
