package bench

import (
	"errors"

	"github.com/harepost/harepost/bench/report"
)

// Lanes selects the accounts and destinations of a load.
type Lanes struct {
	Accounts int  `name:"accounts" default:"1" range:"1..10000" help:"Accounts that take turns sending."`
	Hosts    int  `name:"hosts" default:"1" range:"1..1024" help:"Destinations that each account sends to."`
	HTTPS    bool `name:"https" help:"Deliver over HTTPS, with certificates that the benchmark creates."`
}

// Traffic describes the sends of a scenario.
type Traffic struct {
	Lanes
	Payload Sizes   `name:"payload" default:"300" help:"Payload size in bytes: 300, uniform:100-10000, lognormal:300,p99=64KiB (median first), or mix:300x90,64KiBx10 (sizes and weights)."`
	Rate    Rate    `name:"rate" placeholder:"RATE" help:"Run an open loop at this many sends per second: 2000, a ramp 100..10000, or steps 1000,2000,4000. Default: a closed loop in bench throughput, otherwise a moderate rate."`
	Poisson bool    `name:"poisson" help:"Space the sends of an open loop randomly instead of evenly."`
	Repeat  float64 `name:"repeat" default:"0" help:"Fraction of requests that repeat the previous one with its idempotency key: 0 to below 1."`
	Ordered int     `name:"ordering-keys" default:"0" help:"Number of ordering keys to spread the sends over; 0 for none."`
	Seed    uint64  `name:"seed" default:"1" help:"Seed for --poisson."`
}

func (t *Traffic) check() error {
	if t.Poisson && t.Rate.IsZero() {
		return errors.New("bench: --poisson requires --rate")
	}
	return nil
}

// plan returns the plan for a system under this traffic.
func (t *Traffic) plan(o *Options, system string, at report.Load, connections int) plan {
	hosts := t.Hosts
	if system == report.Direct {
		hosts = min(hosts, connections) // each connection posts to one host
	}
	receiver := ReceiverOptions{Targets: hosts}
	if t.HTTPS {
		receiver = ReceiverOptions{TLSTargets: hosts}
	}
	return plan{
		system: system, load: at, accounts: t.Accounts,
		receiver: receiver,
		generator: GeneratorOptions{
			Connections: connections, Payload: t.Payload, Rate: t.Rate, Poisson: t.Poisson, Repeat: t.Repeat, OrderingKeys: t.Ordered,
			Warmup: *o.Warmup, Duration: o.Duration, Seed: t.Seed,
		},
	}
}

// plans returns a plan for each of the systems in o.
func (t *Traffic) plans(o *Options, at report.Load, connections int) (plans []plan) {
	for _, name := range o.Systems {
		plans = append(plans, t.plan(o, name, at, connections))
	}
	return plans
}

// describe adds the load to the report's settings.
func (t *Traffic) describe(s *session) {
	loop := "closed"
	if !t.Rate.IsZero() {
		loop = "open, " + t.Rate.String() + " sends/s, evenly"
		if t.Poisson {
			loop = "open, " + t.Rate.String() + " sends/s, Poisson"
		}
	}
	s.set("loop", loop)
	if t.Payload.String() != "" {
		s.set("payload", t.Payload)
	}
	s.set("accounts", t.Accounts)
	s.set("hosts", t.Hosts)
	if t.HTTPS {
		s.set("targets", "https")
	}
	if t.Repeat > 0 {
		s.set("repeated keys", t.Repeat)
	}
	if t.Ordered > 0 {
		s.set("ordering keys", t.Ordered)
	}
	s.set("warm-up", *s.options.Warmup)
	s.set("measured", s.options.Duration)
}
