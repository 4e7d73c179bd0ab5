package integration

import (
	"fmt"
	"os"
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
	wantMoved := func(name string, next int) {
		t.Helper()
		wantNumbersMoved(t, arrivals[name], next, published, prefetch)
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

	// Only its bookmark tells a restarted shovel without x-stream-offset that the source is a stream.
	setShovel(t, n, "plain", map[string]any{"src-uri": "amqp://", "src-queue": "events", "dest-uri": "amqp://", "dest-queue": "plain"})
	awaitOffset("plain", published-1)
	if out, err := n.tryCtl("reset_shovel_offset", "plain"); err == nil || !strings.Contains(out, "reset_stream_offset") {
		t.Errorf("reset_shovel_offset on a local stream: %s, %v", out, err)
	}
	_, err = ch.QueueDelete("events", false, false, false)
	must(t, err)
	n.ctl(t, "restart_shovel", "plain")
	awaitShovel(t, n, "plain", "terminated")
	awaitShovel(t, n, "new", "terminated")
	declareEvents()
	add(10)
	wantMoved("new", published-10)
}

// wantNumbersMoved expects the bodies from next to end-1, in order, with a limited number of duplicates.
func wantNumbersMoved(t *testing.T, arrivals <-chan amqp.Delivery, next, end, maxDuplicates int) {
	t.Helper()
	for duplicates := 0; next < end; {
		got, err := strconv.Atoi(string(receive(t, "a moved message", arrivals).Body))
		must(t, err)
		if got == next {
			next++
		} else if duplicates++; got > next || duplicates > maxDuplicates {
			t.Fatalf("the shovel moved message %d, want %d", got, next)
		}
	}
}

// TestShovelFromRemoteStream follows the offset in another cluster's stream through a leader kill,
// edits, a new stream, a reset, the shovel's deletion and retention.
func TestShovelFromRemoteStream(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	const backlog, prefetch = 2000, 20
	c, there := startCluster(t, 3), startCluster(t, 1).node(0)
	leader := c.leader(t)
	n := c.others(leader)[0]
	ch, remote := open(t, n), open(t, there)
	declare := func(stream string, maxBytes int) {
		_, err := remote.QueueDeclare(stream, true, false, false, false, amqp.Table{"x-queue-type": "stream", "x-max-length-bytes": maxBytes})
		must(t, err)
	}
	add := func(stream string, from, count int) {
		publishMany(t, open(t, there), stream, count, func(i int) amqp.Publishing { return amqp.Publishing{Body: fmt.Append(nil, from+i)} })
	}
	set := func(stream, dest string, more ...string) {
		value := map[string]any{
			"src-uri": there.URL, "src-queue": stream, "src-consumer-args": map[string]any{"x-stream-offset": "first"},
			"src-queue-args": map[string]any{"x-max-length-bytes": 1 << 30},
			"dest-uri":       "amqp://", "dest-queue": dest, "dest-predeclared": true, "prefetch-count": prefetch, "reconnect-delay": 0.1,
		}
		for i := 0; i < len(more); i += 2 {
			value[more[i]] = more[i+1]
		}
		setShovel(t, n, "s", value)
	}
	await := func(what string, ok func(shovelled) bool) {
		t.Helper()
		eventually(t, what, func() error {
			s, err := shovelOf(n, "s")
			if err == nil && !ok(s) {
				err = fmt.Errorf("it is %+v", s)
			}
			return err
		})
	}
	awaitOffset := func(want int) {
		t.Helper()
		await(fmt.Sprint("the offset is ", want), func(s shovelled) bool { return s.SrcOffset != nil && *s.SrcOffset == want })
	}
	awaitReason := func(want string) {
		t.Helper()
		await("the reason contains "+want, func(s shovelled) bool { return strings.Contains(s.Reason, want) })
	}
	declareDurable(t, ch, "copy")
	arrivals, err := ch.Consume("copy", "", true, false, false, false, nil)
	must(t, err)
	_, err = ch.QueueDeclare("full", true, false, false, false, amqp.Table{"x-max-length": 5, "x-overflow": "reject-publish"})
	must(t, err)

	declare("events", 1<<30)
	add("events", 0, backlog)
	set("events", "full")
	awaitReason("refused")
	awaitOffset(4)
	set("events", "copy")
	wantNumbersMoved(t, arrivals, 5, 100, 0)
	leader.kill(t)
	add("events", backlog, 10)
	wantNumbersMoved(t, arrivals, 100, backlog+10, prefetch)
	awaitOffset(backlog + 9)

	declare("other", 1<<30)
	add("other", 10_000, 10)
	set("other", "copy")
	wantNumbersMoved(t, arrivals, 10_000, 10_010, 0)
	awaitOffset(9)

	_, err = remote.QueueDelete("other", false, false, false)
	must(t, err)
	awaitReason("NOT_FOUND")
	declare("other", 1<<30)
	add("other", 20_000, 20)
	awaitReason("redeclared")
	n.ctl(t, "reset_shovel_offset", "s")
	wantNumbersMoved(t, arrivals, 20_000, 20_020, 0)

	// A new shovel has no offset. After an edit, it still ends at the original queue length.
	n.ctl(t, "delete_shovel", "s")
	_, err = ch.QueuePurge("full", false)
	must(t, err)
	set("other", "full", "src-delete-after", "queue-length")
	awaitOffset(4)
	set("other", "copy", "src-delete-after", "queue-length")
	wantNumbersMoved(t, arrivals, 20_005, 20_020, 0)
	awaitGone(t, n, "s")

	declare("short", 1000)
	add("short", 0, 1)
	set("short", "copy")
	awaitOffset(0)
	set("short", "missing")
	awaitReason("NOT_FOUND")
	for i := range 10 {
		add("short", 100*i+1, 100)
	}
	set("short", "copy")
	awaitOffset(1000)
	if log, err := os.ReadFile(c.leader(t).Log); err != nil || !strings.Contains(string(log), "shovel skipped offsets") {
		t.Errorf("the leader has logged no skipped offsets: %v", err)
	}
}
