package retention

import (
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

// sweepDeliveries is how many pending deliveries one step drops. That takes the applier a few
// milliseconds.
const sweepDeliveries = 8192

// SweepSoon asks the maintenance loop to sweep deleted accounts.
func (s *Service) SweepSoon() { wake.Signal(s.sweeping) }

// Sweep drops a part of a deleted account's data, and requests the next step. Only one step is in
// the log at a time, so sends, attempts and other maintenance run in between.
func (s *Service) Sweep(st *state.State) {
	deleted := s.core.State().Directory().Deleted()
	term := s.core.Term()
	if len(deleted) == 0 || term == 0 {
		return
	}
	err := st.ProbeSweep(deleted[0], sweepDeliveries)
	if err == nil {
		err = s.core.Propose(s.core.Context(), term, command.AppendSweepAccount(nil, deleted[0], sweepDeliveries))
	}
	if err != nil {
		if s.core.Err() == nil && s.core.IsLeader() {
			s.core.Logger.Error("dropping a deleted account's data failed and will be retried", "account", deleted[0], "error", err)
		}
		return
	}
	if !s.core.State().Directory().IsDeleted(deleted[0]) {
		s.core.Logger.Info("a deleted account's data was dropped", "account", deleted[0])
	}
	s.SweepSoon() // for the rest, or for another deleted account
}

// SweepRequests returns a channel that receives a value when Sweep should be called.
func (s *Service) SweepRequests() <-chan struct{} { return s.sweeping }
