package accounts

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
)

// A Key is an API key without its secret.
type Key struct {
	ID        account.KeyID
	Prefix    string // first characters, for recognition
	CreatedAt time.Time
	LastUsed  time.Time // zero: never; a crash may forget the last hour
}

// Authenticate returns the account that owns an API key, or ErrUnauthorized.
func (s *Service) Authenticate(apiKey []byte) (account.ID, error) {
	a, k, ok := s.core.State().Directory().Authenticate(account.HashKey(apiKey))
	if !ok {
		return 0, core.ErrUnauthorized
	}
	s.lastUse.set(a, k, s.core.Now())
	return a, nil
}

// Keys returns the API keys of an account, oldest first.
func (s *Service) Keys(a account.ID) ([]Key, error) {
	keys := s.apiKeys(a)
	views := make([]Key, len(keys))
	for i, k := range keys {
		views[i] = Key{ID: k.ID, Prefix: k.Prefix, CreatedAt: k.CreatedAt, LastUsed: s.lastUse.get(k.ID, k.LastUsed)}
	}
	return views, nil
}

// CreateKey creates an API key and returns its text, which is not stored.
func (s *Service) CreateKey(ctx context.Context, a account.ID) (Key, string, error) {
	k, text, err := account.NewKey(rand.Reader, a, s.core.Timestamp())
	if err != nil {
		return Key{}, "", err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.core.Term()
	if !s.core.State().Directory().Has(a) {
		return Key{}, "", core.ErrNotFound // deleted concurrently
	}
	if len(s.apiKeys(a)) >= s.opts.KeysPerAccount {
		return Key{}, "", fmt.Errorf("%w: an account has at most %d keys", core.ErrTooMany, s.opts.KeysPerAccount)
	}
	if err := s.core.Propose(ctx, term, command.AppendCreateKey(nil, &k)); err != nil {
		return Key{}, "", err
	}
	return Key{ID: k.ID, Prefix: k.Prefix, CreatedAt: k.CreatedAt}, text, nil
}

// RevokeKey revokes an API key with immediate effect.
func (s *Service) RevokeKey(ctx context.Context, a account.ID, id account.KeyID) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	term := s.core.Term()
	for _, k := range s.apiKeys(a) {
		if k.ID == id {
			if err := s.core.Propose(ctx, term, command.AppendRevokeKey(nil, a, id)); err != nil {
				return err
			}
			s.lastUse.m.Delete(id)
			return nil
		}
	}
	return core.ErrNotFound
}

// apiKeys returns the API keys of an account, oldest first.
func (s *Service) apiKeys(a account.ID) []account.Key {
	return slices.DeleteFunc(s.core.State().Directory().Keys(a), isFingerprint)
}
