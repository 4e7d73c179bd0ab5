package integration

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/coder/websocket"
	_ "github.com/eclipse/paho.mqtt.golang" // TestPahoGo runs its tests

	"warren/integration/harness"
	"warren/integration/mqtt"
)

// mqttFailures are the rows of package mqtt that fail for now.
var mqttFailures = []string{}

// TestMQTTConformance proves the normative statements of MQTT 3.1.1 and 5.0. The clients of each row
// connect to different nodes.
func TestMQTTConformance(t *testing.T) {
	if addrs := os.Getenv("WARREN_TEST_MQTT"); addrs != "" {
		mqtt.Conformance(t, mqtt.TCP(strings.Split(addrs, ",")...), nil)
		return
	}
	skipWithPeer(t)
	mqtt.Conformance(t, mqtt.TCP(mqttAddrs(sharedCluster(t, 3).nodes...)...), nil, mqttFailures...)
}

// TestMQTTFlow checks which messages subscribers get, and that the others are counted and logged.
func TestMQTTFlow(t *testing.T) {
	skipWithPeer(t)
	n := sharedCluster(t, 1).node(0)
	name := fmt.Sprint("flow", time.Now().UnixNano())
	mqtt.Flow(t, mqtt.TCP(n.MQTT), name)
	eventually(t, "drops are counted", func() error {
		var q struct {
			Dropped map[string]int `json:"messages_dropped_by_reason"`
		}
		if err := n.Get("/api/queues/%2F/mqtt-subscription-"+name+"1qos1", &q); err != nil || q.Dropped["offline_qos0"] != 1 {
			return fmt.Errorf("the queue has dropped %v, %v", q.Dropped, err)
		}
		all := n.metrics(t, "/metrics")["rabbitmq_global_messages_dropped_total"]
		if !slices.ContainsFunc(all, func(s string) bool { return strings.Contains(s, "too_large") && !strings.HasSuffix(s, " 0") }) {
			return fmt.Errorf("metrics: %q", all)
		}
		return nil
	})
	awaitLog(t, n, "reason=offline_qos0")
	awaitLog(t, n, "reason=too_large")
}

// TestMQTTWebSocket runs some rows over WebSockets, at the port for them and at that of the HTTP API.
func TestMQTTWebSocket(t *testing.T) {
	skipWithPeer(t)
	n := sharedCluster(t, 1).node(0)
	for name, url := range map[string]string{
		"own_port": n.WebMQTT + "/", "own_port_mqtt": n.WebMQTT + "/mqtt", "HTTP_port": n.HTTP + "/ws", "HTTP_port_mqtt": n.HTTP + "/mqtt",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dial := func() (net.Conn, error) {
				ctx, cancel := context.WithTimeout(t.Context(), harness.Patience)
				defer cancel()
				c, _, err := websocket.Dial(ctx, "ws://"+url, &websocket.DialOptions{Subprotocols: []string{"mqtt"}})
				if err != nil {
					return nil, err
				}
				if c.Subprotocol() != "mqtt" {
					t.Errorf("the server answers with the protocol %q", c.Subprotocol())
				}
				return websocket.NetConn(context.Background(), c, websocket.MessageBinary), nil
			}
			mqtt.Conformance(t, mqtt.Server{dial}, []string{
				"packets of any size and in any pieces are read", "the session of a client id is taken over", "a silent client is disconnected",
			})
		})
	}
}

func mqttAddrs(nodes ...*node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.MQTT)
	}
	return all
}

// TestMQTTFailover kills the leader, and then the subscriber's node, while clients publish with QoS 1
// and 2. The subscriber's session continues on another node: nothing is lost, and messages with QoS 2
// come once and in order.
func TestMQTTFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	leader := c.leader(t)
	home := c.others(leader)[0]
	last := c.others(leader)[1]
	subscriber := mqtt.NewPatient(t, "subscriber", mqttAddrs(home, leader, last)...)
	must(t, subscriber.Subscribe("load/+"))

	var published [3]atomic.Int64 // by QoS
	var publishers sync.WaitGroup
	done := make(chan struct{})
	for qos, n := range map[int]*node{1: leader, 2: last} {
		p := mqtt.NewPatient(t, fmt.Sprint("publisher", qos), mqttAddrs(n, home, leader, last)...)
		publishers.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				if err := p.Publish(qos, fmt.Sprint("load/", qos), fmt.Sprintf("%d %d", qos, i)); err != nil {
					t.Errorf("publish with QoS %d: %v", qos, err)
					return
				}
				published[qos].Add(1)
			}
		})
	}

	var received [3][]int
	receive := func() {
		t.Helper()
		text, qos, err := subscriber.Receive()
		must(t, err)
		var of, i int
		if _, err := fmt.Sscanf(text, "%d %d", &of, &i); err != nil || of != qos {
			t.Fatalf("got %q with QoS %d", text, qos)
		}
		received[qos] = append(received[qos], i)
	}
	progress := func(what string) {
		t.Helper()
		const messages = 100
		for goal := [3]int{0, len(received[1]) + messages, len(received[2]) + messages}; len(received[1]) < goal[1] || len(received[2]) < goal[2]; {
			receive()
		}
		t.Logf("%s: the subscriber has %d and %d messages, and connected %d times", what, len(received[1]), len(received[2]), subscriber.Reconnects)
	}
	progress("before faults")
	leader.kill(t)
	progress("without the leader")
	leader.start(t)
	leader.waitReady(t)
	home.kill(t)
	progress("without the subscriber's node")
	home.start(t)
	close(done)
	publishers.Wait()
	for qos := 1; qos <= 2; qos++ {
		for !slices.Contains(received[qos], int(published[qos].Load())-1) {
			receive()
		}
	}
	if subscriber.Reconnects < 2 {
		t.Errorf("the subscriber connected %d times, and its node was killed", subscriber.Reconnects)
	}
	for i := range int(published[1].Load()) {
		if !slices.Contains(received[1], i) {
			t.Errorf("message %d with QoS 1 is lost", i)
		}
	}
	for i, got := range received[2] {
		if got != i {
			t.Fatalf("message %d with QoS 2 comes in place of %d", got, i)
		}
	}
	t.Logf("published %d and %d messages", published[1].Load(), published[2].Load())
}

