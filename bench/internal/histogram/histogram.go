// Package histogram records latencies and summarises them for a report.
package histogram

import (
	"sync"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"

	"github.com/harepost/harepost/bench/report"
)

// The range of a histogram. Values outside it are clamped.
const (
	minLatency = time.Microsecond
	maxLatency = 10 * time.Minute
)

// percents are the percentiles in a report.
var percents = []float64{10, 25, 50, 75, 90, 95, 99, 99.9, 99.99}

// New returns a histogram of microseconds with the given number of significant digits.
// Three digits take 160 KiB, two 24 KiB.
func New(digits int) *hdrhistogram.Histogram {
	return hdrhistogram.New(1, int64(maxLatency/minLatency), digits)
}

// Record adds d to h, clamped to the histogram's range.
func Record(h *hdrhistogram.Histogram, d time.Duration) {
	d = min(max(d, minLatency), maxLatency)
	// RecordValue fails only for values out of range.
	_ = h.RecordValue(int64(d / minLatency))
}

// Summarize summarises a histogram for a report.
func Summarize(h *hdrhistogram.Histogram) report.Distribution {
	const unit = float64(time.Millisecond / minLatency)
	d := report.Distribution{
		Count:  h.TotalCount(),
		MeanMS: h.Mean() / unit,
		MaxMS:  float64(h.Max()) / unit,
	}
	for _, p := range percents {
		d.Quantiles = append(d.Quantiles, report.Quantile{Percent: p, MS: float64(h.ValueAtQuantile(p)) / unit})
	}
	for _, bar := range h.Distribution() {
		if bar.Count > 0 {
			d.Buckets = append(d.Buckets, report.Bucket{MS: float64(bar.To) / unit, Count: bar.Count})
		}
	}
	return d
}

// Quantile returns a percentile of d in milliseconds, or 0 if d does not have it.
func Quantile(d report.Distribution, percent float64) float64 {
	ms, _ := d.At(percent)
	return ms
}

// A Recorder is a histogram for concurrent use. It is sharded to avoid lock contention.
type Recorder struct {
	shards [16]struct {
		mu   sync.Mutex
		hist *hdrhistogram.Histogram
		_    [48]byte // keep the mutexes on cache lines of their own
	}
}

// NewRecorder returns an empty Recorder.
func NewRecorder() *Recorder {
	r := new(Recorder)
	for i := range r.shards {
		r.shards[i].hist = New(3)
	}
	return r
}

// Record adds one latency; key spreads the callers over the shards.
// Record adds d to h, clamped to the histogram's range.
func (r *Recorder) Record(key uint32, d time.Duration) {
	s := &r.shards[key%uint32(len(r.shards))]
	s.mu.Lock()
	defer s.mu.Unlock()
	Record(s.hist, d)
}

// Distribution summarises the latencies recorded so far.
func (r *Recorder) Distribution() report.Distribution {
	all := New(3)
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		all.Merge(s.hist)
		s.mu.Unlock()
	}
	return Summarize(all)
}
