package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// A session is one run of a scenario.
type session struct {
	options  Options
	report   *report.Report
	progress *progress
	profiled []plan // the first plan of each system
}

// withoutBreakers disables circuit breakers, which would suppress the failing attempts that a
// scenario measures. --engine-flag can override it.
func (s *session) withoutBreakers() {
	s.set("breakers", "off, since the receiver fails on purpose")
	s.options.EngineFlags = append([]string{"--breaker-failures=0"}, s.options.EngineFlags...)
}

// set adds a setting to the report.
func (s *session) set(name string, value any) {
	s.report.Settings = append(s.report.Settings, report.Setting{Name: name, Value: fmt.Sprint(value)})
}

func (s *session) note(format string, args ...any) {
	s.report.Notes = append(s.report.Notes, fmt.Sprintf(format, args...))
}

func (s *session) find(name string, value float64, unit string, better report.Direction) {
	s.report.Findings = append(s.report.Findings, report.Finding{Name: name, Value: value, Unit: unit, Better: better})
}

// addRound adds a round to the report and prints it as progress.
func (s *session) addRound(r report.Round) {
	s.report.Rounds = append(s.report.Rounds, r)
	s.progress.round(r)
}

// interleave measures each plan once per round, with new processes and a new data directory.
func (s *session) interleave(ctx context.Context, plans ...plan) error {
	for number := 1; number <= s.options.Rounds; number++ {
		for _, p := range inOrder(plans, number) {
			if err := s.add(ctx, p, number); err != nil {
				return err
			}
		}
	}
	return nil
}

// inOrder returns plans in the order of a round: A B C, C B A, A C B, B C A, and so on.
//
// A fixed order would favour some plans: the machine drifts, and one plan can use up a virtual
// machine's CPU or disk allowance for the next. Over four rounds, the last two plans run first
// equally often and follow the first plan equally often.
func inOrder[T any](plans []T, number int) []T {
	order := slices.Clone(plans)
	if last := len(order) - 1; last > 0 && (number-1)%4 >= 2 {
		order[last-1], order[last] = order[last], order[last-1]
	}
	if number%2 == 0 {
		slices.Reverse(order)
	}
	return order
}

// add measures one round and adds it to the report.
func (s *session) add(ctx context.Context, p plan, number int) error {
	r, err := s.measure(ctx, p, number)
	if err != nil {
		return fmt.Errorf("%s, %s, round %d: %w", p.name(), p.load, number, err)
	}
	s.addRound(r)
	if !slices.ContainsFunc(s.profiled, func(known plan) bool { return known.system == p.system }) {
		s.profiled = append(s.profiled, p)
	}
	return nil
}

// rounds returns the finished rounds of a system under a load.
func (s *session) rounds(system string, load report.Load) []report.Round {
	var of []report.Round
	for _, r := range s.report.Rounds {
		if r.System == system && r.Load == load {
			of = append(of, r)
		}
	}
	return of
}

// median returns the median of values, or 0 if there are none.
func median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	v := slices.Sorted(slices.Values(values))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// medianOf returns the median of a value over rounds.
func medianOf(rounds []report.Round, number func(report.Round) float64) float64 {
	var values []float64
	for _, r := range rounds {
		values = append(values, number(r))
	}
	return median(values)
}

// measureCeiling records the generator's maximum rate for this load against a trivial server.
func (s *session) measureCeiling(ctx context.Context, o GeneratorOptions) (err error) {
	var ready serverReady
	p, err := startPart(ctx, s.options.Child, roleTrivial, struct{}{}, &ready)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.close()) }()
	s.progress.passing("measuring the generator's limit …")
	o.URL, o.Targets, o.Rate = "http://"+ready.Addr, []string{"http://127.0.0.1:1/"}, Rate{}
	o.Batch = 0 // the trivial server has no batch API
	o.Warmup = sized(&s.options, 100*time.Millisecond, 500*time.Millisecond)
	o.Duration = sized(&s.options, 500*time.Millisecond, 3*time.Second)
	g, err := startGenerator(ctx, s.options.Child, o)
	if err != nil {
		return err
	}
	done, err := g.wait()
	if err != nil {
		return err
	}
	c := &report.Ceiling{RequestsPerSecond: perSecond(done.MeasuredAccepted, done.MeasuredTime), Connections: o.Connections}
	if done.Attempted > 0 {
		c.CPUSecondsPerMillion = g.cpu.Seconds() / float64(done.Attempted) * 1e6
	}
	s.report.Ceiling = c
	s.progress.line("the generator alone reaches %.0f requests/s, at %.1f µs CPU each", c.RequestsPerSecond, c.CPUSecondsPerMillion)
	return nil
}
