// Package damage changes files of a stopped node as a broken disk might.
package damage

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
)

// A Kind is a way in which a file may be damaged.
type Kind struct {
	Name string
	Glob string // of the file in the data directory; the largest counts, or the last by name
	last bool
	how  func(path string, random *rand.Rand) error
	// Late says that a node may start with it, and stops when it needs what is damaged.
	Late bool
}

// Kinds are all ways. None damages the last write to the log, because a node cannot tell that
// damage from an interrupted write.
var Kinds = []Kind{
	{Name: "a byte in the log", Glob: "cluster/wal/*.wal", how: flipByte},
	{Name: "the log cut", Glob: "cluster/wal/*.wal", how: cut},
	{Name: "the log gone", Glob: "cluster/wal/*.wal", how: remove},
	{Name: "the newest file of the log gone", Glob: "cluster/wal/*.wal", last: true, how: remove},
	{Name: "the newest file of the log empty", Glob: "cluster/wal/*.wal", last: true, how: empty},
	{Name: "term and vote cut", Glob: "cluster/stable.db", how: cut},
	{Name: "term and vote gone", Glob: "cluster/stable.db", how: remove},
	{Name: "a byte in the formation", Glob: "cluster/formation.json", how: flipByte},
	{Name: "the formation gone", Glob: "cluster/formation.json", how: remove},
	{Name: "a byte in a snapshot", Glob: "messages/snapshots/*/state.bin", how: flipByte},
	{Name: "a snapshot cut", Glob: "messages/snapshots/*/state.bin", how: cut},
	{Name: "a byte in what a snapshot is of", Glob: "messages/snapshots/*/meta.json", how: flipByte},
	{Name: "a file of messages cut", Glob: "messages/*.seg", how: cut},
	{Name: "a file of messages gone", Glob: "messages/*.seg", how: remove},
	{Name: "a byte in a file of messages", Glob: "messages/*.seg", how: flipByte, Late: true},
	{Name: "the id gone", Glob: "node-id", how: remove},
}

// Do damages a file of a data directory, and returns its path.
func (k Kind) Do(dir string, random *rand.Rand) (path string, err error) {
	if path, err = k.find(dir); err == nil {
		err = k.how(path, random)
	}
	return path, err
}

// There says whether the directory has such a file and a node must notice its damage. The oldest
// file of the log may be missing after a snapshot. At the end of the newest file, damage looks like
// an interrupted write, until the header says how far the file was synced.
func (k Kind) There(dir string) bool {
	path, err := k.find(dir)
	if err != nil || !strings.HasSuffix(path, ".wal") {
		return err == nil
	}
	all, err := filepath.Glob(filepath.Join(filepath.Dir(path), "*.wal"))
	if err != nil || path != all[len(all)-1] {
		return err == nil && path != all[0]
	}
	b, err := os.ReadFile(path)
	return err == nil && len(b) > noteAt+8 && binary.LittleEndian.Uint64(b[noteAt:]) > uint64(used(b)/2)
}

// noteAt is the position in a log file of how far the file was synced. See cluster/raftlog.
const noteAt = 40

// find returns the path of the file.
func (k Kind) find(dir string) (string, error) {
	all, err := filepath.Glob(filepath.Join(dir, k.Glob))
	if err != nil {
		return "", err
	}
	best, size := "", int64(-1)
	for _, path := range all { // sorted
		if info, err := os.Stat(path); err == nil && (k.last || info.Size() > size) {
			best, size = path, info.Size()
		}
	}
	if best == "" {
		return "", fmt.Errorf("%s holds no %s", dir, k.Glob)
	}
	return best, nil
}

// used returns the length of a file without the zeros at its end.
func used(b []byte) int { return len(bytes.TrimRight(b, "\x00")) }

// flipByte changes a bit in the second quarter of the used part.
func flipByte(path string, random *rand.Rand) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	n := used(b)
	if n < 4 {
		return fmt.Errorf("%s has %d bytes only", path, n)
	}
	b[n/4+random.IntN(n/4)] ^= 1 << random.IntN(3)
	return os.WriteFile(path, b, 0o600)
}

func cut(path string, _ *rand.Rand) error {
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return os.Truncate(path, int64(used(b)/2))
}

func empty(path string, _ *rand.Rand) error { return os.Truncate(path, 0) }

func remove(path string, _ *rand.Rand) error { return os.Remove(path) }
