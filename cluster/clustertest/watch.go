package clustertest

import (
	"errors"
	"hash/crc32"
	"io"

	"github.com/hashicorp/raft"

	"warren/cluster"
	"warren/cluster/transport"
)

// A Process is one run of a node, as Invariants sees it.
type Process struct {
	node      *nodeState
	newRaft   cluster.NewRaftFunc
	snapshots raft.SnapshotStore
}

// Watch returns the next process of a node. Set cluster.Config.NewRaft to its method NewRaft, which
// calls newRaft.
func (v *Invariants) Watch(id string, newRaft cluster.NewRaftFunc) *Process {
	v.mu.Lock()
	defer v.mu.Unlock()
	p := &Process{node: v.node(id), newRaft: newRaft}
	p.node.process = p
	return p
}

// Crash calls crash, which must take network and disk from the process, between two of its steps.
// The goroutines of the process may continue, but their steps no longer count.
func (p *Process) Crash(crash func()) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	p.node.process = nil
	crash()
}

// step checks a step, unless the process has crashed.
func (p *Process) step(check func(*nodeState)) {
	p.node.mu.Lock()
	defer p.node.mu.Unlock()
	if p.node.process == p && !p.node.violated {
		check(p.node)
	}
}

// hashicorp/raft's keys in the stable store.
const (
	keyTerm      = "CurrentTerm"
	keyVoteTerm  = "LastVoteTerm"
	keyCandidate = "LastVoteCand"
)

// NewRaft is a cluster.NewRaftFunc. It checks what the process finds on its disk, and watches what
// Raft does from then on.
func (p *Process) NewRaft(conf *raft.Config, fsm raft.FSM, log raft.LogStore, stable raft.StableStore, snapshots raft.SnapshotStore, transport raft.Transport) (*raft.Raft, error) {
	p.snapshots = snapshots
	if err := p.start(log, stable); err != nil {
		return nil, err
	}
	r, err := p.newRaft(conf,
		watchedFSM{fsm.(raft.BatchingFSM), p}, watchedLog{log.(monotonicLog), p}, &watchedStable{StableStore: stable, p: p},
		snapshots, watchedTransport{transport.(fullTransport), p})
	if err != nil {
		return nil, err
	}
	// Raft calls the filter synchronously, so no change of state is missed.
	r.RegisterObserver(raft.NewObserver(nil, false, func(o *raft.Observation) bool {
		if state, ok := o.Data.(raft.RaftState); ok && state == raft.Leader {
			p.step(func(n *nodeState) { n.lead(r.CurrentTerm()) })
		}
		return false
	}))
	return r, nil
}

func (p *Process) start(log raft.LogStore, stable raft.StableStore) error {
	term, termErr := stable.GetUint64([]byte(keyTerm))
	voteTerm, voteErr := stable.GetUint64([]byte(keyVoteTerm))
	candidate, candidateErr := stable.Get([]byte(keyCandidate))
	snapshot, snapshotErr := p.snapshot()
	last, err := log.LastIndex()
	if err := errors.Join(termErr, voteErr, candidateErr, snapshotErr, err); err != nil {
		return err
	}
	var logs []*raft.Log
	for i := snapshot.index + 1; i <= last; i++ {
		l := new(raft.Log)
		if err := log.GetLog(i, l); err != nil {
			return err
		}
		logs = append(logs, l)
	}
	p.step(func(n *nodeState) { n.start(term, ballot{voteTerm, string(candidate)}, snapshot, logs) })
	return nil
}

// snapshot returns where the newest snapshot ends.
func (p *Process) snapshot() (position, error) {
	all, err := p.snapshots.List()
	if err != nil || len(all) == 0 {
		return position{}, err
	}
	return position{all[0].Index, all[0].Term}, nil
}

type watchedFSM struct {
	raft.BatchingFSM
	p *Process
}

// ApplyBatch counts entries afterwards: on a leader, they are committed only once the state machine
// has waited for the disk. An answer means that the entry was not applied.
func (f watchedFSM) ApplyBatch(logs []*raft.Log) []any {
	sums := make([]uint32, len(logs))
	for i, l := range logs {
		sums[i] = crc32.ChecksumIEEE(l.Data)
	}
	answers := f.BatchingFSM.ApplyBatch(logs)
	f.p.step(func(n *nodeState) {
		for i, l := range logs {
			if answers[i] == nil {
				n.apply(l, sums[i])
			}
		}
	})
	return answers
}

