// Package timecheck connects the engine's clock to its log, its directory and its operator.
//
// A [Service] shows the clock the times in the log, saves it, and logs its leaps. After a clock
// that was ahead is corrected, the leader reads all pending deliveries once, and moves the attempts
// that this clock has planned. Package clock explains the rules.
//
// The engine runs [Service.Run] on a goroutine of its own, so that the clock is checked while other
// maintenance waits for the log.
package timecheck
