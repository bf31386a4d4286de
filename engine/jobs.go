package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/job"
)

// clerk is what the goroutine that works on jobs shares with those that begin
// them. It does one step of each running job in turn, and waits for its commit
// before the next: a job never has more than one step in the log, so that sends
// do not wait behind it.
type clerk struct {
	wake chan struct{} // a job has begun or ended; room for one

	stuck map[JobID]bool // of the last round: told once, not every second; the clerk's own

	mu    sync.Mutex
	paces map[JobID]pace
}

// pace tracks the progress of a rate-limited job.
type pace struct {
	since time.Time // start of the measurement
	done  int64     // deliveries processed since then
}

func (c *clerk) init() {
	c.wake = make(chan struct{}, 1)
	c.paces = make(map[JobID]pace)
}

func (c *clerk) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// stepEvery is the intended interval between the steps of a rate-limited job.
const stepEvery = 100 * time.Millisecond

// maxStepDeliveries bounds one step, because sends wait while it is applied. With the largest
// possible steps and 5,000 replays a second, the p99 latency of sends was three times as high.
const maxStepDeliveries = 64

// allowance returns how many deliveries a job may process now, or 0 and when to ask again. The rate
// is measured from the first call. After a stall, the job catches up by at most one second.
func (c *clerk) allowance(j *Job, now time.Time) (int, time.Time) {
	if j.RatePerSecond == 0 {
		return maxStepDeliveries, time.Time{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	p, ok := c.paces[j.ID]
	rate := int64(j.RatePerSecond)
	if !ok || now.Before(p.since) || now.Sub(p.since)-perRate(p.done, rate) > time.Second {
		p = pace{since: now}
		c.paces[j.ID] = p
	}
	// Use whole steps if the rate allows, since each step costs a command.
	step := min(max(rate*int64(stepEvery)/int64(time.Second), 1), maxStepDeliveries)
	due := p.since.Add(perRate(p.done, rate))
	if due.After(now) {
		return 0, due
	}
	return int(step), time.Time{}
}

// perRate returns how long n deliveries take at rate per second.
func perRate(n, rate int64) time.Duration {
	return time.Duration(n/rate)*time.Second + time.Duration(n%rate)*time.Second/time.Duration(rate)
}

func (c *clerk) took(id JobID, n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if p, ok := c.paces[id]; ok {
		p.done += int64(n)
		c.paces[id] = p
	}
}

func (c *clerk) forget(id JobID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.paces, id)
}

// jobRetry is the delay before a failed step is retried.
const jobRetry = time.Second

// runJobs advances the running jobs until the engine stops.
func (e *Engine) runJobs() {
	ctx := e.ctx
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-e.clerk.wake:
		case <-e.ctx.Done():
			return
		}
		if next := e.stepAll(ctx); !next.IsZero() {
			timer.Reset(max(next.Sub(e.opts.Now()), 0))
		}
	}
}

// stepAll runs one step of every running job. It returns when to call it again, or zero if no job
// is running.
func (e *Engine) stepAll(ctx context.Context) (next time.Time) {
	earlier := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	var stuck map[JobID]bool
	if !e.isLeader() {
		return time.Time{}
	}
	for _, j := range e.state().RunningJobs() {
		if e.ended() != nil || !e.isLeader() {
			return time.Time{}
		}
		due, err := e.step(ctx, &j)
		was := e.clerk.stuck[j.ID]
		switch {
		case err != nil && e.ended() == nil:
			if !was {
				e.opts.Logger.Error("a job step failed and will be retried every second", "job", j.ID, "error", err)
			}
			if stuck == nil {
				stuck = make(map[JobID]bool)
			}
			stuck[j.ID] = true
			earlier(e.opts.Now().Add(jobRetry))
		case err == nil:
			if was {
				e.opts.Logger.Info("job resumed", "job", j.ID)
			}
			if !due.IsZero() {
				earlier(due)
			}
		}
	}
	e.clerk.stuck = stuck
	return next
}

// step runs one step of a job. It returns when the next is due, or zero after the last step.
func (e *Engine) step(ctx context.Context, j *Job) (time.Time, error) {
	if j.Matched < 0 {
		return e.opts.Now(), e.countJob(ctx, j)
	}
	if j.Kind == JobReplay {
		if err := e.Ready(); err != nil {
			return time.Time{}, err // replays would add data to a full disk
		}
	}
	limit, due := e.clerk.allowance(j, e.opts.Now())
	if limit == 0 {
		return due, nil
	}
	e.control.Lock()
	defer e.control.Unlock()
	term := e.term.Load()
	now, ok := e.state().Job(j.Account, j.ID)
	if !ok || now.Status != JobRunning {
		e.clerk.forget(j.ID) // canceled, or its account was deleted
		return time.Time{}, nil
	}
	page, err := e.Deliveries(ctx, now.Account, now.Filter, now.After, limit)
	if err != nil {
		return time.Time{}, err
	}
	c := command.Control{Kind: now.Kind, Account: now.Account, At: e.now().UnixMilli(), Job: now.ID, After: page.Next, Last: page.Next.IsZero()}
	for i := range page.Deliveries {
		c.IDs = append(c.IDs, page.Deliveries[i].ID)
	}
	changed, err := e.proposeIfReadable(ctx, term, &c)
	if err != nil {
		return time.Time{}, err
	}
	e.clerk.took(now.ID, len(c.IDs))
	e.metrics.controlled(now.Kind, changed, len(c.IDs)-changed)
	if c.Last {
		e.jobEnded(now.Account, now.ID)
		return time.Time{}, nil
	}
	return e.opts.Now(), nil
}

