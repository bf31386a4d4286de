package bench

import (
	"context"

	"github.com/harepost/harepost/bench/report"
)

// Payload runs a closed loop for each of several payload sizes.
type Payload struct {
	Options
	Lanes
	Connections int   `name:"connections" default:"64" range:"1..10000" help:"Connections of the generator."`
	Sizes       []int `name:"sizes" sep:"," placeholder:"BYTES" full:"102,307,1024,4096,16384,65536,262144" quick:"102,4096,65536" range:"1..524288" help:"Payload sizes; each is measured separately."`
}

// name implements bench.Scenario.
func (p *Payload) name() string { return "payload" }

// complete implements bench.Scenario.
func (p *Payload) complete() error {
	p.measures(report.Forwarder, report.Engine)
	setDefault(&p.Rounds, sized(&p.Options, 1, 3))
	return nil
}

// play implements bench.Scenario.
func (p *Payload) play(ctx context.Context, s *session) error {
	t := Traffic{Lanes: p.Lanes}
	t.describe(s)
	s.set("connections", p.Connections)
	ceiling := t.plan(&p.Options, "", report.Load{}, p.Connections).generator
	ceiling.Payload = FixedSize(p.Sizes[0])
	if err := s.measureCeiling(ctx, ceiling); err != nil {
		return err
	}
	for _, size := range p.Sizes {
		t.Payload = FixedSize(size)
		plans := t.plans(&p.Options, report.Load{Axis: "payload", Value: float64(size), Unit: "B"}, p.Connections)
		if err := s.interleave(ctx, plans...); err != nil {
			return err
		}
	}
	return nil
}
