package rabbitmq

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// read reads a configuration directory made of the given files.
func read(t *testing.T, files, env map[string]string) (Config, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(dir, func(name string) (string, bool) {
		v, ok := env[name]
		return strings.ReplaceAll(v, "DIR", dir), ok
	})
}

const k8s = "cluster_formation.peer_discovery_backend = rabbit_peer_discovery_k8s\n"

func TestRead(t *testing.T) {
	tests := map[string]struct {
		files, env map[string]string
		want       map[string]string // in addition to data-dir and node-name
		unneeded   []string
		missing    map[string]string // keys by their effect
	}{
		"nothing": {want: map[string]string{}},
		// RabbitMQ 4.2.5 reads the files of the next three cases in the same way.
		"comments and a byte order mark": {
			files: map[string]string{"rabbitmq.conf": "\ufeffheartbeat = 1\t# a\ndefault_pass = b#c"},
			want:  map[string]string{"heartbeat": "1s", "default-pass": "b"},
		},
		"verify_peer requires a certificate": {
			files: map[string]string{"rabbitmq.conf": "ssl_options.verify = verify_peer"},
			want:  map[string]string{"tls-verify": "verify_peer", "tls-fail-if-no-peer-cert": "true", "mqtt-cert-login": "false"},
		},
		"verify_peer with an optional certificate": {
			files: map[string]string{"rabbitmq.conf": `
				ssl_options.fail_if_no_peer_cert = false
				web_mqtt.ssl.fail_if_no_peer_cert = false
				mqtt.ssl_cert_login = true
				ssl_options.verify = verify_peer
				web_mqtt.ssl.verify = verify_peer`},
			want:     map[string]string{"tls-verify": "verify_peer", "tls-fail-if-no-peer-cert": "false", "mqtt-cert-login": "true"},
			unneeded: []string{"web_mqtt.ssl.verify"},
		},
		"Bitnami's image does not require a certificate": {
			env: map[string]string{"RABBITMQ_SECURE_PASSWORD": "yes", "RABBITMQ_SSL_VERIFY": "verify_peer"},
			want: map[string]string{
				"default-user": "user", "default-pass": "bitnami", "tls-verify": "verify_peer", "tls-fail-if-no-peer-cert": "false", "mqtt-cert-login": "false",
			},
		},
		"rabbitmq.conf": {
			files: map[string]string{"rabbitmq.conf": `
				# limits
				heartbeat = 30
				vm_memory_high_watermark.relative = 0.4 # of the container
				disk_free_limit.absolute = 2GB
				max_message_size = 134217728
				channel_max_per_node = infinity
				default_pass = 'a # b'
				log.console.level = warning
				consumer_timeout = 3600000`},
			want: map[string]string{
				"heartbeat": "30s", "memory-high-watermark": "0.4", "disk-free-limit": "2GB", "max-message-size": "41943040",
				"channel-max-per-node": "0", "default-pass": "a # b", "log-level": "warn", "consumer-timeout": "3600000ms",
			},
			missing: map[string]string{largeMessage: "max_message_size"},
		},
		"conf.d wins over rabbitmq.conf, in order": {
			files: map[string]string{"rabbitmq.conf": "heartbeat = 1", "conf.d/10-a.conf": "heartbeat = 2", "conf.d/20-b.conf": "heartbeat = 3"},
			want:  map[string]string{"heartbeat": "3s"},
		},
		"loopback users": {
			files: map[string]string{"rabbitmq.conf": "loopback_users.guest = false\nloopback_users.ops = true"},
			want:  map[string]string{"loopback-users": "ops"},
		},
		"listeners and TLS": {
			files: map[string]string{"rabbitmq.conf": `
				listeners.tcp = none
				listeners.ssl.default = 5671
				ssl_options.cacertfile = /certs/ca.pem
				ssl_options.certfile = /certs/cert.pem
				ssl_options.keyfile = /certs/key.pem
				ssl_options.verify = verify_peer
				ssl_options.versions.1 = tlsv1.3
				ssl_options.versions.2 = tlsv1.2
				auth_mechanisms.1 = EXTERNAL
				management.ssl.port = 15671
				management.ssl.certfile = /certs/cert.pem
				management.tcp.ip = 10.0.0.1
				management.tcp.port = 8080`},
			want: map[string]string{
				"amqp-addr": "127.0.0.1:5672", "amqps-addr": ":5671", "tls-ca": "/certs/ca.pem", "tls-cert": "/certs/cert.pem",
				"tls-key": "/certs/key.pem", "tls-verify": "verify_peer", "tls-min-version": "1.2",
				"tls-fail-if-no-peer-cert": "true", "mqtt-cert-login": "false",
				"https-addr": ":15671", "http-addr": "10.0.0.1:8080", "auth-mechanisms": "EXTERNAL",
			},
		},
		"three nodes by classic_config": {
			files: map[string]string{"rabbitmq.conf": `
				cluster_formation.peer_discovery_backend = classic_config
				cluster_formation.classic_config.nodes.1 = rabbit@mq1
				cluster_formation.classic_config.nodes.2 = rabbit@mq2
				cluster_formation.classic_config.nodes.3 = rabbit@mq3
				cluster_partition_handling = autoheal`},
			env: map[string]string{"RABBITMQ_NODENAME": "rabbit@mq2", "RABBITMQ_ERLANG_COOKIE": "short"},
			want: map[string]string{
				"join": "mq1:7900,mq2:7900,mq3:7900", "expect": "3", "cluster-advertise": "mq2:7900", "cluster-secret": secretOf("short"),
			},
			unneeded: []string{"cluster_partition_handling"},
		},
		"RabbitMQ's cluster operator": {
			files: map[string]string{
				"conf.d/10-operatorDefaults.conf": k8s + `
					cluster_formation.k8s.host = kubernetes.default
					cluster_formation.target_cluster_size_hint = 2
					total_memory_available_override_value = 1000000000
					prometheus.ssl.port = 15691`,
				"enabled_plugins": "[rabbitmq_peer_discovery_k8s,rabbitmq_prometheus,rabbitmq_management].",
				".erlang.cookie":  "cookie",
			},
			env: map[string]string{"RABBITMQ_NODENAME": "rabbit@mq-1-0.nodes.ns", "HOME": "DIR"},
			want: map[string]string{
				"join": "mq-1-0.nodes.ns:7900,mq-1-1.nodes.ns:7900", "expect": "2", "cluster-advertise": "mq-1-0.nodes.ns:7900",
				"cluster-secret": secretOf("cookie"), "memory-high-watermark": "600000000", "metrics-addr": "",
			},
			unneeded: []string{"cluster_formation.k8s.host"},
			missing:  map[string]string{noMetricsTLS: "prometheus.ssl.port"},
		},
		"a pod in a cluster of unknown size": {
			files: map[string]string{"rabbitmq.conf": k8s + "cluster_formation.k8s.ordinal_start = 1"},
			env:   map[string]string{"RABBITMQ_NODENAME": "rabbit@mq-7"},
			want:  map[string]string{"join": "mq-1:7900,mq-2:7900,mq-3:7900", "cluster-advertise": "mq-7:7900"},
		},
		"memory with a unit": {
			files: map[string]string{"rabbitmq.conf": "total_memory_available_override_value = 2GiB\nvm_memory_high_watermark.relative = 0.5"},
			want:  map[string]string{"memory-high-watermark": "1073741824"},
		},
		"Bitnami": {
			files: map[string]string{"rabbitmq.conf": "default_pass = CHANGEME", "password": "secret\n"},
			env: map[string]string{
				"RABBITMQ_PASSWORD_FILE": "DIR/password", "RABBITMQ_VHOST": "shop", "RABBITMQ_ERL_COOKIE": "cookie",
				"RABBITMQ_NODE_NAME": "rabbit@queue", "RABBITMQ_NODE_TYPE": "queue-disc", "RABBITMQ_CLUSTER_NODE_NAME": "rabbit@stats",
				"RABBITMQ_NODE_PORT_NUMBER": "5673", "RABBITMQ_MANAGER_PORT_NUMBER": "8080", "RABBITMQ_DISK_FREE_ABSOLUTE_LIMIT": "1GB",
				"RABBITMQ_LOAD_DEFINITIONS": "yes", "RABBITMQ_SECURE_PASSWORD": "yes", "RABBITMQ_FORCE_BOOT": "no",
				"RABBITMQ_SSL_CERT_FILE": "/c.pem", "RABBITMQ_SSL_FAIL_IF_NO_PEER_CERT": "no", "RABBITMQ_NODE_SSL_PORT_NUMBER": "5674",
			},
			want: map[string]string{
				"default-user": "user", "default-pass": "secret", "default-vhost": "shop", "cluster-secret": secretOf("cookie"),
				"join": "stats:7900", "cluster-advertise": "queue:7900", "amqp-addr": ":5673", "http-addr": ":8080", "disk-free-limit": "1GB",
				"load-definitions": "/app/load_definition.json", "tls-cert": "/c.pem", "tls-fail-if-no-peer-cert": "false", "amqps-addr": ":5674",
			},
		},
		"Bitnami's variables without effect": {
			env: map[string]string{
				"RABBITMQ_USERNAME": "a", "RABBITMQ_DEFAULT_USER": "b", "RABBITMQ_CLUSTER_NODE_NAME": "rabbit@stats", "RABBITMQ_LDAP_TLS": "yes",
				"RABBITMQ_PLUGINS": "rabbitmq_management, rabbitmq_stomp", "RABBITMQ_DEFINITIONS_FILE": "/d.json", "RABBITMQ_NODE_SSL_PORT_NUMBER": "1",
			},
			want: map[string]string{"default-user": "b", "default-pass": "bitnami"},
			missing: map[string]string{
				overridden: "RABBITMQ_USERNAME", notJoining: "RABBITMQ_CLUSTER_NODE_NAME", noBackends: "RABBITMQ_LDAP_TLS",
				noSTOMP: "plugin rabbitmq_stomp", notLoading: "RABBITMQ_DEFINITIONS_FILE", needsTLS: "RABBITMQ_NODE_SSL_PORT_NUMBER",
			},
		},
		"advanced.config": {
			files: map[string]string{"advanced.config": `%% Erlang terms
				[{rabbit, [
				   {tcp_listeners, [{"127.0.0.1", 5673}]},
				   {loopback_users, []},
				   {vm_memory_high_watermark, {absolute, "1GiB"}},
				   {default_user, <<"admin">>},
				   {ssl_options, [{certfile, "/c.pem"}, {verify, verify_none}]},
				   {consumer_timeout, undefined}]},
				 {rabbitmq_management, [{listener, [{port, 8080}]}, {load_definitions, "/defs.json"}]}].`},
			want: map[string]string{
				"amqp-addr": "127.0.0.1:5673", "loopback-users": "", "memory-high-watermark": "1GiB", "default-user": "admin",
				"tls-cert": "/c.pem", "tls-verify": "verify_none", "http-addr": ":8080", "load-definitions": "/defs.json",
				"consumer-timeout": "0",
			},
		},
		"plugins": {
			files:   map[string]string{"enabled_plugins": "[rabbitmq_management,rabbitmq_mqtt,rabbitmq_web_mqtt,rabbitmq_stream]."},
			want:    map[string]string{},
			missing: map[string]string{noStreams: "plugin rabbitmq_stream"},
		},
		"MQTT": {
			files: map[string]string{"rabbitmq.conf": `
				mqtt.listeners.tcp = none
				mqtt.listeners.ssl.default = 8883
				mqtt.vhost = devices
				mqtt.allow_anonymous = false
				web_mqtt.tcp.port = 8080
				web_mqtt.ws_path = /mqtt
				web_mqtt.ssl.listener = 127.0.0.1:8443
				mqtt.max_session_expiry_interval_seconds = infinity
				mqtt.tcp_listen_options.backlog = 4096`},
			want: map[string]string{
				"mqtt-addr": "", "mqtts-addr": ":8883", "mqtt-vhost": "devices", "mqtt-max-session-expiry": "0",
				"mqtt-allow-anonymous": "false", "web-mqtt-addr": ":8080", "web-mqtts-addr": "127.0.0.1:8443",
			},
			unneeded: []string{"mqtt.tcp_listen_options.backlog"},
		},
		"behind a balancer": {
			files: map[string]string{
				"rabbitmq.conf":   "proxy_protocol = true\nmqtt.proxy_protocol = true\nweb_mqtt.proxy_protocol = true\nmanagement.path_prefix = /mq",
				"conf.d/off.conf": "mqtt.proxy_protocol = false",
			},
			want: map[string]string{"proxy-protocol": "amqp,web-mqtt", "http-path-prefix": "/mq"},
		},
		"what changes behavior, and what does not": {
			files: map[string]string{"rabbitmq.conf": `
				auth_backends.1 = internal
				auth_ldap.port = 389
				stomp.listeners.tcp.1 = 61613
				management.rates_mode = basic
				tcp_listen_options.nodelay = true`},
			want:     map[string]string{},
			unneeded: []string{"management.rates_mode", "tcp_listen_options.nodelay"},
			missing: map[string]string{
				noBackends: "auth_ldap.port", noSTOMP: "stomp.listeners.tcp.1",
			},
		},
		"arguments of the Erlang VM": {
			env: map[string]string{"RABBITMQ_NODENAME": "rabbit@mq", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "+P 100 -rabbit log_levels [{connection,error},{default,error}] " +
				`disk_free_limit 2147483648 consumer_timeout 3600000 -rabbitmq_management path_prefix "/mq" -kernel x 1 -setcookie topsecret`},
			want:     map[string]string{"disk-free-limit": "2147483648", "consumer-timeout": "3600000ms", "cluster-secret": secretOf("topsecret"), "cluster-advertise": "mq:7900", "http-path-prefix": "/mq"},
			unneeded: []string{"argument +P", "argument -kernel", "log_levels.connection", "log_levels.default"},
		},
		"certificates by variables": {
			env: map[string]string{
				"RABBITMQ_SSL_CERTFILE": "/c.pem", "RABBITMQ_SSL_KEYFILE": "/k.pem", "RABBITMQ_SSL_CACERTFILE": "/ca.pem", "RABBITMQ_SSL_VERIFY": "verify_peer",
				"RABBITMQ_MANAGEMENT_SSL_CERTFILE": "/c.pem", "RABBITMQ_MANAGEMENT_SSL_KEYFILE": "/k.pem",
			},
			want: map[string]string{
				"tls-cert": "/c.pem", "tls-key": "/k.pem", "tls-ca": "/ca.pem", "tls-verify": "verify_peer",
				"tls-fail-if-no-peer-cert": "true", "mqtt-cert-login": "false",
				"amqps-addr": ":5671", "amqp-addr": "127.0.0.1:5672", "https-addr": ":15671", "http-addr": "127.0.0.1:15672",
			},
		},
		"zero is no limit": {
			files: map[string]string{"rabbitmq.conf": "heartbeat = 0\nchannel_max = 0\nvhost_max = infinity"},
			want:  map[string]string{"heartbeat": "0s", "channel-max": "65535"},
		},
		"a later file overrides a refused value": {
			files: map[string]string{"rabbitmq.conf": "auth_backends.1 = ldap", "conf.d/a.conf": "auth_backends.1 = internal"},
			want:  map[string]string{},
		},
		"logins": {
			files: map[string]string{"rabbitmq.conf": `
				default_pass = a$(SECRET)
				default_user_tags.administrator = false
				default_user_tags.monitoring = true
				auth_mechanisms.1 = ANONYMOUS
				auth_mechanisms.2 = PLAIN
				handshake_timeout = 3000
				ssl_handshake_timeout = 5000`},
			env: map[string]string{"SECRET": "b"},
			want: map[string]string{
				"default-pass": "ab", "default-user-tags": "monitoring", "auth-mechanisms": "ANONYMOUS,PLAIN", "handshake-timeout": "5000ms",
				"anonymous-login-user": "guest", "anonymous-login-pass": "guest",
			},
		},
		"no anonymous user": {
			files: map[string]string{"rabbitmq.conf": "anonymous_login_user = none\nssl_handshake_timeout = 5000"},
			want:  map[string]string{"anonymous-login-user": "", "mqtt-allow-anonymous": "false"},
		},
		"two listeners on one port": {
			files:   map[string]string{"rabbitmq.conf": "listeners.tcp.1 = 0.0.0.0:1\nlisteners.tcp.2 = :::1\nmqtt.listeners.tcp.1 = 127.0.0.1:2\nmqtt.listeners.tcp.2 = ::1:2"},
			want:    map[string]string{"amqp-addr": ":1", "mqtt-addr": "127.0.0.1:2"},
			missing: map[string]string{oneLoopback: "mqtt.listeners.tcp.2"},
		},
		"cipher suites": {
			files: map[string]string{"rabbitmq.conf": `
				ssl_options.depth = 2
				ssl_options.ciphers.1 = TLS_AES_256_GCM_SHA384
				ssl_options.ciphers.2 = ECDHE-RSA-AES256-GCM-SHA384
				ssl_options.ciphers.3 = DHE-RSA-AES256-GCM-SHA384`},
			want:    map[string]string{"tls-depth": "2", "tls-ciphers": "ECDHE-RSA-AES256-GCM-SHA384"},
			missing: map[string]string{fewerCiphers: "DHE-RSA-AES256-GCM-SHA384"},
		},
		"only suites of TLS 1.3": {
			files: map[string]string{"rabbitmq.conf": "ssl_options.ciphers.1 = TLS_AES_256_GCM_SHA384"},
			want:  map[string]string{"tls-min-version": "1.3", "tls-ciphers": ""},
		},
		"lists in advanced.config": {
			files: map[string]string{"rabbitmq.conf": "listeners.tcp.default = 1", "advanced.config": `
				[{rabbit, [
				   {tcp_listeners, [{{10,0,0,1}, 2}]},
				   {cluster_nodes, {['rabbit@a', 'rabbit@b'], disc}},
				   {auth_mechanisms, ['EXTERNAL', 'PLAIN']},
				   {auth_backends, [rabbit_auth_backend_internal]},
				   {default_consumer_prefetch, {false, 250}},
				   {default_user_tags, [management]},
				   {tcp_listen_options, [binary, {linger, {true, 0}}]},
				   {ssl_options, [{certfile, "/c.pem"}, {versions, ['tlsv1.3']}]}]},
				 {rabbitmq_management, [{listener, [{port, 8443}, {ssl, true}, {ssl_opts, [{certfile, "/c.pem"}]}]}]},
				 {rabbitmq_prometheus, [{tcp_config, [{port, 9}]}]},
				 {kernel, [{net_ticktime, 120}]}].`},
			env: map[string]string{"RABBITMQ_NODENAME": "rabbit@a"},
			want: map[string]string{
				"amqp-addr": "10.0.0.1:2", "join": "a:7900,b:7900", "expect": "2", "cluster-advertise": "a:7900", "auth-mechanisms": "EXTERNAL,PLAIN",
				"default-prefetch": "250", "default-user-tags": "management", "tls-cert": "/c.pem", "tls-min-version": "1.3",
				"https-addr": ":8443", "http-addr": "127.0.0.1:15672", "metrics-addr": ":9",
			},
			unneeded: []string{"application kernel", "tcp_listen_options.1", "tcp_listen_options.linger"},
		},
		"rabbitmq-env.conf": {
			files: map[string]string{"rabbitmq-env.conf": `# comment
				IP=10.0.0.1
				export NODE_IP_ADDRESS=$IP # comment
				RABBITMQ_DEFAULT_VHOST=file
				SERVER_ADDITIONAL_ERL_ARGS="-rabbit heartbeat 5
				  -rabbit channel_max 7"`},
			env:  map[string]string{"RABBITMQ_DEFAULT_VHOST": "env"},
			want: map[string]string{"amqp-addr": "10.0.0.1:5672", "default-vhost": "env", "heartbeat": "5s", "channel-max": "7"},
		},
		"variables name files": {
			files: map[string]string{"elsewhere.conf": "heartbeat = 7", "password": "secret\n"},
			env:   map[string]string{"RABBITMQ_CONFIG_FILE": "DIR/elsewhere", "RABBITMQ_DEFAULT_PASS_FILE": "DIR/password"},
			want:  map[string]string{"heartbeat": "7s", "default-pass": "secret"},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			c, err := read(t, test.files, test.env)
			if err != nil {
				t.Fatal(err)
			}
			got := map[string]string{}
			for flag, v := range c.Settings {
				if v.Origin == "" {
					t.Errorf("%s has no origin", flag)
				}
				got[flag] = v.Text
			}
			if !strings.HasPrefix(got["node-name"], "rabbit@") || got["data-dir"] != "/var/lib/rabbitmq/mnesia/warren" {
				t.Errorf("node name %q, data directory %q", got["node-name"], got["data-dir"])
			}
			delete(got, "node-name")
			delete(got, "data-dir")
			if !maps.Equal(got, test.want) {
				t.Errorf("got  %v\nwant %v", got, test.want)
			}
			if !slices.Equal(c.Notes.Unneeded, test.unneeded) {
				t.Errorf("unneeded %q, want %q", c.Notes.Unneeded, test.unneeded)
			}
			missing := map[string]string{}
			for _, m := range c.Notes.Missing {
				missing[m.Effect] = strings.Join(m.Keys, " ")
			}
			if !maps.Equal(missing, test.missing) {
				t.Errorf("missing %q, want %q", missing, test.missing)
			}
		})
	}
}

