package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"warren/node/alarm"
)

// A translation collects settings while the keys are read.
type translation struct {
	env       Lookup
	settings  map[string]Value
	missed    []missed
	nodes     []string          // of cluster_formation.classic_config
	kept      map[string]string // values that finish needs, by key
	seedPeers []string
}

// A rule translates a key. The key may end in "*", which matches any text.
type rule struct {
	key  string
	flag string // Warren's flag
	// convert translates the value; nil: it does not change.
	convert func(string) (string, error)
	// apply handles keys that are more than the value of a flag; part is what the * matches.
	apply func(t *translation, part string, e entry) error
	// same lists values that match what Warren does anyway, separated by blanks; "*" is any.
	same string
	// effect says what differs if Warren cannot do what the key asks for. Empty: Warren does not need
	// the key.
	effect string
}

// Effects of missing features.
const (
	noSTOMP      = "STOMP is not supported: nothing listens on ports 15674 and 61613"
	oneWebPath   = "MQTT over WebSockets is at /ws"
	noStreams    = "the stream protocol is not supported: nothing listens on port 5552; AMQP 0-9-1 clients can use streams"
	noBackends   = "only the broker's own users can log in, not those of LDAP, HTTP or OAuth 2"
	noDiscovery  = "nodes find each other only by classic_config, dns or k8s: this node does not join others"
	noUsers      = "only default_user is created: import the others with load_definitions, or use rabbitmqctl add_user"
	noNewVHosts  = "new vhosts get no limits and policies: use rabbitmqctl set_vhost_limits and set_policy, or load_definitions"
	noPassword   = "private keys with a password cannot be read: store tls-key without one"
	noFederation = "federation is not supported: use shovels"
	onlyFiles    = "definitions are imported from a file, not from a URL"
	ownRights    = "default_user is an administrator with all permissions in default_vhost"
	oneCert      = "all listeners share the certificate of ssl_options"
	noMetricsTLS = "the metrics port has no TLS: scrape /metrics on the HTTPS port of the management API"
	oldTLS       = "clients need TLS 1.2 or newer"
	unknownKey   = "unknown keys and plugins have no effect"
)

// erlangArguments matches the arguments of the Erlang VM, which Warren does not need.
const erlangArguments = "argument *"

