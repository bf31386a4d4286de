package scenario

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/system"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
)

// A flow is the traffic from one generator to one receiver. Concurrent flows share an engine but
// have separate receivers, so that losses and latencies are counted per flow.
type flow struct {
	at        report.Load // labels the flow's rounds
	account   int         // index of its first account
	accounts  int         // number of accounts; default 1
	receiver  target.Options
	behaviour string // how its targets respond; empty means 200
	// targets selects the URLs to send to from the receiver's URLs. Default: all of them.
	targets   func([]string) []string
	generator load.Options
	overload  bool          // see bench.Plan.Overload
	forwarded bool          // use a forwarder instead of the engine; not for the first flow
	duration  time.Duration // after the warm-up; default: the scenario's
	// after, if set, is called when all generators have stopped, before the drain.
	after func(*runningFlow) error
}

// A runningFlow is a flow in progress and, once finished, its results.
type runningFlow struct {
	flow
	bench.Measurement
	round report.Round
}

// measureFlows runs flows concurrently through one engine and adds a round for each to the report.
// It calls during, if not nil, while they run. After an error, the rounds have the parts that were measured.
func measureFlows(ctx context.Context, s *bench.Session, number int, flows []flow, during func(context.Context, []*runningFlow) error) (all []*runningFlow, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	accounts := 1
	for _, f := range flows {
		accounts = max(accounts, f.account+max(f.accounts, 1))
	}
	st, err := bench.NewTestbed(ctx, s.Options, bench.TestbedOptions{System: report.Engine, Receiver: flows[0].receiver, Accounts: accounts})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.Close()) }()
	for i, f := range flows {
		own := st
		if i > 0 {
			if own, err = st.WithReceiver(ctx, f.receiver); err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, own.Receiver.Close()) }()
		}
		if f.forwarded {
			if own.System, err = system.StartForwarder(ctx, s.Options.Config(), f.generator.Connections, ""); err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, own.System.Stop()) }()
		}
		all = append(all, prepareFlow(s, f, own))
	}
	if err := st.Disk.Flush(); err != nil {
		return nil, err
	}
	err = runFlows(ctx, s, number, all, during)
	for _, f := range all {
		if err == nil && f.after != nil {
			err = f.after(f)
		}
	}
	for _, f := range all {
		if err == nil {
			f.round, err = f.Finish(ctx, number)
		}
		if err != nil {
			f.round = f.Salvage(ctx, number)
		}
		if len(all) > 1 {
			dropCosts(f.round)
		}
		if f.round.Values != nil {
			s.AddRound(f.round)
		}
	}
	return all, err
}

// prepareFlow fills in the generator options of a flow.
func prepareFlow(s *bench.Session, f flow, st *bench.Testbed) *runningFlow {
	g := f.generator
	g.Targets = slices.Clone(st.Targets)
	if f.targets != nil {
		g.Targets = f.targets(g.Targets)
	}
	for i, t := range g.Targets {
		g.Targets[i] = target.WithBehaviour(t, f.behaviour)
	}
	if !f.forwarded { // a forwarder has no accounts
		g.Keys = st.System.Keys[f.account : f.account+max(f.accounts, 1)]
	}
	g.Warmup, g.Duration = *s.Options.Warmup, s.Options.Duration
	if f.duration > 0 {
		g.Duration = f.duration
	}
	return &runningFlow{flow: f, Measurement: bench.Measurement{Testbed: st, Plan: bench.Plan{System: st.System.Name, Load: f.at, Generator: g, Overload: f.overload}}}
}

// runFlows runs the generators of all flows and waits for them. The first error cancels the rest.
func runFlows(ctx context.Context, s *bench.Session, number int, all []*runningFlow, during func(context.Context, []*runningFlow) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	for i, f := range all {
		notify := func(report.Sample) {}
		if i == 0 {
			notify = s.Progress.Watch(f.Plan, number)
		}
		go func() { results <- f.RunLoad(ctx, notify) }()
	}
	running := len(all)
	if during != nil {
		running++
		go func() { results <- during(ctx, all) }()
	}
	var first error
	for range running {
		if err := <-results; err != nil && first == nil {
			first = err
			cancel()
		}
	}
	return first
}

// dropCosts removes CPU and disk use from the round of a flow that has shared its engine.
func dropCosts(r report.Round) {
	for _, name := range []string{report.CPU, report.WrittenBytes, report.WrittenPerByte} {
		delete(r.Values, name)
		for _, sample := range r.Timeline {
			delete(sample.Values, name)
		}
	}
}

// switchTo changes the behaviour of a receiver port and returns the time of the change.
func (f *runningFlow) switchTo(port int, behaviour string) (clock.Moment, error) {
	var c target.Counters
	err := f.Testbed.Receiver.Call(child.Request{Do: child.DoSwitch, Port: port, Behaviour: behaviour}, &c)
	return c.At, err
}

// openLoop returns the options for 300-byte payloads at a constant rate.
func openLoop(rate float64, connections int) load.Options {
	return load.Options{Connections: connections, Payload: load.FixedSize(300), Rate: load.ConstantRate(rate)}
}
