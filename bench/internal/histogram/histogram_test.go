package histogram

import (
	"math"
	"testing"
	"time"
)

func TestLatencyHistogram(t *testing.T) {
	r := NewRecorder()
	for ms := range 1000 {
		r.Record(uint32(ms), time.Duration(ms+1)*time.Millisecond)
	}
	r.Record(0, 0)
	r.Record(0, 100*maxLatency) // clamped, not dropped
	s := r.Distribution()
	near := func(name string, got, want float64) {
		if math.Abs(got-want) > want/100 {
			t.Errorf("%s is %.3f ms, want %.3f", name, got, want)
		}
	}
	near("p50", Quantile(s, 50), 500)
	near("p99", Quantile(s, 99), 990)
	near("max", s.MaxMS, float64(maxLatency.Milliseconds()))
	if s.Count != 1002 {
		t.Errorf("%d recorded, want 1,002", s.Count)
	}
}
