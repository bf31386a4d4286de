package retention

import (
	"slices"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
)

// releaseScanKeys is how many blocked ordering keys one call checks, at a few microseconds each.
// The next call resumes after them.
const releaseScanKeys = 4096

// ReleaseOrders unblocks the ordering keys whose dead letter was dropped by retention. Such a dead
// letter can no longer be replayed or purged.
func (s *Service) ReleaseOrders(st *state.State) {
	term := s.core.Term()
	if term == 0 {
		return
	}
	gone, next, err := st.Abandoned(s.released, releaseScanKeys)
	if err == nil {
		s.released = next
		err = s.proposeReleases(term, gone)
	}
	if err != nil && s.core.Err() == nil {
		s.core.Logger.Error("releasing the ordering keys of dropped dead letters failed and will be retried", "error", err)
	}
}

// releaseBatchKeys is how many releases share a commit, which takes the applier a few milliseconds.
// A disk sync for each key would stall the maintenance loop.
const releaseBatchKeys = 256

func (s *Service) proposeReleases(term uint64, gone []command.ReleaseOrder) error {
	for part := range slices.Chunk(gone, releaseBatchKeys) {
		cmds := make([][]byte, len(part))
		for i, c := range part {
			c.At = s.core.Timestamp().UnixMilli()
			cmds[i] = command.AppendReleaseOrder(nil, &c)
		}
		if err := s.core.ProposeAll(s.core.Context(), term, cmds); err != nil {
			return err
		}
	}
	if len(gone) > 0 {
		s.core.Logger.Info("ordering keys released because their dead letters were dropped, or their endpoints no longer wait", "keys", len(gone))
	}
	return nil
}
