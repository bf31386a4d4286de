package scenario

import (
	"context"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Payload runs a closed loop for each of several payload sizes.
type Payload struct {
	bench.Options
	Lanes
	Receivers
	Connections int   `name:"connections" default:"64" range:"1..10000" help:"Connections of the generator."`
	Sizes       []int `name:"sizes" sep:"," placeholder:"BYTES" full:"102,307,1024,4096,16384,65536,262144" quick:"102,4096,65536" range:"1..524288" help:"Payload sizes; each is measured separately."`
}

// Name implements bench.Scenario.
func (p *Payload) Name() string { return "payload" }

// Complete implements bench.Scenario.
func (p *Payload) Complete() error {
	p.DefaultSystems(report.Forwarder, report.LogOnly, report.Engine)
	bench.SetDefault(&p.Rounds, bench.Sized(&p.Options, 1, 3))
	return p.applyTo(&p.Options)
}

// Execute implements bench.Scenario.
func (p *Payload) Execute(ctx context.Context, s *bench.Session) error {
	if err := probeSend(ctx, s); err != nil {
		return err
	}
	t := Traffic{Lanes: p.Lanes}
	t.describe(s)
	s.AddSetting("connections", p.Connections)
	ceiling := t.plan(&p.Options, "", report.Load{}, p.Connections).Generator
	ceiling.Payload = load.FixedSize(p.Sizes[0])
	if err := s.MeasureCeiling(ctx, ceiling); err != nil {
		return err
	}
	for _, size := range p.Sizes {
		t.Payload = load.FixedSize(size)
		plans := t.plans(&p.Options, report.Load{Axis: "payload", Value: float64(size), Unit: "B"}, p.Connections)
		if err := s.Interleave(ctx, plans...); err != nil {
			return err
		}
	}
	return nil
}
