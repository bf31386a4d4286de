package engine

import (
	"cmp"
	"context"
	"time"

	"github.com/harepost/harepost/engine/internal/upkeep/erasure"
)

// PrepareScrub completes the erasures that are due, and returns the log index to pass to
// [Engine.Scrub] on every node. It waits for the erasure of deleted accounts and applications, and
// for tasks that expunge. On the leader it also drops the payloads that have expired since
// retention's last pass.
func (e *Engine) PrepareScrub(ctx context.Context) (index uint64, err error) {
	expiry := e.retention.DropExpiredPayloads(ctx)
	if err := cmp.Or(e.core.Err(), ctx.Err()); err != nil {
		return 0, err
	}
	if expiry != nil { // a backup must be possible on a full disk too
		e.opts.Logger.Warn("the payloads that have expired within the last hour were not dropped before a scrub or a backup", "error", expiry)
	}
	err = e.jobs.AwaitErasures(ctx)
	return e.state().Erased(), err
}

// Scrub removes the data that was erased up to a log index from this node's files. The engine does
// that by itself within 24 hours. Sends and deliveries continue. If ctx ends first, the work
// continues, and a repeated call waits for it.
func (e *Engine) Scrub(ctx context.Context, index uint64) error {
	return e.scrubber.Scrub(ctx, index, erasure.AllFiles)
}

// scrubLogWait bounds the scrub of the log, which waits for a flush and for other nodes.
const scrubLogWait = time.Minute

// scrubLog implements erasure.Options.ScrubLog.
func (e *Engine) scrubLog(ctx context.Context) error {
	if err := e.state().NoSpace(); err != nil {
		return err
	}
	e.backups.staging.Lock()
	defer e.backups.staging.Unlock()
	e.feed.SetYielding(true)
	defer e.feed.SetYielding(false)
	if err := e.core.Read(e.releaseAgain); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, scrubLogWait)
	defer cancel()
	return e.log.Scrub(ctx)
}
