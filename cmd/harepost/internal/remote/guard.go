package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/weburl"
)

const targetAdvice = "a target is given as an argument or with a flag such as --target"

// isFromFlag reports whether the server's network address was typed as --url. A user may have meant
// that as a target, but not HAREPOST_URL.
func (c Flags) isFromFlag() bool {
	return !c.Unchecked && !strings.HasPrefix(c.URL, "unix:") && !sameServer(c.URL, variableURL()) && !sameServer(c.URL, defaultURL)
}

// NeedsURL reports whether a command without --url would call another server than these flags do.
func (c Flags) NeedsURL() bool {
	return c.URL != "" && !sameServer(c.URL, cmp.Or(variableURL(), defaultURL))
}

// variableURL returns the value of HAREPOST_URL.
func variableURL() string {
	url, _ := envvar.Lookup("HAREPOST_URL", envvar.URL)
	return url
}

// sameServer reports whether two URLs differ at most in the root of an API.
func sameServer(a, b string) bool {
	return apiRoot.ReplaceAllString(a, "") == apiRoot.ReplaceAllString(b, "")
}

var apiRoot = regexp.MustCompile(`(/+(api/)?v1)?/*$`)

// MayNameTarget reports whether --url looks like a target: it has a path, or HAREPOST_URL names
// another server. A command that lacks its target must then refuse, because the owner of a target
// can imitate the responses that guardedTransport checks.
func (c Flags) MayNameTarget() bool {
	u, err := url.Parse(apiRoot.ReplaceAllString(c.URL, ""))
	return c.isFromFlag() && err == nil && u.Host != "" && (u.RequestURI() != "/" || variableURL() != "")
}

// A guardedTransport sends no request before the server has shown that it is Harepost.
type guardedTransport struct {
	*http.Transport
	base, flag string
	recognized atomic.Bool
}

// RoundTrip implements http.RoundTripper.
func (t *guardedTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if !t.recognized.Load() {
		if err := t.recognize(req.Context()); err != nil {
			if req.Body != nil {
				req.Body.Close()
			}
			return nil, err
		}
		t.recognized.Store(true)
	}
	return t.Transport.RoundTrip(req)
}

// signs are requests without a key, and the start of Harepost's response to each. Every node of
// every release serves the first. The others are for a proxy that passes only some paths.
var signs = []struct {
	path string
	body *regexp.Regexp
}{
	{"/v1/openapi.json", regexp.MustCompile(`"title": ?"Harepost"`)},
	{"/v1/deliveries", regexp.MustCompile(`"API key is missing or invalid"`)},
	{"/api/v1/app", regexp.MustCompile(`"code": ?"authentication_failed"`)},
}

// signBytes is the part of a response that is searched for its sign.
const signBytes = 1 << 10

// recognize returns a *wrongServerError if the server shows none of the signs. If the server was too
// busy to show one, the error is temporary instead.
func (t *guardedTransport) recognize(ctx context.Context) error {
	var statuses []int
	for _, sign := range signs {
		probe := apicall.Request{Method: http.MethodGet, URL: t.base + sign.path, UserAgent: UserAgent()}
		resp, err := probe.Start(ctx, http.Client{Transport: t.Transport})
		if failed, ok := errors.AsType[*url.Error](err); ok {
			return failed.Err
		} else if err != nil {
			return err
		}
		body, err := io.ReadAll(io.LimitReader(resp.Body, signBytes))
		resp.Body.Close()
		if err != nil || sign.body.Match(body) {
			return err
		}
		statuses = append(statuses, resp.StatusCode)
	}
	if i := slices.IndexFunc(statuses, func(s int) bool { return s == http.StatusTooManyRequests || s >= 500 }); i >= 0 {
		return fmt.Errorf("status %d to a request without the key", statuses[i])
	}
	return &wrongServerError{t.base, t.flag}
}

// A wrongServerError reports that a key was not sent, because its server is not Harepost.
type wrongServerError struct{ base, flag string }

func (e *wrongServerError) Error() string {
	return fmt.Sprintf("%s does not respond as Harepost does, so the key was not sent: %s names the server; %s (if this is the server, set HAREPOST_URL instead)",
		weburl.Mask(e.base), e.flag, targetAdvice)
}

func (e *wrongServerError) Unwrap() error { return apicall.ErrForeign }

// RefuseOtherServer checks the --url of a command that has its own HTTP clients. It trusts the
// certificates in caPEM in addition to the system's.
func RefuseOtherServer(ctx context.Context, serverURL string, caPEM []byte) error {
	c := Flags{URL: serverURL, Timeout: 30 * time.Second}
	_, h, err := c.HTTP()
	if err != nil {
		return err
	}
	if masked := weburl.Mask(serverURL); masked != serverURL {
		return exit.Usagef("--url %s has credentials, but requests carry the key in their place: remove them", masked)
	}
	t, guarded := h.Transport.(*guardedTransport)
	if !guarded {
		return nil
	}
	defer t.CloseIdleConnections()
	if roots, err := x509.SystemCertPool(); err == nil && roots.AppendCertsFromPEM(caPEM) {
		t.TLSClientConfig = &tls.Config{RootCAs: roots}
	}
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	err = t.recognize(ctx)
	if _, wrong := errors.AsType[*wrongServerError](err); wrong {
		return exit.With(exit.Usage, err)
	} else if err != nil {
		return fmt.Errorf("no response from %s: %w", weburl.Mask(serverURL), err)
	}
	return nil
}
