//go:build linux || darwin

package cputime

import (
	"time"

	"golang.org/x/sys/unix"
)

const supported = true

// ofThread returns the processor time of the calling thread.
func ofThread() (used time.Duration, ok bool) {
	var t unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t)
	return time.Duration(t.Nano()), err == nil
}
