package report

import (
	"maps"
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	check := func(want string, change func(*Report)) {
		t.Helper()
		r := sampleThroughput(1)
		if had := strings.Join(r.Warnings(), "\n"); had != "" {
			t.Errorf("a good report warns: %s", had)
		}
		change(r)
		if got := strings.Join(r.Warnings(), "\n"); want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("warns %q, want %q", got, want)
		}
	}
	check("ACKNOWLEDGED SENDS LOST: 1", func(r *Report) { r.Rounds[7].Values[Lost] = 1 })
	asked := func(pending, unknown float64) func(*Report) {
		return func(r *Report) {
			maps.Copy(r.Rounds[7].Values, map[string]float64{Lost: 5, MissingPending: pending, MissingFailed: 0, MissingUnknown: unknown})
		}
	}
	check("LOST: 2\n5 acknowledged sends did not arrive. The server was asked about 5: 3 pending, 0 failed, 2 unknown", asked(3, 2))
	check("LOST: at least 2", asked(1, 2))
	check("could not be asked", asked(0, 0))
	with := func(overload bool, values map[string]float64) func(*Report) {
		return func(r *Report) {
			for i := range r.Rounds {
				r.Rounds[i].Overload = overload
				maps.Copy(r.Rounds[i].Values, values)
			}
		}
	}
	check("only 75.0 of the 200 sends a second that were asked for were accepted\n", with(false, map[string]float64{AskedRate: 200, AcceptedRate: 75}))
	check("raise --connections", with(false, map[string]float64{AskedRate: 200, AcceptedRate: 75, BusyShare: 99}))
	check("", with(false, map[string]float64{AskedRate: 200, AcceptedRate: 195, LongestPause: 40, Failed: 1, LimitedShare: 20}))
	check("", with(false, map[string]float64{AskedRate: 1, AcceptedRate: 0.9, Accepted: 12}))
	check("15 of the sends were refused (5 with 429, 10 with 503)", with(false, map[string]float64{Refused: 3, Refused429: 1, Refused503: 2}))
	check("", with(true, map[string]float64{AskedRate: 200, AcceptedRate: 75, Refused: 3, Refused503: 3}))
	check("nothing was accepted for 2,000 ms; every accepted send has arrived", with(false, map[string]float64{LongestPause: 2000}))
	check("for 300 ms; 2 of the accepted sends have not arrived", with(false, map[string]float64{LongestPause: 300, Failed: 1, UnderWay: 2}))
	check("--hosts", with(false, map[string]float64{LimitedShare: 90}))
	check("INCOMPLETE: it was interrupted", func(r *Report) { r.Incomplete = "it was interrupted" })
	check("3 requests matched no send", func(r *Report) { r.Rounds[2].Values[Strangers] = 3 })
	check("in memory", func(r *Report) { r.Machine.Filesystem = "ramfs" })
	check("repeat it on an idle machine", func(r *Report) { r.Machine.LoadAverage = "0.51" })
	check("", func(r *Report) { r.Machine.LoadAverage = "" })
	check("could not run as SCHED_BATCH", func(r *Report) { r.Machine.LoadPolicy = "operation not permitted" })
	check("", func(r *Report) { r.Machine.LoadPolicy = "" }) // as in a report of an older program
	check("have the same version", func(r *Report) { r.Against = &Program{"old/harepost", r.Versions} })
	check("", func(r *Report) { r.Against = &Program{"old/harepost", Versions{}} })
	check("1,500 ms behind its schedule", func(r *Report) { r.Rounds[0].Values[GeneratorLateMax] = 1500 })
	check("a smoke test", func(r *Report) { r.Quick = true })
	check("only 2 rounds of some systems", func(r *Report) { r.Rounds = r.Rounds[:4] })
	check("nothing was measured", func(r *Report) { r.Rounds = nil })
}

func TestGeneratorThatIsTheLimitGetsNoAdviceToRaiseConnections(t *testing.T) {
	for name, tc := range map[string]struct {
		lateMS, ceiling float64
		isLimit         bool
	}{"starved": {900, 50_000, true}, "above its maximum": {3, 4000, true}, "healthy": {3, 50_000, false}} {
		values := map[string]float64{AskedRate: 5000, AcceptedRate: 2000, Accepted: 10_000, BusyShare: 95, GeneratorLateMax: tc.lateMS}
		r := Report{Ceiling: &Ceiling{RequestsPerSecond: tc.ceiling}, Rounds: []Round{{System: Engine, Number: 1, Values: values}}}
		text := strings.Join(r.Warnings(), "\n")
		if strings.Contains(text, "the generator is the limit") != tc.isLimit || strings.Contains(text, "--connections") == tc.isLimit {
			t.Errorf("%s: %s", name, text)
		}
	}
}

// The ceiling counts requests, so a batch counts once. Direct is exempt from the warning.
func TestCeilingWarnings(t *testing.T) {
	near := func(system string, load Load, rate float64) int {
		r := &Report{
			Ceiling: &Ceiling{RequestsPerSecond: 1000},
			Rounds:  []Round{{System: system, Number: 1, Load: load, Values: map[string]float64{AcceptedRate: rate}}},
		}
		return len(r.ceilingWarnings())
	}
	connections, batch := Load{Axis: "connections", Value: 64}, Load{Axis: "batch", Value: 100}
	if near(Engine, connections, 710) != 1 || near(Engine, connections, 690) != 0 {
		t.Error("70 % of the ceiling is not where the warning begins")
	}
	if near(Direct, connections, 990) != 0 {
		t.Error("unexpected warning for Direct")
	}
	if near(Engine, batch, 50_000) != 0 || near(Engine, batch, 80_000) != 1 {
		t.Error("a batch is not counted as one request")
	}
}

func TestRemarksAreBounded(t *testing.T) {
	var r Report
	for range maxRemarks + 7 {
		r.Rounds = append(r.Rounds, Round{System: Engine, Number: 1, Values: map[string]float64{Failed: 2}})
	}
	got := r.remarks()
	if len(got) != maxRemarks+1 || got[maxRemarks] != "and 7 rounds more" {
		t.Errorf("%d remarks, the last is %q", len(got), got[len(got)-1])
	}
	if want := "2 failed and not accepted, first failure: no reason known"; !strings.Contains(got[0], want) {
		t.Errorf("%q, want %q in it", got[0], want)
	}
}

func TestPeaksSurviveThinning(t *testing.T) {
	var timeline []Sample
	for i := range 100_000 {
		v := 100.0
		if i == 77_777 {
			v = 9000
		}
		timeline = append(timeline, Sample{int64(i), map[string]float64{Pending: v}})
	}
	points := timelinePoints(Pending, timeline)
	peak, last := 0.0, -1.0
	for _, p := range points {
		peak = max(peak, p.y)
		if p.x < last {
			t.Fatalf("the line turns back from %v to %v", last, p.x)
		}
		last = p.x
	}
	if len(points) > maxPoints || peak != 9000 {
		t.Errorf("%d points with a peak of %v", len(points), peak)
	}
}
