// Package schedpolicy sets the Linux scheduling policy of benchmark processes.
//
// On one machine, a load generator and a receiver take the CPU from the measured
// server each time that it wakes them, which processes on other machines cannot do.
// Threads with SCHED_BATCH do not interrupt the running one when they wake up.
// So load generators and receivers call [SetBatch], and everything that is measured is
// started with [StartNormal].
//
// On other systems than Linux, SetBatch returns [errors.ErrUnsupported] and changes
// nothing.
package schedpolicy
