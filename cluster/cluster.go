// Package cluster is one Raft group. It takes batches to the leader and into the replicated log,
// decides which nodes are members, and says which node leads and which are lost. The state machine
// (Config.FSM) gives the batches their meaning. See DESIGN.md.
package cluster

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/formation"
	"warren/cluster/liveness"
	"warren/cluster/members"
	"warren/cluster/mux"
	"warren/cluster/store"
	"warren/cluster/transport"
	"warren/cluster/vfs"
)

// Cluster is this node's part in the cluster. All methods may be called from any goroutine.
type Cluster struct {
	cfg    Config
	log    *slog.Logger
	ctx    context.Context // ends when the node stops
	cancel context.CancelFunc
	wg     sync.WaitGroup // goroutines that end with ctx
	wakeup chan struct{}  // for the steward

	state     *formation.State
	formation *formation.Formation
	members   *members.Members
	judge     *liveness.Judge

	store     *store.Store
	transport *transport.Transport
	raft      atomic.Pointer[raft.Raft]
	submitter *submitter
	proposals *proposals
	leaders   *leaderWatch
	elections *elections
	losses    *lossWatch
	reporter  *reporter
	retention *retention

	transferring chan struct{} // has a value during a transfer of leadership

	applied       atomic.Pointer[configuration]
	reconfiguring chan struct{} // held by reconfigure

	stopped  atomic.Bool // Raft is being shut down
	drained  atomic.Bool // this node leaves leading to others
	slowDisk atomic.Pointer[slowDisk]
	applying atomic.Bool // the state machine has entries that it has not finished

	closing  sync.Once
	closeErr error

	mu         sync.Mutex
	waiting    string
	waitLogged time.Time
}

// Open starts the node. It does not wait for a leader or a cluster; Stats().Waiting says what the
// node waits for.
func Open(cfg Config) (*Cluster, error) {
	if err := cfg.check(); err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	c := &Cluster{
		cfg: cfg, log: cfg.Logger.With("node", cfg.Name),
		wakeup: make(chan struct{}, 1), transferring: make(chan struct{}, 1), reconfiguring: make(chan struct{}, 1),
	}
	c.applied.Store(new(configuration))
	c.ctx, c.cancel = context.WithCancel(context.Background())
	if err := c.open(); err != nil {
		return nil, fmt.Errorf("cluster: %w", err)
	}
	return c, nil
}

// open starts everything, from the disk outwards. After an error it closes what it has opened.
func (c *Cluster) open() (err error) {
	var undo []func() error
	defer func() {
		if err == nil {
			return
		}
		c.cancel()
		for i := len(undo) - 1; i >= 0; i-- {
			err = errors.Join(err, undo[i]())
		}
	}()

	files, err := c.cfg.store().Files("")
	if err != nil {
		return fmt.Errorf("data directory: %w", err)
	}
	snapshot, err := c.newest()
	if err != nil {
		return err
	}
	if c.state, err = formation.Open(files, c.cfg.ID, c.cfg.store().Remains(snapshot.Index)); err != nil {
		return err
	}
	if c.store, err = store.Open(c.cfg.store()); err != nil {
		return err
	}
	undo = append(undo, c.store.Close)
	if err := c.checkLog(snapshot); err != nil {
		return err
	}
	if err := c.resumeBootstrap(snapshot); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}

	c.judge = liveness.New(c.cfg.Timing.beat())
	if c.members, err = members.New(c.membersConfig(files)); err != nil {
		return err
	}
	undo = append(undo, c.members.Close)
	c.formation = formation.New(formation.Config{
		Node: c.cfg.ID, Expect: c.cfg.Expect, Retry: c.cfg.Timing.Retry, Belongs: c.belongs, Wake: c.wake, Logger: c.log,
		Join: slices.DeleteFunc(slices.Clone(c.cfg.Join), func(a string) bool { return a == c.members.Addr() }),
	}, c.state, c.members)

	c.transport = transport.New(transport.Config{
		ID: c.cfg.ID, Context: c.ctx, Dial: c.members.Dial, Log: c.store.Log, Raft: raftView{c}, Logger: c.newRaftLog(),
		Shorten: c.cfg.Shorten,
	})
	undo = append(undo, c.transport.Close)
	c.proposals = newProposals(c)
	c.leaders = newLeaderWatch(c)
	c.elections = newElections(c)
	c.losses = &lossWatch{c: c}
	c.reporter = newReporter(c)
	c.retention = newRetention(c)
	c.store.Log.Lead(raftView{c}.Leads, c.transport.Written)
	c.submitter = newSubmitter(c)
	undo = append(undo, func() error { <-c.submitter.stop(); return nil })
	fsm := &applier{
		fsm: c.cfg.FSM, onDisk: c.store.Log.WaitOnDisk, stopped: &c.stopped, busy: &c.applying,
		committed: c.committed, config: c.configured, restored: c.snapshotRestored,
	}
	r, err := c.cfg.NewRaft(c.raftConfig(), fsm, guardedLog{c.store.Log, c}, c.store.Stable, c.cfg.SnapshotStore, c.transport)
	if err != nil {
		return fmt.Errorf("start raft: %w", err)
	}
	undo = append(undo, func() error { return r.Shutdown().Error() })
	c.raft.Store(r)
	if err := c.bootstrap(); err != nil {
		return fmt.Errorf("bootstrap: %w", err)
	}

	if err := c.members.Start(c.service()); err != nil {
		return err
	}
	if len(c.servers()) == 1 {
		c.standFirst()
	}
	c.store.Disk.RaftRuns()
	c.wg.Go(func() { c.cfg.Pulse.Run(c.ctx) })
	c.wg.Go(c.retention.run)
	c.wg.Go(func() { c.judge.Run(c.ctx, c.cfg.Pulse.Every(0).C) })
	for _, run := range []func(){c.leaders.run, c.leaders.announce, c.elections.run, c.losses.run, c.reporter.run, c.steward, c.watchDisk} {
		c.wg.Go(run)
	}
	c.log.Debug("cluster node started", "id", c.cfg.ID, "addr", c.Addr(), "cluster", c.ID(), "process", c.state.Process())
	return nil
}

