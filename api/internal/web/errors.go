package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/syserr"
)

var (
	errUnauthorized = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "API key is missing or invalid",
		Detail:  "send it as \"Authorization: Bearer hp_live_...\"",
	}
	// ErrNotLeader means that the request must be repeated on the leader.
	ErrNotLeader = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "this node does not lead (any more)",
		Detail:     "nothing was done; try again",
		RetryAfter: time.Second,
	}
	// ErrUncertain replaces a response that a new leader may have made stale.
	ErrUncertain = &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    "this node may not lead any more",
		Detail:     "this node's data may be out of date, and nothing was changed; try again",
		RetryAfter: time.Second,
	}

	// Package api exports these two, and describes them.
	ErrNoNode  = errors.New("no such node")
	ErrRefused = errors.New("refused")
)

// StorageRetryAfter is the Retry-After at the storage limit. Space is freed only gradually, by
// retention and as pending deliveries finish.
const StorageRetryAfter = 10 * time.Second

// Problem converts an error to a response. An unknown error becomes a 500 whose cause is logged
// but not shown.
func (e *Env) Problem(err error) *problem.Problem {
	var p *problem.Problem
	var unverified *engine.DomainNotVerifiedError
	var blocked *engine.AddressBlockedError
	var limited *engine.RateLimitedError
	var upgrade *engine.UpgradeError
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &unverified):
		return &problem.Problem{
			Status:  fasthttp.StatusForbidden,
			Message: "destination domain is not verified",
			Detail: "Verify " + unverified.Host + " before sending to it: add the domain with POST /v1/domains, " +
				"publish the TXT record that it returns, then POST /v1/domains/verify",
		}
	case errors.As(err, &blocked):
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "target resolves to an address that is not allowed",
			Detail:  cmp.Or(blocked.Reason, blocked.Host+" must have public addresses only"),
		}
	case errors.As(err, &limited):
		return &problem.Problem{
			Status:     fasthttp.StatusTooManyRequests,
			Message:    "rate limit exceeded",
			Detail:     "the account has reached its limit of sends per minute; retry later",
			RetryAfter: max(limited.RetryAfter, time.Second),
		}
	case errors.As(err, &upgrade):
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "not possible before all nodes of the cluster are upgraded",
			Detail:  upgrade.Error(),
		}
	case errors.Is(err, engine.ErrUnauthorized):
		return errUnauthorized
	case errors.Is(err, engine.ErrNotFound):
		return problem.ErrNotFound
	case errors.Is(err, engine.ErrPending):
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: err.Error(), // mentions an attempt in flight, if that is the reason
			Detail:  "only a finished delivery can be replayed",
		}
	case errors.Is(err, engine.ErrFinished):
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "already finished",
			Detail:  "there is nothing left to cancel",
		}
	case errors.Is(err, engine.ErrBackupRunning):
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "a backup is already running",
			Detail:  "only one backup can run at a time; retry when it has finished",
		}
	case errors.Is(err, engine.ErrPayloadGone):
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "payload is no longer kept",
			Detail:  "the delivery cannot be replayed; send it again",
		}
	case errors.Is(err, engine.ErrSuspended):
		return &problem.Problem{
			Status:  fasthttp.StatusForbidden,
			Message: "account is suspended",
			Detail:  "ask the server's operator to lift the suspension",
		}
	case errors.Is(err, engine.ErrTooMany):
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: err.Error(), // names the resource and its limit
			Detail:  "delete one first, or wait until one has finished or expired",
		}
	case errors.Is(err, engine.ErrOverloaded) && syserr.DiskFull(err):
		return &problem.Problem{
			Status:     fasthttp.StatusServiceUnavailable,
			Message:    "overloaded", // clients retry on this word
			Detail:     "the server's disk is full, so nothing was accepted; retry when the operator has freed space",
			RetryAfter: e.RetryAfter,
		}
	case errors.Is(err, engine.ErrOverloaded):
		return &problem.Problem{
			Status:     fasthttp.StatusServiceUnavailable,
			Message:    "overloaded",
			Detail:     "nothing was accepted; retry the same request later",
			RetryAfter: e.RetryAfter,
		}
	case errors.Is(err, engine.ErrTooLarge):
		return &problem.Problem{
			Status:  fasthttp.StatusRequestEntityTooLarge,
			Message: "send too large",
			Detail:  "this server's disk or data limit is too small for a send of this size; nothing was accepted",
		}
	case errors.Is(err, engine.ErrStorageFull):
		return &problem.Problem{
			Status:     fasthttp.StatusInsufficientStorage,
			Message:    "storage limit reached",
			Detail:     "nothing was accepted; deliveries continue, so retry when they have freed space",
			RetryAfter: StorageRetryAfter,
		}
	case errors.Is(err, engine.ErrUnknown):
		return &problem.Problem{
			Status:  fasthttp.StatusServiceUnavailable,
			Message: "outcome unknown",
			Detail: "the request may or may not have taken effect; " +
				"retry a send with the same idempotency key, which prevents a second delivery",
			RetryAfter: e.RetryAfter,
		}
	case errors.Is(err, engine.ErrNotLeader):
		return ErrNotLeader
	case errors.Is(err, ErrNoNode):
		return &problem.Problem{Status: fasthttp.StatusNotFound, Message: "not found", Detail: err.Error()}
	case errors.Is(err, ErrRefused):
		return &problem.Problem{Status: fasthttp.StatusConflict, Message: err.Error()}
	case errors.Is(err, engine.ErrClosed), errors.Is(err, context.Canceled):
		return &problem.Problem{
			Status:     fasthttp.StatusServiceUnavailable,
			Message:    "shutting down",
			Detail:     "retry on another server, or on this one after it has restarted",
			RetryAfter: e.RetryAfter,
		}
	}
	if file, damaged := engine.DamagedFile(err); damaged {
		return &problem.Problem{
			Status:  fasthttp.StatusInternalServerError,
			Message: "stored data is damaged",
			Detail: "this request needs a damaged part of the file state/" + file + "; other data is served. " +
				"The operator should stop the server and run `harepost check` on its data directory for the steps to recover",
			Cause: err,
		}
	}
	return &problem.Problem{Status: fasthttp.StatusInternalServerError, Message: "internal error", Cause: err}
}

// IsRefusal reports whether err is a 4xx. Such errors may depend on the state, as for an unknown
// key.
func (e *Env) IsRefusal(err error) bool {
	return err != nil && e.Problem(err).Status/100 == 4
}

// LogProblem logs the cause of p if it is an internal error.
func (c *Call) LogProblem(p *problem.Problem) {
	if p.Status == fasthttp.StatusInternalServerError {
		id := string(c.HTTP.Response.Header.Peek(HeaderRequestID))
		c.Log.With("request_id", id, "method", string(c.HTTP.Method())).Error("request failed", ErrorAttrs(p.Cause)...)
	}
}

type panicError struct {
	value any
	stack []byte
}

func (e *panicError) Error() string { return fmt.Sprintf("panic: %v", e.value) }

// Recover converts a panic to an error. It must be deferred directly.
func Recover(err *error) {
	if v := recover(); v != nil {
		*err = &panicError{value: v, stack: debug.Stack()}
	}
}

// ErrorAttrs returns the attributes with which err is logged. They include the stack of a panic.
func ErrorAttrs(err error) []any {
	if p, ok := errors.AsType[*panicError](err); ok {
		return []any{"error", err, "stack", string(p.stack)}
	}
	return []any{"error", err}
}
