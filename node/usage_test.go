package node

import (
	"context"
	"errors"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/fsm"
	"warren/fsm/command"
	"warren/fsm/quota"
	"warren/node/alarm"
)

func mustSucceed(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// TestFullVHost checks that a full vhost nacks publishers with confirms, and blocks those without
// until it has room.
func TestFullVHost(t *testing.T) {
	const size = 1000
	n := start(t, testConfig(t.TempDir()))
	defer stop(t, n)
	r, err := broker{n}.Propose(context.Background(), &command.VHostLimits{
		VHost: "/", Limits: command.Limits{Set: []command.Limit{{Name: command.MaxMessageBytes, Value: 3 * size / 2}}},
	})
	if err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
	conn, ch := dial(t, n)
	defer conn.Close()
	_, err = ch.QueueDeclare("q", true, false, false, false, nil)
	mustSucceed(t, errors.Join(err, ch.Confirm(false)))
	message := amqp.Publishing{Headers: amqp.Table{"h": strings.Repeat("x", size)}}
	for _, want := range []bool{true, false, false} {
		confirm, err := ch.PublishWithDeferredConfirm("", "q", false, false, message)
		if mustSucceed(t, err); confirm.Wait() != want {
			t.Fatalf("confirmed: %v", !want)
		}
	}
	within(t, "the node to find the vhost full", func() bool { return n.usage.fullReason("/", false) != "" })

	careless, unconfirmed := dial(t, n)
	defer careless.Close()
	blocked := careless.NotifyBlocked(make(chan amqp.Blocking, 4))
	publish(t, unconfirmed, "q", false, message)
	if b := next(t, blocked); !b.Active || !strings.Contains(b.Reason, command.MaxMessageBytes) {
		t.Fatalf("%+v", b)
	}
	_, err = ch.QueuePurge("q", false)
	mustSucceed(t, err)
	if b := next(t, blocked); b.Active {
		t.Fatalf("%+v", b)
	}
	if q, err := unconfirmed.QueueDeclarePassive("q", true, false, false, false, nil); err != nil || q.Messages != 1 {
		t.Errorf("the blocked message is lost: %+v, %v", q, err)
	}
	n.replica.View(func(m *fsm.Machine) {
		if u := m.Usage("/"); u.Rejected != 2 {
			t.Errorf("%+v", u)
		}
	})
}

// TestMemoryAlarmRefusesNewTopology also checks that a consumer can set up what exists, and drain it.
func TestMemoryAlarmRefusesNewTopology(t *testing.T) {
	n := start(t, testConfig(t.TempDir()))
	defer stop(t, n)
	conn, ch := dial(t, n)
	defer conn.Close()
	declare := func(ch *amqp.Channel, queue, exchange, key string) error {
		if _, err := ch.QueueDeclare(queue, true, false, false, false, nil); err != nil {
			return err
		}
		if err := ch.ExchangeDeclare(exchange, "direct", true, false, false, false, nil); err != nil {
			return err
		}
		return ch.QueueBind(queue, key, exchange, false, nil)
	}
	mustSucceed(t, declare(ch, "q", "x", "k"))
	publish(t, ch, "q", false, amqp.Publishing{})
	mustSucceed(t, declare(ch, "q", "x", "k"))
	n.monitor.SetLimits(1, 0)
	within(t, "the alarm and its cause", func() bool { return n.usage.holder("memory").VHost == "/" })

	for _, names := range [][3]string{{"new", "x", "k"}, {"q", "new", "k"}, {"q", "x", "new"}} {
		other, err := conn.Channel()
		mustSucceed(t, err)
		if err := declare(other, names[0], names[1], names[2]); err == nil || !strings.Contains(err.Error(), "low on memory") {
			t.Errorf("%v: %v", names, err)
		}
	}
	mustSucceed(t, declare(ch, "q", "x", "k"))
	deliveries, err := ch.Consume("q", "", true, false, false, false, nil)
	mustSucceed(t, err)
	next(t, deliveries)
	_, err = ch.QueueDelete("q", false, false, false)
	mustSucceed(t, err)
}

func TestRoomBeforeAlarm(t *testing.T) {
	const mib = 1 << 20
	for _, c := range []struct{ free, limit, want int64 }{
		{500 * mib, 50 * mib, 450 * mib},
		{40 * mib, 50 * mib, 0},
		{500 * mib, 1 << 60, 0},
		{16 * mib, 50 * mib, -quota.Overdraft},
		{0, 0, -quota.Overdraft},
	} {
		if got := roomBeforeAlarm(c.free, c.limit); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestMemoryOverrun(t *testing.T) {
	const mib = 1 << 20
	for state, want := range map[alarm.State]bool{
		{MemoryUsed: 700 * mib, MemoryLimit: 600 * mib, Raised: alarm.Memory}: true,
		{MemoryUsed: 650 * mib, MemoryLimit: 600 * mib, Raised: alarm.Memory}: false,
		{MemoryUsed: 100 * mib, MemoryLimit: 1, Raised: alarm.Memory}:         false,
		{MemoryUsed: 700 * mib, Raised: alarm.Disk}:                           false,
	} {
		if memoryOverrun(state) != want {
			t.Errorf("%+v: want %v", state, want)
		}
	}
}
