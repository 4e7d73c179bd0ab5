package node

import (
	"log/slog"
	"net/netip"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/meter"
	"warren/node/alarm"
	"warren/node/certs"
	"warren/node/datadir"
	"warren/node/defaults"
	"warren/node/direct"
	"warren/node/statefulset"
)

// Config says how a node runs. The zero value of a field means its default.
type Config struct {
	DataDir  string // used by this node only; created if missing
	NodeName string // for people; default: the host name
	Version  string

	AMQPAddr         string // default ":5672"
	MQTTAddr         string // default: none
	WebMQTTAddr      string // MQTT over WebSockets; default: none but /ws at HTTPAddr
	HTTPAddr         string // default ":15672"
	ClusterAddr      string // gossip, Raft and calls between nodes; default ":7900"
	ClusterAdvertise string // what other nodes dial; default: from ClusterAddr

	Join   []string // cluster addresses of other nodes
	Expect int      // how many nodes form a new cluster
	// StatefulSet runs this node, and decides the size of the cluster instead of Expect. May be nil.
	StatefulSet *statefulset.Set

	ClusterSecrets []string // see cluster.Config.Secrets

	MetricsAddr      string // for Prometheus; default: only /metrics at HTTPAddr
	MetricsPerObject bool   // /metrics at MetricsAddr has a series for each queue, connection and channel

	ProxyProtocol  []string       // ports that accept a PROXY header, with or without TLS: amqp, mqtt, web-mqtt, http
	ProxyTrusted   []netip.Prefix // the peers that may send one
	HTTPPathPrefix string         // a second path for the API and the UI, such as /mq; default: none

	AMQPSAddr string // AMQP over TLS; default: none
	MQTTSAddr string // MQTT over TLS; default: none
	HTTPSAddr string // HTTP over TLS; default: none
	TLS       TLS    // of these listeners, and of the cluster's port if ClusterTLS is set

	WebMQTTSAddr string // MQTT over WebSockets and TLS; default: none

	ClusterTLS bool // TLS between nodes; needs TLS.CA, and with TLS.VerifyPeer also ClusterSecrets

	ClusterName   string // shown to clients and operators; default "warren"
	DefaultUser   string // default "guest"
	DefaultPass   string // default "guest"
	AnonymousUser string // user of ANONYMOUS logins; empty: the mechanism is not offered
	AnonymousPass string

	DefaultUserTags []string     // nil: administrator
	AuthMechanisms  []string     // offered to AMQP clients; default: all
	VHostDefaults   defaults.Set // for the vhosts that this node creates

	MQTT            MQTT // settings of the protocol
	NoAnonymousMQTT bool // refuse MQTT clients without a user name
	NoMQTTCertLogin bool // a client certificate does not log in an MQTT client

	DefaultVHost  string   // of a new cluster; default "/"
	Definitions   string   // file that is imported at each start, before clients are served; default: none
	LoopbackUsers []string // may only connect from this machine; nil: guest

	DefinitionsIfChanged bool // skip Definitions if the cluster imported the same file last time

	FrameMax          int // bytes, default 131072
	ChannelMax        int // default 2047
	ConsumerMax       int // consumers of a channel; 0: no limit
	DefaultPrefetch   int // of consumers on a channel without basic.qos; 0: no limit
	ConnectionMax     int // AMQP connections open at once on this node; 0: no limit
	ChannelMaxPerNode int // channels open at once on this node; 0: no limit

	Heartbeat        time.Duration // suggested to clients; default 60 s, negative: none
	HandshakeTimeout time.Duration // default 10 s
	MaxMessageSize   int           // bytes, default 16 MiB
	ConsumerTimeout  time.Duration // acknowledgement timeout of the cluster; 0: no change; below 0: none
	DefaultQueueType string        // of the cluster; empty: no change

	HeartbeatTimeout time.Duration // silence of the leader before an election; 0: the default of cluster.Timing
	NodeGrace        time.Duration // how long an unreachable node keeps its consumers; default 10 s

	SnapshotBytes int64 // log bytes between snapshots; default 64 MiB
	LogRetention  int64 // max log bytes behind a snapshot, for members that are away; default 1 GiB
	MessageMemory int64 // memory for messages that are also on disk, in bytes; default 128 MiB
	SegmentBytes  int64 // size of a file of messages; default 64 MiB

	// MemoryWatermark is the memory use that raises the alarm; default 0.6 of what is available.
	MemoryWatermark Watermark
	// DiskFreeLimit raises the alarm if fewer bytes are free under DataDir; default 50 MB,
	// negative: never.
	DiskFreeLimit int64
	// DiskStall is how long a read or write may take before the node stops. A leader with a slow
	// disk hands over after a tenth of it. Default 20 s, negative: never.
	DiskStall time.Duration

	// Stop ends the process gracefully, for an operator who asks for it over HTTP; nil: HTTP cannot
	// stop the node.
	Stop func()
	// SetLogLevel sets the level of the log: debug, info, warn or error. It lasts until Reread or the
	// end of the process; nil: the level is fixed.
	SetLogLevel func(level string) error
	// Reread reads the settings again; may be nil. Its second result names settings that changed
	// since the last time.
	Reread func() (Tuning, Reloaded, error)
	// Settings are shown to operators: names and values, without secrets.
	Settings map[string]string

	Logger *slog.Logger

	wall     func() int64 // tests replace the system's clock; see leader.ClockConfig
	logBytes int          // max bytes of a file of the log

	// Tests of upgrades replace these.
	newest uint64                    // version of the state machine; default: fsm.Version
	slice  meter.Cost                // see fsm.Machine.SetSlice; 0: the default
	needs  func(command.Kind) uint64 // default: fsm.Needs
	// Tests of full disks replace alarm.DiskFree.
	diskFree func(dir string) (int64, error)
	// The simulation replaces datadir.MarkDiverged.
	markDiverged func(dir, reason string) error
	// Tests of bad links use it to change how direct messages travel; may be nil.
	direct func(*direct.Config)
}

