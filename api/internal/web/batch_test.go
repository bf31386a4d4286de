package web

import (
	"errors"
	"testing"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

func TestBatchIsUnavailableOnlyIfNothingWasAccepted(t *testing.T) {
	t.Parallel()
	for other, want := range map[error]bool{
		engine.ErrOverloaded:               true,
		engine.ErrClosed:                   true,
		problem.Refused("target", "wrong"): true,
		nil:                                false,
		errors.New("internal"):             false,
		errors.Join(engine.ErrUnknown, engine.ErrClosed): false,
	} {
		err := (&Call{Env: &Env{}}).batchUnavailable([]*error{new(engine.ErrOverloaded), &other})
		if (err != nil) != want {
			t.Errorf("batch with results ErrOverloaded and %v: got %v", other, err)
		}
	}
}
