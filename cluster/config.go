package cluster

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/hashicorp/raft"

	"warren/cluster/events"
	"warren/cluster/members"
	"warren/cluster/pulse"
	"warren/cluster/store"
	"warren/cluster/transport"
	"warren/cluster/vfs"
)

// Config describes a node: its identity, the nodes it looks for, and the state machine it runs.
type Config struct {
	// ID identifies the node permanently, whatever its address. A node whose data directory was
	// deleted gets a new one. At most 128 letters, digits, '.', '_', '-', '@'.
	ID string
	// Name is for people; default: the id.
	Name string
	// DataDir holds the log, term and vote, and what the node knows of its cluster. Only this
	// package uses it, and creates it if it is missing.
	DataDir string

	// BindAddr is where the node listens, with TCP and UDP on the same port. An empty host means
	// all addresses, port 0 any free port.
	BindAddr string
	// AdvertiseAddr is the host:port that other nodes dial; default: BindAddr, where this machine's
	// first private address replaces an empty or zero host. Other nodes resolve a host name each
	// time they dial.
	AdvertiseAddr string

	// Join lists addresses (host:port) of nodes to look for. It may contain this node itself, and
	// names that do not resolve yet.
	Join []string
	// Expect is the number of nodes that form a new cluster. Without Join, and with 0 or 1, a new
	// node forms a cluster alone. With Join, and 0 or 1, it only joins an existing one.
	Expect int

	// FSM is the state machine. It gets commands only, and their answers are not used.
	FSM raft.BatchingFSM
	// Prepare is called on the leader with each batch, in the order of the log, right before the
	// batch enters it. It may change the first transport.Prepared bytes. It must be fast, because it
	// holds a lock.
	Prepare func(batch []byte)
	// Times returns this node's clocks for the answer to a ping; see Clocks. It must not block. May
	// be nil.
	Times func() Times

	// Inspect returns the number of commands in a batch, and its patience: how long after the log's
	// rest the leader may still hold it for a shared write (see pacer). A batch without patience is
	// written at once, as are all batches if Inspect is nil.
	Inspect func(batch []byte) (commands int, patience time.Duration)

	// Secrets protect the port: each node must know one of them. A node proves the first one and
	// accepts all. To change the secret, add the new one as second on all nodes, then make it the
	// first, then remove the old one. Without secrets every connection is accepted.
	Secrets []string

	// TLSListen and TLSDial encrypt the connections between nodes; set both or none. Each side must
	// verify the other. Secrets encrypt gossip's packets, which TLS does not cover.
	TLSListen, TLSDial *tls.Config

	// Tags are spread by gossip and appear in Members, such as the addresses of other listeners.
	// Together they may have about 300 bytes.
	Tags map[string]string

	// Timing changes defaults, for tests mostly.
	Timing Timing
	// Pulse wakes what the cluster does periodically, while the cluster is open. The owner may use it
	// too; see NewPulse.
	Pulse *pulse.Pulse
	// MaxVoters bounds how many members vote; the others only follow. Default 5: more voters make
	// every commit slower and protect against no likely failure.
	MaxVoters int
	// SnapshotStore keeps the snapshots of FSM.
	SnapshotStore raft.SnapshotStore
	// Shorten is called before a snapshot is sent to a node. It may leave out of the snapshot, which
	// SnapshotStore has opened, what the node already has. It returns the size of the rest. May be
	// nil.
	Shorten func(ctx context.Context, to string, snapshot io.Reader) (size int64, err error)
	// TrailingBytes is how much log always remains behind a snapshot, for nodes that lag a little;
	// default and max: 64 MiB.
	TrailingBytes int
	// RetentionBytes is the max size of the log behind a snapshot while a member needs it; default:
	// TrailingBytes.
	RetentionBytes int64
	// SnapshotSize returns about how many bytes a snapshot for another node has. A member gets a
	// snapshot if that is smaller than the log that it needs. May be nil.
	SnapshotSize func() int64
	// DiskLow reports whether the disk is almost full. Then RetentionBytes also limits the log for a
	// member that has just received a snapshot. May be nil.
	DiskLow func() bool
	// SegmentBytes is the size of the log's files; default and most: 64 MiB.
	SegmentBytes int
	// DiskMonitor measures the latency of the disk. The owner passes one if it reports the operations
	// of FSM and SnapshotStore to it. May be nil.
	DiskMonitor *vfs.Monitor
	// Storage replaces the files below DataDir, for tests.
	Storage store.Storage
	// Network replaces the operating system's, for tests.
	Network members.Network
	// NewRaft replaces raft.NewRaft, for tests that watch or disturb what Raft does.
	NewRaft NewRaftFunc

	// Handlers answer Call from other nodes, by method name.
	Handlers map[string]Handler
	// OnLeader gets each change of the leader, in order, as this node sees it. It may block.
	OnLeader func(Leader)
	// OnLed gets, every few hundred milliseconds, how much longer this node has had a leader with a
	// majority. Time in which this process was paused does not count. It must not block. May be nil.
	OnLed func(time.Duration)
	// OnLost is called on the leader if a node's process is gone, if the node was unreachable for
	// Timing.NodeGrace, or if it was removed. It is called again every few seconds, and by a new
	// leader, while this remains true. logEnd is an index of the log: later entries may come from a
	// process that has returned. OnLost may block.
	OnLost func(nodeID string, logEnd uint64)
	// OnEvent gets what this node sees happen to the cluster, in order. It must not block. May be nil.
	OnEvent func(events.Event)
	// Registered returns the ids of the nodes that the state machine knows. The leader reports them
	// as lost if they are not members. If it is nil, the leader reports no removed node.
	Registered func() []string

	// OnSync gets the duration of each sync of the log. It must not block. May be nil.
	OnSync func(time.Duration)
	// OnFail is called once if Raft's files cannot be read or written, or if the disk has stalled
	// (Timing.DiskFail). From then on nothing is confirmed or applied. The owner must call Shutdown
	// and end the process, even if Shutdown hangs, because the system may block a thread that waits
	// for the disk. OnFail must not block.
	OnFail func(error)

	// Logger: nil means slog.Default().
	Logger *slog.Logger
}

