package scenario

import (
	"context"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Batch compares the batch API with single sends. The forwarders always get single sends.
type Batch struct {
	bench.Options
	Lanes
	Receivers
	Payload           load.Sizes `name:"payload" default:"300" help:"Payload size in bytes, as in bench throughput."`
	Sizes             []int      `name:"batch" sep:"," placeholder:"N" full:"100,1000" quick:"100" range:"1..10000" help:"Sends per batch; each value is measured separately."`
	Connections       int        `name:"connections" default:"16" range:"1..10000" help:"Connections that send batches."`
	SingleConnections int        `name:"single-connections" default:"256" range:"1..10000" help:"Connections for the comparison with single sends."`
}

// Name implements bench.Scenario.
func (b *Batch) Name() string { return "batch" }

// Complete implements bench.Scenario.
func (b *Batch) Complete() error {
	b.DefaultSystems(report.Forwarder, report.LogOnly, report.Engine)
	bench.SetDefault(&b.Rounds, bench.Sized(&b.Options, 1, 3))
	return b.applyTo(&b.Options)
}

// Execute implements bench.Scenario.
func (b *Batch) Execute(ctx context.Context, s *bench.Session) error {
	if err := probeSend(ctx, s); err != nil {
		return err
	}
	b.traffic().describe(s)
	s.AddSetting("connections with batches", b.Connections)
	s.AddSetting("connections with single sends", b.SingleConnections)
	s.AddNote("Response latency is per request, so it covers a whole batch. Batch 1 uses POST /v1/send. The forwarders always get single sends.")
	if err := s.MeasureCeiling(ctx, b.traffic().plan(&b.Options, "", report.Load{}, b.SingleConnections).Generator); err != nil {
		return err
	}
	for _, size := range append([]int{1}, b.Sizes...) {
		var plans []bench.Plan
		for _, system := range b.Systems {
			plans = append(plans, b.batchPlan(system, size))
		}
		if err := s.Interleave(ctx, plans...); err != nil {
			return err
		}
	}
	return nil
}

func (b *Batch) batchPlan(system string, size int) bench.Plan {
	at := report.Load{Axis: "batch", Value: float64(size), Unit: "sends"}
	if size == 1 || report.IsBaseline(system) {
		return b.traffic().plan(&b.Options, system, at, b.SingleConnections)
	}
	p := b.traffic().plan(&b.Options, system, at, b.Connections)
	p.Generator.Batch = size
	return p
}

func (b *Batch) traffic() *Traffic { return &Traffic{Lanes: b.Lanes, Payload: b.Payload} }
