package main

import (
	"errors"
	"fmt"
	"net/http"
)

// Exit statuses. Scripts rely on these numbers; [Help] describes them.
const (
	exitOK            = 0
	exitFailed        = 1
	exitUsage         = 2
	exitStorageFailed = 3
	exitRefused       = 4
	exitNotNow        = 5
	exitUndelivered   = 6
	exitStillPending  = 7
	exitNotFound      = 8
	exitConflict      = 9
	exitNotAllowed    = 10
	exitExpelled      = 11
)

// exitHelp describes the statuses for `harepost --help`.
const exitHelp = `Exit status:
   0  success
   1  failure, or check found damage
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

// A exitError is an error with an exit status.
type exitError struct {
	status int
	err    error // nil if the problem has already been reported
}

func (e *exitError) Error() string {
	if e.err == nil {
		return fmt.Sprintf("exit status %d", e.status)
	}
	return e.err.Error()
}

func (e *exitError) Unwrap() error { return e.err }

// exitWith attaches an exit status to err. If err is nil, the program exits without a message.
func exitWith(status int, err error) error { return &exitError{status: status, err: err} }

// usagef returns an error about invalid flags or arguments.
func usagef(format string, args ...any) error {
	return exitWith(exitUsage, fmt.Errorf(format, args...))
}

// refusalStatuses maps HTTP statuses to exit statuses. Other 4xx statuses map to exit.Refused, and
// 5xx to exit.Temporary.
var refusalStatuses = map[int]int{
	http.StatusUnauthorized:    exitNotAllowed,
	http.StatusForbidden:       exitNotAllowed,
	http.StatusNotFound:        exitNotFound,
	http.StatusConflict:        exitConflict,
	http.StatusTooManyRequests: exitNotNow,
}

// statusOf returns the exit status for a command's error.
func statusOf(err error) int {
	if err == nil {
		return exitOK
	}
	if e, ok := errors.AsType[*exitError](err); ok {
		return e.status
	}
	return exitFailed
}

// silent reports whether err carries only a status and no message.
func silent(err error) bool {
	e, ok := errors.AsType[*exitError](err)
	return ok && e.err == nil
}

// parseFailure marks err as a usage error, unless it already has a status.
func parseFailure(err error) error {
	if e, ok := errors.AsType[*exitError](err); ok {
		return e
	}
	return exitWith(exitUsage, err)
}
