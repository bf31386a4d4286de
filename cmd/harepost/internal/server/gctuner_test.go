package server

import (
	"runtime"
	"testing"
	"time"
)

func TestHeapGrowthFollowsLiveMemory(t *testing.T) {
	for liveMiB, want := range map[uint64]int{0: 400, 2: 400, 8: 200, 16: 100, 40: 100, 64: 100, 128: 50, 256: 25, 8192: 25} {
		if got := growthPercent(liveMiB << 20); got != want {
			t.Errorf("%d MiB live: the heap grows by %d %%, want %d %%", liveMiB, got, want)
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