// NewRaftFunc is the type of raft.NewRaft.
type NewRaftFunc func(*raft.Config, raft.FSM, raft.LogStore, raft.StableStore, raft.SnapshotStore, raft.Transport) (*raft.Raft, error)

// Timing holds all durations. A zero field means its default.
type Timing struct {
	Heartbeat time.Duration // how long a leader may be silent before the others elect another one; default 500 ms
	Commit    time.Duration // hashicorp/raft's own commit notices, a backstop for ours; default 200 ms

	NodeGrace time.Duration // how long a node may be unreachable before OnLost; default 10 s
	GoneGrace time.Duration // how long a node that refuses connections may do so before OnLost; default 1 s

	DiskStall time.Duration // how long the disk of a leader may be slow or stalled before it hands over; default 2 s, negative: never
	DiskFail  time.Duration // duration of a read or write after which the node fails (OnFail); default 20 s, negative: never

	Ping        time.Duration // between pings to another node; default 1 s, or NodeGrace/5 if that is less
	LinkTimeout time.Duration // silence after which a connection is broken; default 5 s, at least 3×Ping
	Dial        time.Duration // limit to connect and greet; default 2 s

	Retry time.Duration // between attempts to find, form or join a cluster; default 500 ms
}

const (
	// callTime bounds questions to other nodes.
	callTime = 5 * time.Second
	// transferTime bounds a transfer of leadership.
	transferTime = 3 * time.Second
)

// leases is how many heartbeats a leader remains one without hearing from a majority.
const leases = 5

// Lease is how long a leader may believe that it leads after another one was elected.
func (t Timing) Lease() time.Duration { return leases * t.withDefaults().Heartbeat }

// beat is how often a node looks whether it has heard of the leader. Pings need beats too, so a long
// Heartbeat must not make them rare.
func (t Timing) beat() time.Duration { return min(t.withDefaults().Heartbeat, time.Second) / 4 }

// NewPulse returns a Pulse for a cluster with this timing.
func NewPulse(t Timing) *pulse.Pulse { return pulse.New(t.beat()) }

func (t Timing) withDefaults() Timing {
	def := func(d *time.Duration, v time.Duration) {
		if *d <= 0 {
			*d = v
		}
	}
	def(&t.Heartbeat, 500*time.Millisecond)
	def(&t.Commit, 200*time.Millisecond)
	def(&t.NodeGrace, 10*time.Second)
	def(&t.GoneGrace, time.Second)
	if t.DiskStall == 0 {
		t.DiskStall = 2 * time.Second
	}
	if t.DiskFail == 0 {
		t.DiskFail = 20 * time.Second
	}
	def(&t.Ping, min(time.Second, t.NodeGrace/5))
	def(&t.LinkTimeout, 5*time.Second)
	t.LinkTimeout = max(t.LinkTimeout, 3*t.Ping)
	def(&t.Dial, 2*time.Second)
	def(&t.Retry, 500*time.Millisecond)
	return t
}

// Handler answers one Call; see members.Handler.
type Handler = members.Handler

// Leader is the leader as one node sees it.
type Leader struct {
	ID    string // empty if there is none
	Term  uint64 // Raft term
	Self  bool   // this node leads
	Known bool   // there is a leader
}

