package bench

import (
	"context"
	"fmt"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// ManyHosts spreads a closed loop over so many destinations that each is rarely used.
type ManyHosts struct {
	Options
	Hosts       int  `name:"hosts" placeholder:"N" full:"100000" quick:"2000" range:"1..1048576" help:"Destinations."`
	HTTPS       bool `name:"https" help:"Deliver over HTTPS, with certificates that the benchmark creates."`
	Addresses   bool `name:"addresses" help:"Use IP addresses as targets, instead of names from the benchmark's name server."`
	Connections int  `name:"connections" placeholder:"N" full:"256" quick:"64" range:"1..10000" help:"Connections of the generator, which runs a closed loop."`
}

// name implements bench.Scenario.
func (m *ManyHosts) name() string { return "many-hosts" }

// complete implements bench.Scenario.
func (m *ManyHosts) complete() error {
	setDefault(&m.Duration, sized(&m.Options, 4*time.Second, time.Minute))
	return engineOnly(&m.Options)
}

// play implements bench.Scenario.
func (m *ManyHosts) play(ctx context.Context, s *session) error {
	receiver, scheme := ReceiverOptions{Hosts: m.Hosts, Names: !m.Addresses}, "http"
	if m.HTTPS {
		receiver.TLSTargets, scheme = 1, "https"
	}
	known := fmt.Sprintf("by names that a name server of the harness tells, each for %d s", nameTTL)
	if m.Addresses {
		known = "by addresses"
	}
	s.set("hosts", fmt.Sprintf("%d, %s, %s", m.Hosts, scheme, known))
	s.set("loop", fmt.Sprintf("closed, %d connections", m.Connections))
	at := report.Load{Axis: "hosts", Value: float64(m.Hosts)}
	err := s.interleave(ctx, plan{
		system: report.Engine, load: at, accounts: 1, receiver: receiver,
		generator: GeneratorOptions{
			Connections: m.Connections, Payload: FixedSize(300),
			Warmup: *m.Warmup, Duration: m.Duration,
		},
	})
	if err != nil {
		return err
	}
	rounds := s.rounds(report.Engine, at)
	number := func(name string) float64 {
		return medianOf(rounds, metricOf(name))
	}
	s.find("deliveries to each host", number(report.Arrived)/float64(m.Hosts), "", report.Neither)
	most := func(name string) float64 {
		return medianOf(rounds, func(r report.Round) float64 { return mostOf(r.Timeline, name) })
	}
	s.find("most open connections", most(report.Open), "", report.Neither)
	s.find("most goroutines", most(report.Goroutines), "", report.Lower)
	s.find("most file descriptors", most(report.Descriptors), "", report.Lower)
	if !m.Addresses {
		s.find("most DNS questions/s", most(report.LookupRate), "", report.Lower)
		s.find("DNS questions to each host", number(report.Lookups)/float64(m.Hosts), "", report.Lower)
	}
	s.find("peak RSS per host", number(report.PeakRSS)/float64(m.Hosts), "B", report.Lower)
	return nil
}
