package core

import (
	"errors"
	"fmt"
	"syscall"

	"github.com/harepost/harepost/engine/fanout"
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

// ErrDiskFull is the ErrOverloaded of a full disk. It is also syscall.ENOSPC, by which other
// packages recognize it.
var ErrDiskFull error = diskFullError{}

type diskFullError struct{}

func (diskFullError) Error() string   { return "overloaded: the disk is full" }
func (diskFullError) Unwrap() []error { return []error{ErrOverloaded, syscall.ENOSPC} }

// ErrBusy is the ErrOverloaded of too many sends, for which the gate or the log's queue has no space.
var ErrBusy = fmt.Errorf("%w", ErrOverloaded)

// explainRefusal says whether the disk or the load is why the log has refused a command.
func (c *Core) explainRefusal(err error) error {
	switch {
	case !errors.Is(err, ErrOverloaded):
		return err
	case c.Log.NoSpace() != nil:
		return ErrDiskFull
	}
	return ErrBusy
}
