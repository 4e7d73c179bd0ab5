package integration

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"warren/integration/harness"
)

// TestRelaxTimers expects a timer slack of 2 ms on every thread of a node, even if it started
// before main. Only root may read the slack of another process.
func TestRelaxTimers(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	n := startCluster(t, 1).node(0)
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", n.PID()))
	if err != nil || len(threads) < 2 {
		t.Fatal(threads, err)
	}
	for _, thread := range threads {
		slack, err := os.ReadFile("/proc/" + filepath.Base(thread) + "/timerslack_ns")
		if os.IsNotExist(err) || errors.Is(err, syscall.ESRCH) {
			continue // it has ended
		}
		if got := strings.TrimSpace(string(slack)); err != nil || got != "2000000" {
			t.Errorf("thread %s: %q, %v", thread, got, err)
		}
	}
}