func TestSeedPod(t *testing.T) {
	c, err := read(t, map[string]string{"rabbitmq.conf": k8s}, map[string]string{"RABBITMQ_NODENAME": "rabbit@mq-0.s"})
	if err != nil || c.Settings["join"].Text != "" || !slices.Equal(c.SeedPeers, []string{"mq-1.s:7900", "mq-2.s:7900"}) {
		t.Errorf("join %q, peers %q, %v", c.Settings["join"].Text, c.SeedPeers, err)
	}
	if _, err := read(t, map[string]string{"rabbitmq.conf": k8s}, map[string]string{"RABBITMQ_NODENAME": "rabbit@10.0.0.1"}); err == nil {
		t.Error("a node that cannot find its peers would serve alone")
	}
}

// Pods that form a cluster without the seed could do so while the seed's cluster is down.
func TestPodsFormNoClusterWithoutSeed(t *testing.T) {
	const sized = k8s + "cluster_formation.target_cluster_size_hint = 3\n"
	for _, c := range []struct {
		pod, seed, expect string
		joins             bool
	}{
		{"mq-2", "mq-0", "3", true},
		{"mq-3", "mq-0", "", true},
		{"mq-0", "old-0", "", true},
		{"mq-4", "mq-4", "", false},
	} {
		got, err := read(t, map[string]string{"rabbitmq.conf": sized + seedNodeKey + " = rabbit@" + c.seed}, map[string]string{"RABBITMQ_NODENAME": "rabbit@" + c.pod})
		if expect, join := got.Settings["expect"].Text, got.Settings["join"].Text; err != nil || expect != c.expect || (join != "") != c.joins {
			t.Errorf("%s with seed %s: expect %q, join %q, %v", c.pod, c.seed, expect, join, err)
		}
	}
}

