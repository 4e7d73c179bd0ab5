package integration

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
)

// A volume is a small file system in a file, on which one node has its data. It needs the right to
// mount.
type volume struct {
	dir, file string
	backing   string // directory of file: a tmpfs of its own, or empty
	frozen    bool
}

// newVolume mounts a file system of this size at the data directory of a node that was not started.
// With backing, the disk below has fewer bytes. Writes beyond them fail with an I/O error, which
// the file system does not expect.
func newVolume(t *testing.T, n *node, bytes, backing int64) *volume {
	t.Helper()
	harness.NeedRoot(t)
	v := &volume{dir: n.Dir, file: filepath.Join(t.TempDir(), n.Name+".img")}
	if backing > 0 {
		v.backing = t.TempDir()
		command(t, "mount", "-t", "tmpfs", "-o", fmt.Sprintf("size=%d", backing), "tmpfs", v.backing)
		v.file = filepath.Join(v.backing, n.Name+".img")
	}
	t.Cleanup(func() { v.end(t) })
	f, err := os.Create(v.file)
	must(t, err)
	must(t, errors.Join(f.Truncate(bytes), f.Close(), os.MkdirAll(v.dir, 0o750)))
	command(t, "mkfs.ext4", "-q", "-m", "0", "-E", "lazy_itable_init=0,lazy_journal_init=0", v.file)
	out, err := exec.Command("mount", "-o", "loop,errors=remount-ro", v.file, v.dir).CombinedOutput()
	if err != nil {
		missing(t, "no loop mounts here: %v, %s", err, out)
	}
	return v
}

func command(t *testing.T, name string, args ...string) {
	t.Helper()
	if out, err := exec.Command(name, args...).CombinedOutput(); err != nil {
		if errors.Is(err, exec.ErrNotFound) {
			missing(t, "%s is not installed", name)
		}
		t.Fatalf("%s %s: %v, %s", name, strings.Join(args, " "), err, out)
	}
}

// freeze makes all writes wait until thaw.
func (v *volume) freeze(t *testing.T) {
	t.Helper()
	v.frozen = true
	command(t, "fsfreeze", "-f", v.dir)
}

func (v *volume) thaw(t *testing.T) {
	t.Helper()
	command(t, "fsfreeze", "-u", v.dir)
	v.frozen = false
}

// end unmounts the volume as soon as no process uses it.
func (v *volume) end(t *testing.T) {
	if v.frozen {
		_ = exec.Command("fsfreeze", "-u", v.dir).Run() // it may be thawed
	}
	for _, dir := range []string{v.dir, v.backing} {
		if dir == "" {
			continue
		}
		if err := waitFor(patience, func() error {
			err := syscall.Unmount(dir, 0)
			if errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.ENOENT) {
				return nil // it is not mounted
			}
			return err
		}); err != nil {
			t.Errorf("unmount %s: %v", dir, err)
		}
	}
}

// volumeCluster starts three nodes. The first has its data on a volume.
func volumeCluster(t *testing.T, bytes, backing int64, args ...string) (c *cluster, v *volume) {
	t.Helper()
	c = mountedCluster(t, args, func(n *node) { v = newVolume(t, n, bytes, backing) }, func() {
		if v.frozen {
			v.thaw(t)
		}
	})
	return c, v
}

// mountedCluster starts three nodes. The first has its data where mount puts it. At the end of the
// test, heal runs before the node is killed.
func mountedCluster(t *testing.T, args []string, mount func(*node), heal func()) *cluster {
	t.Helper()
	c := newCluster(t, 3, args...)
	mount(c.node(0))
	t.Cleanup(func() {
		heal()
		if err := c.node(0).Kill(); err != nil {
			t.Error(err)
		}
	})
	c.start(t)
	return c
}

// TestDiskStandsStill stalls the disk of the leader, without an error. The node transfers
// leadership, and continues when the disk answers again. With a follower, clients of other nodes do
// not wait.
//
// row: 1.6 any node
func TestDiskStandsStill(t *testing.T) {
	t.Parallel()
	c, v := volumeCluster(t, 512<<20, 0)
	for _, role := range []string{"leader", "follower"} {
		stalled := c.node(0)
		if role == "leader" {
			c.lead(t, stalled)
		}
		flows := startFlows(t, c)
		progress(t, flows, 200)
		before := reportSilence(t, flows, stalled, role+": before")
		v.freeze(t)
		progress(t, publishedElsewhere(flows, stalled), 1000)
		wantNoOutage(t, flows, stalled, before, "the disk of the "+role+" stands still")
		eventually(t, "another one leads", func() error { return leadsNot(c.nodes[1:], stalled) })
		if !stalled.Running() {
			t.Fatalf("%s ended: %v\n%s", stalled.Name, stalled.Err(), stalled.LogTail())
		}
		v.thaw(t)
		stalled.waitReady(t)
		progress(t, flows, 200)
		judge(t, flows, nil)
	}
}

