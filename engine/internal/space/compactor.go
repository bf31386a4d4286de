package space

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

// A Compactor frees the space of deleted data when the disk or the data limit is full.
// Pebble only compacts as more is written, and little is written then.
//
// Requests are repeated every second for as long as they apply, so one that arrives
// during a pause is dropped.
type Compactor struct {
	core         *core.Core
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

// NewCompactor returns a Compactor. Requests have no effect until Run is called.
func NewCompactor(c *core.Core) *Compactor {
	return &Compactor{core: c, all: make(chan struct{}, 1), pending: make(chan struct{}, 1)}
}

// RequestAll asks for a compaction of all deliveries.
func (c *Compactor) RequestAll() { wake.Signal(c.all) }

// requestPending asks for a compaction of the backlog.
func (c *Compactor) requestPending() { wake.Signal(c.pending) }

// Run serves the compactor's requests until the engine stops.
func (c *Compactor) Run() {
	ctx := c.core.Context()
	var nextAll, nextPending time.Time
	pause := compactPause
	for {
		select {
		case <-c.all:
			if time.Now().Before(nextAll) {
				continue
			}
			if pause = min(2*pause, maxCompactPause); c.compactRound(ctx, (*state.State).Reclaim) {
				pause = compactPause
			}
			nextAll = time.Now().Add(pause)
		case <-c.pending:
			began := time.Now()
			if began.Before(nextPending) {
				continue
			}
			c.compactRound(ctx, (*state.State).ReclaimPending)
			nextPending = time.Now().Add(pendingPause * time.Since(began))
		case <-ctx.Done():
			return
		}
	}
}

// compactRound runs reclaim, and reports whether that freed 1/compactGain of the state.
func (c *Compactor) compactRound(ctx context.Context, reclaim func(*state.State, context.Context) error) (freed bool) {
	c.core.WithState(func(st *state.State) {
		before := st.DiskBytes()
		err := reclaim(st, ctx)
		if err != nil && ctx.Err() == nil {
			c.core.Logger.Error("compaction to free disk space failed and will be retried", "error", err)
		}
		freed = err == nil && before-st.DiskBytes() >= before/compactGain
	})
	return freed
}
