package engine

import (
	"context"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/limits/admission"
	"github.com/harepost/harepost/engine/internal/objects/accounts"
)

// NoRateLimit is the RatePerMinute that exempts an account from the server's default limit.
const NoRateLimit = account.NoRateLimit

// MaxRatePerMinute is the highest rate limit. Higher values are clamped.
const MaxRatePerMinute = admission.MaxRatePerMinute

// NewAccount is a created account. The API key cannot be read again, because only its
// hash is stored.
type NewAccount = accounts.NewAccount

// AccountOptions configure a new account.
type AccountOptions = accounts.CreateOptions

// A NameInUseError reports that another account has a name.
type NameInUseError = accounts.NameInUseError

// An AccountChange describes an update of an account. Nil fields are left unchanged.
type AccountChange = accounts.AccountChange

// CreateTrustedAccount creates an account with Account.Trusted set.
func (e *Engine) CreateTrustedAccount(ctx context.Context, name string) (NewAccount, error) {
	return e.accounts.CreateWith(ctx, name, AccountOptions{Trusted: true})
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
