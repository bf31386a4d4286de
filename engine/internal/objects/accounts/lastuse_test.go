package accounts

import (
	"testing"
	"time"

	"github.com/harepost/harepost/engine/account"
)

// Forgetting revoked keys bounds the memory for last-use times.
func TestLastUseForgetsRevokedKeys(t *testing.T) {
	s := newService(t, Options{})
	s.lastUse.set(1, 2, time.Now())
	if uses := s.changedUses(); len(uses) != 0 {
		t.Errorf("uses of an unknown key: %v", uses)
	}
	if _, ok := s.lastUse.m.Load(account.KeyID(2)); ok {
		t.Error("an unknown key is still tracked")
	}
}
