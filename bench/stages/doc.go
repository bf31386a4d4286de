// Package stages splits a CPU profile of the engine or the forwarder into the stages of a delivery.
//
// [Read] parses a profile. A [Column] combines it with the CPU per delivery, which is measured
// separately without a profiler. [WriteText] prints columns side by side.
//
// A sample belongs to the stage of the innermost function on its stack that matches a rule in
// rules.go. Checksums, copies, allocations, system calls and goroutine wake-ups match no rule, so
// they are charged to the calling stage. Unmatched samples count as [Other], which should stay
// small; [Breakdown.Strangers] lists them.
//
// A sample counts as kernel time if its innermost function makes a system call. That includes work
// for other processes, such as delivering a loopback packet, and excludes page faults.
//
// A serial section is code that runs on only one core at a time: a single goroutine, or the code under
// one lock. A sample also counts for each serial section that appears in its stack; see serial.go. A
// profile does not show which locks are held, so a lock's section is defined as a list of the functions
// that hold the lock.
//
// Stages are identified by function names and not by pprof labels, because only the profiled program
// can set a label. The flag --against compares with a released build, whose profiles have no labels.
// Labels also mark neither kernel time nor the runtime's work, so function names would still be needed.
package stages
