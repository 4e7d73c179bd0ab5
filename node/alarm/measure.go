package alarm

import (
	"math"
	"runtime/debug"
	"sync"
)

// leastSoftLimit is the lowest limit that GuideCollector sets, in bytes. With less, the collector
// would run all the time.
const leastSoftLimit = 128 << 20

// collector guards the settings of the garbage collector.
var collector sync.Mutex

// GuideCollector makes Go's garbage collector work harder above nine tenths of the limit, so that
// garbage alone does not raise the alarm. Without it, the heap grows to twice the live data. It
// respects a limit set by GOMEMLIMIT. The function that it returns undoes it.
func GuideCollector(limit int64) (undo func()) {
	collector.Lock()
	defer collector.Unlock()
	if limit <= 0 || debug.SetMemoryLimit(-1) != math.MaxInt64 {
		return func() {}
	}
	debug.SetMemoryLimit(max(limit/10*9, leastSoftLimit))
	return func() {
		collector.Lock()
		defer collector.Unlock()
		debug.SetMemoryLimit(math.MaxInt64)
	}
}

// WithoutAssists runs f, which must be short, with the heap's goal out of reach. Near its goal, the
// garbage collector makes a goroutine that allocates much mark most of the heap.
func WithoutAssists(f func()) {
	const percent = 100_000 // -1 would wait for a running collection
	collector.Lock()
	defer collector.Unlock()
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(math.MaxInt64))
	defer debug.SetGCPercent(debug.SetGCPercent(percent))
	f()
}
