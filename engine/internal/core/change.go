package core

import (
	"context"

	"github.com/harepost/harepost/engine/audit"
)

// A Trail is the audit trail.
type Trail interface {
	// Attach returns a command that has the effect of cmd, and stores e. It never fails, and must not
	// be called inside a read. The caller must pass the command's result to finish.
	Attach(ctx context.Context, cmd []byte, e *audit.Entry) (_ []byte, finish func(Result))
}

// A Change is a command with its entry in the audit trail.
type Change struct {
	Cmd   []byte
	Entry *audit.Entry // nil: none
}

// ProposeChange is Propose for a command with an entry, whose actor is in ctx.
func (c *Core) ProposeChange(ctx context.Context, term uint64, cmd []byte, e *audit.Entry) error {
	return c.SubmitChanges(ctx, term, []Change{{cmd, e}}).Err
}

// SubmitChanges appends all changes or none, and returns the result of the last. Only one of them
// may belong to an application.
func (c *Core) SubmitChanges(ctx context.Context, term uint64, changes []Change) (last Result) {
	batch, finish := make([]Command, len(changes)), make([]func(Result), len(changes))
	for i, change := range changes {
		batch[i].Data = change.Cmd
		if change.Entry != nil && c.Trail != nil {
			batch[i].Data, finish[i] = c.Trail.Attach(ctx, change.Cmd, change.Entry)
		}
	}
	c.SubmitAll(ctx, term, batch, func(i int, r Result) bool {
		last = r
		if finish[i] != nil {
			finish[i](r)
		}
		return true
	})
	return last
}
