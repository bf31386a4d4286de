package accounts

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/internal/core"
)

// OperatorTokenPrefix begins the text of an operator token.
//
// Such a token is a key of the operator's account with this prefix. It is thus replicated like any
// key, and revoked when the admin token changes.
const OperatorTokenPrefix = "hp_oper_"

func isOperatorToken(k account.Key) bool {
	return k.Account == core.OperatorAccount && strings.HasPrefix(k.Prefix, OperatorTokenPrefix)
}

// OperatorTokens returns the operator tokens, oldest first.
func (s *Service) OperatorTokens() []Key { return s.list(core.OperatorAccount, isOperatorToken) }

// CreateOperatorToken is like CreateKey for a token that reads or backs up the whole server. The
// token belongs to OperatorAccount, which it creates if needed, and is revoked when
// Options.AdminToken changes.
func (s *Service) CreateOperatorToken(ctx context.Context, o account.KeyOptions) (Key, string, error) {
	if o.Scope == account.ScopeBackup && o.NoPayloads {
		return Key{}, "", &fanout.FieldError{Field: "payloads", Reason: "it is false, but a backup contains the payloads; leave it out"}
	}
	if err := s.checkOptions(&o, account.ScopeRead, account.ScopeBackup); err != nil {
		return Key{}, "", err
	}
	k, text, err := account.NewKey(rand.Reader, core.OperatorAccount, s.core.Timestamp())
	if err != nil {
		return Key{}, "", err
	}
	text = OperatorTokenPrefix + text[len(OperatorTokenPrefix):]
	k.Hash, k.Prefix, k.KeyOptions = account.HashKey([]byte(text)), text[:len(k.Prefix)], o

	s.operator.mu.Lock()
	defer s.operator.mu.Unlock()
	if err := s.prepareForToken(ctx); err != nil {
		return Key{}, "", err
	}
	return s.addKey(ctx, &k, text, isOperatorToken, "a server has at most %d operator tokens")
}

// prepareForToken makes sure that the operator's account exists, and has the fingerprint of the admin
// token. s.operator.mu must be held.
func (s *Service) prepareForToken(ctx context.Context) error {
	term, dir := s.core.Term(), s.core.State().Directory()
	if dir.IsDeleted(core.OperatorAccount) {
		return fmt.Errorf("%w: the operator's account was deleted and is still being swept", core.ErrOverloaded)
	}
	if !dir.Has(core.OperatorAccount) {
		if err := s.createOperator(ctx, term, s.operator.eventSecret); err != nil {
			return err
		}
	}
	if s.operator.adminToken == nil {
		return nil
	}
	return s.bindOperatorKeys(ctx, term, *s.operator.adminToken)
}

// RevokeOperatorToken revokes an operator token with immediate effect, or returns ErrNotFound.
func (s *Service) RevokeOperatorToken(ctx context.Context, id account.KeyID) error {
	return s.revoke(ctx, core.OperatorAccount, id, isOperatorToken, false)
}
