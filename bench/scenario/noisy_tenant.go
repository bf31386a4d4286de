package scenario

import (
	"context"
	"errors"
	"fmt"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/report"
)

// NoisyTenant measures quiet accounts beside one that sends a hundred times as much, and then as
// fast as it can. As a control, the same noise also goes through a forwarder, which separates
// contention for the CPUs from interference inside the engine.
type NoisyTenant struct {
	bench.Options
	Accounts         int     `name:"quiet-accounts" default:"10" range:"1..10000" help:"Quiet accounts."`
	Quiet            float64 `name:"quiet-rate" placeholder:"N" full:"50" quick:"20" help:"Sends per second of each quiet account."`
	QuietConnections int     `name:"quiet-connections" default:"16" range:"1..10000" help:"Connections shared by the quiet accounts."`
	Times            float64 `name:"times" default:"100" help:"Rate of the noisy account, as a multiple of --quiet-rate."`
	NoisyConnections int     `name:"noisy-connections" default:"64" range:"1..10000" help:"Connections of the noisy account."`
	Flood            int     `name:"flood-connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the noisy account when it sends as fast as it can."`
}

// Name implements bench.Scenario.
func (n *NoisyTenant) Name() string { return "noisy-tenant" }

// Complete implements bench.Scenario.
func (n *NoisyTenant) Complete() error {
	bench.SetDefault(&n.Rounds, bench.Sized(&n.Options, 1, 3))
	return errors.Join(
		atLeast("--quiet-rate × --quiet-accounts", n.Quiet*float64(n.Accounts), 1),
		atLeast("--quiet-rate × --times", n.Quiet*n.Times, 1),
		engineOnly(&n.Options))
}

// quietBeside labels the rounds of the quiet accounts.
func (n *NoisyTenant) quietBeside(what string) report.Load {
	return report.Load{Axis: "quiet", Value: n.Quiet * float64(n.Accounts), Unit: "/s", Variant: what}
}

// noises returns the kinds of background traffic. The first is none.
func (n *NoisyTenant) noises() []noise {
	rate := n.Quiet * n.Times
	noisy := openLoop(rate, n.NoisyConnections)
	at := func(variant string) report.Load {
		return report.Load{Axis: "noisy", Value: rate, Unit: "/s", Variant: variant}
	}
	return []noise{
		{quiet: "alone"},
		{quiet: "beside noise elsewhere", flows: []flow{{
			at: at("through a forwarder"), account: n.Accounts, forwarded: true, generator: noisy,
		}}},
		{quiet: "beside the noisy account", flows: []flow{{
			at: at(""), account: n.Accounts, overload: true, generator: noisy,
		}}},
		{quiet: "beside a flood", flows: []flow{{
			at: report.Load{Axis: "flood", Value: float64(n.Flood), Unit: " connections"}, account: n.Accounts, overload: true,
			generator: load.Options{Connections: n.Flood, Payload: load.FixedSize(300)},
		}}},
	}
}

// A noise is traffic that runs concurrently with the quiet accounts.
type noise struct {
	quiet string // variant of the quiet accounts' rounds
	flows []flow
}

// Execute implements bench.Scenario.
func (n *NoisyTenant) Execute(ctx context.Context, s *bench.Session) error {
	s.AddSetting("quiet accounts", fmt.Sprintf("%d, %g sends/s each", n.Accounts, n.Quiet))
	s.AddSetting("noisy account", fmt.Sprintf("%g sends/s", n.Quiet*n.Times))
	s.AddSetting("flood", fmt.Sprintf("one account, a closed loop of %d connections", n.Flood))
	s.AddNote("\"Noise elsewhere\" sends the noisy load to a forwarder instead of the engine. It shows the effect of sharing only the machine.")
	noises := n.noises()
	for number := 1; number <= n.Rounds; number++ {
		for _, noise := range noises {
			quiet := flow{at: n.quietBeside(noise.quiet), accounts: n.Accounts, generator: openLoop(n.Quiet*float64(n.Accounts), n.QuietConnections)}
			if _, err := measureFlows(ctx, s, number, append([]flow{quiet}, noise.flows...), nil); err != nil {
				return err
			}
		}
	}
	alone := n.quietBeside(noises[0].quiet)
	for _, noise := range noises[1:] {
		for _, latency := range []string{bench.LatencyResponse, bench.LatencyArrival} {
			name := fmt.Sprintf("quiet %s p99, %s against alone", latency, noise.quiet)
			addSlowdown(s, name, n.quietBeside(noise.quiet), alone, percentile(latency, 99))
		}
	}
	for _, latency := range []string{bench.LatencyResponse, bench.LatencyArrival} {
		name := fmt.Sprintf("quiet %s p99, %s against %s", latency, noises[2].quiet, noises[1].quiet)
		addSlowdown(s, name, n.quietBeside(noises[2].quiet), n.quietBeside(noises[1].quiet), percentile(latency, 99))
	}
	return nil
}
