package cputime

import (
	"math"
	"runtime/metrics"
	"time"
)

// Waits measures how long runnable goroutines wait for a processor. The zero value is ready for
// use by one goroutine.
type Waits struct {
	sample   []metrics.Sample
	previous []uint64 // histogram counts at the last call
}

// Quantile returns a lower bound of the waits' quantile q since the last call. It is 0 if the
// runtime does not measure them.
func (w *Waits) Quantile(q float64) time.Duration {
	if w.sample == nil {
		w.sample = []metrics.Sample{{Name: "/sched/latencies:seconds"}}
	}
	metrics.Read(w.sample)
	if w.sample[0].Value.Kind() != metrics.KindFloat64Histogram {
		return 0
	}
	h := w.sample[0].Value.Float64Histogram()
	if len(w.previous) != len(h.Counts) {
		w.previous = make([]uint64, len(h.Counts))
	}
	total := uint64(0)
	for i, n := range h.Counts {
		w.previous[i] = n - w.previous[i]
		total += w.previous[i]
	}
	below, at := uint64(0), 0
	for at < len(w.previous)-1 && below+w.previous[at] <= uint64(q*float64(total)) {
		below += w.previous[at]
		at++
	}
	copy(w.previous, h.Counts)
	if lower := h.Buckets[at]; total > 0 && !math.IsInf(lower, 0) {
		return time.Duration(lower * float64(time.Second))
	}
	return 0
}
