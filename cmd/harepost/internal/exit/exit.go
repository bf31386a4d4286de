package exit

import (
	"errors"
	"fmt"
)

// Exit statuses. Scripts rely on these numbers; [Help] describes them.
const (
	OK            = 0
	Failed        = 1
	Usage         = 2
	StorageFailed = 3
	Refused       = 4
	Temporary     = 5
	Undelivered   = 6
	StillPending  = 7
	NotFound      = 8
	Conflict      = 9
	NotAllowed    = 10
	Expelled      = 11
)

// Help describes the statuses for `harepost help exit-status`.
const Help = `Exit status:
   0  success
   1  failure, check found damage, or status found an error
   2  invalid flags or arguments
   3  serve: storage failed
   4  the server refused the request; retrying will not help
   5  try again later: unreachable, overloaded, rate limited, or domain pending
   6  --wait: the delivery finished without being delivered
   7  --wait: timed out while the delivery was pending
   8  not found
   9  conflict with the current state, such as replaying a pending delivery
  10  not allowed: invalid key or token, unverified domain, or suspended account
  11  serve: the cluster rejects this node; restarting will not help
`

// A statusError is an error with an exit status.
type statusError struct {
	status int
	err    error // nil if the problem has already been reported
}

func (e *statusError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit status %d", e.status)
	}
	return e.err.Error()
}

func (e *statusError) Unwrap() error { return e.err }

// With attaches an exit status to err. If err is nil, the program exits without a message.
func With(status int, err error) error { return &statusError{status: status, err: err} }

// Usagef returns an error about invalid flags or arguments.
func Usagef(format string, args ...any) error {
	return With(Usage, fmt.Errorf(format, args...))
}

// StatusOf returns the exit status for a command's error.
func StatusOf(err error) int {
	if err == nil {
		return OK
	}
	if e, ok := errors.AsType[*statusError](err); ok {
		return e.status
	}
	return Failed
}

// Silent reports whether err carries only a status and no message.
func Silent(err error) bool {
	e, ok := errors.AsType[*statusError](err)
	return ok && e.err == nil
}

// AsUsage marks err as a usage error, unless it already has a status.
func AsUsage(err error) error {
	if e, ok := errors.AsType[*statusError](err); ok {
		return e
	}
	return With(Usage, err)
}

// ErrInterrupted is returned by a command that the user has interrupted.
var ErrInterrupted = errors.New("interrupted")
