package jobs

import (
	"context"
	"errors"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/delivery"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/protocol"
	"github.com/harepost/harepost/engine/job"
	"github.com/harepost/harepost/engine/state"
)

// A changedEndpoint is the worker's key for the cancellation of the messages that an endpoint no longer wants.
type changedEndpoint deletedEndpoint

// unsubscribeWait is how long the change of a subscription waits for those cancellations.
const unsubscribeWait = 5 * time.Second

// SubscriptionChanged cancels the waiting messages that an endpoint no longer subscribes to. With a large
// backlog, the worker continues after the return. It leaves a message in flight, which the next one of an ordered
// endpoint must not overtake. Such a message, and one that it misses after a restart, is canceled when its attempt is due.
func (s *Service) SubscriptionChanged(ctx context.Context, a account.ID, app, id fanout.ID) {
	term, key, after := s.core.Term(), changedEndpoint{a, app, id}, delivery.ID{}
	if s.core.State().StoredAt(state.LaneOfEndpoint(a, id)) == 0 || !s.core.TryProtocol(protocol.Release0_12) {
		return
	}
	s.add(key, &work{account: a, name: "subscription of " + fanout.EndpointPrefix.Format(id), step: func(ctx context.Context, _ *work) (time.Time, error) {
		next, err := s.cancelUnsubscribed(ctx, key, after)
		if err != nil {
			return time.Time{}, err
		}
		if after = next; after.IsZero() {
			return time.Time{}, nil
		}
		return s.core.Now(), nil
	}})
	ctx, cancel := context.WithTimeout(ctx, unsubscribeWait)
	defer cancel()
	_ = s.await(ctx, term, key, func() (bool, error) { return !s.worker.has(key), nil }) // the change itself has succeeded
}

// cancelUnsubscribed cancels the page of such messages after a cursor. It returns the next cursor, or zero.
func (s *Service) cancelUnsubscribed(ctx context.Context, e changedEndpoint, after delivery.ID) (next delivery.ID, err error) {
	defer s.locks.lockAccount(e.account)()
	term := s.core.Term()
	ep, err := s.opts.Catalog.Endpoint(ctx, e.account, e.app, fanout.EndpointPrefix.Format(e.id))
	if errors.Is(err, fanout.ErrNotFound) {
		return next, nil
	} else if err != nil {
		return next, err
	}
	isUnwanted := func(d delivery.Delivery) bool {
		return !d.IsResend && !ep.Subscribes(d.Message.EventType, d.Message.Channels) && !s.opts.Busy(d.ID)
	}
	waiting := &delivery.Filter{Pending: true, App: e.app, Endpoint: e.id}
	page, err := s.reader.ListWith(state.ListOptions{Keep: isUnwanted}, e.account, waiting, after, command.MaxControlled)
	if err != nil || len(page.Deliveries) == 0 {
		return page.Next, err
	}
	c := command.Control{Kind: job.Cancel, Unsubscribed: true, Account: e.account, At: s.core.Timestamp().UnixMilli()}
	for i := range page.Deliveries {
		c.IDs = append(c.IDs, page.Deliveries[i].ID)
	}
	changed, err := s.proposeIfReadable(ctx, term, &c, nil)
	s.core.Metrics.CountControl(job.Cancel, changed, 0)
	return page.Next, err
}
