package shovel

import (
	"bytes"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// hoard acquires messages like a shovel whose destination blocks, and returns their number.
func hoard(t *testing.T, b *Budget, vhost string, cost int64) (*holding, *atomic.Int64) {
	h, count := b.newHolding(vhost), new(atomic.Int64)
	t.Cleanup(h.close)
	go func() {
		for _, err := h.acquire(cost); err == nil; _, err = h.acquire(cost) {
			count.Add(1)
		}
	}()
	synctest.Wait()
	return h, count
}

func TestBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mib = 1 << 20
		b := NewBudget(func() int64 { return 150 * mib }, nil)
		first, count := hoard(t, b, "a", mib)
		if count.Load() != maxReadAhead/mib {
			t.Errorf("one shovel holds %d MiB", count.Load())
		}
		first.release()
		if synctest.Wait(); count.Load() != maxReadAhead/mib+1 {
			t.Error("the shovel does not continue after it has published a message")
		}
		for range 200 {
			hoard(t, b, "a", mib)
		}
		if _, other := hoard(t, b, "b", 20*mib); other.Load() != 1 || b.byVHost["a"] != 100*mib {
			t.Errorf("another vhost gets %d messages while the first holds %d MiB", other.Load(), b.byVHost["a"]/mib)
		}
		if _, err := b.newHolding("c").acquire(101 * mib); err == nil || !strings.Contains(err.Error(), "--memory-high-watermark") {
			t.Errorf("a message that never fits: %v", err)
		}
		late := b.newHolding("a")
		go late.close()
		if err := late.expect(); !errors.Is(err, net.ErrClosed) {
			t.Errorf("a shovel without room begins to consume: %v", err)
		}
	})
}

// TestLargeMessages moves more than the budget, and leaves nothing counted.
func TestLargeMessages(t *testing.T) {
	const messages, size = 20, 100_000
	src, dest := newSide(t), newSide(t)
	src.on[[2]uint16{60, 20}] = func(m *spoken) {
		go func() {
			for tag := range messages {
				m.out.Write(slices.Concat(deliverFrame(m, tag+1), headerFrame(size, nil), frame(frameBody, 1, bytes.Repeat([]byte("b"), size))))
			}
		}()
	}
	confirmed := uint64(0)
	dest.on[[2]uint16{60, 40}] = func(m *spoken) {
		confirmed++
		m.out.Write(settled(methodAck, confirmed, false))
	}
	w := between(t, src, dest, `,"src-delete-after":20`)
	b := NewBudget(func() int64 { return 3 * size }, nil)
	w.cfg.Budget = b
	if err := run(t, w); err != nil || len(dest.all(60, 40)) != messages {
		t.Fatalf("%d messages moved: %v", len(dest.all(60, 40)), err)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.used != 0 {
		t.Errorf("%d bytes still count", b.used)
	}
}

func TestConnectionsShrinkTheShareOfTheirVHost(t *testing.T) {
	b := NewBudget(func() int64 { return 300 }, func(vhost string) int64 { return map[string]int64{"crowded": 800}[vhost] })
	for _, tt := range []struct {
		vhost string
		want  int
	}{{"crowded", 1}, {"other", 4}} {
		got := 0
		for b.newHolding(tt.vhost).fits(40) {
			b.add(tt.vhost, 40)
			got++
		}
		if got != tt.want {
			t.Errorf("the shovels of vhost %s hold %d messages, want %d", tt.vhost, got, tt.want)
		}
	}
}
