package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	amqp "github.com/rabbitmq/amqp091-go"
)

// TestReload changes the settings file of a running node, which reloads it on SIGHUP or by
// warrenctl. Settings that can change take effect, others are named, and a file with an error
// changes nothing. Every line of the node's JSON log is JSON.
func TestReload(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "warren.conf")
	write := func(text string) {
		t.Helper()
		must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	write("log_format = json\n")
	c := startCluster(t, 1, "--config", file)
	n := c.node(0)
	settings := func() map[string]string {
		t.Helper()
		var all map[string]string
		must(t, n.Get("/api/config/effective", &all))
		return all
	}

	open(t, n) // stays, whatever the limit is
	write("log_format = text\nlog_level = debug\nconnection_max = 1\ndisk_free_limit = 100TB\nheartbeat = 7s\n")
	out := n.ctl(t, "reload", "-q")
	if want := "changed: heartbeat, connection_max, disk_free_limit, log_level"; !strings.Contains(out, "log_format") || !sameWords(out, want) {
		t.Errorf("warrenctl reload says:\n%s", out)
	}
	if _, err := amqp.Dial(n.URL); err == nil || !strings.Contains(err.Error(), "node connection limit (1) is reached") {
		t.Errorf("a connection above the new limit: %v", err)
	}
	eventually(t, "the alarm of the new limit", func() error {
		if out := n.ctl(t, "status"); !strings.Contains(out, "Free disk space alarm") {
			return fmt.Errorf("status: %s", out)
		}
		return nil
	})
	if s := settings(); s["connection_max"] != "1" || s["log_format"] != "json" {
		t.Errorf("in force: connection_max %q, log_format %q", s["connection_max"], s["log_format"])
	}

	write("log_level = loud\nconnection_max = 2\n")
	if out, err := n.tryCtl("reload"); err == nil || !strings.Contains(out, "warren.conf:1: log_level") {
		t.Errorf("a bad file: %v\n%s", err, out)
	}
	if s := settings(); s["connection_max"] != "1" {
		t.Errorf("after a bad file connection_max is %q", s["connection_max"])
	}

	write("log_format = json\n")
	must(t, n.Signal(syscall.SIGHUP))
	eventually(t, "settings after SIGHUP", func() error {
		if s := settings(); s["connection_max"] != "0" || s["disk_free_limit"] != "50MB" {
			return fmt.Errorf("connection_max %q, disk_free_limit %q", s["connection_max"], s["disk_free_limit"])
		}
		return nil
	})
	conn, err := amqp.Dial(n.URL)
	must(t, err)
	if conn.Config.Heartbeat.Seconds() == 7 {
		t.Error("a new connection has the heartbeat of the file before")
	}
	_ = conn.Close()
	eventually(t, "the alarm is cleared", func() error {
		if out := n.ctl(t, "status"); strings.Contains(out, "Free disk space alarm") {
			return fmt.Errorf("status: %s", out)
		}
		return nil
	})

	n.stop(t)
	text, err := os.ReadFile(n.Log)
	must(t, err)
	levels := map[string]int{}
	for line := range strings.Lines(string(text)) {
		var entry struct{ Time, Level, Msg string }
		if err := json.Unmarshal([]byte(line), &entry); err != nil || entry.Time == "" || entry.Msg == "" {
			t.Fatalf("a line of the log is no JSON of a log (%v): %s", err, line)
		}
		levels[entry.Level]++
	}
	if levels["DEBUG"] == 0 || levels["INFO"] == 0 || levels["ERROR"] == 0 {
		t.Errorf("lines by level: %v", levels)
	}
}

// sameWords says whether text contains all words of want.
func sameWords(text, want string) bool {
	for word := range strings.FieldsSeq(strings.ReplaceAll(want, ",", "")) {
		if !strings.Contains(text, word) {
			return false
		}
	}
	return true
}

// TestLoadDefinitions starts a node with a file of definitions. It has an administrator, so the
// cluster gets no default user. Its queue gets the default type of the node's settings.
func TestLoadDefinitions(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "definitions.json")
	definitions := `{"users":[{"name":"guest","password":"guest","tags":"administrator"}],
		"permissions":[{"user":"guest","vhost":"/","configure":".*","write":".*","read":".*"}],
		"vhosts":[{"name":"/"}],"queues":[{"name":"loaded","vhost":"/","durable":true,"auto_delete":false,"arguments":{}}]}`
	must(t, os.WriteFile(file, []byte(definitions), 0o600))
	n := startCluster(t, 1, "--load-definitions", file, "--default-user", "spare", "--default-queue-type", "quorum").node(0)
	var users, queues []struct{ Name, Type string }
	must(t, errors.Join(n.Get("/api/users", &users), n.Get("/api/queues", &queues)))
	if len(users) != 1 || users[0].Name != "guest" {
		t.Errorf("users: %v", users)
	}
	if len(queues) != 1 || queues[0].Name != "loaded" || queues[0].Type != "quorum" {
		t.Errorf("queues: %v", queues)
	}
}

// TestSetLogLevel changes the log level of one running node, and of all.
func TestSetLogLevel(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	n := startCluster(t, 1).node(0)
	n.ctl(t, "set_log_level", "debug")
	if n.Count("log level set") != 1 {
		t.Error("the change is not logged")
	}
	n.ctl(t, "set_log_level", "error", "--all-nodes")
	before := n.Count("level=INFO")
	n.ctl(t, "set_log_level", "error", n.Name) // tells of it at info
	if after := n.Count("level=INFO"); after != before {
		t.Errorf("%d lines of level info were logged after it was set to error", after-before)
	}
	out, err := n.tryCtl("set_log_level", "loud")
	if err == nil || !strings.Contains(out, "level must be debug, info, warning or error") {
		t.Errorf("%v %s", err, out)
	}
}
