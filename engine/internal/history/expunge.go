package history

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/protocol"
	"github.com/harepost/harepost/engine/state"
)

// ExpungePayload erases a message's payload and responses, and cancels its pending deliveries.
func (s *Service) ExpungePayload(ctx context.Context, a account.ID, app, message fanout.ID) error {
	return s.expunge(ctx, a, app, func(r *request) (command.Expunge, error) {
		m, err := r.message(message)
		return command.Expunge{Message: m.ID}, err
	})
}

// ExpungeResponse erases an attempt's response, also from the delivery that made the attempt.
func (s *Service) ExpungeResponse(ctx context.Context, a account.ID, app, message, attempt fanout.ID) error {
	return s.expunge(ctx, a, app, func(r *request) (c command.Expunge, err error) {
		c.Message, _ = message.Short()
		c.Attempt, _ = attempt.Short()
		_, err = r.attempt(message, attempt)
		return c, err
	})
}

// expunge completes and commits the command that find returns.
func (s *Service) expunge(ctx context.Context, a account.ID, app fanout.ID, find func(*request) (command.Expunge, error)) error {
	term := s.core.Term()
	c, err := read(s, a, app, fanout.Filter{}, Cursor{}, find)
	if err != nil {
		return err
	}
	if err := s.core.RequireProtocol(protocol.Records, "expunging"); err != nil {
		return err
	}
	c.Account, c.At = a, s.core.Timestamp().UnixMilli()
	if err := s.core.Read(func(st *state.State) error { return st.ProbeExpunge(&c) }); err != nil {
		return err
	}
	return s.core.Propose(ctx, term, command.AppendExpunge(nil, &c))
}
