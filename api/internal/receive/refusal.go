package receive

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/VictoriaMetrics/metrics"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/internal/provider"
	"github.com/harepost/harepost/internal/syserr"
)

// A refusal is a provider's Refusal as an error.
type refusal struct{ *provider.Refusal }

func (r *refusal) Error() string { return r.Reason }

// Unwrap returns the response. It has the reason, which the owner finds in the provider's log too.
func (r *refusal) Unwrap() error {
	return &problem.Problem{Status: r.Status, Message: "request is refused", Detail: r.Reason}
}

var errOldURL = &problem.Problem{
	Status: fasthttp.StatusNotFound, Message: "not found", Detail: "this URL has been replaced: give the provider the inbox's new one",
}

// The codes of the server's own refusals. All others are a provider's.
const (
	codeUnknownURL  = "unknown_url"
	codeOldURL      = "old_url"
	codeTooLarge    = "too_large"
	codeTooSlow     = "too_slow"
	codeMalformed   = "malformed"
	codeSuspended   = "suspended"
	codeRateLimited = "rate_limited"
	codeStorageFull = "storage_full"
	codeUnavailable = "unavailable"
)

var codeOfStatus = map[int]string{
	fasthttp.StatusBadRequest:                  codeMalformed,
	fasthttp.StatusForbidden:                   codeSuspended,
	fasthttp.StatusNotFound:                    codeUnknownURL,
	fasthttp.StatusMethodNotAllowed:            "wrong_method",
	fasthttp.StatusRequestTimeout:              codeTooSlow,
	fasthttp.StatusRequestEntityTooLarge:       codeTooLarge,
	fasthttp.StatusTooManyRequests:             codeRateLimited,
	fasthttp.StatusRequestHeaderFieldsTooLarge: codeMalformed,
	fasthttp.StatusInsufficientStorage:         codeStorageFull,
}

// passingCodes are the codes of temporary refusals, after which a retry of the same request may
// succeed.
var passingCodes = []string{codeTooSlow, codeSuspended, codeRateLimited, codeStorageFull, codeUnavailable}

// isLoss reports whether the refusal of a provider's event has cost it, because no retry will bring it.
func isLoss(e *Entry, p *provider.Provider) bool {
	return e.Code == codeTooLarge || !p.RetriesAfter(e.Status)
}

// writeError responds to a refused request, counts it and notes it. Every refusal passes here, on the
// node that has made it.
func (s *Inboxes) writeError(ctx *fasthttp.RequestCtx, err error, p *problem.Problem) {
	problem.Write(ctx, p)
	code := cmp.Or(codeOfStatus[p.Status], codeUnavailable)
	switch r, isProviders := errors.AsType[*refusal](err); {
	case p == web.ErrNotLeader:
		return // the forwarding node tries another
	case p == errOldURL:
		code = codeOldURL
	case syserr.DiskFull(err): // its status is 503
		code = codeStorageFull
	case isProviders:
		code = r.Code
		if r.Authenticate != "" {
			ctx.Response.Header.Set(fasthttp.HeaderWWWAuthenticate, r.Authenticate)
		} else {
			ctx.Response.Header.Del(fasthttp.HeaderWWWAuthenticate) // no bearer token would help
		}
	}
	s.counters.refused[code].Inc()
	t, isKnown := s.findInPath(ctx.Request.Header.RequestURI())
	if !isKnown {
		return
	}
	e := Entry{Outcome: Refused, Status: p.Status, Code: code, Reason: cmp.Or(reasonOf(p), p.Message)}
	if code == codeUnknownURL {
		path, _, _ := strings.Cut(text(ctx.Request.Header.RequestURI()), "?")
		e.Reason = fmt.Sprintf("the path %.200q has more than the inbox's token: give the provider exactly the inbox's URL", t.conceal(path))
	}
	in := incoming(ctx)
	id, isEvent := t.inbox.Row().Identify(&in)
	e.Key, e.IsLoss = strings.Clone(t.conceal(id)), isEvent && isLoss(&e, t.inbox.Row())
	s.note(t, ctx, e)
}

func reasonOf(p *problem.Problem) string {
	if p.Status == fasthttp.StatusUnauthorized || p == errOldURL {
		return p.Detail
	}
	return p.Error()
}

// counters count the requests to all inboxes by their outcome.
type counters struct {
	accepted, duplicates, handshakes *metrics.Counter
	refused                          map[string]*metrics.Counter // by code
}

func newCounters(set *metrics.Set) counters {
	outcome := func(name string) *metrics.Counter {
		return set.NewCounter(`harepost_inbox_requests_total{outcome="` + name + `"}`)
	}
	c := counters{outcome("accepted"), outcome(Duplicate), outcome(Handshake), map[string]*metrics.Counter{}}
	own := []string{codeUnknownURL, codeOldURL, codeTooLarge, codeTooSlow, codeMalformed, codeSuspended, codeRateLimited, codeStorageFull, codeUnavailable}
	for _, code := range slices.Concat(provider.Codes, own) {
		c.refused[code] = set.NewCounter(`harepost_inbox_refusals_total{reason="` + code + `"}`)
	}
	return c
}
