package integration

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"
)

// A tenant is a connection to a vhost of its own, with confirms and the queue "q".
type tenant struct {
	vhost string
	conn  *amqp.Connection
	ch    *amqp.Channel
}

func newTenant(t *testing.T, n *node, vhost string) tenant {
	t.Helper()
	n.wantAPI(t, http.StatusCreated, http.MethodPut, "vhosts/"+vhost, nil)
	return connectTenant(t, n, vhost)
}

func connectTenant(t *testing.T, n *node, vhost string) tenant {
	t.Helper()
	conn, err := amqp.DialConfig("amqp://guest:guest@"+n.AMQP+"/"+vhost+"?heartbeat=0", amqp.Config{Dial: amqp.DefaultDial(patience)})
	must(t, err)
	t.Cleanup(func() { _ = conn.CloseDeadline(time.Now()) }) // it may be blocked
	ch := channel(t, conn)
	must(t, ch.Confirm(false))
	declareDurable(t, ch, "q")
	return tenant{vhost, conn, ch}
}

// publishUntilBlocked publishes to amq.fanout with changing priorities, one message at a time, until
// the vhost reaches its share of a resource. It returns the waiting publish and the number of nacks.
func (v tenant) publishUntilBlocked(t *testing.T, resource string, size int) (p *watchedPublisher, nacks int) {
	t.Helper()
	p = &watchedPublisher{blocked: v.conn.NotifyBlocked(make(chan amqp.Blocking, 10))}
	for i := range 10_000 {
		var err error
		p.conf, err = v.ch.PublishWithDeferredConfirm("amq.fanout", "", false, false, amqp.Publishing{Priority: uint8(i), Body: make([]byte, size)})
		must(t, err)
		select {
		case <-p.conf.Done():
			if !p.conf.Acked() {
				nacks++
			}
		case b := <-p.blocked:
			if want := fmt.Sprintf("low on %s: vhost '%s' has reached its share", resource, v.vhost); !strings.HasPrefix(b.Reason, want) {
				t.Fatalf("blocked: %+v", b)
			}
			return p, nacks
		case <-time.After(patience):
			t.Fatal("neither confirmed nor blocked")
		}
	}
	t.Fatalf("never blocked; %d nacks", nacks)
	return nil, 0
}

// wantSharesHold checks full vhosts before, during and after faults. On every node that runs, their
// publishers are blocked without an alarm, and another vhost can publish and declare.
func wantSharesHold(t *testing.T, c *cluster, resource string, size int, full ...tenant) {
	t.Helper()
	sent := 0
	check := func(phase string, nodes []*node) {
		t.Log(phase)
		for _, n := range nodes {
			for _, v := range full {
				connectTenant(t, n, v.vhost).publishUntilBlocked(t, resource, size)
			}
			bystander := connectTenant(t, n, "bystander")
			for range 20 {
				confirmed(t, bystander.ch, "", "q", amqp.Publishing{Body: make([]byte, 1000)})
				sent++
			}
			declareDurable(t, bystander.ch, fmt.Sprint("q", sent))
			wantDepth(t, bystander.ch, "q", sent)
			if status, alarms, err := n.healthCheck("local-alarms"); status != http.StatusOK {
				t.Fatalf("alarms on %s: %d %v, %v", n.Name, status, alarms, err)
			}
		}
	}
	check("no fault", c.nodes)
	leader := c.leader(t)
	leader.kill(t)
	check("leader killed", c.others(leader))
	leader.start(t)
	leader.waitReady(t)
	check("node restarted", c.nodes)
	leader = c.leader(t)
	leader.pause(t)
	check("leader paused", c.others(leader))
	leader.resume(t)
	leader.waitReady(t)
	check("node resumed", c.nodes)
	c.restart(t)
	check("all restarted", c.nodes)
}

// TestVHostFillsItsShareOfTheDisk uses the default settings on a small disk.
func TestVHostFillsItsShareOfTheDisk(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3)
	for _, n := range c.nodes {
		newVolume(t, n, 200<<20, 0)
		defer func() { must(t, n.Kill()) }() // before the volume is unmounted
	}
	c.start(t)
	n := c.node(0)
	newTenant(t, n, "bystander")
	greedy := newTenant(t, n, "greedy")
	must(t, greedy.ch.QueueBind("q", "", "amq.fanout", false, nil))
	_, nacks := greedy.publishUntilBlocked(t, "disk", 100_000)
	wantSharesHold(t, c, "disk", 100_000, greedy)
	p, _ := connectTenant(t, n, "greedy").publishUntilBlocked(t, "disk", 100_000)

	var vhost struct {
		Usage struct {
			Messages struct {
				Bytes, Limit int64
				Share        bool
			}
		}
	}
	must(t, n.Get("/api/vhosts/greedy", &vhost))
	t.Logf("%+v", vhost)
	if m := vhost.Usage.Messages; nacks > 0 || !m.Share || m.Bytes < 20<<20 {
		t.Errorf("%d nacks, %+v", nacks, m)
	}
	n.wantAPI(t, http.StatusNoContent, http.MethodDelete, "queues/greedy/q/contents", nil)
	p.on = n
	p.goesOn(t)
}

// TestVHostsFillTheirSharesOfMemory has a small watermark, to be fast. It also passes with 614MiB,
// the watermark of a node with 1 GiB.
func TestVHostsFillTheirSharesOfMemory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3, "--memory-high-watermark", "256MiB")
	for _, n := range c.nodes {
		defer func() { must(t, n.Kill()) }() // blocked connections would delay the cleanup
	}
	n := c.node(0)
	newTenant(t, n, "bystander")
	var greedy []tenant
	for i := range 3 {
		v := newTenant(t, n, fmt.Sprint("greedy", i))
		for k := range 50 { // each priority of each queue adds to the index
			_, err := v.ch.QueueDeclare(fmt.Sprint("p", k), true, false, false, true, amqp.Table{"x-max-priority": 255})
			must(t, errors.Join(err, v.ch.QueueBind(fmt.Sprint("p", k), "", "amq.fanout", true, nil)))
		}
		greedy = append(greedy, v)
	}
	large := amqp.Table{}
	for i := range 1000 {
		large[fmt.Sprint(i)] = ""
	}
	for i, v := range greedy {
		ch := channel(t, v.conn)
		var err error
		for k := 0; err == nil; k++ {
			_, err = ch.QueueDeclare(fmt.Sprint("large", k), true, false, false, false, large)
		}
		if t.Log(err); i > 0 && !strings.Contains(err.Error(), "low on memory: its share") {
			t.Fatal(err)
		}
	}
	for _, v := range greedy {
		v.publishUntilBlocked(t, "memory", 0)
		n.wantAPI(t, http.StatusServiceUnavailable, http.MethodPost, "exchanges/"+v.vhost+"/amq.default/publish",
			map[string]any{"properties": map[string]any{}, "routing_key": "q", "payload": "", "payload_encoding": "string"})
	}
	t.Logf("peak: %d MiB", n.peakMemory(t)>>20)
	wantSharesHold(t, c, "memory", 0, greedy...)
}
