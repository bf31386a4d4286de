// Package jobs replays, cancels, changes and purges deliveries, singly or in bulk, and resends or
// expunges messages in bulk.
//
// A bulk operation is a job. Jobs are stored in the state, so they resume after a restart or a
// change of leader. [Service.Run] advances them in turn and waits for each step to commit. At most
// one step is therefore ahead of a send in the log.
//
// The jobs that resend messages form a queue for each endpoint, of which only the oldest advances.
// The jobs of its customer form a second queue, and advance as the budget allows.
package jobs
