package accounts

import (
	"slices"
	"strconv"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
)

// describeNewAccount returns the audit entry of an account's creation, which includes its first key.
func describeNewAccount(a *account.Account, firstKey string) *audit.Entry {
	e := audit.New(a.ID, audit.AccountCreated, a.ID.String(), a.Name)
	e.Changes.Value("trusted", false, a.Trusted)
	e.Changes.Value("key", "", firstKey)
	return e
}

// describeKey returns the audit entry of the creation or revocation of a key or an operator token.
func describeKey(k Key, created bool) *audit.Entry {
	owner, creation, action := k.Account, audit.KeyCreated, audit.KeyRevoked
	if k.Operator {
		owner, creation, action = 0, audit.OperatorTokenCreated, audit.OperatorTokenRevoked
	}
	if !created {
		return audit.New(owner, action, k.ID.String(), k.Name)
	}
	e := audit.New(owner, creation, k.ID.String(), k.Name)
	e.Changes.Value("scope", "", k.Scope)
	e.Changes.Value("payloads", true, !k.NoPayloads)
	e.Changes.Value("expires_at", "", k.ExpiresAt)
	return e
}

// describeAccount returns the audit entry of an update, or nil if nothing has changed.
func describeAccount(old, a *account.Account) *audit.Entry {
	if !slices.Equal(old.Secrets, a.Secrets) {
		return audit.New(a.ID, audit.SigningSecretRotated, a.ID.String(), "")
	}
	e := audit.New(a.ID, audit.AccountUpdated, a.ID.String(), a.Name)
	e.Changes.Value("name", old.Name, a.Name)
	e.Changes.Value("rate_limit_per_minute", rateOf(old), rateOf(a))
	e.Changes.Value("suspended", old.Suspended, a.Suspended)
	e.Changes.Value("trusted", old.Trusted, a.Trusted)
	DescribePolicy(&e.Changes, "default_policy.", old.DefaultPolicy, a.DefaultPolicy)
	return e.IfChanged()
}

// rateOf returns an account's rate limit as the API has it: empty for the default, and 0 for none.
func rateOf(a *account.Account) string {
	if a.RatePerMinute == 0 {
		return ""
	}
	return strconv.Itoa(max(a.RatePerMinute, 0))
}
