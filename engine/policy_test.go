package engine

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func replacePolicy(p *Policy) func(*Policy) (*Policy, error) {
	return func(*Policy) (*Policy, error) { return p, nil }
}

func TestDefaultPolicySurvivesOtherChangesRestartAndBackup(t *testing.T) {
	t.Parallel()
	o, ctx, ok := testOptions(t, vfs.NewMem()), t.Context(), succeeds(t)
	o.Keyring = newKeyring(t, newKeyLine(t, "k1"))
	e := openEngine(t, o)
	a := newAccount(t, e)
	want := Policy{MaxAttempts: 9, Backoff: BackoffFixed, Jitter: JitterNone, BaseDelay: time.Second, MaxDelay: time.Minute, Timeout: 3 * time.Second, RespectRetryAfter: true}
	want.RetryOn.Add(409)
	want.RetryOn.Add(499)
	ok(e.Accounts().ChangeDefaultPolicy(ctx, a, replacePolicy(&want)))
	if err := e.Accounts().ChangeDefaultPolicy(ctx, a, replacePolicy(&Policy{MaxAttempts: -1})); err == nil {
		t.Error("a policy that cannot be stored is accepted")
	}
	ok(e.Accounts().Change(ctx, a, AccountChange{Trusted: new(true)}))
	ok(e.Accounts().RotateSigningSecret(ctx, a, 0))
	check := func(when string) {
		t.Helper()
		if got, err := e.Accounts().Get(a); err != nil || got.DefaultPolicy == nil || *got.DefaultPolicy != want || !got.Trusted {
			t.Errorf("%s: the policy is %+v, trusted %t, %v", when, got.DefaultPolicy, got.Trusted, err)
		}
	}
	closeEngine(t, e)
	e = openEngine(t, o)
	check("after a restart")

	var archive bytes.Buffer
	b, err := e.Backup(ctx)
	ok(err)
	ok(errors.Join(b.Write(ctx, &archive), b.Close()))
	restored := testOptions(t, vfs.NewMem())
	restored.Keyring = o.Keyring
	unpack(t, restored.FS, "data", &archive)
	e = openEngine(t, restored)
	check("after a restore")
}
