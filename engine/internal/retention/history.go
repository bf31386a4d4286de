package retention

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/meter"
	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/state"
)

// canDropHistory reports whether every node can read the command that drops messages.
func canDropHistory(c *core.Core) bool {
	return c.RequireProtocol(protocol.Records, "retention of messages") == nil
}

// dropExpiredHistory drops old messages with their attempts, and expired payloads.
func (s *Service) dropExpiredHistory(st *state.State, now time.Time) {
	const day = 24 * time.Hour
	pass := state.HistoryCutoffs{Expired: now.Truncate(retainStep).UnixMilli()}
	if s.periods.Payload > 0 {
		pass.Arrived = now.Add(-s.periods.Payload).Truncate(retainStep).UnixMilli()
	}
	if period := s.periods.Messages; period >= 7*day {
		pass.Before = now.Add(-period).Truncate(day).UnixMilli() // whole days cost least
	} else if period > 0 {
		pass.Before, pass.EventIDs = now.Add(-period).Truncate(retainStep).UnixMilli(), true
	}
	if pass != s.retainedHistory && canDropHistory(s.core) && s.runHistoryPass(st, pass) {
		s.retainedHistory = pass
	}
}

// runHistoryPass calls dropHistory, logs the result, and reports whether the pass is complete.
func (s *Service) runHistoryPass(st *state.State, pass state.HistoryCutoffs) bool {
	dropped, diskBytes, err := dropHistory(st, s.core, s.core.State().Directory().Accounts(), pass)
	if dropped {
		s.core.Metrics.CountDrop(meter.DroppedForAge, diskBytes)
		s.core.Logger.Info("retention dropped expired messages or payloads",
			"until", time.UnixMilli(pass.Before).UTC(), "bytes_about", diskBytes)
	}
	if err != nil && s.core.Err() == nil {
		s.core.Logger.Error("retention of messages failed and will be retried", "error", err)
	}
	return err == nil
}

// DropExpiredPayloads drops the payloads that have expired since the last pass, whose cutoff is a
// whole hour. It does nothing unless this node is the leader.
func (s *Service) DropExpiredPayloads(st *state.State) {
	if s.core.IsLeader() && canDropHistory(s.core) {
		s.runHistoryPass(st, state.HistoryCutoffs{Expired: s.core.TrustedNow().UnixMilli()})
	}
}

// dropHistory makes a pass over accounts. It commits nothing if there is nothing to drop.
func dropHistory(st *state.State, c *core.Core, accounts []account.ID, pass state.HistoryCutoffs) (dropped bool, diskBytes int64, err error) {
	term := c.Term()
	for _, a := range accounts {
		n, err := st.PlanDropHistory(a, pass, func(cmd *command.DropHistory) error {
			err := c.Propose(c.Context(), term, command.AppendDropHistory(nil, cmd))
			dropped = dropped || err == nil
			return err
		})
		if err != nil {
			return dropped, diskBytes, fmt.Errorf("messages of %s: %w", a, err)
		}
		diskBytes += n
	}
	return dropped, diskBytes, nil
}
