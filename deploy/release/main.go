// Command release makes the files of a release:
//
//   - for each platform an archive of warren, warrenctl and warrenperf, with documents and shell completions
//   - for Linux also packages (.deb, .rpm) and a container image for "docker load"
//   - a Helm chart, and with -rabbitmq-base an image that replaces RabbitMQ's
//   - an SBOM of the Go modules in the programs, and the checksums of all files
//
// The same source and toolchain give the same bytes, on any machine and in any directory.
//
//	make release VERSION=1.2.3
package main

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"time"
)

const defaultPlatforms = "linux/amd64,linux/arm64,darwin/amd64,darwin/arm64"

var programs = []string{"warren", "warrenctl", "warrenperf"}

func main() {
	version := flag.String("version", "", "`VERSION` that is stamped and named, like 1.2.3")
	out := flag.String("out", "dist", "`DIR` for the files")
	platforms := flag.String("platforms", defaultPlatforms, "`OS/ARCH,...`")
	base := flag.String("rabbitmq-base", "", "Debian or Ubuntu `IMAGE` for the image that replaces RabbitMQ's; empty: none is made")
	flag.Parse()
	if err := makeRelease(".", *out, *version, strings.Split(*platforms, ","), *base); err != nil {
		fmt.Fprintln(os.Stderr, "release:", err)
		os.Exit(1)
	}
}

// goodVersion keeps names of files and stamps to what all tools take.
var goodVersion = regexp.MustCompile(`^v?[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$`)

// A release is a set of files in one directory, whose names begin with "warren-VERSION".
type release struct {
	root, out, version string
	made               []string // names
}

func makeRelease(root, out, version string, platforms []string, base string) error {
	if !goodVersion.MatchString(version) {
		return fmt.Errorf("version %q: say VERSION=1.2.3, or 1.2.3-rc.1", version)
	}
	out, err := filepath.Abs(out)
	if err != nil {
		return err
	}
	r := &release{root: root, out: out, version: strings.TrimPrefix(version, "v")}
	scratch, err := os.MkdirTemp("", "warren-release-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	if err := os.MkdirAll(out, 0o755); err != nil {
		return err
	}
	common, err := documents(root)
	if err != nil {
		return err
	}
	here := runtime.GOOS + "/" + runtime.GOARCH
	slices.Sort(platforms)
	builds := map[string][]file{}
	for _, p := range append([]string{here}, platforms...) {
		if builds[p] != nil {
			continue
		}
		goos, goarch, ok := strings.Cut(p, "/")
		if !ok {
			return fmt.Errorf("platform %q is not like linux/amd64", p)
		}
		if builds[p], err = build(root, filepath.Join(scratch, goos+"-"+goarch), goos, goarch, r.version); err != nil {
			return err
		}
	}
	completions, err := completions(filepath.Join(scratch, runtime.GOOS+"-"+runtime.GOARCH))
	if err != nil {
		return err
	}
	common = append(common, completions...)
	for _, p := range platforms {
		goos, goarch, _ := strings.Cut(p, "/")
		files := append(slices.Clone(common), builds[p]...)
		name := fmt.Sprintf("warren-%s-%s-%s", r.version, goos, goarch)
		if goos == "linux" {
			service, err := linuxFiles(root)
			if err != nil {
				return err
			}
			files = append(files, service...)
			if err := r.packages(name, goarch, filepath.Join(scratch, name), files); err != nil {
				return err
			}
		}
		archive, err := pack(name, files)
		if err != nil {
			return err
		}
		if err := r.save(name+".tar.gz", archive); err != nil {
			return err
		}
	}
	if err := r.sbom(builds[here]); err != nil {
		return err
	}
	if err := r.chart(); err != nil {
		return err
	}
	return r.checksums()
}

func (r *release) save(name string, content []byte) error {
	r.made = append(r.made, name)
	return os.WriteFile(filepath.Join(r.out, name), content, 0o644)
}

func (r *release) checksums() error {
	slices.Sort(r.made)
	var sums bytes.Buffer
	for _, name := range r.made {
		content, err := os.ReadFile(filepath.Join(r.out, name))
		if err != nil {
			return err
		}
		fmt.Fprintf(&sums, "%x  %s\n", sha256.Sum256(content), name)
		fmt.Printf("%s (%.1f MiB)\n", filepath.Join(r.out, name), float64(len(content))/(1<<20))
	}
	return r.save("warren-"+r.version+"-SHA256SUMS", sums.Bytes())
}

// A file stands in an archive.
type file struct {
	name       string // with '/'
	content    []byte
	executable bool
	owner      int // user and group
}

