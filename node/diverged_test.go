package node

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
	"go.uber.org/goleak"

	"warren/cluster"
)

// TestDivergedByRaftCheck fails the leader as the safety checks of package cluster do, with equal
// hashes on all nodes.
func TestDivergedByRaftCheck(t *testing.T) {
	const reason = "two leaders in term 7"
	before := goleak.IgnoreCurrent()
	t.Cleanup(func() { wantNoLeaks(t, before) })
	nodes := openAll(t, func(int, *Config) {})
	at := leaderOf(t, nodes)
	n, other := nodes[at], nodes[(at+1)%3]
	conn, _ := dial(t, n)
	closed := conn.NotifyClose(make(chan *amqp.Error, 1))

	n.cluster.Fail(fmt.Errorf("%w: %s", cluster.ErrDiverged, reason))
	if err := <-closed; err == nil || err.Code != amqp.ConnectionForced || !strings.Contains(err.Reason, "diverged") {
		t.Errorf("the client was closed with %v", err)
	}
	within(t, "the others serve, and warn", func() bool {
		code, body := httpGet(t, other, "/health")
		return code == http.StatusOK && !strings.Contains(body, `"leader":"`+n.cfg.NodeName) &&
			strings.Contains(body, n.cfg.NodeName+" has diverged and stopped serving")
	})
	if _, body := httpGet(t, other, "/metrics"); !strings.Contains(body, "\nwarren_diverged 0\n") || !strings.Contains(body, "\nwarren_diverged_peers 1\n") {
		t.Error("the metrics of another node do not count the diverged one")
	}
	wantDiverged(t, n, reason)

	stop(t, n)
	n, err := Open(n.cfg)
	if err != nil {
		t.Fatal(err)
	}
	wantDiverged(t, n, reason)
	stop(t, n)
}

// wantDiverged checks that a node refuses clients, and tells operators why.
func wantDiverged(t *testing.T, n *Node, reason string) {
	t.Helper()
	for _, want := range []struct {
		path string
		code int
		text string
	}{
		{"/health", http.StatusServiceUnavailable, reason + "; stop the node and run 'warren reset'"},
		{"/api/queues", http.StatusServiceUnavailable, reason},
		{webMQTTPaths[0], http.StatusServiceUnavailable, reason},
		{"/metrics", http.StatusOK, "\nwarren_diverged 1\n"},
		{"/", http.StatusOK, "<title>Warren"},
	} {
		if code, body := httpGet(t, n, want.path); code != want.code || !strings.Contains(body, want.text) {
			t.Errorf("%s: %d %.300s", want.path, code, body)
		}
	}
	if conn, err := net.Dial("tcp", n.AMQPAddr()); err == nil {
		conn.Close()
		t.Error("the AMQP port is open")
	}
	if _, err := n.Reload(); err == nil {
		t.Error("reloaded")
	}
	n.Alive()
	if err := n.failed(); err != nil {
		t.Errorf("the node has ended: %v", err)
	}
}

func httpGet(t *testing.T, n *Node, path string) (code int, body string) {
	t.Helper()
	client := http.Client{Transport: &http.Transport{DisableKeepAlives: true}}
	resp, err := client.Get("http://" + n.HTTPAddr() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}
