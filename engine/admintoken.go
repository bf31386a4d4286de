package engine

import (
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/harepost/harepost/engine/account"
	"github.com/harepost/harepost/engine/command"
)

// The admin token can create API keys of the operator's account, so those keys must not
// outlive it. The account stores a fingerprint of the token to notice a change, also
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
func fingerprint(token string, id KeyID) (sum [sha256.Size]byte, err error) {
	derived, err := pbkdf2.Key(sha256.New, token, []byte(id.String()), fingerprintRounds, len(sum))
	copy(sum[:], derived)
	return sum, err
}

// apiKeys returns the API keys of an account, oldest first.
func (e *Engine) apiKeys(a AccountID) []account.Key {
	return slices.DeleteFunc(slices.Clone(e.state().Directory().Keys(a)), isFingerprint)
}

// bindOperatorKeys stores the token's fingerprint, and revokes the keys of another token.
// Keys that are older than the first fingerprint stay.
func (e *Engine) bindOperatorKeys(ctx context.Context, term uint64, token string) error {
	e.admin.Lock()
	defer e.admin.Unlock()
	dir := e.state().Directory()
	if !dir.Has(OperatorAccount) {
		return nil
	}
	records := dir.Keys(OperatorAccount)
	if i := slices.IndexFunc(records, isFingerprint); i >= 0 {
		old := records[i]
		if sum, err := fingerprint(token, old.ID); err != nil || sum == old.Hash {
			return err
		}
		// The old fingerprint goes last, so that the work resumes after a crash.
		keys := e.apiKeys(OperatorAccount)
		for _, k := range append(keys, old) {
			if err := e.commits.propose(ctx, term, command.AppendRevokeKey(nil, OperatorAccount, k.ID)); err != nil {
				return fmt.Errorf("engine: revoke %s of the operator's account: %w", k.ID, err)
			}
			e.lastUse.m.Delete(k.ID)
		}
		e.opts.Logger.Warn("the admin token has changed: the keys of the operator's account are revoked; if the old token leaked, replace the events secret too", "keys", len(keys))
	}
	k, _, err := account.NewKey(rand.Reader, OperatorAccount, e.now())
	if err != nil {
		return err
	}
	k.Prefix = fingerprintPrefix
	if k.Hash, err = fingerprint(token, k.ID); err != nil {
		return err
	}
	return e.commits.propose(ctx, term, command.AppendCreateKey(nil, &k))
}
