// Package clock reads a monotonic clock that all processes of a machine share, and sleeps
// precisely.
package clock

import "time"

// A Moment is a reading of the system's monotonic clock. Unlike the monotonic reading in a
// time.Time, it is comparable between processes.
type Moment int64

// Now returns the current moment without a system call. It is called for every send.
func Now() Moment { return origin.moment + Moment(time.Since(origin.read)) }

// origin pairs a time.Time with a Moment. Both use the same clock, so they do not drift apart.
var origin = func() (c struct {
	read   time.Time
	moment Moment
}) {
	before := readSystemClock()
	c.read = time.Now()
	c.moment = before/2 + readSystemClock()/2
	return c
}()

// Sub returns the time from earlier to m.
func (m Moment) Sub(earlier Moment) time.Duration { return time.Duration(m - earlier) }
