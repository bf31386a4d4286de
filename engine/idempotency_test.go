package engine

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/must"
)

// A send is a duplicate for exactly 24 hours, also across a restart. Expired keys are dropped.
func TestIdempotencyWindowEnds(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	var now atomic.Int64
	now.Store(time.Date(2026, 11, 24, 12, 34, 56, 789e6, time.UTC).UnixMilli())
	fs := vfs.NewMem()
	o := testOptions(t, fs)
	o.Now = func() time.Time { return time.UnixMilli(now.Load()) }
	trustSteps(&o)
	const window = 24 * time.Hour // the default
	for _, restart := range []bool{false, true} {
		e, err := Open("data", o)
		if err != nil {
			t.Fatal(err)
		}
		a := newAccount(t, e)
		s := sendTo(target, "x")
		s.IdempotencyKey = "ord_123"
		send := func(what string, duplicate bool) DeliveryID {
			t.Helper()
			r, err := e.Send(context.Background(), a, s)
			if err != nil || r.Duplicate != duplicate {
				t.Errorf("restart %t, %s: %+v, %v", restart, what, r, err)
			}
			return r.ID
		}
		known := func(at time.Time) bool {
			t.Helper()
			found, err := hasEntry(e, a, s, at)
			if err != nil {
				t.Fatal(err)
			}
			return found
		}
		first := send("the first", false)
		await(t, e, a, first)
		began := time.UnixMilli(first.UnixMilli())
		now.Store(began.Add(window - time.Millisecond).UnixMilli())
		if restart {
			closeEngine(t, e)
			if e, err = Open("data", o); err != nil {
				t.Fatal(err)
			}
		}
		if again := send("just inside of 24 hours", true); again != first {
			t.Errorf("restart %t: %s, not %s", restart, again, first)
		}
		e.retention.DropExpired(t.Context(), e.state()) // must keep unexpired keys
		if again := send("just inside of 24 hours, after a retention pass", true); again != first {
			t.Errorf("restart %t: %s, not %s", restart, again, first)
		}
		now.Store(began.Add(window).UnixMilli())
		second := send("after 24 hours", false)
		if second == first {
			t.Errorf("restart %t: a send after 24 hours has the old id", restart)
		}
		if third := send("once more", true); third != second {
			t.Errorf("restart %t: %s, not %s", restart, third, second)
		}
		if !known(began) {
			t.Errorf("restart %t: the first key is gone already", restart)
		}
		now.Store(began.Add(window + 8*time.Hour).UnixMilli())
		e.retention.DropExpired(t.Context(), e.state())
		if again := send("inside the second's window", true); again != second {
			t.Errorf("restart %t: the second key is gone with the first", restart)
		}
		if n := e.core.Keys.Len(); n != 0 {
			t.Errorf("restart %t: %d sends with a key are remembered in memory", restart, n)
		}
		closeEngine(t, e)
	}
}

// A finishCookie is a function that the applier calls at the moment when a proposer would continue.
type finishCookie func(error)

func (c finishCookie) Delivery() *state.InMemory { return nil }
func (c finishCookie) Applied(*state.Entry)      {}
func (c finishCookie) Finish(err error)          { c(err) }

// The next send with the key may begin as soon as the first has finished, and looks only in the state.
func TestSendWithIdempotencyKeyFinishesOnlyOnceTheKeyIsStored(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	first := openEngine(t, testOptions(t, fs))
	a := newAccount(t, first)
	e := openEngine(t, testOptions(t, fs.CrashClone(vfs.CrashCloneCfg{})))

	// The first engine only encodes the command.
	s := sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "x")
	s.IdempotencyKey = "ord_123"
	r, err := first.Send(t.Context(), a, s)
	must.NoError(t, err)
	var accept []byte
	logged(t, first, func(_ uint64, k command.Kind, cmd []byte) {
		if k == command.KindAccept {
			accept = bytes.Clone(cmd)
		}
	})

	var found bool
	finished := make(chan error, 1)
	must.NoError(t, e.log.Append(walTerm, accept, finishCookie(func(err error) {
		if err == nil {
			found, err = hasEntry(e, a, s, r.CreatedAt)
		}
		finished <- err
	})))
	must.NoError(t, <-finished)
	must.Equal(t, "the key is found when the send finishes", found, true)
}

