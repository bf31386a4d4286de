package clock

import (
	"cmp"
	"time"
)

// A Leap describes times that were ahead of the clock as it is now. It covers all leaps since the
// last repair. From and To are Unix milliseconds. All fields are 0 if the leap is only possible.
type Leap struct {
	From, To int64 // the first and the last such time
	By       int64 // how far they were ahead at most, in milliseconds
}

// Shift returns by how many milliseconds a stored time was ahead when it was taken, or 0 if it was
// right. If that is not known exactly, the result is too large rather than too small.
func (l Leap) Shift(at, now int64) int64 {
	switch ahead := at - now; {
	case ahead > l.By+toleranceMillis:
		return ahead + holdMillis // an unknown leap, whose clock may have run for Hold since
	case ahead > toleranceMillis:
		return l.By
	case l.By <= holdMillis && l.From <= at && at <= l.To:
		return l.By // a leap that lasted longer than its size
	}
	return 0
}

// A setBack bounds the times in the data after a leap ahead. Both are Unix milliseconds.
type setBack struct {
	latest int64 // the latest time that was ahead
	at     int64 // when the last leap was noticed
}

// noteLeap adds l to the leap that awaits repair. c.mu must be held.
func (c *Clock) noteLeap(l Leap, now int64) {
	c.leap = Leap{From: min(cmp.Or(c.leap.From, l.From), l.From), To: max(c.leap.To, l.To), By: max(c.leap.By, l.By)}
	c.leaps++
	latest := l.To
	if old := c.future.Load(); old != nil {
		latest = max(latest, old.latest)
	}
	c.future.Store(&setBack{latest, now})
}

// MarkGap reports that the data has entries which the Clock has not witnessed.
func (c *Clock) MarkGap() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.leaps++
}

// Misplanned reports whether attempts may have been planned by a clock that was ahead. The caller
// plans them again, and then calls repaired. That has no effect if there was another leap meanwhile.
func (c *Clock) Misplanned() (l Leap, repaired func(), ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	leaps := c.leaps
	return c.leap, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.leaps == leaps {
			c.leap, c.leaps = Leap{}, 0
		}
	}, leaps > 0
}

// Span returns the range of the times, in Unix milliseconds, that data of the last window may
// carry. It is wider than the window during a leap ahead, and for one window after its correction.
func (c *Clock) Span(window time.Duration) (since, until int64) {
	system, lead := c.read()
	since, until = system.UnixMilli()-max(lead, 0)-window.Milliseconds(), system.UnixMilli()-min(lead, 0)
	if f := c.future.Load(); f != nil && f.at > since {
		until = max(until, f.latest)
	}
	return since, until
}
