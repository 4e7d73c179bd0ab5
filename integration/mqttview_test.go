package integration

import (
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
