package integration

import (
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"warren/integration/harness"
)

// TestSystemd reads what a node tells systemd, and checks the unit that is shipped.
func TestSystemd(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	socket := filepath.Join(c.dir, "notify")
	l, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: socket, Net: "unixgram"})
	must(t, err)
	defer func() { _ = l.Close() }()
	n := c.node(0)
	n.Env = []string{"NOTIFY_SOCKET=" + socket, "WATCHDOG_USEC=100000"}
	n.start(t)
	await := func(want string) {
		t.Helper()
		buf := make([]byte, 4096)
		eventually(t, "systemd hears "+want, func() error {
			if err := l.SetReadDeadline(time.Now().Add(time.Second)); err != nil {
				return err
			}
			size, err := l.Read(buf)
			if err == nil && !strings.Contains(string(buf[:size]), want) {
				err = errors.New("it heard " + string(buf[:size]))
			}
			return err
		})
	}
	await("READY=1")
	await("STATUS=serves clients")
	for range 3 {
		await("WATCHDOG=1")
	}
	n.stop(t)
	await("STOPPING=1")

	analyze := needProgram(t, "systemd-analyze")
	unit, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), "deploy", "warren.service"))
	must(t, err)
	path := filepath.Join(c.dir, "warren.service")
	text := strings.ReplaceAll(string(unit), "/usr/bin/warren", executable(t, "warren"))
	must(t, os.WriteFile(path, []byte(text), 0o600))
	out, err := exec.Command(analyze, "verify", "--man=no", path).CombinedOutput()
	if err != nil || strings.Contains(string(out), "warren.service:") {
		t.Errorf("systemd-analyze verify: %v\n%s", err, out)
	}
}
