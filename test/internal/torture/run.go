//go:build linux

package torture

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"sync"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/internal/balance"
)

// A run is the state of Run. Only its goroutine uses it; load, receiver and watch have
// their own goroutines and share the ledger.
type run struct {
	options  *Options
	random   *rand.Rand
	ledger   *ledger
	receiver *receiver
	cluster  *cluster
	load     *load
	fanOut   *fanOut // nil without Options.MessageRate
	watch    *watch
	record   *Record
	versions map[string]string // by program; nil without Options.Other
}

// Run starts nodes and plays events under load. The record lists violated guarantees; an error
// means that the run could not start or finish.
func Run(ctx context.Context, o Options) (_ *Record, err error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	r := &run{
		options: &o, random: rand.New(rand.NewPCG(o.Seed, 0)), ledger: newLedger(),
		record: &Record{Started: time.Now().UTC(), Seed: o.Seed, Nodes: o.Nodes, Isolated: o.Isolated, Rate: o.Rate},
	}
	if r.versions, err = readVersions(ctx, &o); err != nil {
		return nil, err
	}
	net, err := newNetwork(ctx, &o)
	if err != nil {
		return nil, err
	}
	defer net.close()
	if r.receiver, err = newReceiver(r.ledger, net); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.receiver.close()) }()
	if r.cluster, err = newCluster(ctx, &o, net, r.receiver.names.Addr()); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, r.cluster.close()) }()
	defer func() {
		if r.fanOut != nil {
			err = errors.Join(err, r.fanOut.receiver.Close())
		}
	}()
	if err := r.start(ctx); err != nil {
		return nil, r.withOutput(err)
	}
	err = r.playUnderLoad(ctx)
	r.finish(err)
	if err != nil {
		err = r.withOutput(err)
	}
	return r.record, err
}

// start starts the cluster and prepares the load.
func (r *run) start(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the cluster did not start in time"))
	defer cancel()
	if err := r.cluster.start(ctx, r.receiver); err != nil {
		return err
	}
	if err := r.cluster.waitAgreement(ctx, false); err != nil {
		return err
	}
	r.watch = &watch{nodes: r.cluster.nodes, ledger: r.ledger}
	if err := r.watch.waitLeader(ctx, r.cluster.running); err != nil {
		return err
	}
	r.load, err = newLoad(r.ledger, r.cluster, r.receiver.target(), r.options.MaxSends)
	if err != nil || r.options.MessageRate == 0 {
		return err
	}
	if r.fanOut, err = newFanOut(r.cluster, r.load); err != nil {
		return err
	}
	return r.fanOut.createApps(ctx)
}

// playUnderLoad plays all events, compares the nodes, and stops them.
func (r *run) playUnderLoad(ctx context.Context) error {
	background, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { r.load.run(background, r.options.Rate, r.load.send) })
	if r.fanOut != nil {
		running.Go(func() { r.load.run(background, r.options.MessageRate, r.fanOut.send) })
	}
	running.Go(func() { r.watch.run(background) })
	defer r.load.close()
	defer running.Wait()
	defer stop()

	if err := r.waitRecovered(ctx); err != nil {
		return err
	}
	var next []Kind // every kind once, in random order
	for number := 1; number <= r.options.Events; number++ {
		if len(next) == 0 {
			next = append(next, r.options.Kinds...)
			r.random.Shuffle(len(next), func(i, j int) { next[i], next[j] = next[j], next[i] })
		}
		if err := r.playEvent(ctx, number, next[0]); err != nil {
			return err
		}
		next = next[1:]
		if number%r.options.CheckEvery == 0 && number < r.options.Events {
			if err := r.check(ctx); err != nil {
				return err
			}
			r.load.resume()
		}
	}
	if err := r.check(ctx); err != nil {
		return err
	}
	return r.stopNodes(ctx)
}

// pauseBetweenEvents is the minimum time between events. Sends that begin and finish in it may
// never be repeated; see bound.go.
const pauseBetweenEvents = 500 * time.Millisecond

