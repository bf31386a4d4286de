package events

import (
	"slices"
	"time"

	"github.com/harepost/harepost/engine/condition"
)

// The time between two events about one condition of losses grows fourfold within these bounds. It begins
// again after calmTime without an event.
const (
	minRepeatTime, maxRepeatTime = time.Minute, time.Hour

	calmTime = 3 * maxRepeatTime
)

// lossKinds are the kinds that count losses. Such a condition lasts long after its last loss, and must not
// hide the next one.
var lossKinds = []*condition.Kind{
	condition.DeadLetters, condition.InboxLost, condition.MessagesRefused, condition.SourceRefused, condition.SourceDropped, condition.ScheduleMissed,
}

// reportedLosses describes the last event about a condition, to tell whether losses have followed it.
type reportedLosses struct {
	at       time.Time
	wait     time.Duration // before the next event
	count    int64         // the lowest count since the event
	latestAt time.Time     // see Condition.LatestAt
}

func (l *reportedLosses) note(c *condition.Condition, now time.Time) {
	wait := min(4*l.wait, maxRepeatTime)
	if passed(calmTime, l.at, now) {
		wait = minRepeatTime
	}
	*l = reportedLosses{at: now, wait: wait, count: c.Count, latestAt: c.LatestAt}
}

// needRepeat reports whether a raised condition has new losses, and may have another event by now.
func (l *reportedLosses) needRepeat(c *condition.Condition, now time.Time) bool {
	l.count = min(l.count, c.Count)
	hasGrown := c.Count > l.count
	if !c.LatestAt.IsZero() { // many dead letters are counted in steps, and old ones expire
		hasGrown = c.LatestAt.After(l.latestAt)
	}
	return hasGrown && slices.Contains(lossKinds, c.Kind) && passed(l.wait, l.at, now)
}
