package rabbitmq

import (
	"cmp"
	"net"
	"slices"
	"strings"

	"warren/node/certs"
)

// tlsFamilies are the prefixes of RabbitMQ's TLS options. Warren has one set for all listeners.
var tlsFamilies = []string{"ssl_options.", "management.ssl.", "web_mqtt.ssl."}

type tlsOption struct{ family, flag string }

// withPeerDefaults adds the defaults that verify_peer has in RabbitMQ, where they differ from
// Warren's. Since Erlang 26, a client needs a certificate unless a key says otherwise.
func withPeerDefaults(entries []entry) []entry {
	for _, e := range entries {
		family, ok := strings.CutSuffix(e.key, "verify")
		if !ok || e.value != "verify_peer" || !slices.Contains(tlsFamilies, family) {
			continue
		}
		add := func(key, value string) {
			if !slices.ContainsFunc(entries, func(given entry) bool { return given.key == key }) {
				entries = append(entries, entry{key, value, e.origin})
			}
		}
		add(family+"fail_if_no_peer_cert", "true")
		if family == "ssl_options." {
			add("mqtt.ssl_cert_login", "false")
		}
	}
	return entries
}

// keepTLS saves an option for finishTLS.
func keepTLS(flag string) func(*translation, string, entry) error {
	return func(t *translation, _ string, e entry) error {
		at := slices.IndexFunc(tlsFamilies, func(prefix string) bool { return strings.HasPrefix(e.key, prefix) })
		option := tlsOption{tlsFamilies[at], flag}
		t.tls[option] = append(t.tls[option], e)
		return nil
	}
}

// finishTLS applies the options of the first family with a certificate, and refuses those of other
// families that differ.
func (t *translation) finishTLS() {
	hasCert := func(family string) bool { return t.tls[tlsOption{family, "tls-cert"}] != nil }
	first := tlsFamilies[max(0, slices.IndexFunc(tlsFamilies, hasCert))]
	for _, flag := range []string{"tls-cert", "tls-key", "tls-min-version", "tls-ciphers"} {
		shared := t.tlsValue(tlsOption{first, flag})
		for _, family := range tlsFamilies {
			switch entries := t.tls[tlsOption{family, flag}]; {
			case entries == nil:
			case family == first:
				t.setFrom(flag, shared, entries[0])
			case t.tlsValue(tlsOption{family, flag}) != shared:
				t.refuse(entries[0], oneTLS)
			}
		}
	}
	if ciphers, set := t.settings["tls-ciphers"]; set && ciphers.Text == "" { // all are of TLS 1.3
		t.settings["tls-min-version"] = Value{"1.3", ciphers.Origin}
	}
	t.closePlainHTTP(hasCert("management.ssl."))
}

// closePlainHTTP follows RabbitMQ, whose HTTP ports are open without TLS only if they have no TLS,
// or if a key names them. The node's own tools need the API on the loopback address.
func (t *translation) closePlainHTTP(hasCert bool) {
	if _, set := t.settings["https-addr"]; hasCert && !set {
		t.settings["https-addr"] = Value{":" + httpsPort, "management.ssl.certfile"}
	}
	if https, set := t.settings["https-addr"]; set && t.settings["http-addr"].Origin == "" && !isBitnami(t.env) {
		t.settings["http-addr"] = Value{net.JoinHostPort("127.0.0.1", httpPort), https.Origin}
	}
	if t.warned[noMetricsTLS] != nil && t.settings["metrics-addr"].Origin == "" {
		t.settings["metrics-addr"] = Value{"", "prometheus.ssl"}
	}
}

// tlsValue returns the value of Warren's flag for the entries of an option.
func (t *translation) tlsValue(o tlsOption) string {
	entries := t.tls[o]
	var usable []string
	some := false
	for _, e := range entries {
		switch _, known := certs.CipherSuite(e.value); {
		case o.flag == "tls-min-version" && e.value != "tlsv1.2" && e.value != "tlsv1.3":
			t.warn(e.key+" = "+e.value, oldTLS)
		case o.flag == "tls-ciphers" && slices.Contains(suitesOfTLS13, e.value):
			some = true
		case o.flag == "tls-ciphers" && !known:
			t.warn(e.value, fewerCiphers)
		default:
			usable, some = append(usable, e.value), true
		}
	}
	if entries != nil && !some {
		t.refuse(entries[0], "the list has nothing that Warren offers: add tlsv1.2, or a suite like ECDHE-RSA-AES256-GCM-SHA384")
	}
	slices.Sort(usable)
	if o.flag == "tls-min-version" {
		return strings.TrimPrefix(cmp.Or(append(usable, "1.2")...), "tlsv")
	}
	return strings.Join(usable, ",")
}

// suitesOfTLS13 are always offered, because Go cannot disable them.
var suitesOfTLS13 = []string{"TLS_AES_128_GCM_SHA256", "TLS_AES_256_GCM_SHA384", "TLS_CHACHA20_POLY1305_SHA256"}
