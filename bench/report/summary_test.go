package report

import (
	"strings"
	"testing"
)

func TestSummaryShowsFastestLoadOfSystemUnderTest(t *testing.T) {
	r := Report{Scenario: "throughput"}
	add := func(system, axis string, value, rate float64) {
		r.Rounds = append(r.Rounds, Round{
			System: system, Number: 1, Load: Load{Axis: axis, Value: value},
			Values:    map[string]float64{DeliveredRate: rate, CPU: 25},
			Latencies: map[string]Distribution{"arrival": {Quantiles: []Quantile{{50, 2}, {99, 9}}}},
		})
	}
	check := func(want string) {
		t.Helper()
		var b strings.Builder
		if err := r.WriteText(&b); err != nil || !strings.HasPrefix(b.String(), want) {
			t.Errorf("got %v and\n%s\nwant it to start with\n%s", err, &b, want)
		}
	}
	add(Forwarder, "connections", 256, 50_000)
	check("throughput: forwarder, 256 connections\n")
	add(Engine, "connections", 256, 30_000)
	add(Engine, "connections", 64, 31_000)
	add(Engine, "rate", 40_000, 40_000)
	const head = `throughput: engine, 64 connections

rate        31,000 deliveries a second
latency     2.00 ms from send to arrival at the median, 9.00 ms at p99
`
	check(head + "CPU         0.0250 cores for each 1,000 deliveries a second\n")
	delete(r.Rounds[2].Values, CPU)
	check(head + "CPU         not measured\n")
}
