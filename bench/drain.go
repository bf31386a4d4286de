package bench

import (
	"context"
	"time"

	"github.com/harepost/harepost/bench/internal/child"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/internal/wake"
)

// Drain waits until isDone accepts the receiver's counters, or they have not advanced for DrainWait.
func (s *Testbed) Drain(ctx context.Context, isDone func(target.Counters) (bool, error)) error {
	var advanced target.Counters
	for {
		c, err := s.Counts()
		if err != nil {
			return err
		}
		if advanced.At == 0 || c.Arrived > advanced.Arrived || c.Reached > advanced.Reached {
			advanced = c
		}
		if done, err := isDone(c); done || err != nil || c.At.Sub(advanced.At) >= s.Options.DrainWait {
			return err
		}
		if err := wake.After(ctx, 20*time.Millisecond); err != nil {
			return err
		}
	}
}

// drain waits for the accepted sends. It then waits for the system to become idle, which also catches
// late duplicates.
func (b *Measurement) drain(ctx context.Context) error {
	var checked clock.Moment
	err := b.Testbed.Drain(ctx, func(c target.Counters) (bool, error) {
		if max(c.Arrived, c.Reached) < b.Generated.Accepted || c.At.Sub(checked) < sampleEvery {
			return false, nil // the full check is costly
		}
		checked = c.At
		return b.isDrained(ctx)
	})
	if err != nil {
		return err
	}
	if err := b.Testbed.System.Settle(ctx, b.Testbed.Options.SettleWait); err != nil {
		return err
	}
	if err := b.Testbed.Disk.Flush(); err != nil {
		return err
	}
	b.Settled, err = b.Testbed.Snapshot(ctx, child.DoCounts)
	return err
}

// isDrained reports whether every accepted send has arrived, or has been failed permanently by the
// receiver's behaviour. Counts cannot tell, because a send without a response may have arrived too.
func (b *Measurement) isDrained(ctx context.Context) (bool, error) {
	if err := b.fetchArrivals(); err != nil {
		return false, err
	}
	accepted := b.Generated.AcceptedMarks
	switch {
	case accepted.CountMissing(b.Arrivals.Seen) == 0:
		return true, nil
	case b.Plan.Receiver.Behaviour == "" || accepted.CountMissing(b.Arrivals.Reach.Tried) > 0:
		return false, nil
	case report.IsBaseline(b.Plan.System):
		return true, nil // it does not retry
	}
	// Only the server knows whether it has given up on a send, will retry it, or has lost it.
	sample, err := b.sampleMissing()
	if err != nil {
		return false, err
	}
	states, _ := b.Testbed.lookUp(ctx, sample)
	for _, receipt := range sample {
		if states[receipt.Sequence] != load.Failed {
			return false, nil
		}
	}
	b.hasGivenUp = true
	return true, nil
}

// fetchArrivals sets Arrivals to the receiver's report.
func (b *Measurement) fetchArrivals() error {
	b.Arrivals = target.Report{}
	return b.Testbed.Receiver.Call(child.Request{Do: child.DoReport}, &b.Arrivals)
}

// separateFailures takes the sends that the receiver's behaviour has failed permanently out of the lost sends.
func (b *Measurement) separateFailures(values map[string]float64) {
	if b.Plan.Receiver.Behaviour != "" && (b.hasGivenUp || report.IsBaseline(b.Plan.System)) {
		untried := float64(b.Generated.AcceptedMarks.CountMissing(b.Arrivals.Reach.Tried))
		values[report.FailedAtReceiver], values[report.Lost] = values[report.Lost]-untried, untried
	}
}
