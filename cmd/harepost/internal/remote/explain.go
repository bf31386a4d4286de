package remote

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"syscall"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/apicode"
	"github.com/harepost/harepost/internal/syserr"
	"github.com/harepost/harepost/internal/weburl"
)

// Explain adds advice and an exit status to the error of an API call, unless that is nil.
func (c Flags) Explain(err error) error {
	if err == nil {
		return nil
	}
	refused, ok := errors.AsType[*client.Error](err)
	if !ok {
		return c.explainNoResponse(err)
	}
	status, named := refusalStatuses[refused.Status]
	switch {
	case named:
	case refused.Status >= 500:
		status = exit.Temporary
	default:
		status = exit.Refused
	}
	switch {
	case refused.Status == http.StatusUnauthorized && refused.RequestID == "" && !c.Unchecked:
		err = fmt.Errorf("%w (the response is not Harepost's: if a proxy has its own sign-in, exempt the API from it, or use the server's own address in --%surl)", err, c.Prefix)
	case refused.Status == http.StatusUnauthorized && c.hasSvixToken && refused.Message == "API key is missing or invalid":
		err = fmt.Errorf("%w: %s", err, svixTokenAdvice)
	case refused.Status == http.StatusUnauthorized:
		err = fmt.Errorf("%w%s", err, adviceForUnauthorized(refused.Error()))
	case refused.RequestID == "" && status != exit.Temporary && !c.Unchecked:
		err = fmt.Errorf("%w (the response is not Harepost's; %s)", err, c.foreignAdvice())
	case LacksScope(refused):
		err = fmt.Errorf("%w: %s", err, scopeAdvice)
	case status == exit.Temporary && refused.RetryAfter > 0 && refused.Message != apicode.Copy: // waiting does not help
		err = fmt.Errorf("%w; try again in %s", err, refused.RetryAfter)
	}
	return exit.With(status, err)
}

// LacksScope reports whether the server has refused a request because of the scope of its key.
func LacksScope(err error) bool {
	refused, ok := errors.AsType[*client.Error](err)
	if !ok || refused.Status != http.StatusForbidden {
		return false
	}
	return refused.Message == apicode.InsufficientScope || apicode.Of(refused.Detail) == apicode.InsufficientScope
}

// ExplainFor is like Explain, but names the resource if it was not found.
func (c Flags) ExplainFor(kind, id string, err error) error {
	if errors.Is(err, client.ErrNotFound) {
		err = fmt.Errorf("%s %s: %w", kind, id, err)
	}
	return c.Explain(err)
}

func (c Flags) foreignAdvice() string {
	return "is the server at " + weburl.Mask(c.URL) + "? see --" + c.Prefix + "url"
}

const svixTokenAdvice = "this is a Svix token, which works only for `harepost apps`, `endpoints`, `event-types`, `messages`, `inboxes` and `consumers`; " +
	"use an API key (hp_live_...), or the admin token with --account-id"

const unauthorizedAdvice = "the server does not know this key or token, or it has expired or was revoked: check HAREPOST_API_KEY or HAREPOST_ADMIN_TOKEN; " +
	"get a new key with `harepost keys create` (needs a valid key) or `harepost accounts create NAME`"

// adviceForUnauthorized returns what follows the text of a 401. It adds little or nothing if the
// server has named the cause.
func adviceForUnauthorized(refusal string) string {
	switch {
	case strings.Contains(refusal, "expired at"), strings.Contains(refusal, "`harepost "):
		return ""
	case strings.Contains(refusal, "operator token is invalid"):
		return " (`harepost operator-tokens create`)"
	case strings.Contains(refusal, "admin token is missing or invalid"):
		return ": check HAREPOST_ADMIN_TOKEN or --admin-token-file"
	}
	return ": " + unauthorizedAdvice
}

const scopeAdvice = "use another key or token; a full key creates one with `harepost keys create --scope`, " +
	"and the admin token with `harepost operator-tokens create --scope`"

// mayBeHTTPS reports whether a plain HTTP request failed as it would against a TLS listener: with a
// closed connection or a TLS alert.
func (c Flags) mayBeHTTPS(err error) bool {
	plain := len(c.URL) > len("http://") && strings.EqualFold(c.URL[:len("http://")], "http://")
	return plain && (errors.Is(err, io.EOF) || syserr.Is(err, syscall.ECONNRESET) || strings.Contains(err.Error(), `malformed HTTP response "\x15\x03`))
}

// explainNoResponse is Explain for calls that got no API response.
func (c Flags) explainNoResponse(err error) error {
	if errors.Is(err, context.Canceled) {
		return exit.With(exit.Failed, exit.ErrInterrupted)
	}
	if wrong, ok := errors.AsType[*wrongServerError](err); ok {
		return exit.With(exit.Usage, wrong)
	}
	if errors.Is(err, apicall.ErrPath) {
		return exit.With(exit.Usage, err)
	}
	if errors.Is(err, apicall.ErrForeign) {
		return exit.With(exit.Temporary, fmt.Errorf("%w (%s)", err, c.foreignAdvice()))
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return exit.With(exit.Temporary, fmt.Errorf("%s is not trusted: %w (for a private CA, set --%stls-ca or HAREPOST_CA_FILE)", weburl.Mask(c.URL), err, c.Prefix))
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		hint := "is a server running there? see --" + c.Prefix + "url"
		if c.mayBeHTTPS(e.Err) {
			hint = "if the server uses TLS, --" + c.Prefix + "url must start with https://"
		}
		err = fmt.Errorf("no response from %s: %w (%s)", weburl.Mask(c.URL), e.Err, hint)
	}
	return exit.With(exit.Temporary, err)
}

// refusalStatuses maps HTTP statuses to exit statuses. Other 4xx statuses map to exit.Refused, and
// 5xx to exit.Temporary.
var refusalStatuses = map[int]int{
	http.StatusUnauthorized:    exit.NotAllowed,
	http.StatusForbidden:       exit.NotAllowed,
	http.StatusNotFound:        exit.NotFound,
	http.StatusConflict:        exit.Conflict,
	http.StatusTooManyRequests: exit.Temporary,
}
