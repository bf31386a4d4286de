package clock

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"
)

// readSystemClock reads the monotonic clock that all processes of the machine share.
func readSystemClock() Moment {
	var ts unix.Timespec
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &ts); err != nil {
		panic(fmt.Sprintf("bench: monotonic clock: %v", err)) // only a wrong clock id fails
	}
	return Moment(ts.Nano())
}

// RemoveTimerSlack stops the kernel from adding 50 µs to this thread's sleeps.
// A refusal does no harm: the lag is measured.
func RemoveTimerSlack() { _ = unix.Prctl(unix.PR_SET_TIMERSLACK, 1, 0, 0, 0) }

// SleepThread sleeps in the kernel. A signal ends the sleep early.
func SleepThread(d time.Duration) {
	ts := unix.NsecToTimespec(int64(d))
	_ = unix.ClockNanosleep(unix.CLOCK_MONOTONIC, 0, &ts, nil)
}
