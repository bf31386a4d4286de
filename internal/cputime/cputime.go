// Package cputime measures the processor time of a function call, and the wait for a processor.
//
// Unlike elapsed time, processor time excludes waits for disks, locks and a free processor, so it
// does not grow with the load of the machine. It also excludes the work of other goroutines, such as
// most of the garbage collector's.
package cputime

import (
	"runtime"
	"sync/atomic"
	"time"
)

// maxMeasuring bounds the concurrent measurements. Each holds a thread while its function waits.
const maxMeasuring = 256

var measuring atomic.Int32

// Measure calls fn and returns its processor time. It reports false if the system cannot tell, or
// if too many measurements are running.
func Measure(fn func()) (used time.Duration, ok bool) {
	defer measuring.Add(-1)
	if measuring.Add(1) > maxMeasuring || !supported {
		fn()
		return 0, false
	}
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, began := ofThread()
	fn()
	after, ended := ofThread()
	return after - before, began && ended
}
