package histogram

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/report"
)

func TestPoolEqualsOneHistogramOfAllSends(t *testing.T) {
	random, all := rand.New(rand.NewPCG(1, 2)), New(3)
	var rounds []report.Round
	for i, sends := range []int{5000, 0, 70, 20_000} {
		h := New(3)
		for range sends {
			d := time.Duration(random.ExpFloat64() * 1e6 * math.Pow(30, float64(i%3)))
			Record(h, d)
			Record(all, d)
		}
		rounds = append(rounds, report.Round{Latencies: map[string]report.Distribution{"a": Summarize(h)}})
	}
	got, want := report.Pool(rounds, "a"), Summarize(all)
	if want.Buckets = nil; !slices.Equal(got.Quantiles, want.Quantiles) || got.MaxMS != want.MaxMS || got.Count != want.Count || math.Abs(got.MeanMS-want.MeanMS) > 1e-6 {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
