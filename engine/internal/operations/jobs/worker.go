package jobs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/queues"
	"github.com/harepost/harepost/engine/internal/runner"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

const (
	// jobRetry is the delay before a failed step is retried.
	jobRetry = time.Second

	// An account's turn in a round ends with the step that takes it beyond turnTime.
	turnTime = 20 * time.Millisecond

	// maxIdle is the longest pause between two rounds.
	maxIdle = time.Minute
)

// A stepFunc makes one bounded step. It returns when the next is due, or zero after the last. A time
// in the future means that it waits on purpose; it may be called earlier all the same.
type stepFunc func(context.Context, *work) (due time.Time, err error)

// A work is one long change, as the worker knows it during a term.
type work struct {
	account account.ID
	name    string // in the log and in its condition
	step    stepFunc

	// Guarded by worker.mu, and written only by the worker, except for again.
	job       job.Job   // as of the round's start; zero unless it is a job
	err       error     // of the last step
	healthyAt time.Time // of the last step that succeeded; before that, its stored start or progress
	again     bool      // it was added again since its step began

	// Owned by the worker.
	turn    uint64    // the number of its last step that did not just wait
	retryAt time.Time // by the monotonic clock
	progress
}

// progress is the part of a change's position that is only in memory. A new leader does without.
type progress struct {
	counted   ChangeCount
	countedTo delivery.ID
	erasing   erasePlan
	probed    []state.Lane  // see probeOnce
	resent    []delivery.ID // the messages of the last step that has resent any
	nextTurn  uint64        // in the queue to delete
	fruitless int           // steps in a row that have canceled nothing there
}

type jobKey struct {
	account account.ID
	id      job.ID
}

// A worker holds the long changes of the present term.
type worker struct {
	wake chan struct{}

	mu         sync.Mutex    // guards the fields below, of which the worker may read roundBegan without it
	works      map[any]*work // a job is under its jobKey
	roundEnd   chan struct{} // closed and replaced after each round
	roundBegan time.Time     // by the monotonic clock; zero between rounds

	// Owned by the worker's goroutine.
	steps  uint64
	shares shares
}

// Task returns the worker, for the engine's runner. The failure of one change is not the worker's:
// it is logged, and becomes the condition job_stalled.
func (s *Service) Task() runner.Task {
	return runner.Task{
		Name: "jobs", Every: maxIdle, Leader: true, Wake: s.worker.wake,
		Step: func(ctx context.Context) (runner.Next, error) {
			if !s.worker.has(allErasures{}) {
				s.add(allErasures{}, s.searchErasures())
				s.add(allDeletedEndpoints{}, s.searchDeletedEndpoints())
			}
			return runner.In(s.stepAll(ctx)), nil
		},
		EndTerm: func() {
			s.worker.mu.Lock()
			clear(s.worker.works)
			s.worker.mu.Unlock()
			s.worker.endRound()
			s.core.State().ShowAsStored()
		},
	}
}

// Wake makes the worker start a round, as after a job has started.
func (s *Service) Wake() { wake.Signal(s.worker.wake) }

// add gives the worker a change that is not a job. If it has one with that key, that gets another step.
func (s *Service) add(key any, w *work) {
	s.worker.mu.Lock()
	defer s.worker.mu.Unlock()
	if known := s.worker.works[key]; known != nil {
		known.again = true
	} else {
		w.healthyAt, s.worker.works[key] = cmp.Or(w.healthyAt, s.core.Now()), w
	}
	s.Wake()
}

func (k *worker) has(key any) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.works[key] != nil
}

func (k *worker) remove(key any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.works, key)
}

type keyedWork struct {
	key any
	*work
}

