package scenario

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Cluster compares three nodes with one, in closed loops and in an open loop at Rate (default
// 1,000/s; quick: 200/s). It then kills the leader repeatedly and times the failovers. With
// EntryBytes or InFlight, it instead compares each combination with a default cluster.
//
// The nodes share this machine's CPUs and disk, so the ratio shows the cost of replication and not
// the capacity of three machines.
type Cluster struct {
	bench.Options
	Traffic
	Connections []int        `name:"connections" sep:"," placeholder:"N" full:"256,64" quick:"32" range:"1..10000" help:"Connections of the closed loops; each value is measured separately."`
	Failovers   int          `name:"failovers" placeholder:"N" help:"How many times to kill the leader; negative for never. Default: 10; with --quick 1."`
	EntryBytes  []load.Bytes `name:"entry-bytes" sep:"," placeholder:"SIZE" help:"Compare these values of --cluster-entry-bytes, such as 16KiB,2MiB, with the default. The open loop and the failovers then run only with --rate and --failovers."`
	InFlight    []int        `name:"in-flight" sep:"," placeholder:"N" help:"Compare these values of --cluster-entries-in-flight. With --entry-bytes, every combination is measured."`
}

// Name implements bench.Scenario.
func (c *Cluster) Name() string { return "cluster" }

// Complete implements bench.Scenario.
func (c *Cluster) Complete() error {
	if c.URL != "" {
		return errors.New("bench: this scenario starts its own cluster: remove --url")
	}
	if c.compares() {
		c.DefaultSystems(report.Cluster)
		bench.SetDefault(&c.Failovers, -1)
	} else {
		c.DefaultSystems(report.Engine, report.Cluster)
		bench.SetDefault(&c.Failovers, bench.Sized(&c.Options, 1, 10))
		if c.Rate.IsZero() {
			c.Rate = load.ConstantRate(bench.Sized(&c.Options, 200.0, 1000))
		}
	}
	if !slices.Contains(c.Systems, report.Cluster) {
		return fmt.Errorf("bench: --systems is %v, but must include cluster", c.Systems)
	}
	if c.Failovers > 1000 {
		return fmt.Errorf("bench: --failovers is %d, want at most 1,000", c.Failovers)
	}
	return c.check()
}

// compares reports whether the run compares cluster settings.
func (c *Cluster) compares() bool { return len(c.EntryBytes)+len(c.InFlight) > 0 }

// plans returns a plan for each system and for each combination of settings.
func (c *Cluster) plans(at report.Load, connections int) (plans []bench.Plan) {
	plans = c.Traffic.plans(&c.Options, at, connections)
	if !c.compares() {
		return plans
	}
	sizes, counts := c.EntryBytes, c.InFlight
	if len(sizes) == 0 {
		sizes = []load.Bytes{0} // the default
	}
	if len(counts) == 0 {
		counts = []int{0}
	}
	for _, size := range sizes {
		for _, count := range counts {
			p := c.plan(&c.Options, report.Cluster, at, connections)
			p.Label, p.Flags = entrySetting(size, count)
			plans = append(plans, p)
		}
	}
	return plans
}

// entrySetting returns the name and flags for a combination of settings. 0 keeps a default.
func entrySetting(size load.Bytes, inFlight int) (name string, flags []string) {
	if size > 0 {
		flags = append(flags, fmt.Sprintf("--cluster-entry-bytes=%d", size))
	}
	if inFlight > 0 {
		flags = append(flags, fmt.Sprintf("--cluster-entries-in-flight=%d", inFlight))
	}
	switch {
	case inFlight == 0:
		return size.String(), flags
	case size == 0:
		return fmt.Sprintf("%d in flight", inFlight), flags
	}
	return fmt.Sprintf("%s×%d", size, inFlight), flags
}

// Execute implements bench.Scenario.
func (c *Cluster) Execute(ctx context.Context, s *bench.Session) error {
	c.describe(s)
	s.AddNote("The three nodes, the generator and the receiver share this machine. Sends go to the leader.")
	if c.compares() {
		s.AddNote("A name such as 64KiB×2 means a cluster with that entry size and number of entries in flight. The system named cluster has the defaults.")
	}
	if err := s.MeasureCeiling(ctx, c.plan(&c.Options, "", report.Load{}, c.Connections[0]).Generator); err != nil {
		return err
	}
	for _, connections := range c.Connections {
		at := report.Load{Axis: "connections", Value: float64(connections)}
		plans := c.plans(at, connections)
		for i := range plans {
			plans[i].Generator.Rate, plans[i].Generator.Poisson = load.Rate{}, false
		}
		if err := s.Interleave(ctx, plans...); err != nil {
			return err
		}
		c.addShares(s, at)
	}
	if !c.Rate.IsZero() {
		rate := report.Load{Axis: "rate", Unit: "/s", Value: c.Rate.Steps()[0]}
		if err := s.Interleave(ctx, c.plans(rate, c.Connections[0])...); err != nil {
			return err
		}
	}
	return c.failOver(ctx, s)
}

// addShares reports the rates of three nodes relative to one node.
func (c *Cluster) addShares(s *bench.Session, at report.Load) {
	one, three := s.Rounds(report.Engine, at), s.Rounds(report.Cluster, at)
	for _, of := range []struct{ name, rate string }{{"accepted/s", report.AcceptedRate}, {"delivered/s", report.DeliveredRate}} {
		if shares := pairedRatios(three, one, metricOf(of.rate)); len(shares) > 0 {
			addRatio(s, fmt.Sprintf("%s of three nodes, against one, %s", of.name, at), report.Higher, shares)
		}
	}
}

// failOver starts an idle cluster and times its failovers.
func (c *Cluster) failOver(ctx context.Context, s *bench.Session) (err error) {
	if c.Failovers < 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	st, err := bench.NewTestbed(ctx, s.Options, bench.TestbedOptions{System: report.Cluster})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	var took []time.Duration
	for range c.Failovers {
		var d time.Duration
		if d, err = st.System.FailOver(ctx, st.Targets[0]); err != nil {
			break
		}
		took = append(took, d)
	}
	if len(took) == 0 {
		return err
	}
	slices.Sort(took)
	s.AddSetting("failovers", len(took))
	s.AddFinding("accepted again after the leader was killed, median", bench.Millis(took[(len(took)-1)/2]), "ms", report.Lower)
	s.AddFinding("accepted again after the leader was killed, longest", bench.Millis(took[len(took)-1]), "ms", report.Lower)
	return err
}
