package cluster_test

import (
	"errors"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster"
	ct "warren/cluster/clustertest"
	"warren/cluster/transport"
)

// TestViolationsStopTheNode: a node that is asked to violate Raft's safety stops, and keeps its
// log.
func TestViolationsStopTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		toLeader, snapshot bool
		laterTerm          uint64
	}{
		"a follower meets a second leader": {},
		"a leader meets a second leader":   {toLeader: true},
		"a committed entry is overwritten": {laterTerm: 1},
		"an entry of a snapshot is, too":   {laterTerm: 1, snapshot: true},
	} {
		t.Run(name, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				failures := make(chan error, 3)
				_, nodes := memCluster(t, 3, func(cfg *cluster.Config) { cfg.OnFail = func(err error) { failures <- err } })
				leader := ct.WaitLeader(t, nodes...)
				others := ct.Followers(nodes, leader)
				rogue, victim := others[0], others[1]
				if c.toLeader {
					victim = leader
				}
				ct.Put(t, leader, ct.Batch(0, 10))
				time.Sleep(time.Second)
				if c.snapshot {
					if err := victim.Snapshot(); err != nil {
						t.Fatal(err)
					}
				}
				term, last := leader.Leader().Term, leader.LastIndex()
				resp, _ := rogue.SendAppend(victim.Config.ID, &raft.AppendEntriesRequest{
					Term: term + c.laterTerm, PrevLogEntry: last - 1, PrevLogTerm: term,
					Entries: []*raft.Log{{Index: last, Term: term + c.laterTerm, Data: ct.Batch(9, 10)}},
				})
				if resp.Success || len(failures) != 1 || !errors.Is(<-failures, cluster.ErrDiverged) {
					t.Fatalf("the append succeeds: %v, or the node does not stop", resp.Success)
				}
				victim.End()
				victim = victim.Restart(nil)
				if victim.LastIndex() < last {
					t.Errorf("its log ends with entry %d, want %d", victim.LastIndex(), last)
				}
			})
		})
	}
}

// TestLateAppendAfterSnapshot: an append of entry 1 arrives after a snapshot has replaced the log.
func TestLateAppendAfterSnapshot(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, leader, follower, _ := installedCluster(t)
		follower.Kill()
		follower = follower.Restart(nil) // now Raft knows that its log is empty
		settled(t, []*ct.Node{leader, follower})
		var resp raft.AppendEntriesResponse
		ct.Eventually(t, "an answer", func() (answered bool) { // pooled connections lead to the old process
			resp, _ = leader.SendAppend(follower.Config.ID, &raft.AppendEntriesRequest{
				Term: leader.Leader().Term, Entries: []*raft.Log{{Index: 1, Term: 1, Type: raft.LogNoop}},
			})
			return resp.Term > 0
		})
		if follower.FirstIndex() == 1 {
			t.Fatal("the log begins again with entry 1")
		}
		ct.Put(t, leader, ct.Batch(20, 10))
		ct.Eventually(t, "the next entry", hasAll(follower, 0, 21))
	})
}

// lateSnapshots holds up the node's first snapshot just after it is stored.
type lateSnapshots struct {
	raft.SnapshotStore
	first   atomic.Bool
	release chan struct{}
}

type lateSink struct {
	raft.SnapshotSink
	release chan struct{}
}

func (s *lateSnapshots) Create(v raft.SnapshotVersion, index, term uint64, members raft.Configuration, membersIndex uint64, t raft.Transport) (raft.SnapshotSink, error) {
	sink, err := s.SnapshotStore.Create(v, index, term, members, membersIndex, t)
	if err == nil && !s.first.Swap(true) {
		sink = lateSink{sink, s.release}
	}
	return sink, err
}

func (s lateSink) Close() error {
	err := s.SnapshotSink.Close()
	<-s.release
	return err
}

