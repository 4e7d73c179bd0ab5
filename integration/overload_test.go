package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// nodeNumbers is the part of GET /api/nodes that the tests use.
type nodeNumbers struct {
	Name      string `json:"name"`
	MemUsed   int64  `json:"mem_used"`
	MemLimit  int64  `json:"mem_limit"`
	MemAlarm  bool   `json:"mem_alarm"`
	DiskFree  int64  `json:"disk_free"`
	DiskLimit int64  `json:"disk_free_limit"`
	DiskAlarm bool   `json:"disk_free_alarm"`
}

// numbers asks a node for the numbers of all nodes.
func (n *node) numbers() (map[string]nodeNumbers, error) {
	var list []nodeNumbers
	if err := n.Get("/api/nodes", &list); err != nil {
		return nil, err
	}
	byName := map[string]nodeNumbers{}
	for _, one := range list {
		byName[one.Name] = one
	}
	return byName, nil
}

// healthCheck asks for /api/health/checks/NAME and returns the status and the alarms.
func (n *node) healthCheck(name string) (status int, alarms []string, err error) {
	status, body, err := n.Request("guest", "guest", http.MethodGet, "/api/health/checks/"+name, nil)
	if err != nil {
		return 0, nil, err
	}
	var answer struct {
		Alarms []struct{ Node, Resource string }
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return 0, nil, fmt.Errorf("%w in %s", err, body)
	}
	for _, a := range answer.Alarms {
		alarms = append(alarms, a.Resource+" on "+a.Node)
	}
	return status, alarms, nil
}

// restartWith stops a node in order and starts it with more flags.
func (n *node) restartWith(t testing.TB, plain []string, more ...string) {
	t.Helper()
	n.stop(t)
	n.Args = append(slices.Clone(plain), more...)
	n.start(t)
	n.waitReady(t)
}

// A watched publisher is one connection that publishes and hears that it is blocked.
type watchedPublisher struct {
	on      *node
	ch      *amqp.Channel
	blocked chan amqp.Blocking
	conf    *amqp.DeferredConfirmation
}

// publishBlocked publishes on a new connection, and wants to be told that it is blocked for this
// reason.
func publishBlocked(t testing.TB, n *node, queue, reason string) *watchedPublisher {
	t.Helper()
	conn := dial(t, n)
	p := &watchedPublisher{on: n, blocked: conn.NotifyBlocked(make(chan amqp.Blocking, 10)), ch: channel(t, conn)}
	must(t, p.ch.Confirm(false))
	var err error
	p.conf, err = p.ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{Body: []byte("blocked on " + n.Name)})
	must(t, err)
	if b := receive(t, "connection.blocked on "+n.Name, p.blocked); !b.Active || b.Reason != reason {
		t.Fatalf("%s told %+v, want the reason %q", n.Name, b, reason)
	}
	if p.conf.Acked() {
		t.Fatalf("%s confirmed what it had blocked", n.Name)
	}
	return p
}

// goesOn wants the publisher to be unblocked and its message to be confirmed.
func (p *watchedPublisher) goesOn(t testing.TB) {
	t.Helper()
	if b := receive(t, "connection.unblocked on "+p.on.Name, p.blocked); b.Active {
		t.Fatalf("%s told %+v, want unblocked", p.on.Name, b)
	}
	if !receiveConfirm(t, p.conf) {
		t.Fatalf("%s refused the message", p.on.Name)
	}
}

func receiveConfirm(t testing.TB, conf *amqp.DeferredConfirmation) bool {
	t.Helper()
	receiveEnd(t, "confirm", conf.Done())
	return conf.Acked()
}

// receiveEnd waits until a channel is closed.
func receiveEnd(t testing.TB, what string, end <-chan struct{}) {
	t.Helper()
	select {
	case <-end:
	case <-time.After(patience):
		t.Fatalf("%s: not after %v", what, patience)
	}
}

