package integration

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
)

// A loginFunc logs in on an open connection, with the user's name as the password.
type loginFunc func(conn net.Conn, user string) error

func loginAMQP(conn net.Conn, user string) error {
	_, err := amqp.Open(conn, amqp.Config{Vhost: "/", SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: user}}})
	return err
}

func loginMQTT(conn net.Conn, user string) error {
	name := "\x00" + string(rune(len(user))) + user
	connect := "\x00\x04MQTT\x04\xc2\x00\x00\x00\x00" + name + name
	if _, err := io.WriteString(conn, "\x10"+string(rune(len(connect)))+connect); err != nil {
		return err
	}
	var connack [4]byte
	if _, err := io.ReadFull(conn, connack[:]); err != nil || connack[3] == 0 {
		return err
	}
	return fmt.Errorf("CONNACK with code %d", connack[3])
}

func httpOver(conn net.Conn) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}}
}

func loginWebMQTT(conn net.Conn, user string) error {
	ctx := context.Background()
	ws, _, err := websocket.Dial(ctx, "ws://node/ws", &websocket.DialOptions{Subprotocols: []string{"mqtt"}, HTTPClient: httpOver(conn)})
	if err != nil {
		return err
	}
	return loginMQTT(websocket.NetConn(ctx, ws, websocket.MessageBinary), user)
}

func loginHTTP(conn net.Conn, user string) error {
	resp, err := httpOver(conn).Get("http://" + user + ":" + user + "@node/api/whoami")
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return errors.New(resp.Status)
	}
	return nil
}

// try connects, sends a header, starts TLS unless secure is nil, and logs in.
func (login loginFunc) try(addr, header string, secure *tls.Config, user string) error {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, header); err != nil {
		return err
	}
	if err := conn.SetDeadline(time.Now().Add(patience)); err != nil {
		return err
	}
	if secure != nil {
		conn = tls.Client(conn, secure)
	}
	return login(conn, user)
}

// addRemoteUser creates the administrator "far", who may log in from anywhere.
func addRemoteUser(t *testing.T, n *node) {
	n.ctl(t, "add_user", "far", "far")
	n.ctl(t, "set_user_tags", "far", "administrator")
	n.ctl(t, "set_permissions", "far", ".*", ".*", ".*")
}

// TestBehindBalancer sends PROXY headers to every port for clients, and uses a path prefix.
func TestBehindBalancer(t *testing.T) {
	t.Parallel()
	a := newAuthority(t)
	mqtts, webMQTTS := harness.FreeAddr(), harness.FreeAddr()
	_, nodes := startSecure(t, a, 1, "--mqtts-addr", mqtts, "--web-mqtts-addr", webMQTTS,
		"--proxy-protocol", "amqp,mqtt,web-mqtt,http", "--proxy-trusted", "127.0.0.1", "--http-path-prefix", "ops/mq/")
	n, secure := nodes[0], &tls.Config{RootCAs: a.pool, ServerName: "localhost"}
	addRemoteUser(t, n.node)
	header := func(client string) string { return "PROXY TCP4 " + client + " 192.0.2.100 5000 5672\r\n" }

	for i, p := range []struct {
		name, addr string
		secure     *tls.Config
		login      loginFunc
	}{
		{"amqp", n.AMQP, nil, loginAMQP}, {"amqps", n.amqps, secure, loginAMQP},
		{"mqtt", n.MQTT, nil, loginMQTT}, {"mqtts", mqtts, secure, loginMQTT},
		{"web-mqtt", n.WebMQTT, nil, loginWebMQTT}, {"web-mqtts", webMQTTS, secure, loginWebMQTT},
		{"http", n.HTTP, nil, loginHTTP}, {"https", n.https, secure, loginHTTP},
		{"web-mqtt at http", n.HTTP, nil, loginWebMQTT},
	} {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			client := "192.0.2." + strconv.Itoa(i+1)
			must(t, p.login.try(p.addr, "", p.secure, "guest"))
			must(t, p.login.try(p.addr, header(client), p.secure, "far"))
			if logins := n.ctl(t, "list_node_auth_attempt_stats", "--by-source"); !strings.Contains(logins, client) {
				t.Errorf("no login from %s:\n%s", client, logins)
			}
			if p.login.try(p.addr, header("127.0.0.1"), p.secure, "guest") == nil {
				t.Error("a proxied client logs in as guest")
			}
		})
	}

	t.Run("path prefix", func(t *testing.T) {
		fetch := func(url string) (*http.Response, string) {
			resp, err := http.Get(url)
			must(t, err)
			defer resp.Body.Close()
			body, err := io.ReadAll(resp.Body)
			if err != nil || resp.StatusCode != http.StatusOK {
				t.Fatalf("%s: %s, %v", url, resp.Status, err)
			}
			return resp, string(body)
		}
		base := "http://" + n.HTTP + "/ops/mq"
		index, page := fetch(base)
		script, err := index.Request.URL.Parse(regexp.MustCompile(`src="(.*main\.js)"`).FindStringSubmatch(page)[1])
		if err != nil || !strings.HasPrefix(script.String(), base+"/ui/") {
			t.Fatalf("the UI loads %v: %v", script, err)
		}
		fetch(script.String())
		fetch(base + "/health")
		harness.RunProgram(t, "", nil, executable(t, "warrenctl"), "--node", base, "list_permissions") // its path has %2F
		harness.RunProgram(t, "", nil, executable(t, "warren"), "healthcheck", "--http-addr", n.HTTP)
	})

	t.Run("expiring certificates", func(t *testing.T) {
		out, _ := n.tryCtl("check_certificate_expiration", "--unit", "weeks", "--within", "4")
		for _, addr := range []string{n.amqps, mqtts, webMQTTS, n.https} {
			if _, port, _ := net.SplitHostPort(addr); !strings.Contains(out, port) {
				t.Errorf("the check misses port %s:\n%s", port, out)
			}
		}
	})
}

