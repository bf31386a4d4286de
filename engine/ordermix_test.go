package engine

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/test/randtest"
)

// orderMix sends ordered deliveries with random flows, limits, delays and pauses.
type orderMix struct {
	*orderLedger
	targets []Target
	keys    []string // flow keys, with "" for the target's own lane
}

// mixed returns a send with a random flow, and sometimes with limits or a delay.
func (m *orderMix) mixed(key string, n int, rng *rand.Rand) *Send {
	s := orderedSend(m.targets[rng.IntN(len(m.targets))], key, n)
	if s.Flow.Key = m.keys[rng.IntN(len(m.keys))]; s.Flow.Key != "" && rng.IntN(4) == 0 {
		s.Flow.Rate, s.Flow.Parallelism = float64(200+rng.IntN(1000)), 1+rng.IntN(4)
	}
	if rng.IntN(4) == 0 {
		s.NotBefore = time.Now().Add(time.Duration(rng.IntN(60)) * time.Millisecond)
	}
	return s
}

// run sends, pauses and resumes until enough returns true.
func (m *orderMix) run(t *testing.T, e *Engine, a AccountID, rng *rand.Rand, enough func(acked int64) bool) (wait func()) {
	var acked atomic.Int64
	var all sync.WaitGroup
	progress := make(chan struct{}, 1) // signaled after each send, and closed after the last
	for k := range 6 {
		own := rand.New(rand.NewPCG(rng.Uint64(), 1))
		all.Go(func() {
			key := fmt.Sprint("key-", k)
			for {
				n := m.next(key)
				r, err := e.Send(context.Background(), a, m.mixed(key, n, own))
				if err != nil {
					return
				}
				m.ack(key, n, r.ID)
				select {
				case progress <- struct{}{}:
				default:
				}
				if acked.Add(1); enough(acked.Load()) {
					return
				}
			}
		})
	}
	own := rand.New(rand.NewPCG(rng.Uint64(), 2))
	var pausing sync.WaitGroup
	pausing.Go(func() {
		for i := 0; ; i++ {
			paused := i%2 == 0
			if err := m.pause(e, a, own.IntN(len(m.keys)+len(m.targets)), paused); err != nil {
				return
			}
			for range own.IntN(3) {
				if _, sending := <-progress; !sending {
					return
				}
			}
		}
	})
	return func() { all.Wait(); close(progress); pausing.Wait() }
}

// pause pauses or resumes the lane of a flow or a target.
func (m *orderMix) pause(e *Engine, a AccountID, i int, paused bool) error {
	ref := DestinationRef{FlowKey: m.keys[i%len(m.keys)]}
	if ref.FlowKey == "" {
		ref = refTo(m.targets[i%len(m.targets)])
	}
	_, err := e.Destinations().Change(context.Background(), a, ref, DestinationChange{Paused: &paused})
	return err
}

// Ordering is preserved despite flow limits, delays, pauses, open breakers, power cuts and
// restarts.
func TestHeldFlowsKeepOrderOverPowerCuts(t *testing.T) {
	t.Parallel()
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 11))
	l := newOrderLedger()
	var failing atomic.Int32 // how many attempts in ten fail
	faults := randtest.Shared(seed)
	flaky := l.respond(func() bool { return faults.Int32N(10) >= failing.Load() })
	m := &orderMix{l, []Target{receiver(t, flaky), receiver(t, flaky)}, []string{"", "x", "y", ""}}
	o := testOptions(t, nil)
	o.Failed = nil // failures after the power cut do not matter
	o.BreakerFailures = 3
	fs := vfs.NewCrashableMem()
	var a AccountID
	for cut := range randtest.Runs(t, 10) {
		o.FS = fs
		failing.Store(10 * rng.Int32N(2)) // breakers open, or do not
		e, err := Open("data", o)
		if err != nil {
			t.Fatalf("start after cut %d: %v", cut, err)
		}
		if cut == 0 {
			a = newAccount(t, e)
		}
		l.freeze(false)
		limit, reached := 10+rng.Int64N(150), make(chan struct{})
		var once sync.Once
		wait := m.run(t, e, a, rng, func(n int64) bool {
			if n >= limit {
				once.Do(func() { close(reached) })
			}
			return n >= limit+20
		})
		<-reached
		acked := l.freeze(true)
		fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		wait()
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		l.acked = acked
	}
	l.freeze(false)
	failing.Store(0)
	// The cuts need real time, in which retries become due while senders are busy.
	simulate(t, func(t *testing.T) {
		last := testOptions(t, fs)
		last.BreakerFailures = o.BreakerFailures
		e := openEngine(t, last)
		for i := range len(m.keys) * len(m.targets) {
			if err := m.pause(e, a, i, false); err != nil {
				t.Fatal(err)
			}
		}
		l.check(t, e, a)
	})
}