// TestAlarms gives one node too little disk or memory. Publishers on all nodes are blocked and
// told, consumers continue, and every node shows the alarm. When the node has enough again, the
// publishers continue.
//
// row: 1.1 connection.blocked; 1.6 memory and disk alarms
func TestAlarms(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	plain := [][]string{slices.Clone(c.nodes[0].Args), slices.Clone(c.nodes[1].Args), slices.Clone(c.nodes[2].Args)}
	ch := openConfirming(t, c.node(0))
	declareDurable(t, ch, "q")
	const disk, memory = "--disk-free-limit=1000TB", "--memory-high-watermark=1MiB"
	for _, tt := range []struct {
		reason string
		low    map[int]string // flag by node
		alarms []string
		said   string // by warrenctl
	}{
		{"low on disk", map[int]string{2: disk}, []string{"disk on n3"}, "Free disk space alarm on node n3"},
		{"low on memory", map[int]string{1: memory}, []string{"memory on n2"}, "Memory alarm on node n2"},
		{"low on memory & disk", map[int]string{1: memory, 2: disk}, []string{"memory on n2", "disk on n3"}, "Memory alarm on node n2\nFree disk space alarm on node n3"},
	} {
		t.Run(tt.reason, func(t *testing.T) {
			for i := range 20 {
				confirmed(t, ch, "", "q", amqp.Publishing{Body: fmt.Append(nil, i)})
			}
			for i, flag := range tt.low {
				c.node(i).restartWith(t, plain[i], flag)
			}
			for _, n := range c.nodes {
				n := n
				eventually(t, "the alarms on "+n.Name, func() error { return wantAlarms(n, tt.alarms) })
				for _, verb := range []string{"status", "cluster_status"} {
					if out := n.ctl(t, verb); !strings.Contains(out, "Alarms\n\n"+tt.said+"\n") {
						t.Errorf("warrenctl %s on %s says\n%s", verb, n.Name, out)
					}
				}
			}
			var publishers []*watchedPublisher
			for i, n := range c.nodes {
				p := publishBlocked(t, n, "q", tt.reason)
				if tt.low[i] == "" { // the connection outlives the alarm
					publishers = append(publishers, p)
				}
			}
			for i, n := range c.nodes {
				consumeSome(t, open(t, n), "q", 6+i%2) // 20 in all, at least
			}
			for i := range tt.low {
				c.node(i).restartWith(t, plain[i])
			}
			for _, p := range publishers {
				p.goesOn(t)
			}
			for _, n := range c.nodes {
				n := n
				eventually(t, "no alarms on "+n.Name, func() error { return wantAlarms(n, nil) })
			}
			if _, err := ch.QueuePurge("q", false); err != nil {
				t.Fatal(err)
			}
		})
	}
}

// wantAlarms returns an error unless a node shows exactly these alarms in its health checks and its
// list of nodes.
func wantAlarms(n *node, want []string) error {
	status, got, err := n.healthCheck("alarms")
	if err != nil {
		return err
	}
	wantStatus := http.StatusOK
	if len(want) > 0 {
		wantStatus = http.StatusServiceUnavailable
	}
	if status != wantStatus || !slices.Equal(got, want) {
		return fmt.Errorf("health check: %d %v, want %v", status, got, want)
	}
	own := slices.DeleteFunc(slices.Clone(want), func(a string) bool { return !strings.HasSuffix(a, " on "+n.Name) })
	if _, got, err := n.healthCheck("local-alarms"); err != nil || !slices.Equal(got, own) {
		return fmt.Errorf("local health check: %v %v, want %v", got, err, own)
	}
	numbers, err := n.numbers()
	if err != nil {
		return err
	}
	for name, s := range numbers {
		if s.MemUsed <= 0 || s.MemLimit <= 0 || s.DiskFree <= 0 || s.DiskLimit <= 0 {
			return fmt.Errorf("%s has no numbers of %s: %+v", n.Name, name, s)
		}
		if s.MemAlarm != slices.Contains(want, "memory on "+name) || s.DiskAlarm != slices.Contains(want, "disk on "+name) {
			return fmt.Errorf("%s shows %+v, want %v", n.Name, s, want)
		}
	}
	return nil
}

// consumeSome takes this many messages and acknowledges them.
func consumeSome(t testing.TB, ch *amqp.Channel, queue string, count int) {
	t.Helper()
	must(t, ch.Qos(count, 0, false))
	deliveries, err := ch.Consume(queue, "some", false, false, false, false, nil)
	must(t, err)
	for i := range count {
		d := receive(t, fmt.Sprintf("delivery %d", i), deliveries)
		if i == count-1 {
			must(t, ch.Cancel("some", false))
			must(t, d.Ack(true))
		}
	}
}

