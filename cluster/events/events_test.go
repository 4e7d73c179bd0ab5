package events

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

func seen(by string, at int64, kind Kind, node string, e Event) Event {
	e.Time, e.Kind, e.Node, e.NodeID, e.SeenBy = at, kind, node, "id-"+node, []string{by}
	return e
}

func TestMerge(t *testing.T) {
	drained := seen("c", 90_000, Drained, "c", Event{})
	a := []Event{ // it restarts, and learns of the election late
		seen("a", 30_000, Started, "a", Event{Detail: "version 1"}),
		seen("a", 30_100, Leader, "b", Event{Term: 3}),
		drained,
	}
	b := []Event{
		seen("b", 1000, Lost, "a", Event{Detail: "its process has ended"}),
		seen("b", 1020, Leader, "b", Event{Term: 3, Previous: "a", Millis: 20}),
		seen("b", 30_200, Returned, "a", Event{Millis: 29_213}),
		seen("b", 31_000, Lost, "a", Event{}),
		seen("b", 32_000, Returned, "a", Event{}),
		drained,
	}
	c := []Event{
		seen("c", 1001, Lost, "a", Event{Detail: "its process has ended"}),
		seen("c", 1025, Leader, "b", Event{Term: 3, Previous: "a", Millis: 24}),
		seen("c", 80_000, Lost, "a", Event{}),
		drained,
	}
	var got []string
	for _, e := range slices.Backward(Merge(c, a, b)) {
		got = append(got, fmt.Sprint(e.Time, " ", e.Text(), " ", e.SeenBy))
	}
	want := []string{
		"1000 a is lost: its process has ended [b c]",
		"1020 b took over from a in term 3, after 20ms without a leader [b c]",
		"30000 a started: version 1 [a]",
		"30200 a returned after 29.2s [b]",
		"31000 a is lost [b]",
		"32000 a returned [b]",
		"80000 a is lost [c]",
		"90000 c is drained [c]",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestJournal: a journal keeps the newest Max events across a restart, and survives a damaged file.
func TestJournal(t *testing.T) {
	path, log := filepath.Join(t.TempDir(), "events.json"), slog.New(slog.DiscardHandler)
	ctx, cancel := context.WithCancel(t.Context())
	j := Open(path, log)
	go j.Run(ctx)
	for i := range int64(Max + 10) {
		j.Add(seen("a", i, Started, "a", Event{}))
	}
	cancel()
	<-j.saved // Wait does not wait for a slow disk
	before := j.Events()
	if len(before) != Max || before[0].Time != 10 {
		t.Fatalf("%d events, from %d", len(before), before[0].Time)
	}
	if all := Merge(before, []Event{seen("b", 9999, Started, "b", Event{})}); len(all) != Max || all[0].Node != "b" {
		t.Errorf("%d merged events, the newest is %v", len(all), all[0])
	}
	j = Open(path, log)
	if !reflect.DeepEqual(j.Events(), before) {
		t.Errorf("%d events after a restart", len(j.Events()))
	}
	if err := os.WriteFile(path, []byte(`[{"kind":"leader"},{"timestamp":"x"}]`), 0o600); err != nil {
		t.Fatal(err)
	}
	j = Open(path, log)
	if len(j.Events()) != 0 {
		t.Errorf("a damaged file gives %v", j.Events())
	}
}