func (c *Cluster) membersConfig(files vfs.FS) members.Config {
	cfg, t := c.cfg, c.cfg.Timing
	return members.Config{
		ID: cfg.ID, Name: cfg.Name, Process: c.state.Process(), Cluster: c.state.Cluster(), Replaces: c.state.Replaces(),
		BindAddr: cfg.BindAddr, AdvertiseAddr: cfg.AdvertiseAddr, Join: cfg.Join, Expect: cfg.Expect, Tags: cfg.Tags,
		Secrets: cfg.Secrets, TLSListen: cfg.TLSListen, TLSDial: cfg.TLSDial,
		Network: cfg.Network, Files: files, Judge: c.judge, Raft: raftView{c}, Times: cfg.Times,
		Pulse: cfg.Pulse, Ping: t.Ping, LinkTimeout: t.LinkTimeout, Dial: t.Dial, Retry: t.Retry,
		Errors:  []error{ErrNoLeader, ErrNoSuchNode, ErrQuorum, ErrLastVoter, ErrAmbiguous, ErrDrained, ErrLagging},
		Changed: c.wake, Fail: c.Fail, Logger: c.log,
	}
}

// service has this node's handlers for other nodes.
func (c *Cluster) service() members.Service {
	calls := map[string]members.Handler{
		methodPosition: c.onPosition, methodJoin: c.onJoin, methodMember: c.onMember, methodIntroduce: c.onIntroduce,
		methodRemove: c.onRemove, methodTransfer: c.onTransfer, methodStandIn: c.onStandIn,
		methodDiskLatency: c.onDiskLatency, methodCatchUp: c.onCatchUp, methodDescribe: c.onDescribe,
	}
	maps.Copy(calls, c.cfg.Handlers)
	streams := c.transport.Streams()
	streams[mux.Propose] = c.takeBatches
	return members.Service{Streams: streams, Open: c.formation.Handlers(), ByMembers: calls}
}

// raftView is this node's Raft as packages members and transport see it.
type raftView struct{ c *Cluster }

func (v raftView) Leads() bool       { r := v.c.raftNow(); return r != nil && r.State() == raft.Leader }
func (v raftView) LastIndex() uint64 { return v.c.raftNow().LastIndex() }

func (v raftView) Leading() (uint64, bool) { return v.c.leadingTerm() }
func (v raftView) IsCandidate() bool       { return v.c.raftNow().State() == raft.Candidate }
func (v raftView) Servers() []raft.Server  { return v.c.servers() }

