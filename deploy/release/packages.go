package main

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
)

// nfpm runs in a module of its own, so that its dependencies stay out of go.mod.
const nfpm = "github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.46.3"

// packages makes the .deb and the .rpm from files, which it writes to dir for nfpm.
func (r *release) packages(name, goarch, dir string, files []file) error {
	own, err := readAll(r.root, []string{
		"deploy/packages/nfpm.yaml", "deploy/packages/postinstall.sh", "deploy/packages/preremove.sh", "deploy/packages/postremove.sh",
	}, "deploy/")
	if err != nil {
		return err
	}
	if err := writeAll(dir, append(own, files...)); err != nil {
		return err
	}
	for _, kind := range []string{"deb", "rpm"} {
		target := name + "." + kind
		cmd := exec.Command("go", "run", nfpm, "package", "--config", "packages/nfpm.yaml", "--packager", kind, "--target", filepath.Join(r.out, target))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "VERSION="+r.version, "ARCH="+goarch, fmt.Sprint("SOURCE_DATE_EPOCH=", epoch.Unix()))
		if said, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", target, err, said)
		}
		r.made = append(r.made, target)
	}
	return nil
}

func writeAll(dir string, files []file) error {
	for _, f := range files {
		path, mode := filepath.Join(dir, filepath.FromSlash(f.name)), os.FileMode(0o644)
		if f.executable {
			mode = 0o755
		}
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, f.content, mode); err != nil {
			return err
		}
	}
	return nil
}

// chart packs the Helm chart with the version of the release.
func (r *release) chart() error {
	const dir = "deploy/helm/warren/"
	var names []string
	for _, pattern := range []string{"*.yaml", "templates/*"} {
		some, err := fs.Glob(os.DirFS(r.root), dir+pattern)
		if err != nil {
			return err
		}
		names = append(names, some...)
	}
	files, err := readAll(r.root, names, dir)
	if err != nil {
		return err
	}
	for i, f := range files {
		if f.name == "Chart.yaml" {
			files[i].content = bytes.ReplaceAll(f.content, []byte("ersion: 0.0.0"), []byte("ersion: "+r.version))
		}
	}
	archive, err := pack("warren", files)
	if err != nil {
		return err
	}
	return r.save("warren-"+r.version+"-chart.tgz", archive)
}
