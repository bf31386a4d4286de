package source

import (
	"context"

	"github.com/harepost/harepost/engine"
)

// accountRef returns the id or name of the source's account. Several accounts may have the name of
// account=, as after a stranger's sign-up. The source then keeps the account that it has worked with.
// Age would not tell: the older account may be the stranger's.
func (s *Source) accountRef() string {
	for _, a := range s.env.Engine.Accounts().Named(s.account) {
		if inlet, err := s.env.Engine.OpenInlet(a.ID, s.name); err == nil && hasWorked(inlet) {
			return a.ID.String()
		}
	}
	return s.account
}

// hasWorked reports whether the inlet's account has a mark or a receipt of the source.
func hasWorked(inlet *engine.Inlet) bool {
	if mark, _ := inlet.Mark(); mark != nil {
		return true
	}
	receipts, _ := inlet.Receipts()
	return len(receipts) > 0
}

// markAccount stores an empty mark, so that hasWorked is also true for a source without requests. A
// failure, as on a full disk, must not stop the session, and the next session tries again.
func markAccount(ctx context.Context, inlet *engine.Inlet) {
	if mark, err := inlet.Mark(); err == nil && mark == nil {
		_ = inlet.SetMark(ctx, []byte("{}"))
	}
}