// 200 concurrent sends with one key, a power cut, and 200 more sends create a single delivery.
func TestOneKeyOneDeliveryOverAPowerCut(t *testing.T) {
	t.Parallel()
	var arrived atomic.Int64
	target := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived.Add(1)
	})
	fs := vfs.NewCrashableMem()
	o := testOptions(t, fs)
	o.Failed = nil // failures after the power cut do not matter
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	a := newAccount(t, e)
	s := sendTo(target, "x")
	s.IdempotencyKey = "ord_123"
	race := func(e *Engine, fresh bool) (id DeliveryID, firsts int) {
		t.Helper()
		unblock := blockApplier(t, e, command.AppendDeleteDomain(nil, a, "none.example"))
		receipts := make([]Receipt, 200)
		var wg sync.WaitGroup
		for i := range receipts {
			wg.Go(func() {
				var err error
				if receipts[i], err = e.Send(context.Background(), a, s); err != nil {
					t.Errorf("send %d: %v", i, err)
				}
			})
		}
		// With an in-memory disk, the first send would otherwise return before the second starts.
		if fresh {
			awaitCondition(t, "the first to be durable", func() bool { return countLogged(t, e, command.KindAccept) > 0 })
		}
		for range 10 * len(receipts) {
			runtime.Gosched()
		}
		unblock()
		wg.Wait()
		for _, r := range receipts {
			if r.ID != receipts[0].ID {
				t.Fatalf("one key, two deliveries: %s and %s", r.ID, receipts[0].ID)
			}
			if !r.Duplicate {
				firsts++
			}
		}
		page, err := e.Deliveries().List(a, Filter{IdempotencyKey: s.IdempotencyKey}, DeliveryID{}, 10)
		if err != nil || len(page.Deliveries) != 1 || page.Deliveries[0].ID != receipts[0].ID {
			t.Errorf("%d deliveries are listed, %v", len(page.Deliveries), err)
		}
		return receipts[0].ID, firsts
	}
	id, firsts := race(e, true)
	if firsts != 1 {
		t.Errorf("%d sends were not duplicates", firsts)
	}
	// Cut the power right after the receipts, keeping only synced data.
	clone := fs.CrashClone(vfs.CrashCloneCfg{})
	if d := await(t, e, a, id); d.Status != StatusDelivered || len(d.Attempts) != 1 {
		t.Errorf("the delivery is %s after %d attempts", d.Status, len(d.Attempts))
	}
	closeEngine(t, e)
	if n := arrived.Load(); n != 1 {
		t.Errorf("%d arrived, want 1", n)
	}
	o.FS = clone
	e = openEngine(t, o)
	again, firsts := race(e, false)
	if again != id || firsts != 0 {
		t.Errorf("after a power cut the key has %s, not %s; %d sends were not duplicates", again, id, firsts)
	}
	if d := await(t, e, a, id); d.Status != StatusDelivered {
		t.Errorf("after a power cut it is %s", d.Status)
	}
}

// A send is a duplicate only while the first delivery exists. After a purge it creates a new
// delivery. This holds for single sends and batches, also across a restart.
func TestPurgeFreesIdempotencyKey(t *testing.T) {
	t.Parallel()
	var m statusReceiver
	m.status.Store(503)
	fs := vfs.NewMem()
	o := testOptions(t, fs)
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	a := newAccount(t, e)
	ctx := context.Background()
	s := sendTo(receiver(t, m.serve), "{}")
	s.IdempotencyKey, s.Policy.MaxAttempts = "ord_1", 1
	send := func() Receipt {
		t.Helper()
		r, err := e.Send(ctx, a, s)
		if err != nil {
			t.Fatal(err)
		}
		await(t, e, a, r.ID) // it is found
		return r
	}
	inBatch := func() Receipt {
		t.Helper()
		results := make([]SendResult, 1)
		if e.SendBatch(ctx, a, []*Send{s}, results); results[0].Err != nil {
			t.Fatal(results[0].Err)
		}
		await(t, e, a, results[0].Receipt.ID)
		return results[0].Receipt
	}
	purge := func() {
		t.Helper()
		j, err := e.Jobs().Start(ctx, a, JobPurge, Filter{}, 0)
		if err != nil {
			t.Fatal(err)
		}
		if j = awaitJob(t, e, a, j.ID); j.Done != 1 {
			t.Fatalf("purged %d, want 1", j.Done)
		}
	}
	first := send()
	if again := send(); !again.Duplicate || again.ID != first.ID {
		t.Errorf("while the dead letter is there: %+v, first %v", again, first.ID)
	}
	purge()
	second := send()
	if second.Duplicate || second.ID == first.ID {
		t.Errorf("after the purge: %+v", second)
	}
	if again := inBatch(); !again.Duplicate || again.ID != second.ID {
		t.Errorf("repeated after the purge: %+v, want %v", again, second.ID)
	}
	purge()
	closeEngine(t, e)
	e = openEngine(t, o)
	third := inBatch()
	if third.Duplicate {
		t.Errorf("after another purge and a restart: %+v", third)
	}
	if again := send(); !again.Duplicate || again.ID != third.ID {
		t.Errorf("repeated at last: %+v, want %v", again, third.ID)
	}
}

// A send is a duplicate of one that release 0.1.0 has stored under the key's former form.
func TestFormerIdempotencyKeyIsFound(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	a := newAccount(t, e)
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	send := func(body, key, former string) Receipt {
		t.Helper()
		s := sendTo(target, body)
		s.IdempotencyKey, s.FormerIdempotencyKey = key, former
		r, err := e.Send(t.Context(), a, s)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	const key, former = "k", `"k"`
	before := send("before", former, "") // as that release accepted it
	after := send("after", key, former)
	for _, c := range []struct {
		body, key, former string
		first             Receipt
	}{
		{"before", key, former, before},
		{"after", key, former, after}, {"after", key, "", after},
	} {
		if r := send(c.body, c.key, c.former); !r.Duplicate || r.ID != c.first.ID {
			t.Errorf("accepted %s the upgrade, repeated with %s and %s: %+v, want %s", c.body, c.key, c.former, r, c.first.ID)
		}
	}
}

// hasEntry reports whether the index has a send that was accepted at a time.
func hasEntry(e *Engine, a AccountID, s *Send, at time.Time) (bool, error) {
	id, err := e.state().LastWithKey(a, state.HashKey(s.IdempotencyKey), idempotencyHash(s), at.UnixMilli()-1, at.UnixMilli())
	return !id.IsZero(), err
}
