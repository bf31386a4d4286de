package client_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

// A server before 0.3.0 ignores the fields of the request, and creates a full key.
func TestKeyThatTheServerDidNotRestrictIsRevoked(t *testing.T) {
	created := response{201, "", `{"id":"key_2","prefix":"hp_live_cd","created_at":"2026-06-10T14:22:10Z","api_key":"hp_live_cdef"}`}
	for body, o := range map[string]client.KeyOptions{
		`{"scope":"read"}`:                      {Scope: client.ScopeRead},
		`{"payloads":false}`:                    {NoPayloads: true},
		`{"expires_at":"2036-06-10T14:22:10Z"}`: {ExpiresAt: at("2036-06-10T14:22:10Z")},
	} {
		s := serve(t, created, response{204, "", ""})
		if made, err := s.client(client.Options{}).CreateKeyWith(t.Context(), o); !errors.Is(err, errors.ErrUnsupported) || made.APIKey != "" {
			t.Errorf("%s: %+v, %v", body, made, err)
		}
		s.wants(request{"POST /v1/keys", key, body}, request{"DELETE /v1/keys/key_2", key, ""})
	}

	c := serve(t, created, response{503, "", ""}, created).client(client.Options{})
	if _, err := c.CreateKeyWith(t.Context(), client.KeyOptions{NoPayloads: true}); err == nil || !strings.Contains(err.Error(), "revoke the unrestricted key key_2") {
		t.Errorf("after a failed revocation: %v", err)
	}
	_, err := c.CreateKeyWith(t.Context(), client.KeyOptions{Name: "ci", Scope: client.ScopeFull})
	must.NoError(t, err)
}

func checkRestrictedKeys(t *testing.T, c *client.Client) {
	expiry := time.Now().Add(24 * time.Hour).Truncate(time.Second)
	made, err := c.CreateKeyWith(t.Context(), client.KeyOptions{Name: "Ada", Scope: client.ScopeRead, NoPayloads: true, ExpiresAt: expiry})
	must.NoError(t, err)
	if made.Name != "Ada" || made.Scope != client.ScopeRead || *made.Payloads || !made.ExpiresAt.Equal(expiry) || made.Expired {
		t.Errorf("created %+v", made.Key)
	}
	must.NoError(t, c.ForceDeleteKey(t.Context(), made.ID))
}

func checkOperatorTokens(t *testing.T, operator *client.Client) {
	ctx := t.Context()
	made, err := operator.CreateOperatorToken(ctx, client.KeyOptions{Name: "nightly", Scope: client.ScopeBackup})
	must.NoError(t, err)
	tokens, err := operator.OperatorTokens(ctx)
	same(t, tokens, err, []client.Key{made.Key})
	nightly, err := client.New(live.Shared().URL, "", client.Options{AdminToken: made.Token})
	must.NoError(t, err)
	defer nightly.CloseIdleConnections()
	must.NoError(t, nightly.Backup(ctx, io.Discard))
	must.NoError(t, operator.DeleteOperatorToken(ctx, made.ID))
	if err := nightly.Backup(ctx, io.Discard); !errors.Is(err, client.ErrUnauthorized) {
		t.Errorf("with a revoked token: %v", err)
	}
}