// rules are tried in order. The first one that matches a key applies.
var rules = []rule{
	{key: "listeners.tcp", flag: "amqp-addr", apply: listener("amqp-addr", amqpPort)},
	{key: "listeners.tcp.*", flag: "amqp-addr", apply: listener("amqp-addr", amqpPort)},
	{key: "listeners.ssl", flag: "amqps-addr", apply: listener("amqps-addr", amqpsPort)},
	{key: "listeners.ssl.*", flag: "amqps-addr", apply: listener("amqps-addr", amqpsPort)},
	{key: "ssl_options.cacertfile", flag: "tls-ca"},
	{key: "ssl_options.certfile", flag: "tls-cert"},
	{key: "ssl_options.keyfile", flag: "tls-key"},
	{key: "ssl_options.verify", flag: "tls-verify"},
	{key: "ssl_options.fail_if_no_peer_cert", flag: "tls-fail-if-no-peer-cert"},
	{key: "ssl_options.versions.*", flag: "tls-min-version", apply: tlsVersion},
	{key: "ssl_cert_login_from", flag: "ssl-cert-login-from"},
	{key: "ssl_cert_login_san_type", flag: "ssl-cert-login-san-type"},
	{key: "ssl_cert_login_san_index", flag: "ssl-cert-login-san-index"},
	{key: "ssl_options.password", effect: noPassword},
	{key: "ssl_options.*"},
	{key: "auth_mechanisms.*", same: "PLAIN AMQPLAIN EXTERNAL ANONYMOUS", effect: noBackends},
	{key: "auth_backends.*", same: "internal rabbit_auth_backend_internal", effect: noBackends},
	{key: "auth_ldap.*", effect: noBackends},
	{key: "auth_http.*", effect: noBackends},
	{key: "auth_oauth2.*", effect: noBackends},
	{key: "proxy_protocol", flag: "proxy-protocol", apply: proxyProtocol("amqp")},
	{key: "tcp_listen_options.*"},
	{key: "num_acceptors.*"},

	{key: "management.tcp.port", flag: "http-addr", apply: port("http-addr")},
	{key: "management.tcp.ip", flag: "http-addr", apply: host("http-addr", httpPort)},
	{key: "management.listener.port", flag: "http-addr", apply: port("http-addr")},
	{key: "management.listener.ip", flag: "http-addr", apply: host("http-addr", httpPort)},
	{key: "management.listener.ssl", same: "false"},
	{key: "management.ssl.port", flag: "https-addr", apply: port("https-addr")},
	{key: "management.ssl.ip", flag: "https-addr", apply: host("https-addr", httpsPort)},
	{key: "management.ssl.certfile", flag: "tls-cert", apply: sameCertificate("tls-cert")},
	{key: "management.ssl.keyfile", flag: "tls-key", apply: sameCertificate("tls-key")},
	{key: "management.ssl.cacertfile", flag: "tls-ca", apply: sameCertificate("tls-ca")},
	{key: "management.path_prefix", flag: "http-path-prefix"},
	{key: "management.oauth*", effect: noBackends},
	{key: "prometheus.tcp.port", flag: "metrics-addr", apply: port("metrics-addr")},
	{key: "prometheus.tcp.ip", flag: "metrics-addr", apply: host("metrics-addr", metricsPort)},
	{key: "prometheus.ssl.*", effect: noMetricsTLS},
	{key: "prometheus.*"},
	{key: "management_agent.*"},

	{key: "load_definitions", flag: "load-definitions"},
	{key: "management.load_definitions", flag: "load-definitions"},
	{key: "management.*"},
	{key: "definitions.import_backend", same: "local_filesystem rabbit_definitions_import_local_filesystem", effect: onlyFiles},
	{key: "definitions.local.path", flag: "load-definitions"},
	{key: "definitions.skip_if_unchanged", same: "*"},

	{key: "default_user", flag: "default-user"},
	{key: "default_pass", flag: "default-pass"},
	{key: "default_vhost", flag: "default-vhost"},
	{key: "default_user_tags.administrator", same: "true", effect: ownRights},
	{key: "default_user_tags.*", same: "false", effect: ownRights},
	{key: "default_permissions.*", same: ".*", effect: ownRights},
	{key: "default_users.*", effect: noUsers},
	{key: "default_limits.*", effect: noNewVHosts},
	{key: "default_policies.*", effect: noNewVHosts},
	{key: "loopback_users", flag: "loopback-users", apply: loopbackUsers},
	{key: "loopback_users.*", flag: "loopback-users", apply: loopbackUsers},
	{key: "anonymous_login_user", flag: "anonymous-login-user", convert: unlessNone},
	{key: "anonymous_login_pass", flag: "anonymous-login-pass"},

	{key: "heartbeat", flag: "heartbeat", convert: unit("s")},
	{key: "handshake_timeout", flag: "handshake-timeout", convert: unit("ms")},
	{key: "frame_max", flag: "frame-max"},
	{key: "channel_max", flag: "channel-max"},
	{key: "channel_max_per_node", flag: "channel-max-per-node", convert: zeroIfInfinite},
	{key: "connection_max", flag: "connection-max", convert: zeroIfInfinite},
	{key: "consumer_max_per_channel", flag: "consumer-max-per-channel", convert: zeroIfInfinite},
	{key: "max_message_size", flag: "max-message-size", convert: messageSize},
	{key: "consumer_timeout", flag: "consumer-timeout", convert: consumerTimeout},

	{key: "vm_memory_high_watermark.relative", flag: "memory-high-watermark"},
	{key: "vm_memory_high_watermark.absolute", flag: "memory-high-watermark", convert: size},
	{key: memoryKey, flag: "memory-high-watermark", apply: keep},
	{key: "vm_memory_*"},
	{key: "disk_free_limit.absolute", flag: "disk-free-limit", convert: size},
	{key: "disk_free_limit.relative", flag: "disk-free-limit", convert: partOfMemory},

	{key: "log.console", same: "true"},
	{key: "log.console.level", flag: "log-level", convert: logLevel},
	{key: "log.file.level", flag: "log-level", convert: logLevel},
	{key: "log.default.level", flag: "log-level", convert: logLevel},
	{key: "log.console.formatter", flag: "log-format", apply: logFormat},
	{key: "log.*"},
	{key: "log_levels*"},

	{key: "cluster_name", flag: "cluster-name"},
	{key: backendKey, same: "classic_config rabbit_peer_discovery_classic_config dns rabbit_peer_discovery_dns " + k8sBackends, effect: noDiscovery},
	{key: seedNodeKey, flag: "join", apply: keep},
	{key: ordinalStartKey, flag: "join", apply: keep},
	{key: "cluster_formation.classic_config.nodes.*", flag: "join", apply: func(t *translation, _ string, e entry) error {
		if !slices.Contains(t.nodes, e.value) {
			t.nodes = append(t.nodes, e.value)
		}
		return nil
	}},
	{key: "cluster_formation.dns.hostname", flag: "join", convert: func(name string) (string, error) { return net.JoinHostPort(name, clusterPort), nil }},
	{key: "cluster_formation.target_cluster_size_hint", flag: "expect"},
	{key: "cluster_formation.*"},
	{key: "cluster_partition_handling"},
	{key: "cluster_keepalive_interval"},
	{key: "default_queue_type", flag: "default-queue-type", convert: queueType},
	{key: "queue_master_locator"},
	{key: "queue_leader_locator"},
	{key: "queue_index_embed_msgs_below"},
	{key: "classic_queue.*"},
	{key: "quorum_queue.*"},
	{key: "raft.*"},
	{key: "msg_store_*"},
	{key: "mirroring_*"},
	{key: "collect_statistics*"},
	{key: "net_ticktime"},
	{key: "delegate_count"},
	{key: "hipe_compile"},
	{key: "reverse_dns_lookups"},
	{key: "password_hashing_module"},
	{key: "distribution.*"},
	{key: "deprecated_features.*"},

	{key: erlangArguments},

	{key: "mqtt.listeners.tcp", flag: "mqtt-addr", apply: listener("mqtt-addr", mqttPort)},
	{key: "mqtt.listeners.tcp.*", flag: "mqtt-addr", apply: listener("mqtt-addr", mqttPort)},
	{key: "mqtt.listeners.ssl", flag: "mqtts-addr", apply: listener("mqtts-addr", mqttsPort)},
	{key: "mqtt.listeners.ssl.*", flag: "mqtts-addr", apply: listener("mqtts-addr", mqttsPort)},
	{key: "mqtt.vhost", flag: "mqtt-vhost"},
	{key: "mqtt.allow_anonymous", flag: "mqtt-allow-anonymous"},
	{key: "mqtt.exchange", flag: "mqtt-exchange"},
	{key: "mqtt.prefetch", flag: "mqtt-prefetch"},
	{key: "mqtt.topic_alias_maximum", flag: "mqtt-topic-alias-max"},
	{key: "mqtt.max_session_expiry_interval_seconds", flag: "mqtt-max-session-expiry", convert: mqttExpiry},
	{key: "mqtt.proxy_protocol", flag: "proxy-protocol", apply: proxyProtocol("mqtt")},
	{key: "mqtt.*"},
	{key: "web_mqtt.tcp.listener", flag: "web-mqtt-addr", apply: listener("web-mqtt-addr", webMQTTPort)},
	{key: "web_mqtt.tcp.port", flag: "web-mqtt-addr", apply: port("web-mqtt-addr")},
	{key: "web_mqtt.tcp.ip", flag: "web-mqtt-addr", apply: host("web-mqtt-addr", webMQTTPort)},
	{key: "web_mqtt.ssl.listener", flag: "web-mqtts-addr", apply: listener("web-mqtts-addr", webMQTTSPort)},
	{key: "web_mqtt.ssl.port", flag: "web-mqtts-addr", apply: port("web-mqtts-addr")},
	{key: "web_mqtt.ssl.ip", flag: "web-mqtts-addr", apply: host("web-mqtts-addr", webMQTTSPort)},
	{key: "web_mqtt.ssl.certfile", flag: "tls-cert", apply: sameCertificate("tls-cert")},
	{key: "web_mqtt.ssl.keyfile", flag: "tls-key", apply: sameCertificate("tls-key")},
	{key: "web_mqtt.ssl.cacertfile", flag: "tls-ca", apply: sameCertificate("tls-ca")},
	{key: "web_mqtt.ws_path", same: "/ws", effect: oneWebPath},
	{key: "web_mqtt.proxy_protocol", flag: "proxy-protocol", apply: proxyProtocol("web-mqtt")},
	{key: "web_mqtt.*"},
	{key: "stomp.*", effect: noSTOMP},
	{key: "web_stomp.*", effect: noSTOMP},
	{key: "stream.*", effect: noStreams},
	{key: "plugin rabbitmq_stomp", effect: noSTOMP},
	{key: "plugin rabbitmq_web_stomp*", effect: noSTOMP},
	{key: "plugin rabbitmq_stream*", effect: noStreams},
	{key: "plugin rabbitmq_auth_backend_*", effect: noBackends},
	{key: "plugin rabbitmq_federation*", effect: noFederation},
	{key: "plugin rabbitmq_peer_discovery_*", effect: noDiscovery},
}

