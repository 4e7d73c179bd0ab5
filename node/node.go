// Package node opens, connects and closes the parts of a Warren node. DESIGN.md describes them.
package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"warren/cluster"
	"warren/cluster/events"
	"warren/cluster/pulse"
	"warren/cluster/vfs"
	"warren/fsm"
	"warren/node/alarm"
	"warren/node/certs"
	"warren/node/datadir"
	"warren/node/delivery"
	"warren/node/direct"
	"warren/node/divergence"
	"warren/node/guard"
	"warren/node/leader"
	"warren/node/listen"
	"warren/node/management"
	"warren/node/msgstore"
	"warren/node/observe"
	"warren/node/proposer"
	"warren/node/replica"
	"warren/node/session"
	"warren/node/shovel"
	"warren/node/streams"
	"warren/protocol/mqtt"
)

// A Node is a running node.
type Node struct {
	cfg     Config
	id      string
	uuid    uuid.UUID // id
	log     *slog.Logger
	started time.Time
	clock   *leader.Clock
	version atomic.Uint64          // of the state machine, as applied so far
	changes atomic.Uint64          // of parameters: see fsm.Output.Parameters
	name    atomic.Pointer[string] // of the cluster; see clusterName

	loggedOfflineQoS0 atomic.Bool // see logFirstDrop

	disk     *msgstore.Store
	replica  *replica.Replica
	note     *replica.CrashNote
	guard    *guard.Guard
	proposer *proposer.Proposer
	requests atomic.Uint64 // see broker.originOf
	cluster  *cluster.Cluster
	pulse    *pulse.Pulse // wakes periodic work; beats while the cluster is open
	sessions *delivery.Registry[*session.Session]
	directs  *direct.Carrier
	streams  *streams.Streams
	limits   session.Limits
	tuned    atomic.Pointer[Tuning]
	tally    session.Tally

	targetSize atomic.Int64 // how many nodes the cluster should have; 0: unknown

	mqttTallies       map[mqtt.Version]*session.Tally // messages of MQTT clients
	mqttStatistics    *mqttStatistics
	mqttByPort        vhostMapping
	mqttByCertificate vhostMapping
	attempts          guard.AttemptLog
	latencies         *observe.Latencies
	alarms            *alarm.Exchange
	monitor           *alarm.Monitor
	duties            *leader.Duties
	shovels           *leader.Shovels
	emitter           *observe.Emitter
	journal           *events.Journal
	reads             *reads
	behind            *behind
	detector          *divergence.Detector
	diverged          atomic.Pointer[quarantine] // nil unless the node has diverged
	progress          *progress
	diskMonitor       vfs.Monitor

	announcements chan events.Event // for the journals of the other nodes

	certs        *certs.Store // nil without TLS
	gate         *listen.Gate
	amqp         net.Listener
	clientPorts  []clientPort
	pausable     []*listen.Listener // the TCP listeners of clientPorts
	spare        []*listen.Listener // of these, the ones that the node can do without: see listenUnlessTaken
	api          *management.Server
	http         *http.Server
	metricsHTTP  *http.Server // nil without scrape
	operatorHTTP *http.Server // nil without a socket
	web          net.Listener
	scrape       net.Listener // for Prometheus; nil: none
	webs         net.Listener // nil without TLS

	wired   chan struct{}   // closed when all fields above are set; callbacks wait for it
	ready   chan struct{}   // closed when AMQP connections are first served
	running context.Context // ends with stop
	stop    context.CancelFunc
	stopped <-chan struct{}
	work    sync.WaitGroup // background goroutines
	clients sync.WaitGroup // sessions
	nextID  atomic.Uint64  // last connection number
	backup  atomic.Bool    // one is being taken
	aborted atomic.Uint64  // connections that watchBuffers has closed

	mu           sync.Mutex
	serving      bool // the start is complete
	stalled      bool // nothing can be put in the log
	stalledSince time.Time
	listenErr    error         // why a listener for clients could not be resumed
	low          alarm.Set     // what any node of the cluster is low on
	lowOn        atomic.Uint32 // the alarm.Set of all nodes
	usage        usage
	closing      bool
	service      maintenance
	traffic      [4]uint64 // of connections that have ended; see session.Traffic

	evicting  sync.Mutex // held by evictOldest
	listening sync.Mutex // held by updateListeners
	draining  sync.Mutex // held while the node is drained or revived
	reloading sync.Mutex // held while settings are read again

	hashing sync.Mutex // held while the state is hashed: see broker.State

	ended   chan struct{} // closed by the first of fail and a finished Close
	endOnce sync.Once
	failure error

	defaultUserMu sync.Mutex // an import creates many vhosts at once, and one of them hashes the password
}

