package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/resolve"
	"github.com/harepost/harepost/cmd/harepost/internal/version"
	"github.com/harepost/harepost/internal/apicall"
	"github.com/harepost/harepost/internal/weburl"
	"github.com/harepost/harepost/transport/cafile"
)

// defaultURL repeats the default of Flags.URL.
const defaultURL = "http://127.0.0.1:8080"

// Flags holds the flags of every command that calls a server.
type Flags struct {
	URL     string        `name:"url" env:"HAREPOST_URL" default:"http://127.0.0.1:8080" help:"Server URL: http://, https:// or unix:///path/to/socket."`
	CAFile  string        `name:"tls-ca" env:"HAREPOST_CA_FILE" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for the server's certificate."`
	Timeout time.Duration `name:"timeout" env:"HAREPOST_TIMEOUT" default:"30s" help:"Timeout for each request to the server."`
	JSON    bool          `name:"json" env:"HAREPOST_JSON" help:"Print the server's response as JSON."`

	// Prefix precedes "url" and "tls-ca" in messages, for a command that calls two servers.
	Prefix string `kong:"-"`

	// Unchecked means that the server need not be Harepost, because it gets no key of Harepost.
	Unchecked bool `kong:"-"`

	accountID    string            // the account for which the operator acts
	names        *resolve.Resolver // nil while it prepares the command, and for its own requests
	hasSvixToken bool
}

// UserAgent returns the User-Agent of the commands' requests.
func UserAgent() string { return apicall.CommandLineAgent + version.Read().Version }

// AdminFlags holds the flags of commands that need the admin token.
type AdminFlags struct {
	Flags      `embed:"" group:"Connection and output"`
	AdminToken string `name:"admin-token" group:"Connection and output" env:"HAREPOST_ADMIN_TOKEN" placeholder:"TOKEN" help:"The server's admin token, or an operator token. Prefer the environment variable: other users can see command lines."`

	AdminTokenFile string `name:"admin-token-file" group:"Connection and output" env:"HAREPOST_ADMIN_TOKEN_FILE" placeholder:"FILE" type:"path" help:"File that contains the admin token."`
}

// HasToken reports whether a token or its file is given.
func (o AdminFlags) HasToken() bool { return o.AdminToken != "" || o.AdminTokenFile != "" }

func (o AdminFlags) requiredToken() (string, error) {
	if !o.HasToken() {
		return "", exit.Usagef("no admin token: set HAREPOST_ADMIN_TOKEN or --admin-token-file to the token that the server was started with")
	}
	token, err := flagvalue.ReadAdminToken(o.AdminToken, o.AdminTokenFile)
	if err != nil {
		return "", exit.With(exit.Usage, err)
	}
	return token, nil
}

// ProvideSession returns a session that uses the admin token.
func (o AdminFlags) ProvideSession() (*Session, error) {
	token, err := o.requiredToken()
	if err != nil {
		return nil, err
	}
	return o.Flags.Dial("", token)
}

// DialOperatorAccount is like ProvideSession, but also uses the admin token as the API key of the operator's account.
func (o AdminFlags) DialOperatorAccount() (*Session, error) {
	token, err := o.requiredToken()
	if err != nil {
		return nil, err
	}
	return o.Dial(token, token)
}

// DialOptional is ProvideSession for a request that may not need the admin token.
func (o AdminFlags) DialOptional() (*Session, error) {
	if !o.HasToken() {
		return o.Flags.Dial("", "")
	}
	return o.ProvideSession()
}

// Dial returns a session that uses the given credentials.
func (c Flags) Dial(apiKey, adminToken string) (*Session, error) {
	base, h, err := c.HTTP()
	if err != nil {
		return nil, err
	}
	s := Session{Flags: c, API: API{Base: base, Token: cmp.Or(apiKey, adminToken), UserAgent: UserAgent(), HTTP: h}}
	s.Client, err = client.New(base, apiKey, client.Options{
		AdminToken: adminToken, HTTPClient: h, UserAgent: s.API.UserAgent,
		Answered: func(body []byte) { s.lastBody = body },
	})
	if _, ok := errors.AsType[*client.KeyError](err); ok { // ReadAdminToken has checked the token
		return nil, exit.Usagef("the API key has a line break or another control character in it: check HAREPOST_API_KEY or --api-key")
	}
	if err != nil {
		return nil, exit.Usagef("%w: --url names the server; %s", err, targetAdvice)
	}
	return &s, nil
}

// HTTP returns the server's base URL and an HTTP client configured by the flags.
func (c Flags) HTTP() (base string, h *http.Client, err error) {
	if c.Timeout <= 0 {
		return "", nil, exit.Usagef("--timeout must be above 0, not %s", c.Timeout)
	}
	base, dialer, err := c.endpoint()
	if err != nil {
		return "", nil, err
	}
	cas, _, err := cafile.Read("--"+c.Prefix+"tls-ca", c.CAFile)
	if err != nil {
		return "", nil, exit.With(exit.Usage, err)
	}
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.TLSClientConfig = &tls.Config{RootCAs: cas}
	t.MaxIdleConnsPerHost = t.MaxIdleConns // they all go to one host
	if dialer != nil {
		t.DialContext, t.Proxy = dialer, nil
	}
	h = &http.Client{Transport: t, Timeout: c.Timeout}
	if c.isFromFlag() {
		h.Transport = &guardedTransport{Transport: t, base: base, flag: "--" + c.Prefix + "url"}
	}
	if c.accountID != "" {
		h.Transport = rewritingTransport{forAccount(base, c.accountID, h.Transport.RoundTrip), t}
	}
	if c.names != nil {
		h.Transport = rewritingTransport{c.names.Transport(h.Transport.RoundTrip), t}
	}
	return base, h, nil
}

// roundTrip is the type of http.RoundTripper's method.
type roundTrip = func(*http.Request) (*http.Response, error)

// A rewritingTransport changes requests on their way to a transport.
type rewritingTransport struct {
	roundTrip roundTrip
	*http.Transport
}

// RoundTrip implements http.RoundTripper.
func (t rewritingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	return t.roundTrip(req)
}

// dialContext is the type of http.Transport.DialContext.
type dialContext func(ctx context.Context, network, address string) (net.Conn, error)

// endpoint parses --url into a base URL without /v1 and, for a Unix socket, a dialer.
func (c Flags) endpoint() (base string, dialer dialContext, err error) {
	u, err := url.Parse(c.URL)
	switch {
	case err != nil:
	case strings.ContainsAny(c.URL, "?#"): // not quoted, because a query may have a key
		return "", nil, exit.Usagef("--%surl has a query or a fragment, which no request would carry: --%[1]surl names the server; %s", c.Prefix, targetAdvice)
	case u.Scheme == "unix" && u.User == nil && u.Host == "" && u.Path != "":
		return "http://localhost", func(ctx context.Context, _, _ string) (net.Conn, error) {
			var d net.Dialer
			return d.DialContext(ctx, "unix", u.Path)
		}, nil
	case u.Host != "" && (u.Scheme == "http" || u.Scheme == "https"):
		return strings.TrimRight(strings.TrimSuffix(strings.TrimRight(c.URL, "/"), "/v1"), "/"), nil, nil
	}
	return "", nil, exit.Usagef("--%surl %q is not a URL like http://127.0.0.1:8080, https://harepost.example or unix:///run/harepost.sock", c.Prefix, weburl.Mask(c.URL))
}