// find returns the rule for a key, and what its * matches; nil if there is none.
func find(key string) (r *rule, part string) {
	for i := range rules {
		r := &rules[i]
		prefix, many := strings.CutSuffix(r.key, "*")
		part, ok := strings.CutPrefix(key, prefix)
		if ok && (many || part == "") {
			return r, part
		}
	}
	return nil, ""
}

// key applies one entry.
func (t *translation) key(e entry) error {
	r, part := find(e.key)
	switch {
	case r == nil:
	case r.apply != nil:
		return r.apply(t, part, e)
	case r.flag != "":
		return t.set(r, e)
	case r.same == "*" || slices.Contains(strings.Fields(r.same), e.value):
		return keep(t, part, e)
	}
	t.miss(e.key, "")
	return nil
}

// keep saves a value for finish.
func keep(t *translation, _ string, e entry) error {
	t.kept[e.key] = e.value
	return nil
}

// A missed key was not translated. An empty effect stands for the effect of the key's rule.
type missed struct{ key, effect string }

func (t *translation) miss(key, effect string) { t.missed = append(t.missed, missed{key, effect}) }

func (t *translation) notes() Notes {
	sorted := func(keys []string) []string {
		slices.Sort(keys)
		return slices.Compact(keys)
	}
	var n Notes
	byEffect := map[string][]string{}
	for _, m := range t.missed {
		if r, _ := find(m.key); m.effect == "" && r == nil {
			m.effect = unknownKey
		} else if m.effect == "" {
			m.effect = r.effect
		}
		if m.effect == "" {
			n.Unneeded = append(n.Unneeded, m.key)
		} else {
			byEffect[m.effect] = append(byEffect[m.effect], m.key)
		}
	}
	n.Unneeded = sorted(n.Unneeded)
	for _, effect := range slices.Sorted(maps.Keys(byEffect)) {
		n.Missing = append(n.Missing, Missing{effect, sorted(byEffect[effect])})
	}
	return n
}

