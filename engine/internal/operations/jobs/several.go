package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// controlActions has the kinds that Control takes, with their actions in the audit trail.
var controlActions = map[job.Kind]audit.Action{
	job.Cancel: audit.DeliveryCanceled, job.Replay: audit.DeliveryReplayed, job.Purge: audit.DeliveryPurged,
}

// Control replays, cancels or purges up to 500 deliveries in one step, as a job would. It
// skips those that a job would not select, and returns the ids of the others.
func (s *Service) Control(ctx context.Context, a account.ID, k job.Kind, ids []delivery.ID) ([]delivery.ID, error) {
	action, ok := controlActions[k]
	if !ok || len(ids) > command.MaxControlled {
		return nil, fmt.Errorf("engine: cannot %s %d deliveries in one step", k, len(ids))
	}
	if k == job.Replay {
		if err := s.admitReplays(a); err != nil {
			return nil, err
		}
	}
	unlock, err := s.locks.lockDeliveries(ctx, a, ids...)
	if err != nil {
		return nil, err
	}
	defer unlock()
	term, fitting := s.core.Term(), narrow(k, delivery.Filter{})
	ids, err = s.selectDeliveries(a, ids, func(st *state.State, f *state.Stored) error {
		if !fitting.Wants(f.Status) {
			return core.ErrNotFound
		} else if k == job.Replay {
			return s.reader.CheckBody(st, f)
		}
		return nil
	})
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	c := command.Control{Kind: k, Account: a, At: s.core.Timestamp().UnixMilli(), IDs: ids}
	e := audit.New(a, action, ids[0].String(), "")
	if len(ids) > 1 {
		e.Changes.Add("further_deliveries", "", strconv.Itoa(len(ids)-1))
	}
	changed, err := s.proposeIfReadable(ctx, term, &c, e)
	if err != nil {
		return nil, err
	}
	s.core.Metrics.CountControl(k, changed, len(ids)-changed)
	if changed == len(ids) || k == job.Purge { // retention has deleted the others
		return ids, nil
	}
	return s.selectDeliveries(a, ids, func(_ *state.State, f *state.Stored) error {
		wasCanceled := k == job.Cancel && f.Status == delivery.Canceled
		wasReplayed := k == job.Replay && f.Row.Replayed && f.Row.ReplayDue == c.At
		if wasCanceled || wasReplayed {
			return nil
		}
		return core.ErrNotFound
	})
}

// selectDeliveries returns the ids that pass a check, each once. The check leaves out a delivery
// with ErrNotFound or ErrPayloadGone.
func (s *Service) selectDeliveries(a account.ID, ids []delivery.ID, check func(*state.State, *state.Stored) error) (passed []delivery.ID, _ error) {
	for _, id := range ids {
		switch err := s.checkDelivery(a, id, check); {
		case errors.Is(err, core.ErrNotFound), errors.Is(err, core.ErrPayloadGone):
		case err != nil:
			return nil, err
		case !slices.Contains(passed, id):
			passed = append(passed, id)
		}
	}
	return passed, nil
}
