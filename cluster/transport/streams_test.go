package transport

import (
	"bytes"
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"warren/cluster/mux"
)

// TestFollowerVanishesDuringSnapshot: the leader gives up on a silent follower, but not on a slow one.
func TestFollowerVanishesDuringSnapshot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const size, slowFor = 16 << 20, 5 * writeStall
		near, far := net.Pipe()
		leader := New(Config{
			ID: "leader", Context: t.Context(), Logger: hclog.NewNullLogger(),
			Dial: func(context.Context, mux.Kind, string) (net.Conn, error) { return near, nil },
		})
		t.Cleanup(func() { _ = leader.Close() })
		begin := time.Now()
		go func() {
			for ; time.Since(begin) < slowFor; time.Sleep(writeStall / 2) {
				_, _ = io.CopyN(io.Discard, far, 256<<10)
			}
		}()
		snapshot := io.LimitReader(bytes.NewReader(make([]byte, size)), size)
		err := leader.install("follower", "follower", &raft.InstallSnapshotRequest{Size: size}, nil, snapshot)
		if took := time.Since(begin); err == nil || took < slowFor || took > slowFor+writeStall {
			t.Errorf("the leader gave up after %s with %v, want soon after %s", took, err, slowFor)
		}
	})
}

// TestStopEndsRequests: a stopping node does not wait for a silent one.
func TestStopEndsRequests(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		near, _ := net.Pipe()
		leader := New(Config{
			ID: "leader", Context: ctx, Logger: hclog.NewNullLogger(),
			Dial: func(context.Context, mux.Kind, string) (net.Conn, error) { return near, nil },
		})
		t.Cleanup(func() { _ = leader.Close() })
		begin := time.Now()
		err := leader.AppendEntries("follower", "follower", &raft.AppendEntriesRequest{}, nil)
		if took := time.Since(begin); err == nil || took > time.Second {
			t.Errorf("a heartbeat ended after %s with %v", took, err)
		}
	})
}
