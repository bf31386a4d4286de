package engine

import (
	"context"

	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/internal/views/reads"
)

// ReadOptions select the optional parts of a delivery to read.
type ReadOptions = reads.ReadOptions

// An Export selects the deliveries that have ended in a period, and Exported is one of them.
type (
	Export   = reads.Export
	Exported = reads.Exported
)

// Delivery returns a delivery, or ErrNotFound. A delivery is visible as soon as its Send returns.
func (e *Engine) Delivery(_ context.Context, a AccountID, id DeliveryID, o ReadOptions) (Delivery, error) {
	return e.reads.Get(a, id, o)
}

// A FailureGroup counts the deliveries that have failed in one way.
type FailureGroup = reads.FailureGroup

// A Change lists what to change in a delivery: the time of its next attempt, its target, its
// headers, its policy or its expiry. The engine keeps no reference to it.
type Change = amend.Change

// A ChangeRefusedError explains why a change does not fit a delivery.
type ChangeRefusedError = amend.RefusedError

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
