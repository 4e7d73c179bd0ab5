package rabbitmq

import "strings"

// A rule decides what happens to some keys. They are honoured (flag, apply), or only some values
// are (same), or they have no effect on clients (tunes).
type rule struct {
	key  string // or several, separated by ", "; a final * matches any text
	flag string // Warren's flag
	// convert translates the value; nil: it does not change.
	convert func(string) (string, error)
	// apply handles keys that are more than the value of a flag; part is what the * matches.
	apply func(t *translation, part string, e entry) error
	// same lists values that match what Warren does anyway, separated by blanks.
	same string

	// One of these describes a key or value that Warren does not honour.
	refuse string // the node does not start: what differs, and the next step
	effect string // a warning: clients that use the feature get an error, or only operators see it
	tunes  string // the part of RabbitMQ that the key tunes; clients cannot tell
}

// Warnings.
const (
	noSTOMP      = "STOMP is not supported: nothing listens on ports 15674 and 61613"
	noStreams    = "the stream protocol is not supported: nothing listens on port 5552; AMQP 0-9-1 clients can use streams"
	noAMQP10     = "AMQP 1.0 is not supported: its clients are refused"
	noBackends   = "only the broker's own users can log in, not those of LDAP, HTTP or OAuth 2"
	noDiscovery  = "nodes find each other only by classic_config, dns or k8s"
	noPassword   = "private keys with a password cannot be read: store tls-key without one"
	noFederation = "federation is not supported: use shovels"
	noMetricsTLS = "the metrics port has no TLS: scrape /metrics on the HTTPS port of the management API"
	oldTLS       = "clients need TLS 1.2 or newer"
	fewerCiphers = "these cipher suites are not offered: TLS 1.2 has only ECDHE with AES-GCM, AES-CBC-SHA or ChaCha20"
	largeMessage = "messages above 40 MiB are refused"
	oneLoopback  = "only the first loopback address listens"
	onlyStderr   = "the log goes only to standard error"
	noPlugin     = "this plugin has no effect"
	noShell      = "rabbitmq-env.conf is not run by a shell: only NAME=value lines apply"
)

// Refusals.
const (
	unknownKey  = "Warren does not know it: check the spelling, or remove it"
	onlyOwn     = noBackends + ": create the users in Warren, and use only the backend internal"
	oneTLS      = "all listeners share one TLS configuration: use the same value as in ssl_options"
	oneListener = "Warren has one listener of each kind: keep one, or listen on all addresses"
	useProxy    = "Warren sets its own HTTP headers: set others in a reverse proxy"
	notParsed   = "Warren cannot read its Erlang terms: move the settings to rabbitmq.conf"
	encrypted   = "Warren cannot decrypt values: use $(VARIABLE) for a secret"
)

// The parts of RabbitMQ that keys tune.
const (
	sockets    = "sockets, acceptors and HTTP servers"
	tlsLibrary = "Erlang's TLS library"
	statistics = "statistics, which Warren always collects"
	logging    = "details of the log"
	membership = "peer discovery and partitions; a Warren node without a majority always pauses"
	placement  = "placement of queues; Warren keeps every queue on every node"
	storage    = "storage and replication"
	runtime    = "the Erlang runtime and RabbitMQ's processes"
	unused     = "features that have no effect unless a refused key enables them"
)

