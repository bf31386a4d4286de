package scenario

import (
	"context"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// Messages creates messages with idempotency keys and event ids in a closed loop. Each application
// has one endpoint, and all endpoints are on one host.
type Messages struct {
	bench.Options
	Applications int        `name:"applications" placeholder:"N" full:"1000" quick:"100" range:"1..1000000" help:"Applications, each with one endpoint."`
	Payload      load.Sizes `name:"payload" default:"300" help:"Payload size in bytes, as in bench throughput."`
	Connections  int        `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator, which runs a closed loop."`
	Profiles     string     `name:"profile-dir" placeholder:"DIR" help:"Run an extra round of each system and write its CPU profile to this directory."`
}

// Name implements bench.Scenario.
func (m *Messages) Name() string { return "messages" }

// Complete implements bench.Scenario.
func (m *Messages) Complete() error {
	bench.SetDefault(&m.ProfileDir, m.Profiles)
	m.DefaultSystems(report.Forwarder, report.LogOnly, report.Engine)
	return nil
}

// Execute implements bench.Scenario.
func (m *Messages) Execute(ctx context.Context, s *bench.Session) error {
	traffic := Traffic{Lanes: Lanes{Accounts: 1, Hosts: 1}, Payload: m.Payload}
	traffic.describe(s)
	s.AddSetting("applications", m.Applications)
	s.AddNote("Each message has a random idempotency key and a random eventId. The forwarders get plain sends with the same payloads.")
	plans := traffic.plans(&m.Options, report.Load{Axis: "connections", Value: float64(m.Connections)}, m.Connections)
	for i, p := range plans {
		if !report.IsBaseline(p.System) {
			plans[i] = withMessages(p, m.Applications)
			plans[i].Generator.EventIDs = true
		}
	}
	return s.Interleave(ctx, plans...)
}
