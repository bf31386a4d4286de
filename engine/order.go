package engine

import (
	"slices"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
)

// releaseScanKeys is how many blocked ordering keys one call checks, at a few microseconds each.
// The next call resumes after them.
const releaseScanKeys = 4096

// releaseOrders unblocks the ordering keys whose dead letter was dropped by retention. Such a dead
// letter can no longer be replayed or purged.
func (e *Engine) releaseOrders() {
	term := e.term.Load()
	if term == 0 {
		return
	}
	gone, next, err := e.state().Abandoned(e.released, releaseScanKeys)
	if err == nil {
		e.released = next
		err = e.proposeReleases(term, gone)
	}
	if err != nil && e.ended() == nil {
		e.opts.Logger.Error("releasing the ordering keys of dropped dead letters failed and will be retried", "error", err)
	}
}

// releaseBatchKeys is how many releases share a commit, which takes the applier a few milliseconds.
// A disk sync for each key would stall the maintenance loop.
const releaseBatchKeys = 256

func (e *Engine) proposeReleases(term uint64, gone []command.ReleaseOrder) error {
	for part := range slices.Chunk(gone, releaseBatchKeys) {
		cmds := make([][]byte, len(part))
		for i, c := range part {
			c.At = e.now().UnixMilli()
			cmds[i] = command.AppendReleaseOrder(nil, &c)
		}
		if err := e.commits.proposeAll(e.ctx, term, cmds); err != nil {
			return err
		}
	}
	if len(gone) > 0 {
		e.opts.Logger.Info("ordering keys released because retention has dropped their dead letters", "keys", len(gone))
	}
	return nil
}

// waitsForOrder sets d.WaitsForOrder.
func (e *Engine) waitsForOrder(a AccountID, found *state.Stored, d *Delivery) (err error) {
	if d.OrderingKey == "" {
		return nil
	}
	d.WaitsForOrder, err = e.state().WaitsForOrder(a, found, d.OrderingKey)
	return err
}
