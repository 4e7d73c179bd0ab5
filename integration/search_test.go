package integration

import (
	"fmt"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestSearchOnDisk searches dead letters and a stream on the disks of three nodes. Then it deletes
// and retries single messages, with IDs from other nodes, across a failover and a restart.
func TestSearchOnDisk(t *testing.T) {
	t.Parallel()
	const count = 4000
	c := startCluster(t, 3, "--snapshot-bytes", "1MiB", "--message-memory", "1MiB")
	ch := openConfirming(t, c.node(0))
	declareNamed(t, ch, c.node(0), "dead", nil)
	declareNamed(t, ch, c.node(0), "log", amqp.Table{"x-queue-type": "stream"})
	declareNamed(t, ch, c.node(0), "work", amqp.Table{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead", "x-message-ttl": int32(0)})
	for _, queue := range []string{"work", "log"} {
		must(t, ch.QueueBind(queue, "", "amq.fanout", false, nil))
	}
	for i := range count {
		m := amqp.Publishing{
			MessageId: fmt.Sprint("m", i), CorrelationId: fmt.Sprint("c", i), Headers: amqp.Table{"n": int32(i), fmt.Sprint("only", i): true},
			Body: fmt.Appendf(nil, "%s<%d>", strings.Repeat(" ", 1000), i),
		}
		if i%500 == 499 {
			confirmed(t, ch, "amq.fanout", "key", m)
		} else {
			publishTo(t, ch, "amq.fanout", "key", m)
		}
	}
	wantDepth(t, ch, "dead", count)
	if _, err := ch.QueueDelete("work", false, false, false); err != nil {
		t.Fatal(err)
	}
	for _, n := range c.nodes {
		spill(t, n)
	}
	find := func(n *node, queue string, filter ...string) []string { // the ID and the number of each match
		t.Helper()
		out := n.ctl(t, append([]string{"browse", "--silent", queue, "id", "payload", "--truncate", "2000"}, filter...)...)
		return strings.Fields(out)
	}
	var ids []string
	for i, filter := range [][]string{
		{"--text", "<0>"}, {"--message-id", "m900"}, {"--correlation-id", "c1800"}, {"--header", "n=2700"}, {"--header", "only3600"},
	} {
		for _, queue := range []string{"log", "dead"} {
			found := find(c.node(i), queue, filter...)
			if len(found) != 2 || found[1] != fmt.Sprintf("<%d>", 900*i) {
				t.Fatalf("%v finds %v in %s", filter, found, queue)
			}
			if queue == "dead" {
				ids = append(ids, found[0])
			}
		}
	}
	refused := func(reason string, args ...string) {
		t.Helper()
		if out, err := c.node(1).tryCtl(args...); err == nil || !strings.Contains(out+err.Error(), reason) {
			t.Errorf("%v: %s %v, want %q", args, out, err, reason)
		}
	}
	refused("no queue 'work'", "retry_message", "dead", ids[1])
	refused("Queue 'none' in vhost '/' does not exist", "delete_message", "none", ids[1])
	declareNamed(t, open(t, c.node(0)), c.node(0), "work", nil)
	c.node(0).ctl(t, "retry_message", "dead", ids[1])

	leader := c.leader(t)
	leader.kill(t)
	leader.start(t)
	c.waitReady(t)
	c.node(0).ctl(t, "delete_message", "dead", ids[2])
	c.restart(t)
	refused("does not exist: it was consumed", "retry_message", "dead", ids[1])
	refused("does not exist: it was consumed", "delete_message", "dead", ids[2])
	ch = open(t, c.node(2))
	wantDepth(t, ch, "dead", count-2)
	if d, ok, err := ch.Get("work", true); err != nil || !ok || d.MessageId != "m900" || d.Exchange != "amq.fanout" || d.RoutingKey != "key" {
		t.Errorf("the retried message is %+v: %v", d, err)
	}
	if d, _, err := ch.Get("dead", false); err != nil || d.MessageId != "m0" {
		t.Fatalf("the first dead letter is %+v: %v", d, err)
	}
	refused("is unacknowledged", "delete_message", "dead", ids[0])
}
