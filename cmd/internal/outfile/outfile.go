// Package outfile writes the file that a command's argument names, readable by its owner only.
package outfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// ErrSpecial means that the name refers to a device, pipe or other special file.
var ErrSpecial = errors.New("it is not a regular file; use - to write to standard output")

// ErrOpen means that the name refers to a regular file behind a descriptor of this process, as
// /dev/stderr or /dev/fd/3 may. That can be a log or the running script.
var ErrOpen = errors.New("this command has it open as a descriptor; name another file, or use - to write to standard output")

// IsStdout reports whether a name stands for standard output: "-", or a path such as /dev/stdout.
// The caller then writes to the open descriptor, so that a shell's >> appends.
func IsStdout(name string) bool {
	open, err := os.Stdout.Stat()
	return name == "-" || err == nil && refersTo(name, open)
}

func refersTo(name string, file fs.FileInfo) bool {
	named, err := os.Stat(name)
	return err == nil && os.SameFile(named, file)
}

// isOpen reports whether a descriptor of this process refers to a file.
func isOpen(file fs.FileInfo) bool {
	fds, _ := os.ReadDir("/dev/fd") // without it, no name leads to a descriptor
	return slices.ContainsFunc(fds, func(fd fs.DirEntry) bool { return refersTo("/dev/fd/"+fd.Name(), file) })
}

// WriteInPlace writes to a pipe or device, or overwrites a regular file, which may be a mount
// point. A regular file becomes readable by its owner only, or stays unchanged.
func WriteInPlace(name string, data []byte) error {
	if info, err := os.Stat(name); err == nil && info.Mode().IsRegular() {
		if isOpen(info) {
			return ErrOpen
		}
		if info.Mode().Perm()&0o077 != 0 {
			if err := os.Chmod(name, info.Mode()&0o700); err != nil {
				return fmt.Errorf("cannot restrict it to its owner: %w", errors.Unwrap(err))
			}
		}
	}
	return errors.Unwrap(os.WriteFile(name, data, 0o600)) // the caller names the file
}

// Write creates or replaces a regular file with what write produces. The file appears once it is
// complete and synced, readable by its owner only. A symbolic link is followed. A device, pipe or
// other special file is refused, because the rename would destroy it.
func Write(name string, write func(io.Writer) error) error {
	name, err := resolve(name)
	if err != nil {
		return err
	}
	f, err := os.CreateTemp(filepath.Dir(name), filepath.Base(name)+".*.part")
	if err != nil {
		return errors.Unwrap(err) // without the temporary name
	}
	if err = write(f); err == nil {
		err = f.Sync()
	}
	if cerr := f.Close(); err == nil {
		err = cerr
	}
	if err == nil {
		err = os.Rename(f.Name(), name)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
	}
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// resolve returns the path to replace.
func resolve(name string) (string, error) {
	if _, err := os.Lstat(name); errors.Is(err, fs.ErrNotExist) {
		return name, nil
	}
	info, err := os.Stat(name)
	if err != nil {
		return "", errors.Unwrap(err) // the caller names the file
	}
	if !info.Mode().IsRegular() {
		return "", ErrSpecial
	}
	if isOpen(info) {
		return "", ErrOpen
	}
	return filepath.EvalSymlinks(name)
}
