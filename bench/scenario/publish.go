package scenario

import (
	"context"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Publish compares QStash's publish with signed sends of the same payloads, in a closed loop.
type Publish struct {
	bench.Options
	Lanes
	Payload     load.Sizes `name:"payload" default:"300" help:"Payload size in bytes, as in bench throughput."`
	Connections int        `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator."`
	Profiles    string     `name:"profile-dir" placeholder:"DIR" help:"Run an extra round of publish and write its CPU profile to this directory."`
}

// Name implements bench.Scenario.
func (p *Publish) Name() string { return "publish" }

// Complete implements bench.Scenario.
func (p *Publish) Complete() error {
	bench.SetDefault(&p.ProfileDir, p.Profiles)
	bench.SetDefault(&p.Rounds, bench.Sized(&p.Options, 2, 4))
	return buildsOnly(&p.Options)
}

// Execute implements bench.Scenario.
func (p *Publish) Execute(ctx context.Context, s *bench.Session) error {
	traffic := Traffic{Lanes: p.Lanes, Payload: p.Payload, Sign: true}
	traffic.describe(s)
	send := traffic.plan(&p.Options, report.Engine, report.Load{Axis: "connections", Value: float64(p.Connections)}, p.Connections)
	publish := send
	publish.Generator.Publish, publish.Load.Variant = true, "publish"
	if err := s.MeasureCeiling(ctx, send.Generator); err != nil {
		return err
	}
	if err := s.Interleave(ctx, publish, send); err != nil {
		return err
	}
	published, sent := s.Rounds(report.Engine, publish.Load), s.Rounds(report.Engine, send.Load)
	addRatio(s, "delivered/s, publish against a signed send", report.Higher, pairedRatios(published, sent, metricOf(report.DeliveredRate)))
	addRatio(s, "CPU per delivery, publish against a signed send", report.Lower, pairedRatios(published, sent, metricOf(report.CPU)))
	return nil
}
