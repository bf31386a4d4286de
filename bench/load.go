package bench

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/internal/harness"
)

// A load is one run of the generator.
type load struct {
	options  GeneratorOptions
	roots    *x509.CertPool // nil: the system's
	writer   *requestWriter
	next     atomic.Uint64 // sequence number of the next send
	accepted *harness.SequenceSet

	measuring atomic.Bool
	stopping  atomic.Bool
	stop      chan struct{} // closed when stopping is set, to wake paused senders
	abort     chan struct{} // closed to drop the requests that are still due

	// These fields are used by an open loop. In a closed loop due is nil.
	due         chan moment // from the pacer to the senders
	measureFrom moment
	giveUp      moment
	unsent      atomic.Uint64

	failure     sync.Once
	firstFailed error
}

// Generate loads the system for Warmup plus Duration and waits for outstanding responses. It calls
// notify, if not nil, a few times per second and at both ends of the measurement. Refused and
// failed requests are counted in the result; they are not errors.
func Generate(ctx context.Context, o GeneratorOptions, tell func(Generating)) (Generated, error) {
	if err := o.validate(); err != nil {
		return Generated{}, err
	}
	writer, err := newRequestWriter(o)
	if err != nil {
		return Generated{}, err
	}
	l := &load{
		options:  o,
		writer:   writer,
		accepted: harness.NewSequenceSet(),
		stop:     make(chan struct{}),
		abort:    make(chan struct{}),
	}
	if l.roots, err = certPool(o.CA); err != nil {
		return Generated{}, err
	}
	senders, err := l.connect(ctx)
	if err != nil {
		return Generated{}, err
	}
	endNow := sync.OnceFunc(func() { close(l.abort) })
	defer context.AfterFunc(ctx, func() {
		endNow()
		for _, s := range senders {
			s.interrupt()
		}
	})()
	began := now()
	pacing := l.openLoop(began)
	errs := make(chan error, len(senders))
	var running sync.WaitGroup
	for _, s := range senders {
		running.Go(func() { errs <- s.run() })
	}
	ended := make(chan struct{})
	go func() {
		running.Wait()
		close(ended)
	}()
	measured := l.keepTime(ctx, senders, tell, ended)
	<-ended
	endNow()
	pacing.Wait()
	close(errs)
	var failed error
	for err := range errs {
		failed = errors.Join(failed, err)
	}
	if failed == nil {
		failed = ctx.Err()
	}
	return l.result(senders, began, measured), failed
}

// openLoop starts the pacer if the load is an open loop.
func (l *load) openLoop(began moment) *sync.WaitGroup {
	pacing := new(sync.WaitGroup)
	o := l.options
	if o.Rate.IsZero() {
		return pacing
	}
	l.due = make(chan moment, backlogRequests)
	l.measureFrom = began + moment(o.Warmup)
	l.giveUp = l.measureFrom + moment(o.Duration+answerWait)
	s := newSchedule(o.Rate, o.Warmup, o.Duration, l.each(), o.Poisson, o.Seed)
	pacing.Go(func() { pace(s, began, l.due, l.abort) })
	return pacing
}

// connect opens all connections up front, so that accepting them is not part of the load.
func (l *load) connect(ctx context.Context) ([]*sender, error) {
	senders := make([]*sender, 0, l.options.Connections)
	for i := range l.options.Connections {
		s := newSender(l, i)
		if err := s.dial(ctx); err != nil {
			for _, s := range senders {
				s.close()
			}
			return nil, fmt.Errorf("bench: connect to %s: %w", s.url, err)
		}
		senders = append(senders, s)
	}
	return senders, nil
}

// keepTime times the warm-up and the measurement, stops the load and returns the measured time. It
// returns early if all senders have exited or ctx is done.
func (l *load) keepTime(ctx context.Context, senders []*sender, tell func(Generating), ended <-chan struct{}) time.Duration {
	defer func() {
		l.stopping.Store(true)
		close(l.stop)
	}()
	if tell == nil {
		tell = func(Generating) {}
	}
	phase := func(d time.Duration) bool { return l.phase(ctx, d, senders, tell, ended) }
	if !phase(l.options.Warmup) {
		return 0
	}
	start := now()
	l.measuring.Store(true)
	tell(l.progress(senders))
	phase(l.options.Duration)
	l.measuring.Store(false)
	took := now().sub(start)
	far := l.progress(senders)
	far.Measured = true
	tell(far)
	return took
}

// phase waits for d, and reports false if the load ended before.
func (l *load) phase(ctx context.Context, d time.Duration, senders []*sender, tell func(Generating), ended <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	ticker := time.NewTicker(progressEvery)
	defer ticker.Stop()
	for {
		select {
		case <-timer.C:
			return true
		case <-ticker.C:
			tell(l.progress(senders))
		case <-ended:
			return false
		case <-ctx.Done():
			return false
		}
	}
}

// take waits until the next request is due; ok is false at the end of the load. waited reports that
// the sender was idle, so that any delay is the generator's own.
func (l *load) take() (due moment, waited, ok bool) {
	if l.due == nil {
		return now(), false, !l.stopping.Load()
	}
	for {
		select {
		case due, ok = <-l.due:
		default:
			due, ok = <-l.due
			waited = true
		}
		if !ok || now() < l.giveUp && !isClosed(l.abort) {
			return due, waited, ok
		}
		l.unsent.Add(uint64(l.each()))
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
func (l *load) ending() bool {
	return l.stopping.Load() && len(l.due) == 0
}

// measures reports whether a request counts in the latency histogram. An open loop decides by the
// due time, a closed loop by the time of the response.
func (l *load) measures(due moment) bool {
	if l.due == nil {
		return l.measuring.Load()
	}
	return due >= l.measureFrom
}

// each returns the number of sends in a request.
func (l *load) each() int { return max(l.options.Batch, 1) }

// digits returns a precision that keeps the histograms of all connections near 100 MB.
func (l *load) digits() int {
	if l.options.Connections > 512 {
		return 2
	}
	return 3
}

func (l *load) progress(senders []*sender) Generating {
	p := Generating{At: now(), Measuring: l.measuring.Load(), Attempted: min(l.next.Load(), maxSends)}
	for _, s := range senders {
		p.Accepted += s.accepted.Load()
		p.Refused += s.refused.Load()
		p.Failed += s.failed.Load()
	}
	return p
}

func (l *load) result(senders []*sender, began moment, measured time.Duration) Generated {
	p := l.progress(senders)
	g := Generated{
		Attempted: p.Attempted, Accepted: p.Accepted, Refused: p.Refused, Failed: p.Failed,
		Unsent:        l.unsent.Load(),
		MeasuredTime:  measured,
		Began:         began,
		AcceptedMarks: l.accepted.Export(),
	}
	all := newHistogram(3)
	for _, s := range senders {
		g.MeasuredAccepted += s.measured
		g.PayloadBytes += s.payload
		g.Repeated += s.repeated
		g.Unadvised += s.unadvised
		g.LateMax = max(g.LateMax, s.lateMax)
		all.Merge(s.latency)
	}
	g.AnswerLatency = distributionOf(all)
	if l.firstFailed != nil {
		g.FirstFailure = l.firstFailed.Error()
	}
	return g
}
