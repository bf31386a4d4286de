package groupcommit

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

const (
	maxBytes = 10
	maxDelay = 5 * time.Millisecond
)

// A fixture is a queue on a fake clock. The test is its consumer and holds the mutex.
type fixture struct {
	Queue[string]
	t  *testing.T
	mu sync.Mutex
}

func withQueue(t *testing.T, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		q := &fixture{t: t}
		q.Init(&q.mu, maxBytes, maxDelay)
		defer q.Stop()
		q.mu.Lock()
		defer q.mu.Unlock()
		test(t, q)
	})
}

// after runs a producer after a delay, with the mutex held.
func (q *fixture) after(d time.Duration, produce func()) {
	time.AfterFunc(d, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		produce()
	})
}

// expect takes the next group, and checks its items and how long it took to become ready.
func (q *fixture) expect(wait time.Duration, want ...string) {
	q.t.Helper()
	began := time.Now()
	for !q.Ready() {
		q.WaitForWork()
	}
	if got := q.TakeAll(nil); !slices.Equal(got, want) || time.Since(began) != wait {
		q.t.Errorf("got %v after %s, want %v after %s", got, time.Since(began), want, wait)
	}
}

func TestDeferredItemSharesCommitWithUrgentItem(t *testing.T) {
	withQueue(t, func(_ *testing.T, q *fixture) {
		q.PushDeferred("a", 1)
		q.after(time.Millisecond, func() { q.Push("b", 1) })
		q.expect(time.Millisecond, "a", "b")
		q.PushDeferred("c", 1)
		q.expect(maxDelay, "c")
	})
}

func TestDelayCountsFromFirstDeferredItem(t *testing.T) {
	withQueue(t, func(_ *testing.T, q *fixture) {
		for range 2 {
			q.PushDeferred("a", 1)
			q.after(time.Millisecond, func() { q.PushDeferred("b", 1) })
			q.expect(maxDelay, "a", "b")
		}
	})
}

func TestRemoveLeavesRemainingItemsReady(t *testing.T) {
	withQueue(t, func(t *testing.T, q *fixture) {
		q.Push("a", 1)
		q.PushDeferred("b", 1)
		q.Remove(1)
		if !q.Ready() || !slices.Equal(q.Items(), []string{"b"}) {
			t.Errorf("ready %t, items %v", q.Ready(), q.Items())
		}
		q.Remove(1)
		q.PushDeferred("c", 1)
		q.expect(maxDelay, "c")
	})
}

func TestBlockedProducerExpeditesItemsAndResumesOnRelease(t *testing.T) {
	withQueue(t, func(t *testing.T, q *fixture) {
		q.PushDeferred("a", maxBytes-1)
		q.after(0, func() {
			q.WaitForSpace()
			q.Push("c", 2)
		})
		q.expect(0, "a")
		if q.Blocked() != 1 || !q.Fits(1) || q.Fits(2) {
			t.Errorf("before Release: %d blocked, %d bytes", q.Blocked(), q.Bytes())
		}
		q.PushDeferred("b", 1)
		q.expect(0, "b")
		q.Release(maxBytes)
		q.expect(0, "c")
		if q.Blocked() != 0 || q.Bytes() != 2 {
			t.Errorf("after Release: %d blocked, %d bytes", q.Blocked(), q.Bytes())
		}
	})
}

// A missed wake-up deadlocks the bubble, which fails the test.
func TestWakeAllWakesConsumerAndProducers(t *testing.T) {
	withQueue(t, func(_ *testing.T, q *fixture) {
		q.after(0, q.WaitForSpace)
		q.after(0, q.WaitForSpace)
		q.after(time.Second, q.WakeAll)
		q.WaitForWork()
	})
}

func TestTimerWakesIdleConsumer(t *testing.T) {
	withQueue(t, func(t *testing.T, q *fixture) {
		q.StartTimer()
		q.WaitForWork()
		if !q.Expired() || q.Ready() {
			t.Errorf("expired %t, ready %t", q.Expired(), q.Ready())
		}
		q.ClearExpired()
		q.PushDeferred("a", 1)
		q.expect(maxDelay, "a")
	})
}