// errNoMeaning is the error of convert for a value that Warren does not support.
var errNoMeaning = errors.New("no counterpart")

func (t *translation) set(r *rule, e entry) error {
	text := e.value
	if r.convert != nil {
		var err error
		if text, err = r.convert(text); errors.Is(err, errNoMeaning) {
			t.miss(e.key, "")
			return nil
		} else if err != nil {
			return err
		}
	}
	t.settings[r.flag] = Value{text, e.origin + ": " + e.key}
	return nil
}

// listener sets an address from 5672, 127.0.0.1:5672 or "none". Warren has one listener of each
// kind: the last one wins.
func listener(flag, usual string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		address := e.value
		switch i := strings.LastIndexByte(address, ':'); {
		case address == "none" && flag == "amqp-addr":
			address = net.JoinHostPort("127.0.0.1", usual) // the node's own tools use it; nothing else reaches it
		case address == "none":
			address = ""
		case i < 0:
			address = ":" + address
		default:
			address = net.JoinHostPort(strings.Trim(address[:i], "[]"), address[i+1:])
		}
		t.settings[flag] = Value{address, e.origin + ": " + e.key}
		return nil
	}
}

// port and host set the two parts of an address, in either order.
func port(flag string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		before, _, _ := net.SplitHostPort(t.settings[flag].Text)
		t.settings[flag] = Value{net.JoinHostPort(before, e.value), e.origin + ": " + e.key}
		return nil
	}
}

