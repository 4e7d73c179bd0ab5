package guard

import (
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"
)

// TestPatternTime cuts off a pattern that would backtrack endlessly.
func TestPatternTime(t *testing.T) {
	p, err := compile(`^(?=(a+)+$)(a+)+$`)
	if err != nil || p.slow == nil {
		t.Fatalf("%+v, %v", p, err)
	}
	done := make(chan bool, 1)
	go func() { done <- p.fits(strings.Repeat("a", 250) + "b") }()
	select {
	case fits := <-done:
		if fits {
			t.Error("it fits")
		}
	case <-time.After(time.Minute):
		t.Fatal("it is still being matched")
	}
}

// FuzzPattern wants a pattern of a permission to fit what Go's own package says, where that can do
// it, and others not to panic, nor to take longer than they may.
func FuzzPattern(f *testing.F) {
	for _, text := range []string{"", ".*", "^(?!amq).*", `(a)\1`, `^(?=(a+)+$)`, "(?<n>a)(?(n)b|c)", "(", `\p{Foo}`, "a{2,1}", "[[:alpha:]-z]"} {
		f.Add(text, "amq.gen-1")
	}
	f.Fuzz(func(t *testing.T, text, name string) {
		if len(text) > 255 || len(name) > 255 {
			return
		}
		p, err := compile(text)
		if err != nil {
			return
		}
		began := time.Now()
		got := p.fits(name)
		if took := time.Since(began); took > 20*time.Second {
			t.Errorf("%q takes %v with %q", text, took, name)
		}
		if own, err := regexp.Compile(text); err == nil && text != "" && got != own.MatchString(name) {
			t.Errorf("%q in %q: %v", text, name, got)
		}
	})
}

func TestHugePatternsAreRefused(t *testing.T) {
	for _, text := range []string{"(?:" + strings.Repeat("x", 100) + "){1000}", "[" + strings.Repeat("x", maxPattern) + "]", "(?=a)(|){2000000000}"} {
		if _, err := compile(text); err == nil || !strings.Contains(err.Error(), "limit") {
			t.Errorf("%.30s: %v", text, err)
		}
	}
}

// TestPatternsReleaseMemory wants neither large patterns nor long names to leave memory behind.
func TestPatternsReleaseMemory(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.GC() // for the pools of package regexp
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, text := range []string{`^((?!secret).)*$`, `^(?:abcdefgh){1000}`} {
		all, before := make([]lazyPattern, 20), heap()
		for i := range all {
			all[i].text = text
			p := all[i].get() // as a client that publishes during each garbage collection
			all[i].fits(strings.Repeat("a", 20_000))
			if p.slow != nil && all[i].get() == p {
				t.Fatalf("%s keeps the stack of a long match", text)
			}
		}
		if each := (heap() - before) / int64(len(all)); each > 64<<10 {
			t.Errorf("%s keeps %d bytes", text, each)
		}
		runtime.KeepAlive(all)
	}
}
