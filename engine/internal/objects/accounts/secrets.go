package accounts

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

// A Rotation is the outcome of RotateSigningSecret or SetSigningSecret.
type Rotation struct {
	SigningSecret    string    // the new secret
	PreviousExpireAt time.Time // when all earlier secrets have expired
}

// RotateSigningSecret creates a new signing secret. Earlier secrets expire within overlap. Until
// then each delivery carries a signature for every live secret, so receivers can switch one by one.
// An overlap of 0 revokes them immediately, as needed after a leak.
//
// It returns ErrNotFound, or ErrTooMany if the account has too many live secrets.
func (s *Service) RotateSigningSecret(ctx context.Context, a account.ID, overlap time.Duration) (Rotation, error) {
	secret, err := account.NewSecret(rand.Reader, s.core.Timestamp())
	if err != nil {
		return Rotation{}, err
	}
	return s.SetSigningSecret(ctx, a, secret.Text, overlap)
}

// SetSigningSecret is RotateSigningSecret with a given secret, which must pass [CheckSigningSecret].
// Repeating it changes nothing, except that a shorter overlap ends the earlier secrets sooner.
func (s *Service) SetSigningSecret(ctx context.Context, a account.ID, text string, overlap time.Duration) (Rotation, error) {
	if err := CheckSigningSecret(text); err != nil {
		return Rotation{}, fmt.Errorf("engine: signing secret: %w", err)
	}
	now := s.core.Timestamp()
	_, err := s.changeAccount(ctx, a, func(owner account.Account) (account.Account, error) {
		newest, err := s.vault.SealSecret(a, account.Secret{Text: text, CreatedAt: now})
		if err != nil {
			return owner, err
		}
		var others []account.Secret
		for i, old := range owner.Secrets {
			// A secret that cannot be opened counts as another, so that it can be replaced.
			if plain, _ := s.vault.OpenSecret(a, old.Text); plain != text {
				others = append(others, old)
			} else if i == 0 {
				newest = old
			}
		}
		owner.Secrets = others
		changed, err := owner.WithSecret(newest, overlap, now)
		if errors.Is(err, account.ErrTooManySecrets) {
			err = fmt.Errorf("%w: an account has at most %d live signing secrets; an overlap of 0 ends the earlier ones", core.ErrTooMany, account.MaxSecrets)
		}
		return changed, err
	})
	if err != nil {
		return Rotation{}, err
	}
	return Rotation{SigningSecret: text, PreviousExpireAt: now.Add(max(overlap, 0))}, nil
}

// SigningSecret returns an account's newest signing secret.
func (s *Service) SigningSecret(a account.ID) (string, error) {
	owner, ok := s.core.State().Directory().Account(a)
	if !ok {
		return "", core.ErrNotFound
	}
	return s.vault.OpenSecret(a, owner.Secrets[0].Text)
}

// CheckSigningSecret returns an error unless text is "whsec_" followed by 24 to 64 bytes in base64.
func CheckSigningSecret(text string) error {
	if !account.IsSecret(text) {
		return errors.New(`it is not "whsec_" and base64 of 24 to 64 bytes`)
	}
	return nil
}
