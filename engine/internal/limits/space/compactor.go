package space

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/runner"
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
	all, pending round
	requested    chan struct{}
	pause        time.Duration // after a round over all data; owned by the task
}

// A round is one kind of compaction. Only wanted is shared with other goroutines than the task's.
type round struct {
	wanted   atomic.Bool
	wantedAt time.Time // when the task last saw a request
	next     time.Time
	err      error // of the last round, for as long as more are wanted
}

// isDue takes the round's request, if it has one, and reports whether to serve it.
func (r *round) isDue() bool {
	now := time.Now()
	if r.wanted.Swap(false) {
		r.wantedAt = now
		return !now.Before(r.next)
	}
	if now.Sub(r.wantedAt) > compactPause {
		r.err = nil
	}
	return false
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

// NewCompactor returns a Compactor. Requests have no effect until its task runs.
func NewCompactor(c *core.Core) *Compactor {
	return &Compactor{core: c, requested: make(chan struct{}, 1), pause: compactPause}
}

// RequestAll asks for a compaction of all deliveries.
func (c *Compactor) RequestAll() { c.request(&c.all) }

// requestPending asks for a compaction of the backlog.
func (c *Compactor) requestPending() { c.request(&c.pending) }

func (c *Compactor) request(r *round) {
	r.wanted.Store(true)
	wake.Signal(c.requested)
}

// Task returns the task that serves the requests. compacted counts the files that compactions create.
func (c *Compactor) Task(compacted func() uint64) runner.Task {
	return runner.Task{Name: "compaction", Every: time.Minute, Step: runner.Reading(c.core, c.compact), Wake: c.requested, Progress: compacted}
}

func (c *Compactor) compact(ctx context.Context, st *state.State) error {
	if r := &c.pending; r.isDue() {
		began := time.Now()
		r.err = st.ReclaimPending(ctx)
		r.next = time.Now().Add(pendingPause * time.Since(began))
	}
	if r := &c.all; r.isDue() {
		before := st.DiskBytes()
		r.err = st.Reclaim(ctx)
		c.pause = min(2*c.pause, maxCompactPause)
		if r.err == nil && before-st.DiskBytes() >= before/compactGain {
			c.pause = compactPause
		}
		r.next = time.Now().Add(c.pause)
	}
	return errors.Join(c.pending.err, c.all.err)
}
