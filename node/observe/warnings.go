package observe

import (
	"context"
	"log/slog"
	"strings"
	"sync"
	"time"
)

const (
	// warningBurst is how many warnings with the same message may be logged at once. After that, one
	// is logged every warningEvery.
	warningBurst = 100
	warningEvery = time.Second
	// The same for information, so that it stays complete when all clients of a node reconnect.
	infoBurst = 20_000
	infoEvery = 10 * time.Millisecond
	// maxValue is how many bytes of a value are logged, because clients choose the length of names.
	maxValue = 2 << 10
)

// LimitWarnings returns a logger that limits the rate and size of warnings and information, so
// that clients cannot flood the log. The next line that passes counts the suppressed ones. Messages
// must be constants.
func LimitWarnings(log *slog.Logger) *slog.Logger {
	return slog.New(warningHandler{log.Handler(), &warningRates{of: make(map[string]*warningRate)}})
}

type warningHandler struct {
	slog.Handler
	rates *warningRates
}

type warningRates struct {
	mu sync.Mutex
	of map[string]*warningRate // by message
}

type warningRate struct {
	busyUntil  time.Time // each logged warning moves it ahead
	suppressed int
}

// allow reports whether a warning is logged, and how many were suppressed before it.
func (w *warningRates) allow(message string, burst int, every time.Duration) (suppressed int, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	r, now := w.of[message], time.Now()
	if r == nil {
		r = new(warningRate)
		w.of[message] = r
	}
	if r.busyUntil.Before(now) {
		r.busyUntil = now
	}
	if r.busyUntil.Sub(now) > time.Duration(burst-1)*every {
		r.suppressed++
		return 0, false
	}
	r.busyUntil = r.busyUntil.Add(every)
	suppressed, r.suppressed = r.suppressed, 0
	return suppressed, true
}

func (h warningHandler) Handle(ctx context.Context, r slog.Record) error {
	var suppressed int
	var ok bool
	switch r.Level {
	case slog.LevelWarn:
		suppressed, ok = h.rates.allow(r.Message, warningBurst, warningEvery)
	case slog.LevelInfo:
		suppressed, ok = h.rates.allow(r.Message, infoBurst, infoEvery)
	default:
		return h.Handler.Handle(ctx, r)
	}
	if !ok {
		return nil
	}
	short := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	r.Attrs(func(a slog.Attr) bool {
		short.AddAttrs(truncate(a))
		return true
	})
	if suppressed > 0 {
		short.AddAttrs(slog.Int("suppressed", suppressed))
	}
	return h.Handler.Handle(ctx, short)
}

func (h warningHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	short := make([]slog.Attr, len(attrs))
	for i, a := range attrs {
		short[i] = truncate(a)
	}
	return warningHandler{h.Handler.WithAttrs(short), h.rates}
}

func (h warningHandler) WithGroup(name string) slog.Handler {
	return warningHandler{h.Handler.WithGroup(name), h.rates}
}

func truncate(a slog.Attr) slog.Attr {
	if text := a.Value.String(); len(text) > maxValue {
		return slog.String(a.Key, strings.ToValidUTF8(text[:maxValue], "")+"…")
	}
	return a
}
