package jobs

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/intake/messages"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// receiver returns the endpoint of a selection, or an error if nothing may be sent to it.
func (s *Service) receiver(a account.ID, sel *fanout.Selection) (*fanout.Endpoint, error) {
	if owner, ok := s.core.State().Directory().Account(a); ok && owner.Suspended {
		return nil, core.ErrSuspended
	}
	ep, err := s.opts.Catalog.EnabledEndpoint(a, sel.App, sel.Endpoint)
	if err == nil && ep.Polling {
		return nil, fanout.ErrNoAttempts
	}
	return ep, err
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

// stepResend is the step of a job that resends messages. It cancels a job that cannot continue.
func (s *Service) stepResend(ctx context.Context, w *work) (time.Time, error) {
	due, err := s.advanceResend(ctx, w)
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
	if _, err = s.cancelJob(ctx, w.account, w.job.ID, reason); errors.Is(err, core.ErrFinished) || errors.Is(err, core.ErrNotFound) {
		err = nil
	}
	return s.core.Now(), err
}

// advanceResend counts or resends the next messages of a job.
func (s *Service) advanceResend(ctx context.Context, w *work) (time.Time, error) {
	term, a, id := s.core.Term(), w.account, w.job.ID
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
		ids, next, err := s.selectMessages(&j, ep, w.countedTo, countChunk)
		if err == nil {
			err = s.noteCount(ctx, term, w, ChangeCount{Matched: w.counted.Matched + int64(len(ids))}, next)
		}
		return s.core.Now(), err
	}
	// Keeping to the endpoint's rate builds no backlog, which a cancellation could not stop.
	app, err := s.opts.Catalog.ViewByID(a, ep.App)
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
	if err == nil && ep.Ordered {
		var n int
		if n, err = s.countInOrder(w, ep, ids); err == nil && n < len(ids) {
			if n == 0 {
				return s.core.Now().Add(orderWait), nil
			}
			ids, next, err = s.selectMessages(&j, ep, j.After, n)
		}
		slices.SortFunc(ids, compareIDs) // a recovery selects by the time of the failure
	}
	if err != nil {
		return time.Time{}, err
	}
	step := messages.JobStep{Job: id, After: next, Last: next.IsZero()}
	deliveries := make([]delivery.ID, len(ids))
	for i, message := range ids {
		deliveries[i] = message.ForEndpoint(ep.ID)
	}
	defer s.follow(&j, deliveries)()
	resent, err := s.opts.Messages.ResendAll(ctx, term, payerOf(&j), ep.App, ep.ID, ids, step)
	if err != nil {
		return time.Time{}, err
	}
	if resent > 0 {
		w.resent = ids
	}
	if j.Done == 0 && resent > 0 {
		s.opts.Probe(a, ep.ID)
	}
	s.pacer.charge(id, resent)
	if step.Last {
		s.jobEnded(a, id)
	}
	return s.core.Now(), nil
}

func (s *Service) selectMessages(j *job.Job, ep *fanout.Endpoint, after delivery.ID, limit int) (ids []delivery.ID, next delivery.ID, err error) {
	err = s.core.Read(func(st *state.State) (err error) {
		ids, next, err = st.SelectMessages(&state.HistorySelector{
			Selection: j.Messages, Account: j.Account, Receiver: ep, Now: j.CreatedAt, After: after, Limit: limit,
		})
		if err == nil && ep.Filter != nil {
			ids, err = s.opts.Messages.Passing(st, j.Account, ep, ids, j.Messages.Kind != fanout.Missing && j.Messages.Kind != fanout.Missed)
		}
		return err
	})
	return ids, next, err
}

// orderWait is how often a job checks whether its earlier resends have left an endpoint's order.
const orderWait = 250 * time.Millisecond

func compareIDs(a, b delivery.ID) int { return bytes.Compare(a[:], b[:]) }

// countInOrder returns how many of the messages an ordered endpoint can get now, without one passing
// an older one of the job. A message returns to its place in the order. One that has none, such as
// after retention, joins the end, so the next message with a place must wait until it has gone. At a
// blocked endpoint nothing waits, because the job may have to resend the blocking message.
func (s *Service) countInOrder(w *work, ep *fanout.Endpoint, messages []delivery.ID) (n int, err error) {
	err = s.core.Read(func(st *state.State) error {
		var last uint64 // the highest place so far
		var holder delivery.ID
		for i, id := range slices.Concat(w.resent, messages) {
			f, err := st.Find(w.account, id.ForEndpoint(ep.ID))
			if err != nil && !errors.Is(err, state.ErrNotFound) {
				return err
			}
			place := cmp.Or(f.Row.OrderNumber, math.MaxUint64)
			switch n = i - len(w.resent); {
			case n < 0 && (err != nil || f.Status.Final() || f.Row.OrderNumber == 0): // it has left the order
			case place >= last:
				last, holder = place, id
			case n >= 0 && compareIDs(id, holder) > 0:
				line, err := st.OrderOfEndpoint(w.account, ep.ID)
				if line.Blocked {
					n = len(messages)
				}
				return err
			}
		}
		n = len(messages)
		return nil
	})
	return n, err
}
