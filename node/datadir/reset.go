package datadir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"warren/cluster"
)

// Describe returns the node's id, or "" if it is unreadable, and whether the node knows no other
// one.
func Describe(dir string) (id string, alone bool) {
	id, err := readID(dir)
	if err != nil {
		id = ""
	}
	return id, cluster.Alone(Cluster(dir), id)
}

// ClusterID returns the id of the cluster that the data belongs to, or "" if it belongs to none or
// is unreadable.
func ClusterID(dir string) string { return cluster.IDOf(Cluster(dir)) }

// Resetting reports whether SetAside was interrupted.
func Resetting(dir string) bool { return exists(filepath.Join(dir, resettingDir)) }

// SetAside moves the node's files into a new directory on the same file system. After an
// interruption, call it again: all files end in the directory of the last call, and no node starts
// until then.
func SetAside(dir, aside string) error {
	if err := setAside(dir, aside, restoringFile, stagingDir, recoveringDir); err != nil {
		return fmt.Errorf("set data aside: %w", err)
	}
	return nil
}

func setAside(dir, aside string, also ...string) error {
	staging := filepath.Join(dir, resettingDir)
	if err := os.MkdirAll(staging, 0o750); err != nil {
		return err
	}
	// Synced first: with only a part of its files, the node would forget its votes or its log.
	if err := syncDir(dir); err != nil {
		return err
	}
	for _, name := range append([]string{idFile, messagesDir, clusterDir, leasesFile, eventsFile, crashNoteFile, divergedFile}, also...) {
		if err := move(filepath.Join(dir, name), filepath.Join(staging, name)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
	}
	return move(staging, aside) // it never replaces a directory
}
