package datadir

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"

	"warren/cluster"
	"warren/cluster/store"
	"warren/fsm"
	"warren/fsm/command"
	"warren/node/msgstore"
	"warren/node/replica"
	"warren/protocol/wire"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func publish(vhost, queue, body string) command.Command {
	return &command.Publish{VHost: []byte(vhost), Key: []byte(queue), Body: []byte(body)}
}

// Entries of the log that survivor writes.
const (
	inSnapshot = 3 // the last one of the snapshot
	firstExtra = 5 // the first one of the caller
)

// survivor returns the data directory of a stopped node of three. Queue q has the message 1 in the
// snapshot and 2 in the log. Each of the extra batches is one more entry; nil is one that no
// machine can apply.
func survivor(t *testing.T, extra ...[]command.Command) string {
	t.Helper()
	dir := t.TempDir()
	id, err := Identify(dir)
	must(t, err)
	_, err = cluster.Seed{DataDir: Cluster(dir), Node: id, Term: 2}.Write()
	must(t, err)
	voters := raft.Configuration{Servers: []raft.Server{{ID: raft.ServerID(id)}, {ID: "b"}, {ID: "c"}}}
	entries := []*raft.Log{
		{Index: 1, Term: 1, Type: raft.LogConfiguration, Data: raft.EncodeConfiguration(voters)},
		{Index: 2, Term: 2, Data: command.AppendToBatch(command.NewBatch(nil, 0, 0), &command.EpochOpen{Node: id, Name: "a", Nonce: 1})},
	}
	for i, commands := range append([][]command.Command{{
		&command.VHostPut{Name: "shop", SetProtected: true, Protected: true},
		&command.QueueDeclare{VHost: "shop", Name: "orders", Durable: true}, publish("shop", "orders", "order"),
		&command.QueueDeclare{VHost: "/", Name: "q", Durable: true}, publish("/", "q", "1"),
	}, {publish("/", "q", "2")}}, extra...) {
		batch := command.NewBatch(nil, 2, uint64(i+1))
		for _, c := range commands {
			batch = command.AppendToBatch(batch, c)
		}
		if commands == nil {
			batch = command.AppendEncoded(command.AppendToBatch(batch, publish("/", "q", "half")), 254, nil)
		}
		entries = append(entries, &raft.Log{Index: uint64(i + 3), Term: 2, Data: batch})
	}
	files, err := store.Open(store.Config{Dir: Cluster(dir)})
	must(t, err)
	must(t, files.Log.StoreLogs(entries))
	disk, err := msgstore.Open(msgstore.Config{Dir: Messages(dir), Logger: slog.New(slog.DiscardHandler)})
	must(t, err)
	replay, err := replica.ReplayLog(disk, files.Log, nil)
	must(t, err)
	must(t, errors.Join(replay.Run(inSnapshot), replay.Save(), disk.Close(), files.Close()))
	return dir
}

// state returns the queues in a directory with the bodies of their messages.
func state(t *testing.T, dir string) string {
	t.Helper()
	var queues []string
	must(t, withStopped(dir, t.TempDir(), func(s *stopped) error {
		must(t, s.replay.Run(s.Last.Index))
		m := s.replay.Machine()
		for _, q := range queuesOf(m) {
			messages, _, err := m.Browse(q.VHost, q.Name, 0, fsm.BrowseReady|fsm.BrowseUnacked, 100).Read()
			must(t, err)
			text := q.Name + ":"
			for _, message := range messages {
				text += " " + string(message.Message.Body)
			}
			queues = append(queues, text)
		}
		_, err := m.Check()
		return err
	}))
	return strings.Join(queues, ", ")
}

// contents returns the files below a directory, without its lock.
func contents(t *testing.T, dir string) map[string]string {
	t.Helper()
	all := make(map[string]string)
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, e fs.DirEntry, err error) error {
		if err == nil && path != lockFile {
			b, _ := os.ReadFile(filepath.Join(dir, path)) // nothing of a directory
			all[path] = string(b)
		}
		return err
	}))
	return all
}

func recoverWith(dir string, plan Plan) (Record, Preview, error) {
	var preview Preview
	r, err := Recover(RecoverConfig{DataDir: dir, Plan: plan, Found: func(Source) {}, Confirm: func(p Preview) error {
		preview = p
		return nil
	}})
	return r, preview, err
}

const everything = "q: 1 2, orders: order"

