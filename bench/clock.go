package bench

import (
	"context"
	"time"
)

// A moment is a reading of the system's monotonic clock. Unlike the monotonic reading in a
// time.Time, it is comparable between processes.
type moment int64

// now returns the current moment without a system call. It is called for every send.
func now() moment { return clock.moment + moment(time.Since(clock.read)) }

// clock pairs a time.Time with a Moment. Both use the same clock, so they do not drift apart.
var clock = func() (c struct {
	read   time.Time
	moment moment
}) {
	before := systemClock()
	c.read = time.Now()
	c.moment = before/2 + systemClock()/2
	return c
}()

func (m moment) sub(earlier moment) time.Duration { return time.Duration(m - earlier) }

func pause(ctx context.Context, d time.Duration) error {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
