package engine

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/randtest"
)

// awaitSweep waits until all data of a deleted account is dropped.
func awaitSweep(t testing.TB, e *Engine, a AccountID) {
	t.Helper()
	awaitCondition(t, "the sweep", func() bool { return len(e.state().Directory().Deleted()) == 0 })
	// The directory forgets an account before the deletion of its rows is visible. Committing
	// another command waits for that.
	if err := e.core.Propose(context.Background(), 1, command.AppendSweepAccount(nil, a, 1)); err != nil {
		t.Fatal(err)
	}
	page, err := e.Deliveries().List(a, Filter{}, DeliveryID{}, 10)
	if err != nil || len(page.Deliveries) != 0 {
		t.Errorf("%d deliveries are left: %v", len(page.Deliveries), err)
	}
	awaitCondition(t, "the account's attempts to be forgotten", func() bool {
		st, _ := e.dispatcher().Stats()
		return int64(st.Items+st.Busy) <= e.state().Pending()
	})
}

// verifyClosed checks the state of an engine that is closed.
func verifyClosed(t testing.TB, o Options) {
	t.Helper()
	s, err := state.Open("data/state", state.Options{FS: o.FS, ReadOnly: true, Logger: quiet})
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	if r, err := s.Verify(); err != nil || len(r.Findings) > 0 || r.Deleted != 0 || r.Leaving != 0 {
		t.Errorf("verify: %+v, %v", r, err)
	}
}

// populate gives an account deliveries of every kind: delivered, dead, late,
// waiting for a retry, for later, and in flight.
func populate(t testing.TB, e *Engine, a AccountID, target Target) {
	t.Helper()
	ctx := context.Background()
	send := func(path, body string, change func(*Send)) Receipt {
		to := target
		to.URI = path
		s := sendTo(to, body)
		if change != nil {
			change(s)
		}
		r, err := e.Send(ctx, a, s)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	await(t, e, a, send("/ok", strings.Repeat("long ", 500), nil).ID)
	await(t, e, a, send("/rejects", "x", func(s *Send) { s.IdempotencyKey = "once" }).ID)
	for n := range 20 {
		send("/fails", strings.Repeat("x", n*200), func(s *Send) { s.Policy.BaseDelay, s.Policy.MaxDelay = time.Hour, time.Hour })
		send("/ok", "later", func(s *Send) { s.NotBefore = time.Now().Add(time.Hour) })
	}
	send("/hangs", "x", nil)
}

func deletionTarget(t testing.TB, release chan struct{}, hanging chan struct{}) Target {
	return receiver(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/rejects":
			w.WriteHeader(404)
		case "/fails":
			w.WriteHeader(503)
		case "/hangs":
			hanging <- struct{}{}
			<-release
			w.WriteHeader(503)
		}
	})
}

// Deleting an account takes effect immediately and does not affect another account. The account's data is removed.
func TestDeleteAccountRemovesOnlyItsData(t *testing.T) {
	t.Parallel()
	release, hanging := make(chan struct{}), make(chan struct{}, 4)
	target := deletionTarget(t, release, hanging)
	o := testOptions(t, vfs.NewMem())
	e := openEngine(t, o)
	ctx := context.Background()
	made, err := e.Accounts().Create(ctx, "leaves")
	if err != nil {
		t.Fatal(err)
	}
	a, neighbour := made.Account.ID, newAccount(t, e)
	for _, id := range []AccountID{a, neighbour} {
		if _, _, err := e.Accounts().AddDomain(ctx, id, "your-app.com"); err != nil {
			t.Fatal(err)
		}
		populate(t, e, id, target)
		<-hanging // the attempt is in flight
	}
	if err := e.Accounts().Delete(ctx, a); err != nil {
		t.Fatal(err)
	}
	if _, err := e.Authenticate([]byte(made.APIKey)); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("its key: %v", err)
	}
	if _, err := e.Accounts().Get(a); !errors.Is(err, ErrNotFound) {
		t.Errorf("the account: %v", err)
	}
	if accounts, next := e.Accounts().List(0, 10); len(accounts) != 1 || accounts[0].ID != neighbour || next != 0 {
		t.Errorf("listed: %+v, next %s", accounts, next)
	}
	if _, err := e.Accounts().SigningSecret(a); !errors.Is(err, ErrNotFound) {
		t.Errorf("its secret: %v", err)
	}
	if _, err := e.Accounts().Domain(a, "your-app.com"); !errors.Is(err, ErrNotFound) {
		t.Errorf("its domain: %v", err)
	}
	if _, err := e.Send(ctx, a, sendTo(target, "x")); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("a send: %v", err)
	}
	if _, _, err := e.Accounts().CreateKey(ctx, a, KeyOptions{}); !errors.Is(err, ErrNotFound) {
		t.Errorf("a new key: %v", err)
	}
	if err := e.Accounts().Delete(ctx, a); !errors.Is(err, ErrNotFound) {
		t.Errorf("deleted twice: %v", err)
	}
	close(release) // the attempt in flight outlives the account
	awaitSweep(t, e, a)
	awaitCondition(t, "the neighbour's attempt in flight to be used up", func() bool { return e.state().Pending() == 40 })
	if page, err := e.Deliveries().List(neighbour, Filter{}, DeliveryID{}, 100); err != nil || len(page.Deliveries) != 43 {
		t.Errorf("the neighbour has %d deliveries, want 43: %v", len(page.Deliveries), err)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	verifyClosed(t, o)
}

