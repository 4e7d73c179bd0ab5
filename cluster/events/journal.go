package events

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"slices"
	"sync"
	"time"
)

// Max is how many events a journal keeps.
const Max = 500

const (
	// saveDelay keeps the journal's writes away from those of an election.
	saveDelay = 500 * time.Millisecond
	// waitTimeout keeps a stalled disk from delaying the node's exit.
	waitTimeout = time.Second
)

// A Journal holds the latest events that one node has seen, and keeps them in a file across
// restarts. The file is not synced: a crash may lose the newest events, which other nodes have too.
type Journal struct {
	path    string
	log     *slog.Logger
	changed chan struct{}
	saved   chan struct{} // closed after the last write

	mu     sync.Mutex
	events []Event // the oldest first
}

// Open reads the journal at path. If the file is unreadable, the journal starts empty.
func Open(path string, log *slog.Logger) *Journal {
	j := &Journal{path: path, log: log, changed: make(chan struct{}, 1), saved: make(chan struct{})}
	b, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(b, &j.events)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read earlier cluster events; starting a new history", "path", path, "err", err)
		j.events = nil
	}
	return j
}

// Add appends an event. It never waits for the disk.
func (j *Journal) Add(e Event) {
	j.mu.Lock()
	j.events = append(j.events[max(0, len(j.events)+1-Max):], e)
	j.mu.Unlock()
	select {
	case j.changed <- struct{}{}:
	default:
	}
}

// Events returns the events, the oldest first.
func (j *Journal) Events() []Event {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.events)
}

// Wait waits for the last write, after the context of Run has ended.
func (j *Journal) Wait() {
	select {
	case <-j.saved:
	case <-time.After(waitTimeout):
	}
}

// Run saves changes until ctx ends.
func (j *Journal) Run(ctx context.Context) {
	defer close(j.saved)
	for {
		select {
		case <-j.changed:
		case <-ctx.Done():
			if len(j.changed) > 0 {
				j.save()
			}
			return
		}
		select {
		case <-time.After(saveDelay):
		case <-ctx.Done():
		}
		j.save()
	}
}

func (j *Journal) save() {
	b, err := json.Marshal(j.Events())
	if err == nil {
		err = os.WriteFile(j.path+".tmp", b, 0o600)
	}
	if err == nil {
		err = os.Rename(j.path+".tmp", j.path)
	}
	if err != nil {
		j.log.Warn("cannot save cluster events; a restart loses the latest ones", "err", err)
	}
}
