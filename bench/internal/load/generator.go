// Package load generates sends. [Generate] keeps one request in flight per connection. In a closed
// loop, a connection sends as soon as it has a response. In an open loop, a pacer sets the due
// times and latency counts from them. Account, target and payload depend only on the sequence
// number, so all systems get the same load. A [Filler] submits a fixed number of sends instead.
// Both wait for their goroutines before they return.
package load

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/bench/internal/clock"
	"github.com/harepost/harepost/bench/internal/histogram"
	"github.com/harepost/harepost/bench/internal/mark"
)

// A generator is one run of the generator.
type generator struct {
	options  Options
	roots    *x509.CertPool // nil: the system's
	writer   *requestWriter
	next     atomic.Uint64 // sequence number of the next send
	accepted *harness.SequenceSet
	receipts *receiptLog   // nil without Options.Receipts
	outage   *outageWatch  // nil without Options.AwayWait
	turn     chan struct{} // full while a sender of a bounded load takes its sequence numbers

	measuring atomic.Bool
	stopping  atomic.Bool
	stop      chan struct{} // closed when stopping is set, to wake paused senders
	abort     chan struct{} // closed to drop the requests that are still due

	// These fields are used by an open loop. In a closed loop due is nil.
	due         chan clock.Moment // from the pacer to the senders
	measureFrom clock.Moment
	giveUp      clock.Moment
	unsent      atomic.Uint64

	failure     sync.Once
	firstFailed error
}

// Generate loads the system for Warmup plus Duration and waits for outstanding responses. It calls
// notify, if not nil, a few times per second and at both ends of the measurement. Refused and
// failed requests are counted in the result; they are not errors. After an error, the result covers
// the load until then.
func Generate(ctx context.Context, o Options, notify func(Progress)) (_ Result, err error) {
	if err := o.validate(); err != nil {
		return Result{}, err
	}
	writer, err := newRequestWriter(o)
	if err != nil {
		return Result{}, err
	}
	l := &generator{
		options:  o,
		writer:   writer,
		accepted: harness.NewSequenceSet(),
		stop:     make(chan struct{}),
		abort:    make(chan struct{}),
		turn:     make(chan struct{}, 1),
	}
	if o.AwayWait > 0 {
		l.outage = new(outageWatch)
	}
	l.next.Store(o.First)
	if l.roots, err = CertPool(o.CA); err != nil {
		return Result{}, err
	}
	if o.Receipts != "" {
		if l.receipts, err = openReceiptLog(o.Receipts); err != nil {
			return Result{}, err
		}
		defer func() { err = errors.Join(err, l.receipts.close()) }()
	}
	senders, err := l.connect(ctx)
	if err != nil {
		return Result{}, err
	}
	ctx, fail := context.WithCancelCause(ctx)
	endNow := sync.OnceFunc(func() { close(l.abort) })
	defer context.AfterFunc(ctx, func() {
		endNow()
		for _, s := range senders {
			s.interrupt()
		}
	})()
	began := clock.Now()
	pacing := l.startPacer(began)
	var running, watching sync.WaitGroup
	for _, s := range senders {
		running.Go(func() {
			if err := s.run(ctx); err != nil {
				fail(err)
			}
		})
	}
	if l.outage != nil {
		watching.Go(func() { fail(l.outage.run(ctx, o.AwayWait)) })
	}
	ended := make(chan struct{})
	go func() {
		running.Wait()
		close(ended)
	}()
	measured := l.runPhases(ctx, senders, notify, ended)
	if isClosed(o.Stop) {
		endNow()
	}
	<-ended
	endNow()
	pacing.Wait()
	err = senders[0].awaitServer(ctx)
	err = cmp.Or(context.Cause(ctx), err) // an interrupted send reports only that it was canceled
	fail(nil)
	watching.Wait()
	return l.result(senders, began, measured), err
}

// startPacer starts the pacer if the load is an open loop.
func (l *generator) startPacer(began clock.Moment) *sync.WaitGroup {
	pacing := new(sync.WaitGroup)
	o := l.options
	if o.Rate.IsZero() {
		return pacing
	}
	l.due = make(chan clock.Moment, backlogRequests)
	l.measureFrom = began + clock.Moment(o.Warmup)
	l.giveUp = l.measureFrom + clock.Moment(o.Duration+ResponseWait)
	s := newSchedule(o.Rate, o.Warmup, o.Duration, l.meanSends(), o.Poisson, o.Seed)
	pacing.Go(func() { pace(s, began, l.due, l.abort) })
	return pacing
}

// connect opens all connections up front, so that accepting them is not part of the load.
func (l *generator) connect(ctx context.Context) ([]*sender, error) {
	var senders []*sender
	for i := range l.options.Connections {
		senders = append(senders, newSender(l, i))
	}
	for _, s := range senders {
		err := s.dial(ctx)
		if err != nil && l.outage != nil {
			break // each of the other senders connects for its first request
		}
		if err != nil {
			for _, s := range senders {
				s.close()
			}
			return nil, fmt.Errorf("bench: connect to %s: %w", s.url, err)
		}
	}
	return senders, nil
}

