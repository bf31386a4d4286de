package engine

import (
	"fmt"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/internal/cputime"
	"github.com/harepost/harepost/test/must"
)

// BenchmarkLateScan measures the scan of a million late deliveries, with its pauses. On a 2.0 GHz Xeon,
// a scan takes 62 s with 10 destinations and 121 s with 5,000, and 0.8% of a core in both cases:
//
//	make microbench PKG=./engine BENCH=LateScan COUNT=1 TESTFLAGS='-benchtime 1x'
func BenchmarkLateScan(b *testing.B) {
	const pending = 1_000_000
	for _, hosts := range []int{10, 5000} {
		b.Run(fmt.Sprint("hosts=", hosts), func(b *testing.B) {
			var clock wallClock
			o := testOptions(b, vfs.NewMem())
			o.Now, o.State.CacheBytes, o.State.MemTableBytes, o.LogSegmentBytes = clock.now, 64<<20, 32<<20, 0
			trustSteps(&o)
			e := openEngine(b, o)
			a := newAccount(b, e)
			must.NoError(b, e.Quiesce(b.Context()))
			sends := make([]*Send, 1000)
			for n := 0; n < pending; n += len(sends) {
				for i := range sends {
					sends[i] = sendTo(targetOf(b, fmt.Sprint("http://127.0.0.1:", 1+(n+i)%hosts)), "x")
				}
				must.NoError(b, sendBatch(e, a, sends...)[0].Err)
			}
			clock.set(10 * time.Minute)
			task := destinations.NewReporter(e.destinations, destinations.Sources{Stats: e.stats, Catalog: e.catalog, Vault: e.vault, Watched: e.watchedConditions}).LateTask()
			var used time.Duration
			for b.Loop() {
				scan, _ := cputime.Measure(func() {
					_, err := task.Step(b.Context())
					must.NoError(b, err)
				})
				used += scan
			}
			b.ReportMetric(100*used.Seconds()/(b.Elapsed()+time.Duration(b.N)*task.Every).Seconds(), "%core")
		})
	}
}
