package messages

import (
	"cmp"
	"context"
	"fmt"

	"github.com/harepost/harepost/engine/fanout"
)

// checkMoved returns fanout.ErrMoved if an application has moved to another server.
func checkMoved(app *fanout.App) error {
	if app.MovedTo == "" {
		return nil
	}
	return fmt.Errorf("%w: send the messages of %s to %s", fanout.ErrMoved, cmp.Or(app.UID, fanout.AppPrefix.Format(app.ID)), app.MovedTo)
}

// AwaitCreations returns when the messages that are being created are durable or refused. Once
// App.MovedTo is stored and this has returned, the application gets no further message.
func (s *Service) AwaitCreations(ctx context.Context) error { return s.core.AwaitWrites(ctx) }
