package scenario

import (
	"context"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// FanOut compares messages to several endpoints with signed single sends to the same URLs.
type FanOut struct {
	bench.Options
	Endpoints   int        `name:"endpoints" default:"10" range:"1..1024" help:"Endpoints that receive each message."`
	Payload     load.Sizes `name:"payload" default:"300" help:"Payload size in bytes, as in bench throughput."`
	Connections int        `name:"connections" default:"256" range:"1..10000" help:"Connections of the generator, which runs a closed loop."`
	Profiles    string     `name:"profile-dir" placeholder:"DIR" help:"Write a CPU profile of an extra round with messages to this directory."`
}

// Name implements bench.Scenario.
func (f *FanOut) Name() string { return "fan-out" }

// Complete implements bench.Scenario.
func (f *FanOut) Complete() error {
	bench.SetDefault(&f.Rounds, bench.Sized(&f.Options, 1, 4))
	bench.SetDefault(&f.ProfileDir, f.Profiles)
	return engineOnly(&f.Options)
}

// Execute implements bench.Scenario.
func (f *FanOut) Execute(ctx context.Context, s *bench.Session) error {
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: f.Endpoints}, Payload: f.Payload}
	traffic.describe(s)
	s.AddNote("Counts and rates are in deliveries, %d for each message. All are signed. Only messages have an idempotency key.", f.Endpoints)
	at := report.Load{Axis: "connections", Value: float64(f.Connections)}
	sends := traffic.plan(&f.Options, report.Engine, at, f.Connections)
	messages := withMessages(sends, 1)
	sends.Label, messages.Label = "sends", "messages"
	sends.Generator.Sign = true
	if err := s.Interleave(ctx, messages, sends); err != nil {
		return err
	}
	ratios := func(metric string) []float64 {
		return pairedRatios(s.Rounds(messages.Label, at), s.Rounds(sends.Label, at), metricOf(metric))
	}
	addRatio(s, "delivered/s, messages against sends", report.Higher, ratios(report.DeliveredRate))
	addRatio(s, "CPU per delivery, messages against sends", report.Lower, ratios(report.CPU))
	return nil
}

// withMessages returns p with messages instead of sends. Each application has an endpoint for each
// of the receiver's targets.
func withMessages(p bench.Plan, applications int) bench.Plan {
	p.Generator.Applications, p.Receiver.FanOut = applications, true
	p.Setup = func(ctx context.Context, st *bench.Testbed) error {
		return load.CreateApplications(ctx, st.System.URL, st.System.Keys[0], applications, st.Targets)
	}
	return p
}
