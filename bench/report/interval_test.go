package report

import (
	"io"
	"strings"
	"testing"

	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/test/must"
)

// The ranks are those of the sign test at 5 %.
func TestIntervalOfMedianHasRanksOfSignTest(t *testing.T) {
	for n, want := range map[int]*Interval{
		0: nil, 5: nil, 6: {1, 6}, 8: {1, 8}, 9: {2, 8}, 12: {3, 10}, 24: {7, 18}, 100: {40, 61}, 2000: {956, 1045},
	} {
		var values []float64
		for i := range n {
			values = append(values, float64(n-i))
		}
		must.Equal(t, phrase.Plural(n, "value", "values"), MedianInterval(values), want)
	}
}

func TestReportsShowIntervalsFromSixRoundsOn(t *testing.T) {
	r := Report{Scenario: "throughput"}
	check := func(write func(io.Writer) error, shown bool, wanted ...string) {
		t.Helper()
		var b strings.Builder
		must.NoError(t, write(&b))
		for _, want := range wanted {
			if strings.Contains(b.String(), want) != shown {
				t.Errorf("with %d rounds, want %t for %q in\n%s", len(r.Rounds)/2, shown, want, &b)
			}
		}
	}
	var ratios []float64
	for number := 1; number <= 6; number++ {
		n, at := float64(number), Load{Axis: "connections", Value: 64}
		r.Rounds = append(r.Rounds,
			Round{System: Engine, Load: at, Number: number, Values: map[string]float64{DeliveredRate: 100 * n, CPU: n}},
			Round{System: Against, Load: at, Number: number, Values: map[string]float64{DeliveredRate: 100, CPU: 10}})
		ratios = append(ratios, 3*n)
		r.Findings = []Finding{{Name: "a ratio", Value: 10, Interval: MedianInterval(ratios)}}
		for _, write := range []func(io.Writer) error{r.WriteText, r.WriteHTML} {
			check(write, number == 6, "confidence",
				"delivered/s, engine / against, 64 connections: 3.50 (95 % confidence: 1.00 to 6.00)",
				"CPU per delivery, engine / against, 64 connections: 0.350 (95 % confidence: 0.100 to 0.600)",
				"(95 % confidence: 3.00 to 18.0)")
		}
		check(r.WriteJSON, number == 6, `"interval":{"low":1,"high":6}`, `"interval":{"low":3,"high":18}`)
	}
}