func host(flag, usual string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		_, before, _ := net.SplitHostPort(t.settings[flag].Text)
		t.settings[flag] = Value{net.JoinHostPort(e.value, cmp.Or(before, usual)), e.origin + ": " + e.key}
		return nil
	}
}

// sameCertificate uses the certificate of the HTTP API for all listeners, unless ssl_options name
// one.
func sameCertificate(flag string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		if before, set := t.settings[flag]; set && before.Text != e.value {
			t.miss(e.key, oneCert)
			return nil
		}
		t.settings[flag] = Value{e.value, e.origin + ": " + e.key}
		return nil
	}
}

// tlsVersion keeps the oldest version in the list that Warren speaks.
func tlsVersion(t *translation, _ string, e entry) error {
	version := strings.TrimPrefix(e.value, "tlsv")
	if version != "1.2" && version != "1.3" {
		t.miss(e.key+" = "+e.value, oldTLS)
		return nil
	}
	if before, set := t.settings["tls-min-version"]; !set || version < before.Text {
		t.settings["tls-min-version"] = Value{version, e.origin + ": " + e.key}
	}
	return nil
}

// loopbackUsers reads "loopback_users = none" and "loopback_users.NAME = true".
func loopbackUsers(t *translation, name string, e entry) error {
	before, set := t.settings["loopback-users"]
	users := strings.Split(before.Text, ",")
	if !set {
		users = []string{"guest"}
	}
	users = slices.DeleteFunc(users, func(u string) bool { return u == "" || u == name })
	switch {
	case e.key == "loopback_users" && e.value == "none":
		users = nil
	case e.key == "loopback_users":
		users = []string{e.value}
	case e.value == "true":
		users = append(users, name)
	}
	t.settings["loopback-users"] = Value{strings.Join(users, ","), e.origin + ": " + e.key}
	return nil
}

// proxyProtocol adds a port to those that accept a PROXY header, or removes it.
func proxyProtocol(port string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		ports := strings.Split(t.settings["proxy-protocol"].Text, ",")
		ports = slices.DeleteFunc(ports, func(p string) bool { return p == "" || p == port })
		if e.value == "true" {
			ports = append(ports, port)
		} else if e.value != "false" {
			return errors.New("must be true or false")
		}
		t.settings["proxy-protocol"] = Value{strings.Join(ports, ","), e.origin + ": " + e.key}
		return nil
	}
}

func logFormat(t *translation, _ string, e entry) error {
	if e.value != "json" {
		return nil // text is the default
	}
	t.settings["log-format"] = Value{"json", e.origin + ": " + e.key}
	return nil
}