// Open starts a node. It returns when the node listens; Ready tells when it
// serves. On an error nothing is left running.
func Open(cfg Config) (*Node, error) {
	cfg = cfg.withDefaults()
	if err := cfg.checkDefaults(); err != nil {
		return nil, err
	}
	if cfg.NodeName == "" {
		host, err := os.Hostname()
		if err != nil {
			return nil, fmt.Errorf("node name: %w", err)
		}
		cfg.NodeName = host
	}
	id, err := datadir.Identify(cfg.DataDir)
	if err != nil {
		return nil, err
	}
	node, err := uuid.Parse(id)
	if err != nil {
		return nil, fmt.Errorf("node id: %w", err)
	}
	if err := cfg.expectFromSet(); err != nil {
		return nil, err
	}
	cfg.fitDisk()
	n := newNode(cfg, id, node)
	if err := n.open(); err != nil {
		n.abandon()
		return nil, err
	}
	return n, nil
}

// newNode returns a node that runs nothing yet.
func newNode(cfg Config, id string, node uuid.UUID) *Node {
	ctx, cancel := context.WithCancel(context.Background())
	n := &Node{
		cfg: cfg, id: id, uuid: node,
		log:     observe.LimitWarnings(cfg.Logger).With("node", cfg.NodeName),
		started: time.Now(),

		mqttTallies: map[mqtt.Version]*session.Tally{mqtt.V31: new(session.Tally), mqtt.V311: new(session.Tally), mqtt.V5: new(session.Tally)},
		sessions:    delivery.NewRegistry[*session.Session](),
		latencies:   observe.NewLatencies(),
		wired:       make(chan struct{}),
		ready:       make(chan struct{}),
		ended:       make(chan struct{}),
		running:     ctx,
		stop:        cancel,
		stopped:     ctx.Done(),
	}
	n.mqttStatistics = n.newMQTTStatistics()
	n.pulse = cluster.NewPulse(n.timing())
	n.tuned.Store(cfg.tuning())
	n.limits.Set(cfg.ConnectionMax, cfg.ChannelMaxPerNode)
	n.limits.Evict = n.evictOldest
	n.limits.Sockets = func() int { _, admitted := n.descriptors(); return admitted }
	n.gate = n.newGate()
	n.emitter = observe.NewEmitter(cfg.NodeName, n.log)
	n.journal, n.announcements = events.Open(datadir.Events(cfg.DataDir), n.log), make(chan events.Event, 16)
	n.reads = &reads{n: n}
	n.behind = newBehind(n)
	n.detector = divergence.NewDetector(id, n.log)
	n.progress = &progress{n: n, targetAt: time.Now()}
	n.openAlarms()
	n.clock = n.newClock()
	n.shovels = leader.NewShovels(leader.ShovelsConfig{
		Broker: broker{n}, Node: id, NodeName: cfg.NodeName, Version: cfg.Version, Grace: cfg.NodeGrace, Logger: n.log,
		Budget: shovel.NewBudget(n.limits.Bytes, n.limits.ConnectionMemory), Reserve: n.reserveShovel,
		LoopbackUsers: cfg.LoopbackUsers, Reserved: cfg.MQTT.Reserved,
	})
	n.version.Store(1)
	n.targetSize.Store(int64(cfg.Expect))
	return n
}

