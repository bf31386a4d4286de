package messages

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// SendTest stores m without deliveries and then resends it, so the endpoint gets one attempt
// whatever its filters. After an error, the message may exist without an attempt.
func (s *Service) SendTest(ctx context.Context, a account.ID, app, endpoint fanout.ID, m *fanout.Message) (created fanout.Message, err error) {
	term, _, err := s.admitTo(a, app, endpoint)
	if err == nil {
		created, _, err = s.create(ctx, term, &draft{account: a, app: app, message: *m, directed: true})
	}
	if err != nil {
		s.opts.Intake.CountOverload(err)
		return created, err
	}
	return created, s.Resend(ctx, a, app, created.ID, endpoint)
}
