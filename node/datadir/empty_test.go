package datadir

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"

	"warren/cluster"
	"warren/cluster/store"
	"warren/fsm/command"
	"warren/node/msgstore"
)

// lone returns the data directory of a stopped node that formed a cluster alone, and has the queue q.
func lone(t *testing.T, others []raft.Server, commands ...command.Command) (dir, id string) {
	t.Helper()
	dir = t.TempDir()
	id, err := Identify(dir)
	must(t, err)
	_, err = cluster.Seed{DataDir: Cluster(dir), Node: id, Term: 1}.Write()
	must(t, err)
	batch := command.AppendToBatch(command.NewBatch(nil, 2, 1), &command.QueueDeclare{VHost: "/", Name: "q", Durable: true})
	for _, c := range commands {
		batch = command.AppendToBatch(batch, c)
	}
	servers := raft.Configuration{Servers: append(others, raft.Server{ID: raft.ServerID(id)})}
	files, err := store.Open(store.Config{Dir: Cluster(dir)})
	must(t, err)
	must(t, files.Log.StoreLogs([]*raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(servers)},
		{Index: 2, Term: 1, Data: command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.EpochOpen{Node: id, Name: "a", Nonce: 1})},
		{Index: 3, Term: 1, Data: batch},
	}))
	disk, err := msgstore.Open(msgstore.Config{Dir: Messages(dir), Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	must(t, errors.Join(disk.Close(), files.Close()))
	return dir, id
}

func TestResetEmptyRefuses(t *testing.T) {
	exchange := func(kind string) command.Command {
		return &command.ExchangeDeclare{VHost: "/", Name: "x", Type: kind, Durable: true}
	}
	for name, test := range map[string]struct {
		others   []raft.Server
		commands []command.Command
		want     error
	}{
		"a member without a vote": {others: []raft.Server{{ID: "b", Suffrage: raft.Nonvoter}}, want: ErrMember},
		"an empty message":        {commands: []command.Command{publish("/", "q", "")}, want: ErrMessages},
		"a retained message": {want: ErrMessages, commands: []command.Command{
			&command.Publish{VHost: []byte("/"), Exchange: []byte("amq.topic"), Key: []byte("t"), Retained: []byte("t"), Body: []byte("x")}}},
		"an exchange's history": {want: ErrMessages, commands: []command.Command{
			exchange("x-recent-history"), &command.Publish{VHost: []byte("/"), Exchange: []byte("x"), Body: []byte("x")}}},
	} {
		dir, id := lone(t, test.others, test.commands...)
		_, err := ResetEmpty(dir)
		if now, _ := Identify(dir); !errors.Is(err, test.want) || now != id {
			t.Errorf("with %s: %v; id %s, was %s", name, err, now, id)
		}
	}
}

// TestResetEmptyInterrupted stops ResetEmpty after each of its renames. The next start must work
// without an operator, and leave one complete copy.
func TestResetEmptyInterrupted(t *testing.T) {
	defer func() { afterStep = func() {} }()
	for stopAt, done := 1, false; !done; stopAt++ {
		dir, before := lone(t, nil)
		steps := 0
		afterStep = func() {
			if steps++; steps == stopAt {
				panic("killed")
			}
		}
		func() {
			defer func() { done = recover() == nil }()
			_, err := ResetEmpty(dir)
			must(t, err)
		}()
		now, err := Identify(dir)
		must(t, err)
		copies, _ := filepath.Glob(filepath.Join(dir, "old-*"))
		if now == before || ClusterID(dir) != "" || len(copies) != 1 || state(t, copies[0]) != "q:" {
			t.Fatalf("after %d renames: id %s, was %s; copies %q", stopAt, now, before, copies)
		}
	}
}

// A pod has no operator who could complete an interrupted reset.
func TestDiscardInterrupted(t *testing.T) {
	defer func() { afterStep = func() {} }()
	for stopAt, done := 1, false; !done; stopAt++ {
		dir, before := lone(t, nil, publish("/", "q", "stale"))
		steps := 0
		afterStep = func() {
			if steps++; steps == stopAt {
				panic("killed")
			}
		}
		func() {
			defer func() { done = recover() == nil }()
			must(t, Discard(dir))
		}()
		now, err := Identify(dir)
		must(t, err)
		if copies, _ := filepath.Glob(filepath.Join(dir, "old-*")); now == before || ClusterID(dir) != "" || done && len(copies) > 0 {
			t.Fatalf("after %d renames: id %s, was %s; copies %q", stopAt, now, before, copies)
		}
	}
}

func TestDiscardKeepsDivergedData(t *testing.T) {
	dir, _ := lone(t, nil)
	must(t, os.WriteFile(filepath.Join(dir, divergedFile), []byte("differs"), 0o600))
	if err := Discard(dir); err == nil || ClusterID(dir) == "" {
		t.Errorf("the data is gone: %v", err)
	}
}