// open starts the parts of the node, each after the parts that it needs.
func (n *Node) open() (err error) {
	ctx := n.running
	go n.journal.Run(ctx) // not part of n.work: Close waits for it only briefly
	// The listeners come first: a port in use is the most likely error, and there is nothing to
	// undo yet. Clients are refused until the node can serve them.
	if n.amqp, err = n.listenClients("amqp", n.cfg.AMQPAddr); err != nil {
		return fmt.Errorf("listen for AMQP: %w", err)
	}
	n.clientPorts = append(n.clientPorts, clientPort{n.amqp, "amqp", n.amqpClients()})
	if err := n.listenMQTT(); err != nil {
		return err
	}
	if n.web, err = n.listenHTTP("http", n.cfg.HTTPAddr); err != nil {
		return fmt.Errorf("listen for HTTP: %w", err)
	}
	if err := n.listenMetrics(); err != nil {
		return err
	}
	if err := n.listenTLS(); err != nil {
		return err
	}
	if reason, err := datadir.Diverged(n.cfg.DataDir); err != nil {
		return err
	} else if reason != "" {
		n.openDiverged(reason)
		return nil
	}
	n.ownEvent(events.Started, "version "+n.cfg.Version)
	// The state machine comes before the log that feeds it, and the proposer before the first entry,
	// because it must see its own entries.
	n.disk, err = msgstore.Open(msgstore.Config{
		Dir: datadir.Messages(n.cfg.DataDir), SegmentBytes: n.cfg.SegmentBytes, Logger: n.log, Room: n.diskRoom,
		Monitor: &n.diskMonitor,
		Damaged: n.end, // such a node could neither serve its consumers nor send a snapshot
	})
	if err != nil {
		return err
	}
	n.clock.ReadLeases(datadir.Leases(n.cfg.DataDir))
	n.openCrashNote()
	n.openMachine()
	// Health checks get an answer while the cluster part opens, which may take long.
	n.openHTTP()
	// The cluster replays the log and may elect this node at once.
	if n.cluster, err = cluster.Open(n.clusterConfig()); err != nil {
		if reason := n.failed(); !errors.Is(err, reason) { // Raft does not say why it could not restore a snapshot
			err = errors.Join(err, reason)
		}
		return fmt.Errorf("open cluster: %w", err)
	}
	n.note.ReplayEnds(n.cluster.Stats().LastLogIndex)
	n.duties = n.newDuties()
	n.api = management.New(n.managementConfig())
	close(n.wired)
	if n.certs != nil {
		n.spawn(func() { n.certs.Watch(ctx, certsCheck, n.log) })
	}
	n.spawn(func() { n.api.Run(ctx) })
	n.spawn(func() { n.snapshots(ctx) })
	n.spawn(func() { n.duties.Run(ctx) })
	n.spawn(func() { n.clock.KeepLeases(ctx, n.pulse.Every(leader.LeasesEvery).C) })
	n.spawn(func() { n.behind.run(ctx) })
	n.spawn(func() { n.compareHashes(ctx) })
	n.spawn(func() { n.giveBackMemory(ctx) })
	n.spawn(func() { n.monitor.Run(ctx) })
	n.spawn(func() { n.watchBuffers(ctx) })
	n.spawn(func() { n.exchangeAlarms(ctx) })
	n.spawn(func() { n.sendAnnouncements(ctx) })
	n.spawn(func() { n.watchUsage(ctx) })
	n.spawn(func() { n.shovels.Run(ctx, n.cluster) })
	n.spawn(func() { n.emitter.Run(ctx, n.replica.View, n.emitterLane) })
	if n.cfg.StatefulSet != nil {
		n.spawn(func() { n.followSet(ctx) })
	}
	n.log.Info("node opened, not ready for clients yet", "id", n.id)
	for _, l := range n.listeners() {
		n.log.Info("listener", "protocol", l.Protocol, "addr", net.JoinHostPort(l.Address, strconv.Itoa(l.Port)))
	}
	// Clients last: they need an epoch.
	n.spawn(func() { n.serveWhenOpened(ctx) })
	return nil
}

// openMachine creates the state machine, and the proposer of its commands.
func (n *Node) openMachine() {
	n.usage.wake, n.usage.rejections = make(chan struct{}, 1), make(map[string]rejections)
	n.streams = streams.New(func(f func(*fsm.Machine)) { n.replica.View(f) }) // exists before the first entry is applied
	n.replica = replica.New(replica.Config{
		Disk: n.disk, Node: n.id, MessageMemory: n.cfg.MessageMemory,
		OnApply:  n.latencies.Apply.Took,
		Applied:  n.applied,
		Restored: n.restored,
		Failed:   n.end,
		Expedite: alarm.WithoutAssists,
		Note:     n.note, Suspected: n.logSuspect, SkipTrial: n.skipTrial(),
	})
	n.replica.View(func(m *fsm.Machine) {
		m.SetNewest(n.cfg.newest)
		m.SetSlice(cmp.Or(n.cfg.slice, m.Slice()))
	})
	n.guard = guard.New(n.guardConfig())
	n.proposer = proposer.New(proposer.Config{
		NodeID: n.id, NodeName: n.cfg.NodeName,
		Tick:     n.pulse.Every(0).C,
		Submit:   n.submit,
		OnStall:  n.onStall,
		Lag:      n.progress.lag,
		OnCommit: n.latencies.Committed,
		Logger:   n.log,
		Refuse:   n.refuse,
		Screen:   n.screen,
		// A command must also fit in a batch behind others, with its origin.
		MaxCommand: cluster.MaxBatch - proposer.DefaultMaxBatch - 1<<10,
	})
	n.directs = direct.New(n.directConfig())
}

func (n *Node) newDuties() *leader.Duties {
	return &leader.Duties{
		Cluster: n.cluster, Clock: n.clock, Node: n.id, Newest: n.cfg.newest, View: n.replica.View, Logger: n.log,
		Compare: n.pulse.Every(leader.CompareEvery).C,
	}
}

