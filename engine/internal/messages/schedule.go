package messages

import (
	"time"

	"github.com/harepost/harepost/transport"
)

// A Schedule lists the planned delays between the attempts of a message at one endpoint.
type Schedule []time.Duration

const (
	jitter          = 0.2         // the share by which a delay varies in each direction
	minAfterTimeout = time.Minute // a receiver that timed out may still be working
)

// Delay returns the wait after the given number of failed attempts, or false if none is left. res
// is the last attempt's result, and random is in [0, 1). Retry-After can at most double a delay.
func (s Schedule) Delay(failures int, res *transport.Result, random float64) (time.Duration, bool) {
	if failures > len(s) {
		return 0, false
	}
	delay := s[failures-1]
	if res.Code == transport.CodeTimeout {
		delay = max(delay, minAfterTimeout)
	}
	if res.HasRetryAfter {
		delay = min(max(res.RetryAfter, delay), 2*delay)
	}
	return time.Duration(float64(delay) * (1 + jitter*(2*random-1))), true
}

// overdueAfter returns an age at which a message that is never throttled has no attempt left.
func (s Schedule) overdueAfter() time.Duration {
	age := time.Hour // for the attempts themselves
	for _, delay := range s {
		age += time.Duration(float64(delay) * (1 + jitter))
	}
	return age
}

// RepeatsImmediately reports whether a request is tried once more within the same attempt. That is
// the case if its connection failed within a second.
func RepeatsImmediately(res *transport.Result) bool {
	broken := res.Code == transport.CodeConnectionReset || res.Code == transport.CodeConnectionRefused
	return broken && !res.Local && res.Latency < time.Second
}
