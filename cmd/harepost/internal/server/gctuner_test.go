package server

import (
	"runtime"
	"testing"
	"time"
)

func TestGrowthPercentAllowsQuarterOfLiveHeap(t *testing.T) {
	for _, live := range []uint64{0, 1 << 20, 10 << 20, 96 << 20, 192 << 20, 400 << 20, 8 << 30} {
		percent := growthPercent(live)
		growth := max(live, 1<<20) * uint64(percent) / 100
		maxGrowth := max(live/4, minGrowthBytes)
		if growth > maxGrowth || growth < maxGrowth-max(live, 1<<20)/100-1 {
			t.Errorf("%d bytes live: %d %%, which is %d bytes more, want %d", live, percent, growth, maxGrowth)
		}
	}
}

// The collector checks the heap size after every GC cycle until it is stopped.
func TestCollectorTracksHeapSize(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	looked := make(chan struct{}, 1)
	g := &gcSentinel{}
	runtime.SetFinalizer(g, func(*gcSentinel) { looked <- struct{}{} })
	c := startGCTuner()
	defer c.stop()
	runtime.GC()
	select {
	case <-looked:
	case <-time.After(time.Minute):
		t.Fatal("no finalizer has run after a collection")
	}
	t.Setenv("GOGC", "100")
	if startGCTuner() != nil {
		t.Error("a collector was started although GOGC is set")
	}
	var none *gcTuner
	none.stop()
}
