package engine

import (
	"context"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
)

// NoRateLimit is the RatePerMinute that exempts an account from the server's default limit.
const NoRateLimit = account.NoRateLimit

// MaxRatePerMinute is the highest rate limit. Higher values are clamped.
const MaxRatePerMinute = admission.MaxRatePerMinute

// NewAccount is the result of CreateAccount. The API key cannot be read again, because only its
// hash is stored.
type NewAccount = accounts.NewAccount

// An AccountChange describes an update of an account. Nil fields are left unchanged.
type AccountChange = accounts.AccountChange

// A Rotation is the outcome of RotateSigningSecret or SetSigningSecret.
type Rotation = accounts.Rotation

// CreateAccount creates an account with a key and a signing secret.
func (e *Engine) CreateAccount(ctx context.Context, name string) (NewAccount, error) {
	return e.accounts.CreateAccount(ctx, name)
}

// CreateTrustedAccount creates an account with Account.Trusted set. It returns an [*UpgradeError]
// while a node of the cluster runs a release without trusted accounts.
func (e *Engine) CreateTrustedAccount(ctx context.Context, name string) (NewAccount, error) {
	return e.accounts.CreateTrustedAccount(ctx, name)
}

// Account returns an account, or ErrNotFound if it is unknown or deleted.
func (e *Engine) Account(_ context.Context, id AccountID) (Account, error) {
	a, ok := e.state().Directory().Account(id)
	if !ok {
		return Account{}, ErrNotFound
	}
	return a, nil
}

// ListAccounts returns up to limit accounts with ids above after, in ascending order. next is the
// value of after for the next page, or 0 on the last page.
func (e *Engine) ListAccounts(_ context.Context, after AccountID, limit int) (accounts []Account, next AccountID, err error) {
	accounts, more := e.state().Directory().AccountsAfter(after, max(limit, 1))
	if more && len(accounts) > 0 {
		next = accounts[len(accounts)-1].ID
	}
	return accounts, next, nil
}

// Trusted reports whether an account is trusted; see Account.Trusted.
func (e *Engine) Trusted(id AccountID) bool {
	a, ok := e.state().Directory().Account(id)
	return ok && a.Trusted
}

// ChangeAccount updates an account and returns the result. It returns ErrNotFound for an unknown
// account, and refuses a rate below NoRateLimit or above MaxRatePerMinute.
//
// While an account is suspended, its sends are refused and its pending deliveries wait without
// using up attempts. It can still read deliveries and manage keys.
func (e *Engine) ChangeAccount(ctx context.Context, id AccountID, c AccountChange) (Account, error) {
	return e.accounts.ChangeAccount(ctx, id, c)
}

// ChangeDefaultPolicy replaces Account.DefaultPolicy with the result of change. Both may be nil.
// change runs under a lock, so it must not call the engine, and must not modify its argument.
// Deliveries keep the policy with which they were accepted.
//
// Besides change's error, it returns ErrNotFound, or an [*UpgradeError] while a node's release is
// not known and the data is still as release 0.2.0 has left it.
func (e *Engine) ChangeDefaultPolicy(ctx context.Context, id AccountID, change func(*Policy) (*Policy, error)) error {
	return e.accounts.ChangeDefaultPolicy(ctx, id, change)
}

// DeleteAccount deletes an account, or returns ErrNotFound. Its keys, domains and signing secrets
// are deleted immediately, and no new attempt starts. Its deliveries are dropped in the background,
// in bounded steps that resume after a restart. Its idempotency keys expire as usual.
func (e *Engine) DeleteAccount(ctx context.Context, id AccountID) error {
	return e.accounts.DeleteAccount(ctx, id)
}

// Accounts returns the ids of all accounts.
func (e *Engine) Accounts() []AccountID {
	return e.state().Directory().Accounts()
}

// RotateSigningSecret creates a new signing secret. Earlier secrets expire within overlap. Until
// then each delivery carries a signature for every live secret, so receivers can switch one by one.
// An overlap of 0 revokes them immediately, as needed after a leak.
//
// It returns ErrNotFound, or ErrTooMany if the account has too many live secrets.
func (e *Engine) RotateSigningSecret(ctx context.Context, a AccountID, overlap time.Duration) (Rotation, error) {
	return e.accounts.RotateSigningSecret(ctx, a, overlap)
}

// SetSigningSecret is RotateSigningSecret with a given secret, which must pass [CheckSigningSecret].
// Repeating it changes nothing, except that a shorter overlap ends the earlier secrets sooner.
func (e *Engine) SetSigningSecret(ctx context.Context, a AccountID, secret string, overlap time.Duration) (Rotation, error) {
	return e.accounts.SetSigningSecret(ctx, a, secret, overlap)
}

// SigningSecret returns an account's newest signing secret.
func (e *Engine) SigningSecret(_ context.Context, a AccountID) (string, error) {
	return e.accounts.SigningSecret(a)
}

// CheckSigningSecret returns an error unless text is "whsec_" followed by 24 to 64 bytes in base64.
func CheckSigningSecret(text string) error { return accounts.CheckSigningSecret(text) }

// Prefixes of the name and the value of the TXT record that proves ownership of a domain.
const (
	ChallengeLabel  = accounts.ChallengeLabel
	ChallengePrefix = accounts.ChallengePrefix
)

// A DomainPendingError reports why a domain could not be verified yet.
type DomainPendingError = accounts.DomainPendingError

// AddDomain adds a destination domain, given its normalized name. If the account already has the
// domain, AddDomain returns it and created is false.
func (e *Engine) AddDomain(ctx context.Context, a AccountID, name string) (d Domain, created bool, err error) {
	return e.accounts.AddDomain(ctx, a, name)
}

// VerifyDomain marks a domain as verified if its TXT record exists. A verified domain is not
// checked again. The error is ErrNotFound, or a [*DomainPendingError] that describes the result of
// the lookup.
func (e *Engine) VerifyDomain(ctx context.Context, a AccountID, name string) (Domain, error) {
	return e.accounts.VerifyDomain(ctx, a, name)
}

// Domain returns an account's domain by its normalized name, or ErrNotFound.
func (e *Engine) Domain(_ context.Context, a AccountID, name string) (Domain, error) {
	d, ok := e.state().Directory().Domain(a, name)
	if !ok {
		return Domain{}, ErrNotFound
	}
	return d, nil
}

// Domains returns the domains of an account, oldest first.
func (e *Engine) Domains(_ context.Context, a AccountID) ([]Domain, error) {
	return e.state().Directory().Domains(a), nil
}

// DeleteDomain removes a domain. Pending deliveries to it are rejected when their next attempt is
// due.
func (e *Engine) DeleteDomain(ctx context.Context, a AccountID, name string) error {
	return e.accounts.DeleteDomain(ctx, a, name)
}
