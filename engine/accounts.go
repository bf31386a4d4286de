package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/transport"
)

// Authenticate returns the account that owns an API key, or ErrUnauthorized.
func (e *Engine) Authenticate(apiKey []byte) (AccountID, error) {
	a, k, ok := e.state().Directory().Authenticate(account.HashKey(apiKey))
	if !ok {
		return 0, ErrUnauthorized
	}
	e.lastUse.set(a, k, e.opts.Now())
	return a, nil
}

// CreateAccount creates an account with a key and a signing secret.
func (e *Engine) CreateAccount(ctx context.Context, name string) (NewAccount, error) {
	return e.createAccount(ctx, name, false)
}

// CreateTrustedAccount creates an account with Account.Trusted set. It returns an [*UpgradeError]
// while a node of the cluster runs a release without trusted accounts.
func (e *Engine) CreateTrustedAccount(ctx context.Context, name string) (NewAccount, error) {
	return e.createAccount(ctx, name, true)
}

func (e *Engine) createAccount(ctx context.Context, name string, trusted bool) (NewAccount, error) {
	now := e.now()
	a, err := account.New(rand.Reader, name, now)
	if err != nil {
		return NewAccount{}, err
	}
	if a.Trusted = trusted; trusted {
		if err := e.checkTrustSupported(); err != nil {
			return NewAccount{}, err
		}
	}
	k, text, err := account.NewKey(rand.Reader, a.ID, now)
	if err != nil {
		return NewAccount{}, err
	}
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	made := NewAccount{Account: a, APIKey: text, SigningSecret: a.Secrets[0].Text}
	if err := e.addAccount(ctx, term, a, k); err != nil {
		return NewAccount{}, err
	}
	return made, nil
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

// An AccountChange describes an update of an account. Nil fields are left unchanged.
type AccountChange struct {
	Name          *string
	RatePerMinute *int // 0 restores the server's default; NoRateLimit removes the limit
	Suspended     *bool
	Trusted       *bool // see Account.Trusted
}

// checkTrustSupported returns an error unless every node supports trusted accounts.
func (e *Engine) checkTrustSupported() error { return e.requireProtocol(2, "trusted accounts") }

// Trusted reports whether an account is trusted, see Account.Trusted.
func (e *Engine) Trusted(id AccountID) bool {
	a, ok := e.state().Directory().Account(id)
	return ok && a.Trusted
}

// NoRateLimit is the RatePerMinute that exempts an account from the server's default limit.
const NoRateLimit = account.NoRateLimit

// ChangeAccount updates an account and returns the result. It returns ErrNotFound for an unknown
// account, and refuses a rate below NoRateLimit or above MaxRatePerMinute.
//
// While an account is suspended, its sends are refused and its pending deliveries wait without
// using up attempts. It can still read deliveries and manage keys.
func (e *Engine) ChangeAccount(ctx context.Context, id AccountID, c AccountChange) (Account, error) {
	return e.changeAccount(ctx, id, func(a Account) (Account, error) {
		if c.Name != nil {
			a.Name = *c.Name
		}
		if c.RatePerMinute != nil {
			if *c.RatePerMinute < NoRateLimit || *c.RatePerMinute > MaxRatePerMinute {
				return a, fmt.Errorf("engine: a rate of %d a minute is not within %d and %d", *c.RatePerMinute, NoRateLimit, MaxRatePerMinute)
			}
			a.RatePerMinute = *c.RatePerMinute
		}
		if c.Suspended != nil {
			a.Suspended = *c.Suspended
		}
		if c.Trusted != nil {
			a.Trusted = *c.Trusted
		}
		if a.Trusted {
			return a, e.checkTrustSupported()
		}
		return a, nil
	})
}

// DeleteAccount deletes an account, or returns ErrNotFound. Its keys, domains and signing secrets
// are deleted immediately, and no new attempt starts. Its deliveries are dropped in the background,
// in bounded steps that resume after a restart. Its idempotency keys expire as usual.
func (e *Engine) DeleteAccount(ctx context.Context, id AccountID) error {
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	if !e.state().Directory().Has(id) {
		return ErrNotFound
	}
	if err := e.commits.propose(ctx, term, command.AppendDeleteAccount(nil, id, e.now().UnixMilli())); err != nil {
		return err
	}
	e.sweepSoon()
	return nil
}

// Keys returns the API keys of an account, oldest first.
func (e *Engine) Keys(_ context.Context, a AccountID) ([]Key, error) {
	keys := e.apiKeys(a)
	views := make([]Key, len(keys))
	for i, k := range keys {
		views[i] = Key{ID: k.ID, Prefix: k.Prefix, CreatedAt: k.CreatedAt, LastUsed: e.lastUse.get(k.ID, k.LastUsed)}
	}
	return views, nil
}

// CreateKey creates an API key and returns its text, which is not stored. It returns ErrTooMany if
// the account already has Options.KeysPerAccount keys.
func (e *Engine) CreateKey(ctx context.Context, a AccountID) (Key, string, error) {
	k, text, err := account.NewKey(rand.Reader, a, e.now())
	if err != nil {
		return Key{}, "", err
	}
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	if !e.state().Directory().Has(a) {
		return Key{}, "", ErrNotFound // deleted concurrently
	}
	if len(e.apiKeys(a)) >= e.opts.KeysPerAccount {
		return Key{}, "", fmt.Errorf("%w: an account has at most %d keys", ErrTooMany, e.opts.KeysPerAccount)
	}
	if err := e.commits.propose(ctx, term, command.AppendCreateKey(nil, &k)); err != nil {
		return Key{}, "", err
	}
	return Key{ID: k.ID, Prefix: k.Prefix, CreatedAt: k.CreatedAt}, text, nil
}

// RevokeKey revokes an API key with immediate effect. It returns ErrNotFound if the account has no
// such key.
func (e *Engine) RevokeKey(ctx context.Context, a AccountID, id KeyID) error {
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	for _, k := range e.apiKeys(a) {
		if k.ID == id {
			if err := e.commits.propose(ctx, term, command.AppendRevokeKey(nil, a, id)); err != nil {
				return err
			}
			e.lastUse.m.Delete(id)
			return nil
		}
	}
	return ErrNotFound
}

// Accounts returns the ids of all accounts.
func (e *Engine) Accounts() []AccountID { return e.state().Directory().Accounts() }

// AddDomain adds a destination domain, given its normalized name. If the account already has the
// domain, AddDomain returns it and created is false.
func (e *Engine) AddDomain(ctx context.Context, a AccountID, name string) (d Domain, created bool, err error) {
	fresh, err := account.NewDomain(rand.Reader, a, name, e.now())
	if err != nil {
		return Domain{}, false, err
	}
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	dir := e.state().Directory()
	if !dir.Has(a) {
		return Domain{}, false, ErrNotFound // deleted concurrently
	}
	if d, ok := dir.Domain(a, name); ok {
		return d, false, nil
	}
	if len(dir.Domains(a)) >= e.opts.DomainsPerAccount {
		return Domain{}, false, fmt.Errorf("%w: an account has at most %d domains", ErrTooMany, e.opts.DomainsPerAccount)
	}
	if err := e.commits.propose(ctx, term, command.AppendPutDomain(nil, &fresh)); err != nil {
		return Domain{}, false, err
	}
	return fresh, true, nil
}

// LooksUp reports whether the server resolves a host name. It resolves names of private networks
// only if private addresses are allowed.
func (e *Engine) LooksUp(host string) bool {
	_, err := e.opts.Transport.CheckKnown(host, 443)
	blocked, ok := errors.AsType[*transport.BlockedError](err)
	return !ok || blocked.Address.IsValid()
}

// Prefixes of the name and the value of the TXT record that proves ownership of a domain.
const (
	ChallengeLabel  = "_harepost-challenge."
	ChallengePrefix = "harepost-verify="
)

// VerifyDomain marks a domain as verified if its TXT record exists. A verified domain is not
// checked again. The error is ErrNotFound, or a [*DomainPendingError] that describes the result of
// the lookup.
func (e *Engine) VerifyDomain(ctx context.Context, a AccountID, name string) (Domain, error) {
	d, ok := e.state().Directory().Domain(a, name)
	if !ok {
		return Domain{}, ErrNotFound
	}
	if !d.VerifiedAt.IsZero() {
		return d, nil
	}
	// The lookup may be slow, so it runs without the lock.
	records, err := e.opts.Transport.LookupTXT(ctx, ChallengeLabel+name)
	if err != nil {
		return Domain{}, &DomainPendingError{Domain: d, Detail: lookupDetail(name, err)}
	}
	if !contains(records, ChallengePrefix+d.Token) {
		return Domain{}, &DomainPendingError{Domain: d, Detail: fmt.Sprintf(
			"%s%s has %d TXT records, none of them %s%s", ChallengeLabel, name, len(records), ChallengePrefix, d.Token)}
	}
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	now, ok := e.state().Directory().Domain(a, name)
	if !ok || now.Token != d.Token {
		return Domain{}, ErrNotFound // deleted meanwhile
	}
	if !now.VerifiedAt.IsZero() {
		return now, nil
	}
	now.VerifiedAt = e.now()
	if err := e.commits.propose(ctx, term, command.AppendPutDomain(nil, &now)); err != nil {
		return Domain{}, err
	}
	return now, nil
}

// lookupDetail explains a failed lookup to the customer. It omits the name server's address, which
// would reveal the operator's network.
func lookupDetail(name string, err error) string {
	var lookup *transport.LookupError
	if errors.As(err, &lookup) {
		if lookup.NotFound {
			return fmt.Sprintf("%s%s has no TXT record yet", ChallengeLabel, name)
		}
		err = lookup.Err
	}
	reason := err.Error()
	var network net.Error
	if errors.As(err, &network) {
		reason = "no name server could be reached"
		if network.Timeout() {
			reason = "no name server answered in time"
		}
	}
	return fmt.Sprintf("looking up %s%s failed: %s", ChallengeLabel, name, reason)
}

func contains(records []string, want string) bool {
	for _, r := range records {
		if strings.TrimSpace(r) == want {
			return true
		}
	}
	return false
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
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	if _, ok := e.state().Directory().Domain(a, name); !ok {
		return ErrNotFound
	}
	return e.commits.propose(ctx, term, command.AppendDeleteDomain(nil, a, name))
}

// now returns the current time as it is stored: in UTC and whole milliseconds.
func (e *Engine) now() time.Time { return e.opts.Now().UTC().Truncate(time.Millisecond) }
