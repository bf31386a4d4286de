package scenario

import (
	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/report"
)

// pairedRatios divides each round's value by the value of the base round with the same index.
func pairedRatios(rounds, base []report.Round, value func(report.Round) float64) (ratios []float64) {
	for i := range min(len(rounds), len(base)) {
		if n := value(base[i]); n > 0 {
			ratios = append(ratios, value(rounds[i])/n)
		}
	}
	return ratios
}

// addRatio adds the median of ratios as a finding, with its interval, or a note if there are none.
func addRatio(s *bench.Session, name string, better report.Direction, ratios []float64) {
	if len(ratios) == 0 {
		s.AddNote("%s: the baseline rounds have no value to compare with.", name)
		return
	}
	s.Report.Findings = append(s.Report.Findings, report.Finding{
		Name: name, Value: bench.Median(ratios), Unit: "×", Better: better, Interval: report.MedianInterval(ratios),
	})
}

// addSlowdown adds the ratio of the engine's latency under two loads as a finding.
func addSlowdown(s *bench.Session, name string, at, base report.Load, value func(report.Round) float64) {
	addRatio(s, name, report.Lower, pairedRatios(s.Rounds(report.Engine, at), s.Rounds(report.Engine, base), value))
}

// metricOf returns a function that reads a metric from a round.
func metricOf(name string) func(report.Round) float64 {
	return func(r report.Round) float64 { return r.Values[name] }
}

// percentile returns a function that reads a latency percentile from a round.
func percentile(latency string, percent float64) func(report.Round) float64 {
	return func(r report.Round) float64 { return histogram.Quantile(r.Latencies[latency], percent) }
}

// percentileOfAll returns a latency percentile over the sends of all rounds.
func percentileOfAll(rounds []report.Round, latency string, percent float64) float64 {
	return histogram.Quantile(report.Pool(rounds, latency), percent)
}

// maxOf returns the maximum of a metric in a timeline.
func maxOf(samples []report.Sample, name string) (high float64) {
	for _, s := range samples {
		high = max(high, s.Values[name])
	}
	return high
}
