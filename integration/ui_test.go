package integration

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"

	"warren/integration/harness"
	"warren/integration/mqtt"
)

// TestUI opens the pages of the nodes in a real browser, as integration/ui/walk.mjs says. With
// WARREN_UI_SHOTS=DIR it saves pictures of all pages there.
func TestUI(t *testing.T) {
	skipWithPeer(t)
	npm, program, chromium := needProgram(t, "npm"), needProgram(t, "node"), needProgram(t, "chromium")
	dir := installWalk(t, npm)
	settings := filepath.Join(t.TempDir(), "warren.conf")
	must(t, os.WriteFile(settings, nil, 0o600))
	c := startCluster(t, 3, "--config", settings)
	closed := uiFixtures(t, c)

	type served struct {
		Name string `json:"name"`
		HTTP string `json:"http"`
	}
	var all []served
	for _, n := range c.nodes {
		all = append(all, served{n.Name, n.HTTP})
	}
	text, err := json.Marshal(all)
	must(t, err)
	control := httptest.NewServer(processControl(c, settings))
	defer control.Close()
	cmd := exec.Command(program, "walk.mjs")
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "WARREN_NODES="+string(text), "WARREN_CONTROL="+control.URL, "CHROMIUM="+chromium)
	if failed := os.Getenv("WARREN_UI_SHOTS"); failed != "" {
		cmd.Env = append(cmd.Env, "WARREN_UI_FAILED="+filepath.Join(failed, "failed.png"))
	}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("the walk ended: %v\n%s", err, out)
	}
	t.Logf("%s", out)
	if err := <-closed; err == nil || err.Code != amqp.ConnectionForced || !strings.Contains(err.Reason, "maintenance at noon") {
		t.Errorf("the client was closed with %v", err)
	}
}

// uiFixtures prepares what the walk needs: more queues than a page shows, a user with few
// permissions, and a client. The channel reports the end of that client's connection.
func uiFixtures(t *testing.T, c *cluster) <-chan *amqp.Error {
	t.Helper()
	var queues []fields
	for i := range 120 {
		queues = append(queues, fields{"name": fmt.Sprintf("many-%03d", i), "vhost": "/", "durable": true, "arguments": fields{}})
	}
	n := c.node(0)
	n.operate(t, "POST", "/api/definitions", fields{"queues": queues})
	n.addUser(t, "watcher", "watcher", "management")
	n.permit(t, "watcher", "", "", "^many")
	n.operate(t, "PUT", "/api/policies/%2F/short", fields{"pattern": "^many-00", "definition": fields{"max-length": 1000}, "apply-to": "queues"})
	n.operate(t, "PUT", "/api/operator-policies/%2F/most", fields{"pattern": ".*", "definition": fields{"max-length": 100000}, "apply-to": "queues"})
	n.operate(t, "PUT", "/api/vhost-limits/%2F/max-queues", fields{"value": 5000})
	ch := named(t, c.node(1), "publishes")
	must(t, ch.Publish("", "many-002", false, false, amqp.Publishing{Body: []byte("x")}))
	_, err := ch.QueueDeclare("log", true, false, false, false, amqp.Table{"x-queue-type": "stream", "x-max-age": "7D"})
	must(t, err)
	for i := range 60 {
		must(t, ch.Publish("", "log", false, false, amqp.Publishing{Body: fmt.Append(nil, "event ", i)}))
	}
	must(t, ch.Qos(7, 0, false))
	_, err = ch.Consume("log", "projector", false, false, false, false, amqp.Table{"x-stream-offset": "first"})
	must(t, err)
	sensor := mqtt.NewPatient(t, "sensor", c.node(2).MQTT)
	must(t, sensor.Subscribe("orders/+"))
	must(t, sensor.Retain("rooms/1/hall", "warm"))
	must(t, sensor.Retain("rooms/1/cellar", "cold"))
	ch = named(t, c.node(1), "consumes") // its connection is closed on a page
	closed := ch.NotifyClose(make(chan *amqp.Error, 1))
	if _, err := ch.Consume("many-001", "watched", false, false, false, false, nil); err != nil {
		t.Fatal(err)
	}
	return closed
}

// named opens a channel on a connection with a name, which the pages show.
func named(t *testing.T, n *node, does string) *amqp.Channel {
	t.Helper()
	conn, err := amqp.DialConfig(n.URL, amqp.Config{Properties: amqp.Table{"connection_name": does, "capabilities": amqp.Table{"connection.blocked": true}}})
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	ch, err := conn.Channel()
	must(t, err)
	return ch
}

// installWalk copies integration/ui into a new directory, and installs its packages there.
func installWalk(t *testing.T, npm string) string {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, os.DirFS(filepath.Join(harness.ModuleRoot(), "integration", "ui"))))
	cmd := exec.Command(npm, "ci", "--no-audit", "--no-fund", "--ignore-scripts", "--prefer-offline")
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		missing(t, "npm ci: %v\n%s", err, out)
	}
	return dir
}

// processControl serves POST /kill/NODE, and the same with start, pause and resume. POST
// /settings/NODE reloads a node with the settings in the body.
func processControl(c *cluster, settings string) http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("POST /{what}/{node}", func(w http.ResponseWriter, r *http.Request) {
		n := c.byName(r.PathValue("node"))
		var err error
		switch {
		case n == nil:
			err = fmt.Errorf("no node %s", r.PathValue("node"))
		case r.PathValue("what") == "kill":
			err = n.Kill()
		case r.PathValue("what") == "start":
			err = n.Start()
		case r.PathValue("what") == "pause":
			err = n.Pause()
		case r.PathValue("what") == "resume":
			err = n.Resume()
		case r.PathValue("what") == "settings":
			err = reloadWith(n, settings, r.Body)
		default:
			err = fmt.Errorf("no such order: %s", r.PathValue("what"))
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	return mux
}

// reloadWith replaces the settings file of a node and reloads it.
func reloadWith(n *node, file string, text io.Reader) error {
	all, err := io.ReadAll(text)
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, all, 0o600); err != nil {
		return err
	}
	out, err := n.tryCtl("reload")
	if err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}
