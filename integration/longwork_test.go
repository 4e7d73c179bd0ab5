package integration

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A longWork is a command that needs many log entries: about 20 ms of metered work.
type longWork struct {
	name string
	// unfinished reports whether the node has work of the command left.
	unfinished func(t *testing.T, v vhostAt) bool
	// prepare fills a vhost. run sends the command and checks its answer. verify checks the vhost
	// afterwards, and learns whether the client got the answer.
	prepare func(t *testing.T, v vhostAt) (run func() error)
	verify  func(t *testing.T, v vhostAt, answered bool)
}

// A vhostAt is a vhost as the clients of one node see it.
type vhostAt struct {
	*node
	vhost string
}

func (v vhostAt) open(t *testing.T) *amqp.Channel { return open(t, clientsOf(v.URL+v.vhost)) }

// define imports the queue "q", the exchange "x" and count more objects of a kind.
func (v vhostAt) define(t *testing.T, kind string, count int, object func(name string) fields) {
	all := map[string][]fields{"queues": {{"name": "q", "durable": true}}, "exchanges": {{"name": "x", "type": "direct", "durable": true}}}
	for i := range count {
		all[kind] = append(all[kind], object(fmt.Sprint("n", i)))
	}
	v.operate(t, http.MethodPost, "/api/definitions/"+v.vhost, all)
}

func (v vhostAt) bindMany(t *testing.T) {
	v.define(t, "bindings", workEntities, func(key string) fields {
		return fields{"source": "x", "destination": "q", "destination_type": "queue", "routing_key": key}
	})
}

