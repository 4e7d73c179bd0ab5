package integration

import (
	"bufio"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"testing"
	"time"

	"warren/integration/harness"
	"warren/protocol/mqtt"
)

// Global parameters choose the vhost of an MQTT client, with RabbitMQ's precedence.
func TestMQTTVHostMappings(t *testing.T) {
	t.Parallel()
	a, plain, secure := newAuthority(t), harness.FreeAddr(), harness.FreeAddr()
	c, _ := startSecure(t, a, 1, "--mqtt-addr", plain, "--mqtts-addr", secure)
	n := c.node(0)
	for _, vhost := range []string{"named", "port", "certificate"} {
		n.ctl(t, "add_vhost", vhost)
		n.ctl(t, "set_permissions", "-p", vhost, "guest", ".*", ".*", ".*")
	}
	clients := 0
	// want connects with TLS if the certificate has a name. An empty vhost expects a refusal.
	want := func(certificate, user, vhost string) {
		t.Helper()
		var conn net.Conn
		var err error
		if certificate == "" {
			conn, err = net.Dial("tcp", plain)
		} else {
			conn, err = tls.Dial("tcp", secure, &tls.Config{RootCAs: a.pool, Certificates: []tls.Certificate{a.issue(t, "client", certificate)}})
		}
		must(t, err)
		defer func() { _ = conn.Close() }()
		must(t, conn.SetDeadline(time.Now().Add(patience)))
		clients++
		m := mqtt.Connect{Version: mqtt.V5, Clean: true, Client: fmt.Append(nil, clients)}
		if user != "" {
			m.HasUser, m.HasPassword, m.User, m.Password = true, true, []byte(user), []byte("guest")
		}
		_, err = conn.Write(m.Append(nil))
		must(t, err)
		p, err := mqtt.NewReader(bufio.NewReader(conn), mqtt.MaxLength).ReadPacket()
		must(t, err)
		ack, err := mqtt.ParseConnack(p, mqtt.V5)
		must(t, err)
		if refused := ack.Code != 0; refused != (vhost == "") {
			t.Fatalf("certificate %q, user %q: code %#x, want vhost %q", certificate, user, ack.Code, vhost)
		} else if refused {
			return
		}
		eventually(t, fmt.Sprintf("certificate %q, user %q is in vhost %q", certificate, user, vhost), func() error {
			type connection struct {
				VHost string
				Port  int `json:"peer_port"`
			}
			var all []connection
			must(t, n.Get("/api/connections", &all))
			if !slices.Contains(all, connection{vhost, conn.LocalAddr().(*net.TCPAddr).Port}) {
				return fmt.Errorf("connections: %v", all)
			}
			return nil
		})
	}
	n.ctl(t, "set_global_parameter", "mqtt_default_vhosts", `{"guest":"certificate","retired":"missing"}`)
	want("guest", "", "certificate")
	want("retired", "guest", "")
	want("other", "guest", "/")
	want("other", "named:guest", "named")
	want("", "guest", "/")

	_, plainPort, _ := net.SplitHostPort(plain)
	_, securePort, _ := net.SplitHostPort(secure)
	n.ctl(t, "set_global_parameter", "mqtt_port_to_vhost_mapping", fmt.Sprintf(`{%q:"port",%q:"port"}`, plainPort, securePort))
	want("", "", "port")
	want("", "guest", "port")
	want("", "named:guest", "named")
	want("guest", "guest", "certificate")
	want("other", "guest", "port")
	want("other", "named:guest", "") // the whole text is the user name

	n.ctl(t, "clear_global_parameter", "mqtt_default_vhosts")
	want("guest", "", "port")
}
