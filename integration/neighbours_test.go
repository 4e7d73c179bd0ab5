package integration

import (
	"bufio"
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
)

// A nodePort is a listener of a node. A new protocol adds its ports to the table, and inherits all
// attacks.
type nodePort struct {
	name string // in the node's list of listeners
	flag string
	tls  bool
	// websocket is the subprotocol, if the port speaks through WebSockets.
	websocket string
	protocol  portProtocol
}

// A portProtocol is what the test needs to know of a protocol.
type portProtocol struct {
	// login logs in to the vhost with the user's name. It is nil if the port has no clients.
	login func(conn net.Conn, user, password string) error
	// begin is the start of a handshake, and endless that of a very large one.
	begin, endless string
}

var (
	amqpProtocol    = portProtocol{amqpLogin, "AMQP\x00\x00\x09\x01", "AMQP\x00\x00\x09\x01" + strings.Repeat("\x08\x00\x00\x00\x00\x00\x00\xce", 20_000)}
	mqttProtocol    = portProtocol{mqttLogin, "\x10\x20\x00\x04MQTT", "\x10\xff\xff\x23" + strings.Repeat("x", 500_000)}
	httpProtocol    = portProtocol{httpLogin("/api/whoami"), "GET / HTTP/1.1\r\nHost: h\r\n\r\n", "GET / HTTP/1.1\r\n" + tinyHeaders()}
	metricsProtocol = portProtocol{httpLogin("/metrics/memory-breakdown"), "GET /metrics HTTP/1.1\r\n", httpProtocol.endless}
	clusterProtocol = portProtocol{nil, "WRS\x01", "WRN\x01\x08\x00" + strings.Repeat("x", 2000)}
)

var ports = []nodePort{
	{"amqp", "--amqp-addr", false, "", amqpProtocol},
	{"amqp/ssl", "--amqps-addr", true, "", amqpProtocol},
	{"mqtt", "--mqtt-addr", false, "", mqttProtocol},
	{"mqtt/ssl", "--mqtts-addr", true, "", mqttProtocol},
	{"http/web-mqtt", "--web-mqtt-addr", false, "mqtt", mqttProtocol},
	{"https/web-mqtt", "--web-mqtts-addr", true, "mqtt", mqttProtocol},
	{"http", "--http-addr", false, "", httpProtocol},
	{"http", "--http-addr", false, "mqtt", mqttProtocol},
	{"https", "--https-addr", true, "", httpProtocol},
	{"http/prometheus", "--metrics-addr", false, "", metricsProtocol},
	{"clustering", "--cluster-addr", false, "", clusterProtocol},
}

func amqpLogin(conn net.Conn, user, password string) error {
	_, err := amqp.Open(conn, amqp.Config{Vhost: user, SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: password}}})
	return err
}

func mqttText(s string) string { return string(binary.BigEndian.AppendUint16(nil, uint16(len(s)))) + s }

func mqttPacket(first byte, body string) []byte {
	return append(binary.AppendUvarint([]byte{first}, uint64(len(body))), body...)
}

func mqttLogin(conn net.Conn, user, password string) error {
	connect := mqttText("MQTT") + "\x04\xc2\x00\x00" + mqttText(rand.Text()) + mqttText(user+":"+user) + mqttText(password)
	if _, err := conn.Write(mqttPacket(0x10, connect)); err != nil {
		return err
	}
	connack := make([]byte, 4)
	if _, err := io.ReadFull(conn, connack); err != nil || connack[3] == 0 {
		return err
	}
	return fmt.Errorf("CONNACK with code %d", connack[3])
}

func httpLogin(path string) func(conn net.Conn, user, password string) error {
	return func(conn net.Conn, user, password string) error {
		login := base64.StdEncoding.EncodeToString([]byte(user + ":" + password))
		if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: h\r\nAuthorization: Basic %s\r\n\r\n", path, login); err != nil {
			return err
		}
		answer, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			return err
		}
		if _, err := io.Copy(io.Discard, answer.Body); err != nil || answer.StatusCode == http.StatusOK {
			return errors.Join(err, answer.Body.Close())
		}
		return errors.New(answer.Status)
	}
}

// tinyHeaders returns the headers that need the most memory for their size.
func tinyHeaders() string {
	var b strings.Builder
	for i := int64(0); b.Len() < 60_000; i++ {
		b.WriteString(strconv.FormatInt(i, 36) + ":\n")
	}
	return b.String()
}

