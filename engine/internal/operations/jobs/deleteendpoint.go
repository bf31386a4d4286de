package jobs

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// A deletedEndpoint is the worker's key for the cancellation of such an endpoint's waiting messages.
// That is no stored job, because customers delete endpoints, and must not displace the account's jobs.
type deletedEndpoint struct {
	account account.ID
	app, id fanout.ID
}

// EndpointDeleted makes the worker cancel the messages that wait at a deleted endpoint. Reads show them as
// canceled immediately.
func (s *Service) EndpointDeleted(a account.ID, app, id fanout.ID) {
	d, after := deletedEndpoint{a, app, id}, delivery.ID{}
	if s.core.State().StoredAt(state.LaneOfEndpoint(a, id)) == 0 {
		return
	}
	_, _ = s.showDeletion(d) // the first step repeats this, and reports any error
	s.add(d, &work{account: a, name: "deletion of " + fanout.EndpointPrefix.Format(id), step: func(ctx context.Context, _ *work) (time.Time, error) {
		next, err := s.cancelWaiting(ctx, d, after)
		if err != nil {
			return time.Time{}, err
		}
		if after = next; after.IsZero() {
			s.core.State().ShowAsCanceled(a, id, time.Time{})
			return time.Time{}, nil
		}
		return s.core.Now(), nil
	}})
}

// showDeletion reports whether the endpoint is deleted, and lets reads follow that. The deletion may have
// failed, or an import may have brought the id back.
func (s *Service) showDeletion(d deletedEndpoint) (isDeleted bool, err error) {
	err = s.core.Read(func(st *state.State) error {
		var ep fanout.Endpoint
		value, err := st.Records().Get(d.account, record.DeletedEndpoint.Key(d.app, d.id))
		if isDeleted = value != nil; isDeleted {
			ep, err = record.DeletedEndpoint.Decode(value, nil)
		}
		st.ShowAsCanceled(d.account, d.id, ep.UpdatedAt)
		return err
	})
	return isDeleted, err
}

// cancelWaiting cancels the page of an endpoint's messages after a cursor. It returns the next cursor, or zero.
func (s *Service) cancelWaiting(ctx context.Context, d deletedEndpoint, after delivery.ID) (next delivery.ID, err error) {
	defer s.locks.lockAccount(d.account)()
	term := s.core.Term()
	if isDeleted, err := s.showDeletion(d); err != nil || !isDeleted || s.core.State().StoredAt(state.LaneOfEndpoint(d.account, d.id)) == 0 {
		return next, err
	}
	waiting := &delivery.Filter{Pending: true, App: d.app, Endpoint: d.id}
	page, err := s.reader.ListWith(state.ListOptions{AsStored: true}, d.account, waiting, after, command.MaxControlled)
	if err == nil && len(page.Deliveries) > 0 {
		_, _, err = s.stepControl(ctx, term, &job.Job{Kind: job.Cancel, Account: d.account}, delivery.Page{Deliveries: page.Deliveries})
	}
	return page.Next, err
}

// allDeletedEndpoints is the key of searchDeletedEndpoints.
type allDeletedEndpoints struct{}

// searchDeletedEndpoints returns the search with which a new leader resumes those cancellations.
func (s *Service) searchDeletedEndpoints() *work {
	var after account.ID
	return &work{name: "search for deleted endpoints", step: func(context.Context, *work) (time.Time, error) {
		a, found, err := s.nextOwner(after)
		if !found || err != nil {
			return time.Time{}, err
		}
		after = a // an error must not keep the search from the other accounts
		lower, upper := record.DeletedEndpoint.Range()
		var waiting []deletedEndpoint
		err = s.core.Read(func(st *state.State) error {
			return st.Records().Scan(a, lower, upper, false, func(_, value []byte) (bool, error) {
				ep, err := record.DeletedEndpoint.Decode(value, nil)
				if err == nil && st.StoredAt(state.LaneOfEndpoint(a, ep.ID)) > 0 {
					waiting = append(waiting, deletedEndpoint{a, ep.App, ep.ID})
				}
				return true, err
			})
		})
		for _, d := range waiting {
			s.EndpointDeleted(a, d.app, d.id) // it reads too, so it must not run inside the scan
		}
		return s.core.Now(), err
	}}
}
