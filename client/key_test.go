package client_test

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/live"
	"github.com/harepost/harepost/test/must"
)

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
