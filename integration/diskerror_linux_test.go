package integration

import (
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/faultdisk"
	"warren/integration/harness"
)

// faultyCluster starts three nodes. The first has its data on a disk that the test controls.
func faultyCluster(t *testing.T, args ...string) (c *cluster, d *faultdisk.Disk) {
	t.Helper()
	harness.NeedRoot(t)
	c = mountedCluster(t, args, func(n *node) {
		var err error
		if d, err = faultdisk.Mount(n.Dir, filepath.Join(t.TempDir(), n.Name)); err != nil {
			missing(t, "no disk in user space here: %v", err)
		}
		t.Cleanup(func() {
			if err := d.Unmount(); err != nil {
				t.Error(err)
			}
		})
	}, func() { d.Heal() })
	return c, d
}

// TestSlowSyncs makes each sync of one node take more than a second. A leader transfers leadership.
// Then confirms wait for none of the slow syncs.
//
// row: 1.6 any node
func TestSlowSyncs(t *testing.T) {
	c, d := faultyCluster(t)
	slow := c.node(0)
	declareDurable(t, open(t, slow), "plain")
	for _, role := range []string{"follower", "leader"} {
		c.lead(t, map[string]*node{"follower": c.node(1), "leader": slow}[role])
		flows := startFlows(t, c)
		progress(t, flows, 200)
		calm := reportSilence(t, flows, slow, role+": before")
		d.Set(faultdisk.Trouble{SyncTakes: 1500 * time.Millisecond})
		if role == "leader" {
			eventually(t, "another one leads", func() error { return leadsNot(c.nodes[1:], slow) })
		}
		ch := openConfirming(t, c.node(1))
		const each = 30
		before := d.Met()
		for range each {
			confirmed(t, ch, "", "plain", amqp.Publishing{})
		}
		if waited := d.Met() - before; waited > each/2 {
			t.Errorf("%s: %d confirms, one after the other, waited for %d slow syncs", role, each, waited)
		}
		wantNoOutage(t, flows, slow, calm, "slow "+role)
		if met := d.Heal(); met == 0 {
			t.Errorf("%s: no sync was slow", role)
		}
		slow.waitReady(t)
		progress(t, flows, 200)
		judge(t, flows, nil)
	}
}

// TestReadsOfLeaderHang stalls the leader's reads of messages, and with them its state machine.
// Another node takes over, and /health names the file until the disk answers again.
func TestReadsOfLeaderHang(t *testing.T) {
	c, d := faultyCluster(t, "--snapshot-bytes", "1MiB", "--message-memory", "1MiB", "--disk-stall-timeout", "40s")
	victim := c.node(0)
	ch := openConfirming(t, c.node(1))
	const queue, count = "kept", 4000
	declareDurable(t, ch, queue)
	publishNumbered(t, ch, queue, count, 1000)
	spill(t, victim)
	c.lead(t, victim)
	d.Set(faultdisk.Trouble{Stalls: true, Only: func(path string) bool { return strings.HasSuffix(path, ".seg") }})
	_, err := open(t, victim).Consume(queue, "", true, false, false, true, nil) // no-wait: the node hangs
	must(t, err)
	eventually(t, "another one leads", func() error { return leadsNot(c.nodes[1:], victim) })
	eventually(t, "a failed health check", func() error {
		code, body, err := victim.Request("", "", http.MethodGet, "/health", nil)
		if err == nil && (code != http.StatusServiceUnavailable || !strings.Contains(string(body), ".seg")) {
			err = fmt.Errorf("%d %s", code, body)
		}
		return err
	})
	confirmed(t, ch, "", queue, amqp.Publishing{})
	d.Heal()
	victim.waitReady(t)
}

// TestDiskErrors makes reads and syncs on the disk of a node fail. The node stops, or does not
// start, and names the file. Clients never get wrong data, the other nodes continue, and the node
// returns with its data when the disk works again.
//
// row: 1.6 confirm point
func TestDiskErrors(t *testing.T) {
	c, d := faultyCluster(t, "--snapshot-bytes", "1MiB", "--message-memory", "1MiB")
	victim, witness, behind := c.node(0), c.node(1), c.node(2)
	confirming := func() *amqp.Channel {
		t.Helper()
		ch := openConfirming(t, witness)
		return ch
	}
	ch := confirming()
	const queue, count = "kept", 6000
	declareDurable(t, ch, queue)
	publishNumbered(t, ch, queue, count, 1000)
	only := func(suffix string) func(string) bool {
		return func(path string) bool { return strings.HasSuffix(path, suffix) }
	}
	// wantEnd wants the node to have ended by itself because of a file.
	wantEnd := func(what, file string) {
		t.Helper()
		victim.awaitEnd(t, what)
		log := victim.LogTail()
		if victim.Err() == nil || !strings.Contains(log, file) || !strings.Contains(log, "input/output error") || strings.Contains(log, "goroutine ") {
			t.Errorf("%s: it ended with %v\n%s", what, victim.Err(), log)
		}
		if strings.Contains(log, "warren reset") {
			t.Errorf("%s: it tells to delete good data:\n%s", what, log)
		}
	}
	back := func(what string) {
		t.Helper()
		if met := d.Heal(); met == 0 {
			t.Errorf("%s: nothing met the error", what)
		}
		victim.start(t)
		victim.waitReady(t)
		wantDepth(t, open(t, victim), queue, count)
	}

	spill(t, victim)
	d.Set(faultdisk.Trouble{ReadErr: syscall.EIO, Only: only(".seg")})
	wantOnlyNumbered(t, victim, queue, count)
	wantEnd("messages", ".seg")
	back("messages")

	// A leader reads its log again for a node that was away.
	c.lead(t, victim)
	ch = confirming()
	behind.stop(t)
	declareDurable(t, ch, "large")
	for range 20 { // more than the leader keeps in memory
		confirmed(t, ch, "", "large", amqp.Publishing{DeliveryMode: amqp.Persistent, Body: pattern(1 << 20)})
	}
	d.Set(faultdisk.Trouble{ReadErr: syscall.EIO, Only: only(".wal")})
	behind.start(t)
	wantEnd("the log", ".wal")
	eventually(t, "the others go on", func() error { return leadsNot([]*node{witness, behind}, victim) })
	confirmed(t, ch, "", "large", amqp.Publishing{})
	victim.start(t)
	wantEnd("the log at the start", ".wal")
	back("the log")

	// A node syncs what a killed process has written before it uses it.
	victim.kill(t)
	d.Set(faultdisk.Trouble{SyncErr: syscall.EIO, Only: only(".wal")})
	victim.start(t)
	wantEnd("syncs at the start", ".wal")
	if n := victim.Count("sync what was there"); n != 1 {
		t.Errorf("it began without a sync of what was there:\n%s", victim.LogTail())
	}
	back("syncs at the start")
	wantDepth(t, open(t, behind), "large", 21)
	wantNumbered(t, open(t, victim), queue, 1, count)
}
