package engine

import (
	"context"

	"github.com/harepost/harepost/engine/internal/operations/jobs"
	"github.com/harepost/harepost/engine/internal/stored/amend"
)

type (
	// A Change lists what to change in a delivery: the time of its next attempt, its target, its
	// headers, its policy or its expiry. The engine keeps no reference to it.
	Change = amend.Change

	// A ChangeRefusedError explains why a change does not fit a delivery.
	ChangeRefusedError = amend.RefusedError

	// A ChangeCount is the result of CountChanges.
	ChangeCount = jobs.ChangeCount
)

// Change changes a pending delivery, or with c.Replay a dead letter. Of a message's delivery, only
// the time can change.
//
// An attempt in flight continues, and is recorded with the URL that it went to. If it succeeds, the
// delivery is delivered. If it fails, the next attempt has the changes. A delivery whose target,
// headers, policy or expiry have changed gets that attempt even after a final failure.
//
// Errors: ErrNotFound, [*ChangeRefusedError], [*UpgradeError], the errors that Send returns for a
// target, and the errors of a replay.
func (e *Engine) Change(ctx context.Context, a AccountID, id DeliveryID, c *Change) (Delivery, error) {
	if err := e.checkChange(ctx, a, c); err != nil {
		return Delivery{}, err
	}
	return e.jobs.Change(ctx, a, id, c)
}

// StartChange is StartJob for a change. The job skips the deliveries that the change does not fit.
func (e *Engine) StartChange(ctx context.Context, a AccountID, f Filter, c *Change, ratePerSecond int) (Job, error) {
	if err := e.checkChange(ctx, a, c); err != nil {
		return Job{}, err
	}
	return e.jobs.StartChange(ctx, a, f, c, ratePerSecond)
}

// CountChanges is the dry run of StartChange.
func (e *Engine) CountChanges(ctx context.Context, a AccountID, f Filter, c *Change) (ChangeCount, error) {
	if err := e.checkChange(ctx, a, c); err != nil {
		return ChangeCount{}, err
	}
	return e.jobs.CountChanges(ctx, a, f, c)
}

// checkChange checks the new target of a change, if it has one.
func (e *Engine) checkChange(ctx context.Context, a AccountID, c *Change) error {
	if c.Target.Host == "" {
		return nil
	}
	return e.CheckTarget(ctx, a, &c.Target)
}
