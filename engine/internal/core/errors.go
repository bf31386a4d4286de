package core

import (
	"errors"

	"github.com/harepost/harepost/internal/fanout"
)

// Errors that callers branch on. Package engine exports and documents them. Those that the
// values of package fanout also need are declared there.
var (
	ErrNotFound     = fanout.ErrNotFound
	ErrUnauthorized = errors.New("invalid API key")
	ErrOverloaded   = errors.New("overloaded")
	ErrUnknown      = errors.New("outcome unknown")
	ErrNotLeader    = errors.New("another node is the leader")
	ErrClosed       = errors.New("engine is closed")
	ErrTooMany      = fanout.ErrLimit
	ErrSuspended    = errors.New("account is suspended")
	ErrPending      = errors.New("delivery is still pending")
	ErrFinished     = errors.New("already finished")
	ErrPayloadGone  = fanout.ErrPayloadGone

	ErrTooLarge      = errors.New("too large for the log")
	ErrStorageFull   = errors.New("storage limit reached")
	ErrBackupRunning = errors.New("a backup is already running")
)
