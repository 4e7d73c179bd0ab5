package integration

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"warren/integration/harness"
)

// TestMQTTLoad runs the MQTT load of warrenperf on three nodes.
func TestMQTTLoad(t *testing.T) {
	skipWithPeer(t)
	addrs := mqttAddrs(sharedCluster(t, 3).nodes...)
	perf := executable(t, "warrenperf")
	type report struct {
		Counts      struct{ Confirmed, Received int }
		Connections int
	}
	// With a window of 2, more than 2 confirms show that identifiers are reused.
	for args, done := range map[string]func(report) bool{
		"--qos 0 --rate 500":                         func(r report) bool { return r.Counts.Confirmed == 0 && r.Counts.Received > 2 },
		"--qos 1 --confirm 2 --shared --consumers 2": func(r report) bool { return r.Counts.Confirmed > 2 && r.Counts.Received > 2 },
		"--qos 2 --confirm 2":                        func(r report) bool { return r.Counts.Confirmed > 2 && r.Counts.Received > 2 },
		"connect --connections 2":                    func(r report) bool { return r.Connections > 2 },
	} {
		seconds := 0.1
		must(t, harness.WaitFor(harness.Patience, func() error {
			seconds *= 2 // until it is long enough for this machine
			line := fmt.Sprintf("mqtt %s --time %g --json --quiet --uris %s", args, seconds, strings.Join(addrs, ","))
			out := strings.Join(harness.RunProgram(t, "", nil, perf, strings.Fields(line)...), "\n")
			var r report
			if must(t, json.Unmarshal([]byte(out), &r)); !done(r) {
				return errors.New(line + ": " + out)
			}
			return nil
		}))
	}
	refused := harness.StartProgram(t, "", nil, perf, "mqtt", "connect", "--time", "600", "--uri", "mqtt://stranger:wrong@"+addrs[0])
	if refused.AwaitLine(t, "refused the connection", 1); refused.Wait(t) == nil {
		t.Error("a refused login does not fail the run")
	}
}
