package engine

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/engine/internal/core"
	"github.com/harepost/harepost/engine/state"
)

// Errors that callers branch on.
var (
	ErrNotFound     = core.ErrNotFound // absent, or another account's
	ErrUnauthorized = core.ErrUnauthorized
	ErrOverloaded   = core.ErrOverloaded // nothing was accepted; try again
	ErrBusy         = core.ErrBusy       // the ErrOverloaded of too many sends
	ErrUnknown      = core.ErrUnknown    // may or may not be durable: the engine failed or lost leadership
	ErrNotLeader    = core.ErrNotLeader
	ErrClosed       = core.ErrClosed
	ErrTooMany      = core.ErrTooMany // a bound on domains, keys, secrets or jobs is reached
	ErrSuspended    = core.ErrSuspended
	ErrPending      = core.ErrPending
	ErrFinished     = core.ErrFinished
	ErrPayloadGone  = core.ErrPayloadGone

	ErrTooLarge      = core.ErrTooLarge      // nothing was accepted; see Options.LogSegmentBytes
	ErrStorageFull   = core.ErrStorageFull   // nothing was accepted; see Options.MaxDataBytes
	ErrBackupRunning = core.ErrBackupRunning // one at a time
)

// A DomainNotVerifiedError reports that no verified domain of the account covers the target's host.
type DomainNotVerifiedError struct {
	Host  string
	Field string // "callback" or "failure_callback"; empty for the target of the send
}

func (e *DomainNotVerifiedError) Error() string {
	return fmt.Sprintf("no verified domain covers %s", e.Host)
}

// An AddressBlockedError reports that the target is, or resolves to, an address
// that the server does not connect to.
type AddressBlockedError struct {
	Host  string
	Field string // see DomainNotVerifiedError

	// Reason names the address and the flag that would allow it. It is for trusted
	// accounts only: to others it would describe the server's own network.
	Reason string
}

func (e *AddressBlockedError) Error() string {
	return fmt.Sprintf("%s is not an allowed destination", e.Host)
}

// A RateLimitedError reports when the account may send again.
type RateLimitedError struct {
	RetryAfter time.Duration
	PerMinute  int // the account's limit
}

func (e *RateLimitedError) Error() string {
	return fmt.Sprintf("rate limit passed, retry after %s", e.RetryAfter)
}

// DamagedFile returns the base name of the damaged state file that caused err, if there is one.
// Unless err is also [ErrUnknown], the engine continues to serve the rest of its data.
func DamagedFile(err error) (name string, ok bool) { return state.DamagedFile(err) }
