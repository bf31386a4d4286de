package engine

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/state"
)

// A compactor frees the space of deleted data when the disk or the data limit is full.
// Pebble only compacts as more is written, and little is written then.
//
// Requests are repeated every second for as long as they apply, so one that arrives
// during a pause is dropped.
type compactor struct {
	all, pending chan struct{} // requests
}

const (
	// A round over all data may rewrite all of it. The pause after it doubles, up to
	// maxCompactPause, while rounds free less than 1/compactGain.
	compactPause    = 30 * time.Second
	maxCompactPause = 15 * time.Minute
	compactGain     = 50

	// The pause after a round over the backlog is pendingPause times as long as the round.
	// A round costs next to nothing if no delivery has changed since the last.
	pendingPause = 2
)

func (c *compactor) init() { c.all, c.pending = make(chan struct{}, 1), make(chan struct{}, 1) }

// requestAll asks for a compaction of all deliveries.
func (c *compactor) requestAll() { request(c.all) }

// requestPending asks for a compaction of the backlog.
func (c *compactor) requestPending() { request(c.pending) }

func request(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// compact serves the compactor's requests until the engine stops.
func (e *Engine) compact() {
	ctx := e.ctx
	var nextAll, nextPending time.Time
	pause := compactPause
	for {
		select {
		case <-e.compactor.all:
			if time.Now().Before(nextAll) {
				continue
			}
			if pause = min(2*pause, maxCompactPause); e.compactRound(ctx, (*state.State).Reclaim) {
				pause = compactPause
			}
			nextAll = time.Now().Add(pause)
		case <-e.compactor.pending:
			began := time.Now()
			if began.Before(nextPending) {
				continue
			}
			e.compactRound(ctx, (*state.State).ReclaimPending)
			nextPending = time.Now().Add(pendingPause * time.Since(began))
		case <-ctx.Done():
			return
		}
	}
}

// compactRound runs reclaim, and reports whether that freed 1/compactGain of the state.
func (e *Engine) compactRound(ctx context.Context, reclaim func(*state.State, context.Context) error) bool {
	e.chores.RLock()
	defer e.chores.RUnlock()
	before := e.state().DiskBytes()
	err := reclaim(e.state(), ctx)
	if err != nil && ctx.Err() == nil {
		e.opts.Logger.Error("compaction to free disk space failed and will be retried", "error", err)
	}
	return err == nil && before-e.state().DiskBytes() >= before/compactGain
}
