package scenario

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/load"
	"github.com/harepost/harepost/bench/internal/target"
)

// A trial is the result of one load of the saas scenario at a constant rate.
type trial struct {
	rate        float64
	latePercent float64
	abandoned   bool // ended early, because it could not pass any more
	reach       target.Reach

	rejected    float64       // share of the deliveries whose message was not accepted
	responseP99 time.Duration // of the API
	lag         time.Duration // of the generator, while it had a free connection
	exhausted   bool          // the receiver ran out of file descriptors

	// The cores that each process used; server is 0 if it is not known.
	server, receiver, generator float64
	busy                        float64 // share of the machine's CPU time that any process used
	cpus                        int
}

// newTrial evaluates the load that b has run.
func newTrial(b *bench.Measurement, reach target.Reach, cpus int) trial {
	g, from, to, o := b.Generated, b.Before, b.Loaded, b.Plan.Generator
	seconds := to.Counts.At.Sub(from.Counts.At).Seconds()
	return trial{
		rate: o.Rate.Steps()[0], latePercent: latePercent(g, reach), reach: reach, cpus: cpus,
		rejected:    float64(g.Refused+g.Failed) / float64(max(g.Attempted-o.First, 1)),
		responseP99: time.Duration(histogram.Quantile(g.ResponseLatency, 99) * float64(time.Millisecond)),
		lag:         g.LateMax,
		exhausted:   to.Counts.Exhausted > from.Counts.Exhausted,
		server:      (to.Usage.CPU - from.Usage.CPU).Seconds() / seconds,
		receiver:    (to.ReceiverCPU - from.ReceiverCPU).Seconds() / seconds,
		generator:   b.GeneratorCPU.Seconds() / (o.Warmup + g.MeasuredTime).Seconds(),
		busy:        to.Machine.BusySince(from.Machine),
	}
}

// latePercent returns the share of the deliveries due after the warm-up that had no first attempt
// in time. That includes those whose message was refused or never sent, and those that never came.
func latePercent(g load.Result, reach target.Reach) float64 {
	due := g.Attempted - g.FirstMeasured + g.Unsent
	if due == 0 {
		return 0
	}
	return 100 * (float64(due) - float64(reach.OnTime.CountFrom(g.FirstMeasured))) / float64(due)
}

func (t trial) passed() bool { return t.latePercent <= maxLatePercent && !t.abandoned }

// saturated is the share of the CPU time in use at which work waits for a CPU.
const saturated = 0.85

// limit explains why the trial failed.
func (t trial) limit() string {
	worst := t.reach.Worst
	worstPercent := 100 * float64(worst.Late) / float64(max(worst.Reached, 1))
	switch {
	case t.exhausted:
		return "the receiver ran out of file descriptors: raise the hard limit (ulimit -Hn), or lower --applications"
	case t.busy >= saturated:
		return t.cpuLimit()
	case t.rejected > maxLatePercent/100.0:
		return fmt.Sprintf("the server did not accept %.0f %% of the messages", 100*t.rejected)
	case t.lag > saasDeadline/2:
		return fmt.Sprintf("the generator was the limit: it fell %s behind its schedule", t.lag.Round(time.Millisecond))
	case t.responseP99 > saasDeadline/2:
		return fmt.Sprintf("accepting a message took %s at p99, with the CPUs %.0f %% busy: check the server's disk, or raise --connections", t.responseP99.Round(time.Millisecond), 100*t.busy)
	case worstPercent > 25 && worstPercent > 2*t.latePercent:
		return fmt.Sprintf("the concurrency of single endpoints was the limit, not the CPUs (%.0f %% busy): one had at most %d requests at a time, and %.0f %% of its deliveries were late",
			100*t.busy, worst.MaxInFlight, worstPercent)
	}
	return fmt.Sprintf("deliveries were late although this machine's CPUs were only %.0f %% busy", 100*t.busy)
}

// cpuLimit describes which processes used up the CPUs.
func (t trial) cpuLimit() string {
	rest := max(t.busy*float64(t.cpus)-t.server-t.receiver-t.generator, 0)
	use := fmt.Sprintf("the server used %.2f cores, the receiver %.2f, the generator %.2f, other programs %.2f", t.server, t.receiver, t.generator, rest)
	server := t.server
	if server == 0 {
		use = fmt.Sprintf("the receiver used %.2f cores, the generator %.2f, the server and other programs %.2f", t.receiver, t.generator, rest)
		server, rest = rest, 0
	}
	switch max(server, t.receiver, t.generator, rest) {
	case server:
		return "the CPUs were the limit: " + use
	case t.receiver:
		return "the receiver was the limit, more than the server: " + use
	case t.generator:
		return "the generator was the limit, more than the server: " + use
	}
	return "other programs were the limit: " + use
}
