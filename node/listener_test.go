package node

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"warren/cluster"
	"warren/node/listen"
)

// A node that waits for others refuses AMQP clients, and its health check tells what it waits for.
func TestStartingNodeRefusesClients(t *testing.T) {
	n := startAlone(t)
	defer stop(t, n)
	if _, err := net.Dial("tcp", n.AMQPAddr()); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("a client of a starting node: %v", err)
	}
	// The first answers may precede the node's first search for others. They must be true, too.
	within(t, "the health check names --expect", func() bool {
		resp, err := http.Get("http://" + n.HTTPAddr() + "/health")
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		var health struct{ Reason string }
		err = json.NewDecoder(resp.Body).Decode(&health)
		if err != nil || resp.StatusCode != 503 || !strings.Contains(health.Reason, "a cluster") {
			t.Fatalf("health: %d %+v, %v", resp.StatusCode, health, err)
		}
		return strings.Contains(health.Reason, "--expect")
	})
}

// A node that could put nothing in the log for long refuses new clients until it can again.
func TestStalledNodeRefusesClients(t *testing.T) {
	n := start(t, testConfig(t.TempDir()))
	defer stop(t, n)
	conn, _ := dial(t, n)
	defer conn.Close()
	refused := func() bool {
		c, err := net.Dial("tcp", n.AMQPAddr())
		if err == nil {
			c.Close()
		}
		return errors.Is(err, syscall.ECONNREFUSED)
	}
	n.onStall(true)
	if err := n.updateListeners(); err != nil || refused() {
		t.Errorf("refused at once: %v", err)
	}
	n.mu.Lock()
	n.stalledSince = time.Now().Add(-stallPatience)
	n.mu.Unlock()
	within(t, "new clients are refused", refused)
	if conn.IsClosed() {
		t.Error("a connected client lost its connection")
	}
	n.onStall(false)
	within(t, "new clients are accepted", func() bool { return !refused() })
}

// Requests that come while the node opens its log get an answer.
func TestHTTPWhileOpening(t *testing.T) {
	n := newNode(testConfig(t.TempDir()).withDefaults(), "id", [16]byte{1})
	defer n.stop()
	s := http.Server{Handler: n.whenOpen(func() http.Handler { panic("the API was asked") })}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go func() { _ = s.Serve(l) }()
	defer func() { _ = s.Shutdown(context.Background()) }()
	for _, path := range []string{"/health", "/api/overview", "/metrics"} {
		resp, err := http.Get("http://" + l.Addr().String() + path)
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusServiceUnavailable {
			t.Errorf("%s: %s", path, resp.Status)
		}
	}
}

// Calls of other nodes that come while the node opens wait for its parts, and end with it.
func TestCallsWhileOpening(t *testing.T) {
	n := newNode(testConfig(t.TempDir()).withDefaults(), "id", [16]byte{1})
	n.stop()
	for method, handler := range n.handlers() {
		if _, err := handler(t.Context(), "other", []byte("{}")); !errors.Is(err, cluster.ErrClosed) {
			t.Errorf("%s: %v", method, err)
		}
	}
}

// TestPortTakenLater wants a node to do without a default MQTT port that another process has taken
// while the node did not accept clients.
func TestPortTakenLater(t *testing.T) {
	l, err := listen.New("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	other, err := net.Listen("tcp", l.Addr().String())
	if err != nil {
		t.Skip("the system keeps the port of a paused listener: ", err)
	}
	defer other.Close()
	n := &Node{log: slog.New(slog.DiscardHandler), pausable: []*listen.Listener{l}, serving: true}
	if err := n.updateListeners(); err == nil {
		t.Error("no error for a port that the node needs")
	}
	n.spare = n.pausable
	if err := n.updateListeners(); err != nil || len(n.pausable) != 0 {
		t.Errorf("%v, %d listeners", err, len(n.pausable))
	}
}
