package fanout

import (
	"errors"
	"fmt"

	"github.com/harepost/harepost/internal/apicode"
)

// Errors that the API translates. The engine wraps them with the name of the object.
var (
	ErrNotFound    = errors.New("not found")
	ErrConflict    = errors.New("already in use")
	ErrLimit       = errors.New("too many")
	ErrPayloadGone = errors.New("the payload has expired or was expunged")
	ErrDisabled    = errors.New("the endpoint is disabled: enable it first")
	ErrMoved       = errors.New(apicode.AppMoved)
)

// DiffersIn follows the text of a uid's ErrConflict if the request and the uid's owner differ in a value
// that the API never shows. The name of that value ends the text.
const DiffersIn = ", and differs in "

// ErrEventIDInUse is the ErrConflict of a message whose event id is stored, as after a sender's retry.
var ErrEventIDInUse = fmt.Errorf("%w", ErrConflict)

// ErrOversize is the ErrLimit of an object that is too large.
var ErrOversize error = oversizeError{}

type oversizeError struct{}

func (oversizeError) Error() string { return "too large" }
func (oversizeError) Unwrap() error { return ErrLimit }

// A FieldError reports a value that is well-formed but conflicts with the account's state.
type FieldError struct {
	Field  string // as the API spells it, such as "eventTypes"
	Reason string // names the value and what to do
}

func (e *FieldError) Error() string { return e.Field + ": " + e.Reason }
