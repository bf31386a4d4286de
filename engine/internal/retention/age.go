package retention

import (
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

// DropExpired drops the data that is older than its retention period. The leader calls it
// every Interval.
func (s *Service) DropExpired(st *state.State) {
	now := s.core.TrustedNow()
	s.dropExpiredHistory(st, now)
	bound := func(age time.Duration) int64 { return now.Add(-age).Truncate(retainStep).UnixMilli() }
	pass := cutoffs{
		finished:    bound(s.periods.Finished),
		dead:        bound(s.periods.Dead),
		idempotency: bound(s.periods.Idempotency),
	}
	if s.periods.Payload > 0 {
		pass.bodies = bound(s.periods.Payload)
	}
	if pass == s.retained {
		return
	}
	if err := s.dropBefore(st, pass); err != nil {
		if s.core.Err() == nil {
			s.core.Logger.Error("retention failed and will be retried", "error", err)
		}
		return
	}
	s.retained = pass
}

// cutoffs are the times before which a pass drops data, in Unix milliseconds.
type cutoffs struct{ finished, dead, idempotency, bodies int64 }

func (s *Service) dropBefore(st *state.State, pass cutoffs) error {
	term := s.core.Term()
	rows, bodies := int64(-1), int64(-1) // bytes dropped; -1 if no command was needed
	err := eachSpan(s.core, func(first, last account.ID) error {
		c := command.Retain{First: first, Last: last, Finished: pass.finished, Dead: pass.dead}
		if first == 0 {
			c.Idempotency = pass.idempotency
		}
		needed, bytes, err := st.NeedsRetain(c)
		if err != nil || !needed {
			return err
		}
		rows = max(rows, 0) + bytes
		return s.core.Propose(s.core.Context(), term, command.AppendRetain(nil, &c))
	})
	if err == nil && pass.bodies > 0 {
		err = eachSpan(s.core, func(first, last account.ID) error {
			c := command.DropBodies{First: first, Last: last, Before: pass.bodies}
			needed, bytes, err := st.NeedsDropBodies(c)
			if err != nil || !needed {
				return err
			}
			bodies = max(bodies, 0) + bytes
			return s.core.Propose(s.core.Context(), term, command.AppendDropBodies(nil, &c))
		})
	}
	if rows >= 0 {
		reportDrop(s.core, meter.DroppedForAge, rows, time.UnixMilli(pass.finished), "dead_letters_until", time.UnixMilli(pass.dead).UTC())
	}
	if bodies >= 0 {
		reportDrop(s.core, meter.DroppedBodies, bodies, time.UnixMilli(pass.bodies))
	}
	return err
}
