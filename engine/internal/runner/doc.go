// Package runner runs the engine's background work.
//
// A service describes its work as a [Task]. The task's Step does a bounded part of the work, returns
// its error without logging it, and returns when the next step is due. The [Runner] gives each task a
// goroutine, so no task waits for another task. The Runner also:
//
//   - starts the leader-only tasks in each new term;
//   - logs a task's failure once, and logs the task's recovery;
//   - exports the time of each task's last success as a metric;
//   - reports a task that keeps failing or hangs as the condition task_stalled.
//
// An error that the end of a term or a shutdown has caused does not count as a failure. A task that
// waits for disk space or for an upgrade does not count as stalled, because other conditions report
// those causes.
//
// [EachAccount] keeps one account's error from stopping the work for the others.
package runner
