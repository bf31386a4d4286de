package report

import (
	"io"
	"regexp"
	"strings"
	"testing"
)

func TestSummaryShowsFastestLoadOfSystemUnderTest(t *testing.T) {
	r := Report{Scenario: "throughput"}
	add := func(system, axis string, value, rate float64) {
		r.Rounds = append(r.Rounds, Round{
			System: system, Number: 1, Load: Load{Axis: axis, Value: value},
			Values:    map[string]float64{AcceptedRate: rate + 1, DeliveredRate: rate, CPU: 25},
			Latencies: map[string]Distribution{"arrival": {MaxMS: 30, Quantiles: []Quantile{{50, 2}, {99, 9}, {99.9, 12}}}},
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

accepted    31,001 sends accepted a second
delivered   31,000 deliveries a second
latency     9.00 ms to the arrival at p99; p50 2.00 ms, p99.9 12.0 ms, max 30.0 ms
lost        0 of the accepted sends, in the whole run
`
	check(head + "CPU         0.0250 cores for each 1,000 deliveries a second\n")
	delete(r.Rounds[2].Values, CPU)
	check(head + "\n")
}

// A benchmark's report shows a stall in any round.
func TestStallInOneRoundShows(t *testing.T) {
	r := Report{Scenario: "throughput"}
	for number := 1; number <= 3; number++ {
		for _, system := range []string{LogOnly, Engine} {
			tail := 10.0
			if system == Engine && number == 2 {
				tail = 2000
			}
			d := Distribution{Count: 1000, MaxMS: tail, Quantiles: []Quantile{{50, 1}, {99, tail}, {99.9, tail}}, Buckets: []Bucket{{1, 900}, {tail, 100}}}
			r.Rounds = append(r.Rounds, Round{
				System: system, Number: number, Values: map[string]float64{AcceptedRate: 5, DeliveredRate: 5},
				Latencies: map[string]Distribution{"answer": d, "arrival": d},
			})
		}
	}
	check := func(write func(io.Writer) error, inOrder ...string) {
		t.Helper()
		var b strings.Builder
		if err := write(&b); err != nil || !regexp.MustCompile("(?s)"+strings.Join(inOrder, ".*")).MatchString(b.String()) || strings.Contains(b.String(), "buckets") {
			t.Errorf("%v; want %q in\n%s", err, inOrder, &b)
		}
	}
	check(r.WriteJSON, `"arrival_p99_ms":{"median":10,"min":10,"max":2000`, `"latencies":{"answer":{"count":3000`, `{"percent":99,"ms":2000}`)
	check(r.WriteText, "2,000 ms to the 202 at p99", "2,000 ms to the arrival at p99", `engine +1.00 +2,000 +2,000 +2,000`, `engine / log-only +1.00 +200 `, "log-only +a baseline")
	check(r.WriteHTML, "sends accepted a second", "deliveries a second", ">2,000 ms<", ">lost<", "engine / log-only", "a baseline", `2,000 \(10.0 to 2,000\)`)
}
