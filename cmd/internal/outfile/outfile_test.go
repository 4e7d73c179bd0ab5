package outfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestWrite(t *testing.T) {
	dir := t.TempDir()
	at := func(name string) string { return filepath.Join(dir, name) }
	err := errors.Join(os.WriteFile(at("file"), []byte("old"), 0o644), syscall.Mkfifo(at("pipe"), 0o600),
		os.Symlink("file", at("file-link")), os.Symlink("pipe", at("pipe-link")), os.Mkdir(at("dir"), 0o700))
	if err != nil {
		t.Fatal(err)
	}
	writing := func(result error) func(io.Writer) error {
		return func(w io.Writer) error {
			_, err := io.WriteString(w, "new")
			return errors.Join(err, result)
		}
	}
	want := func(content string) {
		t.Helper()
		b, err := os.ReadFile(at("file"))
		if entries, _ := os.ReadDir(dir); err != nil || string(b) != content || len(entries) != 5 {
			t.Errorf("the file has %q, the directory %v: %v", b, entries, err)
		}
	}
	for _, name := range []string{"pipe", "pipe-link", "dir"} {
		if err := Write(at(name), writing(nil)); !errors.Is(err, ErrSpecial) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := Write(at("file"), writing(fs.ErrInvalid)); !errors.Is(err, fs.ErrInvalid) {
		t.Errorf("a failed write: %v", err)
	}
	want("old")
	if err := Write(at("file-link"), writing(nil)); err != nil {
		t.Error(err)
	}
	want("new")
}

// With "2>> log", /dev/stderr is a link to a regular file, and so is /dev/stdout with ">> log".
func TestRedirectedStreams(t *testing.T) {
	dir := t.TempDir()
	redirect := func(stream **os.File, name string) (link string) {
		f, err := os.Create(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		before := *stream
		*stream, link = f, f.Name()+"-link"
		t.Cleanup(func() { *stream = before; f.Close() })
		if err := os.Symlink(name, link); err != nil {
			t.Fatal(err)
		}
		return link
	}
	stdout, stderr := redirect(&os.Stdout, "out"), redirect(&os.Stderr, "err")
	for name, want := range map[string]bool{"-": true, stdout: true, stderr: false, stdout + "-missing": false} {
		if got := IsStdout(name); got != want {
			t.Errorf("IsStdout(%q) = %v", name, got)
		}
	}
	var third *os.File
	redirect(&third, "third")
	for _, name := range []string{stderr, redirect(&os.Stdin, "in"), fmt.Sprint("/dev/fd/", third.Fd())} {
		if err := Write(name, func(io.Writer) error { return nil }); !errors.Is(err, ErrOpen) {
			t.Errorf("Write(%s): %v", name, err)
		}
		if err := WriteInPlace(name, nil); !errors.Is(err, ErrOpen) {
			t.Errorf("WriteInPlace(%s): %v", name, err)
		}
	}
}

func TestWriteInPlaceKeepsPipe(t *testing.T) {
	name := filepath.Join(t.TempDir(), "pipe")
	if err := errors.Join(syscall.Mkfifo(name, 0o600), os.Chmod(name, 0o644)); err != nil {
		t.Fatal(err)
	}
	pipe, err := os.OpenFile(name, os.O_RDONLY|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer pipe.Close()
	if err := WriteInPlace(name, []byte("new")); err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(pipe)
	if info, _ := os.Stat(name); string(b) != "new" || info.Mode() != fs.ModeNamedPipe|0o644 {
		t.Errorf("read %q from %v: %v", b, info.Mode(), err)
	}
}
