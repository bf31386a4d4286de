package messages

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/admission"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/fanout"
)

const (
	maxRecovered      = 10_000   // messages that one recovery resends
	maxResendBytes    = 64 << 10 // a command takes no further records beyond this size
	maxPendingResends = 16       // of one message at one endpoint
)

// Resend makes one more attempt of a message at an endpoint, whatever the endpoint's filters, and
// cancels the planned retries. A disabled endpoint gets nothing. The error is [fanout.ErrNotFound],
// [fanout.ErrPayloadGone] or [fanout.ErrLimit] if the message cannot be resent.
//
// Like replays, resends do not count against the account's rate limit. Otherwise one customer could
// get the messages for all others refused.
func (s *Service) Resend(ctx context.Context, a account.ID, app, msg, endpoint fanout.ID) (err error) {
	defer func() { s.opts.Intake.CountOverload(err) }()
	term, ep, err := s.admitTo(a, app, endpoint)
	if err != nil {
		return err
	}
	var list recordList
	if id, exact := msg.Short(); exact {
		err = s.addResend(&list, a, id, ep, maxPendingResends)
	} else {
		err = fanout.ErrNotFound
	}
	if err != nil {
		return fmt.Errorf("message %s: %w", fanout.MessagePrefix.Format(msg), err)
	}
	if err := s.commitResends(ctx, term, a, &list); err != nil {
		return err
	}
	s.opts.Probe(a, endpoint)
	return nil
}

// Recover resends up to 10,000 messages that failed at an endpoint between since and until, and did
// not succeed in that time. It skips messages whose payload is gone or whose resend is pending.
//
// It returns when all new deliveries are durable, so the task needs no state of its own. After an
// error, some of the messages may have been resent.
func (s *Service) Recover(ctx context.Context, a account.ID, app, endpoint fanout.ID, since, until time.Time) (task fanout.ID, err error) {
	defer func() { s.opts.Intake.CountOverload(err) }()
	term, ep, err := s.admitTo(a, app, endpoint)
	if err != nil {
		return task, err
	}
	key := appKey{a, app}
	if err := s.recoveries.Lock(ctx, key); err != nil {
		return task, waitError(err)
	}
	defer s.recoveries.Unlock(key)
	var failed []delivery.ID
	err = s.core.Read(func(st *state.State) (err error) {
		failed, err = st.History().Recoverable(a, app, endpoint, since, until, maxRecovered)
		return err
	})
	if err != nil {
		return task, err
	}
	var list recordList
	for i, id := range failed {
		err := s.addResend(&list, a, id, ep, 1)
		if err != nil && !errors.Is(err, fanout.ErrNotFound) && !errors.Is(err, fanout.ErrPayloadGone) && !errors.Is(err, fanout.ErrLimit) {
			return task, err
		}
		if i == len(failed)-1 || len(list.records) == command.MaxControlled || len(list.buf) >= maxResendBytes {
			if err := s.commitResends(ctx, term, a, &list); err != nil {
				return task, err
			}
			list = recordList{}
		}
	}
	s.opts.Probe(a, endpoint)
	return fanout.IDOf(s.opts.Intake.NextID(s.core.Now())), nil
}

// addResend adds a delivery with one attempt to the list, unless the endpoint is disabled. It
// returns fanout.ErrLimit if maxPending earlier resends have not finished.
func (s *Service) addResend(list *recordList, a account.ID, id delivery.ID, ep *fanout.Endpoint, maxPending int) error {
	return s.core.Read(func(st *state.State) error {
		pending, err := st.History().Held(a, id, ep.ID)
		if err != nil {
			return err
		}
		original := id.ForEndpoint(ep.ID)
		if n := len(slices.DeleteFunc(pending, func(d delivery.ID) bool { return d == original })); n >= maxPending {
			return fmt.Errorf("%w: %d resends to this endpoint are pending: wait for their attempts", fanout.ErrLimit, n)
		}
		m, err := s.readMessage(st, a, id)
		switch {
		case err != nil:
			return err
		case m.App != ep.App:
			return fanout.ErrNotFound
		case m.Expired:
			return fanout.ErrPayloadGone
		case ep.Disabled:
			return nil
		}
		rec := s.recordOf(a, id, &m)
		rec.Message.Manual, rec.Policy.MaxAttempts = true, 1
		list.add(&rec, s.opts.Intake.NextID(s.core.Now()), ep)
		return st.ProbeControl(&command.Control{Kind: job.Cancel, Account: a, IDs: []delivery.ID{original}})
	})
}

func (s *Service) commitResends(ctx context.Context, term uint64, a account.ID, list *recordList) error {
	if len(list.records) == 0 {
		return nil
	}
	permit, err := s.opts.Gate.Enter(ctx, a, admission.UnitsOf(len(list.records), len(list.buf)))
	if err != nil {
		return err
	}
	defer s.opts.Gate.Leave(permit)
	c := command.Resend{Account: a, At: s.core.Now().UnixMilli(), Records: list.records}
	canceled, err := s.commit(term, command.AppendResend(nil, &c))
	s.core.Metrics.CountControl(job.Cancel, canceled, 0)
	return err
}