// TestPahoPython runs Eclipse Paho's client for Python on three nodes.
func TestPahoPython(t *testing.T) {
	skipWithPeer(t)
	py := pythonWith(t, "paho.mqtt")
	addrs := strings.Join(mqttAddrs(sharedCluster(t, 3).nodes...), ",")
	wantChecks(t, harness.RunProgram(t, clientsDir(), []string{"MQTT_ADDRS=" + addrs}, py, "-B", "paho_client.py"), 8)
}

// TestMQTTJS runs the npm package mqtt on three nodes, with TCP and WebSockets.
func TestMQTTJS(t *testing.T) {
	skipWithPeer(t)
	js, packages, c := needProgram(t, "node"), installNPM(t), sharedCluster(t, 3)
	urls := fmt.Sprintf("mqtt://%s,ws://%s/ws,ws://%s/ws", c.node(0).MQTT, c.node(1).WebMQTT, c.node(2).HTTP)
	wantChecks(t, harness.RunProgram(t, clientsDir(), []string{"NODE_PATH=" + packages, "MQTT_URLS=" + urls}, js, "mqtt_client.js"), 8)
}

// TestMosquittoClients runs the command-line clients of Mosquitto on two nodes.
func TestMosquittoClients(t *testing.T) {
	skipWithPeer(t)
	pub, sub, c := needProgram(t, "mosquitto_pub"), needProgram(t, "mosquitto_sub"), sharedCluster(t, 3)
	topic := "mosquitto-" + unique(t)
	on := func(n *node, args ...string) []string {
		host, port, err := net.SplitHostPort(n.MQTT)
		must(t, err)
		return append([]string{"-h", host, "-p", port, "-u", "guest", "-P", "guest", "-q", "2"}, args...)
	}
	for _, version := range []string{"mqttv31", "mqttv311", "mqttv5"} {
		topic := topic + "/" + version
		harness.RunProgram(t, "", nil, pub, on(c.node(0), "-V", version, "-t", topic+"/a", "-m", "retained", "-r")...)
		s := harness.StartProgram(t, "", nil, sub, on(c.node(1), "-V", version, "-t", topic+"/#", "-C", "3", "-F", "%r %q %t %p")...)
		s.AwaitLine(t, fmt.Sprintf("1 2 %s/a retained", topic), 1)
		in := filepath.Join(t.TempDir(), "lines")
		must(t, os.WriteFile(in, []byte("one\ntwo\n"), 0o600))
		harness.RunProgram(t, "", nil, "/bin/sh", append([]string{"-c", `exec "$0" "$@" <` + in, pub}, on(c.node(2), "-V", version, "-t", topic+"/b/c", "-l")...)...)
		s.AwaitLine(t, fmt.Sprintf("0 2 %s/b/c one", topic), 1)
		s.AwaitLine(t, fmt.Sprintf("0 2 %s/b/c two", topic), 1)
		must(t, s.Wait(t))
		harness.RunProgram(t, "", nil, pub, on(c.node(0), "-V", version, "-t", topic+"/a", "-n", "-r")...)
	}
}

// pahoAddr is the only address at which Paho's own tests look for a broker.
const pahoAddr = "127.0.0.1:1883"

// TestPahoGo runs the tests of Eclipse Paho's client for Go that need a broker. They log in without a
// user name.
func TestPahoGo(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	bin, dir := buildModuleTests(t, "github.com/eclipse/paho.mqtt.golang")
	needAddr(t, pahoAddr)
	c := newCluster(t, 1)
	c.node(0).Args = append(c.node(0).Args, "--mqtt-addr", pahoAddr)
	c.start(t)
	// Ack_After_Disconnect publishes before its subscription is acknowledged, and so sometimes misses
	// the message. The other tests left out need no broker. Some wait for ten seconds, others expect a
	// goroutine to run within a millisecond.
	p := harness.StartProgram(t, dir, []string{"TEST_FVT_ADDR=127.0.0.1"}, bin, "-test.v", "-test.run=^Test_([A-Z]|cleanUp|p[0-2]s)", "-test.skip=^Test_(Ack_After_Disconnect|FileStore|.*StatusOperations|Aborted|ConnectionLost)")
	err := p.Wait(t)
	if verdicts := testVerdicts(p.Lines()); err != nil || len(verdicts["PASS"]) < 33 {
		t.Errorf("%v: %d tests passed, %q failed", err, len(verdicts["PASS"]), verdicts["FAIL"])
	}
}