// documents are license, README, changelog and docs/.
func documents(root string) ([]file, error) {
	names := []string{"LICENSE", "README.md", "CHANGELOG.md"}
	pages, err := fs.Glob(os.DirFS(root), "docs/*.md")
	if err != nil {
		return nil, err
	}
	return readAll(root, append(names, pages...), "")
}

// linuxFiles are for a machine with systemd.
func linuxFiles(root string) ([]file, error) {
	return readAll(root, []string{"deploy/warren.service", "deploy/warren.conf", "deploy/rolling-restart.sh"}, "deploy/")
}

func readAll(root string, names []string, strip string) ([]file, error) {
	var all []file
	for _, name := range names {
		content, err := os.ReadFile(filepath.Join(root, filepath.FromSlash(name)))
		if err != nil {
			return nil, err
		}
		all = append(all, file{name: strings.TrimPrefix(name, strip), content: content, executable: strings.HasSuffix(name, ".sh")})
	}
	return all, nil
}

// build compiles the programs for a platform.
func build(root, dir, goos, goarch, version string) ([]file, error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	args := []string{"build", "-buildvcs=false", "-trimpath", "-ldflags", "-s -w -X main.version=" + version, "-o", dir + string(filepath.Separator)}
	for _, p := range programs {
		args = append(args, "./cmd/"+p)
	}
	cmd := exec.Command("go", args...)
	cmd.Dir, cmd.Stderr = root, os.Stderr
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS="+goos, "GOARCH="+goarch, "GOFLAGS=", "GOAMD64=v1", "GOARM64=v8.0")
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("build for %s/%s: %w", goos, goarch, err)
	}
	var all []file
	for _, p := range programs {
		content, err := os.ReadFile(filepath.Join(dir, p))
		if err != nil {
			return nil, err
		}
		if err := checkPlatform(content, goos, goarch); err != nil {
			return nil, fmt.Errorf("%s for %s/%s: %w", p, goos, goarch, err)
		}
		all = append(all, file{name: "bin/" + p, content: content, executable: true})
	}
	return all, nil
}

// completions has the programs of this machine, which are in dir, write what shells complete with.
func completions(dir string) ([]file, error) {
	var all []file
	for _, p := range programs[:2] {
		for _, s := range []struct{ shell, name string }{
			{"bash", "completions/bash/" + p}, {"zsh", "completions/zsh/_" + p}, {"fish", "completions/fish/" + p + ".fish"},
		} {
			text, err := exec.Command(filepath.Join(dir, p), "completion", s.shell).Output()
			if err != nil {
				return nil, fmt.Errorf("%s completion %s: %w", p, s.shell, err)
			}
			all = append(all, file{name: s.name, content: text})
		}
	}
	return all, nil
}

// epoch is the time of every file, because the time of a build says nothing about its content.
var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

// pack makes a compressed archive in which all files are below one directory.
func pack(top string, files []file) ([]byte, error) {
	inside := slices.Clone(files)
	for i := range inside {
		inside[i].name = path.Join(top, inside[i].name)
	}
	archive, err := tarball(inside)
	if err != nil {
		return nil, err
	}
	return compress(archive)
}

func compress(content []byte) ([]byte, error) {
	var b bytes.Buffer
	z, err := gzip.NewWriterLevel(&b, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	if _, err := z.Write(content); err != nil {
		return nil, err
	}
	if err := z.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// tarball does not depend on the order of the files. A directory belongs to the owner of
// its first file.
func tarball(files []file) ([]byte, error) {
	files = slices.Clone(files)
	slices.SortFunc(files, func(a, b file) int { return strings.Compare(a.name, b.name) })
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	made := map[string]bool{}
	for _, f := range files {
		for _, dir := range parents(f.name) {
			if made[dir] {
				continue
			}
			made[dir] = true
			h := &tar.Header{Typeflag: tar.TypeDir, Name: dir + "/", Mode: 0o755, ModTime: epoch, Format: tar.FormatUSTAR}
			if dir == path.Dir(f.name) {
				h.Uid, h.Gid = f.owner, f.owner
			}
			if err := w.WriteHeader(h); err != nil {
				return nil, err
			}
		}
		h := &tar.Header{Typeflag: tar.TypeReg, Name: f.name, Size: int64(len(f.content)), Mode: 0o644, Uid: f.owner, Gid: f.owner, ModTime: epoch, Format: tar.FormatUSTAR}
		if f.executable {
			h.Mode = 0o755
		}
		if err := w.WriteHeader(h); err != nil {
			return nil, err
		}
		if _, err := w.Write(f.content); err != nil {
			return nil, err
		}
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return b.Bytes(), nil
}

// parents are the directories around a name, the outermost first.
func parents(name string) []string {
	var all []string
	for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
		all = append(all, dir)
	}
	slices.Reverse(all)
	return all
}
