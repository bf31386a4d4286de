package engine

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/seal"
	"github.com/harepost/harepost/transport"
)

// The error explains why a lookup failed without revealing the name server's address.
func TestVerifyDomainHidesNameServerAddress(t *testing.T) {
	t.Parallel()
	verify := func(server string, timeout time.Duration, want string) {
		t.Helper()
		tr, err := transport.New(transport.Options{Resolver: server, Logger: quiet})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(tr.Close)
		o := testOptions(t, vfs.NewMem())
		o.Transport = tr
		e := openEngine(t, o)
		a := newAccount(t, e)
		if _, _, err := e.Accounts().AddDomain(t.Context(), a, "your-app.com"); err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		_, err = e.Accounts().VerifyDomain(ctx, a, "your-app.com")
		var pending *DomainPendingError
		if !errors.As(err, &pending) {
			t.Fatalf("verify: %v", err)
		}
		if pending.Detail != want || strings.Contains(pending.Detail, "127.0.0.1") {
			t.Errorf("detail %q, want %q", pending.Detail, want)
		}
	}
	mute, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := mute.LocalAddr().String()
	verify(server, 300*time.Millisecond, "looking up _harepost-challenge.your-app.com failed: no name server answered in time; try again later")
	mute.Close()
	verify(server, patience, "looking up _harepost-challenge.your-app.com failed: no name server could be reached; try again later")
}

// No file contains the text of an API key, with or without encryption. That includes used and
// revoked keys, and those of deleted accounts. Finding the stored prefixes proves that the search
// works.
func TestKeyTextIsInNoFile(t *testing.T) {
	t.Parallel()
	for name, keys := range map[string]*seal.Keyring{"clear": nil, "encrypted": newKeyring(t, newKeyLine(t, "k1"))} {
		t.Run(name, func(t *testing.T) {
			fs := vfs.NewMem()
			e := openWith(t, fs, keys)
			ctx := context.Background()
			var texts, prefixes []string
			var leaves AccountID
			for range 3 {
				made, err := e.Accounts().Create(ctx, "test")
				if err != nil {
					t.Fatal(err)
				}
				leaves = made.Account.ID
				texts = append(texts, made.APIKey)
				for n := range 2 {
					k, text, err := e.Accounts().CreateKey(ctx, leaves, KeyOptions{})
					if err != nil {
						t.Fatal(err)
					}
					texts, prefixes = append(texts, text), append(prefixes, k.Prefix)
					if _, err := e.Authenticate([]byte(text)); err != nil {
						t.Fatal(err)
					}
					if n == 1 {
						if err := e.Accounts().RevokeKey(ctx, leaves, k.ID); err != nil {
							t.Fatal(err)
						}
					}
				}
			}
			if err := e.Accounts().Delete(ctx, leaves); err != nil {
				t.Fatal(err)
			}
			var secrets []string
			for _, text := range texts {
				secrets = append(secrets, text, text[len("hp_live_")+4:]) // without the visible prefix
			}
			for range 2 { // in the log, and after a restart in the state
				closeEngine(t, e)
				if found := holds(t, fs, "data", secrets...); len(found) > 0 {
					t.Errorf("the text of an API key is on disk: %v", found)
				}
				if found := holds(t, fs, "data", prefixes...); len(found) == 0 {
					t.Error("not even the prefix of a key is found: the search sees nothing")
				}
				e = openWith(t, fs, keys)
			}
			closeEngine(t, e)
		})
	}
}

func lastUsed(t testing.TB, e *Engine, a AccountID) time.Time {
	t.Helper()
	keys := e.Accounts().Keys(a)
	if len(keys) != 1 {
		t.Fatalf("%d keys", len(keys))
	}
	return keys[0].LastUsed
}

// A key's last-use time survives a restart. A crash loses at most an hour.
func TestLastUseIsKeptOverARestart(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	var clock wallClock
	o := testOptions(t, fs)
	o.Now, o.Failed = clock.now, nil
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	made, err := e.Accounts().Create(context.Background(), "test")
	if err != nil {
		t.Fatal(err)
	}
	a := made.Account.ID
	if at := lastUsed(t, e, a); !at.IsZero() {
		t.Errorf("a new key was used at %s", at)
	}
	use := func() time.Time {
		for range 1000 {
			if got, err := e.Authenticate([]byte(made.APIKey)); err != nil || got != a {
				t.Fatalf("authenticate: %s, %v", got, err)
			}
		}
		return lastUsed(t, e, a)
	}
	first := use()
	if since := clock.now().Sub(first); since < 0 || since > time.Minute {
		t.Errorf("a key used now was used %s ago", since)
	}
	e.accounts.SaveLastUseIfDue(t.Context())
	clock.set(time.Hour - time.Second)
	e.accounts.SaveLastUseIfDue(t.Context())
	clock.set(time.Hour)
	e.accounts.SaveLastUseIfDue(t.Context())
	clock.set(2 * time.Hour)
	before := e.log.(walLog).Log.LastIndex()
	e.accounts.SaveLastUseIfDue(t.Context())
	if after := e.log.(walLog).Log.LastIndex(); after != before {
		t.Errorf("an hour without requests wrote %d entries to the log", after-before)
	}

	// A crash keeps the last stored time.
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
	crashed, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	if at := lastUsed(t, crashed, a); !at.Equal(first) {
		t.Errorf("after a crash the last use is %s, want %s", at, first)
	}
	if err := crashed.Close(); err != nil {
		t.Fatal(err)
	}

	// Close stores the latest time.
	second := use()
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	o.FS = fs
	e = openEngine(t, o)
	if at := lastUsed(t, e, a); !at.Equal(second) || !second.After(first) {
		t.Errorf("after a restart the last use is %s, want %s", at, second)
	}
}

