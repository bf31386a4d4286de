package accounts

import (
	"context"
	"crypto/rand"
	"fmt"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/internal/core"
)

const operatorName = "operator"

// operatorSecrets are the current values of Options.AdminToken and Options.EventSecret.
type operatorSecrets struct {
	mu          sync.Mutex // held while they are applied to the account; acquired before Service.mu
	adminToken  *string
	eventSecret string
}

// SetOperatorSecrets replaces Options.AdminToken and Options.EventSecret. A leader applies
// them to the operator's account before it returns, a follower when it becomes the leader.
func (s *Service) SetOperatorSecrets(ctx context.Context, adminToken, eventSecret string) error {
	if err := CheckSigningSecret(eventSecret); eventSecret != "" && err != nil {
		return fmt.Errorf("engine: events secret: %w", err)
	}
	s.operator.mu.Lock()
	s.operator.adminToken, s.operator.eventSecret = &adminToken, eventSecret
	s.operator.mu.Unlock()
	if term := s.core.Term(); term != 0 {
		return s.SyncOperator(ctx, term)
	}
	return nil
}

// SyncOperator brings the operator's account in line with the admin token and events secret.
func (s *Service) SyncOperator(ctx context.Context, term uint64) error {
	o := &s.operator
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := s.ensureOperator(ctx, term, o.eventSecret); err != nil {
		return err
	}
	// Old keys are revoked first: they must not read the new secret.
	if o.adminToken != nil {
		if err := s.bindOperatorKeys(ctx, term, *o.adminToken); err != nil {
			return err
		}
	}
	return s.setEventSecret(ctx, o.eventSecret)
}

// ensureOperator creates the operator's account, without an API key, if events need it.
func (s *Service) ensureOperator(ctx context.Context, term uint64, secret string) error {
	if !s.opts.SendsEvents {
		return nil
	}
	dir := s.core.State().Directory()
	if dir.IsDeleted(core.OperatorAccount) {
		s.core.Logger.Error("the operator's account was deleted and is still being swept: events are only logged until the next start")
		return nil
	}
	if !dir.Has(core.OperatorAccount) {
		return s.createOperator(ctx, term, secret)
	}
	return nil
}

// setEventSecret makes secret the only one that signs events; empty changes nothing.
func (s *Service) setEventSecret(ctx context.Context, secret string) error {
	if !s.opts.SendsEvents || !s.core.State().Directory().Has(core.OperatorAccount) {
		return nil
	}
	current, err := s.SigningSecret(core.OperatorAccount)
	if err != nil || secret == "" || current == secret {
		return err
	}
	_, err = s.changeAccount(ctx, core.OperatorAccount, func(owner account.Account) (account.Account, error) {
		sealed, err := s.vault.SealSecret(core.OperatorAccount, account.Secret{Text: secret, CreatedAt: s.core.Timestamp()})
		if err != nil {
			return owner, err
		}
		return owner.WithSecret(sealed, 0, s.core.Timestamp())
	})
	return err
}

func (s *Service) createOperator(ctx context.Context, term uint64, secret string) error {
	now := s.core.Timestamp()
	a, err := account.New(rand.Reader, operatorName, now)
	if err != nil {
		return err
	}
	a.ID, a.RatePerMinute = core.OperatorAccount, account.NoRateLimit // events have their own limit
	if secret != "" {
		a.Secrets[0].Text = secret
	}
	return s.addWithoutKey(ctx, term, a)
}
