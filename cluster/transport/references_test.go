package transport

import (
	"bufio"
	"bytes"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
)

// referring returns a batch that follower "a" has forwarded with id 7, the entry that the leader makes
// of it, and the request for a follower.
func referring(to raft.ServerID) (batch, entry, wire []byte) {
	batch = bytes.Repeat([]byte("b"), leastReferenced)
	entry = bytes.Clone(batch)
	entry[0], entry[Prepared-1] = 1, 2
	var out bytes.Buffer
	req := &raft.AppendEntriesRequest{Entries: []*raft.Log{{Data: entry, Extensions: Origin("a", 7, entry)}}}
	_ = writeAppend(bufio.NewWriter(&out), req, 0, to) // a buffer does not fail
	return batch, entry, out.Bytes()
}

func TestReferences(t *testing.T) {
	batch, entry, _ := referring("")
	for name, c := range map[string]struct {
		to      raft.ServerID
		forward func(*Transport)
		want    error
	}{
		"own batch":        {"a", func(f *Transport) { f.Forward(7, batch) }, nil},
		"another follower": {"b", func(*Transport) {}, nil},
		"no pipeline":      {"", func(*Transport) {}, nil},
		"another id":       {"a", func(f *Transport) { f.Forward(8, batch) }, errUnresolved},
		"other bytes":      {"a", func(f *Transport) { f.Forward(7, bytes.ToUpper(batch)) }, errUnresolved},
		"expired":          {"a", func(f *Transport) { f.Forward(7, batch); time.Sleep(2 * timeout) }, errUnresolved},
		"evicted": {"a", func(f *Transport) {
			for i := range uint64(mostForwarded + 1) {
				f.Forward(7+i, batch)
			}
		}, errUnresolved},
	} {
		synctest.Test(t, func(t *testing.T) {
			var follower Transport
			c.forward(&follower)
			_, _, wire := referring(c.to)
			var got raft.AppendEntriesRequest
			_, err := readAppend(bufio.NewReader(bytes.NewReader(wire)), &got, &follower.forwarded)
			if !errors.Is(err, c.want) {
				t.Fatalf("%s: error %v, want %v", name, err, c.want)
			}
			if err != nil {
				return
			}
			if l := got.Entries[0]; !bytes.Equal(l.Data, entry) || l.Type != raft.LogCommand {
				t.Errorf("%s: the follower's entry differs from the leader's", name)
			}
			if batch[0] != 'b' || len(follower.forwarded.batches) > 0 {
				t.Errorf("%s: the follower has changed its batch, or still holds it", name)
			}
		})
	}
}

// TestMayRefer: a follower that lags stops references to the others, but still gets its own.
func TestMayRefer(t *testing.T) {
	leader, begin := new(Transport), time.Now()
	after := func(d time.Duration) *raft.AppendEntriesRequest {
		return &raft.AppendEntriesRequest{Entries: []*raft.Log{{AppendedAt: begin.Add(d)}}}
	}
	fast, slow := &pipeline{t: leader}, &pipeline{t: leader, sent: []*appended{{}, {req: *after(0)}}}
	leader.pipelines = map[raft.ServerID]*pipeline{"fast": fast, "slow": slow}
	for lag, want := range map[time.Duration]bool{0: true, referenceLag: true, referenceLag + 1: false} {
		if got := fast.mayRefer(after(lag)); got != want || !slow.mayRefer(after(lag)) {
			t.Errorf("lag of %s: references to the fast follower: %t, want %t", lag, got, want)
		}
	}
}

// FuzzReadAppend: a request is refused, or Raft gets it without references.
func FuzzReadAppend(f *testing.F) {
	batch, _, wire := referring("a")
	f.Add(wire)
	f.Add(make([]byte, appendHead))
	f.Fuzz(func(t *testing.T, wire []byte) {
		var req raft.AppendEntriesRequest
		own := &forwarded{batches: []forwardedBatch{{7, batch}}}
		if _, err := readAppend(bufio.NewReader(bytes.NewReader(wire)), &req, own); err != nil {
			return
		}
		for i, l := range req.Entries {
			if l.Type == typeReference || l.Index != req.PrevLogEntry+1+uint64(i) {
				t.Errorf("entry %d has type %d and index %d", i, l.Type, l.Index)
			}
		}
	})
}
