package core

import (
	"context"
	"errors"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/harepost/harepost/engine/state"
)

func TestAbortEndsCurrentAndLaterWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var p waiterPool
		const blocked = 20
		results := make(chan error)
		wait := func() { results <- p.wait(context.Background(), p.get(nil)).Err }
		for range blocked {
			go wait()
		}
		synctest.Wait()
		runtime.GC() // only the blocked goroutines refer to the waiters
		cause := errors.New("disk failed")
		p.abort(cause)
		go wait()
		for range blocked + 1 {
			if err := <-results; !errors.Is(err, ErrUnknown) || !errors.Is(err, cause) {
				t.Errorf("got %v, want ErrUnknown with its cause", err)
			}
		}
	})
}

// The applier may still hold the waiter of an interrupted wait.
func TestInterruptedWaiterIsNotReused(t *testing.T) {
	for _, by := range []string{"abort", "cancel"} {
		synctest.Test(t, func(t *testing.T) {
			var p waiterPool
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			w := p.get(new(state.InMemory))
			result := make(chan error)
			go func() { result <- p.wait(ctx, w).Err }()
			synctest.Wait()
			if by == "abort" {
				p.abort(errors.New("disk failed"))
			} else {
				cancel()
			}
			if err := <-result; !errors.Is(err, ErrUnknown) {
				t.Errorf("%s: got %v, want ErrUnknown", by, err)
			}
			if w.inMemory == nil || p.get(nil) == w {
				t.Errorf("%s: the waiter was recycled", by)
			}
			p.abort(errors.New("disk failed"))
			w.Finish(nil) // must not block on abort's unread signal
		})
	}
}

func TestReusedWaiterForgetsItsResult(t *testing.T) {
	var p waiterPool
	for range 20 { // sync.Pool may drop a waiter
		w := p.get(nil)
		w.Applied(&state.Entry{Ignored: true, Effect: &state.Effect{Changed: 3}})
		w.Finish(nil)
		if got := p.wait(t.Context(), w); got != (Result{Ignored: true, Changed: 3}) {
			t.Fatalf("applied command: %+v", got)
		}
		w = p.get(nil)
		w.Finish(ErrNotLeader)
		if got := p.wait(t.Context(), w); got != (Result{Err: ErrNotLeader}) {
			t.Fatalf("refused command: %+v", got)
		}
	}
}

func TestWaiterPoolForgetsAbandonedWaiters(t *testing.T) {
	var p waiterPool
	const rounds, each = 20, 50
	for range rounds {
		for range each {
			p.get(nil)
		}
		runtime.GC()
	}
	if len(p.all) > rounds*each/2 {
		t.Errorf("%d of %d abandoned waiters are still listed", len(p.all), rounds*each)
	}
}
