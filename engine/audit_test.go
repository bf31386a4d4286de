package engine

import (
	"bytes"
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/stored/record"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/test/marker"
)

// asAdmin returns the context of a request with the admin token.
func asAdmin(t testing.TB, requestID string) context.Context {
	return audit.WithActor(t.Context(), audit.Actor{Type: audit.AdminToken, RequestID: requestID})
}

// wantActions checks all entries of the trail, oldest first.
func wantActions(t testing.TB, e *Engine, want ...audit.Action) {
	t.Helper()
	entries, _, err := e.trail.List(audit.Filter{}, audit.ID{}, 100)
	var got []audit.Action
	for _, entry := range slices.Backward(entries) {
		got = append(got, entry.Action)
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("the trail has %v, want %v: %v", got, want, err)
	}
}

// A change and its audit entry are stored together or not at all. A crash or a new leader can cut the log after any
// command.
func TestEveryPrefixOfLogHasChangeAndEntryOrNeither(t *testing.T) {
	t.Parallel()
	e, ctx := openEngine(t, wholeLog(t)), asAdmin(t, "")
	created, err := e.Accounts().Create(ctx, "a")
	succeeds(t)(err)
	a := created.Account.ID
	succeeds(t)(e.Accounts().AddDomain(ctx, a, "example.com"))
	succeeds(t)(e.Accounts().CreateKey(ctx, a, KeyOptions{}))
	succeeds(t)(e.Accounts().Delete(ctx, a))

	st, err := state.Open("state", state.Options{FS: vfs.NewMem(), CacheBytes: 1 << 20, MemTableBytes: 256 << 10, Logger: quiet})
	succeeds(t)(err)
	defer st.Close()
	entries := func(owner AccountID) (n int) {
		lower, upper := record.AuditEntry.Range()
		succeeds(t)(st.Records().Scan(owner, lower, upper, false, func(_, _ []byte) (bool, error) { n++; return true, nil }))
		return n
	}
	existed, deleted := false, false
	logged(t, e, func(index uint64, _ command.Kind, cmd []byte) {
		succeeds(t)(st.Apply([]state.Entry{{Index: index, Command: bytes.Clone(cmd)}}))
		dir := st.Directory()
		existed = existed || dir.Has(a)
		deleted = existed && !dir.Has(a)
		if changes := len(dir.Keys(a)) + len(dir.Domains(a)); entries(a) != changes || (entries(command.ServerAccount) == 1) != deleted {
			t.Errorf("index %d: %d changes have %d entries; deleted is %v, with %d", index, changes, entries(a), deleted, entries(command.ServerAccount))
		}
	})
	if !deleted {
		t.Error("the log lacks the deletion")
	}
}

func TestTrailIsBackedUpAndErasedWithItsAccount(t *testing.T) {
	t.Parallel()
	s := &shop{t: t, opts: testOptions(t, vfs.NewMem())}
	s.opts.Keyring = newKeyring(t, newKeyLine(t, "k1"))
	s.e = openEngine(t, s.opts)
	mark := marker.New()
	created, err := s.e.Accounts().Create(asAdmin(t, mark), "a")
	s.check(err)

	restored := &shop{t: t, opts: testOptions(t, vfs.NewMem())}
	restored.opts.Keyring = s.opts.Keyring
	unpack(t, restored.opts.FS, "data", bytes.NewReader(s.backup()))
	restored.e = openEngine(t, restored.opts)
	wantActions(t, restored.e, audit.AccountCreated)
	if restored.verify(); len(s.filesWith(mark)) == 0 {
		t.Fatal("no file has the entry")
	}

	s.check(s.e.Accounts().Delete(asAdmin(t, ""), created.Account.ID))
	wantActions(t, s.e, audit.AccountDeleted)
	s.scrub()
	if s.verify(); len(s.filesWith(mark)) > 0 {
		t.Errorf("a deleted account's entry is in %v", s.filesWith(mark))
	}
	wantActions(t, s.e, audit.AccountDeleted)
}

// The audit trail refuses no change, even on a full disk.
func TestFullDiskRecordsRevocationAndDeletion(t *testing.T) {
	t.Parallel()
	fs := &disk{FS: vfs.NewMem(), total: 1 << 30}
	fs.free.Store(fs.total)
	e, ctx := openEngine(t, testOptions(t, fs)), asAdmin(t, "")
	created, err := e.Accounts().Create(ctx, "a")
	succeeds(t)(err)
	a := created.Account.ID
	fs.free.Store(0)
	if e.space.Check(e.state()); e.Ready() == nil {
		t.Fatal("the disk is not full")
	}
	succeeds(t)(e.Accounts().RevokeKey(ctx, a, e.state().Directory().Keys(a)[0].ID))
	wantActions(t, e, audit.AccountCreated, audit.KeyRevoked)
	succeeds(t)(e.Accounts().Delete(ctx, a))
	wantActions(t, e, audit.AccountDeleted)
}

func TestNewAdminTokenIsAuditedWithWhatItRevokes(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.AdminToken = new("first")
	e := openEngine(t, o)
	succeeds(t)(e.Accounts().CreateOperatorToken(t.Context(), KeyOptions{Scope: account.ScopeRead}))
	succeeds(t)(e.Accounts().SetOperatorSecrets(t.Context(), "second", ""))
	wantActions(t, e, audit.AccountCreated, audit.OperatorTokenCreated, audit.OperatorTokenRevoked, audit.AdminTokenReplaced)
}

func TestClockAheadExpiresNoAuditEntry(t *testing.T) {
	t.Parallel()
	simulate(t, func(t *testing.T) {
		s := &shop{t: t, opts: testOptions(t, vfs.NewMem())}
		s.opts.Now, s.opts.RetainAudit = s.clock.now, oneDay
		s.e = openEngine(t, s.opts)
		succeeds(t)(s.e.Accounts().Create(asAdmin(t, ""), "a"))
		s.skip(10 * oneDay)
		synctest.Sleep(10 * time.Minute)
		wantActions(t, s.e, audit.AccountCreated)
		synctest.Sleep(time.Hour) // the clock has not been corrected
		wantActions(t, s.e)
	})
}