// A send that races with the deletion of its account is refused and leaves no data, with or without
// an idempotency key.
func TestSendLosesTheRaceWithADeletion(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) { t.Error("an attempt of a deleted account") })
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	ctx := context.Background()
	a := newAccount(t, e)
	if err := e.Accounts().Delete(ctx, a); err != nil {
		t.Fatal(err)
	}
	if _, err := e.accept(a, sendTo(target, "x"), nil, time.Now(), walTerm); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("without a key: %v", err)
	}
	s := sendTo(target, "x")
	s.IdempotencyKey = "once"
	if _, err := e.acceptOnce(ctx, a, s, time.Now(), walTerm); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("with a key: %v", err)
	}
	awaitSweep(t, e, a)
	if n := e.state().Pending(); n != 0 {
		t.Errorf("%d deliveries are pending", n)
	}
	if _, err := e.accept(a, sendTo(target, "x"), nil, time.Now(), walTerm); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("after the sweep: %v", err)
	}
}

// After a power cut, an acknowledged deletion is completed and other accounts are intact.
func TestDeletionSurvivesPowerCuts(t *testing.T) {
	t.Parallel()
	rng := rand.New(rand.NewPCG(randtest.Seed(t), 9))
	for run := range randtest.Runs(t, 8) {
		release, hanging := make(chan struct{}), make(chan struct{}, 8)
		target := deletionTarget(t, release, hanging)
		fs := vfs.NewCrashableMem()
		o := testOptions(t, fs)
		o.Failed = nil // failures after the power cut do not matter
		o.State.InMemoryDeliveries = 1 + rng.IntN(60)
		e, err := Open("data", o)
		if err != nil {
			t.Fatal(err)
		}
		ctx := context.Background()
		a, neighbour := newAccount(t, e), newAccount(t, e)
		populate(t, e, a, target)
		populate(t, e, neighbour, target)
		if err := e.Accounts().Delete(ctx, a); err != nil {
			t.Fatal(err)
		}
		if rng.IntN(2) == 0 {
			awaitCondition(t, "the sweep", func() bool { return len(e.state().Directory().Deleted()) == 0 })
		}
		clone := fs.CrashClone(vfs.CrashCloneCfg{UnsyncedDataPercent: rng.IntN(101), RNG: rng})
		close(release)
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		o.FS = clone
		again, err := Open("data", o)
		if err != nil {
			t.Fatalf("run %d: %v", run, err)
		}
		awaitSweep(t, again, a)
		if page, err := again.Deliveries().List(neighbour, Filter{}, DeliveryID{}, 100); err != nil || len(page.Deliveries) != 43 {
			t.Errorf("run %d: the neighbour has %d deliveries, want 43: %v", run, len(page.Deliveries), err)
		}
		if err := again.Close(); err != nil {
			t.Error(err)
		}
		verifyClosed(t, o)
	}
}

// Two accounts with the same names share nothing: not a key, not a domain, not
// an idempotency key, not a rate limit.
func TestAccountsShareNothing(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	o := testOptions(t, vfs.NewMem())
	o.RatePerMinute = 1
	now := time.Now()
	o.Now = func() time.Time { return now }
	e := openEngine(t, o)
	ctx := context.Background()
	ids := make(map[DeliveryID]bool)
	for range 3 {
		a := newAccount(t, e)
		if _, created, err := e.Accounts().AddDomain(ctx, a, "your-app.com"); err != nil || !created {
			t.Errorf("the domain already existed: %v", err)
		}
		s := sendTo(target, "x")
		s.IdempotencyKey = "once"
		r, err := e.Send(ctx, a, s)
		if err != nil || r.Duplicate || ids[r.ID] {
			t.Errorf("a first send: %+v, %v", r, err)
		}
		ids[r.ID] = true
		var limited *RateLimitedError
		if _, err := e.Send(ctx, a, sendTo(target, "x")); !errors.As(err, &limited) {
			t.Errorf("a second send: %v", err)
		}
	}
}

