package engine

import (
	"errors"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
)

func TestRestrictedKeyIsNeverTakenForFull(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	e := openEngine(t, o)
	made, err := e.Accounts().Create(t.Context(), "a")
	if err != nil {
		t.Fatal(err)
	}
	a, end := made.Account.ID, time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)
	var field *fanout.FieldError
	if _, _, err := e.Accounts().CreateKey(t.Context(), a, KeyOptions{Scope: account.ScopeBackup}); !errors.As(err, &field) {
		t.Errorf("an account's key for backups: %v", err)
	}
	isFull := map[KeyOptions]bool{{Name: "a", ExpiresAt: end}: true, {Scope: account.ScopeRead}: false, {NoPayloads: true}: false}
	texts := map[KeyOptions]string{}
	for options := range isFull {
		if _, texts[options], err = e.Accounts().CreateKey(t.Context(), a, options); err != nil {
			t.Fatal(err)
		}
		e.AuthenticateKey([]byte(texts[options])) // closing then rewrites the key with its last use
	}
	if err := e.Close(); err != nil {
		t.Fatal(err)
	}
	e = openEngine(t, o)
	for options, text := range texts {
		if k, err := e.AuthenticateKey([]byte(text)); err != nil || k.KeyOptions != options || k.Account != a {
			t.Errorf("%+v: AuthenticateKey = %+v, %v", options, k, err)
		}
		_, err := e.Authenticate([]byte(text))
		if errors.Is(err, ErrUnauthorized) == isFull[options] {
			t.Errorf("%+v: Authenticate = %v", options, err)
		}
		if _, _, found := e.state().Directory().Authenticate(account.HashKey([]byte(text))); found {
			t.Errorf("%+v: the directory returns only the ids", options)
		}
	}
}

func TestKeyWithOptionsHasAVersionThatEarlierReleasesRefuse(t *testing.T) {
	for options, want := range map[KeyOptions]byte{
		{}: 2, {Name: "a"}: 3, {Scope: account.ScopeSend}: 3, {NoPayloads: true}: 3, {ExpiresAt: time.Unix(1, 0)}: 3,
	} {
		if got := (&account.Key{KeyOptions: options}).Append(nil)[0]; got != want {
			t.Errorf("%+v: version %d, want %d", options, got, want)
		}
	}
}

func TestOperatorTokenEndsWithAdminToken(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.AdminToken = new("first")
	e := openEngine(t, o) // without events, and so without the operator's account
	_, text, err := e.Accounts().CreateOperatorToken(t.Context(), KeyOptions{Scope: account.ScopeBackup})
	if err != nil {
		t.Fatal(err)
	}
	if k, err := e.AuthenticateKey([]byte(text)); err != nil || !k.Operator {
		t.Fatalf("AuthenticateKey = %+v, %v", k, err)
	}
	if err := e.Accounts().SetOperatorSecrets(t.Context(), "second", ""); err != nil {
		t.Fatal(err)
	}
	if _, err := e.AuthenticateKey([]byte(text)); !errors.Is(err, ErrUnauthorized) || len(e.Accounts().OperatorTokens()) > 0 {
		t.Errorf("after the change: %v, and the tokens %+v", err, e.Accounts().OperatorTokens())
	}
}
