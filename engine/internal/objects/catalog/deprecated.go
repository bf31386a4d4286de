package catalog

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// UpdateHealth stores the values that change gives to FailingSince and Disabled.
//
// Deprecated: the engine maintains these fields.
func (s *Service) UpdateHealth(ctx context.Context, a account.ID, app, id fanout.ID, change func(*fanout.Endpoint)) (fanout.Endpoint, error) {
	return UpdateHealth(ctx, s, a, app, id, func(ep *fanout.Endpoint) [][]byte { change(ep); return nil })
}
