// Package timecheck connects the engine's clock to its log, its directory and its operator.
//
// A [Service] shows the clock the times in the log, saves it, and logs its leaps. After a clock
// that was ahead is corrected, the leader reads all pending deliveries once, and moves the attempts
// that this clock has planned. Package clock explains the rules.
//
// The check, the save and the repair are separate tasks, so that the clock is checked while the
// others wait for the disk or the log.
package timecheck
