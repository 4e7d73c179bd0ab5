package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/fsm"
	"warren/fsm/command"
	"warren/node/defaults"
)

func teamDefaults() defaults.Set {
	teams := regexp.MustCompile("^team|^/$")
	return defaults.Set{
		Users:    []defaults.User{{VHosts: teams, Name: "svc", Password: "in-the-clear", Tags: []string{administrator}, Configure: "^c", Write: ".*", Read: ".*"}},
		Policies: []defaults.Policy{{VHosts: teams, Name: "cap", Pattern: ".*", ApplyTo: "all", Definition: map[string]int64{"max-length": 5}}},
		Limits:   []defaults.Limits{{VHosts: teams, Values: map[string]int64{command.MaxQueues: 9}}},
	}
}

// defaultsIn reports which of teamDefaults a vhost has.
func defaultsIn(n *Node, vhost string) (has [3]bool) {
	n.replica.View(func(m *fsm.Machine) {
		p, _ := m.Access().Permission("svc", vhost)
		v, _ := m.VHost(vhost)
		has = [3]bool{p.Configure == "^c", m.Policy(vhost, "cap", true) != nil, len(v.Limits) == 1}
	})
	return has
}

func mustPropose(t *testing.T, n *Node, cmd command.Command) {
	t.Helper()
	if res, err := (broker{n}).Propose(t.Context(), cmd); err != nil || res.Err != nil {
		t.Fatal(err, res.Err)
	}
}

func withDefinitions(t *testing.T, cfg *Config, text string) {
	t.Helper()
	cfg.Definitions = filepath.Join(t.TempDir(), "definitions.json")
	if err := os.WriteFile(cfg.Definitions, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestVHostDefaults(t *testing.T) {
	all := [3]bool{true, true, true}
	cfg := testConfig(t.TempDir())
	cfg.VHostDefaults = teamDefaults()
	withDefinitions(t, &cfg, `{"vhosts": [{"name": "team-imported"}, {"name": "other"}]}`)
	n := start(t, cfg)
	defer func() { stop(t, n) }()
	mustPropose(t, n, &command.VHostPut{Name: "team-put"})
	for vhost, want := range map[string][3]bool{"/": all, "team-imported": all, "team-put": all, "other": {}} {
		if got := defaultsIn(n, vhost); got != want {
			t.Errorf("%s has %v, want %v", vhost, got, want)
		}
	}
	for user, password := range map[string]string{"svc": "in-the-clear", "guest": "guest"} {
		if err := n.guard.Authenticate(t.Context(), user, password); err != nil {
			t.Errorf("%s: %v", user, err)
		}
	}
	if u, _ := n.guard.User("svc"); strings.Contains(u.Hash, "in-the-clear") {
		t.Error("the password is stored")
	}

	// Neither a repeated PUT nor a restart restores what an operator has changed.
	mustPropose(t, n, &command.UserPut{Name: "svc", SetTags: true})
	for _, vhost := range []string{"/", "team-imported"} {
		mustPropose(t, n, &command.PolicyClear{VHost: vhost, Name: "cap", Operator: true})
		mustPropose(t, n, &command.VHostPut{Name: vhost})
	}
	stop(t, n)
	n = start(t, cfg)
	if defaultsIn(n, "/")[1] || defaultsIn(n, "team-imported")[1] {
		t.Error("a deleted policy is back")
	}

	gone, cancel := context.WithCancel(t.Context())
	cancel()
	_, _ = broker{n}.Propose(gone, &command.VHostPut{Name: "team-late"})
	for deadline := time.Now().Add(time.Minute); defaultsIn(n, "team-late") != all; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("a vhost whose request was cancelled lacks defaults")
		}
	}
	if u, _ := n.guard.User("svc"); len(u.Tags) > 0 {
		t.Error("a new vhost changed the existing user")
	}
}

