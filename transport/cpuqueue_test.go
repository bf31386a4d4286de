package transport

import (
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// startSteps queues a step of a millisecond for each tenant, in order. The function that it
// returns waits for them, and returns the tenants in the order in which their steps began.
func startSteps(q *cpuQueue, tenants ...tenant) func() []tenant {
	var steps sync.WaitGroup
	var mu sync.Mutex
	var order []tenant
	for _, t := range tenants {
		steps.Go(func() {
			u := q.user(t)
			if _, ok := u.begin(); ok {
				mu.Lock()
				order = append(order, t)
				mu.Unlock()
				time.Sleep(time.Millisecond)
				u.end()
			}
		})
		synctest.Wait()
	}
	return func() []tenant { steps.Wait(); return order }
}

func wantIdle(t *testing.T, q *cpuQueue) {
	t.Helper()
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.holders) != 0 || q.waiting != 0 || len(q.tenants) != 0 || len(q.turns) != 0 {
		t.Errorf("%d places held, %d steps waiting, %d tenants, %d turns", len(q.holders), q.waiting, len(q.tenants), len(q.turns))
	}
}

func TestCPUQueueLeavesProcessorsToOtherWork(t *testing.T) {
	for processors, want := range map[int]time.Duration{
		1: 12*time.Millisecond + 11*stepPause, 2: 6*time.Millisecond + 5*stepPause, 4: 4 * time.Millisecond, 8: 2 * time.Millisecond,
	} {
		synctest.Test(t, func(t *testing.T) {
			q, began := newCPUQueue(processors), time.Now()
			startSteps(q, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12)()
			if took := time.Since(began); took != want {
				t.Errorf("12 steps on %d processors took %v, want %v", processors, took, want)
			}
			wantIdle(t, q)
		})
	}
}

func TestCPUQueueServesTenantsInTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		got := startSteps(newCPUQueue(1), 1, 1, 1, 1, 2, 2, 3)()
		if want := []tenant{1, 2, 3, 1, 2, 1, 1}; !slices.Equal(got, want) {
			t.Errorf("order %v, want %v", got, want)
		}
	})
}

// One customer's receivers do not block the handshakes of other customers.
func TestCPUQueueLongStepDelaysOnlyItsTenant(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newCPUQueue(1)
		long := q.user(1)
		long.begin()
		own := startSteps(q, 1)
		other := q.user(2)
		if waited, ok := other.begin(); !ok || waited != placeLease+stepPause {
			t.Errorf("another tenant waited %v, want %v", waited, placeLease+stepPause)
		}
		other.end()
		if len(own()) != 0 {
			t.Error("the tenant began a step beside its long one, instead of giving up")
		}
		long.end()
		wantIdle(t, q)
	})
}

func TestCPUQueueIsCrowdedForTenantsThatHaveTheirShare(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newCPUQueue(1)
		defer startSteps(q, 1, 1, 1, 1, 1, 1, 1, 1, 2)()
		if q.crowded(1, 9) || !q.crowded(1, 8) || q.crowded(2, 8) || q.crowded(3, 8) {
			t.Error("only tenant 1 should be refused, and only at the limit")
		}
		defer startSteps(q, 3, 4, 5, 6, 7, 8)()
		if !q.crowded(9, 8) {
			t.Error("new tenants are admitted without a bound")
		}
	})
}