func unit(suffix string) func(string) (string, error) {
	return func(s string) (string, error) {
		if n, err := strconv.Atoi(s); err != nil || n < 0 {
			return "", errors.New("must be a whole number")
		} else if n == 0 {
			return "", errNoMeaning
		}
		return s + suffix, nil
	}
}

// mqttExpiry reads seconds, or infinity.
func mqttExpiry(s string) (string, error) {
	if s == "infinity" {
		return "0", nil
	}
	return unit("s")(s)
}

// queueType also reads the names of RabbitMQ's modules, such as rabbit_quorum_queue.
func queueType(s string) (string, error) {
	return strings.TrimSuffix(strings.TrimPrefix(s, "rabbit_"), "_queue"), nil
}

// consumerTimeout reads milliseconds. advanced.config may say that there is no timeout.
func consumerTimeout(s string) (string, error) {
	if s == "undefined" || s == "infinity" || s == "false" {
		return "0", nil
	}
	if _, err := strconv.ParseUint(s, 10, 62); err != nil {
		return "", errors.New("must be a number of milliseconds")
	}
	return s + "ms", nil
}

// partOfMemory reads a size that RabbitMQ gives as a multiple of the memory.
func partOfMemory(s string) (string, error) {
	part, err := strconv.ParseFloat(s, 64)
	memory := alarm.Available(os.DirFS("/"))
	switch {
	case err != nil || !(part >= 0 && part < 1000):
		return "", errors.New("must be a number, like 1.5")
	case memory == 0:
		return "", errNoMeaning
	}
	return strconv.FormatInt(int64(part*float64(memory)), 10), nil
}

func unlessNone(s string) (string, error) {
	if s == "none" {
		return "", nil
	}
	return s, nil
}

func zeroIfInfinite(s string) (string, error) {
	if s == "infinity" {
		return "0", nil
	}
	return s, nil
}

// mostMessage is the largest --max-message-size, in bytes; RabbitMQ's default is above it.
const mostMessage = 40 << 20

func messageSize(s string) (string, error) {
	n, err := strconv.Atoi(s)
	if err != nil {
		return "", errors.New("must be a number of bytes")
	}
	return strconv.Itoa(min(n, mostMessage)), nil
}

// size translates RabbitMQ's units, of which k, M and G are powers of 1024.
func size(s string) (string, error) {
	number := strings.TrimRight(s, "kKMGTPiBb ")
	switch suffix := strings.ToUpper(strings.TrimSpace(s[len(number):])); suffix {
	case "", "B":
		return number, nil
	case "K", "M", "G", "T", "KI", "MI", "GI", "TI", "KIB", "MIB", "GIB", "TIB":
		return number + suffix[:1] + "iB", nil
	case "KB":
		return number + "kB", nil
	case "MB", "GB", "TB":
		return number + suffix, nil
	}
	return "", errors.New("must be a size, like 2GB")
}

func logLevel(s string) (string, error) {
	switch s {
	case "debug", "info", "error":
		return s, nil
	case "notice":
		return "info", nil
	case "warning":
		return "warn", nil
	case "critical", "alert", "emergency", "none":
		return "error", nil
	}
	return "", fmt.Errorf("%q is not a log level", s)
}