// The nodes have half of the documented memory, so that attacks reach their limits sooner.
const (
	neighbourMemory      = 512 << 20
	neighbourDescriptors = 1024
)

// maxEntryWork is one command of max_command_cost and a few slices. A client waits for about two
// such entries, which gives the promise in docs/guarantees.md.
const maxEntryWork = 60 * time.Millisecond

// A neighbourhood is a cluster whose first node leads and is attacked. Attackers use the vhosts "/"
// and "tenant", the bystander the vhost "other".
type neighbourhood struct {
	*cluster
	target    *node
	addrs     map[string]string // of the target, by flag
	tls       *tls.Config
	bystander *amqp.Channel
}

func startNeighbourhood(t *testing.T) *neighbourhood {
	a := newAuthority(t)
	a.issue(t, "server", "server")
	// The long timeouts keep a busy machine from changing the leader or ending a slow login.
	c := newCluster(t, 3, "--node-grace", "2m", "--heartbeat-timeout", "2s", "--handshake-timeout", "2m", "--cluster-secret", rand.Text(),
		"--memory-high-watermark", fmt.Sprint(neighbourMemory>>20*6/10, "MiB"), "--message-memory", "32MiB", "--snapshot-bytes", "32MiB")
	n := c.node(0)
	h := &neighbourhood{cluster: c, target: n, tls: &tls.Config{RootCAs: a.pool, ServerName: "localhost"}}
	h.addrs = map[string]string{"--amqp-addr": n.AMQP, "--http-addr": n.HTTP, "--cluster-addr": n.Peer, "--mqtt-addr": n.MQTT}
	n.Args = append(n.Args, "--tls-cert", a.file("server"), "--tls-key", a.file("server-key"))
	for _, p := range ports {
		if h.addrs[p.flag] == "" {
			h.addrs[p.flag] = harness.FreeAddr()
			n.Args = append(n.Args, p.flag, h.addrs[p.flag])
		}
	}
	n.Program = append([]string{"sh", "-c", fmt.Sprint("ulimit -n ", neighbourDescriptors, ` && exec "$@"`), "sh"}, n.Program...)
	c.start(t)
	c.lead(t, n)
	for _, name := range []string{"tenant", "other"} {
		n.wantAPI(t, http.StatusCreated, http.MethodPut, "vhosts/"+name, nil)
		n.wantAPI(t, http.StatusCreated, http.MethodPut, "users/"+name, map[string]string{"password": name, "tags": "management"})
		n.wantAPI(t, http.StatusCreated, http.MethodPut, "permissions/"+name+"/"+name, map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	}
	h.connectBystander(t)
	return h
}

func (h *neighbourhood) connectBystander(t *testing.T) {
	conn, err := amqp.DialConfig("amqp://other:other@"+h.target.AMQP+"/other?heartbeat=0", amqp.Config{Dial: amqp.DefaultDial(patience)})
	must(t, err)
	t.Cleanup(func() { _ = conn.CloseDeadline(time.Now()) })
	h.bystander = channel(t, conn)
	must(t, h.bystander.Confirm(false))
	_, err = h.bystander.QueueDeclare("own", true, false, false, false, amqp.Table{"x-max-length": 100})
	must(t, err)
}

// dial opens a socket at a port of the target, which is closed when ctx ends.
func (h *neighbourhood) dial(ctx context.Context, p nodePort) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", h.addrs[p.flag])
	if err == nil {
		context.AfterFunc(ctx, func() { _ = conn.Close() })
	}
	return conn, err
}

// connect is dial with the handshakes of TLS and WebSockets.
func (h *neighbourhood) connect(ctx context.Context, p nodePort) (net.Conn, error) {
	conn, err := h.dial(ctx, p)
	if err != nil {
		return nil, err
	}
	if p.tls {
		conn = tls.Client(conn, h.tls)
	}
	if p.websocket == "" {
		return conn, nil
	}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	ws, _, err := websocket.Dial(ctx, "ws://h/ws", &websocket.DialOptions{Subprotocols: []string{p.websocket}, HTTPClient: &http.Client{Transport: transport}})
	if err != nil {
		return nil, err
	}
	return websocket.NetConn(ctx, ws, websocket.MessageBinary), nil
}

// login logs in at a port, and stays connected until ctx ends.
func (h *neighbourhood) login(ctx context.Context, p nodePort, user, password string) error {
	conn, err := h.connect(ctx, p)
	if err != nil {
		return err
	}
	return p.protocol.login(conn, user, password)
}

