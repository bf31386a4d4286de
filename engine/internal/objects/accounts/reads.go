package accounts

import (
	"crypto/sha256"
	"math"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

// Get returns an account, or ErrNotFound if it is unknown or deleted.
func (s *Service) Get(id account.ID) (account.Account, error) {
	a, ok := s.core.State().Directory().Account(id)
	if !ok {
		return account.Account{}, core.ErrNotFound
	}
	return a, nil
}

// List returns up to limit accounts with ids above after, in ascending order. next is the value of
// after for the next page, or 0 on the last page.
func (s *Service) List(after account.ID, limit int) (page []account.Account, next account.ID) {
	page, more := s.core.State().Directory().AccountsAfter(after, max(limit, 1))
	if more && len(page) > 0 {
		next = page[len(page)-1].ID
	}
	return page, next
}

// Named returns the accounts with a name, oldest first. It reads every account.
func (s *Service) Named(name string) []account.Account {
	all, _ := s.List(0, math.MaxInt)
	named := slices.DeleteFunc(all, func(a account.Account) bool { return a.Name != name })
	slices.SortStableFunc(named, func(a, b account.Account) int { return a.CreatedAt.Compare(b.CreatedAt) })
	return named
}

// IDs returns the ids of all accounts.
func (s *Service) IDs() []account.ID { return s.core.State().Directory().Accounts() }

// IsTrusted reports whether an account is trusted; see Account.Trusted.
func (s *Service) IsTrusted(id account.ID) bool {
	a, ok := s.core.State().Directory().Account(id)
	return ok && a.Trusted
}

// Domain returns an account's domain by its normalized name, or ErrNotFound.
func (s *Service) Domain(a account.ID, name string) (account.Domain, error) {
	d, ok := s.core.State().Directory().Domain(a, name)
	if !ok {
		return account.Domain{}, core.ErrNotFound
	}
	return d, nil
}

// Domains returns the domains of an account, oldest first.
func (s *Service) Domains(a account.ID) []account.Domain {
	return s.core.State().Directory().Domains(a)
}

// KeyHash returns the SHA-256 hash of an API key, unless the key has been revoked.
func (s *Service) KeyHash(a account.ID, id account.KeyID) ([sha256.Size]byte, bool) {
	k, ok := s.core.State().Directory().Key(a, id)
	return k.Hash, ok
}