// Accounts are listed by id, a page at a time.
func TestListAccountsByPages(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	want := make(map[AccountID]bool)
	for range 11 {
		want[newAccount(t, e)] = true
	}
	var after, last AccountID
	for pages := 1; ; pages++ {
		accounts, next := e.Accounts().List(after, 4)
		if len(accounts) > 4 {
			t.Fatalf("page %d: %d accounts", pages, len(accounts))
		}
		for _, a := range accounts {
			if a.ID <= last || !want[a.ID] {
				t.Errorf("%s after %s", a.ID, last)
			}
			last = a.ID
			delete(want, a.ID)
		}
		if after = next; next == 0 {
			if pages != 3 || len(want) != 0 {
				t.Errorf("%d pages, %d accounts are missing", pages, len(want))
			}
			return
		}
	}
}

// Revoking a key takes effect immediately and leaves the account's other keys valid.
func TestRevokedKeyIsRefusedImmediately(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	ctx := context.Background()
	made, err := e.Accounts().Create(ctx, "test")
	if err != nil {
		t.Fatal(err)
	}
	a := made.Account.ID
	k, text, err := e.Accounts().CreateKey(ctx, a, KeyOptions{})
	if err != nil {
		t.Fatal(err)
	}
	authenticates := func(text string) error {
		got, err := e.Authenticate([]byte(text))
		if err == nil && got != a {
			err = fmt.Errorf("as %s", got)
		}
		return err
	}
	if err := errors.Join(authenticates(text), authenticates(made.APIKey)); err != nil {
		t.Fatal(err)
	}
	if err := e.Accounts().RevokeKey(ctx, a, k.ID); err != nil {
		t.Fatal(err)
	}
	if err := authenticates(text); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("a revoked key: %v", err)
	}
	if err := authenticates(made.APIKey); err != nil {
		t.Errorf("the other key: %v", err)
	}
	if err := e.Accounts().RevokeKey(ctx, a, k.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("revoked twice: %v", err)
	}
}

// Deleting an account stops and deletes its jobs.
func TestDeletionEndsJobs(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(404) })
	o := testOptions(t, vfs.NewMem())
	e := openEngine(t, o)
	ctx := context.Background()
	a := newAccount(t, e)
	for range 10 {
		r, err := e.Send(ctx, a, sendTo(target, "x"))
		if err != nil {
			t.Fatal(err)
		}
		await(t, e, a, r.ID)
	}
	j, err := e.Jobs().Start(ctx, a, JobReplay, Filter{}, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := e.Accounts().Delete(ctx, a); err != nil {
		t.Fatal(err)
	}
	awaitSweep(t, e, a)
	if _, err := e.Jobs().Get(a, j.ID); !errors.Is(err, ErrNotFound) {
		t.Errorf("its job: %v", err)
	}
	if _, err := e.Jobs().Start(ctx, a, JobReplay, Filter{}, 0); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("a job for an account that is deleted: %v", err)
	}
	if n, running := e.state().Pending(), e.state().CountRunningJobs(); n != 0 || running != 0 {
		t.Errorf("%d deliveries are pending, %d jobs run", n, running)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	verifyClosed(t, o)
}

// A suspended account replays nothing; it may cancel.
func TestSuspendedAccountReplaysNothing(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(404) })
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	ctx := context.Background()
	a := newAccount(t, e)
	r, err := e.Send(ctx, a, sendTo(target, "x"))
	if err != nil {
		t.Fatal(err)
	}
	s := sendTo(target, "later")
	s.NotBefore = time.Now().Add(time.Hour)
	later, err := e.Send(ctx, a, s)
	if err != nil {
		t.Fatal(err)
	}
	await(t, e, a, r.ID)
	suspend(t, e, a, true)
	if _, err := e.Replay(ctx, a, r.ID); !errors.Is(err, ErrSuspended) {
		t.Errorf("a replay: %v", err)
	}
	if _, err := e.Jobs().Start(ctx, a, JobReplay, Filter{}, 0); !errors.Is(err, ErrSuspended) {
		t.Errorf("a bulk replay: %v", err)
	}
	if d, err := e.Cancel(ctx, a, later.ID); err != nil || d.Status != StatusCanceled {
		t.Errorf("a cancellation: %s, %v", d.Status, err)
	}
}

// An account and its data key may be swept while a send waits, for example for DNS. The send must
// not be logged in clear text.
func TestASendOfASweptAccountIsNotWritten(t *testing.T) {
	t.Parallel()
	fs := vfs.NewMem()
	e := openWith(t, fs, newKeyring(t, newKeyLine(t, "k1")))
	defer closeEngine(t, e)
	a := newAccount(t, e)
	s := sendTo(receiver(t, func(http.ResponseWriter, *http.Request) {}), "a very secret payload")
	if err := errors.Join(e.admit(a), e.Accounts().Delete(context.Background(), a)); err != nil {
		t.Fatal(err)
	}
	awaitSweep(t, e, a)
	if _, err := e.accept(a, s, nil, time.Now(), walTerm); !errors.Is(err, ErrUnauthorized) {
		t.Errorf("accepted: %v", err)
	}
	if found := holds(t, fs, "data", "a very secret payload"); len(found) > 0 {
		t.Errorf("in clear text in %v", found)
	}
}