// Member is a node of the cluster, or a node that may join it.
type Member struct {
	ID     string
	Name   string            // empty if unknown
	Addr   string            // host:port, empty if unknown
	Member bool              // part of the Raft configuration
	Voter  bool              // votes
	Leader bool              // leads
	Self   bool              // this node
	Alive  bool              // see members.Alive
	Tags   map[string]string // see Config.Tags
	// Drained says that the node leaves leading to others; see SetDrained.
	Drained bool
	// Problem says why this node and the member do not reach each other, and what to do. It is empty
	// if the member's process has ended.
	Problem string
}

// Stats are numbers of the local Raft node.
type Stats struct {
	State         string // Follower, Candidate, Leader, Shutdown
	Term          uint64
	CommitIndex   uint64
	AppliedIndex  uint64 // given to the state machine, which may still work on it
	LastLogIndex  uint64
	SnapshotIndex uint64 // last entry in the newest snapshot
	Waiting       string // what the node waits for before it can take part; empty if nothing
}

// Answer is what became of a proposed batch.
type Answer uint8

// The answers to Propose.
const (
	// Unknown: the batch may be in the log, now or later, or may not.
	Unknown Answer = iota
	// Committed: the batch is in the log for good. The local state machine may
	// not have applied it yet.
	Committed
	// Refused: the batch is not in the log, and this attempt will not put it there.
	Refused
)

func (a Answer) String() string {
	switch a {
	case Committed:
		return "committed"
	case Refused:
		return "refused"
	default:
		return "unknown"
	}
}

// Errors of Call; see package members.
var (
	ErrClosed      = members.ErrClosed
	ErrUnreachable = members.ErrUnreachable
	ErrNotSent     = members.ErrNotSent
	ErrNoMethod    = members.ErrNoMethod
	ErrNotMember   = members.ErrNotMember
)

// ErrDamaged means that a file was changed or is missing. Reset the node, so that it joins as a new
// one.
var ErrDamaged = vfs.ErrDamaged

// ErrDiverged means that this node has found one of Raft's safety properties violated, so its
// history may differ from the cluster's. It must stop serving.
var ErrDiverged = errors.New("this node has diverged from the cluster")

// Errors of the operations.
var (
	ErrNoLeader   = errors.New("the cluster has no leader (" + recoverAdvice + ")")
	ErrNoSuchNode = errors.New("no such node in the cluster")
	ErrQuorum     = errors.New("the change would leave the cluster without a majority")
	ErrLastVoter  = errors.New("the last voter is the whole cluster: stop it, and remove its data directory")
	ErrAmbiguous  = errors.New("the name is ambiguous, use an id")
)

// MaxBatch is the largest batch that Propose takes, in bytes.
const MaxBatch = transport.MaxEntry

func (cfg *Config) check() error {
	if err := checkID(cfg.ID); err != nil {
		return err
	}
	if cfg.Name == "" {
		cfg.Name = cfg.ID
	}
	if cfg.DataDir == "" && cfg.Storage == nil {
		return errors.New("no data directory")
	}
	if cfg.FSM == nil || cfg.SnapshotStore == nil {
		return errors.New("no state machine, or no store for its snapshots")
	}
	if cfg.TrailingBytes <= 0 || cfg.TrailingBytes > store.TrailingBytes {
		cfg.TrailingBytes = store.TrailingBytes
	}
	if cfg.RetentionBytes <= 0 {
		cfg.RetentionBytes = int64(cfg.TrailingBytes)
	}
	cfg.TrailingBytes = int(min(int64(cfg.TrailingBytes), cfg.RetentionBytes))
	if cfg.SegmentBytes <= 0 || cfg.SegmentBytes > store.SegmentBytes {
		cfg.SegmentBytes = store.SegmentBytes
	}
	if cfg.MaxVoters <= 0 {
		cfg.MaxVoters = 5
	}
	if cfg.NewRaft == nil {
		cfg.NewRaft = raft.NewRaft
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.DiskMonitor == nil {
		cfg.DiskMonitor = new(vfs.Monitor)
	}
	cfg.Timing = cfg.Timing.withDefaults()
	if cfg.Pulse == nil {
		cfg.Pulse = NewPulse(cfg.Timing)
	}
	return nil
}

func (cfg *Config) store() store.Config {
	return store.Config{Dir: cfg.DataDir, Storage: cfg.Storage, SegmentBytes: cfg.SegmentBytes, Monitor: cfg.DiskMonitor, OnFail: cfg.OnFail, OnSync: cfg.OnSync}
}

func checkID(id string) error {
	if id == "" || len(id) > 128 {
		return fmt.Errorf("node id of %d bytes: 1 to 128 allowed", len(id))
	}
	for _, r := range id {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9',
			r == '.', r == '_', r == '-', r == '@':
		default:
			return fmt.Errorf("node id %q: %q is not allowed", id, r)
		}
	}
	return nil
}