// request waits longer than harness.Client, because the answer comes after the fault.
func (v vhostAt) request(method, path, body string) error {
	req, err := http.NewRequest(method, "http://guest:guest@"+v.HTTP+"/api/"+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	answer, err := (&http.Client{Timeout: patience}).Do(req)
	if err != nil {
		return err
	}
	if answer.StatusCode/100 != 2 {
		err = fmt.Errorf("%s %s: %s", method, path, answer.Status)
	}
	_ = answer.Body.Close()
	return err
}

// wantList waits until a list of the API has count items, all with the policy.
func (v vhostAt) wantList(t *testing.T, path string, count int, policy string) {
	t.Helper()
	eventually(t, path, func() error {
		type item struct{ Policy string }
		var items []item
		err := v.Get("/api/"+path+"?columns=policy", &items)
		if other := slices.IndexFunc(items, func(i item) bool { return i.Policy != policy }); len(items) != count || other >= 0 {
			return fmt.Errorf("%d items, want %d; first with another policy: %d", len(items), count, other)
		}
		return err
	})
}

// metric returns the sum of the vhost's series with a name. Unlike the API, it needs no majority.
func (v vhostAt) metric(t *testing.T, family, name string) (sum float64) {
	for _, series := range v.metrics(t, "/metrics/detailed?family="+family+"&vhost="+v.vhost)[name] {
		if strings.Contains(series, `vhost="`+v.vhost+`"`) {
			value, err := strconv.ParseFloat(series[strings.LastIndex(series, " ")+1:], 64)
			must(t, err)
			sum += value
		}
	}
	return sum
}

// work returns the metered work of the vhost in seconds.
func (v vhostAt) work(t *testing.T) float64 {
	return v.metric(t, "vhost_work", "warren_vhost_work_seconds_total")
}

func commandWaits(t *testing.T, v vhostAt) bool {
	return v.metric(t, "vhost_work", "warren_vhost_waiting_commands") > 0
}

func wantCount(got, want int, err error) error {
	if err == nil && got != want {
		err = fmt.Errorf("the answer counts %d messages, want %d", got, want)
	}
	return err
}

const workRejects, workPurges, workEntities = 8000, 150_000, 8000

var longWorks = []longWork{
	{"reject", func(t *testing.T, v vhostAt) bool {
		dead := v.metric(t, "queue_coarse_metrics", "rabbitmq_detailed_queue_messages_ready")
		return dead < workRejects
	}, func(t *testing.T, v vhostAt) func() error {
		ch := v.open(t)
		declareDurable(t, ch, "dead")
		_, err := ch.QueueDeclare("q", true, false, false, false, amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"})
		must(t, err)
		publishNumbered(t, ch, "q", workRejects, 10)
		deliveries := consume(t, ch, "q")
		for range workRejects {
			receive(t, "a message to reject", deliveries)
		}
		return func() error {
			_ = ch.Nack(workRejects, true, false) // Close fails too
			return ch.Close()
		}
	}, func(t *testing.T, v vhostAt, answered bool) {
		// If the client's node ends, the messages that were not yet rejected return to their queue.
		ch, seen := v.open(t), make(map[int]bool)
		var left, dead int
		eventually(t, "each message is in one queue", func() error {
			left, _ = depth(t, ch, "q")
			if dead, _ = depth(t, ch, "dead"); left+dead != workRejects || dead == 0 || answered && left > 0 {
				return fmt.Errorf("%d are left and %d dead", left, dead)
			}
			return nil
		})
		for queue, count := range map[string]int{"q": left, "dead": dead} {
			deliveries := consume(t, ch, queue)
			for range count {
				seen[numberOf(receive(t, "a message of "+queue, deliveries))] = true
			}
		}
		if len(seen) != workRejects {
			t.Errorf("%d different messages, want %d", len(seen), workRejects)
		}
	}},
	{"purge", commandWaits, func(t *testing.T, v vhostAt) func() error {
		ch := v.open(t)
		declareDurable(t, ch, "q")
		r := rawDial(t, v.node) // many times faster than a library
		r.toTune()
		r.method(0, 10, 31, r.short(2047), r.long(4096), r.short(0))
		r.method(0, 10, 40, r.shortstr(v.vhost), r.shortstr(""), []byte{0})
		r.expectMethod(0, 10, 41)
		r.openChannel(1)
		r.write(bytes.Repeat(publishFrames("q", plainHeader(0)), workPurges))
		wantDepth(t, ch, "q", workPurges)
		return func() error {
			n, err := ch.QueuePurge("q", false)
			return wantCount(n, workPurges, err)
		}
	}, func(t *testing.T, v vhostAt, _ bool) {
		if n, _ := depth(t, v.open(t), "q"); n != 0 {
			t.Errorf("%d messages are left", n)
		}
	}},
	{"delete-queue", commandWaits, func(t *testing.T, v vhostAt) func() error {
		v.bindMany(t)
		ch := v.open(t)
		publishNumbered(t, ch, "q", 3, 10)
		return func() error {
			n, err := ch.QueueDelete("q", false, false, false)
			return wantCount(n, 3, err)
		}
	}, func(t *testing.T, v vhostAt, _ bool) {
		_, err := v.open(t).QueueDeclarePassive("q", true, false, false, false, nil)
		refusal(t, err, amqp.NotFound, "NOT_FOUND - no queue 'q'…")
		v.wantList(t, "bindings/"+v.vhost, 0, "")
	}},
	{"delete-vhost", func(t *testing.T, v vhostAt) bool {
		return commandWaits(t, vhostAt{v.node, ""}) // the vhost of operators
	}, func(t *testing.T, v vhostAt) func() error {
		v.bindMany(t)
		return func() error { return v.request(http.MethodDelete, "vhosts/"+v.vhost, "") }
	}, func(t *testing.T, v vhostAt, _ bool) {
		eventually(t, "the vhost is deleted", func() error {
			status, _, err := v.Request("guest", "guest", http.MethodGet, "/api/vhosts/"+v.vhost, nil)
			if err == nil && status != http.StatusNotFound {
				err = fmt.Errorf("status %d", status)
			}
			return err
		})
		v.wantAPI(t, http.StatusCreated, http.MethodPut, "vhosts/"+v.vhost, nil)
		v.wantList(t, "queues/"+v.vhost, 0, "")
		v.wantList(t, "bindings/"+v.vhost, 0, "")
	}},
	{"policy", commandWaits, func(t *testing.T, v vhostAt) func() error {
		v.define(t, "queues", workEntities, func(name string) fields { return fields{"name": name, "durable": true} })
		return func() error {
			return v.request(http.MethodPut, "policies/"+v.vhost+"/p", `{"pattern": "", "definition": {"max-length": 5}}`)
		}
	}, func(t *testing.T, v vhostAt, _ bool) { v.wantList(t, "queues/"+v.vhost, workEntities+1, "p") }},
}

// A workFault begins while the leader runs and the other nodes are paused. home has the clients.
type workFault struct {
	name     string
	answered bool // the clients must get their answers
	begin    func(t *testing.T, c *cluster, leader, home *node)
}

var workFaults = []workFault{
	{"leader killed", true, func(t *testing.T, _ *cluster, leader, _ *node) { leader.kill(t) }},
	{"leader paused", true, func(t *testing.T, _ *cluster, leader, _ *node) { leader.pause(t) }},
	{"node of the clients killed", false, func(t *testing.T, _ *cluster, _, home *node) { home.kill(t) }},
	{"all killed", false, func(t *testing.T, c *cluster, _, _ *node) { c.killAll(t) }},
}

// TestFaultsDuringLongWork interrupts commands that have begun and are not complete. Nothing may be
// lost, repeated or left half done.
func TestFaultsDuringLongWork(t *testing.T) {
	for _, fault := range workFaults {
		t.Run(fault.name, func(t *testing.T) {
			c := startCluster(t, 3, "--node-grace", "2m")
			// A command can end before a slower one begins. It is then repeated with fewer others.
			for round, todo := 0, longWorks; len(todo) > 0; round++ {
				if round == 2*len(longWorks) {
					t.Fatalf("%d commands are always complete before the fault", len(todo))
				}
				todo = interrupt(t, c, fault, todo, round)
			}
		})
	}
}

// interrupt runs commands until all have begun, causes a fault, and verifies their vhosts. It returns
// the commands that were complete before the fault.
func interrupt(t *testing.T, c *cluster, fault workFault, works []longWork, round int) (missed []longWork) {
	home := c.follower(t)
	vhosts, runs, answers := make([]vhostAt, len(works)), make([]func() error, len(works)), make([]chan error, len(works))
	for i, w := range works {
		vhosts[i], answers[i] = vhostAt{home, fmt.Sprint(w.name, round)}, make(chan error, 1)
		home.wantAPI(t, http.StatusCreated, http.MethodPut, "vhosts/"+vhosts[i].vhost, nil)
		runs[i] = w.prepare(t, vhosts[i])
	}
	leader := c.others(home)[0]
	c.lead(t, leader)
	waitApplied(t, leader)
	before := make([]float64, len(works))
	for i := range works {
		vhosts[i].node = leader
		before[i] = vhosts[i].work(t)
	}

	// From here on, only one node runs at a time. The leader proposes one tick and waits for its
	// commit, so each alternation advances the work by about one tick, however slow the test is.
	for _, n := range c.others(leader) {
		n.pause(t)
	}
	for i, run := range runs {
		go func() { answers[i] <- run() }()
	}
	eventually(t, "all commands have begun", func() error {
		leader.pause(t)
		home.resume(t)
		time.Sleep(10 * time.Millisecond)
		home.pause(t)
		leader.resume(t)
		time.Sleep(10 * time.Millisecond)
		for i, v := range vhosts {
			if done := v.work(t) - before[i]; done >= 0 && done < 0.001 { // negative: the vhost is deleted
				return fmt.Errorf("%s has not", v.vhost)
			}
		}
		return nil
	})
	for i, w := range works {
		if !w.unfinished(t, vhosts[i]) {
			t.Logf("%s was complete before the fault", w.name)
			missed = append(missed, w)
		}
	}

	fault.begin(t, c, leader, home)
	for _, n := range c.others(leader) {
		if n.Running() {
			n.resume(t)
		}
	}
	errs := make([]error, len(works))
	for i, w := range works {
		if errs[i] = receive(t, "the end of "+w.name, answers[i]); errs[i] != nil && fault.answered {
			t.Errorf("%s: %v", w.name, errs[i])
		}
	}
	for _, n := range c.nodes {
		if n.Running() {
			n.resume(t)
		} else {
			n.start(t)
		}
	}
	c.waitReady(t)
	for i, w := range works {
		t.Run(w.name, func(t *testing.T) { w.verify(t, vhosts[i], errs[i] == nil) })
	}
	return missed
}
