package node

import (
	"fmt"
	"net"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.uber.org/goleak"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/status"
	"warren/protocol/mqtt"
)

// setShovel sets a shovel, as the HTTP API does for an administrator on this machine.
func setShovel(t *testing.T, n *Node, name, value string) {
	t.Helper()
	setShovelAs(t, n, command.Author{Name: "guest", Administrator: true, Loopback: true}, name, value)
}

func setShovelAs(t *testing.T, n *Node, author command.Author, name, value string) {
	t.Helper()
	r, err := (broker{n}).Propose(t.Context(), &command.ParameterPut{VHost: "/", Component: "shovel", Name: name, Value: value, Author: author})
	if err != nil || r.Err != nil {
		t.Fatal(err, r.Err)
	}
}

// TestShovelInside runs shovels over a node's connections to itself. The first ends by itself. The
// second asks for an unsupported protocol, and is then changed, restarted and deleted. Nothing of
// them is left when the node is closed.
func TestShovelInside(t *testing.T) {
	defer wantNoLeaks(t, goleak.IgnoreCurrent())
	n := start(t, testConfig(t.TempDir()))
	defer stop(t, n)
	conn, ch := dial(t, n)
	defer func() { _ = conn.Close() }()
	for _, q := range []string{"a", "b"} {
		if _, err := ch.QueueDeclare(q, true, false, false, false, nil); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 50 {
		publish(t, ch, "a", false, amqp.Publishing{Body: fmt.Append(nil, i)})
	}
	setShovel(t, n, "once", `{"src-uri":"amqp://","src-queue":"a","dest-uri":"amqp://","dest-queue":"b","src-delete-after":"queue-length","prefetch-count":7}`)
	within(t, "the shovel has ended", func() bool {
		var left []fsm.Parameter
		n.replica.View(func(m *fsm.Machine) { left = m.Parameters("/") })
		return len(left) == 0
	})
	got, err := ch.Consume("b", "", true, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range 50 {
		if d := next(t, got); string(d.Body) != fmt.Sprint(i) {
			t.Fatalf("message %d is %s", i, d.Body)
		}
	}
	state := func(want string) func() bool {
		return func() bool {
			for _, s := range (broker{n}).Shovels(t.Context()) {
				if s.Name == "on" && s.State == want {
					return true
				}
			}
			return false
		}
	}
	setShovel(t, n, "on", `{"src-uri":"amqp://","src-queue":"a","src-protocol":"amqp10","dest-uri":"amqp://"}`)
	within(t, "what is not spoken is told", state("terminated"))
	setShovel(t, n, "on", `{"src-uri":"amqp://guest:guest@anywhere","src-protocol":"local","src-queue":"a","dest-uri":"amqp://","dest-queue":"b"}`)
	within(t, "the shovel runs", state("running"))
	if err := (broker{n}).RestartShovel(t.Context(), "/", "on"); err != nil {
		t.Fatal(err)
	}
	publish(t, ch, "a", false, amqp.Publishing{Body: []byte("again")})
	if d := next(t, got); string(d.Body) != "again" {
		t.Errorf("got %s", d.Body)
	}
	setShovel(t, n, "on", `{"src-uri":"amqp://guest:wrong@","src-protocol":"local","src-queue":"a","dest-uri":"amqp://","reconnect-delay":0}`)
	within(t, "a wrong password is refused inside too", state("terminated"))
}

// TestShovelHasItsAuthorsRights sets shovels that would give their authors more than they have.
func TestShovelHasItsAuthorsRights(t *testing.T) {
	n := start(t, testConfig(t.TempDir()))
	defer stop(t, n)
	for _, cmd := range []command.Command{
		&command.VHostPut{Name: "other"},
		&command.UserPut{Name: "ann", SetPassword: true},
		&command.PermissionSet{User: "ann", VHost: "/", Configure: "^ann", Write: "amq.default", Read: "^ann"},
		&command.QueueDeclare{VHost: "/", Name: "payroll", Durable: true},
	} {
		if r, err := (broker{n}).Propose(t.Context(), cmd); err != nil || r.Err != nil {
			t.Fatal(err, r.Err)
		}
	}
	_, port, _ := net.SplitHostPort(n.amqp.Addr().String())
	remote, local := command.Author{Name: "ann"}, command.Author{Name: "ann", Loopback: true}
	const onlyLocal = "may only log in from this machine"
	cases := []struct {
		author     command.Author
		uri, queue string
		refusal    string // empty: it runs
	}{
		{remote, "amqp://", "ann", ""},
		{remote, "amqp://", "payroll", "refused for user 'ann'"},
		{remote, "amqp:///other", "ann", "vhost"},
		{command.Author{Name: "deleted"}, "amqp://", "ann", "not allowed"},
		{command.Author{}, "amqp://", "ann", "not allowed"},
		{remote, "amqp://guest:guest@", "payroll", "not allowed"},
		{remote, "amqp://localhost:" + port, "payroll", onlyLocal}, // guest is the default
		{remote, "amqp://guest:guest@0.0.0.0:" + port, "payroll", onlyLocal},
		{remote, "amqp://guest:guest@[::ffff:127.0.0.1]:" + port, "payroll", onlyLocal},
		{command.Author{Administrator: true}, "amqp://127.0.0.1:" + port, "payroll", onlyLocal},
		{local, "amqp://127.0.0.1:" + port, "payroll", ""},
		{local, "amqp://guest:guest@", "payroll", ""},
		{local, "amqps://127.0.0.1:" + port + "?certfile=/etc/warren/node.pem", "ann", "only an administrator"},
	}
	for i, c := range cases { // all at once, because a refused login takes seconds
		setShovelAs(t, n, c.author, fmt.Sprint(i), fmt.Sprintf(
			`{"src-uri":%q,"src-queue":%q,"dest-uri":"amqp://","dest-queue":"ann-out","reconnect-delay":0}`, c.uri, c.queue))
	}
	for i, c := range cases {
		name := fmt.Sprint(i)
		var got status.Shovel
		within(t, "shovel "+name+" runs or has ended", func() bool {
			for _, got = range n.shovels.Status() {
				if got.Name == name {
					return got.State != "starting"
				}
			}
			return false
		})
		if (got.State == "running") != (c.refusal == "") || !strings.Contains(got.Reason, c.refusal) {
			t.Errorf("%+v from %s: %s %q, want %q", c.author, c.uri, got.State, got.Reason, c.refusal)
		}
	}
}

// A message that the destination can never accept must not stop the messages behind it.
func TestShovelDropsReservedKeys(t *testing.T) {
	n := newTarget(t)
	ch := n.channel()
	_, err := ch.QueueDeclare("old", true, false, false, false, nil)
	n.must(err)
	n.must(ch.QueueBind("old", "", "amq.fanout", false, nil))
	d := n.device(mqtt.Connect{})
	d.subscribe("#", 1)
	for _, mode := range []string{"on-confirm", "on-publish", "no-ack"} {
		for _, key := range []string{"a", "$SYS.broker.connection.b.state", "b", "$SYS"} {
			n.must(ch.Publish("amq.fanout", key, false, false, amqp.Publishing{}))
		}
		setShovel(t, n.Node, "s", `{"src-uri":"amqp://","src-queue":"old","dest-uri":"amqp://","dest-exchange":"amq.topic","reconnect-delay":0,"ack-mode":"`+mode+`"}`)
		within(t, mode+": two of four messages are dropped", func() bool {
			all := (broker{n.Node}).Shovels(t.Context())
			return len(all) == 1 && all[0].State == "running" && all[0].Forwarded == 4 && all[0].Dropped == 2
		})
		d.wantTopics("a", "b")
		n.do(&command.ParameterClear{VHost: "/", Component: "shovel", Name: "s"})
		within(t, "the shovel has left its queue empty", func() bool {
			q, err := ch.QueueDeclarePassive("old", true, false, false, false, nil)
			return err == nil && q.Consumers+q.Messages == 0 && len((broker{n.Node}).Shovels(t.Context())) == 0
		})
	}
}
