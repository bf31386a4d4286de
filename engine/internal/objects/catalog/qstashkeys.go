package catalog

import (
	"context"
	"crypto/rand"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/internal/stored/record"
)

var keyPairKey = record.QStashKeys.Key()

// FindQStashKeys returns an account's signing keys, or nil. The caller must not modify them.
func (s *Service) FindQStashKeys(a account.ID) (*record.KeyPair, error) {
	return Shared(s, a, record.QStashKeys, "")
}

// QStashKeys returns an account's signing keys, and creates them if it has none.
func (s *Service) QStashKeys(ctx context.Context, a account.ID) (record.KeyPair, error) {
	if keys, err := s.FindQStashKeys(a); err != nil {
		return record.KeyPair{}, err
	} else if keys != nil {
		return *keys, nil
	}
	return writeKeyPair(ctx, s, a, false)
}

// RotateQStashKeys makes the next key the current one, and creates a new next key. It also applies
// to the pending deliveries.
func (s *Service) RotateQStashKeys(ctx context.Context, a account.ID) (record.KeyPair, error) {
	return writeKeyPair(ctx, s, a, true)
}

func writeKeyPair(ctx context.Context, s *Service, a account.ID, rotate bool) (keys record.KeyPair, err error) {
	s.changingKeys.Lock()
	defer s.changingKeys.Unlock()
	w, err := s.begin(ctx, a)
	if err != nil {
		return keys, err
	}
	old, err := s.FindQStashKeys(a)
	switch {
	case err != nil:
		return keys, err
	case old == nil:
		keys = record.KeyPair{Current: newSigningKey(), Next: newSigningKey()}
	case rotate:
		keys = record.KeyPair{Current: old.Next, Next: newSigningKey()}
	default:
		return *old, nil
	}
	w.urgent = true // a read must work on a full disk, and an account has only one pair
	if rotate {
		w.entry = audit.New(a, audit.QStashKeysRotated, a.String(), "")
	}
	if err = put(s.store, w, record.QStashKeys, keyPairKey, old, &keys); err == nil {
		err = s.commit(w)
	}
	if err != nil {
		return record.KeyPair{}, err
	}
	return keys, nil
}

// newSigningKey returns a key with 260 random bits. HS256 asks for at least 256.
func newSigningKey() string { return "sig_" + rand.Text() + rand.Text() }
