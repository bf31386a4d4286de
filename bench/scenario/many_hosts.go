package scenario

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// ManyHosts spreads a closed loop over so many destinations that each is rarely used. It measures hosts
// that respond immediately, which its findings describe, and hosts that respond after 200 ms.
type ManyHosts struct {
	bench.Options
	Hosts       int  `name:"hosts" placeholder:"N" full:"100000" quick:"2000" range:"1..1048576" help:"Destinations."`
	HTTPS       bool `name:"https" help:"Deliver over HTTPS, with certificates that the benchmark creates."`
	Addresses   bool `name:"addresses" help:"Use IP addresses as targets, instead of names from the benchmark's name server."`
	Connections int  `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator, which runs a closed loop."`
}

// Name implements bench.Scenario.
func (m *ManyHosts) Name() string { return "many-hosts" }

// Complete implements bench.Scenario.
func (m *ManyHosts) Complete() error {
	bench.SetDefault(&m.Duration, bench.Sized(&m.Options, 4*time.Second, time.Minute))
	return engineOnly(&m.Options)
}

// Execute implements bench.Scenario.
func (m *ManyHosts) Execute(ctx context.Context, s *bench.Session) error {
	receiver, scheme := target.Options{Hosts: m.Hosts, Names: !m.Addresses}, "http"
	if m.HTTPS {
		receiver.TLSTargets, scheme = 1, "https"
	}
	known := fmt.Sprintf("by names that a name server of the harness tells, each for %d s", target.NameTTL)
	if m.Addresses {
		known = "by addresses"
	}
	s.AddSetting("hosts", fmt.Sprintf("%d, %s, %s", m.Hosts, scheme, known))
	s.AddSetting("loop", fmt.Sprintf("closed, %d connections", m.Connections))
	at := report.Load{Axis: "hosts", Value: float64(m.Hosts)}
	immediate := bench.Plan{
		System: report.Engine, Load: at, Accounts: 1, Receiver: receiver,
		Generator: load.Options{
			Connections: m.Connections, Payload: load.FixedSize(300),
			Warmup: *m.Warmup, Duration: m.Duration,
		},
	}
	delayed := immediate
	delayed.Load.Variant = "responding after 200 ms"
	delayed.Setup = func(_ context.Context, st *bench.Testbed) error {
		for i, url := range st.Targets {
			st.Targets[i] = target.WithBehaviour(url, "delay=200ms")
		}
		return nil
	}
	if err := s.Interleave(ctx, immediate, delayed); err != nil {
		return err
	}
	rounds := s.Rounds(report.Engine, at)
	number := func(name string) float64 {
		return bench.MedianOf(rounds, metricOf(name))
	}
	s.AddFinding("deliveries to each host", number(report.Arrived)/float64(m.Hosts), "", report.Neither)
	high := func(name string) float64 {
		return bench.MedianOf(rounds, func(r report.Round) float64 { return maxOf(r.Timeline, name) })
	}
	s.AddFinding("most open connections", high(report.Open), "", report.Neither)
	s.AddFinding("most goroutines", high(report.Goroutines), "", report.Lower)
	s.AddFinding("most file descriptors", high(report.Descriptors), "", report.Lower)
	if !m.Addresses {
		s.AddFinding("most DNS questions/s", high(report.LookupRate), "", report.Lower)
		s.AddFinding("DNS questions to each host", number(report.Lookups)/float64(m.Hosts), "", report.Lower)
	}
	s.AddFinding("peak RSS per host", number(report.PeakRSS)/float64(m.Hosts), "B", report.Lower)
	return nil
}