// rules are tried in order. The first one that matches a key applies. A key that ends in * needs
// care: every key of RabbitMQ that it matches must deserve the same outcome.
var rules = []rule{
	{key: "listeners.tcp, listeners.tcp.*", flag: "amqp-addr", apply: listener("amqp-addr", amqpPort)},
	{key: "listeners.ssl, listeners.ssl.*", flag: "amqps-addr", apply: listener("amqps-addr", amqpsPort)},
	{key: "proxy_protocol", flag: "proxy-protocol", apply: proxyProtocol("amqp")},
	{key: "tcp_listen_options*, num_acceptors.*, num_tcp_acceptors, num_ssl_acceptors, reverse_dns_lookups", tunes: sockets},

	{key: sharedTLS("certfile"), flag: "tls-cert", apply: keepTLS("tls-cert")},
	{key: sharedTLS("keyfile"), flag: "tls-key", apply: keepTLS("tls-key")},
	{key: sharedTLS("versions.*"), flag: "tls-min-version", apply: keepTLS("tls-min-version")},
	{key: sharedTLS("ciphers.*"), flag: "tls-ciphers", apply: keepTLS("tls-ciphers")},
	{key: "ssl_options.cacertfile", flag: "tls-ca"},
	{key: "ssl_options.verify", flag: "tls-verify"},
	{key: "ssl_options.fail_if_no_peer_cert", flag: "tls-fail-if-no-peer-cert"},
	{key: "ssl_options.depth", flag: "tls-depth"},
	{key: "ssl_cert_login_from", flag: "ssl-cert-login-from"},
	{key: "ssl_cert_login_san_type", flag: "ssl-cert-login-san-type"},
	{key: "ssl_cert_login_san_index", flag: "ssl-cert-login-san-index"},
	{key: sharedTLS("password"), effect: noPassword},
	{key: "ssl_options.crl_check", same: "false", refuse: "revocation lists are not checked: delete the users of revoked certificates, and remove the key"},
	{key: "ssl_options.cert, ssl_options.key.*, ssl_options.psk_identity", refuse: "certificates and keys are read from files: use certfile and keyfile"},
	{key: "management.ssl.fail_if_no_peer_cert, web_mqtt.ssl.fail_if_no_peer_cert", same: "false",
		refuse: "HTTPS ports do not ask for client certificates, which verify_peer requires by default: use a reverse proxy, or set this key to false"},
	{key: "trust_store.*", refuse: "there is no list of trusted client certificates: sign them with a CA in ssl_options.cacertfile"},
	{key: "ssl_options.crl_sources.*, management.ssl.verify, management.ssl.cacertfile, management.ssl.depth, management.ssl.crl_check, " +
		"web_mqtt.ssl.verify, web_mqtt.ssl.cacertfile, web_mqtt.ssl.depth, web_mqtt.ssl.crl_check", tunes: unused},
	{key: "ssl_options, ssl_options.bypass_pem_cache, ssl_allow_poodle_attack, ssl_apps*, " +
		sharedTLS("honor_*", "reuse_sessions", "secure_renegotiate", "client_renegotiation", "dh*", "log_*"), tunes: tlsLibrary},

	{key: "auth_mechanisms.*", flag: "auth-mechanisms", apply: mechanism},
	{key: "auth_backends.*, http_dispatch.auth_backends.*", same: "internal rabbit_auth_backend_internal", refuse: onlyOwn},
	{key: "management.oauth_enabled", same: "false", refuse: noBackends + ": remove the key"},
	{key: "auth_ldap.*, auth_http.*, auth_oauth2.*, auth_cache.*, auth_backend_*, management.oauth_*", effect: noBackends},
	{key: "credential_validator.validation_backend", same: "rabbit_credential_validator_accept_everything",
		refuse: "new passwords are not validated: check them where you create users, and remove the key"},
	{key: "credential_validator.min_length, credential_validator.regexp, config_entry_decoder.*", tunes: unused},
	{key: "password_hashing_module", same: "rabbit_password_hashing_sha256",
		effect: "new passwords are hashed with argon2id, and an imported hash needs its hashing_algorithm"},

	{key: "management.tcp.port", flag: "http-addr", apply: port("http-addr")},
	{key: "management.tcp.ip", flag: "http-addr", apply: host("http-addr", httpPort)},
	{key: "management.ssl.port", flag: "https-addr", apply: port("https-addr")},
	{key: "management.ssl.ip", flag: "https-addr", apply: host("https-addr", httpsPort)},
	{key: "management.path_prefix", flag: "http-path-prefix"},
	{key: "management.cors.allow_origins*", same: "none", refuse: "the API refuses pages of other sites: serve both under one origin with a reverse proxy"},
	{key: "management.csp.policy, management.hsts.policy, management.headers.*", refuse: useProxy},
	{key: "management.login_session_timeout", refuse: "the UI's login has no configurable timeout, see docs/ui.md: remove the key"},
	{key: "management.http.max_body_size", refuse: "the limits of HTTP bodies are fixed, see docs/limits.md: remove the key"},
	{key: "management.disable_basic_auth", same: "false", refuse: "the API has only basic authentication: remove the key"},
	{key: "management.restrictions.operator_policy_changes.disabled", same: "false",
		refuse: "administrators can always change operator policies: give other users the tag policymaker"},
	{key: "management.require_auth_for_api_reference", same: "false", effect: "the description of the API needs no login"},
	{key: "management.http_log_dir", same: "none", effect: "there is no access log of HTTP requests"},
	{key: "management.cors.max_age", tunes: unused},
	{key: httpTuning("management.tcp.", "management.ssl.", "prometheus.tcp."), tunes: sockets},
	{key: "management_agent.filter_aggregated_queue_metrics_pattern, prometheus.filter_aggregated_queue_metrics_pattern",
		effect: "sums of metrics include all queues"},
	{key: "management.rates_mode, management.sample_retention_policies.*, management.disable_stats, management.enable_queue_totals, " +
		"management.db_cache_multiplier, management.management_db_cache_multiplier, management.delegate_count, management.process_stats_gc_timeout, " +
		"management.stats_event_max_backlog, management_agent.*, collect_statistics*, track_auth_attempt_source", tunes: statistics},

	{key: "prometheus.tcp.port", flag: "metrics-addr", apply: port("metrics-addr")},
	{key: "prometheus.tcp.ip", flag: "metrics-addr", apply: host("metrics-addr", metricsPort)},
	{key: "prometheus.tcp.listener", flag: "metrics-addr", apply: listener("metrics-addr", metricsPort)},
	{key: "prometheus.return_per_object_metrics", flag: "metrics-per-object"},
	{key: "prometheus.path", same: "/metrics", refuse: "metrics are at /metrics: change the path in Prometheus"},
	{key: "prometheus.authentication.enabled", same: "false", refuse: "/metrics needs no login: restrict it with a firewall or a reverse proxy"},
	{key: "prometheus.ssl.*", effect: noMetricsTLS},

	{key: "load_definitions, management.load_definitions, definitions.local.path", flag: "load-definitions", convert: unlessNone},
	{key: "definitions.skip_if_unchanged", flag: "load-definitions-if-changed"},
	{key: "definitions.import_backend", same: "local_filesystem local rabbit_definitions_import_local_filesystem",
		refuse: "definitions are imported from a file, not from a URL: download it, and set load_definitions"},
	{key: "definitions.https.url, definitions.tls.*", tunes: unused},

	{key: "default_user", flag: "default-user"},
	{key: "default_pass", flag: "default-pass"},
	{key: "default_vhost", flag: "default-vhost"},
	{key: "default_user_tags.*", flag: "default-user-tags", apply: userTag},
	{key: "default_permissions.*", same: ".*", refuse: "default_user gets all permissions in default_vhost: use default_users.NAME for a restricted user"},
	{key: usersKey + "*, " + policiesKey + "*, " + limitsKey + "*", apply: vhostDefault},
	{key: "loopback_users, loopback_users.*", flag: "loopback-users", apply: loopbackUsers},
	{key: "anonymous_login_user", flag: "anonymous-login-user", convert: unlessNone},
	{key: "anonymous_login_pass", flag: "anonymous-login-pass"},

	{key: "heartbeat", flag: "heartbeat", convert: unit("s")},
	{key: "handshake_timeout, ssl_handshake_timeout, mqtt.login_timeout", flag: "handshake-timeout", apply: keep},
	{key: "frame_max", flag: "frame-max"},
	{key: "channel_max", flag: "channel-max", convert: channelMax},
	{key: "channel_max_per_node", flag: "channel-max-per-node", convert: zeroIfInfinite},
	{key: "connection_max", flag: "connection-max", convert: zeroIfInfinite},
	{key: "consumer_max_per_channel", flag: "consumer-max-per-channel", convert: zeroIfInfinite},
	{key: "max_message_size", flag: "max-message-size", apply: messageSize},
	{key: "consumer_timeout", flag: "consumer-timeout", convert: consumerTimeout},
	{key: "default_consumer_prefetch", flag: "default-prefetch", convert: prefetch},
	{key: "initial_frame_max", same: "4096 8192", refuse: "frames before the login have at most 8 KiB: remove the key"},
	{key: "ranch_connection_max, web_mqtt.max_connections", same: "infinity",
		refuse: "listeners have no limit of their own: use connection_max, or the vhost limit max-connections"},
	{key: "vhost_max", same: "infinity", refuse: "the limit is a global parameter: remove the key, and run rabbitmqctl set_global_parameter max_vhosts N"},
	{key: "cluster_queue_limit, cluster_exchange_limit, runtime_parameters.limits.*", same: "infinity",
		refuse: "limits apply to each vhost: use default_limits.vhosts.ID.max_queues, or see docs/limits.md"},
	{key: "session_max_per_connection, link_max_per_session, amqp1_0.*", effect: noAMQP10},

	{key: "default_queue_type", flag: "default-queue-type", convert: queueType},
	{key: "queue_types.*, exchange_types.local_random.enabled, deprecated_features.permit.transient_nonexcl_queues, deprecated_features.permit.global_qos",
		same: "true", refuse: "this feature cannot be disabled: remove the key"},
	{key: "quorum_queue.property_equivalence.relaxed_checks_on_redeclaration", same: "false",
		effect: "a redeclaration may say classic for quorum, but gets 406 if its flags or arguments differ"},
	{key: "message_interceptors.outgoing.timestamp.enabled", same: "false", effect: noAMQP10},
	{key: "message_interceptors.*, mqtt.message_interceptors.*", refuse: "the broker adds no headers to messages: let publishers set them, and remove the key"},
	{key: "product.name, product.version, server_properties.*", refuse: "the server properties of connection.start are fixed: remove the key"},
	{key: "motd_file, cluster_tags*, node_tags*", effect: "the UI and the API show no message of the day, and no tags of nodes or the cluster"},
	{key: "event_exchange.vhost", refuse: "each vhost gets its own events: remove the key, and set the global parameter event_exchange_vhost to get all in one"},
	{key: "event_exchange.protocol", same: "amqp_0_9_1", refuse: "events are AMQP 0-9-1 messages: remove the key"},
	{key: "trace_vhosts.*, tracing.*", effect: "tracing is not configured by files: use rabbitmqctl trace_on"},
	{key: "shovel.shovels.*", refuse: "there are no static shovels: declare them as parameters in load_definitions"},
	{key: "shovel.defaults.*", tunes: unused},
	{key: "shovel.topology.predeclared", same: "false", refuse: "shovels declare their queues: set src-predeclared and dest-predeclared on each shovel"},
	{key: "shovel.operating_mode", same: "standard", refuse: "shovels always run: delete those that must not, and remove the key"},

	{key: "vm_memory_high_watermark.relative", flag: "memory-high-watermark"},
	{key: "vm_memory_high_watermark.absolute", flag: "memory-high-watermark", convert: size},
	{key: memoryKey, flag: "memory-high-watermark", apply: keep},
	{key: "disk_free_limit.absolute", flag: "disk-free-limit", convert: size},
	{key: "disk_free_limit.relative", flag: "disk-free-limit", convert: partOfMemory},

	{key: "log.console.level, log.file.level, log.default.level", flag: "log-level", convert: logLevel},
	{key: "log.console.formatter", flag: "log-format", apply: logFormat},
	{key: "log.console", same: "true", effect: onlyStderr},
	{key: "log.file, log.syslog, log.journald", same: "false", effect: onlyStderr},
	{key: "log.exchange, log.exchange.enabled", same: "false", refuse: "the log is not published to amq.rabbitmq.log: read standard error, or consume amq.rabbitmq.event"},
	{key: "log.*, log_level*", tunes: logging},

	{key: "cluster_name", flag: "cluster-name"},
	{key: backendKey, same: "classic_config classic config rabbit_peer_discovery_classic_config dns rabbit_peer_discovery_dns " + k8sBackends,
		refuse: noDiscovery + ": use one of them, or remove the key and set WARREN_JOIN"},
	{key: seedNodeKey + ", " + ordinalStartKey, flag: "join", apply: keep},
	{key: "cluster_formation.classic_config.nodes.*", flag: "join", apply: clusterNode},
	{key: "cluster_formation.dns.hostname", flag: "join", convert: withClusterPort},
	{key: "cluster_formation.target_cluster_size_hint", flag: "expect"},
	{key: "cluster_formation.node_cleanup.only_log_warning", same: "true", effect: "lost nodes are not removed: use rabbitmqctl forget_cluster_node"},
	{key: "prevent_startup_if_node_was_reset", same: "false", refuse: "a node without data always starts as a new node: remove the key"},
	{key: "argument -proto_dist", same: "inet_tcp inet6_tcp", refuse: "Erlang's TLS does not protect Warren's cluster port: remove it, and set WARREN_CLUSTER_TLS=true"},
	{key: "cluster_formation.*, cluster_partition_handling*, autoheal_*, cluster_keepalive_interval, net_ticktime, distribution.*, aws.*", tunes: membership},
	{key: "queue_master_locator, queue_leader_locator, quorum_queue.initial_cluster_size, quorum_cluster_size, mirroring_*, mqtt.durable_queue_type, " +
		"quorum_queue.continuous_membership_reconciliation.*, management.restrictions.quorum_queue_replica_operations.disabled", tunes: placement},
	{key: "queue_index_*, classic_queue.default_version, classic_queue_*, lazy_queue_*, quorum_queue.compute_checksums, quorum_queue.commands_soft_limit, " +
		"quorum_commands_soft_limit, raft.*, quorum_tick_interval, stream_tick_interval, msg_store_*, message_store_shutdown_timeout, fhc_*, backing_queue_module, mnesia*, " +
		"metadata_store.*, stream.replication.*, stream.data_dir, stream.read_ahead, stream_read_ahead, stream_messages_soft_limit, dead_letter_worker_*, " +
		"definitions.hashing.algorithm, mqtt.retained_message_store_dets_sync_interval, vm_memory_high_watermark_paging_ratio", tunes: storage},
	{key: "vm_memory_calculation_strategy, memory_monitor_interval, disk_monitor_*, delegate_count, default_worker_pool_size, hipe_compile, erlang.K, " +
		"background_gc_*, socket_writer.gc_threshold, writer_gc_threshold, credit_flow_default_credit, channel_operation_timeout, channel_tick_interval, " +
		"vhost_restart_strategy, sysmon_handler.*, credentials_obfuscation*, shovel.local.max_credit, tracking_execution_timeout, " +
		"vhost_process_reconciliation_*, forced_feature_flags_on_init*, deprecated_features.permit.*, argument *, application *", tunes: runtime},

	{key: "mqtt.listeners.tcp, mqtt.listeners.tcp.*", flag: "mqtt-addr", apply: listener("mqtt-addr", mqttPort)},
	{key: "mqtt.listeners.ssl, mqtt.listeners.ssl.*", flag: "mqtts-addr", apply: listener("mqtts-addr", mqttsPort)},
	{key: "mqtt.vhost", flag: "mqtt-vhost"},
	{key: "mqtt.allow_anonymous", flag: "mqtt-allow-anonymous"},
	{key: "mqtt.ssl_cert_login", flag: "mqtt-cert-login"},
	{key: "mqtt.exchange", flag: "mqtt-exchange"},
	{key: "mqtt.prefetch", flag: "mqtt-prefetch"},
	{key: "mqtt.topic_alias_maximum", flag: "mqtt-topic-alias-max"},
	{key: "mqtt.max_session_expiry_interval_seconds", flag: "mqtt-max-session-expiry", convert: mqttExpiry("s")},
	{key: "mqtt.subscription_ttl", flag: "mqtt-max-session-expiry", convert: mqttExpiry("ms")},
	{key: "mqtt.proxy_protocol", flag: "proxy-protocol", apply: proxyProtocol("mqtt")},
	{key: "mqtt.default_user, mqtt.default_pass", same: "guest", refuse: "RabbitMQ 4 has replaced it: use anonymous_login_user and anonymous_login_pass"},
	{key: "mqtt.disconnect_on_unauthorized", same: "true", refuse: "an MQTT 3 client that publishes without permission is always disconnected: remove the key"},
	{key: "mqtt.sparkplug", same: "false", refuse: "AMQP routing keys keep the dot of spBv1.0: adapt the bindings, and remove the key"},
	{key: "mqtt.retained_message_store", same: "rabbit_mqtt_retained_msg_store_dets rabbit_mqtt_retained_msg_store_ets",
		refuse: "retained messages are always stored: remove the key"},
	{key: "mqtt.ssl_cert_client_id_from", refuse: "client ids are not checked against certificates: restrict each user with topic permissions, and remove the key"},
	{key: "mqtt.max_packet_size_authenticated", same: "16777216", refuse: "one limit applies to all protocols: use max_message_size"},
	{key: "web_mqtt.ws_opts.max_frame_size", same: "infinity", refuse: "one limit applies to all protocols: use max_message_size"},
	{key: "mqtt.max_packet_size_unauthenticated", same: "65536", refuse: "CONNECT has a fixed limit of 576 KiB: remove the key"},
	{key: "mqtt.mailbox_soft_limit", same: "200", refuse: "the backlog of QoS 0 has its own limits, see docs/mqtt.md: remove the key"},
	{key: "mqtt.ssl_cert_login_san_type, mqtt.ssl_cert_login_san_index", tunes: unused},
	{key: "web_mqtt.tcp.listener", flag: "web-mqtt-addr", apply: listener("web-mqtt-addr", webMQTTPort)},
	{key: "web_mqtt.tcp.port", flag: "web-mqtt-addr", apply: port("web-mqtt-addr")},
	{key: "web_mqtt.tcp.ip", flag: "web-mqtt-addr", apply: host("web-mqtt-addr", webMQTTPort)},
	{key: "web_mqtt.ssl.listener", flag: "web-mqtts-addr", apply: listener("web-mqtts-addr", webMQTTSPort)},
	{key: "web_mqtt.ssl.port", flag: "web-mqtts-addr", apply: port("web-mqtts-addr")},
	{key: "web_mqtt.ssl.ip", flag: "web-mqtts-addr", apply: host("web-mqtts-addr", webMQTTSPort)},
	{key: "web_mqtt.ws_path", flag: "web-mqtt-addr", apply: keep}, // the port accepts every path
	{key: "web_mqtt.proxy_protocol", flag: "proxy-protocol", apply: proxyProtocol("web-mqtt")},
	{key: "mqtt.tcp_listen_options*, mqtt.num_*, web_mqtt.num_*, web_mqtt.tcp.backlog, web_mqtt.ssl.backlog, web_mqtt.cowboy_opts.*, " +
		"web_mqtt.ws_opts.compress, web_mqtt.ws_opts.idle_timeout, web_mqtt.use_file_handle_cache", tunes: sockets},

	{key: "stomp.*, web_stomp*, plugin rabbitmq_stomp, plugin rabbitmq_web_stomp*", effect: noSTOMP},
	{key: "stream.*, plugin rabbitmq_stream*", effect: noStreams},
	{key: "federation*, exchange_federation.*, queue_federation.*, plugin rabbitmq_federation*", effect: noFederation},
	{key: "plugin rabbitmq_auth_backend_*", effect: noBackends},
	{key: "plugin rabbitmq_peer_discovery_*", effect: noDiscovery},
	{key: "plugin *", effect: noPlugin},
}

func (r *rule) keys() []string { return strings.Split(r.key, ", ") }

// combine returns the key of a rule for each prefix with each name.
func combine(prefixes, names []string) string {
	var keys []string
	for _, prefix := range prefixes {
		for _, name := range names {
			keys = append(keys, prefix+name)
		}
	}
	return strings.Join(keys, ", ")
}

func sharedTLS(names ...string) string { return combine(tlsFamilies, names) }

func httpTuning(prefixes ...string) string {
	return combine(prefixes, []string{"backlog", "compress", "idle_timeout", "inactivity_timeout", "request_timeout", "shutdown_timeout", "max_keepalive"})
}

// find returns the rule for a key, and what its * matches; nil if there is none.
func find(key string) (r *rule, part string) {
	for i := range rules {
		for _, pattern := range rules[i].keys() {
			prefix, many := strings.CutSuffix(pattern, "*")
			if part, ok := strings.CutPrefix(key, prefix); ok && (many || part == "") {
				return &rules[i], part
			}
		}
	}
	return nil, ""
}
