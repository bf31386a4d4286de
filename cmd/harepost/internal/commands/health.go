package commands

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/envvar"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/weburl"
)

// HealthCmd checks a server's readiness. It declares its own connection flags, because its default
// URL comes from the server's environment variables.
type HealthCmd struct {
	URL     string        `name:"url" env:"HAREPOST_URL" placeholder:"URL" help:"Server URL: http://, https:// or unix:///path/to/socket. Default: the local server, derived from HAREPOST_LISTEN, HAREPOST_TLS_CERT and HAREPOST_UNIX_SOCKET."`
	CAFile  string        `name:"tls-ca" env:"HAREPOST_CA_FILE" placeholder:"FILE" type:"path" help:"PEM file with additional CAs to trust for the certificate of --url."`
	Timeout time.Duration `name:"timeout" env:"HAREPOST_TIMEOUT" default:"30s" help:"Timeout for the request."`
	JSON    bool          `name:"json" env:"HAREPOST_JSON" help:"Print the server's response as JSON."`
}

// Help returns the text that kong shows below the usage line.
func (c *HealthCmd) Help() string {
	return `Requests GET /readyz, which needs no key. Exits with status 0 if the server is ready and 1 otherwise, as container runtimes expect. A server still counts as ready while it is a copy, its storage is full, or its proxy or resolver is down; the output says so.

Without --url, checks the local server and skips certificate verification, because the certificate is issued for its public name and the request contains no secret. If the server's address comes from flags or a config file, use --url.`
}

// maxHealthBytes is larger than any /readyz response.
const maxHealthBytes = 4 << 10

// Run makes one request. Every failure except a usage error has exit status 1, because Docker
// reserves the other statuses.
func (c *HealthCmd) Run(sh *terminal.Shell) error {
	base, h, err := c.HTTP()
	if err != nil {
		return err
	}
	defer h.CloseIdleConnections()
	resp, response, err := probe(sh.Ctx, h, base+"/readyz", maxHealthBytes)
	if err != nil {
		return exit.With(exit.Failed, fmt.Errorf("health: %w", err))
	}
	text := terminal.PrintableJSON(strings.TrimSpace(string(response)))
	if resp.StatusCode != http.StatusOK && !json.Valid(response) {
		return exit.With(exit.Failed, fmt.Errorf("health: %s is not ready: /readyz returned %s, and the response is not Harepost's: %s", weburl.Mask(base), terminal.Printable(resp.Status), proxyAdvice(resp.StatusCode)))
	}
	if resp.StatusCode != http.StatusOK {
		return exit.With(exit.Failed, fmt.Errorf("health: %s is not ready: /readyz returned %s %s", weburl.Mask(base), resp.Status, terminal.Printable(text)))
	}
	var ready readiness
	if json.Unmarshal(response, &ready) != nil || ready.Status != "ready" {
		return exit.With(exit.Failed, fmt.Errorf("health: the response of %s is not Harepost's: see --url", weburl.Mask(base)))
	}
	if !c.JSON {
		text = ready.text()
	}
	_, err = fmt.Fprintln(sh.Out, text)
	return err
}

// proxyAdvice explains a proxy's own response to /readyz.
func proxyAdvice(status int) string {
	if status >= http.StatusInternalServerError {
		return "a proxy may have no server to pass the request to"
	}
	return "if a proxy does not pass /readyz, give the server's own address in --url, or run `harepost status`"
}

// probe requests a path that needs no key, and returns the start of the response's body.
func probe(ctx context.Context, h *http.Client, address string, maxBytes int64) (*http.Response, []byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return nil, nil, err
	}
	req.Header.Set("User-Agent", remote.UserAgent())
	resp, err := h.Do(req)
	if failed, ok := errors.AsType[*url.Error](err); ok {
		failed.URL = weburl.Mask(failed.URL)
	}
	if err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBytes))
	return resp, body, err
}

// A readiness is the response of /readyz.
type readiness struct {
	Status         string
	Error          string // instead of Status, if the server is not ready
	Detail         string
	Condition      string // the kind of condition that keeps the server from being ready, if any
	AcceptingSends *bool  `json:"accepting_sends"` // nil if the server is not ready
	Outages        []outage
	Node           struct {
		ID     string `json:"node_id"` // empty for a standalone server
		Role   string
		Leader string `json:"leader_id"`
	}
}

// An outage is a failure on the server's side for which deliveries wait.
type outage struct{ Detail string }

func (r *readiness) refusesSends() bool { return r.AcceptingSends != nil && !*r.AcceptingSends }

func (r *readiness) nodeText() string {
	return terminal.Printable(fmt.Sprintf("node %s, %s, leader %s", r.Node.ID, r.Node.Role, r.Node.Leader))
}

func (r *readiness) text() string {
	text := "ready"
	if r.Node.ID != "" {
		text += ": " + r.nodeText()
	}
	if r.refusesSends() {
		text += ", but not accepting sends: " + terminal.Printable(r.Detail)
	}
	for _, o := range r.Outages {
		text += "\ndeliveries wait: " + terminal.Printable(o.Detail)
	}
	return text
}

// HTTP returns the server's base URL and an HTTP client for it.
func (c *HealthCmd) HTTP() (base string, h *http.Client, err error) {
	to := remote.Flags{URL: c.URL, CAFile: c.CAFile, Timeout: c.Timeout, Unchecked: true}
	if c.URL != "" {
		return to.HTTP()
	}
	if to.URL, err = localURL(func(name string) (string, bool) { return envvar.Lookup(name, envvar.Word) }); err != nil {
		return "", nil, err
	}
	if base, h, err = to.HTTP(); err == nil {
		h.Transport.(*http.Transport).TLSClientConfig.InsecureSkipVerify = true // see Help
		h.Transport.(*http.Transport).Proxy = nil
	}
	return base, h, err
}

// localURL derives the local server's URL from the environment variables of serve.
func localURL(lookup func(string) (string, bool)) (string, error) {
	listen, given := lookup("HAREPOST_LISTEN")
	socket, _ := lookup("HAREPOST_UNIX_SOCKET")
	cert, _ := lookup("HAREPOST_TLS_CERT")
	switch {
	case !given:
		listen = "127.0.0.1:8080" // serve's default
	case listen == "" && socket != "":
		return "unix://" + socket, nil
	}
	host, port, err := flagvalue.SplitAddress("HAREPOST_LISTEN", listen)
	if err != nil {
		return "", exit.With(exit.Usage, err)
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = "127.0.0.1" // [::] takes IPv4 as well
	}
	scheme := "http://"
	if cert != "" {
		scheme = "https://"
	}
	return scheme + net.JoinHostPort(host, port), nil
}
