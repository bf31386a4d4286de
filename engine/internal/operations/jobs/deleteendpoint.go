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

// EndpointDeleted makes the worker cancel the messages that wait at a deleted endpoint.
func (s *Service) EndpointDeleted(a account.ID, app, id fanout.ID) {
	d, after := deletedEndpoint{a, app, id}, delivery.ID{}
	if !s.hasWaiting(d) {
		return
	}
	s.add(d, &work{account: a, name: "deletion of " + fanout.EndpointPrefix.Format(id), step: func(ctx context.Context, _ *work) (time.Time, error) {
		next, err := s.cancelWaiting(ctx, d, after)
		if err != nil {
			return time.Time{}, err
		}
		if after = next; after.IsZero() {
			return time.Time{}, nil
		}
		return s.core.Now(), nil
	}})
}

func (s *Service) hasWaiting(d deletedEndpoint) bool {
	memory, l := s.core.State(), state.Lane{Account: d.account, Destination: delivery.FlowDestination(fanout.EndpointPrefix.Format(d.id))}
	waiting := memory.InMemoryAt(l) + memory.WaitingInOrders(l) // first, because deliveries move from there to the backlog
	_, hasBacklog := memory.Backlog(l)
	return waiting > 0 || hasBacklog
}

// cancelWaiting cancels the page of an endpoint's messages after a cursor. It returns the next cursor, or zero.
func (s *Service) cancelWaiting(ctx context.Context, d deletedEndpoint, after delivery.ID) (next delivery.ID, err error) {
	defer s.locks.lockAccount(d.account)()
	term := s.core.Term()
	var successor []byte // an import may bring the id back
	err = s.core.Read(func(st *state.State) (err error) {
		successor, err = st.Records().Get(d.account, record.Endpoint.Key(d.app, d.id))
		return err
	})
	if err != nil || successor != nil || !s.hasWaiting(d) {
		return next, err
	}
	page, err := s.page(walk{}, d.account, &delivery.Filter{Pending: true, App: d.app, Endpoint: d.id}, after, command.MaxControlled)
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
		return s.core.Now(), s.core.Read(func(st *state.State) error {
			return st.Records().Scan(a, lower, upper, false, func(_, value []byte) (bool, error) {
				ep, err := record.DeletedEndpoint.Decode(value, nil)
				if err == nil {
					s.EndpointDeleted(a, ep.App, ep.ID)
				}
				return true, err
			})
		})
	}}
}
