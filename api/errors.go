package api

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/resource"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/syserr"
)

var (
	errUnauthorized = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "API key is missing or invalid",
		Detail:  "send it as \"Authorization: Bearer hp_live_...\"",
	}
	errAdminToken = &problem.Problem{
		Status:  fasthttp.StatusUnauthorized,
		Message: "admin token is missing or invalid",
		Detail:  "send it as \"Authorization: Bearer <admin token>\"",
	}
	errSignupClosed = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "sign-up is closed",
		Detail:  "to create accounts, start the server with an admin token or with open sign-up",
	}
	errAdminClosed = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "admin routes are closed",
		Detail:  "this server was started without an admin token; start it with one to use this route",
	}
	errSignupOrigin = &problem.Problem{
		Status:  fasthttp.StatusForbidden,
		Message: "sign-up from a web page is refused",
		Detail:  "the Origin header names another site; sign up with the command line or another client that is not a browser",
	}
	errMalformedHTTP = &problem.Problem{Status: fasthttp.StatusBadRequest, Message: "malformed HTTP request"}
)

// storageRetryAfter is the Retry-After at the storage limit. Space is freed only gradually, by
// retention and as pending deliveries finish.
const storageRetryAfter = 10 * time.Second

// bodiesFull returns the error for a large body that does not fit into the body budget.
func (s *Server) bodiesFull() *problem.Problem {
	return &problem.Problem{
		Status:  fasthttp.StatusServiceUnavailable,
		Message: "overloaded",
		Detail: "too many large requests are in progress for this account or on this server; " +
			"this request was not read, so retry it later",
		RetryAfter: s.o.OverloadedRetryAfter,
	}
}

// toProblem converts an error to a response. An unknown error becomes a 500 whose cause is logged
// but not shown. retryAfter is the Retry-After of a 503.
func toProblem(err error, retryAfter time.Duration) *problem.Problem {
	var p *problem.Problem
	var unverified *engine.DomainNotVerifiedError
	var blocked *engine.AddressBlockedError
	var limited *engine.RateLimitedError
	var pending *engine.DomainPendingError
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
	case errors.As(err, &pending):
		return &problem.Problem{
			Status:  fasthttp.StatusConflict,
			Message: "domain is not verified yet",
			Detail:  pending.Detail,
			Fields:  resource.AppendDomainFields(nil, &pending.Domain),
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
			RetryAfter: retryAfter,
		}
	case errors.Is(err, engine.ErrOverloaded):
		return &problem.Problem{
			Status:     fasthttp.StatusServiceUnavailable,
			Message:    "overloaded",
			Detail:     "nothing was accepted; retry the same request later",
			RetryAfter: retryAfter,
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
			RetryAfter: storageRetryAfter,
		}
	case errors.Is(err, engine.ErrUnknown):
		return &problem.Problem{
			Status:  fasthttp.StatusServiceUnavailable,
			Message: "outcome unknown",
			Detail: "the request may or may not have taken effect; " +
				"retry a send with the same idempotency key, which prevents a second delivery",
			RetryAfter: retryAfter,
		}
	case errors.Is(err, engine.ErrNotLeader):
		return errNotLeading
	case errors.Is(err, ErrNoNode):
		return &problem.Problem{Status: fasthttp.StatusNotFound, Message: "not found", Detail: err.Error()}
	case errors.Is(err, ErrRefused):
		return &problem.Problem{Status: fasthttp.StatusConflict, Message: err.Error()}
	case errors.Is(err, engine.ErrClosed), errors.Is(err, context.Canceled):
		return &problem.Problem{
			Status:     fasthttp.StatusServiceUnavailable,
			Message:    "shutting down",
			Detail:     "retry on another server, or on this one after it has restarted",
			RetryAfter: retryAfter,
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

// problemOf is toProblem with the configured Retry-After.
func (s *Server) problemOf(err error) *problem.Problem {
	return toProblem(err, s.o.OverloadedRetryAfter)
}