func TestRecover(t *testing.T) {
	dir := survivor(t, []command.Command{&command.QueueDeclare{VHost: "/", Name: "transient"}, publish("/", "transient", "t")})
	before := contents(t, dir)
	old, err := Inspect(dir)
	must(t, err)
	if old.Last != (Position{Term: 2, Index: firstExtra}) || len(old.Voters) != 3 {
		t.Errorf("found %+v", old)
	}
	r, _, err := recoverWith(dir, Plan{})
	must(t, err)
	if want := []Queue{{"/", "transient", 1, true}}; !slices.Equal(r.TransientQueues, want) || r.Kept.Messages != 3 {
		t.Errorf("recorded %+v", r)
	}
	now, err := Inspect(dir)
	must(t, err)
	if now.Cluster == old.Cluster || now.Node.ID == old.Node.ID || !slices.Equal(now.Voters, []Member{now.Node}) {
		t.Errorf("%+v became %+v", old, now)
	}
	aside := filepath.Join(dir, r.OldData)
	if !maps.Equal(contents(t, aside), before) {
		t.Error("the old files have changed")
	}
	const segment = "0000000000000001.seg"
	a, err := os.Stat(filepath.Join(Messages(aside), segment))
	must(t, err)
	if b, err := os.Stat(filepath.Join(Messages(dir), segment)); err != nil || !os.SameFile(a, b) {
		t.Errorf("the messages are on disk twice: %v", err)
	}
	must(t, os.RemoveAll(aside))
	Verify(dir, func(f Finding) { must(t, f.Err) })
	if got := state(t, dir); got != everything {
		t.Errorf("got %s", got)
	}
}

func TestRecoverChangesNothing(t *testing.T) {
	declined := errors.New("declined")
	for name, c := range map[string]struct {
		cfg     RecoverConfig
		confirm error
		want    string
	}{
		"dry run":         {cfg: RecoverConfig{DryRun: true}, want: "<nil>"},
		"declined":        {confirm: declined, want: "declined"},
		"poison":          {want: "--discard-from 5"},
		"in the snapshot": {cfg: RecoverConfig{Plan: Plan{DiscardFrom: inSnapshot}}, want: "part of this node's snapshot"},
		"after the log":   {cfg: RecoverConfig{Plan: Plan{DiscardFrom: 99}}, want: "not in this node's log"},
		"no such queue":   {cfg: RecoverConfig{Plan: Plan{DropVHost: "/", DropQueue: "x"}}, want: `no queue "x"`},
		"no such vhost":   {cfg: RecoverConfig{Plan: Plan{DropVHost: "x"}}, want: `no vhost "x"`},
		"useless drop":    {cfg: RecoverConfig{Plan: Plan{DropVHost: "shop"}}, want: "--discard-from 5"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := survivor(t, nil)
			before := contents(t, dir)
			c.cfg.DataDir, c.cfg.Found, c.cfg.Confirm = dir, func(Source) {}, func(Preview) error { return c.confirm }
			if _, err := Recover(c.cfg); !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("got %v, want %s", err, c.want)
			}
			if after := contents(t, dir); !maps.Equal(after, before) {
				t.Errorf("the directory has changed: %v", slices.Sorted(maps.Keys(after)))
			}
		})
	}
}

func TestRecoverRefusesRunningNode(t *testing.T) {
	dir := survivor(t)
	unlock, err := Lock(dir)
	must(t, err)
	defer unlock()
	_, _, recoverErr := recoverWith(dir, Plan{})
	_, backupErr := Backup(BackupConfig{DataDir: dir, To: io.Discard})
	if !errors.Is(recoverErr, ErrRunning) || !errors.Is(backupErr, ErrRunning) {
		t.Errorf("recover: %v; backup: %v", recoverErr, backupErr)
	}
}

func TestDiscardFrom(t *testing.T) {
	dir := survivor(t, nil, []command.Command{publish("/", "q", "later")})
	source, err := Inspect(dir)
	must(t, err)
	must(t, func() error {
		_, err := Recover(RecoverConfig{DataDir: dir, DryRun: true, Found: func(Source) {}, Confirm: func(p Preview) error {
			if p.Poison == nil || p.Poison.Index != firstExtra || p.Messages != 3 { // without half of the entry
				t.Errorf("preview %+v", p)
			}
			return nil
		}})
		return err
	}())
	r, _, err := recoverWith(dir, Plan{DiscardFrom: firstExtra})
	must(t, err)
	want := map[string]int{"Publish in vhost '/', exchange '', routing key 'q'": 2, "unknown command of kind 254": 1}
	if !maps.Equal(r.DiscardedCommands, want) || r.Source.Last != source.Last {
		t.Errorf("recorded %+v", r)
	}
	if got := state(t, dir); got != everything {
		t.Errorf("got %s", got)
	}
}

