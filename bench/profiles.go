package bench

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/bench/stages"
)

// takeProfiles profiles each system in an extra round and reports the CPU per delivery stage.
// Profiling costs CPU, so the total comes from the earlier rounds and only the shares from the
// profile.
func (s *Session) takeProfiles(ctx context.Context) error {
	if s.Options.ProfileDir == "" {
		return nil
	}
	var columns []stages.Column
	for _, p := range s.profiled {
		if !slices.Contains([]string{report.Engine, report.Against, report.Forwarder, report.LogOnly}, p.System) {
			continue // it cannot be profiled
		}
		c, err := s.takeProfile(ctx, p)
		if err != nil {
			return fmt.Errorf("bench: profile of %s: %w", p.System, err)
		}
		s.addStageFindings(&c)
		columns = append(columns, c)
	}
	return s.printStages(columns)
}

func (s *Session) takeProfile(ctx context.Context, p Plan) (c stages.Column, err error) {
	p.profile = profilePath(s.Options.ProfileDir, p.System, p.Generator.Connections)
	r, err := s.measure(ctx, p, 0)
	if err != nil {
		return c, err
	}
	if r.Values[report.Accepted] == 0 {
		return c, fmt.Errorf("nothing was accepted; the first failure: %s", r.FirstFailure)
	}
	s.Progress.Line("profile of %s: %s", p.System, p.profile)
	f, err := os.Open(p.profile)
	if err != nil {
		return c, err
	}
	defer f.Close()
	b, err := stages.Read(f)
	if err != nil {
		return c, err
	}
	us := MedianOf(s.Rounds(p.name(), p.Load), func(r report.Round) float64 { return r.Values[report.CPU] })
	return stages.Column{
		Name: p.System, Breakdown: *b, PerDelivery: time.Duration(us * float64(time.Microsecond)),
	}, nil
}

// minKernel is the smallest kernel time of a stage that does not round to zero in a report.
const minKernel = 50 * time.Nanosecond

// addStageFindings adds the cost of each stage and serial section to the report.
func (s *Session) addStageFindings(c *stages.Column) {
	if c.Total.CPU == 0 || c.PerDelivery == 0 {
		s.AddNote("There are no stages for %s: its profile has no samples, or it made no deliveries.", c.Name)
		return
	}
	find := func(name string, d time.Duration) {
		s.AddFinding(c.Name+" CPU: "+name, float64(d)/float64(time.Microsecond), "µs", report.Lower)
	}
	for _, stage := range stages.All {
		cost := c.Of(stage)
		if cost.CPU > 0 {
			find(string(stage), cost.CPU)
		}
		if cost.Kernel >= minKernel {
			find(string(stage)+", in the kernel", cost.Kernel)
		}
	}
	all := c.All()
	s.AddFinding(c.Name+" CPU: share of the kernel", 100*float64(all.Kernel)/float64(all.CPU), "%", report.Neither)
	for _, cost := range c.Serial() {
		name := c.Name + " serial section: " + cost.Section
		s.AddFinding(name, cost.US, "µs", report.Lower)
		s.AddFinding(name+", fills one core at", cost.Rate, "/s", report.Higher)
	}
}

// printStages prints the stages of all systems side by side.
func (s *Session) printStages(columns []stages.Column) error {
	if len(columns) == 0 {
		return nil
	}
	var text strings.Builder
	if err := stages.WriteText(&text, columns); err != nil {
		return err
	}
	s.Progress.Line("%s", strings.TrimSuffix(text.String(), "\n"))
	return nil
}

// profilePath returns the path of a system's CPU profile.
func profilePath(dir, system string, connections int) string {
	return filepath.Join(dir, fmt.Sprintf("%s-c%d.prof", system, connections))
}
