package integration

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"warren/integration/mqtt"
)

// TestMQTTOperator looks at a client from another node than its own, and ends its session.
func TestMQTTOperator(t *testing.T) {
	skipWithPeer(t)
	c, id := sharedCluster(t, 3), unique(t)
	client := mqtt.NewPatient(t, id, c.node(0).MQTT)
	must(t, client.Subscribe("a/+/"+id))
	must(t, client.Retain("r/"+id, "kept"))
	prints := func(want string, args ...string) {
		t.Helper()
		if out := c.node(1).ctl(t, args...); !strings.Contains(out, want) {
			t.Errorf("%v prints no %q:\n%s", args, want, out)
		}
	}
	prints(id+"\tconnected\t1", "list_mqtt_sessions")
	prints("clean_start\tfalse", "show_mqtt_session", id)
	prints("a/+/"+id+"\t2", "list_mqtt_subscriptions", id)
	prints("r/"+id+"\t1\t4\tkept", "list_retained", "--filter", "+/"+id)
	prints("1\t4", "count_retained", "--filter", "+/"+id)
	prints("Deleted 1 ", "delete_retained", "+/"+id)
	prints("0\t0", "count_retained", "--filter", "+/"+id)
	c.node(2).ctl(t, "end_mqtt_session", id)
	if out, err := c.node(1).tryCtl("show_mqtt_session", id); err == nil {
		t.Errorf("the session has not ended:\n%s", out)
	}
}

// TestMQTTOperatorInAlarm frees room while both alarms and a full vhost block all publishers.
func TestMQTTOperatorInAlarm(t *testing.T) {
	skipWithPeer(t)
	settings := filepath.Join(t.TempDir(), "warren.conf")
	must(t, os.WriteFile(settings, nil, 0o600))
	n := startCluster(t, 1, "--config", settings).node(0)
	must(t, mqtt.NewPatient(t, "sensor", n.MQTT).Retain("a", "kept"))
	n.operate(t, "PUT", "/api/vhost-limits/%2F/max-message-bytes", fields{"value": 1})
	must(t, reloadWith(n, settings, strings.NewReader("memory_high_watermark = 1MiB\ndisk_free_limit = 100TB\n")))
	eventually(t, "an alarm", func() error {
		if _, err := n.tryCtl("check_local_alarms"); err == nil {
			return errors.New("there is none")
		}
		return nil
	})
	var metrics []byte
	d := &described{t: t, node: n}
	for _, path := range []string{"/metrics", "/metrics/per-object"} {
		metrics = append(metrics, d.send("GET", path, nil, 200)...)
	}
	for _, want := range []string{`warren_mqtt_sessions{state="connected"} 1`, "warren_mqtt_retained_bytes 4", `warren_vhost_mqtt_retained_messages{vhost="/"} 1`} {
		if !strings.Contains(string(metrics), want) {
			t.Errorf("the metrics lack %s", want)
		}
	}
	if out := n.ctl(t, "list_retained") + n.ctl(t, "delete_retained", "#"); !strings.Contains(out, "kept") || !strings.Contains(out, "Deleted 1 ") {
		t.Errorf("list_retained and delete_retained print:\n%s", out)
	}
	n.ctl(t, "end_mqtt_session", "sensor")
}

// TestMQTTOperatorFailover checks that what an operator has removed stays removed.
func TestMQTTOperatorFailover(t *testing.T) {
	skipWithPeer(t)
	c := startCluster(t, 3)
	leader := c.leader(t)
	home, last := c.others(leader)[0], c.others(leader)[1]
	for _, id := range []string{"before", "after", "kept"} {
		must(t, mqtt.NewPatient(t, id, home.MQTT).Retain(id, "m"))
	}
	remove := func(n *node, id string) {
		n.ctl(t, "delete_retained", id)
		n.ctl(t, "end_mqtt_session", id)
	}
	remove(leader, "before")
	leader.kill(t)
	c.leader(t)
	remove(last, "after")
	home.kill(t)
	last.kill(t)
	all := []*node{leader, home, last}
	for _, n := range all {
		n.start(t)
	}
	for _, n := range all {
		n.waitReady(t)
		out := n.ctl(t, "list_retained") + n.ctl(t, "list_mqtt_sessions")
		if strings.Count(out, "kept") != 2 || strings.Contains(out, "before") || strings.Contains(out, "after") {
			t.Errorf("want only the message and the session of \"kept\":\n%s", out)
		}
	}
}
