package bench

import (
	"runtime"
	"time"
)

const (
	// backlogRequests bounds the requests that are due and wait for a connection. At the bound the
	// pacer blocks, but due times do not shift, so the delay still counts as latency.
	backlogRequests = 1 << 16
	// longestNap bounds how long the pacer takes to notice an abort.
	longestNap = 50 * time.Millisecond
	// busyNap is the minimum sleep at high rates. It avoids a system call per send.
	busyNap = 100 * time.Microsecond
)

// pace sends each request's due time to due when that time comes. It closes due at the end of the
// schedule, or when abort is closed.
//
// It sleeps in the kernel on a dedicated thread. Go's timers fire up to a millisecond late in an
// idle process, which is more than the latencies being measured.
func pace(s *schedule, began moment, due chan<- moment, abort <-chan struct{}) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	removeTimerSlack()
	defer close(due)
	last := began
	for offset, ok := s.next(); ok; offset, ok = s.next() {
		at := began + moment(offset)
		if !sleepUntil(at, at.sub(last), abort) {
			return
		}
		last = at
		select {
		case due <- at:
		case <-abort:
			return
		}
	}
}

// paceUntil returns a channel of due times at a constant rate. The caller must close stop and
// then drain the channel until it is closed.
func paceUntil(perSecond float64, stop <-chan struct{}) <-chan moment {
	const forever = 365 * 24 * time.Hour
	due := make(chan moment, backlogRequests)
	go pace(newSchedule(ConstantRate(perSecond), 0, forever, 1, false, 0), now(), due, stop)
	return due
}

// sleepUntil reports false if the load was aborted meanwhile.
func sleepUntil(due moment, gap time.Duration, abort <-chan struct{}) bool {
	for {
		left := due.sub(now())
		if left <= 0 {
			return true
		}
		if isClosed(abort) {
			return false
		}
		if gap < 2*busyNap {
			left = max(left, busyNap)
		}
		sleepThread(min(left, longestNap))
	}
}