func (n *Node) directConfig() direct.Config {
	cfg := direct.Config{
		Node: n.uuid, Replica: n.replica, Session: n.sessions.Get, Epoch: n.proposer.Epoch, Logger: n.log,
		Silent: func(node string) bool { return n.cluster.IsSilent(node) },
		Member: func(node uuid.UUID) bool {
			return slices.ContainsFunc(n.cluster.Members(), func(m cluster.Member) bool { return m.ID == node.String() })
		},
		Call: func(ctx context.Context, node uuid.UUID, payload []byte) ([]byte, error) {
			return n.cluster.Call(ctx, node.String(), callDirect, payload)
		},
	}
	if n.cfg.direct != nil {
		n.cfg.direct(&cfg)
	}
	return cfg
}

func (n *Node) spawn(f func()) {
	n.work.Add(1)
	go func() {
		defer n.work.Done()
		f()
	}()
}

func (n *Node) clusterConfig() cluster.Config {
	listen, dial := n.clusterTLS()
	return cluster.Config{
		TLSListen: listen, TLSDial: dial,
		ID: n.id, Name: n.cfg.NodeName,
		DataDir:       datadir.Cluster(n.cfg.DataDir),
		BindAddr:      n.cfg.ClusterAddr,
		AdvertiseAddr: n.cfg.ClusterAdvertise,
		Join:          n.cfg.Join,
		Expect:        n.cfg.Expect,
		Secrets:       n.cfg.ClusterSecrets,
		FSM:           replica.WithCorruption(n.replica),
		Prepare:       n.stamp,
		Times:         n.clock.Times,
		Inspect:       inspect,
		Tags:          map[string]string{"amqp": n.AMQPAddr(), "http": n.HTTPAddr(), "version": n.cfg.Version, leader.VersionTag: strconv.FormatUint(n.cfg.newest, 10)},
		SnapshotStore: n.disk, Shorten: n.shorten,
		DiskLow:        func() bool { return n.monitor.State().Raised&alarm.Disk != 0 },
		RetentionBytes: n.cfg.LogRetention,
		SnapshotSize:   n.disk.SnapshotSize,
		SegmentBytes:   n.cfg.logBytes,
		DiskMonitor:    &n.diskMonitor,
		Timing:         n.timing(),
		Pulse:          n.pulse,
		Handlers:       n.handlers(),
		OnSync:         n.latencies.Sync.Took,
		OnLeader:       n.onLeader,
		OnLed:          n.clock.Led,
		OnLost:         n.onLost,
		OnEvent:        n.journal.Add,
		Registered:     n.registered,
		OnFail:         n.onFail,
		Logger:         n.cfg.Logger, // it adds the node's name itself
	}
}

func (n *Node) timing() cluster.Timing {
	return cluster.Timing{
		Heartbeat: n.cfg.HeartbeatTimeout,
		NodeGrace: n.cfg.NodeGrace,
		DiskStall: n.diskStall(), DiskFail: n.cfg.DiskStall,
	}
}

// diskStall is how long the disk of a leader may be slow before it hands over.
func (n *Node) diskStall() time.Duration {
	if n.cfg.DiskStall < 0 {
		return n.cfg.DiskStall // never
	}
	return n.cfg.DiskStall / 10
}

// end records why the node has ended: nil after Close.
func (n *Node) end(err error) {
	n.endOnce.Do(func() {
		n.failure = err
		close(n.ended)
	})
}

// Wait returns after Close, or with an error if the node cannot continue. Then the caller must
// still call Close.
func (n *Node) Wait() error {
	<-n.ended
	return n.failure
}

// failed returns why the node cannot continue, or nil.
func (n *Node) failed() error {
	select {
	case <-n.ended:
		return n.failure
	default:
		return nil
	}
}

// aliveLook is how often Alive checks the progress of a restore.
const aliveLook = 100 * time.Millisecond

// Alive returns when the state machine answers, or restores a snapshot and makes progress. If it is
// stuck, Alive never returns.
func (n *Node) Alive() {
	if n.Diverged() {
		return // a restart would not help
	}
	_ = n.maintenance()
	loaded, answers := n.replica.Loaded(), make(chan struct{})
	go func() { // ends with the snapshot
		n.replica.View(func(*fsm.Machine) {})
		close(answers)
	}()
	tick := time.NewTicker(aliveLook)
	defer tick.Stop()
	for n.replica.Loaded() == loaded {
		select {
		case <-answers:
			return
		case <-tick.C:
		}
	}
}

// Ready returns a channel that is closed when the node serves AMQP clients for the first time.
func (n *Node) Ready() <-chan struct{} { return n.ready }

// AMQPAddr is the address that the node listens on for AMQP.
func (n *Node) AMQPAddr() string { return n.amqp.Addr().String() }

// HTTPAddr is the address that the node listens on for HTTP.
func (n *Node) HTTPAddr() string { return n.web.Addr().String() }

// registered returns the ids of the nodes that have an epoch.
func (n *Node) registered() (ids []string) {
	n.replica.View(func(m *fsm.Machine) { ids = m.Nodes() })
	return ids
}
