package native

import (
	"errors"
	"strings"
	"testing"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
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
		err := (&Handlers{Env: &web.Env{}}).batchUnavailable([]engine.SendResult{{Err: engine.ErrOverloaded}, {Err: other}})
		if (err != nil) != want {
			t.Errorf("batch with results ErrOverloaded and %v: got %v", other, err)
		}
	}
}

func TestRefusedBatchItemDescribesOnlyItself(t *testing.T) {
	t.Parallel()
	for _, err := range []error{
		engine.ErrOverloaded, engine.ErrStorageFull, engine.ErrTooLarge, engine.ErrClosed, engine.ErrNotLeader, engine.ErrUnknown, web.ErrUncertain,
	} {
		want := "this send was not accepted"
		if err == engine.ErrUnknown {
			want = "this send may have been accepted"
		}
		text := string((&Handlers{Env: &web.Env{}}).appendBatchResult(nil, &web.Call{}, &batchItem{}, &engine.SendResult{Err: err}))
		if !strings.Contains(text, want) || strings.Contains(text, "nothing") {
			t.Errorf("%v: %s, want %q", err, text, want)
		}
	}
}
