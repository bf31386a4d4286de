package api

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// A problem is an error response: a status code and the JSON object {"error", "detail"}.
type problem struct {
	status     int
	message    string         // "error"
	detail     string         // "detail", left out when empty
	retryAfter time.Duration  // header Retry-After in whole seconds, rounded up; zero: none
	domain     *engine.Domain // a pending domain, whose fields are added to the object
	cause      error          // logged with a 500
}

func (p *problem) Error() string {
	if p.detail == "" {
		return p.message
	}
	return p.message + ": " + p.detail
}

// retrySeconds is retryAfter in whole seconds, rounded up.
func (p *problem) retrySeconds() int64 {
	return int64((p.retryAfter + time.Second - 1) / time.Second)
}

func (p *problem) Unwrap() error { return p.cause }

// withContentType adds the request's Content-Type to a JSON syntax error if the type explains it,
// as for a form. It omits the parser's message if the body does not even start like JSON.
func (p *problem) withContentType(header, body []byte) *problem {
	kind, _, _ := strings.Cut(string(header), ";")
	if kind = strings.TrimSpace(kind); kind == "" || strings.Contains(strings.ToLower(kind), "json") {
		return p
	}
	explained := *p
	explained.detail = "the body must be JSON, and its Content-Type is " + quoted([]byte(kind))
	if body = bytes.TrimSpace(body); len(body) > 0 && (body[0] == '{' || body[0] == '[') {
		explained.detail += ": " + p.detail
	}
	return &explained
}

// invalid returns a 400 with the detail "<field> is <found>; it must be <allowed>".
func invalid(field, found, allowed string) *problem {
	return &problem{
		status:  fasthttp.StatusBadRequest,
		message: "invalid " + field,
		detail:  fmt.Sprintf("%s is %s; it must be %s", field, found, allowed),
	}
}

// refused returns a 400 with the error "invalid <field>: <reason>".
func refused(field, reason string) *problem {
	return &problem{
		status:  fasthttp.StatusBadRequest,
		message: "invalid " + field + ": " + reason,
	}
}

// refusedValue is like refused, and shows the start of the offending value in the detail.
func refusedValue(field, value, reason string) *problem {
	const maxChars = 64
	p := refused(field, reason)
	if n := utf8.RuneCountInString(value); n > maxChars {
		p.detail = fmt.Sprintf("%s has %d characters and starts with %.*q", field, n, maxChars, value)
	} else {
		p.detail = fmt.Sprintf("%s is %q", field, value)
	}
	return p
}

var (
	errUnauthorized = &problem{
		status:  fasthttp.StatusUnauthorized,
		message: "API key is missing or invalid",
		detail:  "send it as \"Authorization: Bearer hp_live_...\"",
	}
	errAdminToken = &problem{
		status:  fasthttp.StatusUnauthorized,
		message: "admin token is missing or invalid",
		detail:  "send it as \"Authorization: Bearer <admin token>\"",
	}
	errSignupClosed = &problem{
		status:  fasthttp.StatusForbidden,
		message: "sign-up is closed",
		detail:  "to create accounts, start the server with an admin token or with open sign-up",
	}
	errTrustNeedsAdmin = &problem{
		status:  fasthttp.StatusForbidden,
		message: "only the operator can trust an account",
		detail:  "send the admin token with \"trusted\": true",
	}
	errAdminClosed = &problem{
		status:  fasthttp.StatusForbidden,
		message: "admin routes are closed",
		detail:  "this server was started without an admin token; start it with one to use this route",
	}
	errSignupOrigin = &problem{
		status:  fasthttp.StatusForbidden,
		message: "sign-up from a web page is refused",
		detail:  "the Origin header names another site; sign up with the command line or another client that is not a browser",
	}
	errConnections = &problem{
		status:     fasthttp.StatusServiceUnavailable,
		message:    "overloaded",
		detail:     "the server has too many open connections; reuse connections or retry later",
		retryAfter: time.Second,
	}
	errAddressConnections = &problem{
		status:     fasthttp.StatusServiceUnavailable,
		message:    "overloaded",
		detail:     "this address has too many open connections (the server's --max-connections-per-address); reuse or close some",
		retryAfter: time.Second,
	}
	errMalformedHTTP = &problem{status: fasthttp.StatusBadRequest, message: "malformed HTTP request"}

	errNotFound = &problem{status: fasthttp.StatusNotFound, message: "not found"}
)

// storageRetryAfter is the Retry-After at the storage limit. Space is freed only gradually, by
// retention and as pending deliveries finish.
const storageRetryAfter = 10 * time.Second

