package engine

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/internal/meter"
)

// CheckLoad returns [ErrOverloaded] if too many sends wait for the account to add one.
// A caller can use it to refuse a request before it spends time on decoding it.
func (e *Engine) CheckLoad(a AccountID) error {
	err := e.gate.Refusal(a)
	if err != nil {
		e.countOverload(err)
	}
	return err
}

// admit returns an error if the account is deleted or suspended.
func (e *Engine) admit(a AccountID) error {
	owner, ok := e.state().Directory().Account(a)
	if !ok {
		return ErrUnauthorized // deleted since authentication
	}
	if owner.Suspended {
		e.core.Metrics.CountRefusal(meter.RefusedSuspended)
		return ErrSuspended
	}
	return nil
}

// takeTokens counts n sends or messages against the account's rate limit, all or none.
func (e *Engine) takeTokens(a AccountID, n int, now time.Time) error {
	wait := e.limiter.Take(a, n, now)
	if wait == 0 {
		return nil
	}
	if rate := e.ratePerMinute(a); n > rate {
		return fmt.Errorf("%w: the account may send %d messages a minute, and the batch has %d; split it", ErrTooMany, rate, n)
	}
	e.core.Metrics.CountRefusals(meter.RefusedRate, n)
	return e.rateLimited(a, wait)
}

func (e *Engine) rateLimited(a AccountID, wait time.Duration) error {
	return &RateLimitedError{RetryAfter: wait, PerMinute: e.ratePerMinute(a)}
}

// ratePerMinute returns an account's rate limit. Zero or less means no limit.
func (e *Engine) ratePerMinute(a AccountID) int {
	if owner, ok := e.state().Directory().Account(a); ok && owner.RatePerMinute != 0 {
		return owner.RatePerMinute
	}
	return e.opts.RatePerMinute
}
