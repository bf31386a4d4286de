// Package jobs makes all long changes, and replays, cancels and changes single deliveries.
//
// One worker, [Service.Task], advances the long changes in bounded steps, and waits for each step to
// commit. At most one step is therefore ahead of a send in the log. Accounts take turns, and a change
// that fails rests before its next step. The worker has three sources:
//
//   - Jobs, which are stored in the state, so they resume after a restart or a change of leader.
//   - The erasures of deleted applications, which resume from the record that the deletion leaves.
//   - Requests that wait for the ids of the deliveries that they change, and end with their caller.
//
// The jobs that resend messages form a queue for each endpoint, of which only the oldest advances.
// The jobs of its customer form a second queue, and advance as the budget allows. Each step reads a
// bounded part of an index of the history, and commits its resends with the job's cursor. Customers
// can start such jobs, so each application has its own bound on their number, and rests between
// steps to leave the worker to others.
package jobs
