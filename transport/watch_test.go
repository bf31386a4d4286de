package transport

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWatchSharesChecksAndRemembersAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var checks atomic.Int64
		var result atomic.Pointer[fault]
		w := newWatch(func(context.Context) *fault { checks.Add(1); return result.Load() })
		defer w.close()
		var callers sync.WaitGroup
		for range 1000 {
			time.Sleep(time.Millisecond)
			callers.Go(func() {
				if f := w.outageSince(time.Now()); f != nil {
					t.Error(f)
				}
			})
		}
		callers.Wait()
		time.Sleep(time.Minute)
		if n := checks.Swap(0); n > int64(time.Second/checkSpacing)+1 {
			t.Errorf("the failures of one second caused %d checks", n)
		}

		// A check that passed just before the failure proves nothing.
		w.outageSince(time.Now())
		result.Store(faultResolver)
		if f := w.outageSince(time.Now()); f != faultResolver {
			t.Fatalf("got %v", f)
		}
		during := time.Now()
		if f := w.outageSince(during); f != faultResolver || time.Since(during) != 0 {
			t.Errorf("during a known outage: %v after %v", f, time.Since(during))
		}

		result.Store(nil)
		time.Sleep(recheckPause + time.Millisecond)
		if w.down.Load() != nil || w.outageSince(during) != faultResolver || w.outageSince(time.Now()) != nil {
			t.Error("after the outage, only attempts that began during it should be excused")
		}
	})
}

func TestWatchCloseReleasesCallers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWatch(func(ctx context.Context) *fault { <-ctx.Done(); return faultResolver })
		var callers sync.WaitGroup
		for range 2 { // the second waits for the next check
			callers.Go(func() {
				if f := w.outageSince(time.Now()); f != nil {
					t.Error(f)
				}
			})
			synctest.Wait()
		}
		w.close()
		callers.Wait()
	})
}
