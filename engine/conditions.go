package engine

import "github.com/harepost/harepost/internal/condition"

func init() {
	condition.BoardOf = func(e any) *condition.Board { return e.(*Engine).conditions }
}

// newBoard returns the list of conditions, with the reporters of the engine's services.
func (e *Engine) newBoard() *condition.Board {
	b := condition.NewBoard(condition.Options{
		Now: e.core.Now, Term: e.core.Term, Logger: e.core.Logger,
		AccountName: func(a uint64) string {
			found, _ := e.state().Directory().Account(AccountID(a))
			return found.Name
		},
	})
	// The node.

	// Destinations, queues and schedules.

	// Endpoints and orders.

	// Background work.
	b.Register("background tasks", condition.Node, e.run.Report)

	return b
}
