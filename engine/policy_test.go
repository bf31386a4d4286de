package engine

import (
	"bytes"
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/internal/stored/protocol"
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
	ok(e.ChangeDefaultPolicy(ctx, a, replacePolicy(&want)))
	if err := e.ChangeDefaultPolicy(ctx, a, replacePolicy(&Policy{MaxAttempts: -1})); err == nil {
		t.Error("a policy that cannot be stored is accepted")
	}
	ok(e.ChangeAccount(ctx, a, AccountChange{Trusted: new(true)}))
	ok(e.RotateSigningSecret(ctx, a, 0))
	check := func(when string) {
		t.Helper()
		if got, err := e.Account(ctx, a); err != nil || got.DefaultPolicy == nil || *got.DefaultPolicy != want || !got.Trusted {
			t.Errorf("%s: the policy is %+v, trusted %t, %v", when, got.DefaultPolicy, got.Trusted, err)
		}
		if got := e.RequiredProtocol(); got != protocol.Release0_3 {
			t.Errorf("%s: the data needs protocol %d, so release 0.2.0 would open it", when, got)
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

func TestDefaultPolicyWaitsForTheLastNode(t *testing.T) {
	t.Parallel()
	log := newSharedLog(1)
	leader, follower := log.member(), log.member()
	leader.previous.Store(true)
	e, other := openMember(t, leader, vfs.NewMem()), openMember(t, follower, vfs.NewMem())
	leader.lead(t)
	a, set := newAccount(t, e), replacePolicy(&Policy{MaxAttempts: 9})
	if err := e.ChangeDefaultPolicy(t.Context(), a, set); !errors.As(err, new(*UpgradeError)) {
		t.Fatalf("beside release 0.2.0: %v", err)
	}
	leader.previous.Store(false)
	succeeds(t)(e.ChangeDefaultPolicy(t.Context(), a, set))
	follower.deliverUpTo(all)
	awaitCondition(t, "the follower to have the policy", func() bool {
		got, _ := other.Account(t.Context(), a)
		return got.DefaultPolicy != nil && *got.DefaultPolicy == Policy{MaxAttempts: 9} && !got.Trusted
	})
}
