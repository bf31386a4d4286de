package bench

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/harepost/harepost/bench/report"
)

// A flow is the traffic from one generator to one receiver. Concurrent flows share an engine but
// have separate receivers, so that losses and latencies are counted per flow.
type flow struct {
	at        report.Load // labels the flow's rounds
	account   int         // index of its first account
	accounts  int         // number of accounts; default 1
	receiver  ReceiverOptions
	behaviour string // of all its targets; empty: they respond with 200
	// targets selects the URLs to send to from the receiver's URLs. Default: all of them.
	targets   func([]string) []string
	generator GeneratorOptions
	forwarded bool          // use a forwarder instead of the engine; not for the first flow
	duration  time.Duration // after the warm-up; default: the scenario's
	// after, if set, is called when all generators have stopped, before the drain.
	after func(*flowing) error
}

// A flowing is a flow in progress and, once finished, its results.
type flowing struct {
	flow
	bout
	round report.Round
}

// together runs flows concurrently through one engine and adds a round for each to the report. It
// calls during, if not nil, while they run.
func together(ctx context.Context, s *session, number int, flows []flow, during func(context.Context, []*flowing) error) (all []*flowing, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	accounts := 1
	for _, f := range flows {
		accounts = max(accounts, f.account+max(f.accounts, 1))
	}
	st, err := newStage(ctx, s.options, stageOptions{system: report.Engine, receiver: flows[0].receiver, accounts: accounts})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, st.close()) }()
	for i, f := range flows {
		own := st
		if i > 0 {
			if own, err = st.beside(ctx, f.receiver); err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, own.receiver.close()) }()
		}
		if f.forwarded {
			if own.system, err = startForwarder(ctx, s.options.config(), f.generator.Connections); err != nil {
				return nil, err
			}
			defer func() { err = errors.Join(err, own.system.stop()) }()
		}
		all = append(all, prepareFlow(s, f, own))
	}
	if err := st.disk.flush(); err != nil {
		return nil, err
	}
	if err := runFlows(ctx, s, number, all, during); err != nil {
		return nil, err
	}
	for _, f := range all {
		if f.after != nil {
			if err := f.after(f); err != nil {
				return nil, err
			}
		}
	}
	for _, f := range all {
		if err := f.finish(ctx, number, len(all)); err != nil {
			return nil, err
		}
		s.addRound(f.round)
	}
	return all, nil
}

// prepareFlow fills in the generator options of a flow.
func prepareFlow(s *session, f flow, st *stage) *flowing {
	g := f.generator
	g.Targets = slices.Clone(st.targets)
	if f.targets != nil {
		g.Targets = f.targets(g.Targets)
	}
	for i, t := range g.Targets {
		g.Targets[i] = withBehaviour(t, f.behaviour)
	}
	if !f.forwarded { // a forwarder has no accounts
		g.Keys = st.system.keys[f.account : f.account+max(f.accounts, 1)]
	}
	g.Warmup, g.Duration = *s.options.Warmup, s.options.Duration
	if f.duration > 0 {
		g.Duration = f.duration
	}
	return &flowing{flow: f, bout: bout{stage: st, plan: plan{system: st.system.name, load: f.at, generator: g}}}
}

// runFlows runs the generators of all flows and waits for them. The first error cancels the rest.
func runFlows(ctx context.Context, s *session, number int, all []*flowing, during func(context.Context, []*flowing) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan error)
	for i, f := range all {
		tell := func(report.Sample) {}
		if i == 0 {
			tell = s.progress.watch(f.plan, number)
		}
		go func() { results <- f.load(ctx, tell) }()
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

// finish waits for outstanding deliveries and computes the flow's round.
func (f *flowing) finish(ctx context.Context, number, flows int) (err error) {
	if f.round, err = f.bout.finish(ctx, number); err != nil {
		return err
	}
	if flows > 1 {
		// CPU and disk use cannot be attributed to one flow.
		for _, name := range []string{report.CPU, report.WrittenBytes, report.WrittenPerByte} {
			delete(f.round.Values, name)
			for _, sample := range f.round.Timeline {
				delete(sample.Values, name)
			}
		}
	}
	return nil
}

// switchTo changes the behaviour of a receiver port and returns the time of the change.
func (f *flowing) switchTo(port int, behaviour string) (moment, error) {
	var c ReceiverCounts
	err := f.stage.receiver.ask(request{Do: doSwitch, Port: port, Behaviour: behaviour}, &c)
	return c.At, err
}

// openLoop returns the options for 300-byte payloads at a constant rate.
func openLoop(rate float64, connections int) GeneratorOptions {
	return GeneratorOptions{Connections: connections, Payload: FixedSize(300), Rate: ConstantRate(rate)}
}