func TestBadVHostDefaults(t *testing.T) {
	for want, spoil := range map[string]func(*defaults.Set){
		"also default_user":             func(s *defaults.Set) { s.Users[0].Name = "guest" },
		"default_users.svc":             func(s *defaults.Set) { s.Users[0].Read = "(" },
		"default_policies.operator.cap": func(s *defaults.Set) { s.Policies[0].ApplyTo = "topics" },
	} {
		cfg := testConfig(t.TempDir())
		cfg.VHostDefaults = teamDefaults()
		spoil(&cfg.VHostDefaults)
		if _, err := Open(cfg); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("error %v, want %q", err, want)
		}
	}
}

func TestDefinitionsIfChanged(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.DefinitionsIfChanged = true
	for i, want := range []bool{true, false, true} {
		withDefinitions(t, &cfg, `{"vhosts": [{"name": "v"}]}`+strings.Repeat("\n", i/2))
		n := start(t, cfg)
		if got := n.hasVHost(t.Context(), "v"); got != want {
			t.Errorf("start %d: imported %v, want %v", i, got, want)
		} else if got {
			mustPropose(t, n, &command.VHostDelete{Name: "v"})
		}
		stop(t, n)
	}
}

func TestSettingsThatClientsSee(t *testing.T) {
	cfg := testConfig(t.TempDir())
	cfg.AuthMechanisms, cfg.DefaultPrefetch, cfg.Heartbeat, cfg.DefaultUserTags = []string{"PLAIN"}, 1, -1, []string{"monitoring"}
	cfg.MetricsAddr, cfg.MetricsPerObject = "127.0.0.1:0", true
	cfg.MQTTAddr, cfg.NoAnonymousMQTT, cfg.AnonymousUser, cfg.AnonymousPass = "127.0.0.1:0", true, "guest", "guest"
	n := start(t, cfg)
	defer stop(t, n)
	if tags := n.guard.Tags("guest"); fmt.Sprint(tags) != "[monitoring]" {
		t.Errorf("the first user has the tags %v", tags)
	}
	if _, err := amqp.DialConfig("amqp://"+n.AMQPAddr(), amqp.Config{SASL: []amqp.Authentication{&amqp.AMQPlainAuth{Username: "guest", Password: "guest"}}}); !errors.Is(err, amqp.ErrSASL) {
		t.Errorf("a mechanism that is not listed: %v", err)
	}
	conn, err := amqp.Dial("amqp://guest:guest@" + n.AMQPAddr() + "?heartbeat=0")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if conn.Config.Heartbeat != 0 {
		t.Errorf("heartbeat %v", conn.Config.Heartbeat)
	}
	ch, err := conn.Channel()
	if err != nil {
		t.Fatal(err)
	}
	_, err = ch.QueueDeclare("jobs", true, false, false, false, nil)
	err = errors.Join(err, ch.Publish("", "jobs", false, false, amqp.Publishing{}), ch.Publish("", "jobs", false, false, amqp.Publishing{}))
	deliveries, consumeErr := ch.Consume("jobs", "", false, false, false, false, nil)
	if err := errors.Join(err, consumeErr); err != nil {
		t.Fatal(err)
	}
	<-deliveries
	if q, err := ch.QueueDeclarePassive("jobs", true, false, false, false, nil); err != nil || q.Messages != 1 {
		t.Errorf("%d messages wait behind a prefetch of 1: %v", q.Messages, err)
	}

	res, err := http.Get("http://" + n.scrape.Addr().String() + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	if text, _ := io.ReadAll(res.Body); !strings.Contains(string(text), `queue="jobs"`) {
		t.Error("/metrics has no series of the queue")
	}

	port := n.clientPorts[slices.IndexFunc(n.clientPorts, func(p clientPort) bool { return p.name == "mqtt" })]
	device, err := net.Dial("tcp", port.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer device.Close()
	_, err = device.Write([]byte("\x10\x0d\x00\x04MQTT\x04\x02\x00\x00\x00\x01a")) // CONNECT without a user name
	var connack [4]byte
	if _, readErr := io.ReadFull(device, connack[:]); err != nil || readErr != nil || connack[3] == 0 {
		t.Errorf("anonymous MQTT client: CONNACK %x, %v, %v", connack, err, readErr)
	}
}