// TestDrop: a channel consumes from two queues, and acknowledges only the message of the queue that
// is dropped. In the replay, a message of the other queue has that delivery's number.
func TestDrop(t *testing.T) {
	ch := command.Channel{Conn: 1, Number: 1}
	consume := func(queue string) command.Command {
		return &command.Consume{VHost: "/", Channel: ch, Queue: queue, Tag: queue, Limit: 1 << 62}
	}
	settle := &command.Settle{Channel: ch, From: 1, To: 1, Disposition: command.Ack}
	for name, c := range map[string]struct {
		plan    Plan
		ack     command.Command
		want    string
		dropped string
	}{
		"queue":       {Plan{DropVHost: "/", DropQueue: "bad"}, settle, "good: unacked, " + everything, "bad"},
		"transaction": {Plan{DropVHost: "/", DropQueue: "bad"}, &command.Commit{VHost: "/", Channel: ch, Commands: command.AppendCommand(nil, settle)}, "good: unacked, " + everything, "bad"},
		"vhost":       {Plan{DropVHost: "shop"}, settle, "good: unacked, q: 1 2", "orders"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := survivor(t, []command.Command{
				&command.QueueDeclare{VHost: "/", Name: "bad", Exclusive: true, Conn: 1}, consume("bad"),
				&command.QueueDeclare{VHost: "/", Name: "good", Durable: true}, consume("good"),
			}, []command.Command{publish("/", "bad", "acked"), publish("/", "good", "unacked")}, []command.Command{c.ack})
			c.plan.DropBefore = firstExtra + 1
			r, _, err := recoverWith(dir, c.plan)
			must(t, err)
			if got := state(t, dir); got != c.want || len(r.DroppedQueues) != 1 || r.DroppedQueues[0].Name != c.dropped {
				t.Errorf("got %s, recorded %+v", got, r.DroppedQueues)
			}
		})
	}
}

// TestDropKeepsOtherQueues: another node has survived the entry, and confirmed the later ones. They
// leave the message "last" in the queue "good".
func TestDropKeepsOtherQueues(t *testing.T) {
	type commands = []command.Command
	ch := command.Channel{Conn: 1, Number: 1}
	good := func(args ...wire.Field) command.Command {
		return &command.QueueDeclare{VHost: "/", Name: "good", Durable: true, Args: args}
	}
	send := func(exchange, body string) command.Command {
		properties := fsm.EventProperties(wire.Table{{Name: "x-deduplication-header", Value: "same"}}, 0)
		return &command.Publish{VHost: []byte("/"), Channel: ch, Exchange: []byte(exchange), Key: []byte("good"), Properties: properties, Body: []byte(body)}
	}
	settle := func(ordinal uint64, how command.Disposition) command.Command {
		return &command.Settle{Channel: ch, From: ordinal, To: ordinal, Disposition: how}
	}
	consume := &command.Consume{VHost: "/", Channel: ch, Queue: "good", Tag: "c", Prefetch: 1, Limit: 1 << 62}
	get := &command.Get{VHost: "/", Channel: ch, Queue: "good"}
	onlyToBad := commands{
		good(), &command.ExchangeDeclare{VHost: "/", Name: "x", Type: "fanout", Durable: true, AutoDelete: true},
		&command.Bind{Binding: command.Binding{VHost: "/", Source: "x", Destination: "bad"}},
	}
	for name, c := range map[string]struct {
		before, after commands
		want          string
	}{
		"length limit": {
			commands{good(wire.Field{Name: "x-max-length", Value: int32(1)}, wire.Field{Name: "x-overflow", Value: "reject-publish"}), consume},
			commands{send("", "a"), settle(1, command.Ack), send("", "b"), settle(2, command.Ack), send("", "last")}, "a b last",
		},
		"deduplication": {
			commands{good(wire.Field{Name: "x-message-deduplication", Value: true}), consume},
			commands{send("", "a"), settle(1, command.Ack), send("", "last")}, "a last",
		},
		"auto-ack": {
			commands{good(), send("", "a"), send("", "last")},
			commands{get, settle(1, command.Requeue), &command.Get{VHost: "/", Channel: ch, Queue: "good", NoAck: true}}, "a last",
		},
		"purge":                {commands{good(), send("", "last")}, commands{get, &command.QueuePurge{VHost: "/", Name: "good"}}, "last"},
		"auto-delete exchange": {onlyToBad, commands{send("x", "a"), send("", "last")}, "last"},
		"transaction": {onlyToBad, commands{
			&command.Commit{VHost: "/", Channel: ch, Commands: command.AppendCommand(command.AppendCommand(nil, send("x", "a")), send("", "last"))},
		}, "last"},
		"earlier delivery": {commands{good(), consume, send("", "a"), send("", "last")}, commands{settle(1, command.Ack)}, "last"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := survivor(t, append(commands{&command.QueueDeclare{VHost: "/", Name: "bad", Durable: true}}, c.before...), c.after)
			if got := state(t, dir); !strings.Contains(got, "good: last,") {
				t.Fatalf("without a drop: %s", got)
			}
			_, _, err := recoverWith(dir, Plan{DropVHost: "/", DropQueue: "bad", DropBefore: firstExtra + 1})
			must(t, err)
			if got, want := state(t, dir), "good: "+c.want+", "+everything; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		})
	}
}

