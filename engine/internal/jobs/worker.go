package jobs

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/wake"
)

// Wake makes Run look for work, as after a job has started or this node has become the leader.
func (s *Service) Wake() { wake.Signal(s.wake) }

// jobRetry is the delay before a failed step is retried.
const jobRetry = time.Second

// Run advances the running jobs until the engine stops.
func (s *Service) Run() {
	ctx := s.core.Context()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-timer.C:
		case <-s.wake:
		case <-s.core.Context().Done():
			return
		}
		if next := s.stepAll(ctx); !next.IsZero() {
			timer.Reset(max(next.Sub(s.core.Now()), 0))
		}
	}
}

// stepAll runs one step of every running job. It returns when to call it again, or zero if no job
// is running.
func (s *Service) stepAll(ctx context.Context) (next time.Time) {
	earlier := func(t time.Time) {
		if next.IsZero() || t.Before(next) {
			next = t
		}
	}
	var stuck map[job.ID]bool
	maps.DeleteFunc(s.plans, func(id job.ID, p erasePlan) bool {
		j, _ := s.core.State().Job(p.account, id)
		return j.Status != job.Running || p.term != s.core.Term()
	})
	maps.DeleteFunc(s.probed, func(key jobKey, _ []state.Lane) bool {
		j, _ := s.core.State().Job(key.account, key.id)
		return j.Status != job.Running
	})
	if !s.core.IsLeader() {
		return time.Time{}
	}
	start := time.Now() // shares measure elapsed time, whatever the engine's clock does
	defer s.shares.endRound(start)
	maps.DeleteFunc(s.tallies, func(id job.ID, t tally) bool {
		j, _ := s.core.State().Job(t.account, id)
		return j.Status != job.Running
	})
	// The job that has waited longest goes first, so that an application's tasks share its trials.
	running := s.core.State().RunningJobs()
	slices.SortStableFunc(running, func(a, b job.Job) int { return a.UpdatedAt.Compare(b.UpdatedAt) })
	for _, j := range running {
		if s.core.Err() != nil || !s.core.IsLeader() {
			return time.Time{}
		}
		due, err := s.stepInShare(ctx, &j, start)
		wasStuck := s.stuck[j.ID]
		switch {
		case err != nil && s.core.Err() == nil:
			if !wasStuck {
				s.core.Logger.Error("a job step failed and will be retried every second", "job", j.ID, "error", err)
			}
			if stuck == nil {
				stuck = make(map[job.ID]bool)
			}
			stuck[j.ID] = true
			earlier(s.core.Now().Add(jobRetry))
		case err == nil:
			if wasStuck {
				s.core.Logger.Info("job resumed", "job", j.ID)
			}
			if !due.IsZero() {
				earlier(due)
			}
		}
	}
	s.stuck = stuck
	return next
}

// stepInShare is step, unless the job's application was resting when the round began.
func (s *Service) stepInShare(ctx context.Context, j *job.Job, round time.Time) (time.Time, error) {
	if !j.Kind.OfMessages() {
		return s.step(ctx, j)
	}
	app, start := appKey{j.Account, j.Messages.App, j.Messages.ByCustomer}, time.Now()
	if wait := s.shares.wait(app, round); wait > 0 {
		return s.core.Now().Add(wait), nil
	}
	step := s.stepResend
	if j.Kind == job.Expunge {
		step = s.stepExpunge
	}
	due, err := step(ctx, j)
	took := time.Since(start)
	if app.byCustomer {
		took = max(took, customerStepTime)
	}
	s.shares.charge(app, took)
	return due, err
}

// step runs one step of a job that changes deliveries. It returns when the next is due, or zero after the last step.
//
// One command changes the deliveries and advances the job's cursor and counts, so a crash between
// steps loses and repeats nothing. The cursor only moves to older ids, so a job never meets a
// delivery that it has already replayed.
func (s *Service) step(ctx context.Context, j *job.Job) (time.Time, error) {
	if j.Matched < 0 {
		return s.core.Now(), s.countJob(ctx, j)
	}
	if j.Kind == job.Replay {
		if err := s.opts.Ready(); err != nil {
			return time.Time{}, err // replays would add data to a full disk
		}
	}
	limit, due := s.pacer.allowance(j, s.core.Now())
	if limit == 0 {
		return due, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.core.Term()
	current, ok := s.core.State().Job(j.Account, j.ID)
	if !ok || current.Status != job.Running {
		s.pacer.forget(j.ID) // canceled, or its account was deleted
		return time.Time{}, nil
	}
	page, err := s.reader.Deliveries(current.Account, current.Filter, current.After, limit)
	if err != nil {
		return time.Time{}, err
	}
	step := s.stepControl
	if current.Kind == job.Change {
		step = s.stepChange
	}
	visited, last, err := step(ctx, term, &current, page)
	if err != nil {
		return time.Time{}, err
	}
	if s.pacer.charge(current.ID, visited); last {
		s.jobEnded(current.Account, current.ID)
		return time.Time{}, nil
	}
	return s.core.Now(), nil
}

// stepControl replays, cancels or purges the deliveries of a page. It returns their number, and
// whether the job has ended. The caller holds mu.
func (s *Service) stepControl(ctx context.Context, term uint64, j *job.Job, page delivery.Page) (visited int, last bool, err error) {
	c := command.Control{Kind: j.Kind, Account: j.Account, At: s.core.Timestamp().UnixMilli(), Job: j.ID, After: page.Next, Last: page.Next.IsZero()}
	for i := range page.Deliveries {
		c.IDs = append(c.IDs, page.Deliveries[i].ID)
	}
	changed, err := s.proposeIfReadable(ctx, term, &c, nil)
	if err == nil {
		s.core.Metrics.CountControl(j.Kind, changed, len(c.IDs)-changed)
	}
	return len(c.IDs), c.Last, err
}

func (s *Service) jobEnded(a account.ID, id job.ID) {
	s.pacer.forget(id)
	if j, ok := s.core.State().Job(a, id); ok {
		s.core.Logger.Log(s.core.Context(), logLevel(&j), "job ended", "job", j.ID, "account", j.Account, "kind", j.Kind.String(),
			"status", j.Status.String(), "matched", j.Matched, "done", j.Done, "skipped", j.Skipped, "reason", j.Error)
	}
}

// countJob commits the number of deliveries that match a job's filter.
func (s *Service) countJob(ctx context.Context, j *job.Job) error {
	term := s.core.Term()
	if j.Kind == job.Change {
		c, err := s.changeOf(j)
		if err != nil {
			return err
		}
		n, err := s.CountChanges(ctx, j.Account, j.Filter, c)
		if err != nil {
			return err
		}
		return s.commitCount(ctx, term, j, n.Matched)
	}
	n, err := s.count(ctx, j.Account, j.Filter)
	if err != nil {
		return err
	}
	return s.commitCount(ctx, term, j, n)
}

func (s *Service) commitCount(ctx context.Context, term uint64, j *job.Job, n int64) error {
	counted := *j
	counted.Matched, counted.UpdatedAt = n, s.core.Timestamp()
	return s.core.Propose(ctx, term, command.AppendPutJob(nil, &counted))
}