// variables applies the RABBITMQ_* variables, except those that Warren reads itself, such as
// RABBITMQ_DEFAULT_USER.
func (t *translation) variables() error {
	set := func(name, flag string, convert func(string) (string, error)) error {
		text, ok := t.env(name)
		if !ok || text == "" {
			return nil
		}
		if convert != nil {
			var err error
			if text, err = convert(text); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
		t.settings[flag] = Value{text, name}
		return nil
	}
	address := func(port string) (string, error) {
		ip, _ := t.env("RABBITMQ_NODE_IP_ADDRESS")
		return net.JoinHostPort(ip, port), nil
	}
	return errors.Join(
		set("RABBITMQ_NODENAME", "node-name", nil),
		set("RABBITMQ_NODE_PORT", "amqp-addr", address),
		set("RABBITMQ_DEFAULT_USER_FILE", "default-user", fileContent),
		set("RABBITMQ_DEFAULT_PASS_FILE", "default-pass", fileContent),
		set("RABBITMQ_ERLANG_COOKIE", "cluster-secret", func(cookie string) (string, error) { return secretOf(cookie), nil }),
		set("RABBITMQ_VM_MEMORY_HIGH_WATERMARK", "memory-high-watermark", nil),
	)
}

// tlsVariables are the entries that RabbitMQ's image once made of variables: with a certificate,
// the listener without TLS is closed. Bitnami's image keeps it.
func tlsVariables(env Lookup) []entry {
	var all []entry
	add := func(variable, key string) {
		if value, _ := env(variable); value != "" {
			all = append(all, entry{key, boolean(value), variable})
		}
	}
	for _, v := range []struct{ variable, options string }{{"RABBITMQ_SSL_", "ssl_options."}, {"RABBITMQ_MANAGEMENT_SSL_", "management.ssl."}} {
		for _, name := range []string{"CERTFILE", "KEYFILE", "CACERTFILE", "VERIFY", "FAIL_IF_NO_PEER_CERT"} {
			add(v.variable+name, v.options+strings.ToLower(name))
		}
	}
	if cert, _ := env("RABBITMQ_SSL_CERTFILE"); cert != "" {
		all = append(all, entry{"listeners.ssl.default", amqpsPort, "RABBITMQ_SSL_CERTFILE"})
		if !isBitnami(env) {
			all = append(all, entry{"listeners.tcp", "none", "RABBITMQ_SSL_CERTFILE"})
		}
	}
	if cert, _ := env("RABBITMQ_MANAGEMENT_SSL_CERTFILE"); cert != "" {
		all = append(all, entry{"management.ssl.port", httpsPort, "RABBITMQ_MANAGEMENT_SSL_CERTFILE"})
	}
	return all
}

// arguments reads keys from the command line of the Erlang VM: -rabbit key value key value -kernel
// ...
func (t *translation) arguments() []entry {
	const variable = "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS"
	text, _ := t.env(variable)
	var all []entry
	for _, section := range strings.Split(" "+text, " -")[1:] {
		app, pairs, _ := strings.Cut(strings.TrimSpace(section), " ")
		if app == "setcookie" {
			t.settings["cluster-secret"] = Value{secretOf(strings.TrimSpace(pairs)), variable}
			continue
		}
		entries, err := parseArguments(app, pairs, variable)
		if err != nil || !strings.HasPrefix(app, "rabbit") {
			t.miss("argument -"+app, "") // about the Erlang VM
			continue
		}
		all = append(all, entries...)
	}
	return all
}

// DefaultLogin returns the login that RabbitMQ's image gives the first user by variables; empty
// where none is set.
func DefaultLogin(env Lookup) (user, password string) {
	env = withBitnami(env)
	if isBitnami(env) {
		user, password = bitnamiUser, bitnamiPassword
	}
	read := func(name string) string {
		if text, _ := env(name); text != "" {
			return text
		}
		file, _ := env(name + "_FILE")
		text, _ := fileContent(file) // unreadable: as if it was not set
		return text
	}
	return cmp.Or(read("RABBITMQ_DEFAULT_USER"), user), cmp.Or(read("RABBITMQ_DEFAULT_PASS"), password)
}

// NodeName returns the name that variables give the node, or "".
func NodeName(env Lookup) string {
	name, _ := withBitnami(env)("RABBITMQ_NODENAME")
	return name
}

func fileContent(name string) (string, error) {
	b, err := os.ReadFile(name)
	return strings.TrimSpace(string(b)), err
}

// DataDir returns the data directory. It is below RabbitMQ's own directory, because volumes are
// mounted there or above it. Its name does not depend on the host name, which changes with each new
// container.
func DataDir(env Lookup) string {
	dir, _ := env("RABBITMQ_MNESIA_DIR")
	base, _ := env("RABBITMQ_MNESIA_BASE")
	// The image has no /bitnami, so a volume is mounted there or below. A node never leaves its data.
	volume := filepath.Join(bitnamiVolume, "rabbitmq", "mnesia")
	if !exists(bitnamiVolume) || !exists(filepath.Join(volume, "warren")) && exists(filepath.Join(defaultBase, "warren")) {
		volume = ""
	}
	return filepath.Join(cmp.Or(dir, base, volume, defaultBase), "warren")
}

const defaultBase = "/var/lib/rabbitmq/mnesia"

// memoryKey replaces the memory of which a relative watermark is a part.
const memoryKey = "total_memory_available_override_value"

// defaultWatermark is the same in RabbitMQ and in Warren.
const defaultWatermark = "0.6"

// overrideMemory makes a relative watermark absolute if the configuration states the memory.
func (t *translation) overrideMemory() error {
	part, err := strconv.ParseFloat(cmp.Or(t.settings["memory-high-watermark"].Text, defaultWatermark), 64)
	if t.kept[memoryKey] == "" || err != nil || part > 1 {
		return nil //nolint:nilerr // an absolute watermark is no number
	}
	text, err := size(t.kept[memoryKey])
	number := strings.TrimRight(text, "kKMGTiB")
	memory, perr := strconv.ParseFloat(number, 64)
	if err != nil || perr != nil {
		return fmt.Errorf("%s must be a size, like 2GB", memoryKey)
	}
	if unit := strings.ToUpper(text[len(number):]); unit != "" {
		base := 1000.0
		if strings.Contains(unit, "I") {
			base = 1024
		}
		memory *= math.Pow(base, float64(1+strings.Index("KMGT", unit[:1])))
	}
	t.settings["memory-high-watermark"] = Value{strconv.FormatFloat(part*memory, 'f', 0, 64), memoryKey}
	return nil
}

// cookieFile is where RabbitMQ's image expects the Erlang cookie.
const cookieFile = "/var/lib/rabbitmq/.erlang.cookie"

// finish sets what depends on several keys.
func (t *translation) finish() error {
	t.settings["data-dir"] = Value{DataDir(t.env), "RABBITMQ_MNESIA_DIR"}
	name, set := t.settings["node-name"]
	if !set {
		host, err := os.Hostname()
		if err != nil {
			host = "localhost"
		}
		name = Value{"rabbit@" + host, "host name"}
	}
	if !strings.Contains(name.Text, "@") {
		name.Text += "@localhost"
	}
	t.settings["node-name"] = name
	_, host, _ := strings.Cut(name.Text, "@")

	if nodes := t.nodes; len(nodes) > 1 {
		join := make([]string, len(nodes))
		for i, n := range nodes {
			_, h, _ := strings.Cut(n, "@")
			join[i] = net.JoinHostPort(cmp.Or(h, n), clusterPort)
		}
		const origin = "cluster_formation.classic_config.nodes"
		t.settings["join"] = Value{strings.Join(join, ","), origin}
		t.settings["expect"] = Value{strconv.Itoa(len(nodes)), origin}
	}
	if err := t.discoverPods(host); err != nil {
		return err
	}
	home, _ := t.env("HOME")
	for _, file := range []string{cookieFile, filepath.Join(cmp.Or(home, "/"), filepath.Base(cookieFile))} {
		if cookie, _ := fileContent(file); cookie != "" && t.settings["cluster-secret"].Text == "" { // unreadable: no cookie
			t.settings["cluster-secret"] = Value{secretOf(cookie), file}
		}
	}
	// With a cookie, other nodes may join later. They need the name, which outlives the IP address.
	if (t.settings["join"].Text != "" || t.settings["cluster-secret"].Text != "") && host != "localhost" {
		t.settings["cluster-advertise"] = Value{net.JoinHostPort(host, clusterPort), name.Origin}
	}
	return t.overrideMemory()
}