// TLS names the certificates of the listeners with TLS, and says what their clients must show.
type TLS = certs.Config

// A Watermark is an amount of memory: a fraction of what the process may use, or Bytes if that is
// not 0.
type Watermark struct {
	Fraction float64 // above 0, at most 1
	Bytes    int64
}

// Defaults of Config that other packages show.
const (
	DefaultAMQPAddr       = ":5672"
	DefaultHTTPAddr       = ":15672"
	DefaultClusterAddr    = ":7900"
	DefaultMetricsAddr    = ":15692" // of cmd/warren
	DefaultMQTTAddr       = ":1883"  // of cmd/warren
	DefaultWebMQTTAddr    = ":15675" // of cmd/warren
	DefaultClusterName    = "warren"
	DefaultUser           = "guest"
	DefaultPass           = "guest"
	DefaultVHost          = "/"
	DefaultMaxMessageSize = 16 << 20
	DefaultSnapshotBytes  = 64 << 20
	DefaultLogRetention   = 1 << 30
	DefaultMessageMemory  = 128 << 20
	DefaultSegmentBytes   = 64 << 20

	// As RabbitMQ 4 (https://www.rabbitmq.com/docs/memory, …/disk-alarms).
	DefaultMemoryWatermark = 0.6
	DefaultDiskFreeLimit   = 50_000_000
)

func (c Config) withDefaults() Config {
	def(&c.AMQPAddr, DefaultAMQPAddr)
	def(&c.HTTPAddr, DefaultHTTPAddr)
	def(&c.ClusterAddr, DefaultClusterAddr)
	def(&c.ClusterName, DefaultClusterName)
	def(&c.DefaultUser, DefaultUser)
	def(&c.DefaultPass, DefaultPass)
	def(&c.DefaultVHost, DefaultVHost)
	def(&c.MaxMessageSize, DefaultMaxMessageSize)
	def(&c.SnapshotBytes, DefaultSnapshotBytes)
	def(&c.LogRetention, DefaultLogRetention)
	def(&c.MessageMemory, DefaultMessageMemory)
	def(&c.SegmentBytes, DefaultSegmentBytes)
	def(&c.MemoryWatermark, Watermark{Fraction: DefaultMemoryWatermark})
	def(&c.DiskFreeLimit, DefaultDiskFreeLimit)
	if c.DefaultUserTags == nil {
		c.DefaultUserTags = []string{administrator}
	}
	if c.LoopbackUsers == nil {
		c.LoopbackUsers = []string{DefaultUser}
	}
	if c.Logger == nil {
		c.Logger = slog.Default()
	}
	def(&c.NodeGrace, 10*time.Second)
	def(&c.newest, fsm.Version)
	if c.needs == nil {
		c.needs = fsm.Needs
	}
	if c.markDiverged == nil {
		c.markDiverged = datadir.MarkDiverged
	}
	if c.diskFree == nil {
		c.diskFree = alarm.DiskFree
	}
	return c
}

func def[T comparable](v *T, d T) {
	var zero T
	if *v == zero {
		*v = d
	}
}