// TestDiskStaysAway stalls a disk for longer than --disk-stall-timeout. The node closes its
// connections and ends with an error. When it starts again, it has everything that was confirmed.
func TestDiskStaysAway(t *testing.T) {
	t.Parallel()
	c, v := volumeCluster(t, 512<<20, 0, "--disk-stall-timeout", "4s", "--shutdown-timeout", "3s")
	stalled := c.node(0)
	flows := startFlows(t, c)
	progress(t, flows, 200)
	idle := dial(t, stalled)
	closed := idle.NotifyClose(make(chan *amqp.Error, 1))
	v.freeze(t)
	receive(t, "end of a connection to the node whose disk is away", closed)
	progress(t, publishedElsewhere(flows, stalled), 1000)
	eventually(t, "it says why", func() error {
		if stalled.Count("the disk has not answered for") == 0 {
			return errors.New("not yet")
		}
		return nil
	})
	v.thaw(t) // a thread that waits for its disk cannot be ended by anybody
	stalled.awaitEnd(t, "its disk is away")
	if stalled.Err() == nil || strings.Contains(stalled.LogTail(), "goroutine ") {
		t.Errorf("it ended with %v\n%s", stalled.Err(), stalled.LogTail())
	}
	stalled.start(t)
	stalled.waitReady(t)
	progress(t, flows, 100)
	judge(t, flows, stalled)
}

// TestDiskFull fills the disk of a node. At first publishers are blocked. When the disk is full,
// the node ends with an error, and the others continue. With free space, it returns with everything
// that was confirmed.
func TestDiskFull(t *testing.T) {
	t.Parallel()
	c, v := volumeCluster(t, 320<<20, 0, "--disk-free-limit", "60MB", "--snapshot-bytes", "8MiB", "--segment-bytes", "4MiB")
	full := c.node(0)
	ch := openConfirming(t, c.node(1))
	const queue = "kept"
	declareDurable(t, ch, queue)
	publishNumbered(t, ch, queue, 1000, 1000)

	// Something else takes the room: the alarm of one node blocks the publishers of all.
	filler := filepath.Join(v.dir, "filler")
	fill(t, v.dir, filler, 40<<20)
	conn := dial(t, c.node(2))
	blocked := conn.NotifyBlocked(make(chan amqp.Blocking, 2))
	publish(t, channel(t, conn), queue, "blocks")
	if b := receive(t, "connection.blocked", blocked); !b.Active || !strings.Contains(b.Reason, "disk") {
		t.Errorf("blocked: %+v", b)
	}
	must(t, os.Remove(filler))
	if b := receive(t, "connection.unblocked", blocked); b.Active {
		t.Errorf("unblocked: %+v", b)
	}
	wantDepth(t, ch, queue, 1001)

	// Too fast for the alarm: without one, as the room goes while messages are on their way.
	flows := startFlows(t, c)
	progress(t, flows, 200)
	fill(t, v.dir, filler, 0)
	eventually(t, "the node whose disk is full ends", func() error {
		if full.Running() {
			// An alarm does not block small declarations: the log grows until it has to get a new
			// file.
			const some = 200
			for i := range some {
				if _, err := ch.QueueDeclare("x-"+strings.Repeat("x", 200), true, false, false, i < some-1, smallTable()); err != nil {
					return err
				}
			}
			return errors.New("it runs")
		}
		return nil
	})
	log := full.LogTail()
	if full.Err() == nil || !strings.Contains(log, "no space left on device") || strings.Contains(log, "goroutine ") {
		t.Errorf("it ended with %v\n%s", full.Err(), log)
	}
	progress(t, flows, 500)
	must(t, os.Remove(filler))
	full.start(t)
	full.waitReady(t)
	progress(t, flows, 100)
	judge(t, flows, full)
	wantDepth(t, open(t, full), queue, 1001)
}

// fill takes the free space of a file system up to a rest.
func fill(t *testing.T, dir, file string, left int64) {
	t.Helper()
	f, err := os.Create(file)
	must(t, err)
	defer func() { _ = f.Close() }() // it was written
	block := make([]byte, 1<<20)
	for size := len(block); size >= 4096; {
		var s syscall.Statfs_t
		must(t, syscall.Statfs(dir, &s))
		if int64(s.Bavail)*s.Bsize <= left {
			return
		}
		if _, err := f.Write(block[:size]); errors.Is(err, syscall.ENOSPC) {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// smallTable are the largest arguments, about, that a cluster accepts while it is low on disk.
func smallTable() amqp.Table { return amqp.Table{"x-note": strings.Repeat("n", 3500)} }

// TestDiskBreaks makes writes fail, as on a broken disk. The node ends with an error, and the
// others continue. With another disk it joins again.
func TestDiskBreaks(t *testing.T) {
	t.Parallel()
	c, v := volumeCluster(t, 512<<20, 160<<20, "--disk-free-limit", "0", "--snapshot-bytes", "4MiB")
	broken := c.node(0)
	flows := startFlows(t, c)
	progress(t, flows, 200)
	before, err := broken.Cluster()
	must(t, err)
	ch := openConfirming(t, c.node(1))
	declareDurable(t, ch, "large")
	eventually(t, "the node whose disk breaks ends", func() error {
		if !broken.Running() {
			return nil
		}
		confirmed(t, ch, "", "large", amqp.Publishing{DeliveryMode: amqp.Persistent, Body: pattern(1 << 20)})
		return errors.New("it runs")
	})
	log := broken.LogTail()
	// What a device under the file system fails with comes through, and is not the file system's
	// own lack of room.
	told := strings.Contains(log, "input/output error") || strings.Contains(log, "read-only file system") ||
		strings.Contains(log, "no space left on device")
	if broken.Err() == nil || !told || strings.Contains(log, "goroutine ") {
		t.Errorf("it ended with %v\n%s", broken.Err(), log)
	}
	progress(t, flows, 500)
	v.end(t) // the other disk is the one below
	broken.start(t)
	broken.waitReady(t)
	forget(t, c.node(1), before.NodeID)
	progress(t, flows, 100)
	judge(t, flows, broken)
}
