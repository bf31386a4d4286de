package messages

import (
	"context"
	"errors"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/state"
)

// Receive is Create for a request that an inbox has accepted. m must have that request.
//
// Its EventID, if any, is the provider's key. A message with that key within fanout.DuplicateWindow makes
// it a duplicate, and id is then that message's. The key is stored in the message's own command.
func (s *Service) Receive(ctx context.Context, a account.ID, app fanout.ID, m *fanout.Message) (id fanout.ID, isDuplicate bool, err error) {
	defer func() { s.opts.Intake.CountOverload(err) }()
	id, isDuplicate, err = s.receive(ctx, a, app, m)
	if err != nil && m.EventID != "" { // a refusal at a limit would count the stored message as lost
		if first, found, _ := s.findReceived(eventKey{a, app, m.EventID}); found && !errors.Is(err, fanout.ErrNotFound) {
			return first.ID, true, nil
		}
	}
	return id, isDuplicate, err
}

func (s *Service) receive(ctx context.Context, a account.ID, app fanout.ID, m *fanout.Message) (id fanout.ID, isDuplicate bool, err error) {
	defer s.core.BeginWrite().Done()
	term, err := s.admit(a)
	if err != nil {
		return id, false, err
	}
	view, err := s.catalog.ViewByID(a, app)
	if err != nil {
		return id, false, err
	}
	d := draft{account: a, app: app, message: *m, types: view.Types, moved: checkMoved(&view.App)}
	created, isDuplicate, err := s.create(ctx, term, d.choose(&view.Endpoints, s.core))
	return created.ID, isDuplicate, err
}

// findReceived returns the message that a request with a key repeats. Only its id is set, since
// retention may have dropped the rest.
func (s *Service) findReceived(key eventKey) (m fanout.Message, found bool, err error) {
	err = s.core.Read(func(st *state.State) error {
		since, until := s.core.Clock.Span(fanout.DuplicateWindow)
		id, err := st.History().EventIDBetween(key.account, key.app, key.eventID, since, until)
		if found = !id.IsZero(); found {
			m.ID = fanout.IDOf(id)
		}
		return err
	})
	return m, found, err
}
