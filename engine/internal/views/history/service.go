package history

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/objects/vault"
	"github.com/harepost/harepost/engine/internal/views/reads"
	"github.com/harepost/harepost/engine/state"
)

// A Service reads and expunges messages and attempts. It is safe for concurrent use.
//
// An unknown message or attempt is fanout.ErrNotFound. The Service does not check that an
// application or endpoint exists: an unknown one has empty lists.
type Service struct {
	core       *core.Core
	vault      *vault.Vault
	waitingFor reads.WaitingFunc
}

// New returns a Service.
func New(c *core.Core, v *vault.Vault, waitingFor reads.WaitingFunc) *Service {
	return &Service{core: c, vault: v, waitingFor: waitingFor}
}

// A Cursor selects a page of messages, attempts or destinations.
type Cursor = fanout.Cursor[fanout.ID]

// Message returns the message with an id or an eventId.
func (s *Service) Message(_ context.Context, a account.ID, app fanout.ID, ref string, withContent bool) (fanout.Message, error) {
	return read(s, a, app, fanout.Filter{WithContent: withContent}, Cursor{}, func(r *request) (fanout.Message, error) {
		m, err := r.resolve(ref)
		if err != nil {
			return fanout.Message{}, err
		}
		return r.openMessage(&m)
	})
}

// Messages returns a page of an application's messages, newest first.
func (s *Service) Messages(_ context.Context, a account.ID, app fanout.ID, f fanout.Filter, c Cursor) (fanout.Page[fanout.Message], error) {
	return readPage(s, a, app, f, c, (*request).openMessage, func(r *request) (fanout.Page[state.StoredMessage], error) {
		return r.stored.Messages(&r.query)
	})
}

// AttemptsOfMessage returns a page of a message's attempts, newest first.
func (s *Service) AttemptsOfMessage(_ context.Context, a account.ID, app, message fanout.ID, f fanout.Filter, c Cursor) (fanout.Page[fanout.Attempt], error) {
	return readPage(s, a, app, f, c, (*request).openAttempt, func(r *request) (page fanout.Page[state.StoredAttempt], err error) {
		m, err := r.message(message)
		if err != nil {
			return page, err
		}
		return r.stored.AttemptsOfMessage(&r.query, &m)
	})
}

// AttemptsOfEndpoint returns a page of an endpoint's attempts, newest first.
func (s *Service) AttemptsOfEndpoint(_ context.Context, a account.ID, app, endpoint fanout.ID, f fanout.Filter, c Cursor) (fanout.Page[fanout.Attempt], error) {
	return readPage(s, a, app, f, c, (*request).openAttempt, func(r *request) (fanout.Page[state.StoredAttempt], error) {
		return r.stored.AttemptsOfEndpoint(&r.query, endpoint)
	})
}

// Attempt returns an attempt with its response.
func (s *Service) Attempt(_ context.Context, a account.ID, app, message, id fanout.ID) (fanout.Attempt, error) {
	return read(s, a, app, fanout.Filter{WithContent: true}, Cursor{}, func(r *request) (fanout.Attempt, error) {
		at, err := r.attempt(message, id)
		if err != nil {
			return fanout.Attempt{}, err
		}
		return r.openAttempt(&at)
	})
}

// MessagesOfEndpoint returns a page of the messages that have a delivery at an endpoint, newest first.
func (s *Service) MessagesOfEndpoint(_ context.Context, a account.ID, app, endpoint fanout.ID, f fanout.Filter, c Cursor) (fanout.Page[fanout.Progress], error) {
	return readPage(s, a, app, f, c, (*request).openProgress, func(r *request) (fanout.Page[state.StoredProgress], error) {
		return r.stored.With(r.state.WaitingAt(a, endpoint)).MessagesOfEndpoint(&r.query, endpoint)
	})
}

// Destinations returns a page of the endpoints at which a message has a delivery, ordered by id.
func (s *Service) Destinations(_ context.Context, a account.ID, app, message fanout.ID, c Cursor) (fanout.Page[fanout.Progress], error) {
	return s.destinations(a, app, message, c, false)
}

// DestinationsAndSkipped is like Destinations, but also lists the endpoints that were skipped.
func (s *Service) DestinationsAndSkipped(_ context.Context, a account.ID, app, message fanout.ID, c Cursor) (fanout.Page[fanout.Progress], error) {
	return s.destinations(a, app, message, c, true)
}

func (s *Service) destinations(a account.ID, app, message fanout.ID, c Cursor, withSkipped bool) (fanout.Page[fanout.Progress], error) {
	return readPage(s, a, app, fanout.Filter{}, c, (*request).openProgress, func(r *request) (page fanout.Page[state.StoredProgress], err error) {
		m, err := r.message(message)
		if err != nil {
			return page, err
		}
		if !withSkipped {
			m.Skipped = nil
		}
		return r.stored.With(r.waitingWith(m.ID)).Destinations(&m, r.query.Cursor)
	})
}

// Stats counts an endpoint's attempts from since to until, both included, and the messages of that
// time that wait there.
func (s *Service) Stats(_ context.Context, a account.ID, app, endpoint fanout.ID, since, until time.Time) (fanout.Stats, error) {
	return read(s, a, app, fanout.Filter{}, Cursor{}, func(r *request) (fanout.Stats, error) {
		return r.stored.With(r.state.WaitingAt(a, endpoint)).Stats(a, app, endpoint, since, until)
	})
}
