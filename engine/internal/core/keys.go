package core

import (
	"crypto/sha256"
	"fmt"

	"github.com/harepost/harepost/engine/account"
)

// An IdempotencyKey identifies the sends or messages that are duplicates of each other. Its holder
// in Core.Keys keeps it until the result of its command is known.
type IdempotencyKey struct {
	Account account.ID
	Hash    [16]byte
}

// SourceHash returns the idempotency hash of a source's message. app is the id or uid that it names.
func SourceHash(key, app string) [16]byte {
	sum := sha256.Sum256([]byte("source\x00" + key + "\x00" + app))
	return [16]byte(sum[:16])
}

// WaitError wraps the error of a wait for a key, whose holder may still commit.
func WaitError(err error) error { return fmt.Errorf("%w: %w", ErrUnknown, err) }
