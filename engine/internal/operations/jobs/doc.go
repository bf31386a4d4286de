// Package jobs runs all long-running operations. It also replays, cancels and changes single
// deliveries.
//
// One worker, [Service.Task], advances the long-running operations in bounded steps, and waits for
// each step to commit. A send therefore waits behind at most one step in the log. The worker serves
// the accounts round-robin, and an operation whose step has failed pauses before its next step. There
// are four kinds of operations:
//
//   - Jobs, which are stored in the state, so they resume after a restart or a change of leader.
//   - The erasure of a deleted application's data, which resumes from a record that the deletion
//     writes.
//   - The cancellation of a deleted endpoint's messages, which resumes from the endpoint's record, or
//     of those that an endpoint no longer subscribes to.
//   - Requests whose caller waits for the ids of the changed deliveries. Such an operation ends when
//     its caller stops waiting.
//
// The jobs that resend messages form a queue for each endpoint, and only the oldest job of a queue
// advances. The jobs that the endpoint's customer has started form a second queue, and advance as
// fast as the customer's budget allows. Each step reads a bounded part of an index of the history,
// and commits its resends together with the job's cursor. Because customers can start such jobs, each
// application has its own limit on the number of jobs, and its jobs pause between steps so that the
// worker can serve other applications. Most of its tests are in package engine.
package jobs
