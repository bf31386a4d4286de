package jobs

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/budget"
	"github.com/harepost/harepost/engine/internal/catalog"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/messages"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// receiver returns the endpoint of a selection, or an error if nothing may be sent to it.
func (s *Service) receiver(a account.ID, sel *fanout.Selection) (*fanout.Endpoint, error) {
	if owner, ok := s.core.State().Directory().Account(a); ok && owner.Suspended {
		return nil, core.ErrSuspended
	}
	return catalog.EnabledEndpoint(s.opts.Catalog, a, sel.App, sel.Endpoint)
}

// payerOf returns who pays for the attempts of a job.
func payerOf(j *job.Job) budget.Payer {
	if j.Kind == job.Resend && j.Messages.ByCustomer {
		return budget.Payer{Account: j.Account, App: j.Messages.App}
	}
	return budget.Payer{Account: j.Account}
}

// maxBudgetWait is how soon a job that waits for its budget notices a deleted or disabled endpoint.
const maxBudgetWait = 10 * time.Second

// stepResend is step for a job that resends messages. It cancels a job that cannot continue.
func (s *Service) stepResend(ctx context.Context, j *job.Job) (time.Time, error) {
	due, err := s.advanceResend(ctx, j.Account, j.ID)
	var reason string
	switch {
	case errors.Is(err, fanout.ErrDisabled):
		reason = "the endpoint was disabled"
	case errors.Is(err, fanout.ErrNotFound):
		reason = "the endpoint was deleted"
	case errors.Is(err, core.ErrSuspended):
		reason = "the account was suspended"
	default:
		return due, err
	}
	if _, err = s.cancelJob(ctx, j.Account, j.ID, reason); errors.Is(err, core.ErrFinished) || errors.Is(err, core.ErrNotFound) {
		err = nil
	}
	return s.core.Now(), err
}

// advanceResend counts or resends the next messages of a job. After the last step it asks for
// another round, in which the endpoint's next job starts.
func (s *Service) advanceResend(ctx context.Context, a account.ID, id job.ID) (time.Time, error) {
	term := s.core.Term()
	j, ok := s.core.State().Job(a, id) // its cursor must be read within the term
	if !ok || j.Status != job.Running {
		s.pacer.forget(id)
		return s.core.Now(), nil
	}
	ep, err := s.receiver(a, j.Messages)
	if err != nil {
		return time.Time{}, err
	}
	if j.Matched < 0 {
		return s.core.Now(), s.countMessages(ctx, term, &j, ep)
	}
	// Keeping to the endpoint's rate builds no backlog, which a cancellation could not stop.
	app, err := catalog.ViewByID(s.opts.Catalog, a, ep.App)
	if err != nil {
		return time.Time{}, err
	}
	j.RatePerSecond = cmp.Or(ep.Rate, app.Rate)
	limit, due := s.pacer.allowance(&j, s.core.Now())
	if limit == 0 {
		return due, nil
	}
	if j.Messages.ByCustomer {
		limit = min(limit, customerStepMessages)
	}
	limit, wait := s.opts.Budgets.AllowAttempts(payerOf(&j), ep, limit)
	if limit == 0 {
		return s.core.Now().Add(min(wait, maxBudgetWait)), nil
	}
	ids, next, err := s.selectMessages(&j, ep, j.After, limit)
	if err != nil {
		return time.Time{}, err
	}
	step := messages.JobStep{Job: id, After: next, Last: next.IsZero()}
	resent, err := messages.ResendAll(ctx, s.opts.Messages, term, payerOf(&j), ep.App, ep.ID, ids, step)
	if err != nil {
		return time.Time{}, err
	}
	if j.Done == 0 && resent > 0 {
		s.opts.Probe(a, ep.ID)
	}
	if s.pacer.charge(id, resent); step.Last {
		s.jobEnded(a, id)
	}
	return s.core.Now(), nil
}

func (s *Service) selectMessages(j *job.Job, ep *fanout.Endpoint, after delivery.ID, limit int) (ids []delivery.ID, next delivery.ID, err error) {
	err = s.core.Read(func(st *state.State) (err error) {
		ids, next, err = st.SelectMessages(&state.HistorySelector{
			Selection: j.Messages, Account: j.Account, Receiver: ep, Now: j.CreatedAt, After: after, Limit: limit,
		})
		if err == nil && j.Messages.Kind == fanout.Missing && ep.Filter != nil {
			ids, err = messages.Passing(s.opts.Messages, st, j.Account, ep.Filter, ids)
		}
		return err
	})
	return ids, next, err
}

// A tally is the unfinished count of a job's messages. A new leader starts it again.
type tally struct {
	account account.ID
	after   delivery.ID
	n       int64
}

// countMessages counts one chunk of a job's messages, and commits the sum after the last.
func (s *Service) countMessages(ctx context.Context, term uint64, j *job.Job, ep *fanout.Endpoint) error {
	t := s.tallies[j.ID]
	ids, next, err := s.selectMessages(j, ep, t.after, countChunk)
	if err != nil {
		return err
	}
	if t = (tally{j.Account, next, t.n + int64(len(ids))}); !next.IsZero() {
		s.tallies[j.ID] = t
		return nil
	}
	delete(s.tallies, j.ID)
	return s.commitCount(ctx, term, j, t.n)
}

// maxRecoveredNow bounds the messages of recoverNow, as in release 0.2.0.
const maxRecoveredNow = 10_000

// recoverNow resends a job's messages without storing the job, for a cluster with a node of release
// 0.2.0. After an error, some of them may have been resent.
func (s *Service) recoverNow(ctx context.Context, term uint64, j *job.Job, ep *fanout.Endpoint) error {
	// An application has one recovery at a time, so that each sees the resends of the last.
	key := appKey{account: j.Account, app: ep.App}
	if err := s.recoveries.Lock(ctx, key); err != nil {
		return core.WaitError(err)
	}
	defer s.recoveries.Unlock(key)
	var after delivery.ID
	for left := maxRecoveredNow; left > 0; {
		limit, wait := s.opts.Budgets.AllowAttempts(payerOf(j), ep, min(left, MaxStepDeliveries))
		if limit == 0 {
			return s.opts.Budgets.RefuseTask(wait)
		}
		ids, next, err := s.selectMessages(j, ep, after, limit)
		if err == nil && len(ids) > 0 {
			_, err = messages.ResendAll(ctx, s.opts.Messages, term, payerOf(j), ep.App, ep.ID, ids, messages.JobStep{})
		}
		if err != nil {
			return err
		}
		if after, left = next, left-len(ids); next.IsZero() {
			break
		}
	}
	return nil
}
