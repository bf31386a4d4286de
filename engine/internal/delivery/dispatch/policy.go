package dispatch

import (
	"cmp"
	"time"

	"github.com/harepost/harepost/engine/chance"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/delivery/profile"
	"github.com/harepost/harepost/internal/retrydelay"
	"github.com/harepost/harepost/scheduler"
	"github.com/harepost/harepost/transport"
)

// A retryPolicy decides what follows a failed request.
type retryPolicy interface {
	// next returns delivery.Retrying with the time of the next attempt, or a final status. failures
	// includes the attempt that has just ended.
	next(p delivery.Policy, failures int, res *transport.Result, ended time.Time) (time.Time, delivery.Status)

	// limitPause returns how long a Retry-After may pause the destination. The delivery's own retry
	// is due after delay, which is negative if there is none.
	limitPause(asked, delay time.Duration) time.Duration
}

// backoff is the retry policy of sends. Each send has its own parameters.
type backoff struct{}

func (backoff) next(p delivery.Policy, failures int, res *transport.Result, ended time.Time) (time.Time, delivery.Status) {
	b := scheduler.Backoff{BaseDelay: p.BaseDelay, MaxDelay: p.MaxDelay, RespectRetryAfter: p.RespectRetryAfter}
	if p.Backoff == delivery.Fixed {
		b.Growth = scheduler.Fixed
	}
	if p.Jitter == delivery.NoJitter {
		b.Jitter = scheduler.JitterNone
	}
	due := b.Next(scheduler.Time(ended.UnixMilli()), failures, res.RetryAfter, res.HasRetryAfter, chance.Uint64())
	return time.UnixMilli(int64(due)).UTC(), delivery.Retrying
}

func (backoff) limitPause(asked, _ time.Duration) time.Duration { return asked }

// A formula is the retry policy of a send with a retry expression, its own or its profile's.
type formula struct {
	expression       string
	trustsRetryAfter bool // see profile.Profile
}

// formulaOf returns the formula of a send, whose expression is empty if it has none.
func formulaOf(rec *delivery.Record) formula {
	p := profile.Of(rec)
	return formula{cmp.Or(rec.RetryDelay, p.RetryDelay), p.TrustsRetryAfter}
}

func (f *formula) next(p delivery.Policy, failures int, res *transport.Result, ended time.Time) (time.Time, delivery.Status) {
	delay := retrydelay.Delay(f.expression, failures-1)
	asked := res.RetryAfter + time.Millisecond - 1 // rounded up below
	switch {
	case !res.HasRetryAfter || !p.RespectRetryAfter:
	case f.trustsRetryAfter:
		delay = asked
	default:
		delay = scheduler.ObeyRetryAfter(asked, delay, failures)
	}
	return time.UnixMilli(ended.UnixMilli() + delay.Milliseconds()).UTC(), delivery.Retrying
}

func (*formula) limitPause(asked, _ time.Duration) time.Duration { return asked }

// A Schedule is the retry policy of messages. It lists the planned delays between the attempts of a message at one endpoint.
type Schedule []time.Duration

const (
	jitter          = 0.2         // the share by which a delay varies in each direction
	minAfterTimeout = time.Minute // a receiver that timed out may still be working
)

// A message keeps the number of attempts that it was accepted with. If the schedule has grown since,
// it takes the last delays, because the first could use up its attempts within seconds.
func (s *Schedule) next(p delivery.Policy, failures int, res *transport.Result, ended time.Time) (time.Time, delivery.Status) {
	delays := *s
	if own := p.MaxAttempts - 1; own > 0 && own < len(delays) {
		delays = delays[len(delays)-own:]
	}
	delay, ok := delays.delay(failures, res, chance.Float64())
	if !ok {
		return time.Time{}, delivery.DeadLetter
	}
	return ended.Add(delay), delivery.Retrying
}

// A longer pause would delay the retry.
func (*Schedule) limitPause(asked, delay time.Duration) time.Duration {
	return min(asked, max(delay, 0))
}

// delay returns the wait after the given number of failed attempts, or false if none is left. res
// is the last attempt's result, and random is in [0, 1). Retry-After can at most double a delay.
func (s Schedule) delay(failures int, res *transport.Result, random float64) (time.Duration, bool) {
	if failures > len(s) {
		return 0, false
	}
	delay := s[failures-1]
	if res.Code == transport.CodeTimeout {
		delay = max(delay, minAfterTimeout)
	}
	factor := 1 + jitter*(2*random-1)
	switch {
	case !res.HasRetryAfter:
	case res.RetryAfter > 2*delay:
		delay *= 2
	default: // a strict receiver would refuse an earlier retry
		return max(time.Duration(float64(max(res.RetryAfter, delay))*factor), res.RetryAfter), true
	}
	return time.Duration(float64(delay) * factor), true
}
