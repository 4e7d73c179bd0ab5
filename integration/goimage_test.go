package integration

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"warren/integration/harness"
)

// standIn replaces the image golang, so that tests build the Dockerfile without a registry. Its
// name is also its label, which the build stages inherit.
var standIn struct {
	once  sync.Once
	name  string
	proxy string
	err   error
}

// goImage makes an image with Debian and this machine's Go, and returns the build arguments that
// select it and its modules.
func goImage(t *testing.T) (image, proxy string) {
	t.Helper()
	debianImage(t)
	standIn.once.Do(func() {
		standIn.name = fmt.Sprintf("warren-go-test%d", os.Getpid())
		standIn.proxy, standIn.err = makeGoImage(standIn.name)
	})
	must(t, standIn.err)
	return "GO_IMAGE=" + standIn.name, "GOPROXY=" + standIn.proxy
}

// removeGoImage removes the stand-in and the build stages on top of it.
func removeGoImage() {
	if standIn.name == "" {
		return
	}
	if _, err := outputOf("", "docker", "image", "prune", "--all", "--force", "--filter", "label="+standIn.name); err != nil {
		fmt.Fprintln(os.Stderr, err)
	}
}

// makeGoImage copies the toolchain, the modules and the build cache's entries for the programs, at
// the paths that they have here. The cache saves a minute and hides no missing source: Go finds an
// entry by the hash of the package's files. Modules come as from a proxy, so go.sum is checked.
func makeGoImage(name string) (proxy string, err error) {
	env, err := outputOf("", "go", "env", "GOROOT", "GOTOOLDIR", "GOCACHE", "GOMODCACHE")
	if err != nil {
		return "", err
	}
	root, tools, cache, modules := env[0], env[1], env[2], env[3]
	patterns, err := outputOf("", "go", "list", "-buildvcs=false", "-trimpath", "-deps", "-export", "-f",
		`{{.Export}}{{"\n"}}{{if .Standard}}{{.Dir}}/*{{else if not .Module.Main}}{{.Module.GoMod}}{{end}}`,
		"./cmd/warren", "./cmd/warrenctl")
	if err != nil {
		return "", err
	}
	patterns = append(patterns, root+"/bin/go", root+"/go.env", root+"/VERSION", root+"/pkg/include/*",
		tools+"/asm", tools+"/compile", tools+"/link")
	files := map[string]bool{}
	for _, pattern := range patterns {
		if module, ok := strings.CutSuffix(pattern, ".mod"); ok {
			files[module+".zip"] = true
		}
		matches, _ := filepath.Glob(pattern)
		for _, file := range matches {
			files[file] = true
		}
	}
	// An action's file is "v1 ACTION OUTPUT SIZE TIME". The compiled package is the file OUTPUT-d.
	actions, _ := filepath.Glob(cache + "/*/*-a")
	for _, action := range actions {
		text, _ := os.ReadFile(action) // Go may trim the cache meanwhile
		if f := strings.Fields(string(text)); len(f) == 5 && files[filepath.Join(cache, f[2][:2], f[2]+"-d")] {
			files[action] = true
		}
	}
	var list strings.Builder
	for file := range files {
		fmt.Fprintln(&list, file)
	}
	_, err = outputOf(list.String(), "bash", "-eo", "pipefail", "-c", `
		docker create --name "$0" --label "$0" "$@" warren-debian bash
		trap 'docker rm "$0"' EXIT
		tar -c --dereference --no-recursion --exclude '*_test.go' -T - | docker cp - "$0":/
		docker commit "$0" "$0"`,
		name, "-e", "PATH="+root+"/bin:/usr/bin", "-e", "GOCACHE="+cache, "-e", "GOMODCACHE=/modules")
	return "file://" + modules + "/cache/download", err
}

// outputOf runs a program in the repository's root, without cgo, and returns its lines of output.
func outputOf(input, program string, args ...string) ([]string, error) {
	var errs strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Dir, cmd.Env = harness.ModuleRoot(), append(os.Environ(), "CGO_ENABLED=0")
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &errs
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &errs)
	}
	return strings.Split(strings.TrimSpace(string(out)), "\n"), nil
}
