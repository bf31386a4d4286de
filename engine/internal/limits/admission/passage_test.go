package admission

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/randtest"
)

// A slowLog commits one unit at a time, in the order of arrival.
type slowLog struct {
	gate     *Gate
	unitTime time.Duration

	mu        sync.Mutex
	busyUntil time.Time
}

func newSlowLog(sendsAtOnce int, unitTime time.Duration) *slowLog {
	l := &slowLog{gate: new(Gate), unitTime: unitTime}
	l.gate.init(sendsAtOnce)
	return l
}

func (l *slowLog) commit(units int) {
	l.mu.Lock()
	if l.busyUntil.Before(time.Now()) {
		l.busyUntil = time.Now()
	}
	l.busyUntil = l.busyUntil.Add(time.Duration(units) * l.unitTime)
	left := time.Until(l.busyUntil)
	l.mu.Unlock()
	time.Sleep(left)
}

// batch commits full parts, and returns how long it has waited to begin, and how long it then took.
func (l *slowLog) batch(a account.ID, parts int) (waited, took time.Duration, err error) {
	arrived := time.Now()
	p, err := l.gate.EnterBatch(context.Background(), a, 512*parts, 0)
	waited = time.Since(arrived)
	if err != nil {
		return waited, 0, err
	}
	defer p.Leave()
	for range parts {
		p.AdmitPart(context.Background(), MaxPartUnits)
		l.commit(MaxPartUnits)
	}
	return waited, time.Since(p.began), nil
}

// send commits one send, and returns how long it has waited at the gate.
func (l *slowLog) send(a account.ID) (time.Duration, error) {
	arrived := time.Now()
	p, err := l.gate.Enter(context.Background(), a, 1)
	waited := time.Since(arrived)
	if err == nil {
		l.commit(1)
		l.gate.Leave(p)
	}
	return waited, err
}

// The log takes 25,000 sends a second.
const usualUnitTime = unitSends * time.Second / 25_000

func TestBurstOfBatchesWaitsAndDelaysNoSingleSendForLong(t *testing.T) {
	for _, burst := range []struct{ batches, parts int }{{160, 1}, {80, 2}, {10, 20}} {
		synctest.Test(t, func(t *testing.T) {
			l := newSlowLog(256, usualUnitTime)
			var all sync.WaitGroup
			for range burst.batches {
				all.Go(func() {
					if waited, _, err := l.batch(1, burst.parts); err != nil {
						t.Errorf("%+v: a batch was refused after %s: %v", burst, waited, err)
					}
				})
			}
			for range 30 {
				time.Sleep(100 * time.Millisecond)
				for a, longest := range map[account.ID]time.Duration{1: gateWait / 4, 2: 0} {
					all.Go(func() {
						if waited, err := l.send(a); err != nil || waited > longest {
							t.Errorf("%+v: a send of account %d has waited %s: %v", burst, a, waited, err)
						}
					})
				}
			}
			all.Wait()
		})
	}
}

func TestBegunBatchesGoBeforeNewOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLog(256, usualUnitTime)
		const parts = 4
		var all sync.WaitGroup
		for range 50 {
			all.Go(func() {
				if _, took, err := l.batch(1, parts); err != nil || took > parts*256*usualUnitTime {
					t.Errorf("a batch took %s, which is more than beside a full gate: %v", took, err)
				}
			})
		}
		all.Wait()
	})
}

func TestBatchIsNotStarvedBySingleSends(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLog(256, 50*time.Microsecond)
		var all sync.WaitGroup
		end := time.Now().Add(200 * time.Millisecond)
		for range 500 {
			all.Go(func() {
				for time.Now().Before(end) {
					_, _ = l.send(1)
				}
			})
		}
		synctest.Wait()
		if waited, took, err := l.batch(1, 2); err != nil || waited+took > 100*time.Millisecond {
			t.Errorf("a batch has waited %s, and took %s: %v", waited, took, err)
		}
		all.Wait()
	})
}

func TestThrottleRefusesNewBatchesAndDelaysBegunOnesBriefly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSlowLog(256, 0)
		g := l.gate
		begun, err := g.EnterBatch(t.Context(), 1, 10_000, 0)
		must.NoError(t, err)
		g.throttle.inMemory = func(account.ID) int { return 2 }
		g.throttle.limit.Store(1)
		g.pauseAbove(1)
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				if waited, _, err := l.batch(1, 1); !errors.Is(err, core.ErrOverloaded) || waited != batchWait {
					t.Errorf("a new batch after %s: %v", waited, err)
				}
			})
		}
		synctest.Wait()
		must.Equal(t, "the batches that wait", g.Queued(), 3)
		for range 20 {
			begun.AdmitPart(t.Context(), MaxPartUnits)
		}
		must.Equal(t, "the time of the batch that has begun", time.Since(begun.began), passageWait)
		begun.Leave()
		all.Wait()
		checkGate(t, g)
	})
}

// The queue is so short that it displaces parts too.
func TestPassagesConserveUnitsUnderRandomLoad(t *testing.T) {
	seed := randtest.Seed(t)
	synctest.Test(t, func(t *testing.T) {
		random := rand.New(rand.NewPCG(seed, 0))
		l := newSlowLog(128, usualUnitTime)
		g := l.gate
		g.maxWaiting = 4
		g.throttle.inMemory = func(a account.ID) int { return int(a) }
		var all sync.WaitGroup
		for range 3000 {
			a, parts := account.ID(1+random.IntN(8)), 1+random.IntN(6)
			switch random.IntN(8) {
			case 0, 1:
				all.Go(func() {
					if waited, took, _ := l.batch(a, parts); waited > batchWait || took > 4*passageWait {
						t.Errorf("a batch has waited %s, and took %s", waited, took)
					}
				})
			case 2:
				limit := random.IntN(2) * random.IntN(8)
				g.throttle.limit.Store(int64(limit))
				g.pauseAbove(limit)
			case 3:
				g.Tidy()
			default:
				all.Go(func() { _, _ = l.send(a) })
			}
			time.Sleep(time.Duration(random.IntN(20)) * time.Millisecond)
			synctest.Wait()
			checkGate(t, g)
		}
		all.Wait()
		g.Tidy()
		g.Tidy()
		if len(g.shares) > 0 || g.free != g.units+g.reserve || g.Queued() > 0 {
			t.Errorf("an empty gate has %d shares, %d free units and %d that wait", len(g.shares), g.free, g.Queued())
		}
	})
}
