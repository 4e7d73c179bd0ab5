package integration

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// TestFounderNamesFirstUser has a node with other settings join while the founder waits for its
// definitions, which come from a pipe.
func TestFounderNamesFirstUser(t *testing.T) {
	t.Parallel()
	skipWithPeer(t)
	pipe := filepath.Join(t.TempDir(), "definitions.json")
	must(t, syscall.Mkfifo(pipe, 0o600))
	founder := newCluster(t, 1, "--load-definitions", pipe).node(0)
	founder.start(t)
	joiner := newCluster(t, 1, "--node-name", "joiner", "--join", founder.Peer, "--default-user", "intruder").node(0)
	joiner.start(t)
	eventually(t, "the joiner waits", func() error {
		if joiner.Count("waiting for a founding node") == 0 {
			return errors.New("not logged")
		}
		return nil
	})
	must(t, os.WriteFile(pipe, []byte("{}"), 0o600))
	founder.waitReady(t)
	joiner.waitReady(t)
	joiner.ctl(t, "authenticate_user", "guest", "guest")
}