// playEvent plays one event and waits until the cluster has recovered.
func (r *run) playEvent(ctx context.Context, number int, name Kind) error {
	if err := sleep(ctx, pauseBetweenEvents+r.duration(time.Millisecond, time.Second)); err != nil {
		return err
	}
	err := r.cluster.running()
	if err == nil {
		err = r.checkpointUnderLoad(ctx)
	}
	if err != nil {
		return fmt.Errorf("torture: before event %d: %w", number, err)
	}
	k := findKind(name)
	e := Event{Number: number, Kind: name}
	err = k.play(r, ctx, &e)
	faultEnded := r.ledger.now()
	if err == nil {
		err = r.recoverFrom(ctx, &e)
	}
	e.RecoveredMS = (r.ledger.now() - faultEnded).Milliseconds()
	if err == nil {
		err = r.waitDelivered(ctx)
	}
	e.setMeasurements(r.ledger.endEvent())
	r.record.Events = append(r.record.Events, e)
	fmt.Fprintln(r.options.Progress, e.String())
	if err != nil {
		return fmt.Errorf("torture: event %d, %s, %s: %w", number, name, e.What, err)
	}
	r.checkEvent(k, &e)
	return nil
}

// recoverFrom waits until the cluster has recovered, and restarts a node that the fault has ended.
func (r *run) recoverFrom(ctx context.Context, e *Event) error {
	err := r.waitRecovered(ctx)
	n := e.mayExit
	if n == nil || n.Running() || ctx.Err() != nil {
		return err
	}
	e.describe("; it exited: %s", n.Process.State())
	if err := n.start(); err != nil {
		return err
	}
	return r.waitRecovered(ctx)
}

// checkEvent checks an event's measurements against the guarantees.
func (r *run) checkEvent(k *kind, e *Event) {
	recordViolation := func(format string, args ...any) {
		r.recordViolation("event %d, %s, %s: %s", e.Number, e.Kind, e.What, fmt.Sprintf(format, args...))
	}
	cluster := r.options.Nodes > 1
	if cluster && k.keepsMajority && (e.AcceptedMS == 0 || e.AcceptedGapMS > r.options.MaxOutage.Milliseconds()) {
		recordViolation("no send was accepted for %s, though a majority was available", seconds(e.AcceptedGapMS))
	}
	if cluster && k.planned && e.RetryMS > r.options.MaxRetry.Milliseconds() {
		recordViolation("a send with an idempotency key was retried for %s until it was accepted", seconds(e.RetryMS))
	}
	if e.Late > maxAttemptsInFlight {
		recordViolation("%d attempts of a former leader arrived after its successor was seen, more than can have been in flight", e.Late)
	}
}

// waitRecovered waits until all nodes are ready, agree, and have accepted a new send.
func (r *run) waitRecovered(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("the cluster did not recover in time"))
	defer cancel()
	if err := r.cluster.waitAgreement(ctx, false); err != nil {
		return err
	}
	if err := r.watch.waitLeader(ctx, r.cluster.running); err != nil {
		return err
	}
	since := r.ledger.now()
	return retryWhile(ctx, r.cluster.running, func() error {
		if !r.ledger.acceptedByAll(len(r.cluster.nodes), since) {
			return errors.New("not every node accepts sends")
		}
		return nil
	})
}

// repeatPause is how long to wait for repeated attempts after an event. Later ones are checked
// too, but are missing from the event's count.
const repeatPause = 500 * time.Millisecond

// waitDelivered waits until every send acknowledged so far has arrived, and then for repeatPause.
func (r *run) waitDelivered(ctx context.Context) error {
	delivering, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("acknowledged sends were not delivered in time"))
	defer cancel()
	now := r.ledger.now()
	if err := retryWhile(delivering, r.cluster.running, func() error { return r.missing(now) }); err != nil {
		return errors.Join(err, r.describeBacklog(ctx))
	}
	return sleep(ctx, repeatPause)
}

