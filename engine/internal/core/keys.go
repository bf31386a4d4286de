package core

import (
	"fmt"

	"github.com/harepost/harepost/engine/account"
)

// An IdempotencyKey identifies the sends or messages that are duplicates of each other. Its holder
// in Core.Keys keeps it until the result of its command is known.
type IdempotencyKey struct {
	Account account.ID
	Hash    [16]byte
}

// WaitError wraps the error of a wait for a key, whose holder may still commit.
func WaitError(err error) error { return fmt.Errorf("%w: %w", ErrUnknown, err) }
