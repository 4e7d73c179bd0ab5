package integration

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestShovelFromStream follows a shovel's stored offset through a leader kill, an edit, a reset, its
// deletion and a new stream. The bodies count the published messages.
func TestShovelFromStream(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	const backlog, prefetch = 3000, 20
	c := startCluster(t, 3)
	leader := c.leader(t)
	n := c.others(leader)[0]
	ch := open(t, n)
	declareEvents := func() {
		_, err := ch.QueueDeclare("events", true, false, false, false, amqp.Table{"x-queue-type": "stream"})
		must(t, err)
	}
	published := 0
	add := func(count int) {
		publishMany(t, open(t, n), "events", count, func(i int) amqp.Publishing { return amqp.Publishing{Body: fmt.Append(nil, published+i)} })
		published += count
	}
	set := func(name, start, ackMode string) {
		setShovel(t, n, name, map[string]any{
			"src-uri": "amqp://", "src-queue": "events", "src-consumer-args": map[string]any{"x-stream-offset": start},
			"dest-uri": "amqp://", "dest-queue": name, "prefetch-count": prefetch, "ack-mode": ackMode, "reconnect-delay": 0.1,
		})
	}
	awaitOffset := func(name string, least int) {
		t.Helper()
		eventually(t, "shovel "+name+" has stored its offset", func() error {
			var o struct{ Offset int }
			err := n.Get("/api/queues/%2F/events/offsets/shovel:"+name, &o)
			if err == nil && o.Offset < least {
				err = fmt.Errorf("it is %d, want %d", o.Offset, least)
			}
			return err
		})
	}
	arrivals := make(map[string]<-chan amqp.Delivery)
	for _, name := range []string{"all", "new"} {
		declareDurable(t, ch, name)
		var err error
		arrivals[name], err = ch.Consume(name, "", true, false, false, false, nil)
		must(t, err)
	}
	// wantMoved expects the messages from a number to the end, in order, and at most a prefetch of
	// duplicates.
	wantMoved := func(name string, next int) {
		t.Helper()
		for duplicates := 0; next < published; {
			got, err := strconv.Atoi(string(receive(t, "a moved message", arrivals[name]).Body))
			must(t, err)
			if got == next {
				next++
			} else if duplicates++; got > next || duplicates > prefetch {
				t.Fatalf("shovel %s moved message %d, want %d", name, got, next)
			}
		}
	}

	declareEvents()
	add(backlog)
	_, err := ch.QueueDeclare("full", true, false, false, false, amqp.Table{"x-max-length": 5, "x-overflow": "reject-publish"})
	must(t, err)
	set("full", "first", "on-confirm")
	awaitOffset("full", 4)
	awaitShovel(t, n, "full", "terminated")
	if got := n.ctl(t, "-s", "list_stream_offsets", "events", "offset"); strings.TrimSpace(got) != "4" {
		t.Errorf("the destination has confirmed the offsets up to 4, and the shovel has stored %s", got)
	}
	n.ctl(t, "delete_shovel", "full")
	set("new", "next", "on-confirm") // it has moved nothing when the leader dies
	awaitOffset("new", backlog-1)
	set("all", "first", "on-confirm")
	awaitOffset("all", 5*prefetch)
	leader.kill(t)
	add(10)
	wantMoved("all", 0)
	wantMoved("new", backlog)

	set("all", "first", "on-publish")
	n.ctl(t, "delete_shovel", "new")
	awaitGone(t, n, "new")
	add(10)
	set("new", "1h", "on-confirm")
	wantMoved("all", backlog+10)
	wantMoved("new", backlog+10)

	awaitOffset("all", published-1)
	n.ctl(t, "reset_stream_offset", "events", "shovel:all", fmt.Sprint(published-6))
	wantMoved("all", published-5)

	_, err = ch.QueueDelete("events", false, false, false)
	must(t, err)
	awaitShovel(t, n, "new", "terminated")
	declareEvents()
	add(10)
	wantMoved("new", published-10)
}
