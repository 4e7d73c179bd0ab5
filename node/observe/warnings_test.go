package observe

import (
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestLimitWarnings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := LimitWarnings(slog.New(slog.NewTextHandler(&out, nil)))
		long := strings.Repeat("x", 64<<10)
		for range 1000 {
			log.With("connection", long).Warn("refused", "user", long)
			log.Error("failed")
		}
		log.Warn("other")
		time.Sleep(warningEvery)
		log.Warn("refused")
		for text, want := range map[string]int{"msg=refused": warningBurst + 1, "msg=failed": 1000, "msg=other": 1, "suppressed=900": 1} {
			if n := strings.Count(out.String(), text); n != want {
				t.Errorf("%d lines with %s, want %d", n, text, want)
			}
		}
		if out.Len() > 1<<20 {
			t.Errorf("the log has %d bytes", out.Len())
		}
	})
}

func TestInformationIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		log := LimitWarnings(slog.New(slog.NewTextHandler(&out, nil)))
		for range 2 * infoBurst {
			log.Info("closed")
		}
		if n := strings.Count(out.String(), "\n"); n != infoBurst {
			t.Errorf("%d lines", n)
		}
	})
}