// A port that expects no header closes the connection, and the log names the settings.
func TestUnexpectedProxyHeader(t *testing.T) {
	t.Parallel()
	n := startCluster(t, 1, "--proxy-protocol", "amqp", "--proxy-trusted", "192.0.2.0/24").node(0)
	const local = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00" // of version 2
	ports := map[string]loginFunc{n.AMQP: loginAMQP, n.MQTT: loginMQTT, n.WebMQTT: loginWebMQTT, n.HTTP: loginHTTP}
	for addr, login := range ports {
		if login.try(addr, local, nil, "guest") == nil {
			t.Errorf("%s accepts the header", addr)
		}
	}
	eventually(t, "a warning for each port", func() error {
		if got := n.Count("reason=untrusted_proxy"); got != len(ports) {
			return fmt.Errorf("%d warnings", got)
		}
		return nil
	})
}

// TestHAProxy runs deploy/haproxy.cfg, and kills the leader while it serves a publisher.
func TestHAProxy(t *testing.T) {
	t.Parallel()
	haproxy := "/usr/sbin/haproxy" // not in the PATH of Debian's ordinary users
	if _, err := os.Stat(haproxy); err != nil {
		haproxy = "haproxy"
	}
	haproxy = needProgram(t, haproxy)
	c := startCluster(t, 3, "--proxy-protocol", "amqp,mqtt,web-mqtt,http", "--proxy-trusted", "127.0.0.1")
	addRemoteUser(t, c.node(0))
	front := map[string]string{}
	var addresses []string
	for _, port := range []string{"5672", "1883", "15675", "15672"} {
		front[port] = harness.FreeAddr()
		addresses = append(addresses, "bind :"+port, "bind "+front[port])
	}
	for i, n := range c.nodes {
		host := "node" + strconv.Itoa(i)
		addresses = append(addresses, host+":5672", n.AMQP, host+":1883", n.MQTT, host+":15675", n.WebMQTT, host+":15672", n.HTTP)
	}
	example, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "deploy", "haproxy.cfg"))
	must(t, err)
	config := filepath.Join(t.TempDir(), "haproxy.cfg")
	must(t, os.WriteFile(config, []byte(strings.NewReplacer(addresses...).Replace(string(example))), 0o600))
	balancer := harness.StartProgram(t, "", nil, haproxy, "-db", "-f", config)

	logins := map[string]loginFunc{"5672": loginAMQP, "1883": loginMQTT, "15675": loginWebMQTT, "15672": loginHTTP}
	everyPortServes := func() {
		for port, login := range logins {
			eventually(t, "a login at port "+port, func() error { return login.try(front[port], "", nil, "far") })
		}
	}
	everyPortServes()
	for port, login := range logins {
		if port != "5672" && login.try(front[port], "", nil, "guest") == nil { // AMQP delays a refusal
			t.Errorf("guest logs in through port %s", port)
		}
	}

	// The publisher retries like an application, because HAProxy may close its connection at any time.
	publish := func(body string) (conn *amqp.Connection) {
		eventually(t, "a confirm through HAProxy", func() error {
			opened, err := amqp.DialConfig("amqp://far:far@"+front["5672"], amqp.Config{Properties: amqp.Table{"connection_name": body}})
			if err != nil {
				return err
			}
			conn = opened
			t.Cleanup(func() { _ = opened.Close() }) // it may have ended with its node
			ch, err := conn.Channel()
			if err != nil {
				return err
			}
			if err := ch.Confirm(false); err != nil {
				return err
			}
			confirm, err := ch.PublishWithDeferredConfirm("", "orders", false, false, amqp.Publishing{Body: []byte(body)})
			if err == nil && !confirm.Wait() {
				err = errors.New("not confirmed")
			}
			return err
		})
		return conn
	}
	declareDurable(t, open(t, c.node(0)), "orders")
	closed := publish("before").NotifyClose(make(chan *amqp.Error, 1))
	var leader *node
	eventually(t, "the publisher's node", func() error {
		var all []struct {
			Node string
			Name string `json:"user_provided_name"`
		}
		err := c.node(0).Get("/api/connections", &all)
		for _, conn := range all {
			if conn.Name == "before" {
				leader = c.byName(conn.Node)
				return nil
			}
		}
		return fmt.Errorf("the connections are %v: %v", all, err)
	})
	c.lead(t, leader)
	leader.kill(t)
	receive(t, "the end of the connection", closed)
	publish("after")
	balancer.AwaitLine(t, fmt.Sprintf("Server amqp/node%d is DOWN", slices.Index(c.nodes, leader)), 1)
	everyPortServes()

	messages := consume(t, open(t, c.others(leader)[0]), "orders")
	next(t, messages, "before")
	for string(receive(t, "the second message", messages).Body) != "after" { // a retry may have repeated the first
	}
}
