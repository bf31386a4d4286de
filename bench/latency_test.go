package bench

import (
	"math"
	"testing"
	"time"
)

func TestLatencyHistogram(t *testing.T) {
	r := newLatencyRecorder()
	for ms := range 1000 {
		r.record(uint32(ms), time.Duration(ms+1)*time.Millisecond)
	}
	r.record(0, 0)
	r.record(0, 100*longestLatency) // clamped, not dropped
	s := r.distribution()
	near := func(name string, got, want float64) {
		if math.Abs(got-want) > want/100 {
			t.Errorf("%s is %.3f ms, want %.3f", name, got, want)
		}
	}
	near("p50", quantile(s, 50), 500)
	near("p99", quantile(s, 99), 990)
	near("max", s.MaxMS, float64(longestLatency.Milliseconds()))
	if s.Count != 1002 {
		t.Errorf("%d recorded, want 1,002", s.Count)
	}
}
