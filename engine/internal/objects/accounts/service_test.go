package accounts

import (
	"errors"
	"testing"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/internal/coretest"
	"github.com/harepost/harepost/engine/internal/objects/vault"
)

func newService(t *testing.T, o Options) *Service {
	c := coretest.New(t)
	return New(c, vault.New(c, nil), o)
}

func TestKeyAuthenticatesUntilAccountIsDeleted(t *testing.T) {
	deleted := 0
	s := newService(t, Options{KeysPerAccount: 1, Deleted: func() { deleted++ }})
	created, err := s.Create(t.Context(), "test")
	if err != nil {
		t.Fatal(err)
	}
	a := created.Account.ID
	if got, err := s.Authenticate([]byte(created.APIKey)); err != nil || got != a {
		t.Errorf("Authenticate = %s, %v; want %s", got, err, a)
	}
	if _, _, err := s.CreateKey(t.Context(), a, account.KeyOptions{}); !errors.Is(err, core.ErrTooMany) {
		t.Errorf("key above the limit: %v, want ErrTooMany", err)
	}
	if err := s.Delete(t.Context(), a); err != nil || deleted != 1 {
		t.Fatalf("DeleteAccount: %v, with %d notifications; want 1", err, deleted)
	}
	if _, err := s.Authenticate([]byte(created.APIKey)); !errors.Is(err, core.ErrUnauthorized) {
		t.Errorf("key of a deleted account: %v, want ErrUnauthorized", err)
	}
}
