package terminal

import (
	"context"
	"errors"
	"io"
	"syscall"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// A failed write to the output changes the exit status, unless storage has failed.
func TestOutputVerdict(t *testing.T) {
	refused := exit.With(exit.Refused, errors.New("400 no"))
	f := func(name string, lost bool, err error, want int) {
		t.Helper()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		o := &Output{w: io.Discard, stop: stop}
		if lost {
			r, w := io.Pipe()
			r.CloseWithError(syscall.ENOSPC)
			o.w = w
		}
		io.WriteString(o, "x")
		if got := exit.StatusOf(o.Result(err)); got != want || (ctx.Err() != nil) != lost {
			t.Errorf("%s: status %d, want %d; ended %v", name, got, want, ctx.Err())
		}
	}
	f("done", false, nil, exit.OK)
	f("refused", false, refused, exit.Refused)
	f("done, and lost", true, nil, exit.Failed)
	f("refused, and lost", true, refused, exit.Failed)
	f("the storage failed, and lost", true, exit.With(exit.StorageFailed, nil), exit.StorageFailed)
}
