package shovel

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"
)

// Config is what New needs besides the shovel.
type Config struct {
	// Refuses reports whether the local broker refuses every message with a routing key. The shovel
	// drops such messages, because no retry can succeed. It may be nil.
	Refuses func(exchange, key string) bool
	// Local connects to the broker that runs the shovel; a connection as the shovel's author needs no
	// password. If it is nil, URIs without a host lead to this machine.
	Local func(asAuthor bool) (net.Conn, error)
	// User is the name under which the shovel logs in as its author; default: "none".
	User string
	// NoFiles refuses URIs that name files.
	NoFiles bool
	// NotOverLoopback lists the users that the shovel may not use on the loopback interface.
	NotOverLoopback []string

	// Budget limits the messages of all shovels that share it. Default: one for this shovel alone.
	Budget *Budget
	// Reserve is asked for the memory and the descriptors of each connection attempt; may be nil.
	Reserve func(vhost string, memory int64, sockets int) (release func(), err error)
	// Position returns the shovel's position in a queue of the broker that runs it, or nil if the queue
	// is not a stream. initial is the value of x-stream-offset, or nil.
	Position func(vhost, queue string, initial any) (Position, error)
	// Bookmarks keeps the position in a remote stream. Without it and Position, the shovel stores no
	// offsets.
	Bookmarks Bookmarks

	Type    string // for x-shovelled: dynamic
	Cluster string // for x-shovelled
	Version string
	Logger  *slog.Logger
}

// States of a shovel, by RabbitMQ's names.
const (
	Starting   = "starting"
	Running    = "running"
	Blocked    = "blocked"    // the destination blocks publishers
	Terminated = "terminated" // and waits, or has ended
)

// A Status describes a running shovel. Numbers count since the Worker began.
type Status struct {
	State               string
	Reason              string // why it is terminated
	Source, Destination string // URIs, redacted; empty before the first connection
	Remaining           int64  // messages still to move; Never: no end is set
	Forwarded           uint64 // messages that are acknowledged at the source
	Dropped             uint64 // messages among Forwarded that Config.Refuses
	Pending             int    // messages published and not yet confirmed
	Offset              *int64 // stored for the source stream; nil: none
	Changed             time.Time
}

// A Worker runs a shovel.
type Worker struct {
	shovel          *Shovel
	cfg             Config
	log             *slog.Logger
	srcURI, destURI int // which worked last

	mu     sync.Mutex
	status Status
	known  bool // Remaining is
}

// New returns the worker of a shovel.
func New(s *Shovel, cfg Config) *Worker {
	if cfg.Logger == nil {
		cfg.Logger = slog.Default()
	}
	if cfg.Budget == nil {
		cfg.Budget = NewBudget(func() int64 { return defaultBudget }, nil)
	}
	w := &Worker{shovel: s, cfg: cfg, log: cfg.Logger.With("shovel", s.Name, "vhost", s.VHost)}
	w.status = Status{State: Starting, Remaining: Never, Changed: time.Now()}
	if s.Source.DeleteAfter != QueueLength {
		w.status.Remaining, w.known = s.Source.DeleteAfter, true
	}
	return w
}

// Status returns the present status.
func (w *Worker) Status() Status {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.status
}

func (w *Worker) set(change func(s *Status)) {
	w.mu.Lock()
	defer w.mu.Unlock()
	before := w.status.State
	change(&w.status)
	if w.status.State != before {
		w.status.Changed = time.Now()
	}
}

// remaining returns how many messages are left to move; Never: no end is set.
func (w *Worker) remaining() int64 { return w.Status().Remaining }

// moved counts messages that are acknowledged at the source.
func (w *Worker) moved(n int) {
	w.set(func(s *Status) {
		s.Forwarded += uint64(n)
		if s.Remaining != Never {
			s.Remaining = max(0, s.Remaining-int64(n))
		}
	})
}

// maxPause is the longest pause between two tries, unless ReconnectDelay is longer.
const maxPause = 30 * time.Second

// Run moves messages until all requested ones are moved (nil), until ctx ends (its error), or,
// without ReconnectDelay, until something fails. After a failure it waits, longer each time that no
// message was moved.
func (w *Worker) Run(ctx context.Context) error {
	pause := w.shovel.ReconnectDelay
	for {
		before := w.Status().Forwarded
		w.set(func(s *Status) { s.State, s.Reason = Starting, "" })
		err := w.once(ctx)
		switch {
		case err == nil:
			w.log.Info("shovel finished", "forwarded", w.Status().Forwarded)
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case errors.Is(err, ErrOffsetChanged):
			w.log.Info("shovel reconnects because its stored offset has changed")
			w.set(func(s *Status) { s.Pending = 0 })
			continue
		}
		w.set(func(s *Status) { s.State, s.Reason, s.Pending = Terminated, err.Error(), 0 })
		if w.shovel.ReconnectDelay == 0 {
			w.log.Error("shovel ended", "err", err)
			return err
		}
		if w.Status().Forwarded > before {
			pause = w.shovel.ReconnectDelay
		}
		w.log.Warn("shovel retries", "err", err, "in", pause)
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pause):
		}
		pause = min(2*pause, max(maxPause, w.shovel.ReconnectDelay))
	}
}
