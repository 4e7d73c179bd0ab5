package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"warren/cluster"
	"warren/cluster/vfs"
	"warren/fsm"
	"warren/node/replica"
)

// An empty node holds no message and shares its cluster with no other node, so a script may reset
// it without an operator's judgement. It may have users and queues: most nodes create some from
// their settings at each start. The caller of these functions holds the lock, and the node is closed.

// The reasons why a node is not empty.
var (
	ErrMember   = errors.New("the node is a member of a cluster")
	ErrMessages = errors.New("the node holds messages")
)

// CheckEmpty returns an error unless the node is empty. In doubt, it is not.
func CheckEmpty(dir string) error {
	if ClusterID(dir) == "" {
		return nil // ResetEmpty leaves such a node as it is
	}
	if _, alone := Describe(dir); !alone {
		return ErrMember
	}
	work := filepath.Join(dir, stagingDir) // after a crash, the next start removes it
	if err := os.MkdirAll(work, 0o750); err != nil {
		return err
	}
	defer os.RemoveAll(work)
	s, err := openStopped(dir, work, replica.ReadCrashNote(CrashNote(dir)))
	if errors.Is(err, errEmptyLog) {
		return nil
	} else if err != nil {
		return err
	}
	return errors.Join(s.checkEmpty(), s.close())
}

func (s *stopped) checkEmpty() error {
	if len(s.Warnings) > 0 {
		return errors.New(strings.Join(s.Warnings, "; "))
	}
	if s.replay.MemberCount() > 1 {
		return ErrMember
	}
	if err := s.replay.Run(s.Last.Index); err != nil {
		return err
	}
	if vhosts := vhostsWithMessages(s.replay.Machine()); len(vhosts) > 0 {
		return fmt.Errorf("%w, in vhost %q", ErrMessages, vhosts[0])
	}
	return nil
}

// vhostsWithMessages uses the quota, because it also counts what is in no queue, such as retained
// messages.
func vhostsWithMessages(m *fsm.Machine) []string {
	return slices.DeleteFunc(m.VHosts(), func(vhost string) bool { return m.Usage(vhost).Messages.Used == 0 })
}

// ResetEmpty moves the files of an empty node to a new directory, which it returns. If the process
// dies meanwhile, the next start finds either all files or completes the move.
//
// A node without a cluster stays as it is, and the result is "". It has no log, but it may have
// promised to found a cluster.
func ResetEmpty(dir string) (aside string, err error) {
	if err := CheckEmpty(dir); err != nil || ClusterID(dir) == "" {
		return "", err
	}
	return resetUnattended(dir)
}

// Discard deletes the data of a node that its cluster has removed. If the process dies meanwhile,
// the next start completes the reset, and leaves the files in a directory old-….
func Discard(dir string) error {
	if reason, err := Diverged(dir); err != nil {
		return err
	} else if reason != "" {
		return errors.New("the node has diverged, so its data may hold the only copy of a message: run 'warren reset'")
	}
	aside, err := resetUnattended(dir)
	if err != nil {
		return err
	}
	return os.RemoveAll(aside)
}

// resetUnattended is SetAside with a mark that lets the next start complete it.
func resetUnattended(dir string) (aside string, err error) {
	// The mark is inside the directory of SetAside, so both appear and disappear in one step.
	work := filepath.Join(dir, stagingDir)
	if err := os.MkdirAll(work, 0o750); err != nil {
		return "", err
	}
	if err := vfs.WriteFile(vfs.Dir(work), unattendedFile, nil); err != nil {
		return "", err
	}
	if err := move(work, filepath.Join(dir, resettingDir)); err != nil {
		return "", err
	}
	return finishUnattended(dir)
}

// finishUnattended completes resetUnattended, if that has begun.
func finishUnattended(dir string) (aside string, err error) {
	if !exists(filepath.Join(dir, resettingDir, unattendedFile)) {
		return "", nil
	}
	aside = filepath.Join(dir, "old-"+time.Now().UTC().Format(TimeInName))
	return aside, SetAside(dir, aside)
}

// SaveJoin stores the address of a node to join at the next starts. "" removes it.
func SaveJoin(dir, addr string) error { return vfs.WriteFile(vfs.Dir(dir), joinFile, []byte(addr)) }

// SavedJoin returns the address of SaveJoin, if there is one.
func SavedJoin(dir string) ([]string, error) {
	b, err := os.ReadFile(filepath.Join(dir, joinFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return strings.Fields(string(b)), err
}

// HasMember reports whether the node's cluster has a node of this name.
func HasMember(dir, name string) bool {
	for _, member := range cluster.Names(Cluster(dir)) {
		if member == name {
			return true
		}
	}
	return false
}
