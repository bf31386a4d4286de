package web

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/engine/lane"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/internal/apicode"
	"github.com/harepost/harepost/internal/credential"
	"github.com/harepost/harepost/internal/panics"
	"github.com/harepost/harepost/internal/syserr"
)

var (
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

// responses lists the errors whose response needs no values. The first match counts. An empty
// message stands for the error's own text.
var responses = []struct {
	err             error
	status          int
	message, detail string
}{
	{engine.ErrUnauthorized, 401, "API key is missing or invalid", `send it as "Authorization: Bearer hp_live_..."`},
	{engine.ErrNotFound, 404, "not found", ""},
	{engine.ErrPending, 409, "", "only a finished delivery can be replayed"},
	{engine.ErrFinished, 409, "already finished", "there is nothing left to cancel"},
	{lane.ErrQueueNotEmpty, 409, "queue is not empty", "wait until its deliveries have finished, or cancel them with ?cancel=true"},
	{engine.ErrBackupRunning, 409, "a backup is already running", "only one backup can run at a time; retry when it has finished"},
	{engine.ErrPayloadGone, 409, "payload is no longer kept", "the delivery cannot be replayed; send it again"},
	{engine.ErrSuspended, 403, "account is suspended", "ask the server's operator to lift the suspension"},
	{fanout.ErrOversize, 400, "", "shorten or remove some of the fields"},
	{engine.ErrTooMany, 400, "", "delete one first, or wait until one has finished or expired"},
	{engine.ErrOverloaded, 503, "overloaded", "nothing was accepted; retry the same request later"},
	{engine.ErrTooLarge, 413, "send too large", "this server's disk or data limit is too small for a send of this size; nothing was accepted"},
	{engine.ErrStorageFull, 507, "storage limit reached", "nothing was accepted; deliveries continue, so retry when they have freed space"},
	{engine.ErrUnknown, 503, "outcome unknown", "the request may or may not have taken effect; " +
		"retry a send with the same idempotency key, which prevents a second delivery"},
	{engine.ErrNotLeader, 503, ErrNotLeader.Message, ErrNotLeader.Detail},
	{ErrRefused, 409, "", ""},
	{engine.ErrClosed, 503, "shutting down", retryElsewhere},
	{context.Canceled, 503, "shutting down", retryElsewhere},
}

const retryElsewhere = "retry on another server, or on this one after it has restarted"

// Problem converts an error to a response. An unknown error becomes a 500 whose cause is logged
// but not shown.
func (e *Env) Problem(err error) *problem.Problem {
	var p *problem.Problem
	var unverified *engine.DomainNotVerifiedError
	var blocked *engine.AddressBlockedError
	var limited *engine.RateLimitedError
	var upgrade *engine.UpgradeError
	var expired *engine.KeyExpiredError
	var unchanged *engine.ChangeRefusedError
	var unusable *credential.FieldError
	switch {
	case errors.As(err, &p):
		return p
	case errors.As(err, &unusable):
		return problem.Refused(unusable.Field, "it "+unusable.Reason)
	case errors.As(err, &unchanged):
		return &problem.Problem{Status: fasthttp.StatusConflict, Message: "delivery cannot be changed", Detail: unchanged.Reason}
	case errors.As(err, &expired):
		return &problem.Problem{Status: fasthttp.StatusUnauthorized, Message: "key has expired", Detail: expired.Error() + "; replace it with a new one"}
	case errors.As(err, &unverified):
		return &problem.Problem{
			Status:  fasthttp.StatusForbidden,
			Message: "destination domain is not verified",
			Detail: inField(unverified.Field) + "Verify " + unverified.Host + " before sending to it: add the domain with POST /v1/domains, " +
				"publish the TXT record that it returns, then POST /v1/domains/verify",
		}
	case errors.As(err, &blocked):
		return &problem.Problem{
			Status:  fasthttp.StatusBadRequest,
			Message: "target resolves to an address that is not allowed",
			Detail:  inField(blocked.Field) + cmp.Or(blocked.Reason, blocked.Host+" must have public addresses only"),
		}
	case errors.As(err, &limited):
		return &problem.Problem{
			Status:     fasthttp.StatusTooManyRequests,
			Message:    "rate limit exceeded",
			Detail:     "the account has reached its limit of sends per minute; retry later",
			RetryAfter: max(limited.RetryAfter, time.Second),
		}
	case errors.As(err, &upgrade):
		return UpgradeNeeded(upgrade.Error())
	case errors.Is(err, engine.ErrOverloaded) && syserr.DiskFull(err):
		return &problem.Problem{
			Status:     fasthttp.StatusServiceUnavailable,
			Message:    "overloaded", // clients retry on this word
			Detail:     "the server's disk is full, so nothing was accepted; retry when the operator has freed space",
			RetryAfter: e.RetryAfter,
		}
	case errors.Is(err, lineage.ErrCopy):
		return e.copyProblem(err)
	case errors.Is(err, ErrNoNode):
		return &problem.Problem{Status: fasthttp.StatusNotFound, Message: "not found", Detail: err.Error()}
	}
	for _, r := range responses {
		if errors.Is(err, r.err) {
			p = &problem.Problem{Status: r.status, Message: cmp.Or(r.message, err.Error()), Detail: r.detail}
			switch r.status {
			case fasthttp.StatusServiceUnavailable:
				p.RetryAfter = e.RetryAfter
			case fasthttp.StatusInsufficientStorage:
				p.RetryAfter = StorageRetryAfter
			}
			return p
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

// copyRetryAfter is the Retry-After of a copy that waits for a person. By default, the Go client does
// not wait that long.
const copyRetryAfter = time.Minute

// copyProblem returns the response to a request that a copy refuses.
func (e *Env) copyProblem(err error) *problem.Problem {
	p := &problem.Problem{
		Status:     fasthttp.StatusServiceUnavailable,
		Message:    apicode.Copy,
		Detail:     "nothing was accepted; use the original server, or have the operator run `harepost activate`",
		RetryAfter: copyRetryAfter,
	}
	if held, ok := errors.AsType[*lineage.CopyError](err); ok {
		if held.Mode.IsCheck() { // which ends by itself
			p.Detail, p.RetryAfter = "nothing was accepted", e.RetryAfter
		}
		p.Detail = held.Reason + "; " + p.Detail
	}
	return p
}

// UpgradeNeeded returns the response to a request that an older node prevents. detail names the node.
func UpgradeNeeded(detail string) *problem.Problem {
	return &problem.Problem{Status: fasthttp.StatusConflict, Message: "not possible before all nodes of the cluster are upgraded", Detail: detail}
}

// inField returns the beginning of a detail about a callback's target, or "" for a send's.
func inField(field string) string {
	if field == "" {
		return ""
	}
	return field + ": "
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
		c.Log.With("request_id", id, "method", string(c.HTTP.Method())).Error("request failed", panics.Attrs(p.Cause)...)
	}
}
