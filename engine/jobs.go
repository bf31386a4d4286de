package engine

import (
	"context"

	"github.com/harepost/harepost/engine/job"
)

// CountMatching returns the number of deliveries that a job would process.
func (e *Engine) CountMatching(ctx context.Context, a AccountID, k JobKind, f Filter) (int64, error) {
	return e.jobs.CountMatching(ctx, a, k, f)
}

// StartJob starts a bulk operation on the matching deliveries accepted so far. Replays and purges
// apply to dead letters, and cancellations to pending deliveries. A job resumes after a restart.
//
// If the account already runs Options.JobsPerAccount jobs, StartJob waits about five seconds for one
// to finish, and then returns ErrTooMany. Like a send, a replay is refused if the account is
// suspended or storage is full.
func (e *Engine) StartJob(ctx context.Context, a AccountID, k JobKind, f Filter, ratePerSecond int) (Job, error) {
	return e.jobs.StartJob(ctx, a, k, f, ratePerSecond)
}

// ControlDeliveries replays, cancels or purges up to 500 deliveries in one step, as a job would. It
// skips those that a job would not select, and returns the ids of the others.
func (e *Engine) ControlDeliveries(ctx context.Context, a AccountID, k JobKind, ids []DeliveryID) ([]DeliveryID, error) {
	return e.jobs.Control(ctx, a, k, ids)
}

// ControlMatching replays, cancels or purges deliveries in the steps and the order of a job, and waits
// for their ids. It examines up to 500,000 deliveries, and returns the cursor for the rest, or zero.
// After an error, some may have been changed.
func (e *Engine) ControlMatching(ctx context.Context, a AccountID, r job.Request) (changed []DeliveryID, next DeliveryID, err error) {
	return e.jobs.ControlMatching(ctx, a, r)
}

// Job returns a bulk operation of an account, or ErrNotFound.
func (e *Engine) Job(_ context.Context, a AccountID, id JobID) (Job, error) {
	return e.jobs.Job(a, id)
}

// Jobs returns up to 100 running and recently finished jobs of an account, and as many of those that
// resend messages, newest first.
func (e *Engine) Jobs(_ context.Context, a AccountID) ([]Job, error) {
	return e.jobs.Jobs(a)
}

// CancelJob stops a bulk operation without undoing its completed steps. Errors: ErrNotFound,
// ErrFinished.
func (e *Engine) CancelJob(ctx context.Context, a AccountID, id JobID) (Job, error) {
	return e.jobs.CancelJob(ctx, a, id)
}