// TestPublishersThatIgnoreBlocked has clients write while publishers are blocked. The node stops
// reading from them: its memory does not grow, and other clients are served. It cannot read their
// heartbeats either, and still does not take them for dead. They continue when the alarm clears.
//
// row: 1.1 connection.blocked; 1.6 flow control
func TestPublishersThatIgnoreBlocked(t *testing.T) {
	file := filepath.Join(t.TempDir(), "warren.conf")
	setLimit := func(text string) {
		t.Helper()
		must(t, os.WriteFile(file, []byte("disk_free_limit = "+text+"\n"), 0o600))
	}
	setLimit("50MB")
	c := startCluster(t, 1, "--config", file)
	n := c.node(0)
	const messages, size = 500, 1000
	full := fillQueue(t, n, messages, size)
	target := declare(t, open(t, n), n, amqp.Table{"x-max-length": int32(100)})
	setLimit("100TB")
	n.ctl(t, "reload")
	eventually(t, "the alarm", func() error { return wantAlarms(n, []string{"disk on n1"}) })

	before := resetPeak(t, n)
	const clients = 30
	var written atomic.Int64
	message := publishFrames(target, plainHeader(100_000), make([]byte, 100_000))
	for i := range clients {
		r := rawDial(t, n)
		r.toTune()
		r.method(0, 10, 31, r.short(2047), r.long(131072), r.short(1)) // heartbeats each second
		r.method(0, 10, 40, r.shortstr("/"), r.shortstr(""), []byte{0})
		r.expectMethod(0, 10, 41)
		r.openChannel(1)
		pour(t, r, i > 0, func(int) []byte { written.Add(1); return message })
		if i == 0 {
			_ = r.conn.SetReadDeadline(time.Now().Add(patience))
			// This is longer than the silence after which a client counts as dead.
			for beats := 0; beats < 6; {
				if typ, _, _, err := r.tryReadFrame(); err != nil {
					t.Fatalf("a blocked client after %d heartbeats: %v", beats, err)
				} else if typ == frameHeartbeat {
					beats++
				}
			}
		}
	}
	eventually(t, "all stand still", func() error {
		was := written.Load()
		time.Sleep(200 * time.Millisecond)
		if now := written.Load(); now != was || now < clients {
			return fmt.Errorf("%d messages were begun, and %d a moment before", now, was)
		}
		return nil
	})
	consumeSome(t, open(t, n), full, messages)
	if more := (n.peakMemory(t) - before) >> 20; more > 100 {
		t.Errorf("it needs %d MiB more with %d clients that are blocked", more, clients)
	}
	if got, _ := depth(t, open(t, n), target); got != 0 {
		t.Errorf("%d messages of blocked clients were taken", got)
	}
	stood := written.Load()
	setLimit("50MB")
	n.ctl(t, "reload")
	eventually(t, "all go on", func() error {
		if now := written.Load(); now < stood+10*clients {
			return fmt.Errorf("%d messages were begun after %d", now, stood)
		}
		return nil
	})
	wantDepth(t, open(t, n), target, 100)
}

// TestManyChannels opens 20 channels on each of 100 connections, each with a publisher and a
// consumer. Every message is confirmed and arrives once. WARREN_MANY_CONNECTIONS=500 is the full
// size.
func TestManyChannels(t *testing.T) {
	c := sharedCluster(t, 3)
	connections := setNumber(t, "WARREN_MANY_CONNECTIONS", 100)
	const channels = 20
	total := connections * channels
	begin := time.Now()
	queue := declare(t, open(t, c.node(0)), c.node(0), nil)
	var arrived sync.Map
	var count atomic.Int64
	all := make(chan struct{})
	errs := make(chan error, connections)
	for i := range connections {
		conn := dial(t, c.node(i))
		go func() {
			errs <- useChannels(conn, queue, i*channels, channels, func(body string) {
				if _, twice := arrived.LoadOrStore(body, true); twice {
					t.Errorf("message %s arrived twice", body)
				}
				if count.Add(1) == int64(total) {
					close(all)
				}
			})
		}()
	}
	for range connections {
		must(t, receive(t, "a connection", errs))
	}
	receiveEnd(t, "all messages", all)
	newReport(t, "Many channels").line("%d channels over %d connections, each with a consumer and a confirmed publish: %s.",
		total, connections, seconds(time.Since(begin)))
	if peerURLs() != nil {
		return
	}
	eventually(t, "all channels in the API", func() error {
		var list []struct{ Name string }
		err := c.node(0).Get("/api/channels?columns=name", &list)
		if err == nil && len(list) < total {
			err = fmt.Errorf("%d channels", len(list))
		}
		return err
	})
}

