package settings

import "net/netip"

const (
	groupNode    = "Node"
	groupListen  = "Addresses"
	groupProxy   = "Load balancers"
	groupTLS     = "TLS"
	groupCluster = "Cluster"
	groupUsers   = "Users"
	groupAMQP    = "AMQP limits"
	groupMQTT    = "MQTT"
	groupStorage = "Log and snapshots"
	groupAlarms  = "Alarms"
	groupProcess = "Process"
)

const clusterPort = "7900"

var table = []*Setting{
	{
		Flag: "data-dir", Arg: "DIR", Default: "warren-data", Group: groupNode,
		Meaning: "directory for the node's identity, log, snapshots and messages; created if missing",
		set:     text(func(v *Values) *string { return &v.DataDir }),
	},
	{
		Flag: "node-name", Arg: "NAME", Default: "", Group: groupNode,
		Meaning: "name shown to operators; defaults to the host name; may change at any time",
		set:     optional(func(v *Values) *string { return &v.NodeName }),
	},
	{
		Flag: "amqp-addr", Arg: "[HOST]:PORT", Default: ":5672", Group: groupListen,
		Meaning: "address for AMQP 0-9-1 clients; without HOST, all addresses of the machine",
		set:     address(func(v *Values) *string { return &v.AMQPAddr }),
	},
	{
		Flag: "http-addr", Arg: "[HOST]:PORT", Default: ":15672", Group: groupListen,
		Meaning: "address of the HTTP API and the management UI",
		set:     address(func(v *Values) *string { return &v.HTTPAddr }),
	},
	{
		Flag: "mqtt-addr", Arg: "[HOST]:PORT", Default: ":1883", Group: groupListen,
		Meaning: "address for MQTT clients; empty: none",
		set:     optionalListener(func(v *Values) *string { return &v.MQTTAddr }),
	},
	{
		Flag: "web-mqtt-addr", Arg: "[HOST]:PORT", Default: ":15675", Group: groupListen,
		Meaning: "address for MQTT over WebSockets, at any path; empty: only at http-addr",
		set:     optionalListener(func(v *Values) *string { return &v.WebMQTTAddr }),
	},
	{
		Flag: "metrics-addr", Arg: "[HOST]:PORT", Default: ":15692", Group: groupListen,
		Meaning: "address of the Prometheus metrics, without a login; empty: only at http-addr",
		set:     optionalListener(func(v *Values) *string { return &v.MetricsAddr }),
	},
	{
		Flag: "metrics-per-object", Arg: "BOOL", Default: "false", Group: groupListen,
		Meaning: "serve a series for each queue, connection and channel at /metrics of metrics-addr, instead of sums",
		set:     boolean(func(v *Values) *bool { return &v.MetricsPerObject }),
	},
	{
		Flag: "cluster-addr", Arg: "[HOST]:PORT", Default: ":" + clusterPort, Group: groupListen,
		Meaning: "address for other nodes, TCP and UDP; keep clients out with a firewall; without a cluster-secret, only the loopback address",
		set:     address(func(v *Values) *string { return &v.ClusterAddr }),
	},
	{
		Flag: "cluster-advertise", Arg: "HOST:PORT", Default: "", Group: groupListen,
		Meaning: "address at which other nodes reach this one; defaults to cluster-addr with the machine's first private address",
		set:     optionalAddress(func(v *Values) *string { return &v.ClusterAdvertise }),
	},
	{
		Flag: "proxy-protocol", Arg: "NAME,...", Default: "", Group: groupProxy,
		Meaning: "ports that accept a PROXY header, each with its TLS port: amqp, mqtt, web-mqtt, http; needs proxy-trusted",
		set:     someOf(func(v *Values) *[]string { return &v.ProxyProtocol }, "amqp", "mqtt", "web-mqtt", "http"),
	},
	{
		Flag: "proxy-trusted", Arg: "NETWORK,...", Default: "", Group: groupProxy,
		Meaning: "IP addresses or networks of the load balancers that may send a PROXY header, like 10.0.0.5,10.0.1.0/24",
		set:     field(func(v *Values) *[]netip.Prefix { return &v.ProxyTrusted }, parseNetworks),
	},
	{
		Flag: "http-path-prefix", Arg: "PATH", Default: "", Group: groupProxy,
		Meaning: "path below which the HTTP API and the UI are served too, like /mq; empty: none",
		set:     field(func(v *Values) *string { return &v.HTTPPathPrefix }, parsePathPrefix),
	},
	{
		Flag: "amqps-addr", Arg: "[HOST]:PORT", Default: "", Group: groupTLS,
		Meaning: "address for AMQP 0-9-1 clients with TLS, usually :5671; empty: none",
		set:     optionalListener(func(v *Values) *string { return &v.AMQPSAddr }),
	},
	{
		Flag: "mqtts-addr", Arg: "[HOST]:PORT", Default: "", Group: groupTLS,
		Meaning: "address for MQTT clients with TLS, usually :8883; empty: none",
		set:     optionalListener(func(v *Values) *string { return &v.MQTTSAddr }),
	},
	{
		Flag: "web-mqtts-addr", Arg: "[HOST]:PORT", Default: "", Group: groupTLS,
		Meaning: "address for MQTT over WebSockets with TLS, usually :15676; empty: only at https-addr",
		set:     optionalListener(func(v *Values) *string { return &v.WebMQTTSAddr }),
	},
	{
		Flag: "https-addr", Arg: "[HOST]:PORT", Default: "", Group: groupTLS,
		Meaning: "address of the HTTP API with TLS, usually :15671; empty: none",
		set:     optionalListener(func(v *Values) *string { return &v.HTTPSAddr }),
	},
	{
		Flag: "tls-cert", Arg: "FILE", Default: "", Group: groupTLS,
		Meaning: "PEM file with this node's certificate and its intermediates; reloaded when it changes",
		set:     optional(func(v *Values) *string { return &v.TLSCert }),
	},
	{
		Flag: "tls-key", Arg: "FILE", Default: "", Group: groupTLS,
		Meaning: "PEM file with the private key of tls-cert",
		set:     optional(func(v *Values) *string { return &v.TLSKey }),
	},
	{
		Flag: "tls-ca", Arg: "FILE", Default: "", Group: groupTLS,
		Meaning: "PEM file with the authorities that sign client certificates",
		set:     optional(func(v *Values) *string { return &v.TLSCA }),
	},
	{
		Flag: "tls-verify", Arg: "NAME", Default: VerifyNone, Group: groupTLS,
		Meaning: "verify_peer: check client certificates, and allow logins with them (EXTERNAL); verify_none: don't ask for them",
		set:     oneOf(func(v *Values) *string { return &v.TLSVerify }, VerifyNone, VerifyPeer),
	},
	{
		Flag: "tls-fail-if-no-peer-cert", Arg: "BOOL", Default: "false", Group: groupTLS,
		Meaning: "with verify_peer: refuse clients without a certificate",
		set:     boolean(func(v *Values) *bool { return &v.TLSFailIfNoPeerCert }),
	},
	{
		Flag: "tls-min-version", Arg: "VERSION", Default: "1.2", Group: groupTLS,
		Meaning: "oldest TLS version accepted: 1.2 or 1.3",
		set:     oneOf(func(v *Values) *string { return &v.TLSMinVersion }, "1.2", "1.3"),
	},
	{
		Flag: "tls-ciphers", Arg: "NAME,...", Default: "", Group: groupTLS,
		Meaning: "cipher suites of TLS 1.2, by their IANA or OpenSSL names; those of TLS 1.3 are fixed; empty: Go's defaults",
		set:     field(func(v *Values) *[]uint16 { return &v.TLSCiphers }, parseCiphers),
	},
	{
		Flag: "tls-depth", Arg: "N", Default: "10", Group: groupTLS,
		Meaning: "max intermediate CAs between a client certificate and a CA in tls-ca",
		set:     number(func(v *Values) *int { return &v.TLSDepth }, 0, 255),
	},
	{
		Flag: "ssl-cert-login-from", Arg: "NAME", Default: "distinguished_name", Group: groupTLS,
		Meaning: "part of a client certificate that is its user name: distinguished_name, common_name or subject_alternative_name",
		set:     oneOf(func(v *Values) *string { return &v.SSLCertLoginFrom }, "distinguished_name", "common_name", "subject_alternative_name"),
	},
	{
		Flag: "ssl-cert-login-san-type", Arg: "NAME", Default: "dns", Group: groupTLS,
		Meaning: "type of the subject_alternative_name: dns, ip, email or uri",
		set:     oneOf(func(v *Values) *string { return &v.SSLCertLoginSANType }, "dns", "ip", "email", "uri"),
	},
	{
		Flag: "ssl-cert-login-san-index", Arg: "N", Default: "0", Group: groupTLS,
		Meaning: "which subject_alternative_name of that type, counted from 0",
		set:     number(func(v *Values) *int { return &v.SSLCertLoginSANIndex }, 0, 99),
	},
	{
		Flag: "cluster-name", Arg: "NAME", Default: "warren", Group: groupCluster,
		Meaning: "name of a new cluster; change it later with warrenctl set_cluster_name",
		set:     text(func(v *Values) *string { return &v.ClusterName }),
	},
	{
		Flag: "join", Arg: "HOST[:PORT],...", Default: "", Group: groupCluster,
		Meaning: "cluster addresses of the nodes, separated by commas; the default port is " + clusterPort + "; may include this node; empty: a single node",
		set:     addresses(func(v *Values) *[]string { return &v.Join }),
	},
	{
		Flag: "expect", Arg: "N", Default: "0", Group: groupCluster,
		Meaning: "number of nodes that form a new cluster; 0: only join an existing one; ignored once the node is a member",
		set:     number(func(v *Values) *int { return &v.Expect }, 0, 99),
	},
	{
		Flag: "statefulset", Arg: "NAME", Default: "", Group: groupCluster,
		Meaning: "Kubernetes StatefulSet that runs this node; the cluster forms, grows and shrinks with its replicas; replaces expect",
		set:     optional(func(v *Values) *string { return &v.StatefulSet }),
	},
	{
		Flag: "service-account-dir", Arg: "DIR", Default: "/var/run/secrets/kubernetes.io/serviceaccount", Group: groupCluster,
		Meaning: "directory with the files token, ca.crt and namespace, with which the node reads its statefulset",
		set:     text(func(v *Values) *string { return &v.ServiceAccountDir }),
	},
	{
		Flag: "cluster-secret", Arg: "SECRET,...", Default: "", Group: groupCluster, Secret: true,
		Meaning: "shared secret of all nodes, at least 16 bytes; if several, separated by commas, the first is sent and all are accepted; required to join other hosts",
		set:     list(func(v *Values) *[]string { return &v.ClusterSecret }),
	},
	{
		Flag: "cluster-secret-file", Arg: "FILE", Default: "", Group: groupCluster,
		Meaning: "file with one cluster-secret on each line",
		set:     optional(func(v *Values) *string { return &v.ClusterSecretFile }),
	},
	{
		Flag: "cluster-secret-create", Arg: "BOOL", Default: "false", Group: groupCluster,
		Meaning: "write a random secret to cluster-secret-file if the file is missing; for nodes that share this file",
		set:     boolean(func(v *Values) *bool { return &v.ClusterSecretCreate }),
	},
	{
		Flag: "cluster-tls", Arg: "BOOL", Default: "false", Group: groupCluster,
		Meaning: "encrypt connections between nodes with tls-cert and tls-ca; must be the same on all nodes; with verify_peer it needs a cluster-secret",
		set:     boolean(func(v *Values) *bool { return &v.ClusterTLS }),
	},
	{
		Flag: "node-grace", Arg: "DURATION", Default: "10s", Group: groupCluster,
		Meaning: "how long a node may be unreachable before its consumers are removed and their unacknowledged messages requeued; if its process has ended, they are requeued after a second",
		set:     duration(func(v *Values) *durationField { return &v.NodeGrace }, seconds(1), hours(24)),
	},
	{
		Flag: "heartbeat-timeout", Arg: "DURATION", Default: "500ms", Group: groupCluster,
		Meaning: "between nodes: silence of the leader after which the other nodes elect a new one; raise it on slow networks",
		set:     duration(func(v *Values) *durationField { return &v.HeartbeatTimeout }, millis(50), seconds(60)),
	},
	{
		Flag: "default-user", Arg: "NAME", Default: "guest", Group: groupUsers, Fallback: "RABBITMQ_DEFAULT_USER",
		Meaning: "first user of a new cluster; not created if the cluster has users or --load-definitions has an administrator",
		set:     text(func(v *Values) *string { return &v.DefaultUser }),
	},
	{
		Flag: "default-pass", Arg: "PASSWORD", Default: "guest", Group: groupUsers, Fallback: "RABBITMQ_DEFAULT_PASS", Secret: true,
		Meaning: "password of the first user; prefer the variable or the file, because other users of the machine can read flags",
		set:     text(func(v *Values) *string { return &v.DefaultPass }),
	},
	{
		Flag: "default-user-tags", Arg: "NAME,...", Default: "administrator", Group: groupUsers,
		Meaning: "tags of the first user",
		set:     list(func(v *Values) *[]string { return &v.DefaultUserTags }),
	},
	{
		Flag: "default-vhost", Arg: "NAME", Default: "/", Group: groupUsers, Fallback: "RABBITMQ_DEFAULT_VHOST",
		Meaning: "first vhost of a new cluster; ignored afterwards",
		set:     text(func(v *Values) *string { return &v.DefaultVHost }),
	},
	{
		Flag: "load-definitions", Arg: "FILE", Default: "", Group: groupUsers,
		Meaning: "JSON file of definitions to import at each start; a malformed file stops the node, unsupported entries are skipped and logged",
		set:     optional(func(v *Values) *string { return &v.LoadDefinitions }),
	},
	{
		Flag: "load-definitions-if-changed", Arg: "BOOL", Default: "false", Group: groupUsers,
		Meaning: "skip load-definitions if the file is the same as at the cluster's last import with this setting",
		set:     boolean(func(v *Values) *bool { return &v.LoadDefinitionsIfChanged }),
	},
	{
		Flag: "auth-mechanisms", Arg: "NAME,...", Default: "", Group: groupUsers,
		Meaning: "mechanisms that AMQP clients may log in with: PLAIN, AMQPLAIN, ANONYMOUS, EXTERNAL; empty: all",
		set:     someOf(func(v *Values) *[]string { return &v.AuthMechanisms }, "PLAIN", "AMQPLAIN", "ANONYMOUS", "EXTERNAL"),
	},
	{
		Flag: "anonymous-login-user", Arg: "NAME", Default: "", Group: groupUsers,
		Meaning: "user for clients that log in with ANONYMOUS; empty: not offered",
		set:     optional(func(v *Values) *string { return &v.AnonymousUser }),
	},
	{
		Flag: "anonymous-login-pass", Arg: "PASSWORD", Default: "", Group: groupUsers, Secret: true,
		Meaning: "password of anonymous-login-user",
		set:     optional(func(v *Values) *string { return &v.AnonymousPass }),
	},
	{
		Flag: "loopback-users", Arg: "NAME,...", Default: "guest", Group: groupUsers,
		Meaning: "users that may connect only from this machine, separated by commas; empty: none",
		set:     list(func(v *Values) *[]string { return &v.LoopbackUsers }),
	},
	{
		Flag: "max-message-size", Arg: "SIZE", Default: "16MiB", Group: groupAMQP,
		Meaning: "largest message body, up to 40MiB; a transaction holds 32MiB, or one such message; more closes the channel with 406",
		set:     sizeInt(func(v *Values) *int { return &v.MaxMessageSize }, 1, 40<<20),
	},
	{
		Flag: "frame-max", Arg: "SIZE", Default: "128KiB", Group: groupAMQP, Reload: NewConnections,
		Meaning: "largest frame proposed to clients, 8KiB to 16MiB; clients may lower it to 4KiB",
		set:     sizeInt(func(v *Values) *int { return &v.FrameMax }, 8192, 16<<20),
	},
	{
		Flag: "channel-max", Arg: "N", Default: "2047", Group: groupAMQP, Reload: NewConnections,
		Meaning: "most channels on a connection, 1 to 65535",
		set:     number(func(v *Values) *int { return &v.ChannelMax }, 1, 65535),
	},
	{
		Flag: "channel-max-per-node", Arg: "N", Default: "0", Group: groupAMQP, Reload: AtOnce,
		Meaning: "most open channels on this node; the next one closes its connection with 530; 0: no limit",
		set:     number(func(v *Values) *int { return &v.ChannelMaxPerNode }, 0, 1<<30),
	},
	{
		Flag: "connection-max", Arg: "N", Default: "0", Group: groupAMQP, Reload: AtOnce,
		Meaning: "most AMQP connections to this node; the next one is refused with 530; 0: no limit",
		set:     number(func(v *Values) *int { return &v.ConnectionMax }, 0, 1<<30),
	},
	{
		Flag: "consumer-max-per-channel", Arg: "N", Default: "0", Group: groupAMQP, Reload: NewConnections,
		Meaning: "most consumers on a channel; the next one closes its connection with 530; 0: no limit",
		set:     number(func(v *Values) *int { return &v.ConsumerMaxPerChannel }, 0, 1<<30),
	},
	{
		Flag: "default-prefetch", Arg: "N", Default: "0", Group: groupAMQP,
		Meaning: "prefetch of consumers on a channel without basic.qos; 0: no limit",
		set:     number(func(v *Values) *int { return &v.DefaultPrefetch }, 0, 65535),
	},
	{
		Flag: "heartbeat", Arg: "DURATION", Default: "60s", Group: groupAMQP, Reload: NewConnections,
		Meaning: "heartbeat interval proposed to clients, up to 65535s; 0: none; clients may change it",
		set:     wholeSeconds(func(v *Values) *durationField { return &v.Heartbeat }, 0, seconds(65535)),
	},
	{
		Flag: "handshake-timeout", Arg: "DURATION", Default: "10s", Group: groupAMQP, Reload: NewConnections,
		Meaning: "how long a client may take to log in",
		set:     duration(func(v *Values) *durationField { return &v.HandshakeTimeout }, millis(100), hours(1)),
	},
	{
		Flag: "consumer-timeout", Arg: "DURATION", Default: "", Group: groupAMQP,
		Meaning: "how long a consumer may keep a message unacknowledged, unless a queue argument or policy says otherwise; one value for the cluster, set when a node starts; 0: no limit; empty: keep the cluster's value, initially 30m",
		set:     timeout(func(v *Values) *durationField { return &v.ConsumerTimeout }, hours(1<<20)),
	},
	{
		Flag: "default-queue-type", Arg: "TYPE", Default: "", Group: groupAMQP,
		Meaning: "type of durable queues that are declared without one, unless their vhost has its own default: classic, quorum or stream; one value for the cluster, set when a node starts; empty: keep the cluster's value, initially classic",
		set:     optionalOneOf(func(v *Values) *string { return &v.DefaultQueueType }, "classic", "quorum", "stream"),
	},
	{
		Flag: "mqtt-vhost", Arg: "NAME", Default: "", Group: groupMQTT,
		Meaning: "vhost of MQTT clients whose user name does not begin with VHOST:; defaults to default-vhost",
		set:     optional(func(v *Values) *string { return &v.MQTT.VHost }),
	},
	{
		Flag: "mqtt-allow-anonymous", Arg: "BOOL", Default: "true", Group: groupMQTT,
		Meaning: "log in MQTT clients without a user name as anonymous-login-user, or else as guest with its first password",
		set:     boolean(func(v *Values) *bool { return &v.MQTT.AllowAnonymous }),
	},
	{
		Flag: "mqtt-cert-login", Arg: "BOOL", Default: "true", Group: groupMQTT,
		Meaning: "with verify_peer: log in MQTT clients without a user name by their certificate",
		set:     boolean(func(v *Values) *bool { return &v.MQTT.CertLogin }),
	},
	{
		Flag: "mqtt-exchange", Arg: "NAME", Default: "amq.topic", Group: groupMQTT,
		Meaning: "topic exchange to which MQTT clients publish and subscribe",
		set:     text(func(v *Values) *string { return &v.MQTT.Exchange }),
	},
	{
		Flag: "mqtt-prefetch", Arg: "N", Default: "1000", Group: groupMQTT,
		Meaning: "most messages that an MQTT client gets before it acknowledges the first, 1 to 65535; clients may lower it",
		set:     number(func(v *Values) *int { return &v.MQTT.Prefetch }, 1, 65535),
	},
	{
		Flag: "mqtt-max-session-expiry", Arg: "DURATION", Default: "24h", Group: groupMQTT,
		Meaning: "how long the session of an MQTT client may outlive its connection, in whole seconds; 0: forever",
		set:     wholeSeconds(func(v *Values) *durationField { return &v.MQTT.MaxExpiry }, 0, hours(1<<20)),
	},
	{
		Flag: "mqtt-server-keep-alive", Arg: "DURATION", Default: "0", Group: groupMQTT,
		Meaning: "longest keep-alive of an MQTT 5.0 client, in whole seconds; also replaces a client's 0; 0: clients choose",
		set:     wholeSeconds(func(v *Values) *durationField { return &v.MQTT.KeepAlive }, 0, hours(18)),
	},
	{
		Flag: "mqtt-sys-interval", Arg: "DURATION", Default: "10s", Group: groupMQTT,
		Meaning: "interval between updates of the statistics below $SYS/broker, in whole seconds; 0: no statistics",
		set:     wholeSeconds(func(v *Values) *durationField { return &v.MQTT.SysInterval }, 0, hours(24)),
	},
	{
		Flag: "mqtt-topic-alias-max", Arg: "N", Default: "16", Group: groupMQTT,
		Meaning: "most topic aliases of an MQTT client; 0: none",
		set:     number(func(v *Values) *int { return &v.MQTT.TopicAliasMax }, 0, 65535),
	},
	{
		Flag: "snapshot-bytes", Arg: "SIZE", Default: "64MiB", Group: groupStorage,
		Meaning: "bytes of log after which the node takes a snapshot and truncates the log; an entry counts as at least 1 KiB; at most a 24th of the disk",
		set:     size(func(v *Values) *int64 { return &v.SnapshotBytes }, 1<<20, 1<<40),
	},
	{
		Flag: "raft-log-retention", Arg: "SIZE", Default: "1GiB", Group: groupStorage,
		Meaning: "max bytes of log kept for a node that is away; a node that has missed more gets a snapshot of all messages; at most a 24th of the disk",
		set:     size(func(v *Values) *int64 { return &v.RaftLogRetention }, 1<<20, 1<<40),
	},
	{
		Flag: "message-memory", Arg: "SIZE", Default: "128MiB", Group: groupStorage,
		Meaning: "memory for message bodies that are also on disk; new ones may need up to twice snapshot-bytes more",
		set:     size(func(v *Values) *int64 { return &v.MessageMemory }, 1<<20, 1<<40),
	},
	{
		Flag: "segment-bytes", Arg: "SIZE", Default: "64MiB", Group: groupStorage,
		Meaning: "size of a message file; the file is deleted once all its messages are gone; at most a 24th of the disk",
		set:     size(func(v *Values) *int64 { return &v.SegmentBytes }, 1<<20, 1<<30),
	},
	{
		Flag: "memory-high-watermark", Arg: "AMOUNT", Default: "0.6", Group: groupAlarms, Reload: AtOnce,
		Meaning: "memory of a node at which the cluster blocks publishers: a fraction of what the machine or container has, or a size like 2GB",
		set:     watermark(func(v *Values) *Watermark { return &v.MemoryHighWatermark }),
	},
	{
		Flag: "disk-free-limit", Arg: "SIZE", Default: "50MB", Group: groupAlarms, Reload: AtOnce,
		Meaning: "free space in data-dir, besides what the node reserves for itself, below which the cluster blocks publishers; 0: no limit",
		set:     size(func(v *Values) *int64 { return &v.DiskFreeLimit }, 0, 1<<60),
	},
	{
		Flag: "disk-stall-timeout", Arg: "DURATION", Default: "20s", Group: groupAlarms,
		Meaning: "how long a disk read or a log write may hang before the node stops, so that its clients fail over; a leader with a slow disk hands over after a tenth of it; 0 disables both",
		set:     duration(func(v *Values) *durationField { return &v.DiskStallTimeout }, 0, hours(24)),
	},
	{
		Flag: "shutdown-timeout", Arg: "DURATION", Default: "10s", Group: groupProcess,
		Meaning: "how long SIGTERM or SIGINT may take to hand over leadership, close clients and write open files",
		set:     duration(func(v *Values) *durationField { return &v.ShutdownTimeout }, millis(100), hours(1)),
	},
	{
		Flag: "log-level", Arg: "LEVEL", Default: "info", Group: groupProcess, Reload: AtOnce,
		Meaning: "least severe log lines to write: debug, info, warn or error",
		set:     logLevel,
	},
	{
		Flag: "log-format", Arg: "FORMAT", Default: LogText, Group: groupProcess,
		Meaning: "format of the log on standard error: text or json",
		set:     oneOf(func(v *Values) *string { return &v.LogFormat }, LogText, LogJSON),
	},
}
