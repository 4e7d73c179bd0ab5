package integration

import (
	"crypto/sha256"
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"testing"

	"warren/integration/harness"
)

const (
	releaseVersion = "1.2.3-rc.1"
	releaseImage   = "registry.example.com/warren"
)

var release struct {
	once sync.Once
	dir  string
	err  error
}

// released returns a directory with the files of a release for this platform.
func released(t *testing.T) string {
	t.Helper()
	needProgram(t, "goreleaser")
	release.once.Do(func() {
		if release.dir, release.err = releaseDir(); release.err == nil {
			release.err = makeRelease(release.dir, "v"+releaseVersion)
		}
	})
	if release.err != nil {
		t.Fatal(release.err)
	}
	return filepath.Join(release.dir, "dist")
}

// releaseDir creates a temporary directory. It is within the module, because goreleaser runs
// deploy/sbom there.
func releaseDir() (string, error) {
	bin := filepath.Join(harness.ModuleRoot(), "bin")
	if err := os.MkdirAll(bin, 0o755); err != nil {
		return "", err
	}
	return os.MkdirTemp(bin, "test-release-")
}

// makeRelease runs "make release" for this platform only, into dir/dist. Calls must not overlap:
// they share bin/release.
func makeRelease(dir, version string) error {
	config, err := os.ReadFile(filepath.Join(harness.ModuleRoot(), ".goreleaser.yaml"))
	if err != nil {
		return err
	}
	for key, value := range map[string]string{
		"dist":    filepath.Join(dir, "dist"),
		"targets": "[" + runtime.GOOS + "_" + runtime.GOARCH + "]",
	} {
		config = regexp.MustCompile(`\b`+key+`: .*`).ReplaceAllLiteral(config, []byte(key+": "+value))
	}
	path := filepath.Join(dir, "goreleaser.yaml")
	if err := os.WriteFile(path, config, 0o644); err != nil {
		return err
	}
	cmd := exec.Command("make", "release", "VERSION="+version, "IMAGE="+releaseImage, "RELEASE_ARGS=--config "+path)
	cmd.Dir = harness.ModuleRoot()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%w\n%s", err, out)
	}
	return nil
}

// TestRelease builds a release twice. The files are identical and match the checksums. The programs
// are static and print their version. The SBOM lists their modules, and the chart names the image.
func TestRelease(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	first := released(t)
	dir, err := releaseDir()
	must(t, err)
	t.Cleanup(func() { must(t, os.RemoveAll(dir)) })
	if err := makeRelease(dir, "1.2"); err == nil || !strings.Contains(err.Error(), "set VERSION=1.2.3") {
		t.Errorf("version 1.2: %v", err)
	}
	must(t, makeRelease(dir, releaseVersion))
	prefix := filepath.Join(dir, "dist", "warren-"+releaseVersion+"-")
	read := func(path ...string) string {
		t.Helper()
		content, err := os.ReadFile(filepath.Join(path...))
		must(t, err)
		return string(content)
	}

	platform := runtime.GOOS + "-" + runtime.GOARCH
	files := []string{"chart.tgz", "sbom.cdx.json", platform + ".tar.gz"}
	if runtime.GOOS == "linux" {
		files = append(files, platform+".deb", platform+".rpm")
	}
	slices.Sort(files)
	sums := ""
	for _, file := range files {
		sums += fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(read(prefix+file))), filepath.Base(prefix+file))
	}
	if want := read(first, filepath.Base(prefix+"SHA256SUMS")); sums != want {
		t.Errorf("the second build has\n%sthe checksums of the first are\n%s", sums, want)
	}

	for _, archive := range []string{platform + ".tar.gz", "chart.tgz"} {
		if out, err := exec.Command("tar", "-xzf", prefix+archive, "-C", dir).CombinedOutput(); err != nil {
			t.Fatalf("unpack %s: %v\n%s", archive, err, out)
		}
	}
	top := filepath.Base(prefix + platform)
	for file, want := range map[string]string{
		top + "/LICENSE":                      "Apache",
		top + "/README.md":                    "Warren",
		top + "/docs/operations.md":           "node",
		top + "/completions/zsh/_warrenctl":   "warrenctl",
		top + "/completions/fish/warren.fish": "warren",
		top + "/warren.service":               "ExecStart",
		"warren/Chart.yaml":                   "\nversion: " + releaseVersion + "\nappVersion: " + releaseVersion + "\n",
		"warren/values.yaml":                  " repository: " + releaseImage + "\n",
		"warren/templates/statefulset.yaml":   "StatefulSet",
	} {
		if !strings.Contains(read(dir, file), want) {
			t.Errorf("%s does not contain %q", file, want)
		}
	}

	for program, arg := range map[string]string{"warren": "version", "warrenctl": "--version"} {
		out, err := exec.Command(filepath.Join(dir, top, "bin", program), arg).CombinedOutput()
		if err != nil || !strings.Contains(string(out), releaseVersion) {
			t.Errorf("%s %s: %v %s", program, arg, err, out)
		}
	}

	type component struct{ Name, Version string }
	var sbom struct{ Components []component }
	must(t, json.Unmarshal([]byte(read(prefix+"sbom.cdx.json")), &sbom))
	for _, program := range []string{"warren", "warrenctl", "warrenperf"} {
		path := filepath.Join(dir, top, "bin", program)
		info, err := buildinfo.ReadFile(path)
		must(t, err)
		if !slices.Contains(info.Settings, debug.BuildSetting{Key: "CGO_ENABLED", Value: "0"}) {
			t.Errorf("%s is not static: %v", program, info.Settings)
		}
		for _, m := range append(info.Deps, &debug.Module{Path: "std", Version: strings.TrimPrefix(info.GoVersion, "go")}) {
			if !slices.Contains(sbom.Components, component{m.Path, m.Version}) {
				t.Errorf("the SBOM lacks %s %s of %s", m.Path, m.Version, program)
			}
		}
	}
}