// runPhases times the warm-up and the measurement, stops the load and returns the measured time. It
// returns early if all senders have exited, the load is stopped or ctx is done.
func (l *generator) runPhases(ctx context.Context, senders []*sender, notify func(Progress), ended <-chan struct{}) time.Duration {
	defer func() {
		l.stopping.Store(true)
		close(l.stop)
	}()
	if notify == nil {
		notify = func(Progress) {}
	}
	phase := func(d time.Duration) bool { return l.phase(ctx, d, senders, notify, ended) }
	if !phase(l.options.Warmup) {
		return 0
	}
	start := clock.Now()
	l.measuring.Store(true)
	notify(l.progress(senders))
	phase(l.options.Duration)
	l.measuring.Store(false)
	took := clock.Now().Sub(start)
	latest := l.progress(senders)
	latest.Measured = true
	notify(latest)
	return took
}

// phase waits for d, and reports false if the load ended before.
func (l *generator) phase(ctx context.Context, d time.Duration, senders []*sender, notify func(Progress), ended <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	for {
		select {
		case <-timer.C:
			return true
		case <-ticker.C:
			notify(l.progress(senders))
		case <-l.options.Stop:
			return false
		case <-ended:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// nextDue waits until the next request is due; ok is false at the end of the load. waited reports
// that the sender was idle, so that any delay is the generator's own.
func (l *generator) nextDue() (due clock.Moment, waited, ok bool) {
	if l.due == nil {
		return clock.Now(), false, !l.stopping.Load() && !isClosed(l.abort)
	}
	for {
		select {
		case due, ok = <-l.due:
		default:
			due, ok = <-l.due
			waited = true
		}
		if !ok || clock.Now() < l.giveUp && !isClosed(l.abort) {
			return due, waited, ok
		}
		l.unsent.Add(uint64(math.Round(l.meanSends())))
	}
}

// awaitAllowance waits until a bounded load may make another request, or has ended.
func (l *generator) awaitAllowance() {
	for l.next.Load() >= l.options.Allowed.Load() && !l.stopping.Load() {
		time.Sleep(time.Millisecond)
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// ending reports whether no requests remain, so that reconnecting is pointless.
func (l *generator) ending() bool {
	return l.stopping.Load() && len(l.due) == 0
}

// isMeasured reports whether a request counts in the latency histogram. An open loop decides by the
// due time, a closed loop by the time of the response.
func (l *generator) isMeasured(due clock.Moment) bool {
	if l.due == nil {
		return l.measuring.Load()
	}
	return due >= l.measureFrom
}

// sendsFrom returns the number of sends in the request that begins with a sequence number.
func (l *generator) sendsFrom(first uint32) int {
	switch {
	case l.options.Population != nil:
		return l.writer.zipf.Endpoints(l.writer.zipf.application(first))
	case l.options.Applications > 0 && l.options.Batch == 0:
		return len(l.options.Targets)
	}
	return max(l.options.Batch, 1)
}

// meanSends returns the mean number of sends in a request.
func (l *generator) meanSends() float64 {
	if l.options.Population != nil {
		return l.writer.zipf.fanOut
	}
	return float64(l.sendsFrom(0))
}

// takeSequences reserves the sequence numbers of a request. Their count depends only on the first,
// so the requests are the same in whatever order the senders come.
func (l *generator) takeSequences() (first uint32, count int, err error) {
	for {
		next := l.next.Load()
		count = l.sendsFrom(uint32(next))
		if next+uint64(count) > mark.MaxSends {
			return 0, 0, fmt.Errorf("bench: more than %d sends in one round", mark.MaxSends)
		}
		if l.next.CompareAndSwap(next, next+uint64(count)) {
			return uint32(next), count, nil
		}
	}
}

// digits returns a precision that keeps the histograms of all connections near 100 MB.
func (l *generator) digits() int {
	if l.options.Connections > 512 {
		return 2
	}
	return 3
}

func (l *generator) progress(senders []*sender) Progress {
	p := Progress{At: clock.Now(), Measuring: l.measuring.Load(), Attempted: l.next.Load()}
	for _, s := range senders {
		p.Accepted += s.accepted.Load()
		p.Refused += s.refused.Load()
		p.Failed += s.failed.Load()
	}
	return p
}

func (l *generator) result(senders []*sender, began clock.Moment, measured time.Duration) Result {
	p := l.progress(senders)
	g := Result{
		Attempted: p.Attempted, Accepted: p.Accepted, Refused: p.Refused, Failed: p.Failed,
		FirstMeasured: p.Attempted,
		Unsent:        l.unsent.Load(),
		MeasuredTime:  measured,
		Began:         began,
		AcceptedMarks: l.accepted.Export(),
	}
	g.Due, g.Queued = g.Unsent, g.Unsent
	_, g.LongestPause = l.outage.times()
	all := histogram.New(3)
	for _, s := range senders {
		g.MeasuredAccepted += s.measured
		g.FirstMeasured = min(g.FirstMeasured, s.firstMeasured)
		g.PayloadBytes += s.payload
		g.Repeated += s.repeated
		g.Unadvised += s.unadvised
		g.Refused429 += s.refused429
		g.Due += s.due
		g.Queued += s.queued
		g.FailedConnections += s.failedConnections
		g.LateMax = max(g.LateMax, s.lateMax)
		all.Merge(s.latency)
	}
	g.Refused503 = g.Refused - g.Refused429
	g.ResponseLatency = histogram.Summarize(all)
	if l.firstFailed != nil {
		g.FirstFailure = l.firstFailed.Error()
	}
	return g
}
