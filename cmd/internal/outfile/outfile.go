// Package outfile writes the file that a command's argument names, atomically.
package outfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// ErrSpecial means that the name refers to a device, pipe or other special file.
var ErrSpecial = errors.New("it is not a regular file; use - to write to standard output")

// IsStdout reports whether a name stands for standard output: "-", or a path such as /dev/stdout.
// The caller then writes to the open descriptor, so that a shell's >> appends.
func IsStdout(name string) bool { return name == "-" || isOpenAs(name, os.Stdout) }

func isOpenAs(name string, f *os.File) bool {
	named, err := os.Stat(name)
	if err != nil {
		return false
	}
	open, err := f.Stat()
	return err == nil && os.SameFile(named, open)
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
	// /dev/stderr and /dev/stdin may lead to a regular file, such as a log or the running script.
	if !info.Mode().IsRegular() || isOpenAs(name, os.Stderr) || isOpenAs(name, os.Stdin) {
		return "", ErrSpecial
	}
	return filepath.EvalSymlinks(name)
}