// TestRecoverWithoutSnapshot: the snapshot is damaged, but the log still has every entry.
func TestRecoverWithoutSnapshot(t *testing.T) {
	dir := survivor(t)
	states, err := filepath.Glob(filepath.Join(Messages(dir), "snapshots", "*", "state.bin"))
	must(t, err)
	must(t, os.Truncate(states[0], 20))
	r, _, err := recoverWith(dir, Plan{})
	must(t, err)
	if got := state(t, dir); got != everything || len(r.Source.Warnings) != 1 {
		t.Errorf("got %s with the warnings %q", got, r.Source.Warnings)
	}
}

// TestRecoverDamagedLog: damage that the snapshot covers costs nothing. Later damage costs the rest
// of the log, if the operator agrees.
func TestRecoverDamagedLog(t *testing.T) {
	overwrite := func(text string, before int) func(string) error {
		return func(path string) error {
			b, err := os.ReadFile(path)
			at := bytes.Index(b, []byte(text))
			clear(b[at-before : at+len(text)])
			return errors.Join(err, os.WriteFile(path, b, 0o600))
		}
	}
	for name, c := range map[string]struct {
		damage      func(path string) error
		discardFrom uint64
		want        string
	}{
		"in the snapshot":       {overwrite("Servers", 20), 0, "1 2 third fourth"},
		"snapshot's last entry": {overwrite("orders", 0), 0, "1 2 third fourth"},
		"after the snapshot":    {overwrite("third", 0), firstExtra, "1 2"},
		"last entry":            {overwrite("fourth", 0), firstExtra + 1, "1 2 third"},
		"header":                {overwrite("WARREN", 0), inSnapshot + 1, "1"},
		"missing file":          {os.Remove, inSnapshot + 1, "1"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := survivor(t, []command.Command{publish("/", "q", "third")}, []command.Command{publish("/", "q", "fourth")})
			files, err := filepath.Glob(filepath.Join(Cluster(dir), "wal", "*.wal"))
			must(t, errors.Join(err, c.damage(files[len(files)-1])))
			if c.discardFrom != 0 {
				_, _, recoverErr := recoverWith(dir, Plan{})
				_, backupErr := Backup(BackupConfig{DataDir: dir, To: io.Discard})
				if hint := fmt.Sprint("--discard-from ", c.discardFrom); strings.Count(fmt.Sprint(recoverErr, backupErr), hint) != 2 {
					t.Errorf("recover: %v; backup: %v", recoverErr, backupErr)
				}
			}
			_, err = Backup(BackupConfig{DataDir: dir, To: io.Discard, DiscardFrom: c.discardFrom})
			must(t, err)
			_, _, err = recoverWith(dir, Plan{DiscardFrom: c.discardFrom})
			must(t, err)
			if got := state(t, dir); got != "q: "+c.want+", orders: order" {
				t.Errorf("got %s", got)
			}
		})
	}
}