func (e *Engine) jobEnded(a AccountID, id JobID) {
	e.clerk.forget(id)
	if j, ok := e.state().Job(a, id); ok {
		e.opts.Logger.Info("job ended", "job", j.ID, "account", j.Account, "kind", j.Kind.String(),
			"status", j.Status.String(), "matched", j.Matched, "done", j.Done, "skipped", j.Skipped)
	}
}

// countJob commits the number of deliveries that match a job's filter.
func (e *Engine) countJob(ctx context.Context, j *Job) error {
	term := e.term.Load()
	n, err := e.count(ctx, j.Account, j.Filter)
	if err != nil {
		return err
	}
	counted := *j
	counted.Matched, counted.UpdatedAt = n, e.now()
	return e.commits.propose(ctx, term, command.AppendPutJob(nil, &counted))
}

// countChunk is how many deliveries are counted at a time.
const countChunk = 2000

// count returns the number of matching deliveries. It can be interrupted between chunks.
func (e *Engine) count(ctx context.Context, a AccountID, f Filter) (n int64, err error) {
	var after DeliveryID
	for {
		page, err := e.Deliveries(ctx, a, f, after, countChunk)
		if err != nil {
			return 0, err
		}
		n += int64(len(page.Deliveries))
		if after = page.Next; after.IsZero() {
			return n, nil
		}
		if err := errors.Join(ctx.Err(), e.ended()); err != nil {
			return 0, err
		}
	}
}

// narrow restricts a filter to the deliveries that a kind of job can change.
func narrow(k JobKind, f Filter) Filter {
	f.Dead, f.Pending = k != JobCancel, k == JobCancel
	return f
}

// CountMatching returns the number of deliveries that a job would process.
func (e *Engine) CountMatching(ctx context.Context, a AccountID, k JobKind, f Filter) (int64, error) {
	return e.count(ctx, a, narrow(k, f))
}

// StartJob starts a bulk operation on the matching deliveries accepted so far. Replays and purges
// apply to dead letters, and cancellations to pending deliveries. A job resumes after a restart.
//
// StartJob returns ErrTooMany if the account already runs Options.JobsPerAccount jobs. Like a send,
// a replay is refused if the account is suspended or storage is full.
func (e *Engine) StartJob(ctx context.Context, a AccountID, k JobKind, f Filter, ratePerSecond int) (Job, error) {
	if k == JobReplay {
		if err := e.Ready(); err != nil {
			return Job{}, err
		}
		if owner, ok := e.state().Directory().Account(a); ok && owner.Suspended {
			return Job{}, ErrSuspended
		}
	}
	id, err := job.NewID()
	if err != nil {
		return Job{}, err
	}
	now := e.now()
	f = narrow(k, f)
	// Ids have millisecond precision, so include the current millisecond.
	if until := now.Add(time.Millisecond); f.Until.IsZero() || f.Until.After(until) {
		f.Until = until
	}
	j := Job{
		ID: id, Account: a, Kind: k, Filter: f, RatePerSecond: ratePerSecond,
		Status: JobRunning, Matched: -1, CreatedAt: now, UpdatedAt: now,
	}
	e.control.Lock()
	defer e.control.Unlock()
	term := e.term.Load()
	running := 0
	for _, other := range e.state().Jobs(a) {
		if other.Status == JobRunning {
			running++
		}
	}
	if running >= e.opts.JobsPerAccount {
		return Job{}, fmt.Errorf("%w: %d bulk operations of the account run already", ErrTooMany, running)
	}
	if err := e.commits.propose(ctx, term, command.AppendPutJob(nil, &j)); err != nil {
		return Job{}, err
	}
	if _, ok := e.state().Job(a, id); !ok {
		return Job{}, ErrUnauthorized // the account was just deleted
	}
	e.opts.Logger.Info("job began", "job", j.ID, "account", a, "kind", k.String(), "rate_per_second", ratePerSecond)
	e.clerk.signal()
	return j, nil
}

// Job returns a bulk operation of an account, or ErrNotFound.
func (e *Engine) Job(_ context.Context, a AccountID, id JobID) (Job, error) {
	j, ok := e.state().Job(a, id)
	if !ok {
		return Job{}, ErrNotFound
	}
	return j, nil
}

// Jobs returns up to 100 running and recently finished jobs of an account, newest first.
func (e *Engine) Jobs(_ context.Context, a AccountID) ([]Job, error) { return e.state().Jobs(a), nil }

// CancelJob stops a bulk operation without undoing its completed steps. Errors: ErrNotFound,
// ErrFinished.
func (e *Engine) CancelJob(ctx context.Context, a AccountID, id JobID) (Job, error) {
	e.control.Lock()
	defer e.control.Unlock()
	term := e.term.Load()
	j, ok := e.state().Job(a, id)
	if !ok {
		return Job{}, ErrNotFound
	}
	if j.Status != JobRunning {
		return Job{}, ErrFinished
	}
	j.Status, j.UpdatedAt = JobCanceled, e.now()
	if err := e.commits.propose(ctx, term, command.AppendPutJob(nil, &j)); err != nil {
		return Job{}, err
	}
	e.jobEnded(a, id)
	e.clerk.signal()
	return e.Job(ctx, a, id)
}