// describeBacklog returns the server's view of the receiver as an error. It tells lost sends from
// slow or stuck ones.
func (r *run) describeBacklog(ctx context.Context) error {
	page, err := r.load.nodes[0].DestinationsPage(ctx, client.DestinationFilter{})
	if err != nil {
		return fmt.Errorf("list the destinations: %w", err)
	}
	text, err := json.Marshal(page.Data)
	return errors.Join(fmt.Errorf("the destinations are %s", text), err)
}

func (r *run) missing(before time.Duration) error {
	if count, example := r.ledger.sends.Missing(before); count > 0 {
		return fmt.Errorf("%d acknowledged sends have not been received, such as %d", count, example)
	}
	return nil
}

// check pauses the load, waits until nothing is pending, and compares the nodes.
func (r *run) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, r.options.RecoveryTimeout, errors.New("deliveries are still pending"))
	defer cancel()
	if err := r.load.pause(ctx); err != nil {
		return err
	}
	err := retryWhile(ctx, r.cluster.running, func() error {
		if err := r.missing(r.ledger.now()); err != nil {
			return err
		}
		if r.fanOut != nil {
			if err := r.fanOut.missing(); err != nil {
				return err
			}
		}
		return nothingPending(ctx, r.load.nodes[0])
	})
	if err != nil {
		return err
	}
	if err := r.checkpoint(ctx, r.ledger.now()); err != nil {
		return err
	}
	if err := r.cluster.waitAgreement(ctx, true); err != nil {
		return err
	}
	r.record.Checks++
	return r.compare(ctx)
}

// stopNodes stops all nodes and checks their data directories.
func (r *run) stopNodes(ctx context.Context) error {
	for _, n := range r.cluster.nodes {
		if err := r.stop(ctx, n); err != nil {
			return err
		}
	}
	for _, n := range r.cluster.nodes {
		cmd := exec.CommandContext(ctx, n.program(), "check", "--data-dir", n.DataDir)
		cmd.Env = harness.Environment()
		if err := runCommand(cmd); err != nil {
			r.recordViolation("the data directory of %s is damaged: %v", n.ID, err)
		}
	}
	return nil
}

// maxViolations bounds the number of violations in a record.
const maxViolations = 100

// recordViolation records a violated guarantee.
func (r *run) recordViolation(format string, args ...any) {
	if len(r.record.Broken) < maxViolations {
		r.record.Broken = append(r.record.Broken, fmt.Sprintf(format, args...))
	}
}

// balance returns the totals of a ledger. An aborted run did not wait for its deliveries, so those
// that are missing do not count as lost.
func (r *run) balance(l *harness.Ledger) balance.Totals {
	b := balance.Of(l)
	if r.record.Aborted != "" && b.Lost > 0 {
		b.Lost, b.Examples = 0, nil
	}
	return b
}

// finish completes the record. abort is the error that ended the run early, or nil.
func (r *run) finish(abort error) {
	if abort != nil {
		r.record.Aborted = abort.Error()
	}
	totals := r.balance(r.ledger.sends)
	r.record.Lost, r.record.Unexpected = totals.Lost, totals.Unexpected
	r.record.Counts = r.ledger.total()
	r.record.TookMS = r.ledger.now().Milliseconds()
	r.record.Elections = max(r.ledger.elections-1, 0) // excludes the initial election
	r.record.Responses = r.load.unexpected
	count, problems := r.ledger.problems()
	if totals.Lost+totals.Unexpected > 0 {
		r.recordViolation("%d acknowledged sends were lost, and %d refused ones arrived", totals.Lost, totals.Unexpected)
	}
	for _, text := range append(totals.Examples, problems...) {
		r.recordViolation("%s", text)
	}
	if more := count - len(problems); more > 0 {
		r.recordViolation("and %d more inconsistencies", more)
	}
	if r.record.Counts.Acknowledged == 0 && abort == nil {
		r.recordViolation("no send was acknowledged: the run proves nothing")
	}
	if r.fanOut != nil {
		r.finishMessages()
	}
}

// withOutput adds the nodes' last output to an error.
func (r *run) withOutput(err error) error {
	return fmt.Errorf("%w%s", err, r.cluster.servers.Output(25))
}
