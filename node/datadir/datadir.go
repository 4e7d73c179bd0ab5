// Package datadir works on the data directory of a node that does not run: it identifies, locks,
// verifies, resets, backs up, restores and recovers it. A running node takes only its id and the
// paths of its parts from here.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/google/uuid"

	"warren/cluster"
	"warren/cluster/vfs"
	"warren/node/msgstore"
)

// Names in a data directory.
const (
	idFile         = "node-id"
	clusterDir     = "cluster"
	messagesDir    = "messages"
	leasesFile     = "lease-time"
	eventsFile     = "events.json"
	lockFile       = "lock"
	restoringFile  = "restoring"  // exists while a backup is being restored
	divergedFile   = "diverged"   // see MarkDiverged
	resettingDir   = "resetting"  // exists while SetAside moves files
	unattendedFile = "unattended" // in resettingDir: see resetUnattended
	joinFile       = "join"       // see SaveJoin
	crashNoteFile  = "crash-note"
	stagingDir     = "recovery.tmp" // the new files, while a recovery builds them
	recoveringDir  = "recovering"   // the same, from its commit until they are in place
	recordPrefix   = "recovery-"    // of the record of a recovery
)

// TimeInName is the layout of times in the names of files.
const TimeInName = "20060102T150405.000"

// afterStep lets tests kill the process between the steps of a recovery.
var afterStep = func() {}

// Cluster returns the directory of package cluster.
func Cluster(dir string) string { return filepath.Join(dir, clusterDir) }

// Messages returns the directory of package msgstore.
func Messages(dir string) string { return filepath.Join(dir, messagesDir) }

// Leases returns the file in which a node keeps its lease time.
func Leases(dir string) string { return filepath.Join(dir, leasesFile) }

// Events returns the file of the node's events.Journal.
func Events(dir string) string { return filepath.Join(dir, eventsFile) }

// CrashNote returns the file of replica.CrashNote.
func CrashNote(dir string) string { return filepath.Join(dir, crashNoteFile) }

// errDamaged says that the node's id is missing or unreadable.
var errDamaged = errors.New("damaged data")

// Damaged reports whether an error of a node means that its data directory is damaged. Then the
// node needs a reset, or if it is the whole cluster, a backup.
func Damaged(err error) bool {
	return errors.Is(err, errDamaged) || errors.Is(err, cluster.ErrDamaged) || errors.Is(err, msgstore.ErrDamaged)
}

// Identify returns the node's id. It creates the directory and the id if they don't exist. The id
// stays when the node's address or host name changes. A node that has kept only its id gets a new
// one: the cluster would count on the votes and entries that it has lost.
func Identify(dir string) (string, error) {
	if _, err := finishUnattended(dir); err != nil {
		return "", err
	}
	if err := checkComplete(dir); err != nil {
		return "", err
	}
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	// A recovery that was killed before its commit would keep the disk space of old messages.
	if err := os.RemoveAll(filepath.Join(dir, stagingDir)); err != nil {
		return "", fmt.Errorf("data directory: %w", err)
	}
	id, err := readID(dir)
	if err == nil && (id == "" || cluster.Blank(Cluster(dir)) && !msgstore.HasSnapshot(Messages(dir))) {
		return newID(dir)
	}
	return id, err
}

// checkComplete returns an error if a restore, recovery or reset of the directory was interrupted.
func checkComplete(dir string) error {
	if marker := filepath.Join(dir, restoringFile); exists(marker) {
		return fmt.Errorf("an earlier restore into %s was interrupted (%s exists): empty the directory and restore again", dir, marker)
	}
	if exists(filepath.Join(dir, recoveringDir)) {
		return fmt.Errorf("a recovery of %s was interrupted: run 'warren recover --data-dir %[1]s' again to complete it", dir)
	}
	if Resetting(dir) {
		return fmt.Errorf("an earlier reset of %s was interrupted: run 'warren reset --data-dir %[1]s' again", dir)
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// readID returns the id in a data directory, or "" if it is new.
func readID(dir string) (string, error) {
	path := filepath.Join(dir, idFile)
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		for _, part := range []string{clusterDir, messagesDir} {
			if _, err := os.Stat(filepath.Join(dir, part)); err == nil {
				return "", fmt.Errorf("%w: file %s is missing, but %s exists", errDamaged, path, part)
			}
		}
		return "", nil
	}
	if err != nil {
		return "", fmt.Errorf("node id: %w", err)
	}
	id := strings.TrimSpace(string(b))
	if _, err := uuid.Parse(id); err != nil {
		return "", fmt.Errorf("%w: file %s holds no node id: %w", errDamaged, path, err)
	}
	return id, nil
}

func newID(dir string) (string, error) {
	id := uuid.NewString()
	f, err := os.CreateTemp(dir, "node-id-")
	if err != nil {
		return "", fmt.Errorf("node id: %w", err)
	}
	defer os.Remove(f.Name())
	_, err = f.WriteString(id + "\n")
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = os.Rename(f.Name(), filepath.Join(dir, idFile))
	}
	if err == nil {
		err = syncDir(dir)
	}
	if err != nil {
		return "", fmt.Errorf("node id: %w", err)
	}
	return id, nil
}

func syncDir(dir string) error { return vfs.Dir(dir).Sync() }

// move renames a file or directory, durably.
func move(from, to string) error {
	if err := os.Rename(from, to); err != nil {
		return err
	}
	afterStep()
	return errors.Join(syncDir(filepath.Dir(to)), syncDir(filepath.Dir(from)))
}
