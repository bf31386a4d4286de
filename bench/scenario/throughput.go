package scenario

import (
	"cmp"
	"context"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
)

// Throughput loads each system in a closed loop, or in an open loop if Rate is set.
type Throughput struct {
	bench.Options
	Traffic
	Receivers
	Connections []int  `name:"connections" sep:"," placeholder:"N" full:"256,64" quick:"64" range:"1..10000" help:"Connections of the generator; each value is measured separately."`
	Profiles    string `name:"profile-dir" placeholder:"DIR" help:"Run an extra round of each system and write its CPU profile to this directory."`
}

// Name implements bench.Scenario.
func (t *Throughput) Name() string { return "throughput" }

// Complete implements bench.Scenario.
func (t *Throughput) Complete() error {
	t.ProfileDir = cmp.Or(t.Profiles, t.ProfileDir)
	t.DefaultSystems(report.Forwarder, report.LogOnly, report.Engine)
	return cmp.Or(t.check(), t.applyTo(&t.Options))
}

// Execute implements bench.Scenario.
func (t *Throughput) Execute(ctx context.Context, s *bench.Session) error {
	if err := probeSend(ctx, s); err != nil {
		return err
	}
	t.describe(s)
	if err := s.MeasureCeiling(ctx, t.plan(&t.Options, "", report.Load{}, t.Connections[0]).Generator); err != nil {
		return err
	}
	for i, connections := range t.Connections {
		plans := t.plans(&t.Options, report.Load{Axis: "connections", Value: float64(connections)}, connections)
		if i == 0 { // the connections change nothing that is stored
			for k := range plans {
				plans[k].Run = runAndMeasureStore(s)
			}
		}
		if err := s.Interleave(ctx, plans...); err != nil {
			return err
		}
		addStoreFindings(s, plans)
	}
	return nil
}
