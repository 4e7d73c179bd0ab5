package node

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/alarm"
)

// smallDisk returns the free space of a disk that has only the files of one directory.
func smallDisk(size int64) func(dir string) (int64, error) {
	return func(dir string) (int64, error) {
		free := size
		err := filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
			if err == nil && d.Type().IsRegular() {
				if info, err := d.Info(); err == nil {
					free -= info.Size()
				}
			}
			return nil // a file may disappear meanwhile
		})
		return max(free, 0), err
	}
}

// TestFanoutBeyondDisk publishes one message to so many queues that their copies exceed the disk.
// It is rejected without an alarm. If something else fills the disk, the node keeps the space for its
// log, and recovers when there is room again.
func TestFanoutBeyondDisk(t *testing.T) {
	const queues, size = 200, 1 << 20
	cfg := testConfig(t.TempDir())
	cfg.DiskFreeLimit = 10 << 20
	cfg.MessageMemory = 1 << 20
	var disk atomic.Int64
	disk.Store(100 << 20)
	cfg.diskFree = func(dir string) (int64, error) { return smallDisk(disk.Load())(dir) }
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer stop(t, n)
	<-n.Ready()
	low := func() bool { return alarm.Set(n.lowOn.Load())&alarm.Disk != 0 }
	conn, ch := dial(t, n)
	defer conn.Close()
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	publish := func(body []byte, want bool) {
		t.Helper()
		confirm, err := ch.PublishWithDeferredConfirm("all", "", false, false, amqp.Publishing{Body: body})
		check(err)
		if confirm.Wait() != want {
			t.Fatalf("a publish of %d bytes was confirmed: %v", len(body), !want)
		}
	}
	check(ch.Confirm(false))
	check(ch.ExchangeDeclare("all", "fanout", true, false, false, false, nil))
	for i := range queues {
		name := fmt.Sprint("q", i)
		_, err := ch.QueueDeclare(name, true, false, false, false, nil)
		check(err)
		check(ch.QueueBind(name, "", "all", false, nil))
	}
	within(t, "the disk ceiling", func() bool {
		var ceiling command.Capacity
		epoch := n.proposer.Epoch()
		n.replica.View(func(m *fsm.Machine) { _, ceiling = m.Capacity(epoch) })
		return ceiling.Ceiling > 0
	})
	publish(make([]byte, size), false)
	publish([]byte("small"), true)
	if low() || n.replica.Unsaved() > size {
		t.Fatalf("alarm: %v, with %d bytes of messages", low(), n.replica.Unsaved())
	}

	disk.Store(0)
	within(t, "the disk alarm", low)
	if err := n.snapshot(); err == nil || !strings.Contains(err.Error(), "consume or delete") {
		t.Errorf("snapshot on a full disk: %v", err)
	}
	if total, _ := n.disk.Usage(); total > 0 {
		t.Errorf("%d bytes of messages were written", total)
	}

	// Consumers can still declare what they need, but not fill the log.
	check(ch.QueueBind("q0", "key", "amq.direct", false, nil))
	other, err := conn.Channel()
	check(err)
	err = other.QueueBind("q0", "", "amq.headers", false, amqp.Table{"k": strings.Repeat("x", 100_000)})
	if refused := (*amqp.Error)(nil); !errors.As(err, &refused) || refused.Code != amqp.PreconditionFailed {
		t.Errorf("a large binding: %v", err)
	}

	for i := range queues {
		_, err := ch.QueueDelete(fmt.Sprint("q", i), false, false, false)
		check(err)
	}
	disk.Store(100 << 20)
	within(t, "the end of the alarm", func() bool { return !low() && n.monitor.State().Raised&alarm.Disk == 0 })
	check(n.snapshot())
	publish([]byte("small"), true)
}
