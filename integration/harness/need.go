package harness

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// MustBeExtended fails a test that integration/extended.txt does not list. Call it where a test
// needs more than Go. It also fails on a machine that has everything, so the author sees the mistake.
func MustBeExtended(t testing.TB, need string) {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(ModuleRoot(), "integration", "extended.txt"))
	if err != nil {
		t.Fatal(err)
	}
	name, _, _ := strings.Cut(t.Name(), "/")
	if !slices.Contains(strings.Fields(string(list)), name) {
		t.Fatalf(`%s needs %s, but "make test" needs only Go: add the test to integration/extended.txt`, name, need)
	}
}

// Missing ends a test because the machine lacks something: with a failure in CI, with a skip
// elsewhere.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	MustBeExtended(t, "something that this machine lacks")
	if os.Getenv("CI") == "true" {
		t.Fatalf(format, args...)
	}
	t.Skipf(format, args...)
}

// NeedProgram returns the path of an installed program. Without the program, it calls Missing.
func NeedProgram(t testing.TB, name string) string {
	t.Helper()
	MustBeExtended(t, name)
	path, err := exec.LookPath(name)
	if err != nil {
		Missing(t, "%s is not installed (deploy/setup.sh installs it): %v", name, err)
	}
	return path
}

// NeedRoot calls Missing unless the test runs as root and all programs are installed.
func NeedRoot(t testing.TB, programs ...string) {
	t.Helper()
	MustBeExtended(t, "root")
	if os.Getuid() != 0 {
		Missing(t, "this test needs root")
	}
	for _, name := range programs {
		NeedProgram(t, name)
	}
}
