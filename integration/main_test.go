package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"warren/integration/harness"
)

// TestMain runs the tests, then stops the clusters that they shared.
func TestMain(m *testing.M) {
	code := m.Run()
	stopShared(code != 0)
	removeGoImage()
	for _, dir := range []string{programs.dir, chaosBuild.dir, tutorialGo.dir, release.dir} {
		if err := os.RemoveAll(dir); err != nil {
			fmt.Fprintln(os.Stderr, "remove built programs:", err)
		}
	}
	os.Exit(code)
}

// programs are the binaries under test. They are built when a test first needs them.
var programs struct {
	once sync.Once
	dir  string // ours to remove; empty with WARREN_BIN
	bin  string
	err  error
}

// executable returns the path of one of our own programs: warren, warrenctl or warrenperf.
func executable(t testing.TB, name string) string {
	t.Helper()
	programs.once.Do(buildPrograms)
	if programs.err != nil {
		t.Fatalf("build the server: %v", programs.err)
	}
	return filepath.Join(programs.bin, name)
}

func buildPrograms() {
	if programs.bin = os.Getenv("WARREN_BIN"); programs.bin != "" {
		return
	}
	programs.dir, programs.err = os.MkdirTemp("", "warren-bin-")
	programs.bin = programs.dir
	if programs.err == nil {
		programs.err = harness.Build(programs.bin, "./cmd/warren", "./cmd/warrenctl", "./cmd/warrenperf")
	}
}

// chaosBuild is the server with the build tag chaos. It is built when a test first needs it.
var chaosBuild struct {
	once sync.Once
	dir  string
	err  error
}

// chaosServer returns the path of a server that has faults built in for tests.
func chaosServer(t testing.TB) string {
	t.Helper()
	b := &chaosBuild
	b.once.Do(func() {
		if b.dir, b.err = os.MkdirTemp("", "warren-chaos-bin-"); b.err == nil {
			b.err = harness.Build(b.dir, "-tags", "chaos", "./cmd/warren")
		}
	})
	must(t, b.err)
	return filepath.Join(b.dir, "warren")
}

// Short names for what many tests call.
var needProgram, missing = harness.NeedProgram, harness.Missing

// peerURLs returns the URLs of the brokers to test instead of Warren, if any.
func peerURLs() []string {
	list := os.Getenv("WARREN_TEST_PEER")
	if list == "" {
		return nil
	}
	return strings.Split(list, ",")
}

// skipWithPeer skips a test that needs to start and stop nodes.
func skipWithPeer(t testing.TB) {
	t.Helper()
	if peerURLs() != nil {
		t.Skip("this test needs Warren's own processes, not a peer's")
	}
}
