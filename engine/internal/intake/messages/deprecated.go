package messages

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

// Recover starts a task that resends the messages that failed at an endpoint between since and until.
//
// Deprecated: use Engine.Tasks.
func (s *Service) Recover(ctx context.Context, a account.ID, app, endpoint fanout.ID, since, until time.Time) (task fanout.ID, err error) {
	j, err := s.opts.StartTask(ctx, a, fanout.Selection{Kind: fanout.Failed, App: app, Endpoint: endpoint, Since: since, Until: until})
	if err != nil {
		return task, err
	}
	return fanout.TaskID(j.CreatedAt, uint64(j.ID)), nil
}
