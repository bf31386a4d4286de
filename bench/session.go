package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// A Session is one run of a scenario.
type Session struct {
	Options  Options
	Report   *report.Report
	Progress *Progress
	profiled []Plan // the first plan of each system
	stores   []*AgedStore
}

// DisableBreakers disables circuit breakers, which would suppress the failing attempts that a
// scenario measures. --engine-flag can override it.
func (s *Session) DisableBreakers() {
	s.AddSetting("breakers", "off, since the receiver fails on purpose")
	s.Options.EngineFlags = append([]string{"--breaker-failures=0"}, s.Options.EngineFlags...)
}

// AddSetting adds a setting to the report.
func (s *Session) AddSetting(name string, value any) {
	s.Report.Settings = append(s.Report.Settings, report.Setting{Name: name, Value: fmt.Sprint(value)})
}

// AddNote adds a note to the report.
func (s *Session) AddNote(format string, args ...any) {
	s.Report.Notes = append(s.Report.Notes, fmt.Sprintf(format, args...))
}

// AddFinding adds a finding to the report.
func (s *Session) AddFinding(name string, value float64, unit string, better report.Direction) {
	s.Report.Findings = append(s.Report.Findings, report.Finding{Name: name, Value: value, Unit: unit, Better: better})
}

// AddRound adds a round to the report and prints it as progress.
func (s *Session) AddRound(r report.Round) {
	s.Report.Rounds = append(s.Report.Rounds, r)
	s.Progress.Round(r)
}

// Interleave measures each plan once per round, with new processes and a new data directory.
func (s *Session) Interleave(ctx context.Context, plans ...Plan) error {
	for number := 1; number <= s.Options.Rounds; number++ {
		for _, p := range inOrder(plans, number) {
			if err := s.MeasureRound(ctx, p, number); err != nil {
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

// MeasureRound measures one round and adds it to the report.
func (s *Session) MeasureRound(ctx context.Context, p Plan, number int) error {
	r, err := s.measure(ctx, p, number)
	if r.Values != nil {
		s.AddRound(r)
	}
	if err != nil {
		return fmt.Errorf("%s, %s, round %d: %w", p.name(), p.Load, number, err)
	}
	if !slices.ContainsFunc(s.profiled, func(known Plan) bool { return known.System == p.System }) {
		s.profiled = append(s.profiled, p)
	}
	return nil
}

// Rounds returns the finished rounds of a system under a load.
func (s *Session) Rounds(system string, load report.Load) []report.Round {
	var of []report.Round
	for _, r := range s.Report.Rounds {
		if r.System == system && r.Load == load {
			of = append(of, r)
		}
	}
	return of
}

// Median returns the median of values, or 0 if there are none.
func Median(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	v := slices.Sorted(slices.Values(values))
	return (v[(len(v)-1)/2] + v[len(v)/2]) / 2
}

// MedianOf returns the median of a value over rounds.
func MedianOf(rounds []report.Round, number func(report.Round) float64) float64 {
	var values []float64
	for _, r := range rounds {
		values = append(values, number(r))
	}
	return Median(values)
}

// MeasureCeiling records the generator's maximum rate for this load against a trivial server.
func (s *Session) MeasureCeiling(ctx context.Context, o load.Options) (err error) {
	var ready child.ServerReady
	p, err := child.Start(ctx, s.Options.Child, child.RoleTrivial, struct{}{}, &ready)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, p.Close()) }()
	s.Progress.Status("measuring the generator's limit …")
	o.URL, o.Targets, o.Rate = "http://"+ready.Addr, []string{"http://127.0.0.1:1/"}, load.Rate{}
	o.Batch = 0 // the trivial server has no batch API
	o.Warmup = Sized(&s.Options, 100*time.Millisecond, 500*time.Millisecond)
	o.Duration = Sized(&s.Options, 500*time.Millisecond, 3*time.Second)
	g, err := child.StartGenerator(ctx, s.Options.Child, o)
	if err != nil {
		return err
	}
	done, err := g.Wait()
	if err != nil {
		return err
	}
	c := &report.Ceiling{RequestsPerSecond: PerSecond(done.MeasuredAccepted, done.MeasuredTime), Connections: o.Connections}
	if done.Attempted > 0 {
		c.CPUSecondsPerMillion = g.CPU.Seconds() / float64(done.Attempted) * 1e6
	}
	s.Report.Ceiling = c
	s.Progress.Line("the generator alone reaches %.0f requests/s, at %.1f µs CPU each", c.RequestsPerSecond, c.CPUSecondsPerMillion)
	return nil
}
