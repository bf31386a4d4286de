package engine

import (
	"context"

	"github.com/harepost/harepost/engine/internal/history"
	"github.com/harepost/harepost/engine/internal/jobs"
	"github.com/harepost/harepost/engine/internal/reads"
)

// ReadOptions select the optional parts of a delivery to read.
type ReadOptions = reads.ReadOptions

// Delivery returns a delivery, or ErrNotFound. A delivery is visible as soon as its Send returns.
func (e *Engine) Delivery(_ context.Context, a AccountID, id DeliveryID, o ReadOptions) (Delivery, error) {
	return e.reads.Delivery(a, id, o)
}

// Deliveries returns a page of an account's deliveries, newest first. The page starts after the
// given id, or at the newest delivery if after is zero.
func (e *Engine) Deliveries(_ context.Context, a AccountID, f Filter, after DeliveryID, limit int) (Page, error) {
	return e.reads.Deliveries(a, f, after, limit)
}

// The result of Failures.
type (
	FailurePage  = reads.FailurePage
	FailureGroup = reads.FailureGroup
)

// Failures groups an account's retrying deliveries and dead letters by destination, cause and
// response status. Like Deliveries, it examines a bounded number, starting after the given id.
func (e *Engine) Failures(_ context.Context, a AccountID, f Filter, after DeliveryID) (FailurePage, error) {
	return e.reads.Failures(a, f, after)
}

// History reads and expunges the messages of applications and their attempts.
type History = history.Service

// History returns the engine's History.
func (e *Engine) History() *History { return e.history }

// Replay queues a finished delivery again. It keeps its id and attempt numbering, gets a new retry
// budget, and no longer expires. Errors: ErrNotFound, ErrPending, ErrPayloadGone, ErrSuspended.
func (e *Engine) Replay(ctx context.Context, a AccountID, id DeliveryID) (Delivery, error) {
	return e.jobs.Replay(ctx, a, id)
}

// Cancel cancels a pending delivery. An attempt in flight completes and is recorded, but is not
// retried. Errors: ErrNotFound, ErrFinished.
func (e *Engine) Cancel(ctx context.Context, a AccountID, id DeliveryID) (Delivery, error) {
	return e.jobs.Cancel(ctx, a, id)
}

// CountMatching returns the number of deliveries that a job would process.
func (e *Engine) CountMatching(ctx context.Context, a AccountID, k JobKind, f Filter) (int64, error) {
	return e.jobs.CountMatching(ctx, a, k, f)
}

// StartJob starts a bulk operation on the matching deliveries accepted so far. Replays and purges
// apply to dead letters, and cancellations to pending deliveries. A job resumes after a restart.
//
// StartJob returns ErrTooMany if the account already runs Options.JobsPerAccount jobs. Like a send,
// a replay is refused if the account is suspended or storage is full.
func (e *Engine) StartJob(ctx context.Context, a AccountID, k JobKind, f Filter, ratePerSecond int) (Job, error) {
	return e.jobs.StartJob(ctx, a, k, f, ratePerSecond)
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

// Tasks starts and finds the jobs that resend messages to an endpoint.
type Tasks = jobs.Tasks

// Tasks returns the engine's service for such jobs.
func (e *Engine) Tasks() Tasks { return e.jobs.Tasks() }
