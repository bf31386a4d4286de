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
func (l *load) pace(s *schedule, began moment) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	removeTimerSlack()
	defer close(l.due)
	gap := time.Duration(0)
	last := began
	for {
		at, ok := s.next()
		if !ok {
			return
		}
		due := began + moment(at)
		gap, last = due.sub(last), due
		if !l.sleepUntil(due, gap) {
			return
		}
		select {
		case l.due <- due:
		case <-l.abort:
			return
		}
	}
}

// sleepUntil reports false if the load was aborted meanwhile.
func (l *load) sleepUntil(due moment, gap time.Duration) bool {
	for {
		left := due.sub(now())
		if left <= 0 {
			return true
		}
		if l.aborted() {
			return false
		}
		if gap < 2*busyNap {
			left = max(left, busyNap)
		}
		sleepThread(min(left, longestNap))
	}
}
