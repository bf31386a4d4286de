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

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/report"
)

// The errors that Run returns after the report.
var (
	// ErrLost means that an accepted send did not arrive.
	ErrLost = errors.New("bench: acknowledged sends did not arrive: see the warnings in the report")
	// ErrAway means that the server at --url could not be reached for a part of the run.
	ErrAway = errors.New("bench: connections to the server failed during the run: see the warnings in the report")
	// ErrNothing means that a round had no accepted sends. The report gives the first failure.
	ErrNothing = errors.New("bench: nothing was accepted in at least one round: see the first failure in the report")
)

// A Scenario is a workload to measure. It is a pointer to a struct that embeds Options and declares
// its own options as tagged fields; see [Prepare].
type Scenario interface {
	// Name returns the name of the command and of the report.
	Name() string
	// Complete sets the defaults and makes the checks that tags cannot express.
	Complete() error
	Common() *Options
	// Execute measures the rounds and adds the findings.
	Execute(ctx context.Context, s *Session) error
}

// Common returns o, so that a Scenario exposes its embedded Options.
func (o *Options) Common() *Options { return o }

// Run measures a scenario and writes the report to w and to the files named in its options.
func Run(ctx context.Context, s Scenario, w io.Writer) error {
	r, err := Measure(ctx, s)
	if r == nil {
		return err
	}
	if writeErr := s.Common().write(r, w); writeErr != nil {
		err = errors.Join(err, fmt.Errorf("bench: write the report: %w", writeErr))
	}
	if hasAny(r, report.Lost) {
		err = errors.Join(err, ErrLost)
	}
	if hasAny(r, report.FailedConnections) && r.Incomplete == "" {
		err = errors.Join(err, ErrAway)
	}
	if hasEmptyRound(r) {
		err = errors.Join(err, ErrNothing)
	}
	return err
}

func hasEmptyRound(r *report.Report) bool {
	return slices.ContainsFunc(r.Rounds, func(round report.Round) bool {
		accepted, known := round.Values[report.Accepted]
		isExplained := round.Incomplete || round.System == report.Direct && round.Values[report.Failed] > 0 // by the receiver's behaviour
		return known && accepted == 0 && !isExplained
	})
}

// errNeedsLinux is the error of Measure on other operating systems.
var errNeedsLinux = errors.New("bench: cannot measure on " + runtime.GOOS + ", which has no /proc: run it on Linux, for instance in a container")

// Measure runs a scenario and returns the report. After an error, it also returns the report if
// anything has been measured. It leaves the calling process with the scheduling policy SCHED_BATCH.
func Measure(ctx context.Context, sc Scenario) (_ *report.Report, err error) {
	if runtime.GOOS != "linux" {
		return nil, errNeedsLinux
	}
	if err := Prepare(sc); err != nil {
		return nil, err
	}
	o := sc.Common()
	if err := o.prepareFiles(); err != nil {
		return nil, err
	}
	if err := o.locateServer(ctx); err != nil {
		return nil, err
	}
	machine := system.DescribeMachine(o.Dir)
	machine.LoadPolicy = system.SetLoadPolicy()
	s := &Session{
		Options: *o,
		Report: &report.Report{
			Format:     report.FormatVersion,
			Scenario:   sc.Name(),
			Quick:      o.Quick,
			Started:    time.Now().UTC(),
			Command:    o.Command,
			Versions:   o.Versions,
			Against:    o.Against,
			Machine:    machine,
			Durability: durability(o),
		},
		Progress: &Progress{w: o.Progress, terminal: o.Terminal},
	}
	s.describeServer()
	if o.Behaviour != "" {
		s.AddSetting("receiver behaviour", o.Behaviour)
	}
	if len(o.EngineFlags) > 0 {
		s.AddSetting("engine flags", strings.Join(o.EngineFlags, " "))
	}
	if len(o.AgainstFlags) > 0 {
		s.AddSetting("flags of against", strings.Join(o.AgainstFlags, " "))
	}
	defer func() { err = errors.Join(err, s.removeStores()) }()
	if err := sc.Execute(ctx, s); err != nil {
		return s.incompleteReport(ctx, err), fmt.Errorf("bench: %s: %w", sc.Name(), err)
	}
	return s.Report, s.takeProfiles(ctx)
}

// incompleteReport returns the report of a run that cause has ended, or nil if it has no results.
func (s *Session) incompleteReport(ctx context.Context, cause error) *report.Report {
	r := s.Report
	if len(r.Rounds)+len(r.Findings) == 0 {
		return nil
	}
	r.Incomplete, _, _ = strings.Cut(cause.Error(), "\n")
	if ctx.Err() != nil {
		r.Incomplete = "it was interrupted"
	}
	return r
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

// hasAny reports whether a count is above zero in any round.
func hasAny(r *report.Report, name string) bool {
	return slices.ContainsFunc(r.Rounds, func(r report.Round) bool { return r.Values[name] > 0 })
}

// RunChild runs a child process of the benchmark in the given role until in is closed.
func RunChild(ctx context.Context, role string, in io.Reader, out io.Writer) error {
	return child.Run(ctx, role, in, out)
}
