package runner

import (
	"context"
	"errors"
	"fmt"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

// maxNamedErrors is how many accounts' errors EachAccount returns. It only counts the others.
const maxNamedErrors = 3

// EachAccount calls fn for each account. It continues after an error, and returns the errors at the
// end, with their accounts. It stops early if ctx, the term or the engine ends. The caller need not
// be a task.
func EachAccount(ctx context.Context, accounts []account.ID, fn func(account.ID) error) error {
	var errs []error
	failed := 0
	for _, a := range accounts {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := fn(a); isInterruption(err) {
			return err
		} else if err != nil {
			failed++
			if failed <= maxNamedErrors {
				errs = append(errs, fmt.Errorf("%s: %w", a, err))
			}
		}
		Advanced(ctx)
	}
	if failed > maxNamedErrors {
		errs = append(errs, fmt.Errorf("%d accounts have errors in all", failed))
	}
	return errors.Join(errs...)
}

// isInterruption reports whether err means that the term or the engine has ended. The outcome of a
// command is unknown only then.
func isInterruption(err error) bool {
	return errors.Is(err, core.ErrNotLeader) || errors.Is(err, core.ErrUnknown) || errors.Is(err, core.ErrClosed)
}