// acceptedBy reports whether a receiver with this secret accepts the request,
// by Harepost's scheme and by the Standard Webhooks scheme.
func acceptedBy(secret string, h http.Header, body string) (ours, standard bool) {
	mac := func(key []byte, signed string) []byte {
		m := hmac.New(sha256.New, key)
		m.Write([]byte(signed))
		return m.Sum(nil)
	}
	stamp := ""
	for part := range strings.SplitSeq(h.Get("X-Harepost-Signature"), ",") {
		name, value, _ := strings.Cut(part, "=")
		if name == "t" {
			stamp = value
		}
		ours = ours || name == "v1" && value == hex.EncodeToString(mac([]byte(secret), stamp+"."+body))
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
	if err != nil {
		return ours, false
	}
	signed := h.Get("Webhook-Id") + "." + h.Get("Webhook-Timestamp") + "." + body
	want := "v1," + base64.StdEncoding.EncodeToString(mac(key, signed))
	return ours, slices.Contains(strings.Fields(h.Get("Webhook-Signature")), want)
}

// During a rotation the request verifies with either secret. After the overlap it verifies only
// with the new secret.
func TestRotationOverlaps(t *testing.T) {
	t.Parallel()
	const overlap = time.Hour
	headers := make(chan http.Header, 1)
	target := receiver(t, func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		headers <- r.Header
	})
	var clock wallClock
	o := testOptions(t, vfs.NewMem())
	o.Now = clock.now
	e := openEngine(t, o)
	ctx := context.Background()
	a := newAccount(t, e)
	old, err := e.Accounts().SigningSecret(a)
	if err != nil {
		t.Fatal(err)
	}
	accepted := func(when, secret string, want bool) {
		t.Helper()
		s := sendTo(target, "payload")
		s.Sign = true
		if _, err := e.Send(ctx, a, s); err != nil {
			t.Fatal(err)
		}
		ours, standard := acceptedBy(secret, <-headers, "payload")
		if ours != want || standard != want {
			t.Errorf("%s: accepted %t by our scheme and %t by Standard Webhooks, want %t", when, ours, standard, want)
		}
	}
	accepted("before, the old one", old, true)
	r, err := e.Accounts().RotateSigningSecret(ctx, a, overlap)
	if err != nil {
		t.Fatal(err)
	}
	if shown, err := e.Accounts().SigningSecret(a); err != nil || shown != r.SigningSecret || shown == old {
		t.Errorf("the secret shown is not the new one: %v", err)
	}
	if in := r.PreviousExpireAt.Sub(clock.now()); in > overlap || in < overlap-time.Minute {
		t.Errorf("the previous secret expires in %s", in)
	}
	accepted("during the overlap, the old one", old, true)
	accepted("during the overlap, the new one", r.SigningSecret, true)
	clock.set(overlap)
	accepted("after the overlap, the old one", old, false)
	accepted("after the overlap, the new one", r.SigningSecret, true)

	leaked := r.SigningSecret
	if r, err = e.Accounts().RotateSigningSecret(ctx, a, 0); err != nil {
		t.Fatal(err)
	}
	accepted("a leaked one", leaked, false)
	accepted("the one after it", r.SigningSecret, true)
	if owner, err := e.Accounts().Get(a); err != nil || len(owner.Secrets) != 1 {
		t.Errorf("%d secrets are kept, %v", len(owner.Secrets), err)
	}

	for _, secret := range []string{old, old, r.SigningSecret, old} {
		if _, err := e.Accounts().SetSigningSecret(ctx, a, secret, overlap); err != nil {
			t.Fatal(err)
		}
	}
	if owner, err := e.Accounts().Get(a); err != nil || len(owner.Secrets) != 2 {
		t.Errorf("two secrets that were set in turn are %d, %v", len(owner.Secrets), err)
	}
	accepted("the one that a set has replaced", r.SigningSecret, true)
	if _, err := e.Accounts().SetSigningSecret(ctx, a, old, 0); err != nil {
		t.Fatal(err)
	}
	accepted("the one that was set", old, true)
	accepted("the replaced one, after a set without overlap", r.SigningSecret, false)
	if _, err := e.Accounts().SetSigningSecret(ctx, a, "whsec_short", 0); err == nil {
		t.Error("a short secret was set")
	}
}

