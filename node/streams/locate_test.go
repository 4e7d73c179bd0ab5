package streams

import (
	"testing"
	"time"

	"warren/fsm"
	"warren/fsm/command"
	"warren/protocol/wire"
)

// newStream returns a view of a machine with the stream "s". It got a message in each of 100 seconds.
func newStream(t *testing.T) func(func(*fsm.Machine)) {
	m := fsm.New(nil)
	apply := func(epoch uint64, at int64, c command.Command) {
		batch := command.AppendToBatch(command.NewBatch(nil, epoch, m.Index()), c)
		command.Stamp(batch, at, 0)
		if err := m.Apply(fsm.Meta{Index: m.Index() + 1, Term: 1}, batch, new(fsm.Output)); err != nil {
			t.Fatal(err)
		}
	}
	apply(0, 0, &command.EpochOpen{Node: "n"})
	apply(1, 0, &command.QueueDeclare{VHost: "/", Name: "s", Durable: true, Args: wire.Table{{Name: "x-queue-type", Value: "stream"}}})
	for i := range int64(100) {
		apply(1, (i+1)*1000, &command.Publish{VHost: []byte("/"), Key: []byte("s"), Properties: []byte{0, 0}})
	}
	return func(f func(*fsm.Machine)) { f(m) }
}

func TestLocate(t *testing.T) {
	view, now := newStream(t), time.UnixMilli(110_000)
	for value, want := range map[any]uint64{nil: 100, "first": 0, "last": 99, int64(7): 7, "1h": 0, "60s": 49, "13s": 96, "5s": 100} {
		if got, err := Locate(view, "/", "s", value, now); got != want || err != nil {
			t.Errorf("%v begins at %d, want %d (%v)", value, got, want, err)
		}
	}
	if _, err := Locate(view, "/", "s", "soon", now); err == nil {
		t.Error("an invalid start was accepted")
	}
}
