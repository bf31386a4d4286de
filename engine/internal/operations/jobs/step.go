package jobs

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/stored/amend"
	"github.com/harepost/harepost/engine/job"
)

// stepJob is the stepFunc of a job. A job of messages waits if its application was resting when the
// round began.
func (s *Service) stepJob(ctx context.Context, w *work) (time.Time, error) {
	j := &w.job
	if !j.Kind.OfMessages() {
		return s.stepDeliveries(ctx, w)
	}
	app, start := appKey{j.Account, j.Messages.App, j.Messages.ByCustomer}, time.Now()
	if wait := s.worker.shares.wait(app, s.worker.roundBegan); wait > 0 {
		return s.core.Now().Add(wait), nil
	}
	step := s.stepResend
	if j.Kind == job.Expunge {
		step = s.stepExpunge
	}
	due, err := step(ctx, w)
	took := time.Since(start)
	if app.byCustomer {
		took = max(took, customerStepTime)
	}
	s.worker.shares.charge(app, took)
	return due, err
}

// stepDeliveries is the step of a job that changes deliveries.
//
// One command changes the deliveries and advances the job's cursor and counts, so a crash between
// steps loses and repeats nothing. The cursor moves in one direction, so a job never meets a
// delivery that it has already replayed.
func (s *Service) stepDeliveries(ctx context.Context, w *work) (time.Time, error) {
	j := &w.job
	if j.Matched < 0 {
		return s.core.Now(), s.countJob(ctx, w)
	}
	if j.Kind == job.Replay {
		if err := s.core.Space.Ready(); err != nil {
			return time.Time{}, err // replays would add data to a full disk
		}
	}
	limit, due := s.pacer.allowance(j, s.core.Now())
	if limit == 0 {
		return due, nil
	}
	defer s.locks.lockAccount(j.Account)()
	term := s.core.Term()
	current, ok := s.core.State().Job(j.Account, j.ID)
	if !ok || current.Status != job.Running {
		s.pacer.forget(j.ID) // canceled, or its account was deleted
		return time.Time{}, nil
	}
	visited, last, err := s.commitStep(ctx, term, w, &current, limit)
	if err != nil {
		return time.Time{}, err
	}
	s.pacer.charge(current.ID, visited)
	if last {
		s.jobEnded(current.Account, current.ID)
		return time.Time{}, nil
	}
	return s.core.Now(), nil
}

// commitStep changes up to limit deliveries. It returns their number, and whether the job has ended.
// The caller has locked the account.
func (s *Service) commitStep(ctx context.Context, term uint64, w *work, j *job.Job, limit int) (visited int, last bool, err error) {
	if j.DeletesQueue() {
		last, err = s.stepDeletion(ctx, term, w)
		return 0, last, err
	}
	if j.Kind == job.Change {
		return s.stepChange(ctx, term, w, j, limit)
	}
	f, err := s.openFilter(j)
	if err != nil {
		return 0, false, err
	}
	page, err := s.page(walkFrom(j.After, j.Kind == job.Replay), j.Account, &f, j.After, limit)
	if err != nil {
		return 0, false, err
	}
	return s.stepControl(ctx, term, j, page)
}

// stepControl replays, cancels or purges the deliveries of a page.
func (s *Service) stepControl(ctx context.Context, term uint64, j *job.Job, page delivery.Page) (visited int, last bool, err error) {
	c := command.Control{Kind: j.Kind, Account: j.Account, At: s.core.Timestamp().UnixMilli(), Job: j.ID, After: page.Next, Last: page.Next.IsZero()}
	for i := range page.Deliveries {
		c.IDs = append(c.IDs, page.Deliveries[i].ID)
	}
	if j.Kind == job.Replay {
		defer s.follow(j, c.IDs)()
	}
	changed, err := s.proposeIfReadable(ctx, term, &c, nil)
	if err == nil {
		s.core.Metrics.CountControl(j.Kind, changed, len(c.IDs)-changed)
	}
	return len(c.IDs), c.Last, err
}

func (s *Service) jobEnded(a account.ID, id job.ID) {
	s.pacer.forget(id)
	if j, err := s.Get(a, id); err == nil {
		s.core.Logger.Log(s.core.Context(), logLevel(&j), "job ended", "job", j.ID, "account", j.Account, "kind", j.Kind.String(),
			"status", j.Status.String(), "matched", j.Matched, "done", j.Done, "skipped", j.Skipped, "reason", j.Error)
	}
}

// countJob counts one page of a job's deliveries.
func (s *Service) countJob(ctx context.Context, w *work) (err error) {
	term, j := s.core.Term(), &w.job
	var c *amend.Change
	if j.Kind == job.Change {
		if c, err = s.changeOf(j); err != nil {
			return err
		}
	}
	f, err := s.openFilter(j)
	if err != nil {
		return err
	}
	n, next, err := s.countPage(j.Account, &f, c, w.counted, w.countedTo)
	if err != nil {
		return err
	}
	return s.noteCount(ctx, term, w, n, next)
}

// noteCount keeps the count up to a cursor, or commits it if that is zero.
func (s *Service) noteCount(ctx context.Context, term uint64, w *work, n ChangeCount, next delivery.ID) error {
	if !next.IsZero() {
		w.counted, w.countedTo = n, next
		return nil
	}
	counted := w.job
	counted.Matched, counted.UpdatedAt = n.Matched, s.core.Timestamp()
	return s.core.Propose(ctx, term, command.AppendPutJob(nil, &counted))
}