// Follows reads the term before and after the leader, so that both belong together.
func (v raftView) Follows(leader string, term uint64) bool {
	r := v.c.raftNow()
	before := r.CurrentTerm()
	_, id := r.LeaderWithID()
	return before == term && string(id) == leader && r.CurrentTerm() == term
}

func (v raftView) Snapshot() (index, term uint64) {
	newest, _ := v.c.newest() // zeros after an error
	return newest.Index, newest.Term
}

func (v raftView) HasEntry(index, term uint64) bool {
	var l raft.Log
	log := v.c.store.Log
	return v.c.snapshotIndex() >= index || log.Read(index, &l) == nil && l.Term == term && log.WaitOnDisk(index) == nil
}

// checkLog refuses a data directory of which a part is missing or damaged. A node that lost its log
// would vote and answer as if it had forgotten nothing.
func (c *Cluster) checkLog(snapshot raft.SnapshotMeta) error {
	last, err := c.store.Log.LastIndex()
	if _, written := c.state.Founders(); err == nil && written && last == 0 && snapshot.Index == 0 {
		return fmt.Errorf("%w: the log in %s is gone, and the node has taken part in cluster %s", ErrDamaged, c.cfg.DataDir, c.state.Cluster())
	}
	if err == nil {
		err = c.store.Check(snapshot.Index)
	}
	if err == nil {
		err = c.store.Outrun(snapshot.Index, snapshot.Term)
	}
	if err != nil {
		return fmt.Errorf("read log: %w", err)
	}
	return nil
}

// newest describes the newest snapshot. Its index is 0 if there is none.
func (c *Cluster) newest() (raft.SnapshotMeta, error) {
	all, err := c.cfg.SnapshotStore.List()
	if err != nil {
		return raft.SnapshotMeta{}, fmt.Errorf("list snapshots: %w", err)
	}
	if len(all) == 0 {
		return raft.SnapshotMeta{}, nil
	}
	return *all[0], nil
}

func (c *Cluster) raftConfig() *raft.Config {
	conf := raft.DefaultConfig()
	t := c.cfg.Timing
	conf.LocalID = raft.ServerID(c.cfg.ID)
	// Raft's own timers are a backstop: elections judges earlier.
	conf.HeartbeatTimeout, conf.ElectionTimeout, conf.LeaderLeaseTimeout = t.Lease(), t.Lease(), t.Lease()
	conf.CommitTimeout = t.Commit
	conf.MaxAppendEntries = transport.MaxEntries
	conf.BatchApplyCh = true // else a group commit finds one entry at a time
	conf.ShutdownOnRemove = false
	conf.TrailingLogs = math.MaxUint64         // retention truncates the log
	conf.SnapshotInterval = 10_000 * time.Hour // never: the owner calls Snapshot
	conf.SnapshotThreshold = 1 << 62
	conf.Logger = c.newRaftLog()
	conf.NoLegacyTelemetry = true
	return conf
}

// ID is the id of the cluster that the node belongs to, which never changes, or "".
func (c *Cluster) ID() string { return c.members.Cluster() }

func (c *Cluster) raftNow() *raft.Raft { return c.raft.Load() }

// Addr is the address that other nodes dial, host:port.
func (c *Cluster) Addr() string { return c.members.Addr() }

// leadingTerm returns the term in which this node leads. Raft leaves the leader's state before it
// changes the term. So if the term is the same before and after, the state belongs to it.
func (c *Cluster) leadingTerm() (uint64, bool) {
	r := c.raftNow()
	if r == nil {
		return 0, false
	}
	before := r.CurrentTerm()
	if r.State() != raft.Leader || r.CurrentTerm() != before {
		return 0, false
	}
	return before, true
}

// Leader returns the leader, as far as this node knows.
func (c *Cluster) Leader() Leader {
	l, _ := c.leaders.current()
	return l
}

// IsLeader reports whether this node leads, as far as it knows.
func (c *Cluster) IsLeader() bool { return c.Leader().Self }

// IsFounder reports whether this node was a member when the cluster was formed.
func (c *Cluster) IsFounder() bool {
	founders, _ := c.state.Founders()
	return len(founders) > 0
}

// Call asks another node, or this one; see members.Call.
func (c *Cluster) Call(ctx context.Context, node, method string, payload []byte) ([]byte, error) {
	return c.members.Call(ctx, node, method, payload)
}
