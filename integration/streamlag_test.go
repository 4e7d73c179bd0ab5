package integration

import (
	"fmt"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestStreamLag wants every node to report the position of a consumer on any node, also after the
// leader has failed.
func TestStreamLag(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	c := startCluster(t, 3)
	leader := c.leader(t)
	home, other := c.others(leader)[0], c.others(leader)[1]
	stream := declareStream(t, other, nil)
	ch := named(t, home, "reader")
	for range 100 {
		must(t, ch.Publish("", stream, false, false, amqp.Publishing{Body: []byte("x")}))
	}
	must(t, ch.Qos(7, 0, false))
	deliveries, err := ch.Consume(stream, "slow", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	must(t, err)
	_, err = ch.Consume(stream, "filtered", false, false, false, false, amqp.Table{"x-stream-offset": "first", "x-stream-filter": "none"})
	must(t, err)
	expect := func(n *node, next int) {
		t.Helper()
		want := fmt.Sprintf("slow\t%d\t%d\nfiltered\t100\t0\n0\t99\t%[2]d\n", next, 100-next)
		eventually(t, "the lag on "+n.Name, func() error {
			got := n.ctl(t, "-s", "list_stream_consumers", "consumer_tag,next_offset,offset_lag") +
				n.ctl(t, "-s", "list_streams", "first_offset,last_offset,max_offset_lag")
			if strings.TrimSpace(got) != strings.TrimSpace(want) {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	for _, n := range c.nodes {
		expect(n, 7)
	}
	for args, want := range map[string]string{"--backward": "99 98", "--time=1h": "0 1", "--from=98": "98 99"} {
		if got := strings.Fields(other.ctl(t, "-s", "browse", stream, "offset", "--count=2", args)); strings.Join(got, " ") != want {
			t.Errorf("browse %s shows the offsets %v, want %s", args, got, want)
		}
	}
	leader.kill(t)
	must(t, (<-deliveries).Ack(false))
	expect(other, 8)
}
