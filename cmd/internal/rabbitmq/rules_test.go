package rabbitmq

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestEveryKeyOfRabbitMQHasARule(t *testing.T) {
	text, err := os.ReadFile("testdata/keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	entries, err := parseConf("keys.txt", strings.ReplaceAll(string(text), "\n", " = 1\n"))
	if err != nil || len(entries) < 500 {
		t.Fatalf("%d keys, %v", len(entries), err)
	}
	for _, e := range effective(entries) {
		if r, _ := find(e.key); r == nil {
			t.Errorf("%s has no rule", e.key)
		}
	}
}

// Each rule has one outcome, and no earlier rule hides it, so the documentation is true.
func TestRules(t *testing.T) {
	for i := range rules {
		r := &rules[i]
		outcomes := 0
		for _, has := range []bool{r.flag != "" || r.apply != nil, r.refuse != "", r.effect != "", r.tunes != ""} {
			if has {
				outcomes++
			}
		}
		if outcomes != 1 {
			t.Errorf("%s has %d outcomes", r.key, outcomes)
		}
		for _, key := range r.keys() {
			if first, _ := find(strings.ReplaceAll(key, "*", "X")); first != r {
				t.Errorf("%s is hidden by %s", key, first.key)
			}
		}
	}
}

func TestRefused(t *testing.T) {
	for conf, want := range map[string]string{
		"hartbeat = 1":                        "hartbeat: " + unknownKey,
		"mqtt.unheard_of = 1":                 unknownKey,
		"management.unheard_of = 1":           unknownKey,
		"auth_backends.1.authn = ldap":        "auth_backends.1.authn = ldap: " + onlyOwn,
		"management.ssl.verify = verify_peer": "do not ask for client certificates",
		"web_mqtt.ssl.verify = verify_peer":   "do not ask for client certificates",
		"ssl_options.crl_check = peer":        "revocation",
		"management.listener.ssl_opts.fail_if_no_peer_cert = true\nmanagement.listener.ssl = true": "do not ask for client certificates",
		"management.ssl.certfile = a\nssl_options.certfile = b":                                    "management.ssl.certfile: " + oneTLS,
		"management.ssl.versions.1 = tlsv1.3":                                                      oneTLS,
		"ssl_options.versions.1 = tlsv1.1":                                                         "nothing that Warren offers",
		"ssl_options.ciphers.1 = RC4-SHA":                                                          "nothing that Warren offers",
		"listeners.tcp.1 = 1\nlisteners.tcp.2 = 2":                                                 oneListener,
		"default_pass = encrypted:secret":                                                          encrypted,
		"default_pass = $(UNSET)":                                                                  "$(UNSET) is not set",
		"ssl_options.key.RSAPrivateKey = secret":                                                   "read from files",
		"mqtt.default_pass = secret":                                                               "anonymous_login_pass",
		"default_users.a.pasword = secret":                                                         "fields configure, password",
		"default_limits.vhosts.a.pattern = (":                                                      "missing closing",
		"default_limits.vhosts.a.max_queues = 0":                                                   "above 0",
		"default_policies.operator.a.expires = 1y":                                                 "must be a duration",
		"mqtt.max_session_expiry_interval_seconds = 0":                                             "at least one second",
		"cluster_formation.peer_discovery_backend = consul":                                        noDiscovery,
		"log.exchange = true\ndeprecated_features.permit.global_qos = false":                       "amq.rabbitmq.event\n  ",
		"message_interceptors.incoming.set_header_timestamp.overwrite = false":                     "adds no headers",
	} {
		_, err := read(t, map[string]string{"rabbitmq.conf": conf}, nil)
		if text := fmt.Sprint(err); !strings.Contains(text, want) || !strings.Contains(text, "rabbitmq.conf:1") && !strings.Contains(text, "rabbitmq.conf:2") || strings.Contains(text, "= secret") {
			t.Errorf("%s: error %q, want %q with its line and no secret", conf, text, want)
		}
	}
	for variable, value := range map[string]string{
		"RABBITMQ_ENABLE_LDAP": "yes", "RABBITMQ_SERVER_START_ARGS": "-proto_dist inet_tls", "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": "-rabbit heartbeat [",
	} {
		if _, err := read(t, nil, map[string]string{variable: value}); !strings.Contains(fmt.Sprint(err), variable) {
			t.Errorf("%s=%s: %v", variable, value, err)
		}
	}
	if _, err := read(t, map[string]string{"advanced.config": `[{rabbitmq_shovel, [{shovels, [{s, [{queue, <<"q">>}]}]}]}].`}, nil); !strings.Contains(fmt.Sprint(err), "static shovels") {
		t.Errorf("a static shovel: %v", err)
	}
}

// The keys that RabbitMQ's cluster operator and Bitnami's chart write, with all their options on.
func TestGeneratedConfigurationsStart(t *testing.T) {
	var operatorTLS string
	for _, family := range []string{"ssl_options.", "management.ssl.", "prometheus.ssl.", "web_mqtt.ssl.", "web_stomp.ssl."} {
		operatorTLS += family + "certfile = /tls.crt\n" + family + "keyfile = /tls.key\n" + family + "cacertfile = /ca.crt\n"
	}
	for name, conf := range map[string]string{
		"operator": k8s + operatorTLS + `
			queue_master_locator = min-masters
			cluster_partition_handling = pause_minority
			cluster_formation.k8s.address_type = hostname
			ssl_options.verify = verify_peer
			listeners.tcp = none
			listeners.ssl.default = 5671
			management.ssl.port = 15671
			prometheus.ssl.port = 15691
			mqtt.listeners.tcp = none
			mqtt.listeners.ssl.default = 8883
			stomp.listeners.ssl.1 = 61614
			stream.listeners.ssl.default = 5551
			web_mqtt.tcp.listener = none
			web_mqtt.ssl.port = 15676`,
		"Bitnami": k8s + `
			default_permissions.configure = .*
			default_user_tags.administrator = true
			loopback_users.user = false
			log.console = true
			log.console.level = info
			cluster_formation.node_cleanup.interval = 10
			cluster_formation.node_cleanup.only_log_warning = true
			cluster_partition_handling = autoheal
			queue_leader_locator = balanced
			prometheus.tcp.port = 9419
			tcp_listen_options.linger.on = true
			tcp_listen_options.keepalive = false`,
	} {
		if _, err := read(t, map[string]string{"rabbitmq.conf": conf}, map[string]string{"RABBITMQ_NODENAME": "rabbit@mq-0"}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// These keys are from OpenStack's operator, from compose files, and from RabbitMQ's own defaults.
func TestHarmlessKeysStart(t *testing.T) {
	_, err := read(t, map[string]string{
		"rabbitmq.conf": `
			quorum_queue.property_equivalence.relaxed_checks_on_redeclaration = true
			mqtt.max_packet_size_unauthenticated = 65536
			amqp1_0.default_vhost = /`,
		"advanced.config": `[
			{ssl, [{protocol_version, ['tlsv1.2']}]},
			{client, [{verify, verify_peer}]},
			{prometheus, [{collectors, [default]}]},
			{rabbit, [{log_level, error}, {autoheal_state_transition_timeout, 60000}, {track_auth_attempt_source, false}]},
			{rabbitmq_management, [{stats_event_max_backlog, 250}, {cors_max_age, 1800}]},
			{rabbitmq_management_agent, [{rates_mode, basic}]},
			{rabbitmq_shovel, [{defaults, [{prefetch_count, 1000}]}]}].`,
	}, nil)
	if err != nil {
		t.Error(err)
	}
}

// The expected values are those of RabbitMQ 4.2.5 with the same keys.
func TestVHostDefaults(t *testing.T) {
	c, err := read(t, map[string]string{"rabbitmq.conf": `
		default_users.svc.password = s3cret
		default_users.svc.tags = monitoring,management
		default_users.svc.read = ^r
		default_users.nopw.vhost_pattern = ^dev
		default_policies.operator.a.max_length_bytes = 1MB
		default_policies.operator.a.message_ttl = 1m30s
		default_policies.operator.b.vhost_pattern = ev
		default_policies.operator.b.apply_to = queues
		default_policies.operator.b.max_length = 5
		default_limits.vhosts.z.max_queues = 9
		default_limits.vhosts.m.pattern = ^dev
		default_limits.vhosts.m.max_connections = 3`}, nil)
	if err != nil {
		t.Fatal(err)
	}
	const svc, a = "{ svc s3cret [monitoring management] .* .* ^r}", "{ a .* all map[max-length-bytes:1048576 message-ttl:90000]}"
	for vhost, want := range map[string]string{
		"/":    "{[" + svc + "] [" + a + "] [{ map[max-queues:9]}]}",
		"dev1": "{[{^dev nopw  [] .* .* .*} " + svc + "] [" + a + " {ev b .* queues map[max-length:5]}] [{^dev map[max-connections:3]}]}",
	} {
		if got := fmt.Sprint(c.VHostDefaults.For(vhost)); got != want {
			t.Errorf("%s:\ngot  %s\nwant %s", vhost, got, want)
		}
	}
}
