package main

import (
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// A collector sets how far Go's heap may grow between garbage collections.
//
// The heap grows by half of the live memory, and by minGrowthBytes at least. With Go's default,
// a busy server with little live memory would collect many times a second, and one with millions
// of pending deliveries would take twice their size.
//
// It adjusts the setting after each collection and owns no goroutine.
type collector struct {
	percent int // as set last; the finalizer's own
	stopped atomic.Bool
}

// minGrowthBytes is small enough for the heap to reuse its pages. With 96 MiB a busy server
// took twice the memory, and spent more on page faults than it saved on collections.
const minGrowthBytes = 16 << 20

// startCollector returns nil where GOGC or GOMEMLIMIT is set: who sets them has
// chosen otherwise.
func startCollector() *collector {
	for _, name := range []string{"GOGC", "GOMEMLIMIT"} {
		if os.Getenv(name) != "" {
			return nil
		}
	}
	c := new(collector)
	c.look()
	c.lookAgain(new(collected))
	return c
}

// stop leaves the heap to what was set last.
func (c *collector) stop() {
	if c != nil {
		c.stopped.Store(true)
	}
}

// collected is garbage at once: its finalizer runs after each collection. It has a
// pointer, since small values without one may share a place with others.
type collected struct{ _ *byte }

func (c *collector) lookAgain(g *collected) {
	runtime.SetFinalizer(g, func(g *collected) {
		if !c.stopped.Load() {
			c.look()
			c.lookAgain(g)
		}
	})
}

func (c *collector) look() {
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

// growthPercent is by how much a heap may grow of which so many bytes live.
func growthPercent(live uint64) int {
	live = max(live, 1<<20)
	return int(max(live/2, minGrowthBytes) * 100 / live)
}
