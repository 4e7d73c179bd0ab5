// Package settings reads the settings of a node. One table has each setting with its flag, its
// WARREN_* variable, its key in a file, its default and its meaning. Flags, help text, parsers and
// docs/settings.md follow from that table.
//
// It does not use the values: package main passes them to the node.
package settings

import (
	"log/slog"
	"net/netip"
	"strings"
	"time"

	"warren/cmd/internal/rabbitmq"
	"warren/node/defaults"
)

//go:generate go run ./gen ../../../../docs/settings.md ../../../../docs/compose.md

// Values has the value of every setting; see Table for their meaning. Lists are never nil.
type Values struct {
	DataDir  string
	NodeName string

	AsRabbitMQ    bool           // RabbitMQFlag names a configuration
	RabbitMQ      rabbitmq.Notes // its untranslated part
	SeedPeers     []string       // see rabbitmq.Config
	VHostDefaults defaults.Set   // see rabbitmq.Config

	AMQPAddr         string
	HTTPAddr         string
	ClusterAddr      string
	ClusterAdvertise string
	MetricsAddr      string
	MetricsPerObject bool
	MQTTAddr         string
	WebMQTTAddr      string

	ProxyProtocol  []string
	ProxyTrusted   []netip.Prefix
	HTTPPathPrefix string // empty, or with a slash at its start and none at its end

	AMQPSAddr            string
	MQTTSAddr            string
	WebMQTTSAddr         string
	HTTPSAddr            string
	TLSCert              string
	TLSKey               string
	TLSCA                string
	TLSVerify            string
	TLSFailIfNoPeerCert  bool
	TLSMinVersion        string
	TLSCiphers           []uint16 // nil: the defaults
	TLSDepth             int      // intermediate CAs
	SSLCertLoginFrom     string
	SSLCertLoginSANType  string
	SSLCertLoginSANIndex int

	ClusterName string
	Join        []string
	Expect      int

	StatefulSet       string
	ServiceAccountDir string

	ClusterTLS          bool
	ClusterSecret       []string
	ClusterSecretFile   string
	ClusterSecretCreate bool

	DefaultUser     string
	DefaultVHost    string
	LoadDefinitions string
	DefaultPass     string
	AnonymousUser   string // empty: ANONYMOUS is not offered
	AnonymousPass   string
	LoopbackUsers   []string

	DefaultUserTags          []string
	AuthMechanisms           []string
	LoadDefinitionsIfChanged bool

	MaxMessageSize        int           // bytes
	FrameMax              int           // bytes
	ChannelMax            int           // channels
	ChannelMaxPerNode     int           // channels; 0: no limit
	ConnectionMax         int           // connections; 0: no limit
	ConsumerMaxPerChannel int           // consumers; 0: no limit
	DefaultPrefetch       int           // messages; 0: no limit
	Heartbeat             time.Duration // whole seconds; 0: none
	HandshakeTimeout      time.Duration
	ConsumerTimeout       time.Duration // 0: keep the cluster's value; below 0: none
	DefaultQueueType      string        // empty: keep the cluster's value

	MQTT MQTT

	HeartbeatTimeout time.Duration
	NodeGrace        time.Duration
	SnapshotBytes    int64 // bytes
	RaftLogRetention int64 // bytes
	MessageMemory    int64 // bytes
	SegmentBytes     int64 // bytes

	MemoryHighWatermark Watermark
	DiskFreeLimit       int64         // bytes; 0: no limit
	DiskStallTimeout    time.Duration // 0: none

	ShutdownTimeout time.Duration
	LogLevel        slog.Level
	LogFormat       string
}

// MQTT holds the settings of MQTT clients.
type MQTT struct {
	VHost         string // empty: DefaultVHost
	Exchange      string
	Prefetch      int           // messages
	MaxExpiry     time.Duration // 0: no limit
	TopicAliasMax int           // aliases; 0: none
	KeepAlive     time.Duration // 0: no limit
	SysInterval   time.Duration // 0: no statistics

	AllowAnonymous bool
	CertLogin      bool
}

// A Watermark is an amount of memory. One of the fields is set.
type Watermark struct {
	Fraction float64 // of the available memory, above 0 and at most 1
	Bytes    int64
}

// The values of Values.TLSVerify, RabbitMQ's.
const (
	VerifyNone = "verify_none"
	VerifyPeer = "verify_peer"
)

// The values of Values.LogFormat.
const (
	LogText = "text"
	LogJSON = "json"
)

// A Setting is one row of the table.
type Setting struct {
	Flag    string // without the dashes
	Arg     string // placeholder of the value in help
	Default string // as in a file; shown by help and docs
	Group   string // heading in docs/settings.md
	Meaning string // one sentence or two, with the unit and the range

	// Fallback is a variable of RabbitMQ's image that applies if our own variable is not set; may be
	// empty.
	Fallback string
	// Reload says when a changed value takes effect after SIGHUP: AtOnce or NewConnections. Empty:
	// after a restart.
	Reload string
	// Secret values are not shown in errors.
	Secret bool

	set func(v *Values, text string) error
}

// Env is the setting's environment variable.
func (s *Setting) Env() string {
	return envPrefix + strings.ToUpper(strings.ReplaceAll(s.Flag, "-", "_"))
}

// Key is the setting's key in a file.
func (s *Setting) Key() string { return strings.ReplaceAll(s.Flag, "-", "_") }

const envPrefix = "WARREN_"

// ConfigFlag and ConfigEnv name the settings file, RabbitMQFlag and RabbitMQEnv a directory of
// RabbitMQ. They are not in the table, because a file cannot name itself.
const (
	ConfigFlag = "config"
	ConfigEnv  = envPrefix + "CONFIG"

	RabbitMQFlag = "rabbitmq-config"
	RabbitMQEnv  = envPrefix + "RABBITMQ_CONFIG"
)

// Table returns all settings in the order of the documentation.
func Table() []*Setting { return table }

// find returns the setting with a key, or nil.
func find(key string) *Setting {
	for _, s := range table {
		if s.Key() == key {
			return s
		}
	}
	return nil
}

// names returns one name of each setting, such as its key.
func names(name func(*Setting) string) []string {
	all := make([]string, len(table))
	for i, s := range table {
		all[i] = name(s)
	}
	return all
}
