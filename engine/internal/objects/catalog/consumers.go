package catalog

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/limits/budget"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

func consumerKey(ep *fanout.Endpoint, name string) []byte {
	return append(record.Consumers.Key(ep.App, ep.ID), name...)
}

// Consumer returns a consumer of a polling endpoint, if it exists.
func (s *Service) Consumer(a account.ID, ep *fanout.Endpoint, name string) (_ fanout.Consumer, found bool, _ error) {
	return load(s.store, a, record.Consumers, consumerKey(ep, name))
}

// UpdateConsumer stores the result of change, and creates the consumer if necessary. Unless action is
// empty, the change is audited. It works while the disk is full, because consumers are few and small.
func (s *Service) UpdateConsumer(ctx context.Context, a account.ID, ep *fanout.Endpoint, name string, action audit.Action, change func(*fanout.Consumer, time.Time)) error {
	return s.withConsumer(ctx, a, ep, name, func(w *write, old *fanout.Consumer) error {
		c := fanout.Consumer{App: ep.App, Endpoint: ep.ID, Name: name, CreatedAt: w.now}
		if old != nil {
			c = *old
			if action == "" { // its creation has paid for the record, but not for audit entries
				w.payer = budget.Payer{}
			}
		} else if err := s.makeRoomForConsumer(w, ep); err != nil {
			return err
		}
		before := c.Offset
		change(&c, w.now)
		w.urgent = true
		if action != "" {
			w.entry = record.ConsumerEntry(a, action, &c)
			w.entry.Changes.Value("offset", int(before), int(c.Offset))
		}
		return put(s.store, w, record.Consumers, consumerKey(ep, name), old, &c)
	})
}

// listenerIdle is how long a consumer of `harepost listen` must have been idle to make room for another.
const listenerIdle = 7 * 24 * time.Hour

// makeRoomForConsumer returns an error if an endpoint can have no further consumer. Developers leave
// the consumers of `harepost listen` behind, so at that command's endpoint it instead adds the deletion
// of the consumer that has been idle for longest.
func (s *Service) makeRoomForConsumer(w *write, ep *fanout.Endpoint) error {
	n, idlest, idleSince := 0, "", w.now.Add(-listenerIdle)
	lower, upper := record.Consumers.Range(ep.App, ep.ID)
	err := s.scan(w.Account, lower, upper, false, func(_, value []byte) (bool, error) {
		c, err := record.Consumers.Decode(bytes.Clone(value), nil)
		n++
		if c.CreatedAt.Before(idleSince) && c.ConfirmedAt.Before(idleSince) {
			idlest, idleSince = c.Name, slices.MaxFunc([]time.Time{c.CreatedAt, c.ConfirmedAt}, time.Time.Compare)
		}
		return true, err
	})
	switch {
	case err != nil || n < fanout.MaxConsumers:
		return err
	case idlest != "" && fanout.IsForListen(ep.Polling, ep.UID, ep.Description):
		w.Delete(consumerKey(ep, idlest))
		return nil
	}
	return fmt.Errorf("%w: a polling endpoint has at most %d consumers: reuse a name, or delete one", fanout.ErrLimit, fanout.MaxConsumers)
}

// DeleteConsumer deletes a consumer, or returns ErrNotFound.
func (s *Service) DeleteConsumer(ctx context.Context, a account.ID, ep *fanout.Endpoint, name string) error {
	return s.withConsumer(ctx, a, ep, name, func(w *write, old *fanout.Consumer) error {
		if old == nil {
			return notFound("consumer", name)
		}
		w.Delete(consumerKey(ep, name))
		w.payer, w.entry = budget.Payer{}, record.ConsumerEntry(a, audit.ConsumerDeleted, old)
		return nil
	})
}

// withConsumer commits the changes that decide adds. It holds the application's lock, so that no
// consumer outlives its endpoint. old is nil if the consumer does not exist.
func (s *Service) withConsumer(ctx context.Context, a account.ID, ep *fanout.Endpoint, name string, decide func(w *write, old *fanout.Consumer) error) error {
	return s.withApp(ctx, a, ep.App, func(w *write, view *View) error {
		if view.Endpoint(ep.ID) == nil {
			return notFound("endpoint", fanout.EndpointPrefix.Format(ep.ID))
		}
		var old *fanout.Consumer
		if c, found, err := s.Consumer(a, ep, name); err != nil {
			return err
		} else if found {
			old = &c
		}
		if err := decide(w, old); err != nil {
			return err
		}
		return s.commit(w)
	})
}

// checkPolling refuses a change of an endpoint's kind, and the settings that only a request could have.
func checkPolling(app *View, old, ep *fanout.Endpoint) error {
	refuse := func(field, reason string) error { return &fanout.FieldError{Field: field, Reason: reason} }
	const noRequest = "has no effect on a polling endpoint, which makes no requests"
	switch {
	case old != nil && old.Polling != ep.Polling:
		return refuse("url", "cannot turn a polling endpoint into one with a URL, or the reverse: create another endpoint")
	case !ep.Polling:
	case app.Operational:
		return refuse("polling", "is not available for operational webhooks: give a url")
	case ep.Transforms():
		return refuse("enabled", "a transformation "+noRequest)
	case ep.Credential.OAuth != nil || ep.Credential.TLS != nil:
		return refuse("credential", noRequest)
	case len(ep.Headers) > 0:
		return refuse("headers", noRequest)
	case ep.Rate > 0:
		return refuse("throttleRate", noRequest)
	case ep.Ordered:
		return refuse("ordered", noRequest+", and is always read in order")
	}
	return nil
}

// PollingEndpoints returns a page of an application's polling endpoints.
func (s *Service) PollingEndpoints(a account.ID, app fanout.ID, c fanout.Cursor[fanout.ID]) (fanout.Page[fanout.Endpoint], error) {
	l := listing[fanout.Endpoint]{kind: record.Endpoint, parents: []fanout.ID{app}, keep: func(ep *fanout.Endpoint) bool { return ep.Polling }}
	return readPage(s.store, a, l, c, c.From[:])
}
