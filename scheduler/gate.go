package scheduler

import (
	"math"
	"time"
)

// A gate spaces the starts of attempts (generic cell rate algorithm).
type gate struct{ next int64 } // microseconds since the epoch

// paceBurst is how much unused time a gate may make up for, in microseconds. It is twice the
// wheel's maximum lateness.
const paceBurst = 2 * tickMs * 1000

// maxInterval between two starts: a rate below one a day counts as one a day.
const maxInterval = int64(24 * time.Hour / time.Microsecond)

// interval returns the microseconds from one start to the next, rounded up so
// that the rate is not exceeded.
func interval(rate float64) int64 {
	return int64(math.Ceil(min(1e6/rate, float64(maxInterval))))
}

// burstAt returns the burst allowance for an adaptive pace. It is zero if starts are more than
// paceBurst apart, because a strict receiver would refuse an early attempt.
func burstAt(pace float64) int64 {
	if interval(pace) > paceBurst {
		return 0
	}
	return paceBurst
}

// started advances the next start by one interval.
func (g *gate) started(now Time, rate float64, burst int64) {
	if rate > 0 {
		g.next = max(g.next, int64(now)*1000-burst) + interval(rate)
	}
}

// refund undoes the start at begun, unless a later start has moved the gate: the next request would
// follow that one too closely.
func (g *gate) refund(begun Time, rate float64) {
	if rate > 0 && g.next <= int64(begun)*1000+interval(rate)+paceBurst {
		g.next -= interval(rate)
	}
}

// opensAt returns the earliest start of the next attempt.
func (g *gate) opensAt(now Time, rate float64) Time {
	if rate == 0 {
		g.next = 0
		return 0
	}
	// Further off than an interval: the clock was set back, or the rate was raised.
	g.next = min(g.next, int64(now)*1000+interval(rate))
	return Time((g.next + 999) / 1000)
}