// problemOf converts an error to a response. An unknown error becomes a 500 whose cause is logged
// but not shown.
func (s *Server) problemOf(err error) *problem {
	var p *problem
	var unverified *engine.DomainNotVerifiedError
	var blocked *engine.AddressBlockedError
	var limited *engine.RateLimitedError
	var pending *engine.DomainPendingError
	var upgrade *engine.UpgradeError
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &unverified):
		return &problem{
			status:  fasthttp.StatusForbidden,
			message: "destination domain is not verified",
			detail: "Verify " + unverified.Host + " before sending to it: add the domain with POST /v1/domains, " +
				"publish the TXT record that it returns, then POST /v1/domains/verify",
		}
	case errors.As(err, &blocked):
		return &problem{
			status:  fasthttp.StatusBadRequest,
			message: "target resolves to an address that is not allowed",
			detail:  cmp.Or(blocked.Reason, blocked.Host+" must have public addresses only"),
		}
	case errors.As(err, &limited):
		return &problem{
			status:     fasthttp.StatusTooManyRequests,
			message:    "rate limit exceeded",
			detail:     "the account has reached its limit of sends per minute; retry later",
			retryAfter: max(limited.RetryAfter, time.Second),
		}
	case errors.As(err, &pending):
		return &problem{
			status:  fasthttp.StatusConflict,
			message: "domain is not verified yet",
			detail:  pending.Detail,
			domain:  &pending.Domain,
		}
	case errors.As(err, &upgrade):
		return &problem{
			status:  fasthttp.StatusConflict,
			message: "not possible before all nodes of the cluster are upgraded",
			detail:  upgrade.Error(),
		}
	case errors.Is(err, engine.ErrUnauthorized):
		return errUnauthorized
	case errors.Is(err, engine.ErrNotFound):
		return errNotFound
	case errors.Is(err, engine.ErrPending):
		return &problem{
			status:  fasthttp.StatusConflict,
			message: err.Error(), // mentions an attempt in flight, if that is the reason
			detail:  "only a finished delivery can be replayed",
		}
	case errors.Is(err, engine.ErrFinished):
		return &problem{status: fasthttp.StatusConflict, message: "already finished", detail: "there is nothing left to cancel"}
	case errors.Is(err, engine.ErrBackupRunning):
		return &problem{
			status:  fasthttp.StatusConflict,
			message: "a backup is already running",
			detail:  "only one backup can run at a time; retry when it has finished",
		}
	case errors.Is(err, engine.ErrPayloadGone):
		return &problem{
			status:  fasthttp.StatusConflict,
			message: "payload is no longer kept",
			detail:  "the delivery cannot be replayed; send it again",
		}
	case errors.Is(err, engine.ErrSuspended):
		return &problem{
			status:  fasthttp.StatusForbidden,
			message: "account is suspended",
			detail:  "ask the server's operator to lift the suspension",
		}
	case errors.Is(err, engine.ErrTooMany):
		return &problem{
			status:  fasthttp.StatusBadRequest,
			message: err.Error(), // names the resource and its limit
			detail:  "delete one first, or wait until one has finished or expired",
		}
	case errors.Is(err, engine.ErrOverloaded):
		return &problem{
			status:     fasthttp.StatusServiceUnavailable,
			message:    "overloaded",
			detail:     "nothing was accepted; retry the same request later",
			retryAfter: s.o.OverloadedRetryAfter,
		}
	case errors.Is(err, engine.ErrTooLarge):
		return &problem{
			status:  fasthttp.StatusRequestEntityTooLarge,
			message: "send too large",
			detail:  "this server's disk or data limit is too small for a send of this size; nothing was accepted",
		}
	case errors.Is(err, engine.ErrStorageFull):
		return &problem{
			status:     fasthttp.StatusInsufficientStorage,
			message:    "storage limit reached",
			detail:     "nothing was accepted; deliveries continue, so retry when they have freed space",
			retryAfter: storageRetryAfter,
		}
	case errors.Is(err, engine.ErrUnknown):
		return &problem{
			status:  fasthttp.StatusServiceUnavailable,
			message: "outcome unknown",
			detail: "the request may or may not have taken effect; " +
				"retry a send with the same idempotency key, which prevents a second delivery",
			retryAfter: s.o.OverloadedRetryAfter,
		}
	case errors.Is(err, engine.ErrNotLeader):
		return errNotLeading
	case errors.Is(err, ErrNoNode):
		return &problem{status: fasthttp.StatusNotFound, message: "not found", detail: err.Error()}
	case errors.Is(err, ErrRefused):
		return &problem{status: fasthttp.StatusConflict, message: err.Error()}
	case errors.Is(err, engine.ErrClosed), errors.Is(err, context.Canceled):
		return &problem{
			status:     fasthttp.StatusServiceUnavailable,
			message:    "shutting down",
			detail:     "retry on another server, or on this one after it has restarted",
			retryAfter: s.o.OverloadedRetryAfter,
		}
	}
	if file, damaged := engine.DamagedFile(err); damaged {
		return &problem{
			status:  fasthttp.StatusInternalServerError,
			message: "stored data is damaged",
			detail: "this request needs a damaged part of the file state/" + file + "; other data is served. " +
				"The operator should stop the server and run `harepost check` on its data directory for the steps to recover",
			cause: err,
		}
	}
	return &problem{status: fasthttp.StatusInternalServerError, message: "internal error", cause: err}
}

// bodiesFull returns the error for a large body that does not fit into the body budget.
func (s *Server) bodiesFull() *problem {
	return &problem{
		status:  fasthttp.StatusServiceUnavailable,
		message: "overloaded",
		detail: "too many large requests are in progress for this account or on this server; " +
			"this request was not read, so retry it later",
		retryAfter: s.o.OverloadedRetryAfter,
	}
}

// writeProblem writes an error response.
func writeProblem(ctx *fasthttp.RequestCtx, p *problem) {
	b := make([]byte, 0, 128+len(p.message)+len(p.detail))
	b = append(b, '{')
	if p.domain != nil {
		b = appendDomainFields(b, p.domain)
		b = append(b, ',')
	}
	b = append(b, `"error":`...)
	b = appendString(b, p.message)
	if p.detail != "" {
		b = append(b, `,"detail":`...)
		b = appendString(b, p.detail)
	}
	b = append(b, '}', '\n')
	if p.retryAfter > 0 {
		ctx.Response.Header.Set(fasthttp.HeaderRetryAfter, strconv.FormatInt(p.retrySeconds(), 10))
	}
	if p.status == fasthttp.StatusUnauthorized {
		ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, `Bearer realm="harepost"`)
	}
	writeJSON(ctx, p.status, b)
}
