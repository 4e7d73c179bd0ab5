package clustertest

import (
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"

	"warren/cluster/vfs"
)

// Files returns a directory of the disk.
func (d *Disk) Files(dir string) vfs.FS { return files{d, dir + "/"} }

type files struct {
	d   *Disk
	dir string
}

// Path implements vfs.FS.
func (f files) Path(name string) string { return f.dir + name }

// Create implements vfs.FS.
func (f files) Create(name string) (vfs.File, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.d.files[f.dir+name] != nil {
		return nil, os.ErrExist
	}
	made := &file{d: f.d}
	f.d.files[f.dir+name] = made
	return made, nil
}

// Open implements vfs.FS.
func (f files) Open(name string) (vfs.File, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if found := f.d.files[f.dir+name]; found != nil {
		return found, nil
	}
	return nil, os.ErrNotExist
}

// Remove implements vfs.FS.
func (f files) Remove(name string) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if f.d.files[f.dir+name] == nil {
		return os.ErrNotExist
	}
	delete(f.d.files, f.dir+name)
	return nil
}

// Rename implements vfs.FS.
func (f files) Rename(from, to string) error {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	moved := f.d.files[f.dir+from]
	if moved == nil {
		return os.ErrNotExist
	}
	f.d.files[f.dir+to] = moved
	delete(f.d.files, f.dir+from)
	return nil
}

// List implements vfs.FS.
func (f files) List() ([]string, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	var names []string
	for path := range f.d.files {
		if name, ok := strings.CutPrefix(path, f.dir); ok {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names, nil
}

// Sync implements vfs.FS.
func (f files) Sync() error {
	other := func(path string, _ *file) bool { return !strings.HasPrefix(path, f.dir) }
	f.d.mu.Lock()
	f.d.syncs++
	now, number := maps.Clone(f.d.files), f.d.syncs
	f.d.mu.Unlock()
	maps.DeleteFunc(now, other)
	f.d.write(func() {
		if number < f.d.synced[f.dir] {
			return // a later sync has overtaken this one
		}
		f.d.synced[f.dir] = number
		maps.DeleteFunc(f.d.names, func(path string, g *file) bool { return !other(path, g) })
		maps.Copy(f.d.names, now)
	})
	return nil
}

// file is a file of a Disk. Its disk's lock guards it.
type file struct {
	d      *Disk
	data   []byte   // as programs see it
	safe   []byte   // as it is on disk
	dirty  []extent // written and not synced, in order
	writes int
}

// extent is where a write went.
type extent struct{ write, from, to int }

// sector is what a disk writes whole or not at all.
const sector = 512

// afterCrash returns what a crash leaves: everything that was synced, and of the rest nothing,
// everything or some sectors.
func (f *file) afterCrash(random *rand.Rand) []byte {
	left := slices.Clone(f.safe)
	luck := random.IntN(3)
	for _, e := range f.dirty {
		for from := e.from; from < e.to; {
			to := min(e.to, (from/sector+1)*sector)
			if luck == 0 || luck == 1 && random.IntN(2) == 0 {
				left = overwrite(left, f.data[from:to], from)
			}
			from = to
		}
	}
	return left
}

func overwrite(b, with []byte, at int) []byte {
	if short := at + len(with) - len(b); short > 0 {
		b = append(b, make([]byte, short)...)
	}
	copy(b[at:], with)
	return b
}

// Write implements vfs.File.
func (f *file) Write(b []byte) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	return f.put(b, len(f.data)), nil
}

// WriteAt implements vfs.File.
func (f *file) WriteAt(b []byte, at int64) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	return f.put(b, int(at)), nil
}

func (f *file) put(b []byte, at int) int {
	f.data = overwrite(f.data, b, at)
	f.writes++
	f.dirty = append(f.dirty, extent{f.writes, at, at + len(b)})
	return len(b)
}

// ReadAt implements vfs.File.
func (f *file) ReadAt(b []byte, at int64) (int, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	if at > int64(len(f.data)) {
		return 0, io.EOF
	}
	n := copy(b, f.data[at:])
	if n < len(b) {
		return n, io.EOF
	}
	return n, nil
}

// Sync implements vfs.File.
func (f *file) Sync() error {
	f.d.mu.Lock()
	now := f.writes
	f.d.mu.Unlock()
	f.d.write(func() {
		f.dirty = slices.DeleteFunc(f.dirty, func(e extent) bool {
			if e.write <= now {
				f.safe = overwrite(f.safe, f.data[e.from:e.to], e.from)
			}
			return e.write <= now
		})
	})
	return nil
}

// Size implements vfs.File.
func (f *file) Size() (int64, error) {
	f.d.mu.Lock()
	defer f.d.mu.Unlock()
	return int64(len(f.data)), nil
}

// Close implements vfs.File.
func (f *file) Close() error { return nil }

// ErrInjected is the error of an operation that Faults lets fail.
var ErrInjected = errors.New("injected fault")

// Faults is a directory of a disk whose n-th operation can be made to fail.
type Faults struct {
	vfs.FS
	FailAt  int  // number of the operation that fails; 0: none
	Forever bool // all later ones fail, too
	Ops     int  // operations so far: creations, removals, writes and syncs
}

func (m *Faults) op() error {
	m.Ops++
	if m.FailAt > 0 && (m.Ops == m.FailAt || m.Forever && m.Ops > m.FailAt) {
		return ErrInjected
	}
	return nil
}

// Create implements vfs.FS.
func (m *Faults) Create(name string) (vfs.File, error) {
	if err := m.op(); err != nil {
		return nil, err
	}
	return m.file(m.FS.Create(name))
}

// Open implements vfs.FS.
func (m *Faults) Open(name string) (vfs.File, error) { return m.file(m.FS.Open(name)) }

func (m *Faults) file(f vfs.File, err error) (vfs.File, error) {
	if err != nil {
		return nil, err
	}
	return faultyFile{f, m}, nil
}

// Remove implements vfs.FS.
func (m *Faults) Remove(name string) error {
	if err := m.op(); err != nil {
		return err
	}
	return m.FS.Remove(name)
}

// Rename implements vfs.FS.
func (m *Faults) Rename(from, to string) error {
	if err := m.op(); err != nil {
		return err
	}
	return m.FS.Rename(from, to)
}

// Sync implements vfs.FS.
func (m *Faults) Sync() error {
	if err := m.op(); err != nil {
		return err
	}
	return m.FS.Sync()
}

type faultyFile struct {
	vfs.File
	fs *Faults
}

// Write writes half of the bytes when it fails.
func (f faultyFile) Write(b []byte) (int, error) {
	failure := f.fs.op()
	if failure != nil {
		b = b[:len(b)/2]
	}
	n, err := f.File.Write(b)
	return n, errors.Join(failure, err)
}

// WriteAt writes about half of the sectors when it fails.
func (f faultyFile) WriteAt(b []byte, at int64) (int, error) {
	failure := f.fs.op()
	if failure != nil {
		half := (int(at)+len(b)/2)/sector*sector - int(at)
		b = b[:max(half, 0)]
	}
	n, err := f.File.WriteAt(b, at)
	return n, errors.Join(failure, err)
}

func (f faultyFile) Sync() error {
	if err := f.fs.op(); err != nil {
		return err
	}
	return f.File.Sync()
}
