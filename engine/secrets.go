package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
)

// A Rotation is the outcome of RotateSigningSecret.
type Rotation struct {
	SigningSecret    string    // the new secret
	PreviousExpireAt time.Time // when all earlier secrets have expired
}

// RotateSigningSecret creates a new signing secret. Earlier secrets expire within overlap. Until
// then each delivery carries a signature for every live secret, so receivers can switch one by one.
// An overlap of 0 revokes them immediately, as needed after a leak.
//
// It returns ErrNotFound, or ErrTooMany if the account has too many live secrets.
func (e *Engine) RotateSigningSecret(ctx context.Context, a AccountID, overlap time.Duration) (Rotation, error) {
	now := e.now()
	secret, err := account.NewSecret(rand.Reader, now)
	if err != nil {
		return Rotation{}, err
	}
	_, err = e.changeAccount(ctx, a, func(owner Account) (Account, error) {
		kept, err := e.sealSecret(a, secret)
		if err != nil {
			return owner, err
		}
		changed, err := owner.WithSecret(kept, overlap, now)
		if errors.Is(err, account.ErrTooManySecrets) {
			err = fmt.Errorf("%w: an account has at most %d live signing secrets; an overlap of 0 ends the earlier ones", ErrTooMany, account.MostSecrets)
		}
		return changed, err
	})
	if err != nil {
		return Rotation{}, err
	}
	return Rotation{SigningSecret: secret.Text, PreviousExpireAt: now.Add(max(overlap, 0))}, nil
}

// SigningSecret returns an account's newest signing secret.
func (e *Engine) SigningSecret(_ context.Context, a AccountID) (string, error) {
	owner, ok := e.state().Directory().Account(a)
	if !ok {
		return "", ErrNotFound
	}
	return e.openSecret(a, owner.Secrets[0].Text)
}

// changeAccount replaces an account with the result of change, or returns ErrNotFound.
func (e *Engine) changeAccount(ctx context.Context, a AccountID, change func(Account) (Account, error)) (Account, error) {
	e.admin.Lock()
	defer e.admin.Unlock()
	term := e.term.Load()
	owner, ok := e.state().Directory().Account(a)
	if !ok {
		return Account{}, ErrNotFound
	}
	changed, err := change(owner.WithoutEnded(e.now()))
	if err != nil {
		return Account{}, err
	}
	return changed, e.commits.propose(ctx, term, command.AppendPutAccount(nil, &changed))
}
