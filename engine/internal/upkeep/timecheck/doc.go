// Package timecheck connects the engine's clock to its log, its directory and its operator.
//
// A [Service] passes the timestamps in the log to the clock, saves the clock to a file, and logs the
// clock's jumps. After a clock that was ahead is corrected, the leader reads all pending deliveries
// once, and reschedules the attempts that were scheduled with the wrong time. Package clock explains
// the rules.
//
// Checking the clock, saving it and rescheduling are separate tasks, so that the clock is still
// checked while the other two tasks wait for the disk or the log.
package timecheck
