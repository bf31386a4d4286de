package retention

import (
	"context"
	"errors"
	"slices"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
)

// releaseScanKeys is how many blocked ordering keys one call checks, at a few microseconds each.
// The next call resumes after them.
const releaseScanKeys = 4096

// ReleaseOrders unblocks the ordering keys whose dead letter was dropped by retention. Such a dead
// letter can no longer be replayed or purged.
func (s *Service) ReleaseOrders(ctx context.Context, st *state.State) error {
	term := s.core.Term()
	gone, next, err := st.Abandoned(s.released, releaseScanKeys)
	s.released = next
	return s.releasing.Note(errors.Join(err, s.proposeReleases(ctx, term, gone)), next == state.OrderID{})
}

// releaseBatchKeys is how many releases share a commit, which takes the applier a few milliseconds.
// A disk sync for each key would take far too long.
const releaseBatchKeys = 256

func (s *Service) proposeReleases(ctx context.Context, term uint64, gone []command.ReleaseOrder) error {
	for part := range slices.Chunk(gone, releaseBatchKeys) {
		cmds := make([][]byte, len(part))
		for i, c := range part {
			c.At = s.core.Timestamp().UnixMilli()
			cmds[i] = command.AppendReleaseOrder(nil, &c)
		}
		if err := s.core.ProposeAll(ctx, term, cmds); err != nil {
			return err
		}
	}
	if len(gone) > 0 {
		s.core.Logger.Info("ordering keys released because their dead letters were dropped, or their endpoints no longer wait", "keys", len(gone))
	}
	return nil
}
