// Package clock protects the engine from a system clock that is wrong.
//
// At startup, a wrong system clock looks the same as a week of downtime. The engine therefore keeps
// two times: the system clock's time, and an internal time (the "own time" in the code).
//
// A [Clock] advances the internal time with the monotonic clock, and restores it from a file after a
// restart. Normally the internal time follows the system clock. When the two times differ, the system
// clock has jumped. It is then not trusted until it returns to the internal time, or has run steadily
// for the duration [Hold]. While the system clock is not trusted:
//
//   - [Clock.Now] is the later of the two times. New data never gets a timestamp that is too early,
//     so it is never dropped early. After real downtime, new data has the right timestamp
//     immediately.
//   - [Clock.Trusted] is the earlier of the two times. Every decision to drop data, to expire it or
//     to give up a delivery must use Trusted.
//
// Clock.Now therefore moves backwards when a system clock that was ahead is corrected. The Clock then
// reports a [Leap], so that the attempts that were scheduled with the wrong time can be rescheduled.
//
// In a cluster, the timestamps in the log are a third source of time. They can make a new leader
// distrust its system clock. They never restore trust in the clock, because all nodes may use the
// same wrong time server.
//
// The package starts no goroutine. The engine calls [Clock.Check] every second.
package clock