// TestOwnSnapshotEndsLate: a follower's own snapshot ends after it has installed a newer one, so
// Raft takes the end of its former log for its last entry (hashicorp/raft#248).
func TestOwnSnapshotEndsLate(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := memCluster(t, 3, func(cfg *cluster.Config) { cfg.TrailingBytes, cfg.RetentionBytes = 1, 1 })
		leader := ct.WaitLeader(t, nodes...)
		follower, late := ct.Followers(nodes, leader)[0], &lateSnapshots{release: make(chan struct{})}
		follower.Kill()
		follower = follower.Restart(func(cfg *cluster.Config) { late.SnapshotStore, cfg.SnapshotStore = cfg.SnapshotStore, late })
		ct.Put(t, leader, ct.Batch(0, 100))
		ct.Eventually(t, "the first entry", hasAll(follower, 0, 1))
		end, term := follower.LastIndex(), leader.Leader().Term
		done := make(chan error)
		go func() { done <- follower.Snapshot() }()
		net.Cut(host(leader)[0], host(follower)[0])
		for i := range uint64(19) {
			ct.Put(t, leader, ct.Batch(1+i, 100))
		}
		if err := leader.Snapshot(); err != nil {
			t.Fatal(err)
		}
		net.Reset(host(leader)[0], host(follower)[0]) // drops the appends on their way
		net.Heal()
		ct.Eventually(t, "the snapshot", func() bool { return follower.Machine.Restores() == 1 })
		close(late.release)
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		ct.Eventually(t, "an answer", func() bool {
			resp, _ := leader.SendAppend(follower.Config.ID, &raft.AppendEntriesRequest{
				Term: term, PrevLogEntry: end, PrevLogTerm: term, Entries: []*raft.Log{{Index: end + 1, Term: term, Data: ct.Batch(1, 100)}},
			})
			return resp.Term > 0
		})
		if follower.FirstIndex() == end+1 {
			t.Fatal("the log begins again inside the snapshot")
		}
		ct.Put(t, leader, ct.Batch(20, 10))
		ct.Eventually(t, "the next entry", hasAll(follower, 0, 21))
	})
}

// TestVoteForAnUnknownVoter: a voter may have missed the promotion of the only node that can be
// elected. So it votes for a longer log, whether or not it knows the candidate.
func TestVoteForAnUnknownVoter(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		_, nodes := memCluster(t, 3, nil)
		leader := ct.WaitLeader(t, nodes...)
		settled(t, nodes)
		term := leader.Leader().Term
		granted, err := leader.AskVote(ct.Followers(nodes, leader)[0].Config.ID, "promoted", term+1)
		if !granted || err != nil {
			t.Errorf("the candidate gets no vote: %v", err)
		}
	})
}

// TestOnlyVotersConfirmALeader: a leader that is cut off with a member without a vote is not
// confirmed.
func TestOnlyVotersConfirmALeader(t *testing.T) {
	inVirtualTime(t, func(t *testing.T) {
		net, nodes := memCluster(t, 3, func(c *cluster.Config) { c.MaxVoters = 3 })
		leader := ct.WaitLeader(t, nodes...)
		others := ct.Followers(nodes, leader)
		guest := ct.Open(t, memConfig(net, 3, 3))
		ct.Put(t, guest, ct.Batch(0, 10))
		settled(t, append(nodes, guest))
		if err := leader.VerifyLeader(); err != nil {
			t.Errorf("with all voters: %v", err)
		}
		net.Partition(append(host(leader), host(guest)...), append(host(others[0]), host(others[1])...))
		if err := leader.VerifyLeader(); !errors.Is(err, cluster.ErrNoLeader) {
			t.Errorf("with one voter of three: %v", err)
		}
		net.Heal()
	})
}

// riggedVotes holds back all pre-votes until release is closed. Then one voter grants all votes.
type riggedVotes struct {
	*transport.Transport
	raft    *raft.Raft
	voter   atomic.Value // a raft.ServerID; votes are not rigged without it
	release chan struct{}
}

func (r *riggedVotes) RequestPreVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	if r.voter.Load() == nil {
		return r.Transport.RequestPreVote(id, addr, req, resp)
	}
	<-r.release
	resp.Term, resp.Granted = req.Term, r.voter.Load() == id
	return nil
}

func (r *riggedVotes) RequestVote(id raft.ServerID, addr raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	if r.voter.Load() == nil {
		return r.Transport.RequestVote(id, addr, req, resp)
	}
	resp.Term, resp.Granted = req.Term, r.voter.Load() == id
	return nil
}

