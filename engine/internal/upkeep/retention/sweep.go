package retention

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

// sweepDeliveries is how many pending deliveries one command drops. That takes the applier a few
// milliseconds.
const sweepDeliveries = 8192

// SweepSoon starts the sweep of deleted accounts.
func (s *Service) SweepSoon() { wake.Signal(s.sweeping) }

// sweep drops a part of each deleted account's data. Only one command is in the log at a time, so
// sends and attempts run in between.
func (s *Service) sweep(ctx context.Context) (runner.Next, error) {
	next, term := runner.Idle, s.core.Term()
	err := runner.EachAccount(ctx, s.core.State().Directory().Deleted(), func(a account.ID) error {
		if err := s.core.Read(func(st *state.State) error { return st.ProbeSweep(a, sweepDeliveries) }); err != nil {
			return err
		}
		if err := s.core.Propose(ctx, term, command.AppendSweepAccount(nil, a, sweepDeliveries)); err != nil {
			return err
		}
		if s.core.State().Directory().IsDeleted(a) {
			next = runner.Again
		} else {
			s.core.Logger.Info("a deleted account's data was dropped", "account", a)
		}
		return nil
	})
	return next, err
}