// beginRound brings the jobs up to date, and returns all changes. Those that have waited longest
// come first, so that an account's changes share its turns, and an application's its trials.
func (s *Service) beginRound(now time.Time) (round []keyedWork) {
	k, running := &s.worker, s.core.State().RunningJobs()
	k.mu.Lock()
	defer k.mu.Unlock()
	k.roundBegan = now
	isRunning := make(map[jobKey]bool, len(running))
	for _, j := range running {
		key := jobKey{j.Account, j.ID}
		isRunning[key] = true
		if k.works[key] == nil {
			k.works[key] = &work{account: j.Account, name: j.ID.String(), step: s.stepJob, healthyAt: j.UpdatedAt}
		}
		k.works[key].job = j
	}
	maps.DeleteFunc(k.works, func(key any, w *work) bool { return w.job.ID != 0 && !isRunning[key.(jobKey)] })
	for key, w := range k.works {
		w.again, round = false, append(round, keyedWork{key, w})
	}
	slices.SortFunc(round, func(a, b keyedWork) int {
		return cmp.Or(cmp.Compare(a.turn, b.turn), a.job.UpdatedAt.Compare(b.job.UpdatedAt), a.job.CreatedAt.Compare(b.job.CreatedAt))
	})
	return round
}

func (k *worker) endRound() {
	k.mu.Lock()
	defer k.mu.Unlock()
	close(k.roundEnd)
	k.roundEnd, k.roundBegan = make(chan struct{}), time.Time{}
}

// stepAll makes one round, in which each account has a turn. It returns the time until the next.
func (s *Service) stepAll(ctx context.Context) time.Duration {
	start := time.Now() // turns and shares measure elapsed time, whatever the engine's clock does
	defer s.worker.endRound()
	defer s.worker.shares.endRound(start)
	next, spent := start.Add(maxIdle), make(map[account.ID]time.Duration)
	for _, w := range s.beginRound(start) {
		if ctx.Err() != nil || s.core.Err() != nil || !s.core.IsLeader() {
			break
		}
		due := w.retryAt
		if began := time.Now(); !due.After(began) && spent[w.account] <= turnTime {
			var waits bool
			if due, waits = s.advance(ctx, w); !waits {
				s.worker.steps++
				w.turn, spent[w.account] = s.worker.steps, spent[w.account]+time.Since(began)
			}
			runner.Advanced(ctx)
		}
		if due.Before(next) {
			next = due
		}
	}
	return max(time.Until(next), 0)
}

// advance makes one step of a change, and notes its result. It returns when the next is due, by the
// monotonic clock, and whether the change has only waited.
func (s *Service) advance(ctx context.Context, w keyedWork) (_ time.Time, waits bool) {
	due, err := w.step(ctx, w.work)
	now := s.core.Now()
	switch {
	case errors.Is(err, queues.ErrDeleting): // a replay continues when the queue is gone
		due, err = now.Add(jobRetry), nil
	case err != nil && (ctx.Err() != nil || s.core.Err() != nil || errors.Is(err, core.ErrNotLeader)):
		return time.Now().Add(jobRetry), false // the term has ended
	case err != nil && w.err == nil:
		s.core.Logger.Error("a job step failed and will be retried every second", "job", w.name, "account", w.account, "error", err)
	case err == nil && w.err != nil:
		s.core.Logger.Info("job resumed", "job", w.name)
	}
	s.worker.mu.Lock()
	defer s.worker.mu.Unlock()
	w.err = err
	if err != nil {
		w.retryAt = time.Now().Add(jobRetry)
		return w.retryAt, false
	}
	w.healthyAt = now
	if due.IsZero() && !w.again {
		delete(s.worker.works, w.key)
	}
	if !due.After(now) {
		return time.Now(), false // after a job's last step, the next of its queue starts
	}
	return time.Now().Add(due.Sub(now)), true
}

// await calls ended after each round until it returns true, and returns its error. It gives up if
// ctx or the term ends, or if the last step of the change with that key has failed.
func (s *Service) await(ctx context.Context, term uint64, key any, ended func() (bool, error)) error {
	for {
		var failure error
		s.worker.mu.Lock()
		roundEnd := s.worker.roundEnd
		if w := s.worker.works[key]; w != nil {
			failure = w.err
		}
		s.worker.mu.Unlock()
		if done, err := ended(); done {
			return err
		}
		if err := cmp.Or(s.core.Err(), failure); err != nil {
			return err
		}
		if term == 0 || s.core.Term() != term {
			return core.ErrNotLeader
		}
		select {
		case <-roundEnd:
		case <-time.After(jobRetry): // a short term may have no round
		case <-ctx.Done():
			return core.WaitError(ctx.Err())
		}
	}
}