// metric returns a series of the target.
func (h *neighbourhood) metric(series string) (float64, error) {
	client := http.Client{Timeout: patience, Transport: harness.Client.Transport} // it waits behind the flood
	answer, err := client.Get("http://" + h.addrs["--metrics-addr"] + "/metrics")
	if err != nil {
		return 0, err
	}
	body, err := io.ReadAll(answer.Body)
	if err := errors.Join(err, answer.Body.Close()); err != nil {
		return 0, err
	}
	_, rest, _ := strings.Cut(string(body), "\n"+series+" ")
	value, _, _ := strings.Cut(rest, "\n")
	return strconv.ParseFloat(value, 64)
}

// awaitRefusal calls attack, and waits until it has exceeded the share of its vhost.
func (h *neighbourhood) awaitRefusal(t *testing.T, attack func()) {
	t.Helper()
	const series = "warren_vhost_share_refusals_total"
	before, err := h.metric(series)
	must(t, err)
	attack()
	eventually(t, series, func() error {
		now, err := h.metric(series)
		if err == nil && now == before {
			err = errors.New("it has not increased")
		}
		return err
	})
}

// check wants the bystander to get confirms on its old connection and to log in at every port, and
// all nodes to run within their memory. It bounds the bystander's wait by metered work, which a busy
// machine does not change: no log entry may have cost more than maxEntryWork.
func (h *neighbourhood) check(t *testing.T) {
	t.Helper()
	for range 10 {
		confirmed(t, h.bystander, "", "own", amqp.Publishing{Body: []byte("x")})
	}
	together(len(ports), func(i int) {
		if ports[i].protocol.login == nil {
			return
		}
		// A busy machine may delay a client beyond its grace, so it retries as real ones do.
		err := waitFor(patience, func() error {
			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			return h.login(ctx, ports[i], "other", "other")
		})
		if err != nil {
			t.Errorf("the bystander cannot log in at %s: %v", ports[i].name, err)
		}
	})
	eventually(t, "the work of log entries", func() error {
		work, err := h.metric("warren_entry_work_max_seconds")
		if err == nil && (work == 0 || work > maxEntryWork.Seconds()) {
			t.Errorf("the most expensive log entry took %.0f ms of work, want at most %v", 1000*work, maxEntryWork)
		}
		return err
	})
	for _, n := range h.nodes {
		must(t, n.Crashed())
		peak := n.peakMemory(t)
		if n == h.target {
			t.Logf("peak memory: %d MiB", peak>>20)
		}
		if peak > neighbourMemory {
			t.Errorf("%s needed %d MiB", n.Name, peak>>20)
		}
		resetPeak(t, n)
	}
}

// flood keeps so many connections open, spread over all ports, until the test ends. attack returns
// when its connection is closed or refused; flood returns when that has happened to a quarter.
func flood(t *testing.T, conns int, attack func(context.Context, nodePort)) {
	var wg sync.WaitGroup
	var ended atomic.Int64
	t.Cleanup(wg.Wait)
	for i := range conns {
		wg.Go(func() {
			for t.Context().Err() == nil {
				ctx, cancel := context.WithCancel(t.Context())
				attack(ctx, ports[i%len(ports)])
				cancel()
				ended.Add(1)
				select { // leaves the processors to the nodes
				case <-t.Context().Done():
				case <-time.After(time.Second):
				}
			}
		})
	}
	eventually(t, "the node closes connections of the flood", func() error {
		if n := ended.Load(); n < int64(conns/4) {
			return fmt.Errorf("%d of %d are closed", n, conns)
		}
		return nil
	})
}

// stall sends bytes, and waits until the connection is closed.
func stall(conn net.Conn, err error, text string) {
	if err == nil {
		_, _ = io.WriteString(conn, text)
		_, _ = io.Copy(io.Discard, conn)
	}
}

