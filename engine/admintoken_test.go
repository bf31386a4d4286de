package engine

import (
	"errors"
	"net/http"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
)

func TestOperatorKeysEndWithAdminToken(t *testing.T) {
	t.Parallel()
	o := testOptions(t, vfs.NewMem())
	o.Events.Target = new(receiver(t, func(http.ResponseWriter, *http.Request) {}))
	e := openEngine(t, o)
	key, text, err := e.CreateKey(t.Context(), OperatorAccount)
	if err != nil {
		t.Fatal(err)
	}
	reopen := func(what string, token *string, want error) {
		t.Helper()
		if err := e.Close(); err != nil {
			t.Fatal(err)
		}
		o.AdminToken = token
		e = openEngine(t, o)
		if _, err := e.Authenticate([]byte(text)); !errors.Is(err, want) {
			t.Errorf("%s: the key gives %v, want %v", what, err, want)
		}
	}
	reopen("data without a fingerprint", new("first"), nil)
	if keys, _ := e.Keys(t.Context(), OperatorAccount); len(keys) != 1 {
		t.Errorf("keys %+v, want only the API key", keys)
	}
	for _, k := range e.state().Directory().Keys(OperatorAccount) {
		if k.ID != key.ID && e.RevokeKey(t.Context(), OperatorAccount, k.ID) == nil {
			t.Error("the fingerprint can be revoked")
		}
	}
	reopen("a tool that does not know the token", nil, nil)
	o.Events.Target = nil
	reopen("token and events removed", new(""), ErrUnauthorized)
	reopen("the first token again", new("first"), ErrUnauthorized)
}
