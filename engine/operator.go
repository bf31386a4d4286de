package engine

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
)

// OperatorAccount is the reserved account that sends operator events. It is created at the first
// start with an events target. Other accounts get random ids that differ from it.
const OperatorAccount AccountID = 1

const operatorName = "operator"

// operatorSecrets are the current values of Options.AdminToken and EventOptions.Secret.
type operatorSecrets struct {
	mu          sync.Mutex // held while they are applied to the account; acquired before Service.mu
	adminToken  *string
	eventSecret string
}

// SetOperatorSecrets replaces Options.AdminToken and EventOptions.Secret. A leader applies
// them to the operator's account before it returns, a follower when it becomes the leader.
func (e *Engine) SetOperatorSecrets(ctx context.Context, adminToken, eventSecret string) error {
	if err := CheckSigningSecret(eventSecret); eventSecret != "" && err != nil {
		return fmt.Errorf("engine: events secret: %w", err)
	}
	e.operator.mu.Lock()
	e.operator.adminToken, e.operator.eventSecret = &adminToken, eventSecret
	e.operator.mu.Unlock()
	if term := e.term.Load(); term != 0 {
		return e.syncOperator(ctx, term)
	}
	return nil
}

// syncOperator brings the operator's account in line with the admin token and events secret.
func (e *Engine) syncOperator(ctx context.Context, term uint64) error {
	o := &e.operator
	o.mu.Lock()
	defer o.mu.Unlock()
	if err := e.ensureOperator(ctx, term, o.eventSecret); err != nil {
		return err
	}
	// Old keys are revoked first: they must not read the new secret.
	if o.adminToken != nil {
		if err := e.bindOperatorKeys(ctx, term, *o.adminToken); err != nil {
			return err
		}
	}
	return e.setEventSecret(ctx, o.eventSecret)
}

// ensureOperator creates the operator's account, without an API key, if events need it.
func (e *Engine) ensureOperator(ctx context.Context, term uint64, secret string) error {
	if e.opts.Events.Target == nil {
		return nil
	}
	dir := e.state().Directory()
	if dir.IsDeleted(OperatorAccount) {
		e.opts.Logger.Error("the operator's account was deleted and is still being swept: events are only logged until the next start")
		return nil
	}
	if !dir.Has(OperatorAccount) {
		return e.createOperator(ctx, term, secret)
	}
	return nil
}

// setEventSecret makes secret the only one that signs events; empty changes nothing.
func (e *Engine) setEventSecret(ctx context.Context, secret string) error {
	if e.opts.Events.Target == nil || !e.state().Directory().Has(OperatorAccount) {
		return nil
	}
	now, err := e.SigningSecret(ctx, OperatorAccount)
	if err != nil || secret == "" || now == secret {
		return err
	}
	_, err = e.changeAccount(ctx, OperatorAccount, func(owner Account) (Account, error) {
		kept, err := e.sealSecret(OperatorAccount, Secret{Text: secret, CreatedAt: e.now()})
		if err != nil {
			return owner, err
		}
		return owner.WithSecret(kept, 0, e.now())
	})
	return err
}

func (e *Engine) createOperator(ctx context.Context, term uint64, secret string) error {
	now := e.now()
	a, err := account.New(rand.Reader, operatorName, now)
	if err != nil {
		return err
	}
	a.ID, a.RatePerMinute = OperatorAccount, NoRateLimit // events have their own limit
	if secret != "" {
		a.Secrets[0].Text = secret
	}
	k, _, err := account.NewKey(rand.Reader, a.ID, now)
	if err != nil {
		return err
	}
	e.admin.Lock()
	err = e.addAccount(ctx, term, a, k)
	e.admin.Unlock()
	if err != nil {
		return fmt.Errorf("engine: create the operator's account: %w", err)
	}
	return e.RevokeKey(ctx, a.ID, k.ID)
}

// addAccount commits a new account. s.mu must be held.
func (e *Engine) addAccount(ctx context.Context, term uint64, a Account, k account.Key) error {
	if e.vault.keys != nil {
		if err := e.addDataKey(ctx, term, a.ID); err != nil {
			return err
		}
		kept, err := e.sealSecret(a.ID, a.Secrets[0])
		if err != nil {
			return err
		}
		a.Secrets = []Secret{kept}
	}
	return e.commits.propose(ctx, term, command.AppendCreateAccount(nil, &a, &k))
}

// isEventsHost reports whether the operator's account sends its events to host, which then needs no
// verified domain.
func (e *Engine) isEventsHost(a AccountID, host string) bool {
	return a == OperatorAccount && e.opts.Events.Target != nil && e.opts.Events.Target.Host == host
}

// CheckSigningSecret returns an error unless text is "whsec_" followed by 24 to 64 bytes in base64.
func CheckSigningSecret(text string) error {
	if !account.IsSecret(text) {
		return errors.New(`it is not "whsec_" and base64 of 24 to 64 bytes`)
	}
	return nil
}
