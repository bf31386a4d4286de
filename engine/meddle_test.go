package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/randtest"
)

// meddler performs random operations on an account's deliveries.
type meddler struct {
	engine  *Engine
	account AccountID
	rng     *rand.Rand
	mix     *orderMix
	ids     []DeliveryID
}

func (m *meddler) step(ctx context.Context) error {
	e, a, rng := m.engine, m.account, m.rng
	var id DeliveryID
	if len(m.ids) > 0 {
		id = m.ids[len(m.ids)-1-rng.IntN(min(len(m.ids), 60))]
	}
	var err error
	switch p := rng.IntN(100); {
	case p < 60 || len(m.ids) == 0:
		s := m.mix.mixed(fmt.Sprint("key-", rng.IntN(4)), len(m.ids), rng)
		s.Policy.MaxAttempts, s.SkipFailed = 1+rng.IntN(3), rng.IntN(2) == 0
		if rng.IntN(3) == 0 {
			s.OrderingKey = ""
		}
		var r Receipt
		if r, err = e.Send(ctx, a, s); err == nil {
			m.ids = append(m.ids, r.ID)
		}
	case p < 68:
		c := Change{Replay: rng.IntN(2) == 0, NextAttemptAt: e.Now().Add(time.Duration(rng.IntN(40)-10) * time.Millisecond)}
		if rng.IntN(2) == 0 {
			c.Target = m.mix.targets[rng.IntN(len(m.mix.targets))]
		}
		if _, err = e.Jobs().Change(ctx, a, id, &c); isRefusedChange(err) {
			return nil
		}
	case p < 76:
		_, err = e.Cancel(ctx, a, id)
	case p < 88:
		_, err = e.Replay(ctx, a, id)
	case p < 92:
		kind := []JobKind{JobReplay, JobCancel, JobPurge}[rng.IntN(3)]
		_, err = e.Jobs().Start(ctx, a, kind, Filter{OrderingKey: fmt.Sprint("key-", rng.IntN(4))}, 0)
	default:
		err = m.mix.pause(e, a, rng.IntN(20), rng.IntN(2) == 0)
	}
	for _, allowed := range []error{ErrNotFound, ErrPending, ErrFinished, ErrTooMany, ErrPayloadGone} {
		if errors.Is(err, allowed) {
			return nil
		}
	}
	return err
}

// Under random operations and power cuts, the state stays consistent and every delivery finishes.
func TestAllDeliveriesFinishDespitePowerCuts(t *testing.T) {
	t.Parallel()
	seed := randtest.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 12))
	ctx := context.Background()
	faults := randtest.Shared(seed)
	flaky := func(w http.ResponseWriter, _ *http.Request) {
		if n := faults.IntN(10); n < 3 {
			w.WriteHeader([]int{500, 404, 500}[n])
		}
	}
	mix := &orderMix{newOrderLedger(), []Target{receiver(t, flaky), receiver(t, flaky)}, []string{"", "x", "y", ""}}
	fs := vfs.NewCrashableMem()
	var a AccountID
	meddle := func(t *testing.T) *Engine {
		o := testOptions(t, fs)
		o.State.InMemoryDeliveries = 20 // pages are read
		e, err := Open("data", o)
		if err != nil {
			t.Fatal(err)
		}
		if a == 0 {
			a = newAccount(t, e)
		}
		var all sync.WaitGroup
		for range 4 {
			m := &meddler{engine: e, account: a, rng: rand.New(rand.NewPCG(rng.Uint64(), 1)), mix: mix}
			all.Go(func() {
				for range 150 {
					if err := m.step(ctx); err != nil {
						t.Errorf("step: %v", err)
						return
					}
				}
			})
		}
		all.Wait()
		return e
	}
	// The cuts need real time, in which retries become due while senders are busy.
	for range randtest.Runs(t, 6) {
		e := meddle(t)
		fs = fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		verifyCut(t, fs)
		closeEngine(t, e)
	}
	simulate(t, func(t *testing.T) {
		m := &meddler{engine: meddle(t), account: a, mix: mix}
		defer closeEngine(t, m.engine)
		began := time.Now()
		m.settle(t)
		t.Logf("all deliveries finished after %s of simulated time", time.Since(began))
	})
}

// verifyCut checks the consistency of the state left by a power cut.
func verifyCut(t *testing.T, fs vfs.FS) {
	t.Helper()
	s, err := state.Open("data/state", state.Options{FS: fs, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	if r, err := s.Verify(); err != nil || len(r.Findings) > 0 {
		t.Errorf("verify: %v, %v", r.Findings, err)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
}

// settle resumes all lanes and waits until no delivery is pending.
func (m *meddler) settle(t *testing.T) {
	t.Helper()
	e, ctx := m.engine, context.Background()
	for i := range 4 * 2 {
		if err := m.mix.pause(e, m.account, i, false); err != nil {
			t.Fatal(err)
		}
	}
	// A dead letter may block an ordering key until it is purged. Failures can slow a destination
	// down for longer than patience, so the caller simulates the time.
	poll(t, "nothing pending", 20*time.Millisecond, time.Hour, func() bool {
		if _, err := e.Jobs().Start(ctx, m.account, JobPurge, Filter{}, 0); err != nil && !errors.Is(err, ErrTooMany) {
			t.Fatal(err)
		}
		return e.state().Pending() == 0
	})
	awaitCondition(t, "no job that runs", func() bool { return len(e.state().RunningJobs()) == 0 })
	verifyState(t, e)
	awaitCondition(t, "lanes without pending deliveries", func() bool {
		list, _, err := e.Destinations().List(m.account, DestinationQuery{Limit: 100})
		for _, d := range list {
			if d.Pending != 0 || d.InFlight != 0 {
				return false
			}
		}
		return err == nil
	})
}
