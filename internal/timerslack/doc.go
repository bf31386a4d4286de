// Package timerslack lets the kernel end the sleeps of a process up to a millisecond late.
//
// Below saturation, Go's monitor thread makes several sleeps of 20 µs for each delivery, which cost a tenth
// of the server's CPU time. A timer slack merges them. It concerns the whole process, so only a program may
// set it, and no library.
package timerslack
