package native

import (
	"strings"
	"testing"

	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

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
