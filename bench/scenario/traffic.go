package scenario

import (
	"errors"
	"fmt"
	"strings"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// Lanes selects the accounts and destinations of a load.
type Lanes struct {
	Accounts int  `name:"accounts" default:"1" range:"1..10000" help:"Accounts that take turns sending."`
	Hosts    int  `name:"hosts" default:"1" range:"1..1024" help:"Destinations that each account sends to."`
	HTTPS    bool `name:"https" help:"Deliver over HTTPS, with certificates that the benchmark creates."`
}

// Receivers has the flag with which a team models its own receivers.
type Receivers struct {
	ReceiverBehaviour string `name:"receiver-behaviour" placeholder:"WORDS" help:"How the receivers respond, such as delay=200ms,fail=0.01:503. Other words are fail-first=2:500, retry-after=5 and capacity=100:429. Default: with 200, immediately."`
}

// applyTo checks the behaviour, and sets it for all rounds.
func (r *Receivers) applyTo(o *bench.Options) error {
	o.Behaviour = r.ReceiverBehaviour
	switch {
	case o.Behaviour == "":
		return nil
	case strings.Contains(o.Behaviour, "/"): // the receiver would ignore the rest
		return fmt.Errorf("bench: --receiver-behaviour %q has a slash: separate its words with commas", o.Behaviour)
	}
	return target.CheckBehaviour("--receiver-behaviour", o.Behaviour)
}

// Traffic describes the sends of a scenario.
type Traffic struct {
	Lanes
	Payload load.Sizes `name:"payload" default:"300" help:"Payload size in bytes: 300, uniform:100-10000, lognormal:300,p99=64KiB (median first), or mix:300x90,64KiBx10 (sizes and weights)."`
	Rate    load.Rate  `name:"rate" placeholder:"RATE" help:"Run an open loop at this many sends per second: 2000, a ramp 100..10000, or steps 1000,2000,4000. Default: a closed loop in bench throughput, otherwise a moderate rate."`
	Poisson bool       `name:"poisson" help:"Space the sends of an open loop randomly instead of evenly."`
	Sign    bool       `name:"sign" help:"Have every send signed."`
	Keyed   bool       `name:"idempotency-keys" help:"Give every send a random idempotency key."`
	Repeat  float64    `name:"repeat" default:"0" help:"Fraction of requests that repeat the previous one with its idempotency key: 0 to below 1."`
	Ordered int        `name:"ordering-keys" default:"0" help:"Number of ordering keys to spread the sends over; 0 for none."`
	Seed    uint64     `name:"seed" default:"1" help:"Seed for --poisson."`
}

func (t *Traffic) check() error {
	if t.Poisson && t.Rate.IsZero() {
		return errors.New("bench: --poisson requires --rate")
	}
	return nil
}

// plan returns the plan for a system under this traffic.
func (t *Traffic) plan(o *bench.Options, system string, at report.Load, connections int) bench.Plan {
	hosts := t.Hosts
	if system == report.Direct {
		hosts = min(hosts, connections) // each connection posts to one host
	}
	receiver := target.Options{Targets: hosts}
	if t.HTTPS {
		receiver = target.Options{TLSTargets: hosts}
	}
	return bench.Plan{
		System: system, Load: at, Accounts: t.Accounts,
		Receiver: receiver,
		Generator: load.Options{
			Connections: connections, Payload: t.Payload, Rate: t.Rate, Poisson: t.Poisson, Repeat: t.Repeat, OrderingKeys: t.Ordered,
			Sign: t.Sign, Idempotent: t.Keyed, Warmup: *o.Warmup, Duration: o.Duration, Seed: t.Seed,
		},
	}
}

// plans returns a plan for each of the systems in o.
func (t *Traffic) plans(o *bench.Options, at report.Load, connections int) (plans []bench.Plan) {
	for _, name := range o.Systems {
		plans = append(plans, t.plan(o, name, at, connections))
	}
	return plans
}

// describe adds the load to the report's settings.
func (t *Traffic) describe(s *bench.Session) {
	loop := "closed"
	if !t.Rate.IsZero() {
		loop = "open, " + t.Rate.String() + " sends/s, evenly"
		if t.Poisson {
			loop = "open, " + t.Rate.String() + " sends/s, Poisson"
		}
	}
	s.AddSetting("loop", loop)
	if t.Payload.String() != "" {
		s.AddSetting("payload", t.Payload)
	}
	s.AddSetting("accounts", t.Accounts)
	s.AddSetting("hosts", t.Hosts)
	if t.HTTPS {
		s.AddSetting("targets", "https")
	}
	if t.Sign {
		s.AddSetting("signed", "all")
	}
	if t.Keyed {
		s.AddSetting("idempotency keys", "random")
	}
	if t.Repeat > 0 {
		s.AddSetting("repeated keys", t.Repeat)
	}
	if t.Ordered > 0 {
		s.AddSetting("ordering keys", t.Ordered)
	}
	s.AddSetting("warm-up", *s.Options.Warmup)
	s.AddSetting("measured", s.Options.Duration)
}
