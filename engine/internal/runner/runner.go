package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/internal/wake"
)

// relogAfter is how long after a logged error a different one is logged. Some differ in each step.
const relogAfter = 10 * time.Minute

// A Runner runs the tasks of one engine. It is safe for concurrent use, except for Add.
type Runner struct {
	core    *core.Core
	tasks   []*task
	running sync.WaitGroup

	mu      sync.Mutex      // guards the fields below and each task's health; never held during a step
	term    context.Context // nil unless this node is the leader
	endTerm context.CancelFunc
}

// A task is a Task with its state.
type task struct {
	Task
	newTerm  chan struct{}
	advances atomic.Uint64 // see Advanced
	health

	// Owned by the task's goroutine.
	logged   string // the last logged error, until a step succeeds
	loggedAt time.Time
}

// New returns a Runner without tasks.
func New(c *core.Core) *Runner { return &Runner{core: c} }

// Add adds tasks. It must be called before any other method.
func (r *Runner) Add(tasks ...Task) {
	for _, t := range tasks {
		r.tasks = append(r.tasks, &task{Task: t, newTerm: make(chan struct{}, 1)})
	}
}

// Start starts the tasks. They run until the core's context ends.
func (r *Runner) Start() {
	r.TermChanged()
	for _, t := range r.tasks {
		r.running.Go(func() { r.run(t) })
	}
	r.running.Go(r.watch)
}

// Wait returns when all tasks have stopped.
func (r *Runner) Wait() { r.running.Wait() }

// TermChanged must be called after core.SetTerm. It stops and starts the leader's tasks, and does
// not wait for them.
func (r *Runner) TermChanged() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.term != nil {
		r.endTerm()
	}
	r.term = nil
	if r.core.IsLeader() {
		r.term, r.endTerm = context.WithCancel(r.core.Context())
	}
	for _, t := range r.tasks {
		if t.Leader {
			t.succeededAt, t.failing = time.Time{}, spell{}
			wake.Signal(t.newTerm)
		}
	}
}

// run is the goroutine of a task.
func (r *Runner) run(t *task) {
	if !t.Leader {
		r.repeat(r.core.Context(), t, Idle)
		return
	}
	for {
		select {
		case <-t.newTerm:
		case <-r.core.Context().Done():
			return
		}
		r.mu.Lock()
		term := r.term
		r.mu.Unlock()
		if term == nil {
			continue
		}
		r.repeat(term, t, Again)
		if t.EndTerm != nil {
			t.EndTerm()
		}
	}
}

// repeat makes a task's steps until ctx ends.
func (r *Runner) repeat(ctx context.Context, t *task, next Next) {
	ctx = context.WithValue(ctx, advancesKey{}, t)
	for {
		if next == Idle {
			next = Next(t.Every)
		}
		if next > 0 {
			select {
			case <-time.After(time.Duration(next)):
			case <-t.Wake:
			case <-ctx.Done():
			}
		}
		if ctx.Err() != nil {
			return
		}
		next = r.step(ctx, t)
	}
}

// step makes one step, and notes its result.
func (r *Runner) step(ctx context.Context, t *task) Next {
	began := r.core.Now()
	r.mu.Lock()
	t.stepping = spell{since: began}
	r.mu.Unlock()

	next, err := t.Step(ctx)
	ended, waits := r.core.Now(), r.isWaiting(err)

	r.mu.Lock()
	ignored := ctx.Err() != nil
	t.stepping = (spell{})
	switch {
	case ignored:
	case err == nil:
		t.succeededAt, t.failing = ended, spell{}
	case waits:
		t.failing = spell{}
	default:
		t.err = err
		if !t.failing.isActive() {
			t.failing = spell{since: began}
		}
		t.failing.steps++
		// The log refuses commands a moment before the term ends, which then ends this spell.
		ignored = isInterruption(err) && t.failing.length <= watchInterval
	}
	r.mu.Unlock()

	if !ignored {
		r.log(t, err, waits)
	}
	return next
}

// isWaiting reports whether err is a wait on purpose, or has a cause that another condition names.
func (r *Runner) isWaiting(err error) bool {
	_, marked := errors.AsType[waitError](err)
	_, mixed := errors.AsType[*core.UpgradeError](err)
	noSpace := syserr.DiskFull(err) || errors.Is(err, state.ErrNoSpace)
	return marked || mixed || errors.Is(err, lineage.ErrCopy) || errors.Is(err, core.ErrStorageFull) || errors.Is(err, core.ErrDiskFull) || noSpace && r.core.Space.IsShort()
}

// log logs the first error of a task, and its recovery.
func (r *Runner) log(t *task, err error, waits bool) {
	switch {
	case err == nil && t.logged != "":
		t.logged = ""
		r.core.Logger.Info("a background task works again", "task", t.Name)
	case err != nil && (t.logged == "" || t.logged != err.Error() && time.Since(t.loggedAt) >= relogAfter):
		t.logged, t.loggedAt = err.Error(), time.Now()
		level := slog.LevelError
		if waits {
			level = slog.LevelWarn
		}
		r.core.Logger.With("task", t.Name).Log(context.Background(), level, "a background task failed and will be retried", panics.Attrs(err)...)
	}
}

// WriteMetrics writes the time of each task's last success in Prometheus text format. A task has no
// series before its first success, which for a leader's task must be in the present term.
func (r *Runner) WriteMetrics(out io.Writer) {
	for _, t := range r.tasks {
		if at := r.healthOf(t).succeededAt; !at.IsZero() {
			fmt.Fprintf(out, "harepost_task_last_success_timestamp_seconds{task=%s} %d\n", phrase.MetricLabel(t.Name), at.Unix())
		}
	}
}