// useChannels opens channels on a connection; each consumes, and publishes one message.
func useChannels(conn *amqp.Connection, queue string, first, channels int, arrived func(string)) error {
	var confirms []*amqp.DeferredConfirmation
	for i := range channels {
		ch, err := conn.Channel()
		if err != nil {
			return err
		}
		if err := ch.Confirm(false); err != nil {
			return err
		}
		deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
		if err != nil {
			return err
		}
		go func() {
			for d := range deliveries {
				arrived(string(d.Body))
				_ = d.Ack(false) // a lost connection shows as a message that does not arrive
			}
		}()
		conf, err := ch.PublishWithDeferredConfirm("", queue, false, false, amqp.Publishing{Body: fmt.Append(nil, first+i)})
		if err != nil {
			return err
		}
		confirms = append(confirms, conf)
	}
	for _, conf := range confirms {
		select {
		case <-conf.Done():
		case <-time.After(patience):
			return errors.New("no confirm")
		}
		if !conf.Acked() {
			return errors.New("refused")
		}
	}
	return nil
}

// TestFairness measures a publisher that waits for each confirm: alone, and while 1, 4 and 16 other
// connections of its node publish as fast as they can.
//
// row: 1.6 flow control
func TestFairness(t *testing.T) {
	c := startCluster(t, 3)
	n := c.node(0)
	slow := openConfirming(t, n)
	declareDurable(t, slow, "slow")
	const maxRatio = 100 // it is about 15 on two cores that all of them share
	for _, flooders := range []int{1, 4, 16} {
		// Other programs can disturb a measurement, but an unfair node fails all of them.
		best := math.Inf(1)
		for try := 0; try < 4 && best > maxRatio; try++ {
			alone := medianConfirm(t, slow, "slow")
			stop := startFlood(t, n, flooders)
			flooded := medianConfirm(t, slow, "slow")
			stop()
			t.Logf("with %2d that flood: median confirm %v, alone %v", flooders, flooded, alone)
			best = min(best, float64(flooded)/float64(alone))
		}
		if best > maxRatio {
			t.Errorf("with %d other connections that flood, a confirm takes %.0f times as long as alone", flooders, best)
		}
	}
}

// medianConfirm publishes one message after the other for a while.
func medianConfirm(t testing.TB, ch *amqp.Channel, queue string) time.Duration {
	t.Helper()
	var took []time.Duration
	for start := time.Now(); time.Since(start) < time.Second || len(took) < 5; {
		before := time.Now()
		confirmed(t, ch, "", queue, amqp.Publishing{Body: []byte("slow")})
		took = append(took, time.Since(before))
	}
	slices.Sort(took)
	t.Logf("%d confirms: min %v, median %v, 99 %% %v, max %v", len(took), took[0], took[len(took)/2], took[len(took)*99/100], took[len(took)-1])
	return took[len(took)/2]
}

// startFlood publishes on new connections, to an exchange that drops everything, so that only what
// happens before the queues is measured.
func startFlood(t testing.TB, n *node, connections int) (stop func()) {
	t.Helper()
	var wg sync.WaitGroup
	var ended atomic.Bool
	for range connections {
		conn, err := amqp.Dial(n.URL)
		must(t, err)
		ch, err := conn.Channel()
		must(t, err)
		wg.Go(func() {
			defer func() { _ = conn.Close() }()
			body := make([]byte, 4096)
			for !ended.Load() {
				if err := ch.Publish("amq.fanout", "", false, false, amqp.Publishing{Body: body}); err != nil {
					t.Errorf("flood: %v", err)
					return
				}
			}
		})
	}
	return func() { ended.Store(true); wg.Wait() }
}
