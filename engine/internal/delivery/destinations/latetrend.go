package destinations

import "time"

const quarterHour = 15 * time.Minute

// A backlogTrend tells a backlog that keeps growing from one that a burst has raised in a single step.
// The minutes find a steady excess of arrivals. The quarters of an hour find arrivals that are further apart.
type backlogTrend struct {
	minutes, quarters checkpoints
	latest            int64
}

// note adds the backlog that a scan has found. isOld says whether a part of it has waited for lateAfter.
func (t *backlogTrend) note(backlog int64, isOld bool, now time.Time) {
	t.latest = backlog
	t.minutes.note(backlog, time.Minute, now)
	switch {
	case !isOld:
		t.quarters = checkpoints{}
	case t.quarters.count == 0:
		// The quarters count from the start of the backlog. Its first size is taken only now, so that the
		// burst with which it began is no growth.
		t.quarters.note(backlog, quarterHour, now.Add(-lateAfter))
	default:
		t.quarters.note(backlog, quarterHour, now)
	}
}

// keepsGrowing reports growth in each of the last three minutes, or of the last two quarters of an hour.
func (t *backlogTrend) keepsGrowing() bool {
	hasTurned := t.latest < t.minutes.backlogs[0]
	return t.minutes.hasGrownInEach(3) && !hasTurned || t.quarters.hasGrownInEach(2)
}

// hasNotShrunk reports whether the backlog is at least as large as it was trendTime ago.
func (t *backlogTrend) hasNotShrunk() bool {
	const spans = int(trendTime / time.Minute)
	return t.minutes.count > spans && t.latest >= t.minutes.backlogs[spans]
}

// growthPerSecond returns the mean of the last three minutes.
func (t *backlogTrend) growthPerSecond() float64 {
	return float64(t.minutes.backlogs[0]-t.minutes.backlogs[3]) / (3 * time.Minute).Seconds()
}

// checkpoints holds the size of a backlog at the starts of consecutive spans of time.
type checkpoints struct {
	backlogs   [4]int64 // newest first
	count      int      // how many have been taken
	startMilli int64    // of the current span
}

// note takes a checkpoint if a new span has begun.
func (c *checkpoints) note(backlog int64, span time.Duration, now time.Time) {
	passed := now.Sub(time.UnixMilli(c.startMilli))
	switch {
	case c.count == 0, passed < 0: // or the clock was set back
		*c = checkpoints{backlogs: [4]int64{backlog}, count: 1, startMilli: now.UnixMilli()}
	case passed >= span:
		copy(c.backlogs[1:], c.backlogs[:])
		c.backlogs[0] = backlog
		c.count++
		c.startMilli += passed.Truncate(span).Milliseconds()
	}
}

func (c *checkpoints) hasGrownInEach(spans int) bool {
	for i := range spans {
		if c.backlogs[i] <= c.backlogs[i+1] {
			return false
		}
	}
	return c.count > spans
}
