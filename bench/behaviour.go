package bench

import (
	"context"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/internal/forwarder"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

// The server's defaults. With --receiver-behaviour the baselines get them too, so that they compare fairly.
const (
	destinationConcurrency = 160
	attemptTimeout         = 10 * time.Second
)

// baselineTimeout returns the limit on an attempt of a baseline, or 0 if every attempt gets a response.
func (o *Options) baselineTimeout() time.Duration {
	if o.Behaviour == "" {
		return 0
	}
	return attemptTimeout
}

// setBehaviour adapts a plan to a receiver that may be slow or fail.
func (p *Plan) setBehaviour(behaviour string) {
	p.Receiver.Behaviour = behaviour
	maxAttempts, _ := forwarder.ServerLimits()
	destinations := p.Accounts * (p.Receiver.Targets + p.Receiver.TLSTargets)
	p.Workers = min(destinations*destinationConcurrency, maxAttempts)
	g := &p.Generator
	if p.System != report.Direct {
		g.Bounded = g.Rate.IsZero()
	} else if !g.Rate.IsZero() {
		g.Connections = max(g.Connections, maxAttempts) // each waits for the receiver's response
	}
}

// followReceiver starts the goroutines that a load needs with --receiver-behaviour. stop waits for them.
func (b *Measurement) followReceiver(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var following sync.WaitGroup
	if b.Plan.Generator.Bounded {
		following.Go(func() { b.boundBacklog(ctx) })
	}
	if b.Plan.Receiver.Behaviour != "" && !report.IsBaseline(b.Plan.System) {
		following.Go(func() { b.limitedPercent = b.watchLimit(ctx) })
	}
	return func() {
		cancel()
		following.Wait()
	}
}

// boundBacklog keeps a closed loop from running ahead of the receiver, until ctx is done. The sends that
// may wait for their first attempt are one for each connection, plus about a quarter of a second's worth.
// A send stops counting at its first attempt, or those that fail permanently would bring the load to a halt.
func (b *Measurement) boundBacklog(ctx context.Context) {
	const interval, decay = 10 * time.Millisecond, 0.96
	var reached uint64
	var recent float64
	for wake.After(ctx, interval) == nil {
		c, err := b.Testbed.Counts()
		if err != nil {
			return // the round's next snapshot returns the error
		}
		recent, reached = decay*recent+float64(c.Reached-reached), c.Reached
		p := b.running.Progress()
		b.running.Allow(reached + p.Refused + p.Failed + uint64(recent) + uint64(b.Plan.Generator.Connections))
	}
}

// watchLimit asks the server until ctx is done whether the first destination is at its limit. All
// destinations get the same load. It returns the percentage of the responses that said so.
func (b *Measurement) watchLimit(ctx context.Context) float64 {
	api, err := b.Testbed.API()
	if err != nil {
		return 0 // the generator fails on the same certificates
	}
	defer api.Close()
	var asked, limited float64
	for ; wake.After(ctx, sampleEvery/2) == nil; asked++ {
		within, cancel := context.WithTimeout(ctx, time.Second)
		if api.IsAtLimit(within, b.Testbed.Targets[0]) {
			limited++
		}
		cancel()
	}
	return 100 * limited / max(asked, 1)
}
