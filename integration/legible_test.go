package integration

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"warren/integration/harness"
)

// TestFailoverIsLegible kills the leader, then a second node, and starts both again. The log, the
// metric and the history must tell that by name, and the history also on the node that was dead.
func TestFailoverIsLegible(t *testing.T) {
	skipWithPeer(t)
	t.Parallel()
	c := startCluster(t, 3)
	old := c.leader(t)
	second, last := c.others(old)[0], c.others(old)[1]
	logged := func(n *node, pattern string) {
		t.Helper()
		eventually(t, "a line in the log of "+n.Name, func() error {
			if !regexp.MustCompile(pattern).MatchString(strings.Join(n.Lines(), "\n")) {
				return fmt.Errorf("no %s in\n%s", pattern, n.LogTail())
			}
			return nil
		})
	}
	history := func(n *node, texts ...string) {
		t.Helper()
		eventually(t, "the history on "+n.Name, func() error {
			out, err := n.tryCtl("list_cluster_events")
			if !regexp.MustCompile("(?s)" + strings.Join(texts, ".*")).MatchString(out) {
				return fmt.Errorf("no %q in this order: %v\n%s", texts, err, out)
			}
			return nil
		})
	}
	hasLeader := func(want string) {
		t.Helper()
		eventually(t, "the metric", func() error {
			if got := last.metrics(t, "/metrics")["warren_cluster_has_leader"]; !slices.Equal(got, []string{"warren_cluster_has_leader " + want}) {
				return fmt.Errorf("%v, want %s", got, want)
			}
			return nil
		})
	}
	for _, protocol := range []string{"amqp", "mqtt", "http", "clustering"} {
		logged(last, `msg=listener .*protocol=`+protocol+` addr=\S+:\d+`)
	}
	logged(last, `msg=leader .*leader=`+old.Name)
	hasLeader("1")

	old.kill(t)
	logged(last, `msg="node lost" .*peer=`+old.Name)
	logged(last, `msg=leader .*leader=n\d term=\d+ previous=`+old.Name)

	second.kill(t)
	hasLeader("0")
	logged(last, `msg="no leader.*1 of 3 voters.*missing: .*`+second.Name)
	history(last, old.Name+" is lost", last.Name+" has no leader")

	old.start(t)
	second.start(t)
	c.waitReady(t)
	hasLeader("1")
	logged(last, `msg="node returned" .*peer=`+old.Name)
	logged(last, `msg="node returned" .*peer=`+second.Name)
	history(old, old.Name+" started", old.Name+" is lost", last.Name+" has no leader", old.Name+" returned")

	// The other nodes remember what only the stopped node knew.
	second.ctl(t, "drain", "--force")
	history(last, second.Name+" is drained")
	logged(last, second.Name+" is drained")
	second.stop(t)
	history(last, second.Name+" is drained", second.Name+" is stopping", second.Name+" stopped")

	// An orderly stop is no warning, but a crash of the next process is.
	afterStop := `INFO msg="node stopped on request" .*peer=` + second.Name + `(?s:.*)`
	second.start(t)
	logged(last, afterStop+`msg="node returned" .*peer=`+second.Name)
	second.kill(t)
	logged(last, afterStop+`WARN msg="node lost" .*peer=`+second.Name)
}

// TestAlertRules runs the unit tests of the alerts.
func TestAlertRules(t *testing.T) {
	cmd := exec.Command(needProgram(t, "promtool"), "test", "rules", filepath.Join(harness.ModuleRoot(), "deploy", "prometheus", "alerts_test.yml"))
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