func TestBitnamiVolume(t *testing.T) {
	defer func(before string) { bitnamiVolume = before }(bitnamiVolume)
	bitnamiVolume = t.TempDir()
	conf := filepath.Join(bitnamiVolume, "rabbitmq", "conf")
	if err := errors.Join(os.MkdirAll(conf, 0o700), os.WriteFile(filepath.Join(conf, "custom.conf"), []byte("heartbeat = 9"), 0o600)); err != nil {
		t.Fatal(err)
	}
	c, err := read(t, nil, nil)
	if err != nil || c.Settings["data-dir"].Text != bitnamiVolume+"/rabbitmq/mnesia/warren" || c.Settings["heartbeat"].Text != "9s" {
		t.Errorf("%v, %v", c.Settings, err)
	}
	if user, password := DefaultLogin(func(string) (string, bool) { return "", false }); user != "user" || password != "bitnami" {
		t.Errorf("tools log in as %s:%s", user, password)
	}
}

// TestPage compares docs/compose.md with the rules that it is made of.
func TestPage(t *testing.T) {
	have, err := os.ReadFile("../../../docs/compose.md")
	if err != nil {
		t.Fatal(err)
	}
	if string(have) != Markdown() {
		t.Error(`docs/compose.md is not what the rules give: run "make gen"`)
	}
}

