package rest

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// An Error is an error response. A 422 has Violations; any other status has a Code and a Detail.
type Error struct {
	Status     int
	Code       string // empty: the usual code of the status
	Detail     string
	Violations []Violation
}

// A Violation describes one invalid value.
type Violation struct {
	// body, query or path, and then the path of the field
	Location []string `json:"loc" schema:"minItems: 1"`
	// The rule that the value breaks
	Message string `json:"msg" schema:"minLength: 1"`
	// The kind of violation
	Type string `json:"type" schema:"enum: [value_error, value_error.missing, value_error.jsondecode, application_uid_missing, application_uid_mismatch]"`
}

const valueError = "value_error"

// Errors that need no further detail.
var (
	ErrInvalidToken = &Error{Status: fasthttp.StatusUnauthorized, Detail: "Invalid token"}
	ErrForbidden    = &Error{Status: fasthttp.StatusForbidden, Detail: "this application's token does not permit the request"}
	ErrNoEventType  = NotFound("event type")
)

var codeOfStatus = map[int]string{
	fasthttp.StatusUnauthorized:          "authentication_failed",
	fasthttp.StatusForbidden:             "insufficient access",
	fasthttp.StatusNotFound:              "not_found",
	fasthttp.StatusMethodNotAllowed:      "method_not_allowed",
	fasthttp.StatusConflict:              "conflict",
	fasthttp.StatusRequestEntityTooLarge: "payload_too_large",
	fasthttp.StatusTooManyRequests:       "rate_limited",
	fasthttp.StatusInternalServerError:   "server_error",
	fasthttp.StatusNotImplemented:        "not_implemented",
	fasthttp.StatusServiceUnavailable:    "unavailable",
	fasthttp.StatusInsufficientStorage:   "storage_full",
}

func (e *Error) Error() string {
	if len(e.Violations) > 0 {
		return strings.Join(e.Violations[0].Location, ".") + ": " + e.Violations[0].Message
	}
	return e.Detail
}

// Unwrap returns the error as a problem, from which the server learns its status.
func (e *Error) Unwrap() error { return &problem.Problem{Status: e.Status, Message: e.Error()} }

// NotFound returns the 404 for a kind of object that does not exist, or that the caller must not know of.
func NotFound(kind string) *Error {
	return &Error{Status: fasthttp.StatusNotFound, Detail: "there is no such " + kind}
}

// BadRequest returns a 400. An empty code means "generic_error".
func BadRequest(code, detail string) *Error {
	return &Error{Status: fasthttp.StatusBadRequest, Code: code, Detail: detail}
}

// Invalid returns a 422 for the value at a location such as "body", "url".
func Invalid(message string, location ...string) *Error {
	return invalidAs(valueError, message, location...)
}

func invalidAs(kind, message string, location ...string) *Error {
	return &Error{Status: fasthttp.StatusUnprocessableEntity, Violations: []Violation{{location, message, kind}}}
}

// maxRetryAfter is the documented bound of the header. A customer's debt can take longer to refill.
const maxRetryAfter = 30 * 24 * time.Hour

// Translate converts the engine's errors that have a form of their own under /api/v1. It returns
// any other error unchanged.
func Translate(err error) error {
	if field, ok := errors.AsType[*fanout.FieldError](err); ok {
		return Invalid(field.Reason, "body", field.Field)
	}
	if upgrade, ok := errors.AsType[*engine.UpgradeError](err); ok {
		// Not 409 as under /v1: these clients read 409 as "exists already", and would drop the request.
		return &Error{Status: fasthttp.StatusServiceUnavailable, Code: "upgrade_required", Detail: upgrade.Error()}
	}
	if _, ok := errors.AsType[*engine.KeyExpiredError](err); ok {
		return err // the general response says more than ErrInvalidToken
	}
	if over, ok := errors.AsType[*engine.BudgetError](err); ok {
		return &problem.Problem{Status: fasthttp.StatusTooManyRequests, Message: over.Error(), RetryAfter: min(over.RetryAfter, maxRetryAfter)}
	}
	switch {
	case errors.Is(err, fanout.ErrNotFound):
		return &Error{Status: fasthttp.StatusNotFound, Detail: problem.Clip([]byte(err.Error()))}
	case errors.Is(err, fanout.ErrConflict):
		return &Error{Status: fasthttp.StatusConflict, Detail: err.Error()}
	case errors.Is(err, fanout.ErrLimit):
		return BadRequest("limit_reached", err.Error())
	case errors.Is(err, fanout.ErrDisabled):
		return BadRequest("endpoint_disabled", err.Error())
	case errors.Is(err, fanout.ErrNoAttempts):
		return BadRequest("polling_endpoint", err.Error())
	case errors.Is(err, fanout.ErrMoved):
		return BadRequest("application_moved", err.Error())
	case errors.Is(err, fanout.ErrPayloadGone):
		return BadRequest("missing_payload", err.Error())
	case errors.Is(err, engine.ErrUnauthorized):
		return ErrInvalidToken
	}
	return err
}

// ErrorOf returns err if it is an Error. Otherwise it returns p, the server's general response to err, in
// the shape of an Error. The result has its code.
func ErrorOf(err error, p *problem.Problem) Error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		e = &Error{Status: p.Status, Detail: p.Error()}
	}
	return Error{e.Status, cmp.Or(e.Code, codeOfStatus[e.Status], "generic_error"), e.Detail, e.Violations}
}

// WriteError writes ErrorOf(err, p).
func WriteError(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	e := ErrorOf(err, p)
	body := struct {
		Code   string `json:"code,omitzero"`
		Detail any    `json:"detail"`
	}{e.Code, e.Detail}
	if e.Status == fasthttp.StatusUnprocessableEntity {
		body.Code, body.Detail = "", e.Violations
	}
	_ = jsonenc.Respond(ctx, e.Status, body)
}
