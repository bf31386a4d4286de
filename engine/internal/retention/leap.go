package retention

import "time"

// leapGuard protects data from a clock that was set far ahead by mistake. After such a leap,
// retention pauses for leapHold so that the operator can correct the clock. A suspended machine
// also triggers it, which is harmless.
type leapGuard struct {
	last  time.Time // time of the last check; initially the newest delivery's time
	holds int       // remaining checks in which the clock is not trusted
}

const (
	maxClockGap = time.Hour // a larger gap between two checks is a leap
	leapHold    = time.Hour
)

// check reports whether the clock is trusted, and the size of a leap since the last call. It must
// be called every Interval.
func (g *leapGuard) check(now time.Time) (trusted bool, leapt time.Duration) {
	now = now.Round(0) // strip the monotonic reading to compare wall clock times
	if ahead := now.Sub(g.last); !g.last.IsZero() && ahead > maxClockGap {
		leapt = ahead
		g.holds = int(leapHold / Interval)
	}
	g.last = now
	if g.holds > 0 {
		g.holds--
		return false, leapt
	}
	return true, 0
}

// TrustsClock reports whether the last Tick found the clock fit for dropping data by age.
func (s *Service) TrustsClock() bool { return !s.guard.last.IsZero() && s.guard.holds == 0 }