// TestPartOfMemory reads a limit that RabbitMQ gives as a multiple of the memory.
func TestPartOfMemory(t *testing.T) {
	c, err := read(t, map[string]string{"rabbitmq.conf": "disk_free_limit.relative = 1.5"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if n, err := strconv.ParseInt(c.Settings["disk-free-limit"].Text, 10, 64); len(c.Notes.Unneeded) == 0 && (err != nil || n < 1<<20) {
		t.Errorf("limit %v", c.Settings["disk-free-limit"])
	}
}

func TestErrorsNameTheLine(t *testing.T) {
	for name, files := range map[string]map[string]string{
		"rabbitmq.conf:2":   {"rabbitmq.conf": "heartbeat = 1\nheartbeat"},
		"rabbitmq.conf:1":   {"rabbitmq.conf": "heartbeat = soon"},
		"advanced.config:2": {"advanced.config": "[{rabbit,\n[{a, 1}}]."},
	} {
		if _, err := read(t, files, nil); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("error %v does not name %s", err, name)
		}
	}
	if _, err := read(t, nil, map[string]string{"RABBITMQ_CONFIG_FILE": "/none"}); err == nil {
		t.Error("a configuration file that does not exist was accepted")
	}
}

func TestFindData(t *testing.T) {
	dir := t.TempDir()
	own := filepath.Join(dir, "warren")
	if old := FindData(own); old != "" {
		t.Errorf("found %q in an empty volume", old)
	}
	node := filepath.Join(dir, "rabbit@mq1")
	if err := os.MkdirAll(filepath.Join(node, "coordination"), 0o700); err != nil {
		t.Fatal(err)
	}
	if old := FindData(own); old != node {
		t.Errorf("found %q, want %q", old, node)
	}
	if err := os.Mkdir(own, 0o700); err != nil {
		t.Fatal(err)
	}
	if old := FindData(own); old != "" {
		t.Errorf("found %q despite existing data", old)
	}
}

func FuzzConf(f *testing.F) {
	f.Add("heartbeat = 1 # a\nlisteners.tcp.1 = ::1:5672\ndefault_pass = 'x'\ndefault_policies.operator.a.expires = 1h")
	f.Fuzz(func(t *testing.T, text string) { _, _ = read(t, map[string]string{"rabbitmq.conf": text}, nil) })
}

func FuzzTerms(f *testing.F) {
	f.Add("[{rabbit, [{a, <<\"b\">>}, {c, [{d, 1.5}]}, {e, 'f'}]}]. % end")
	f.Fuzz(func(t *testing.T, text string) { _, _ = read(t, map[string]string{"advanced.config": text}, nil) })
}

func TestVariablesOfAnApplicationKeepGuest(t *testing.T) {
	env := map[string]string{"RABBITMQ_HOST": "broker", "RABBITMQ_USER": "guest", "RABBITMQ_PASSWORD": "guest"}
	user, password := DefaultLogin(func(name string) (string, bool) { return env[name], env[name] != "" })
	if user != "" || password != "guest" { // the default user is guest
		t.Errorf("the first user is %s:%s", user, password)
	}
}

func FuzzEnvFile(f *testing.F) {
	f.Add("A=1\nexport NODENAME=\"$A\" # b\nulimit -n 1\nB='c'")
	f.Fuzz(func(t *testing.T, text string) { _, _ = read(t, map[string]string{"rabbitmq-env.conf": text}, nil) })
}