// TestRecoverKilled kills a recovery after each of its steps, and the second attempt after its
// first step.
func TestRecoverKilled(t *testing.T) {
	if dir := os.Getenv("RECOVER_DIR"); dir != "" {
		left, _ := strconv.Atoi(os.Getenv("RECOVER_STEPS"))
		afterStep = func() {
			if left--; left == 0 {
				_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
				select {}
			}
		}
		_, _, err := recoverWith(dir, Plan{DiscardFrom: firstExtra})
		must(t, err)
		return
	}
	killed := func(dir string, steps int) bool {
		cmd := exec.Command(os.Args[0], "-test.run=^TestRecoverKilled$")
		cmd.Env = append(os.Environ(), "RECOVER_DIR="+dir, "RECOVER_STEPS="+strconv.Itoa(steps))
		out, err := cmd.CombinedOutput()
		if err != nil && cmd.ProcessState.Exited() {
			t.Fatalf("%v: %s", err, out)
		}
		return err != nil
	}
	for steps := 1; ; steps++ {
		dir := survivor(t, []command.Command{publish("/", "q", "3")})
		before := contents(t, dir)
		oldID, _ := readID(dir)
		if !killed(dir, steps) {
			if steps < 10 {
				t.Errorf("only %d steps", steps)
			}
			return
		}
		want := everything
		started := filepath.Join(t.TempDir(), "copy")
		must(t, os.CopyFS(started, os.DirFS(dir)))
		id, err := Identify(started) // as a start does
		if id == oldID {
			want = "q: 1 2 3, orders: order"
		}
		if err != nil && !strings.Contains(err.Error(), "warren recover") ||
			err == nil && (state(t, started) != want || exists(filepath.Join(started, stagingDir))) {
			t.Fatalf("step %d: a node would start from an incomplete directory, or not say what to do: %v", steps, err)
		}
		killed(dir, 1)
		r, _, err := recoverWith(dir, Plan{DiscardFrom: firstExtra})
		must(t, err)
		if id, err := Identify(dir); err != nil || id != r.Node || state(t, dir) != everything {
			t.Fatalf("step %d: after the last attempt, the node is %s: %v", steps, id, err)
		}
		aside := contents(t, filepath.Join(dir, r.OldData))
		if delete(aside, crashNoteFile); !maps.Equal(aside, before) {
			t.Fatalf("step %d: the old files are incomplete", steps)
		}
	}
}

func TestBackupOfStoppedNode(t *testing.T) {
	dir := survivor(t, nil)
	aside := filepath.Join(dir, "old")
	must(t, errors.Join(MarkDiverged(dir, "a test"), SetAside(dir, aside)))
	// A start would remove what a crash has left.
	must(t, os.Mkdir(filepath.Join(Messages(aside), "snapshots", "2-4-1.tmp"), 0o700))
	must(t, os.WriteFile(filepath.Join(Cluster(aside), "wal", "000000000000.wal.old"), nil, 0o600))
	before := contents(t, aside)
	var file bytes.Buffer
	if _, err := Backup(BackupConfig{DataDir: aside, To: &file}); !strings.Contains(fmt.Sprint(err), "--discard-from 5") {
		t.Errorf("with a poison entry: %v", err)
	}
	var warning string
	b, err := Backup(BackupConfig{DataDir: aside, To: &file, DiscardFrom: firstExtra, Warn: func(text string) { warning = text }})
	must(t, err)
	if !strings.Contains(warning, "diverged") {
		t.Errorf("warning: %q", warning)
	}
	if !maps.Equal(contents(t, aside), before) || exists(filepath.Join(aside, lockFile)) {
		t.Error("the directory has changed")
	}
	restored := t.TempDir()
	r, err := Restore(RestoreConfig{File: &file, DataDir: restored})
	must(t, err)
	if got := state(t, restored); got != everything || r.Contents != b.Contents {
		t.Errorf("restored %s: %+v of %+v", got, r.Contents, b.Contents)
	}
	if _, err := Backup(BackupConfig{DataDir: dir, To: io.Discard}); err == nil {
		t.Error("a backup of an empty directory")
	}
}

func TestTermOutranksIndex(t *testing.T) {
	longer, newer := Source{Last: Position{Term: 2, Index: 90}}, Source{Last: Position{Term: 3, Index: 50}}
	if newer.Compare(longer) <= 0 || longer.Compare(Source{Last: Position{Term: 2, Index: 89}}) <= 0 {
		t.Error("wrong order")
	}
}
