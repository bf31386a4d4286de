// Package clock protects the engine from a system clock that is wrong.
//
// A start cannot tell a wrong clock from a week of downtime, so the engine has two times.
//
// A [Clock] keeps its own time, which advances with the monotonic clock and continues from a file
// after a restart. Normally it follows the system clock. When the two differ, the system clock has
// leapt, and is doubted until it returns or has run steadily for [Hold]. Meanwhile:
//
//   - [Clock.Now] is the later of the two. New data is never dated earlier than it is, so it is
//     never dropped early. After real downtime, it has the right date from the start.
//   - [Clock.Trusted] is the earlier of the two. Every decision to drop, expire or give up must use
//     it.
//
// Now therefore goes back when a clock that was ahead is corrected. The Clock then reports a
// [Leap], so that the attempts planned meanwhile can be planned again.
//
// In a cluster, the times in the log are a third source. They can make a new leader doubt its
// clock, but never end a doubt, because the nodes may share a wrong time server.
//
// The package starts no goroutine. The engine calls [Clock.Check] every second.
package clock
