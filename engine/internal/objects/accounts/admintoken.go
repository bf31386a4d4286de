package accounts

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/audit"
	"github.com/harepost/harepost/engine/command"
	"github.com/harepost/harepost/engine/internal/core"
)

// The admin token can create operator tokens and API keys of the operator's account, so these must
// not outlive it. The account stores a fingerprint of the token to notice a change, also
// across restarts and leaders. The fingerprint has the form of a key record, which nodes
// of every release can apply. No text hashes to it, and it cannot be listed or revoked.
const (
	fingerprintPrefix = "admin-token" // Key.Prefix; API keys have "hp_live_..."

	// fingerprintRounds slows down guessing the token from a backup. A new leader
	// computes them once before it serves.
	fingerprintRounds = 100_000
)

func isFingerprint(k account.Key) bool { return k.Prefix == fingerprintPrefix }

// fingerprint hashes an admin token, salted with the id of its record.
func fingerprint(token string, id account.KeyID) (sum [sha256.Size]byte, err error) {
	derived, err := pbkdf2.Key(sha256.New, token, []byte(id.String()), fingerprintRounds, len(sum))
	copy(sum[:], derived)
	return sum, err
}

// bindOperatorKeys stores the token's fingerprint, and revokes the keys of another token.
// Keys that are older than the first fingerprint stay.
func (s *Service) bindOperatorKeys(ctx context.Context, term uint64, token string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	dir := s.core.State().Directory()
	if !dir.Has(core.OperatorAccount) {
		return nil
	}
	records := dir.Keys(core.OperatorAccount)
	if i := slices.IndexFunc(records, isFingerprint); i >= 0 {
		old := records[i]
		if sum, err := fingerprint(token, old.ID); err != nil || sum == old.Hash {
			return err
		}
		// The old fingerprint is deleted last, so that the work resumes after a crash.
		keys := slices.DeleteFunc(records, isFingerprint)
		for _, k := range append(keys, old) {
			e := describeKey(s.view(&k), false)
			if isFingerprint(k) {
				e = audit.OfServer(audit.AdminTokenReplaced, "")
			}
			if err := s.core.ProposeChange(ctx, term, command.AppendRevokeKey(nil, core.OperatorAccount, k.ID), e); err != nil {
				return fmt.Errorf("engine: revoke %s of the operator's account: %w", k.ID, err)
			}
			s.lastUse.m.Delete(k.ID)
		}
		s.core.Logger.Warn("the admin token has changed: the operator tokens and the keys of the operator's account are revoked; if the old token leaked, replace the events secret too", "keys", len(keys))
	}
	k, _, err := account.NewKey(rand.Reader, core.OperatorAccount, s.core.Timestamp())
	if err != nil {
		return err
	}
	k.Prefix = fingerprintPrefix
	if k.Hash, err = fingerprint(token, k.ID); err != nil {
		return err
	}
	return s.core.Propose(ctx, term, command.AppendCreateKey(nil, &k))
}
