package scenario

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"sync/atomic"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Tracing compares plain sends without tracing and with 1 % of them sampled, in a closed loop.
type Tracing struct {
	bench.Options
	Payload     load.Sizes `name:"payload" default:"300" help:"Payload size in bytes, as in bench throughput."`
	Connections int        `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator."`
	Profiles    string     `name:"profile-dir" placeholder:"DIR" help:"Run an extra traced round and write the server's CPU profile to this directory."`
}

// Name implements bench.Scenario.
func (t *Tracing) Name() string { return "tracing" }

// Complete implements bench.Scenario.
func (t *Tracing) Complete() error {
	bench.SetDefault(&t.ProfileDir, t.Profiles)
	bench.SetDefault(&t.Rounds, bench.Sized(&t.Options, 1, 8))
	return buildsOnly(&t.Options)
}

// Execute implements bench.Scenario.
func (t *Tracing) Execute(ctx context.Context, s *bench.Session) error {
	var exported atomic.Int64
	collector, err := harness.NewReceiver("127.0.0.1", http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body) // a server that is stopped may not finish
		exported.Add(n)
	}))
	if err != nil {
		return err
	}
	defer collector.Close()
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Payload: t.Payload}
	traffic.describe(s)
	s.AddNote("Every send has a traceparent, of which 1 %% are sampled. The collector discards the spans, as if it ran on another machine.")
	plan := func(system, variant string) bench.Plan {
		p := traffic.plan(&t.Options, system, report.Load{Axis: "connections", Value: float64(t.Connections), Variant: variant}, t.Connections)
		p.Generator.Traceparents = true
		return p
	}
	on, untraced := plan(report.Engine, "1 % traced"), plan(report.Engine, "off")
	on.Env = []string{"OTEL_EXPORTER_OTLP_ENDPOINT=" + collector.URL(), "OTEL_BSP_SCHEDULE_DELAY=200"}
	// The order of the rounds is balanced for the last two plans.
	plans := []bench.Plan{on, untraced}
	if t.Against != nil {
		plans = slices.Insert(plans, 0, plan(report.Against, "off"))
	}
	if err := s.MeasureCeiling(ctx, on.Generator); err != nil {
		return err
	}
	if err := s.Interleave(ctx, plans...); err != nil {
		return err
	}
	if exported.Load() == 0 {
		return errors.New("bench: the server has exported no span, so its rounds say nothing about tracing")
	}
	traced, off := s.Rounds(report.Engine, on.Load), s.Rounds(report.Engine, untraced.Load)
	addRatio(s, "delivered/s, 1 % traced against off", report.Higher, pairedRatios(traced, off, metricOf(report.DeliveredRate)))
	addRatio(s, "CPU, 1 % traced against off", report.Lower, pairedRatios(traced, off, metricOf(report.CPU)))
	return nil
}