// At most four secrets are live, and a rotation without overlap is always
// possible: it ends all of them.
func TestRotationIsBounded(t *testing.T) {
	t.Parallel()
	e := openEngine(t, testOptions(t, vfs.NewMem()))
	ctx := context.Background()
	a := newAccount(t, e)
	for n := 1; n < account.MaxSecrets; n++ {
		if _, err := e.Accounts().RotateSigningSecret(ctx, a, time.Hour); err != nil {
			t.Fatalf("rotation %d: %v", n, err)
		}
	}
	if _, err := e.Accounts().RotateSigningSecret(ctx, a, time.Hour); !errors.Is(err, ErrTooMany) {
		t.Errorf("a fifth live secret: %v", err)
	}
	if _, err := e.Accounts().RotateSigningSecret(ctx, a, 0); err != nil {
		t.Errorf("without overlap: %v", err)
	}
	if owner, _ := e.Accounts().Get(a); len(owner.Secrets) != 1 {
		t.Errorf("a rotation without overlap leaves %d secrets", len(owner.Secrets))
	}
	if _, err := e.Accounts().RotateSigningSecret(ctx, a+1, 0); !errors.Is(err, ErrNotFound) {
		t.Errorf("unknown account: %v", err)
	}
}

// An acknowledged rotation and its overlap survive a crash.
func TestRotationSurvivesACrash(t *testing.T) {
	t.Parallel()
	fs := vfs.NewCrashableMem()
	o := testOptions(t, fs)
	o.Failed = nil // failures after the power cut do not matter
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.Background()
	a := newAccount(t, e)
	if _, err := e.Accounts().RotateSigningSecret(ctx, a, time.Hour); err != nil {
		t.Fatal(err)
	}
	want, _ := e.Accounts().Get(a)
	o.FS = fs.CrashClone(vfs.CrashCloneCfg{})
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openEngine(t, o)
	got, err := e.Accounts().Get(a)
	if err != nil || len(want.Secrets) != 2 || !slices.Equal(got.Secrets, want.Secrets) {
		t.Errorf("after the crash there are %d secrets, before there were %d: %v", len(got.Secrets), len(want.Secrets), err)
	}
}

func suspend(t testing.TB, e *Engine, a AccountID, suspended bool) {
	t.Helper()
	got, err := e.Accounts().Change(context.Background(), a, AccountChange{Suspended: &suspended})
	if err != nil || got.Suspended != suspended {
		t.Fatalf("suspended %t: %+v, %v", suspended, got, err)
	}
}

// readyLanes is how many lanes could start an attempt at this moment.
func readyLanes(e *Engine) int {
	st, _ := e.dispatcher().Stats()
	return st.ReadyLanes
}

