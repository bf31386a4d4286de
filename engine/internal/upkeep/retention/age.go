package retention

import (
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/state"
)

const (
	// retainStep is the granularity of the cutoffs. Between two steps a pass has no work.
	retainStep = time.Hour

	// AccountsPerCommand is how many accounts one command covers. Each takes the applier about 16
	// µs.
	AccountsPerCommand = 256
)

// DropExpired drops the data that is older than its retention period.
func (s *Service) DropExpired(ctx context.Context, st *state.State) error {
	now := s.core.TrustedNow()
	return errors.Join(s.dropExpiredHistory(ctx, st, now), s.dropExpiredDeliveries(ctx, st, now))
}

func (s *Service) dropExpiredDeliveries(ctx context.Context, st *state.State, now time.Time) error {
	bound := func(age time.Duration) int64 { return now.Add(-age).Truncate(retainStep).UnixMilli() }
	pass := cutoffs{finished: bound(s.periods.Finished), idempotency: bound(s.periods.Idempotency)}
	if s.periods.Dead > 0 {
		pass.dead = bound(s.periods.Dead)
	}
	if s.periods.Payload > 0 {
		pass.bodies = bound(s.periods.Payload)
	}
	if pass == s.retained.Load() {
		return nil
	}
	err := s.dropBefore(ctx, st, pass)
	if err == nil {
		s.retained.Store(pass)
	}
	return err
}

// cutoffs are the times before which a pass drops data, in Unix milliseconds. 0 drops nothing.
type cutoffs struct{ finished, dead, idempotency, bodies int64 }

func (s *Service) dropBefore(ctx context.Context, st *state.State, pass cutoffs) error {
	term := s.core.Term()
	rows, bodies := int64(-1), int64(-1) // bytes dropped; -1 if no command was needed
	err := eachSpan(ctx, s.core, func(first, last account.ID) error {
		c := command.Retain{First: first, Last: last, Finished: pass.finished, Dead: pass.dead}
		if first == 0 {
			c.Idempotency = pass.idempotency
		}
		needed, bytes, err := st.NeedsRetain(c)
		if err != nil || !needed {
			return err
		}
		rows = max(rows, 0) + bytes
		return s.core.Propose(ctx, term, command.AppendRetain(nil, &c))
	})
	if pass.bodies > 0 {
		err = errors.Join(err, eachSpan(ctx, s.core, func(first, last account.ID) error {
			c := command.DropBodies{First: first, Last: last, Before: pass.bodies}
			needed, bytes, err := st.NeedsDropBodies(c)
			if err != nil || !needed {
				return err
			}
			bodies = max(bodies, 0) + bytes
			return s.core.Propose(ctx, term, command.AppendDropBodies(nil, &c))
		}))
	}
	if rows >= 0 {
		var more []any
		if pass.dead > 0 {
			more = []any{"dead_letters_until", time.UnixMilli(pass.dead).UTC()}
		}
		reportDrop(s.core, meter.DroppedForAge, rows, time.UnixMilli(pass.finished), more...)
	}
	if bodies >= 0 {
		reportDrop(s.core, meter.DroppedBodies, bodies, time.UnixMilli(pass.bodies))
	}
	return err
}
