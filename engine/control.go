package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// Replay queues a finished delivery again. It keeps its id and attempt numbering, gets a new retry
// budget, and no longer expires. Errors: ErrNotFound, ErrPending, ErrPayloadGone, ErrSuspended.
func (e *Engine) Replay(ctx context.Context, a AccountID, id DeliveryID) (Delivery, error) {
	if err := e.Ready(); err != nil {
		return Delivery{}, err
	}
	if owner, ok := e.state().Directory().Account(a); ok && owner.Suspended {
		return Delivery{}, ErrSuspended
	}
	return e.controlOne(ctx, a, id, job.Replay, func(f *state.Stored) error {
		switch {
		case !f.Status.Final():
			return ErrPending
		case f.Status == StatusCanceled && e.dispatcher().busy(id):
			// Only a canceled delivery can still have an attempt in flight. Another finished
			// delivery may look busy briefly, but the scheduler sees its record before the replay.
			return fmt.Errorf("%w: an attempt is under way", ErrPending)
		}
		if _, err := e.state().Body(f); errors.Is(err, state.ErrNotFound) {
			return ErrPayloadGone
		} else if err != nil {
			return fmt.Errorf("engine: body of %s: %w", id, err)
		}
		return nil
	}, ErrPending)
}

// Cancel cancels a pending delivery. An attempt in flight completes and is recorded, but is not
// retried. Errors: ErrNotFound, ErrFinished.
func (e *Engine) Cancel(ctx context.Context, a AccountID, id DeliveryID) (Delivery, error) {
	return e.controlOne(ctx, a, id, job.Cancel, func(f *state.Stored) error {
		if f.Status.Final() {
			return ErrFinished
		}
		return nil
	}, ErrFinished)
}

// controlOne replays or cancels one delivery. It returns the error late if the delivery changed
// between the check and the commit.
func (e *Engine) controlOne(ctx context.Context, a AccountID, id DeliveryID, k JobKind,
	allowed func(*state.Stored) error, late error,
) (Delivery, error) {
	e.control.Lock()
	defer e.control.Unlock()
	term := e.term.Load()
	err := e.checkDelivery(a, id, allowed)
	if err != nil {
		return Delivery{}, err
	}
	c := command.Control{Kind: k, Account: a, At: e.now().UnixMilli(), IDs: []DeliveryID{id}}
	changed, err := e.proposeIfReadable(ctx, term, &c)
	if err != nil {
		return Delivery{}, err
	}
	if changed == 0 {
		return Delivery{}, late
	}
	e.metrics.controlled(k, changed, 0)
	return e.Delivery(ctx, a, id, ReadOptions{})
}

// checkDelivery looks up a delivery and returns the result of allowed for it.
func (e *Engine) checkDelivery(a AccountID, id DeliveryID, allowed func(*state.Stored) error) error {
	if err := e.reads.begin(); err != nil {
		return err
	}
	defer e.reads.end()
	found, err := e.state().Find(a, id)
	if errors.Is(err, state.ErrNotFound) {
		return ErrNotFound
	}
	if err != nil {
		return fmt.Errorf("engine: look up %s: %w", id, err)
	}
	return allowed(&found)
}
