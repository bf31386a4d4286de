package bench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// The errors that Run returns after the report.
var (
	// ErrLost means that an accepted send did not arrive.
	ErrLost = errors.New("bench: acknowledged sends were lost")
	// ErrNothing means that a round had no accepted sends. The report gives the first failure.
	ErrNothing = errors.New("bench: a round in which nothing was accepted")
)

// A Scenario is a workload to measure. It is a pointer to a struct that embeds Options and declares
// its own options as tagged fields; see [Prepare].
type Scenario interface {
	name() string
	// complete sets the defaults and makes the checks that tags cannot express.
	complete() error
	common() *Options
	play(ctx context.Context, s *session) error
}

// common returns o, so that a Scenario exposes its embedded Options.
func (o *Options) common() *Options { return o }

// Run measures a scenario and writes the report to w and to the files named in its options.
func Run(ctx context.Context, s Scenario, w io.Writer) error {
	r, err := Measure(ctx, s)
	if r == nil {
		return err
	}
	if writeErr := s.common().write(r, w); writeErr != nil {
		err = errors.Join(err, fmt.Errorf("bench: write the report: %w", writeErr))
	}
	if lost(r) {
		err = errors.Join(err, ErrLost)
	}
	if nothing(r) {
		err = errors.Join(err, ErrNothing)
	}
	return err
}

func nothing(r *report.Report) bool {
	return slices.ContainsFunc(r.Rounds, func(round report.Round) bool {
		accepted, known := round.Values[report.Accepted]
		return known && accepted == 0
	})
}

// errNeedsLinux is the error of Measure on other operating systems.
var errNeedsLinux = errors.New("bench: cannot measure on " + runtime.GOOS + ", which has no /proc and no epoll: run it on Linux, for instance in a container")

// Measure runs a scenario and returns the report. If only profiling fails, it returns both the
// report and an error. It leaves the calling process with the scheduling policy SCHED_BATCH.
func Measure(ctx context.Context, sc Scenario) (*report.Report, error) {
	if runtime.GOOS != "linux" {
		return nil, errNeedsLinux
	}
	if err := sc.complete(); err != nil {
		return nil, err
	}
	o := sc.common()
	machine := describeMachine(o.Dir)
	machine.LoadPolicy = setLoadPolicy()
	s := &session{
		options: *o,
		report: &report.Report{
			Format:     report.FormatVersion,
			Scenario:   sc.name(),
			Quick:      o.Quick,
			Started:    time.Now().UTC(),
			Command:    o.Command,
			Versions:   o.Versions,
			Against:    o.Against,
			Machine:    machine,
			Durability: durability(o),
		},
		progress: &progress{w: o.Progress, terminal: o.Terminal},
	}
	if inMemory[s.report.Machine.Filesystem] {
		s.note("The data directories are in memory: syncs cost nothing here, and these numbers show nothing about a disk.")
	}
	if len(o.EngineFlags) > 0 {
		s.set("engine flags", strings.Join(o.EngineFlags, " "))
	}
	if len(o.AgainstFlags) > 0 {
		s.set("flags of against", strings.Join(o.AgainstFlags, " "))
	}
	if err := sc.play(ctx, s); err != nil {
		return nil, fmt.Errorf("bench: %s: %w", sc.name(), err)
	}
	return s.report, s.takeProfiles(ctx)
}

// durability describes the guarantee behind a 202 of the measured system.
func durability(o *Options) string {
	switch {
	case slices.Contains(o.Systems, report.Cluster):
		return "synced: a 202 leaves when its send is in the log and the log's file is synced (fdatasync); in a cluster, on a majority of the nodes"
	case slices.Contains(o.Systems, report.Engine):
		return "synced: a 202 leaves when its send is in the log and the log's file is synced (fdatasync)"
	case slices.Contains(o.Systems, report.Server):
		return "whatever the server at " + o.URL + " was started with"
	}
	return "none"
}

// lost reports whether any round lost an accepted send.
func lost(r *report.Report) bool {
	return slices.ContainsFunc(r.Rounds, func(r report.Round) bool { return r.Values[report.Lost] > 0 })
}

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
	s.report.Rounds = append(s.report.Rounds, r)
	s.progress.round(r)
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