// A suspended account's deliveries wait, also across a restart, and resume when the suspension is
// lifted.
func TestSuspensionPausesAttempts(t *testing.T) {
	t.Parallel()
	var received atomic.Int64
	target := receiver(t, func(w http.ResponseWriter, _ *http.Request) {
		if received.Add(1) == 1 {
			w.WriteHeader(503)
		}
	})
	var clock wallClock
	o := testOptions(t, vfs.NewMem())
	o.Now = clock.now
	e, err := Open("data", o)
	if err != nil {
		t.Fatal(err)
	}
	ctx := context.Background()
	a := newAccount(t, e)
	s := sendTo(target, "x")
	s.Policy.BaseDelay, s.Policy.MaxDelay = time.Hour, time.Hour
	retried, err := e.Send(ctx, a, s)
	if err != nil {
		t.Fatal(err)
	}
	s = sendTo(target, "later")
	s.NotBefore = clock.now().Add(time.Hour)
	later, err := e.Send(ctx, a, s)
	if err != nil {
		t.Fatal(err)
	}
	awaitCondition(t, "the first attempt to fail", func() bool {
		d, err := e.Delivery(ctx, a, retried.ID, ReadOptions{})
		return err == nil && d.Status == StatusRetrying
	})
	suspend(t, e, a, true)
	if _, err := e.Send(ctx, a, sendTo(target, "refused")); !errors.Is(err, ErrSuspended) {
		t.Errorf("a send of a suspended account: %v", err)
	}
	if _, _, err := e.Accounts().CreateKey(ctx, a, KeyOptions{}); err != nil {
		t.Errorf("a key for a suspended account: %v", err)
	}
	if page, err := e.Deliveries().List(a, Filter{}, DeliveryID{}, 10); err != nil || len(page.Deliveries) != 2 {
		t.Errorf("a suspended account reads %d deliveries: %v", len(page.Deliveries), err)
	}
	clock.set(2 * time.Hour)
	if n := readyLanes(e); n != 0 {
		t.Errorf("%d lanes are ready while the account is suspended", n)
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openEngine(t, o)
	if n := readyLanes(e); n != 0 {
		t.Errorf("%d lanes are ready after the restart", n)
	}
	if n := received.Load(); n != 1 {
		t.Errorf("%d attempts were made, one of them before the suspension", n)
	}
	suspend(t, e, a, false)
	for id, attempts := range map[DeliveryID]int{retried.ID: 2, later.ID: 1} {
		if d := await(t, e, a, id); d.Status != StatusDelivered || len(d.Attempts) != attempts {
			t.Errorf("ended as %s after %d attempts, want delivered after %d", d.Status, len(d.Attempts), attempts)
		}
	}
	if _, err := e.Send(ctx, a, sendTo(target, "again")); err != nil {
		t.Errorf("a send after the suspension: %v", err)
	}
}

// An account's rate limit overrides the server's.
func TestRateLimitOfAnAccount(t *testing.T) {
	t.Parallel()
	target := receiver(t, func(http.ResponseWriter, *http.Request) {})
	o := testOptions(t, vfs.NewMem())
	o.RatePerMinute = 1
	now := time.Now()
	o.Now = func() time.Time { return now }
	e := openEngine(t, o)
	ctx := context.Background()
	passes := func(a AccountID) (n int) {
		t.Helper()
		for ; n < 10; n++ {
			var limited *RateLimitedError
			if _, err := e.Send(ctx, a, sendTo(target, "x")); errors.As(err, &limited) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
		}
		return n
	}
	limited := func(rate int) AccountID {
		t.Helper()
		a := newAccount(t, e)
		if got, err := e.Accounts().Change(ctx, a, AccountChange{RatePerMinute: &rate}); err != nil || got.RatePerMinute != rate {
			t.Fatalf("rate %d: %+v, %v", rate, got, err)
		}
		return a
	}
	if n := passes(newAccount(t, e)); n != 1 {
		t.Errorf("by the server's default %d sends pass, want 1", n)
	}
	if n := passes(limited(3)); n != 3 {
		t.Errorf("by a rate of 3 %d sends pass", n)
	}
	if n := passes(limited(NoRateLimit)); n != 10 {
		t.Errorf("without a limit %d sends pass, want all 10", n)
	}
	if n := passes(limited(0)); n != 1 {
		t.Errorf("by the default again %d sends pass, want 1", n)
	}
	for _, rate := range []int{NoRateLimit - 1, MaxRatePerMinute + 1} {
		if _, err := e.Accounts().Change(ctx, newAccount(t, e), AccountChange{RatePerMinute: &rate}); err == nil {
			t.Errorf("a rate of %d is accepted", rate)
		}
	}
}

// An hour of requests costs one log entry for all keys together.
func TestLastUseIsOneEntryAnHour(t *testing.T) {
	t.Parallel()
	var clock wallClock
	o := wholeLog(t)
	o.Now = clock.now
	e := openEngine(t, o)
	made, err := e.Accounts().Create(context.Background(), "test")
	if err != nil {
		t.Fatal(err)
	}
	_, second, err := e.Accounts().CreateKey(context.Background(), made.Account.ID, KeyOptions{})
	if err != nil {
		t.Fatal(err)
	}
	e.accounts.SaveLastUseIfDue(t.Context()) // starts the hour
	entries := func() (n int) {
		logged(t, e, func(uint64, command.Kind, []byte) { n++ })
		return n
	}
	before := entries()
	for n := range 1000 {
		clock.set(time.Duration(n) * time.Second) // each request changes the last-use time
		for _, key := range []string{made.APIKey, second} {
			if _, err := e.Authenticate([]byte(key)); err != nil {
				t.Fatal(err)
			}
		}
		e.accounts.SaveLastUseIfDue(t.Context())
	}
	if n := entries() - before; n != 0 {
		t.Errorf("1000 requests within an hour put %d entries into the log", n)
	}
	clock.set(time.Hour)
	e.accounts.SaveLastUseIfDue(t.Context())
	if n, touched := entries()-before, countLogged(t, e, command.KindTouchKeys); n != 1 || touched != 1 {
		t.Errorf("an hour of requests put %d entries into the log, want 1", n)
	}
	keys := e.Accounts().Keys(made.Account.ID)
	if len(keys) != 2 || keys[0].LastUsed.IsZero() || keys[1].LastUsed.IsZero() {
		t.Errorf("%+v", keys)
	}
}
