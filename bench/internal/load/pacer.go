package load

import (
	"runtime"
	"time"

	"github.com/harepost/harepost/bench/internal/clock"
)

const (
	// backlogRequests bounds the requests that are due and wait for a connection. At the bound the
	// pacer blocks, but due times do not shift, so the delay still counts as latency.
	backlogRequests = 1 << 16
	// maxSleep bounds how long the pacer takes to notice an abort.
	maxSleep = 50 * time.Millisecond
	// busySleep is the minimum sleep at high rates. It avoids a system call per send.
	busySleep = 100 * time.Microsecond
)

// pace sends each request's due time to due when that time comes. It closes due at the end of the
// schedule, or when abort is closed.
//
// It sleeps in the kernel on a dedicated thread. Go's timers fire up to a millisecond late in an
// idle process, which is more than the latencies being measured.
func pace(s *schedule, began clock.Moment, due chan<- clock.Moment, abort <-chan struct{}) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	clock.RemoveTimerSlack()
	defer close(due)
	last := began
	for offset, ok := s.next(); ok; offset, ok = s.next() {
		at := began + clock.Moment(offset)
		if !sleepUntil(at, at.Sub(last), abort) {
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

// PaceUntil returns a channel of due times at a constant rate. The caller must close stop and
// then drain the channel until it is closed.
func PaceUntil(perSecond float64, stop <-chan struct{}) <-chan clock.Moment {
	const forever = 365 * 24 * time.Hour
	due := make(chan clock.Moment, backlogRequests)
	go pace(newSchedule(ConstantRate(perSecond), 0, forever, 1, false, 0), clock.Now(), due, stop)
	return due
}

// sleepUntil reports false if the load was aborted meanwhile.
func sleepUntil(due clock.Moment, gap time.Duration, abort <-chan struct{}) bool {
	for {
		left := due.Sub(clock.Now())
		if left <= 0 {
			return true
		}
		if isClosed(abort) {
			return false
		}
		if gap < 2*busySleep {
			left = max(left, busySleep)
		}
		clock.SleepThread(min(left, maxSleep))
	}
}
