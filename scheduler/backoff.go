package scheduler

import (
	"math/bits"
	"time"
)

// Growth is how the ceiling of the delay grows from attempt to attempt.
type Growth uint8

// The two forms of growth.
const (
	Exponential Growth = iota // base, twice the base, four times, ...
	Fixed                     // always the base
)

// Jitter is how the delay is drawn below its ceiling.
type Jitter uint8

// The two forms of jitter.
const (
	JitterFull Jitter = iota // uniform in [0, ceiling], both ends included
	JitterNone               // exactly the ceiling
)

// MaxRetryAfter caps the delay that a Retry-After can request.
const MaxRetryAfter = 12 * time.Hour

// Backoff computes the delay between the attempts of a delivery. Delays are whole milliseconds;
// fractions of BaseDelay and MaxDelay are dropped.
type Backoff struct {
	Growth            Growth
	Jitter            Jitter
	BaseDelay         time.Duration // ceiling of the first delay
	MaxDelay          time.Duration // caps the ceiling, whatever the growth
	RespectRetryAfter bool          // see Next
}

// Delay returns the delay after the given number of failed attempts, counted from 1. Jitter is a
// pure function of random, which must be uniform over all 64-bit values.
func (b Backoff) Delay(failed int, random uint64) time.Duration {
	ceiling := b.ceilingMs(failed)
	if b.Jitter == JitterNone {
		return time.Duration(ceiling) * time.Millisecond
	}
	// The high word of random*(n) is uniform in [0, n) up to n/2^64, which at
	// twelve hours is one part in 4*10^11. (Lemire, "Fast random integer
	// generation in an interval", 2019, without its rejection step.)
	draw, _ := bits.Mul64(random, ceiling+1)
	return time.Duration(draw) * time.Millisecond
}

func (b Backoff) ceilingMs(failed int) uint64 {
	base := uint64(max(b.BaseDelay.Milliseconds(), 0))
	maxMs := uint64(max(b.MaxDelay.Milliseconds(), 0))
	doublings := max(failed-1, 0)
	switch {
	case b.Growth == Fixed || base == 0:
		return min(base, maxMs)
	case doublings >= bits.LeadingZeros64(base):
		return maxMs // base<<doublings would overflow
	}
	return min(base<<doublings, maxMs)
}

// Next returns when the next attempt is due, after one that failed at now. With RespectRetryAfter, a
// non-negative Retry-After is capped at MaxRetryAfter, and decides as in [ObeyRetryAfter].
func (b Backoff) Next(now Time, failed int, retryAfter time.Duration, hasRetryAfter bool, random uint64) Time {
	delay := b.Delay(failed, random)
	if hasRetryAfter && b.RespectRetryAfter && retryAfter >= 0 {
		delay = ObeyRetryAfter(min(retryAfter, MaxRetryAfter), delay, failed)
	}
	return now + Time((delay+time.Millisecond-1)/time.Millisecond) // never early
}

// quickRetries is how many retries of a delivery a Retry-After may bring forward. A rate limit seldom
// refuses one delivery more often. Without this bound, "Retry-After: 1" spends 25 attempts in 25 s.
const quickRetries = 4

// ObeyRetryAfter returns the delay after a failure whose response has asked for retryAfter. That replaces
// the policy's delay at first. From the fifth failure on, the longer of the two counts.
func ObeyRetryAfter(retryAfter, policyDelay time.Duration, failed int) time.Duration {
	if failed <= quickRetries {
		return retryAfter
	}
	return max(retryAfter, policyDelay)
}