// strangers are attacks without a login.
var strangers = []struct {
	name   string
	conns  int // the target lets an eighth of its descriptors be pending
	attack func(ctx context.Context, h *neighbourhood, p nodePort)
}{
	{"silent sockets", neighbourDescriptors + 200, func(ctx context.Context, h *neighbourhood, p nodePort) {
		conn, err := h.dial(ctx, p)
		stall(conn, err, "")
	}},
	{"unfinished handshakes and idle HTTP connections", neighbourDescriptors / 4, func(ctx context.Context, h *neighbourhood, p nodePort) {
		conn, err := h.connect(ctx, p)
		stall(conn, err, p.protocol.begin)
	}},
	{"huge first packets", neighbourDescriptors / 8, func(ctx context.Context, h *neighbourhood, p nodePort) {
		conn, err := h.connect(ctx, p)
		stall(conn, err, p.protocol.endless)
	}},
	{"guessed passwords", neighbourDescriptors / 4, func(ctx context.Context, h *neighbourhood, p nodePort) {
		if p.protocol.login != nil {
			_ = h.login(ctx, p, strings.Repeat(rand.Text(), 8), rand.Text())
		}
	}},
}

// TestHostileNeighbours attacks every port of a node, first without a login and then with one. A
// bystander in another vhost keeps its connection, gets confirms and can log in. No node exits or
// exceeds its memory, and the cluster serves again after a restart.
//
// row: 1.6 flow control
func TestHostileNeighbours(t *testing.T) {
	h := startNeighbourhood(t)
	t.Run("the table has every port", h.wantAllPorts)
	for _, s := range strangers {
		h.attack(t, s.name, func(t *testing.T, h *neighbourhood) {
			flood(t, s.conns, func(ctx context.Context, p nodePort) { s.attack(ctx, h, p) })
		})
	}
	if n, err := h.metric(`warren_connections_pending_closed_total{reason="evicted"}`); err != nil || n == 0 {
		t.Errorf("no eviction is counted: %v", err)
	}
	h.attack(t, "garbage for gossip", sendGarbage)
	h.attack(t, "a tenant takes all the connections it can", takeConnections)
	log, err := os.Stat(h.target.Log)
	if must(t, err); log.Size() > 2<<20 {
		t.Errorf("the log has %d bytes", log.Size())
	}
	for _, a := range abuses {
		h.attack(t, a.name, a.do)
	}
	t.Run("restart", func(t *testing.T) {
		h.restart(t)
		h.connectBystander(t)
		h.check(t)
	})
}

// attack checks the bystander during an attack, and then waits until the target has let go of the
// attacker's connections.
func (h *neighbourhood) attack(t *testing.T, name string, begin func(*testing.T, *neighbourhood)) {
	t.Run(name, func(t *testing.T) {
		begin(t, h)
		h.check(t)
	})
	eventually(t, "only the bystander is connected after "+name, func() error {
		n, err := h.metric("rabbitmq_connections")
		if err == nil && n != 1 {
			err = fmt.Errorf("%v connections", n)
		}
		return err
	})
}

// wantAllPorts compares the table with the server's flags and with the listeners of the target.
func (h *neighbourhood) wantAllPorts(t *testing.T) {
	help, err := exec.Command(executable(t, "warren"), "serve", "--help").Output()
	must(t, err)
	flags := regexp.MustCompile(`--[a-z0-9-]+-addr\b`).FindAllString(string(help), -1)
	for _, flag := range flags {
		if !slices.ContainsFunc(ports, func(p nodePort) bool { return p.flag == flag }) {
			t.Errorf("the table of ports lacks %s", flag)
		}
	}
	var overview struct {
		Listeners []struct{ Node, Protocol string }
	}
	must(t, h.target.Get("/api/overview", &overview))
	for _, l := range overview.Listeners {
		if !slices.ContainsFunc(ports, func(p nodePort) bool { return p.name == l.Protocol }) {
			t.Errorf("the table of ports lacks the listener %s", l.Protocol)
		}
	}
	if len(flags) == 0 || len(overview.Listeners) == 0 {
		t.Errorf("found %d flags and %d listeners", len(flags), len(overview.Listeners))
	}
}

func sendGarbage(t *testing.T, h *neighbourhood) {
	conn, err := net.Dial("udp", h.target.Peer)
	must(t, err)
	defer func() { _ = conn.Close() }()
	for i := range 30_000 {
		_, _ = conn.Write(bytes.Repeat([]byte{byte(i), byte(i >> 8)}, 1+i%200)) // the system may drop it
	}
}

// takeConnections logs in at all ports until the node refuses the vhost.
func takeConnections(t *testing.T, h *neighbourhood) {
	h.awaitRefusal(t, func() {
		together(len(ports), func(i int) {
			for n := 0; n < neighbourDescriptors/len(ports) && ports[i].protocol.login != nil; n++ {
				_ = h.login(t.Context(), ports[i], "tenant", "tenant") // the later ones are refused
			}
		})
	})
}
