package core

import "errors"

// Errors that callers branch on. Package engine exports and documents them.
var (
	ErrNotFound     = errors.New("not found")
	ErrUnauthorized = errors.New("invalid API key")
	ErrOverloaded   = errors.New("overloaded")
	ErrUnknown      = errors.New("outcome unknown")
	ErrNotLeader    = errors.New("another node is the leader")
	ErrClosed       = errors.New("engine is closed")
	ErrTooMany      = errors.New("too many")
	ErrSuspended    = errors.New("account is suspended")
	ErrPending      = errors.New("delivery is still pending")
	ErrFinished     = errors.New("already finished")
	ErrPayloadGone  = errors.New("payload is no longer kept")

	ErrTooLarge      = errors.New("too large for the log")
	ErrStorageFull   = errors.New("storage limit reached")
	ErrBackupRunning = errors.New("a backup is already running")
)