func (f watchedFSM) Restore(r io.ReadCloser) error {
	snapshot, err := f.p.snapshot()
	if err := errors.Join(err, f.BatchingFSM.Restore(r)); err != nil {
		return err
	}
	f.p.step(func(n *nodeState) { n.restore(snapshot) })
	return nil
}

type monotonicLog interface {
	raft.LogStore
	raft.MonotonicLogStore
}

type watchedLog struct {
	monotonicLog
	p *Process
}

func (l watchedLog) StoreLog(log *raft.Log) error { return l.StoreLogs([]*raft.Log{log}) }

func (l watchedLog) StoreLogs(logs []*raft.Log) error {
	if logs[0].Type == transport.TypeCompacted { // a placeholder, which is not stored
		return l.monotonicLog.StoreLogs(logs)
	}
	if snapshot, _ := l.p.snapshot(); logs[0].Index <= snapshot.index { // a violation, unless it is refused
		err := l.monotonicLog.StoreLogs(logs)
		if err == nil {
			l.p.step(func(n *nodeState) { n.append(logs) })
		}
		return err
	}
	l.p.step(func(n *nodeState) { n.append(logs) })
	if err := l.monotonicLog.StoreLogs(logs); err != nil {
		if errors.Is(err, transport.ErrCandidate) { // nothing was stored
			l.p.step(func(n *nodeState) { n.log = n.log.at(logs[0].Index - 1) })
		}
		return err
	}
	last := logs[len(logs)-1]
	l.p.step(func(n *nodeState) { n.stored(position{last.Index, last.Term}) })
	return nil
}

func (l watchedLog) DeleteRange(first, last uint64) error {
	snapshot, err := l.p.snapshot()
	if err != nil {
		return err
	}
	err = l.monotonicLog.DeleteRange(first, last)
	if last > snapshot.index && !errors.Is(err, transport.ErrCandidate) { // neither compaction nor refusal
		l.p.step(func(n *nodeState) { n.truncate(max(first, snapshot.index+1) - 1) })
	}
	return err
}

type watchedStable struct {
	raft.StableStore
	p        *Process
	voteTerm uint64 // Raft sets it first, and then the candidate, on one goroutine
}

func (s *watchedStable) SetUint64(key []byte, value uint64) error {
	if err := s.StableStore.SetUint64(key, value); err != nil {
		return err
	}
	switch string(key) {
	case keyTerm:
		s.p.step(func(n *nodeState) { n.setTerm(value) })
	case keyVoteTerm:
		s.voteTerm = value
	}
	return nil
}

func (s *watchedStable) Set(key, value []byte) error {
	if string(key) != keyCandidate {
		return s.StableStore.Set(key, value)
	}
	b := ballot{s.voteTerm, string(value)}
	s.p.step(func(n *nodeState) { n.ballots[b] = true })
	if err := s.StableStore.Set(key, value); err != nil {
		return err
	}
	s.p.step(func(n *nodeState) { n.vote(b) })
	return nil
}

// fullTransport has the optional methods that Raft looks for.
type fullTransport interface {
	raft.Transport
	raft.WithPreVote
	raft.WithClose
}

type watchedTransport struct {
	fullTransport
	p *Process
}

func (t watchedTransport) AppendEntries(id raft.ServerID, addr raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	t.p.step(func(n *nodeState) { n.lead(req.Term) })
	return t.fullTransport.AppendEntries(id, addr, req, resp)
}

func (t watchedTransport) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	t.p.step(func(n *nodeState) { n.candidacy = max(n.candidacy, req.Term) })
	err := t.fullTransport.RequestVote(id, addr, req, resp)
	if err == nil && resp.Granted {
		t.p.step(func(n *nodeState) {
			n.node(string(id)).grant(ballot{req.Term, n.id}, position{req.LastLogIndex, req.LastLogTerm})
		})
	}
	return err
}