// TestCandidateKeepsItsVoters: a candidate among three voters needs two votes. If it learned of a fourth
// voter during its pre-vote, it would still win with two.
func TestCandidateKeepsItsVoters(t *testing.T) {
	for _, news := range []string{"entry", "truncation", "snapshot"} {
		t.Run(news, func(t *testing.T) {
			inVirtualTime(t, func(t *testing.T) {
				rigs := make(map[string]*riggedVotes)
				net, nodes := namedCluster(t, 4, func(cfg *cluster.Config) {
					r := &riggedVotes{release: make(chan struct{})}
					rigs[cfg.ID] = r
					cfg.NewRaft = func(c *raft.Config, f raft.FSM, l raft.LogStore, s raft.StableStore, ss raft.SnapshotStore, tr raft.Transport) (_ *raft.Raft, err error) {
						r.Transport = tr.(*transport.Transport)
						r.raft, err = raft.NewRaft(c, f, l, s, ss, r)
						return r.raft, err
					}
				})
				leader, candidate := nodes[0], nodes[1]
				rig := rigs[candidate.Config.ID]
				id, addr := raft.ServerID(candidate.Config.ID), raft.ServerAddress(candidate.Config.ID)
				rig.voter.Store(raft.ServerID(nodes[2].Config.ID))
				isolate(net, candidate)

				// The test speaks for a leader of the next term.
				head := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("next"), Addr: []byte("next")}
				term, last := leader.Leader().Term, candidate.LastIndex()
				send := func(entries ...*raft.Log) {
					req := &raft.AppendEntriesRequest{RPCHeader: head, Term: term + 1, PrevLogEntry: last, PrevLogTerm: term, Entries: entries}
					if err := rig.NetworkTransport.AppendEntries(id, addr, req, new(raft.AppendEntriesResponse)); err != nil {
						t.Fatal(err)
					}
				}
				four := rig.raft.GetConfiguration().Configuration()
				three := four.Clone()
				three.Servers = slices.DeleteFunc(three.Servers, func(s raft.Server) bool { return string(s.ID) == nodes[3].Config.ID })
				removal := &raft.Log{Index: last + 1, Term: term, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(three)}
				send(removal)
				ct.Eventually(t, "the pre-vote", func() bool { return rig.raft.State() == raft.Candidate })

				if news != "snapshot" { // a snapshot needs no late Stand
					if err := rig.TimeoutNow(id, addr, &raft.TimeoutNowRequest{RPCHeader: head}, new(raft.TimeoutNowResponse)); err != nil {
						t.Fatal(err)
					}
				}
				switch news {
				case "entry":
					send(removal, &raft.Log{Index: last + 2, Term: term + 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(four)})
				case "truncation":
					send(&raft.Log{Index: last + 1, Term: term + 1, Type: raft.LogNoop})
				case "snapshot":
					ct.Put(t, leader, ct.Batch(0, 10))
					ct.Put(t, leader, ct.Batch(1, 10))
					taken := rigs[leader.Config.ID].raft.Snapshot()
					if err := taken.Error(); err != nil {
						t.Fatal(err)
					}
					meta, data, err := taken.Open()
					if err != nil {
						t.Fatal(err)
					}
					defer data.Close()
					_ = rig.NetworkTransport.InstallSnapshot(id, addr, &raft.InstallSnapshotRequest{ // the candidate refuses it
						RPCHeader: head, SnapshotVersion: meta.Version, Term: term + 1, LastLogIndex: meta.Index, LastLogTerm: meta.Term,
						Configuration: raft.EncodeConfiguration(four), ConfigurationIndex: meta.ConfigurationIndex, Size: meta.Size,
					}, new(raft.InstallSnapshotResponse), data)
				}
				close(rig.release)
				time.Sleep(100 * time.Millisecond)
				if voters := candidate.Voters(); rig.raft.State() != raft.Leader || len(voters) != 3 {
					t.Errorf("with two votes of the voters %v, the node is %v", voters, rig.raft.State())
				}
			})
		})
	}
}
