package server

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// A gcTuner sets how far Go's heap may grow between garbage collections.
//
// Go's default, a doubling, applies only to heaps of medium size. A busy server with little live
// memory would collect many times a second, so its heap grows by minGrowthBytes. One with millions
// of pending deliveries would take twice their size, so a large heap grows by a quarter.
//
// It adjusts the setting after each collection and owns no goroutine.
type gcTuner struct {
	percent int // last value set; owned by the finalizer
	stopped atomic.Bool
}

// minGrowthBytes is small enough for the heap to reuse its pages. With 96 MiB a busy server
// took twice the memory, and spent more on page faults than it saved on collections.
const minGrowthBytes = 16 << 20

// maxDoublingBytes covers the live memory of a few thousand attempts in flight. Their goroutines'
// stacks make each collection expensive.
const maxDoublingBytes = 64 << 20

// startGCTuner starts tuning the garbage collector. It returns nil if the operator has set GOGC
// or GOMEMLIMIT.
func startGCTuner() *gcTuner {
	for _, name := range []string{"GOGC", "GOMEMLIMIT"} {
		if os.Getenv(name) != "" {
			return nil
		}
	}
	c := new(gcTuner)
	c.adjust()
	c.adjustAfterNextGC(new(gcSentinel))
	return c
}

// stop ends the tuning and leaves the last setting in place.
func (c *gcTuner) stop() {
	if c != nil {
		c.stopped.Store(true)
	}
}

// A gcSentinel is always unreachable, so its finalizer runs after each collection. The pointer
// keeps the allocator from packing it together with other tiny objects.
type gcSentinel struct{ _ *byte }

func (c *gcTuner) adjustAfterNextGC(g *gcSentinel) {
	runtime.SetFinalizer(g, func(g *gcSentinel) {
		if !c.stopped.Load() {
			c.adjust()
			c.adjustAfterNextGC(g)
		}
	})
}

func (c *gcTuner) adjust() {
	// Go applies the percentage to the sum of these.
	samples := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/stack:bytes"}, {Name: "/gc/scan/globals:bytes"}}
	metrics.Read(samples)
	var live uint64
	for _, s := range samples {
		if s.Value.Kind() != metrics.KindUint64 {
			return // this Go version lacks the metric, so its default stays
		}
		live += s.Value.Uint64()
	}
	// Setting the percentage pauses the program briefly, so small changes are skipped.
	percent := growthPercent(live)
	if off := percent - c.percent; off*10 > c.percent || -off*10 > c.percent {
		c.percent = percent
		debug.SetGCPercent(percent)
	}
}

// growthPercent returns the GC percentage for a heap with the given live bytes.
func growthPercent(live uint64) int {
	// Go never collects below this percentage of 4 MiB. The live heap is 0 until the first collection.
	live = max(live, 4<<20)
	return int(max(minGrowthBytes, min(live, maxDoublingBytes), live/4) * 100 / live)
}
