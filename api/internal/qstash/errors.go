package qstash

import (
	"errors"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/sendreq"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/engine/fanout"
)

// An errorJSON is the body of an error response, or a failed item of a list.
type errorJSON struct {
	Error string `json:"error"`
	URL   string `json:"url,omitzero"` // of a URL group's endpoint
}

// writeError writes an error in QStash's shape. Handlers return the errors of /v1 and of the engine.
func (a *API) writeError(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	status := p.Status
	if errors.Is(err, engine.ErrTooMany) && !errors.Is(err, fanout.ErrOversize) {
		status = fasthttp.StatusPreconditionFailed
	}
	if limited, ok := errors.AsType[*engine.RateLimitedError](err); ok {
		// The libraries take the names without "Burst-" for a daily quota.
		h := &ctx.Response.Header
		h.Set("Burst-RateLimit-Limit", strconv.Itoa(limited.PerMinute))
		h.Set("Burst-RateLimit-Remaining", "0")
		h.Set("Burst-RateLimit-Reset", strconv.FormatInt(a.Engine.Now().Add(p.RetryAfter).Unix()+1, 10))
	}
	_ = jsonenc.Respond(ctx, status, errorJSON{Error: errorText(err, p)})
}

// errorText returns the one text that QStash has for an error, whose general response is p.
func errorText(err error, p *problem.Problem) string {
	if _, own := errors.AsType[*problem.Problem](err); !own && errors.Is(err, engine.ErrNotFound) {
		return err.Error() // it names the object
	}
	if _, ok := errors.AsType[*engine.DomainNotVerifiedError](err); ok {
		return p.Error() + "; or " + sendreq.TrustAdvice
	}
	if blocked, ok := errors.AsType[*engine.AddressBlockedError](err); ok && blocked.Reason == "" {
		return p.Error() + ", unless the server's --egress-allow has its address, which the server's log names"
	}
	return p.Error()
}
