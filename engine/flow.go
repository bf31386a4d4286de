package engine

import (
	"context"

	"github.com/harepost/harepost/engine/internal/delivery/destinations"
	"github.com/harepost/harepost/engine/lane"
)

// A Flow puts all sends with the same key into one lane, regardless of their targets.
type Flow = destinations.Flow

// A Quota allows a number of attempts in each period.
type Quota = lane.Quota

// limitFlow stores the flow limits of a send before it is accepted. Only a change costs a command.
// It returns ErrTooMany if the account cannot store another setting.
func (e *Engine) limitFlow(ctx context.Context, a AccountID, s *Send) error {
	f := &s.Flow
	if !destinations.HasLimits(f) || !e.destinations.ChangesFlow(a, f) {
		return nil
	}
	term := e.core.Term()
	if duplicate, err := e.isDuplicate(a, s); duplicate || err != nil {
		return err
	}
	c := e.destinations.NewFlowChanges(a, term)
	defer c.Close()
	if err := c.Add(f); err != nil {
		return err
	}
	return c.Commit(ctx)
}

// isDuplicate reports whether s repeats an accepted send. A duplicate must not change its flow.
func (e *Engine) isDuplicate(a AccountID, s *Send) (bool, error) {
	if !s.isIdempotent() {
		return false, nil
	}
	_, found, err := e.findDuplicate(a, s, &identity{hash: idempotencyHash(s)})
	return found, err
}

// limitFlows is limitFlow for a batch. If two sends disagree about a flow, the later one wins.
func (b *batch) limitFlows(ctx context.Context) {
	c := b.engine.destinations.NewFlowChanges(b.account, b.term)
	// The batch's flows look idle until its sends are accepted.
	b.eachUndecided(func(_ int, s *Send) { c.Keep(&s.Flow) })
	hasFailed := false
	b.eachUndecided(func(i int, s *Send) {
		if !destinations.HasLimits(&s.Flow) {
			return
		}
		duplicate, err := b.engine.isDuplicate(b.account, s)
		if err == nil && !duplicate {
			err = c.Add(&s.Flow)
		}
		b.results[i].Err, hasFailed = err, hasFailed || err != nil
	})
	defer c.Close()
	if b.isWhole && hasFailed {
		b.refuse(ErrBatchRefused)
	} else if err := c.Commit(ctx); err != nil {
		b.refuse(err)
	}
}
