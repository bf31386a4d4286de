package commands

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"syscall"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
	"github.com/harepost/harepost/internal/syserr"
)

// connectionFlags holds the flags of every command that calls a server.
type connectionFlags struct {
	URL     string        `name:"url" env:"HAREPOST_URL" default:"http://127.0.0.1:8080" help:"Server URL: http://, https:// or unix:///path/to/socket."`
	CAFile  string        `name:"tls-ca" env:"HAREPOST_CA_FILE" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for the server's certificate."`
	Timeout time.Duration `name:"timeout" env:"HAREPOST_TIMEOUT" default:"30s" help:"Timeout for each request to the server."`
	JSON    bool          `name:"json" env:"HAREPOST_JSON" help:"Print the server's response as JSON."`
}

// accountFlags holds the flags of commands that need an account's API key.
type accountFlags struct {
	connectionFlags `embed:""`
	APIKey          string `name:"api-key" env:"HAREPOST_API_KEY" placeholder:"hp_live_..." help:"The account's API key. Prefer the environment variable: other users can see command lines."`
}

func (k accountFlags) dial() (*session, error) {
	if k.APIKey == "" {
		return nil, exit.Usagef("no API key: set HAREPOST_API_KEY or --api-key (get one from `harepost accounts create NAME` or `harepost serve --dev`)")
	}
	return k.connectionFlags.dial(k.APIKey, "")
}

// A session is a client that retains the last response body. --json prints that body, so fields
// added by a newer server are not lost.
type session struct {
	*client.Client
	lastBody []byte
}

func (c connectionFlags) dial(apiKey, adminToken string) (*session, error) {
	base, h, err := c.http()
	if err != nil {
		return nil, err
	}
	var s session
	s.Client, err = client.New(base, apiKey, client.Options{
		AdminToken: adminToken, HTTPClient: h, UserAgent: "harepost-cli/" + version.Read().Version,
		Answered: func(body []byte) { s.lastBody = body },
	})
	if _, ok := errors.AsType[*client.KeyError](err); ok { // ReadAdminToken has checked the token
		return nil, exit.Usagef("the API key has a line break or another control character in it: check HAREPOST_API_KEY or --api-key")
	}
	if err != nil {
		return nil, exit.With(exit.Usage, err)
	}
	return &s, nil
}

// raw returns the last response body, or {} if it was not JSON.
func (s *session) raw() json.RawMessage {
	if !json.Valid(s.lastBody) {
		return json.RawMessage("{}")
	}
	return s.lastBody
}

// rows returns the elements of the last response, which must be a page of a list.
func (s *session) rows() ([]json.RawMessage, error) {
	var page struct{ Data []json.RawMessage }
	err := json.Unmarshal(s.raw(), &page)
	return page.Data, err
}

// replaceRows replaces the elements of the retained page.
func (s *session) replaceRows(rows []json.RawMessage) error {
	page := map[string]any{}
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(s.raw(), &fields); err != nil {
		return err
	}
	for name, value := range fields {
		page[name] = value
	}
	page["data"] = rows
	var text bytes.Buffer
	if err := terminal.EncodeJSON(&text, page, ""); err != nil {
		return err
	}
	s.lastBody = text.Bytes()
	return nil
}

// http returns the server's base URL and an HTTP client configured by the flags.
func (c connectionFlags) http() (base string, h *http.Client, err error) {
	if c.Timeout <= 0 {
		return "", nil, exit.Usagef("--timeout must be above 0, not %s", c.Timeout)
	}
	base, dialer, err := c.endpoint()
	if err != nil {
		return "", nil, err
	}
	cas, err := flagvalue.ReadCAs("--tls-ca", c.CAFile)
	if err != nil {
		return "", nil, exit.With(exit.Usage, err)
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{RootCAs: cas}
	if dialer != nil {
		t.DialContext, t.Proxy = dialer, nil
	}
	return base, &http.Client{Transport: t, Timeout: c.Timeout}, nil
}

// dialContext is the type of http.Transport.DialContext.
type dialContext func(ctx context.Context, network, address string) (net.Conn, error)

// endpoint parses --url into a base URL without /v1 and, for a Unix socket, a dialer.
func (c connectionFlags) endpoint() (base string, dialer dialContext, err error) {
	u, err := url.Parse(c.URL)
	switch {
	case err != nil:
	case u.Scheme == "unix" && u.Host == "" && u.Path != "":
		return "http://localhost", func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", u.Path)
		}, nil
	case u.Host != "" && (u.Scheme == "http" || u.Scheme == "https"):
		return strings.TrimRight(strings.TrimSuffix(strings.TrimRight(c.URL, "/"), "/v1"), "/"), nil, nil
	}
	return "", nil, exit.Usagef("--url %q is not a URL like http://127.0.0.1:8080, https://harepost.example or unix:///run/harepost.sock", c.URL)
}

// explain adds advice and an exit status to the error of an API call.
func (c connectionFlags) explain(err error) error {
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
	case refused.Status == http.StatusUnauthorized:
		err = fmt.Errorf("%w: %s", err, unauthorizedAdvice)
	case status == exit.Temporary && refused.RetryAfter > 0:
		err = fmt.Errorf("%w; try again in %s", err, refused.RetryAfter)
	}
	return exit.With(status, err)
}

// explainFor is like explain, but names the resource if it was not found.
func (c connectionFlags) explainFor(kind, id string, err error) error {
	if errors.Is(err, client.ErrNotFound) {
		err = fmt.Errorf("%s %s: %w", kind, id, err)
	}
	return c.explain(err)
}

const unauthorizedAdvice = "the server does not know this key or token, or it was revoked: check HAREPOST_API_KEY or HAREPOST_ADMIN_TOKEN; " +
	"get a new key with `harepost keys create` (needs a valid key) or `harepost accounts create NAME`"

// mayBeHTTPS reports whether a plain HTTP request failed as it would against a TLS listener: with a
// closed connection or a TLS alert.
func (c connectionFlags) mayBeHTTPS(err error) bool {
	plain := len(c.URL) > len("http://") && strings.EqualFold(c.URL[:len("http://")], "http://")
	return plain && (errors.Is(err, io.EOF) || syserr.Is(err, syscall.ECONNRESET) || strings.Contains(err.Error(), `malformed HTTP response "\x15\x03`))
}

// explainNoResponse is explain for calls that got no API response.
func (c connectionFlags) explainNoResponse(err error) error {
	if errors.Is(err, context.Canceled) {
		return exit.With(exit.Failed, exit.ErrInterrupted)
	}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return exit.With(exit.Temporary, fmt.Errorf("%s is not trusted: %w (for a private CA, set --tls-ca or HAREPOST_CA_FILE)", c.URL, err))
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		hint := "is a server running there? see --url"
		if c.mayBeHTTPS(e.Err) {
			hint = "if the server uses TLS, --url must start with https://"
		}
		err = fmt.Errorf("no response from %s: %w (%s)", c.URL, e.Err, hint)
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
