package timerslack

import (
	"runtime"
	"syscall"
	"time"
)

// The shares of the CPUs above which the slack ends, and below which it returns. At saturation, the late
// sleeps cost up to 8 % of the rate.
const busyShare, calmShare = 0.45, 0.35

// Start keeps the slack while the process is not busy, until stop is called. It does nothing in a program
// with cgo, or where the call is forbidden.
func Start() (stop func()) {
	usual, _, errno := syscall.RawSyscall(syscall.SYS_PRCTL, syscall.PR_GET_TIMERSLACK, 0, 0)
	if errno != 0 || !set(uintptr(time.Millisecond)) {
		return func() {}
	}
	stopped := make(chan struct{})
	go func() {
		tick, hasSlack := time.Tick(time.Second), true
		for before := cpuTime(); ; {
			select {
			case <-tick:
			case <-stopped:
				return
			}
			now := cpuTime()
			switch share := (now - before).Seconds() / float64(runtime.GOMAXPROCS(0)); {
			case hasSlack && share > busyShare:
				hasSlack = !set(usual)
			case !hasSlack && share < calmShare:
				hasSlack = set(uintptr(time.Millisecond))
			}
			before = now
		}
	}()
	return func() { close(stopped) }
}

// set sets the slack of all threads, which new threads inherit, and reports whether it could.
func set(nanoseconds uintptr) bool {
	_, _, errno := syscall.AllThreadsSyscall(syscall.SYS_PRCTL, syscall.PR_SET_TIMERSLACK, nanoseconds, 0)
	return errno == 0
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // the arguments are valid
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
