package runner

import (
	"cmp"
	"context"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
)

// A Task is one kind of background work. Its functions, except Progress, run on one goroutine.
type Task struct {
	Name  string        // in the log, the metric and the condition, such as "disk_check"
	Every time.Duration // the pause before the first step, and after one that returns Idle

	// A leader's task runs only on the leader, and makes its first step when a term begins.
	Leader bool

	// Step does a bounded part of the work. Its context ends with the engine, and for a leader's
	// task with the term. While a part of the work keeps failing, every step must return an error:
	// a step that returns nil counts as a recovery.
	Step func(context.Context) (Next, error)

	// The other fields are optional.

	Wake    <-chan struct{} // starts a step early; see package wake
	EndTerm func()          // drops what a leader's task has kept for the term

	// Progress returns a number that changes while a step waits for work that is advancing
	// elsewhere, such as a compaction. It must not block. See also [Advanced].
	Progress func() uint64
}

// Next says when a task's next step is due. It also applies after an error.
type Next time.Duration

// The usual results of a step.
const (
	Idle  Next = 0  // after Task.Every
	Again Next = -1 // immediately, because work is left
)

// In returns the Next that is due after d.
func In(d time.Duration) Next {
	if d <= 0 {
		return Again
	}
	return Next(d)
}

// Periodic returns a Step that calls fn, and is next due after Task.Every.
func Periodic(fn func(context.Context) error) func(context.Context) (Next, error) {
	return func(ctx context.Context) (Next, error) { return Idle, fn(ctx) }
}

// Reading is Periodic for a function that needs the state for long.
func Reading(c *core.Core, fn func(context.Context, *state.State) error) func(context.Context) (Next, error) {
	return Periodic(func(ctx context.Context) error {
		return c.LongRead(func(st *state.State) error { return fn(ctx, st) })
	})
}

// Infallible is Periodic for a function that cannot fail.
func Infallible(fn func()) func(context.Context) (Next, error) {
	return Periodic(func(context.Context) error { fn(); return nil })
}

// Waiting marks the error of a step that waits on purpose. It is logged, but stalls no task. It
// returns nil for nil.
func Waiting(err error) error {
	if err == nil {
		return nil
	}
	return waitError{err}
}

type waitError struct{ error }

func (w waitError) Unwrap() error { return w.error }

// A Round keeps the error of work that takes several steps to come round to the same place. Without
// it, the steps in between would count as a recovery.
type Round struct{ current, last error }

// Note takes a step's error, and whether that step has ended the round. It returns the error that
// the step should return.
func (r *Round) Note(err error, ended bool) error {
	r.current = cmp.Or(err, r.current)
	if ended {
		r.current, r.last = nil, r.current
	}
	return cmp.Or(r.current, r.last)
}

type advancesKey struct{}

// Advanced notes that the step with this context has completed a part of its work, and so does not
// hang. A step that may take a minute must call it. It ignores other contexts.
func Advanced(ctx context.Context) {
	if t, ok := ctx.Value(advancesKey{}).(*task); ok {
		t.advances.Add(1)
	}
}
