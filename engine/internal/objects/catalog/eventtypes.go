package catalog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

// eventTypes is the part of a Service that manages event types.
type eventTypes struct{ *store }

// IngestPrefix begins the type of an operational webhook about the failures of an inbox, as in Svix.
const IngestPrefix = "ingest."

// operationalTypes are the event types of operational webhooks.
var operationalTypes = []fanout.EventType{
	{Name: fanout.EndpointCreated, Description: "An endpoint was created."},
	{Name: fanout.EndpointUpdated, Description: "An endpoint was changed, or its secret was rotated."},
	{Name: fanout.EndpointDeleted, Description: "An endpoint was deleted."},
	{Name: fanout.EndpointDisabled, Description: "An endpoint was disabled because it kept failing."},
	{Name: fanout.AttemptFailing, Description: "A message has failed four times at an endpoint and will be retried."},
	{Name: fanout.AttemptExhausted, Description: "A message has used up its attempts at an endpoint."},
	{Name: fanout.AttemptRecovered, Description: "A message was delivered after four or more failures."},
	{Name: IngestPrefix + fanout.EndpointDisabled, Description: "An endpoint of an inbox was disabled because it kept failing."},
	{Name: IngestPrefix + fanout.AttemptFailing, Description: "A received message has failed four times at an endpoint and will be retried."},
	{Name: IngestPrefix + fanout.AttemptExhausted, Description: "A received message has used up its attempts at an endpoint."},
	{Name: IngestPrefix + fanout.AttemptRecovered, Description: "A received message was delivered after four or more failures."},
}

func typesOf(s *store) Objects[fanout.EventType] {
	return Objects[fanout.EventType]{s, record.EventType}
}

// typeLock returns the lock that an import holds, and that other changes of event types read-lock.
func (s *store) typeLock(a account.ID) *sync.RWMutex { return &s.typeLocks[stripeOf(a, nil)] }

// EventType returns an event type, even if it is archived.
func (s eventTypes) EventType(_ context.Context, a account.ID, name string) (fanout.EventType, error) {
	return typesOf(s.store).Get(a, name)
}

// EventTypes returns a page of the event types for which keep is true. A nil keep selects all.
// keep must not call the Service.
func (s eventTypes) EventTypes(_ context.Context, a account.ID, c fanout.Cursor[string], keep func(*fanout.EventType) bool) (fanout.Page[fanout.EventType], error) {
	return typesOf(s.store).List(a, c, keep)
}

// HasEventTypeIn reports whether a wildcard selects an event type that is visible and not archived.
// isVisible must not call the Service.
func (s eventTypes) HasEventTypeIn(a account.ID, wildcard string, isVisible func(*fanout.EventType) bool) (bool, error) {
	// The group follows its wildcard in the list, because * sorts before each character of a name.
	page, err := typesOf(s.store).List(a, fanout.Cursor[string]{From: wildcard, Limit: 1}, func(t *fanout.EventType) bool {
		isPastGroup := !fanout.Selects(wildcard, t.Name)
		return isPastGroup || !t.Archived && isVisible(t)
	})
	return len(page.Items) > 0 && fanout.Selects(wildcard, page.Items[0].Name), err
}

// CreateEventType creates an event type or replaces an archived one. Any other type with the same
// name is an ErrConflict.
func (s eventTypes) CreateEventType(ctx context.Context, a account.ID, t fanout.EventType) (fanout.EventType, error) {
	created, _, err := s.UpdateEventType(ctx, a, t.Name, true, func(old *fanout.EventType) error {
		if !old.CreatedAt.IsZero() && !old.Archived {
			return conflict("event type", t.Name)
		}
		*old = t
		return nil
	})
	return created, err
}

// UpdateEventType stores the result of change, which cannot rename the type. With upsert, a missing
// type is created from the zero value.
func (s eventTypes) UpdateEventType(ctx context.Context, a account.ID, name string, upsert bool, change func(*fanout.EventType) error) (t fanout.EventType, created bool, err error) {
	s.typeLock(a).RLock()
	defer s.typeLock(a).RUnlock()
	t, created, err = typesOf(s.store).Update(ctx, a, name, upsert, func(t *fanout.EventType, now time.Time) error {
		createdAt := t.CreatedAt
		if err := checkPathName("name", name); err != nil && createdAt.IsZero() {
			return err
		}
		if err := change(t); err != nil {
			return err
		}
		t.Name, t.CreatedAt, t.UpdatedAt = name, cmp.Or(t.CreatedAt, createdAt, now), now
		return nil
	})
	if errors.Is(err, fanout.ErrLimit) {
		err = fmt.Errorf("%w, with expunge=true, since archived ones count", err)
	}
	return t, created, err
}

// DeleteEventType archives an event type, or with expunge deletes it. Endpoints keep its name.
func (s eventTypes) DeleteEventType(ctx context.Context, a account.ID, name string, expunge bool) error {
	if expunge {
		s.typeLock(a).RLock()
		defer s.typeLock(a).RUnlock()
		return typesOf(s.store).Delete(ctx, a, name)
	}
	_, _, err := s.UpdateEventType(ctx, a, name, false, func(t *fanout.EventType) error {
		t.Archived = true
		return nil
	})
	return err
}
