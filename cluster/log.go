package cluster

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"

	"warren/cluster/transport"
)

// raftLog passes hashicorp/raft's log on to slog. Raft's info messages tell every step of
// replication, so they become debug messages.
type raftLog struct {
	hclog.Logger // for methods that Raft does not call
	to           *slog.Logger
	name         func(id string) string
}

func (c *Cluster) newRaftLog() hclog.Logger {
	return &raftLog{hclog.NewNullLogger(), c.log.With("part", "raft"), c.NameOf}
}

func slogLevel(l hclog.Level) slog.Level {
	switch l {
	case hclog.Error:
		return slog.LevelError
	case hclog.Warn:
		return slog.LevelWarn
	case hclog.Info:
		return slog.LevelDebug
	default:
		return slog.LevelDebug - 4
	}
}

// ordinary are the beginnings of messages that hashicorp/raft logs as errors or warnings during an
// election, while a node is away, or when a commit notice overtakes an entry. The reporter logs
// what an operator must know of that.
var ordinary = []string{
	"failed to heartbeat to", "failed to appendEntries to", "failed to pipeline appendEntries", "failed to start pipeline replication to",
	"failed to make requestVote RPC", "failed to contact", "failed to decode incoming command", "failed to flush response",
	"unable to get address for server",
	"failed to get previous log", "appendEntries rejected", "previous log term mis-match", "clearing log suffix", "skipping application of old log",
	"heartbeat timeout reached", "Election timeout reached", "no known peers", "not part of stable configuration",
	"rejecting pre-vote request", "rejecting vote request", "duplicate requestVote", "peer has newer term", "new leader elected",
}

// isOrdinary reports whether the arguments of a message have an error that passes by itself. A
// follower that needs an entry that is no longer in the log gets a snapshot.
func isOrdinary(args []any) bool {
	return slices.ContainsFunc(args, func(a any) bool {
		err, _ := a.(error)
		return errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, raft.ErrNotLeader) ||
			errors.Is(err, transport.ErrAway) || errors.Is(err, transport.ErrRedundant)
	})
}

func (l *raftLog) Log(level hclog.Level, msg string, args ...any) {
	at := slogLevel(level)
	if at > slog.LevelDebug && (isOrdinary(args) || slices.ContainsFunc(ordinary, func(s string) bool { return strings.HasPrefix(msg, s) })) {
		at = slog.LevelDebug
	}
	if level == hclog.Off || !l.to.Enabled(context.Background(), at) {
		return
	}
	for i, a := range args {
		switch a := a.(type) {
		case hclog.Format:
			args[i] = a[min(1, len(a)):]
		case raft.Server:
			args[i] = l.name(string(a.ID))
		case raft.ServerID:
			args[i] = l.name(string(a))
		case raft.ServerAddress: // the id too
			args[i] = l.name(string(a))
		}
	}
	l.to.Log(context.Background(), at, msg, args...)
}

func (l *raftLog) Trace(msg string, args ...any) { l.Log(hclog.Trace, msg, args...) }
func (l *raftLog) Debug(msg string, args ...any) { l.Log(hclog.Debug, msg, args...) }
func (l *raftLog) Info(msg string, args ...any)  { l.Log(hclog.Info, msg, args...) }
func (l *raftLog) Warn(msg string, args ...any)  { l.Log(hclog.Warn, msg, args...) }
func (l *raftLog) Error(msg string, args ...any) { l.Log(hclog.Error, msg, args...) }

func (l *raftLog) With(args ...any) hclog.Logger {
	return &raftLog{l.Logger, l.to.With(args...), l.name}
}
