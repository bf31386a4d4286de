// Package runner runs the engine's background work.
//
// A service describes its work as a [Task], whose Step does a bounded part, returns its error
// without logging it, and says when it is next due. The [Runner] gives each task a goroutine, so no
// task waits for another. It starts a leader's tasks in each new term, logs a failure once and its
// end, exports the time of each task's last success, and reports a task that keeps failing or
// hangs as the condition task_stalled.
//
// The end of a term and a shutdown are no failures. A task that waits for disk space or for an
// upgrade is not stalled, because other conditions name those causes.
//
// [EachAccount] keeps one account's error from stopping the work for the others.
package runner
