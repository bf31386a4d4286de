package listen

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/internal/weburl"
)

// forwardTimeout limits one forwarded request. It is slightly above the maximum attempt timeout.
const forwardTimeout = 35 * time.Second

// hopByHop are the headers that belong to one connection.
var hopByHop = []string{
	"Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Connection",
	"Te", "Trailer", "Transfer-Encoding", "Upgrade",
}

// A forwarder forwards requests to a local application.
type forwarder struct {
	to     *url.URL
	client http.Client
}

func parseForward(text string) (*url.URL, error) {
	u, err := url.Parse(text)
	isHTTP := err == nil && (u.Scheme == "http" || u.Scheme == "https")
	if !isHTTP || u.Host == "" || u.User != nil || u.Fragment != "" {
		return nil, fmt.Errorf("--forward %q is not a URL like http://127.0.0.1:3000/webhook", weburl.Mask(text))
	}
	return u, nil
}

func newForwarder(text string) (*forwarder, error) {
	u, err := parseForward(text)
	if err != nil {
		return nil, err
	}
	return &forwarder{to: u, client: http.Client{
		Timeout: forwardTimeout,
		// The application is local, so no proxy is used. Its response is relayed without
		// decompression.
		Transport:     &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 16, IdleConnTimeout: time.Minute},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}, nil
}

func (f *forwarder) close() { f.client.CloseIdleConnections() }

func (f *forwarder) port() string {
	return cmp.Or(f.to.Port(), map[string]string{"http": "80", "https": "443"}[f.to.Scheme])
}

// checkLoop returns an error if the forward URL points to the listener's own address. A host that
// does not resolve is not a loop.
func (f *forwarder) checkLoop(ctx context.Context, own net.Addr) error {
	bound, ok := own.(*net.TCPAddr)
	if !ok || f.port() != strconv.Itoa(bound.Port) {
		return nil
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, "ip", f.to.Hostname())
	if err != nil {
		return nil
	}
	for _, ip := range ips {
		ip = ip.Unmap()
		to := ip.WithZone("").String()
		if to == bound.IP.String() || (bound.IP.IsUnspecified() || ip.IsUnspecified()) && isLocalAddress(ip) {
			return fmt.Errorf("--forward %s leads back to this listener (%s): use your application's address", f.to, own)
		}
	}
	return nil
}

// isLocalAddress reports whether a connection to ip reaches this machine.
func isLocalAddress(ip netip.Addr) bool {
	if ip.IsLoopback() || ip.IsUnspecified() {
		return true
	}
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	return slices.ContainsFunc(addresses, func(a net.Addr) bool {
		n, ok := a.(*net.IPNet)
		return ok && n.IP.Equal(net.IP(ip.AsSlice()))
	})
}

// forward forwards r and returns the response. On failure it sets r.ForwardError and returns a 502.
func (f *forwarder) forward(ctx context.Context, r *Request) httpResponse {
	response, err := f.exchange(ctx, r)
	if err == nil {
		return response
	}
	r.ForwardError = err
	text, err := json.Marshal(map[string]string{"error": "forwarding failed", "detail": r.ForwardError.Error()})
	if err != nil {
		text = []byte(`{"error":"forwarding failed"}`)
	}
	return httpResponse{Status: http.StatusBadGateway, Header: http.Header{"Content-Type": {"application/json"}}, Body: append(text, '\n')}
}

func (f *forwarder) exchange(ctx context.Context, r *Request) (httpResponse, error) {
	target, err := f.target(r.URI)
	if err != nil {
		return httpResponse{}, err
	}
	req, err := http.NewRequestWithContext(ctx, r.Method, target, bytes.NewReader(r.Body))
	if err != nil {
		return httpResponse{}, err
	}
	req.Header = endToEnd(r.Header)
	if _, given := req.Header["User-Agent"]; !given {
		req.Header["User-Agent"] = nil // suppress Go's default
	}
	resp, err := f.client.Do(req)
	if err != nil {
		if e, ok := errors.AsType[*url.Error](err); ok {
			err = e.Err // omit the URL, which the user supplied
		}
		if f.to.Scheme == "http" && !isUnreached(err) && f.speaksTLS(ctx) {
			err = errSpeaksTLS
		}
		return httpResponse{}, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, defaultMaxBodyBytes+1))
	if err != nil {
		return httpResponse{}, fmt.Errorf("read the response: %w", err)
	}
	if len(body) > defaultMaxBodyBytes {
		return httpResponse{}, fmt.Errorf("the response is larger than %s", phrase.Bytes(defaultMaxBodyBytes))
	}
	header := endToEnd(resp.Header)
	header.Set("Content-Length", strconv.Itoa(len(body)))
	return httpResponse{Status: resp.StatusCode, Header: header, Body: body}, nil
}

// errSpeaksTLS replaces the bare EOF with which many HTTPS servers end a plain request.
var errSpeaksTLS = errors.New("the server uses TLS: begin its URL with https://")

// speaksTLS reports whether the application completes a TLS handshake.
func (f *forwarder) speaksTLS(ctx context.Context) bool {
	d := tls.Dialer{NetDialer: &net.Dialer{Timeout: 2 * time.Second}, Config: &tls.Config{InsecureSkipVerify: true}} // nothing is sent
	conn, err := d.DialContext(ctx, "tcp", net.JoinHostPort(f.to.Hostname(), f.port()))
	if err == nil {
		conn.Close()
	}
	return err == nil
}

// target returns the URL to forward uri to. A path in --forward replaces the request's path. The
// query is kept.
func (f *forwarder) target(uri string) (string, error) {
	own, err := url.ParseRequestURI(uri)
	if err != nil {
		return "", err
	}
	to := *f.to
	if to.Path == "" || to.Path == "/" {
		to.Path, to.RawPath = own.Path, own.RawPath
	}
	if own.RawQuery != "" {
		to.RawQuery = strings.TrimPrefix(to.RawQuery+"&"+own.RawQuery, "&")
	}
	return to.String(), nil
}

// endToEnd returns a copy of h without hop-by-hop headers (RFC 9110, section 7.6.1).
func endToEnd(h http.Header) http.Header {
	h = h.Clone()
	for _, line := range h["Connection"] {
		for name := range strings.SplitSeq(line, ",") {
			h.Del(strings.TrimSpace(name))
		}
	}
	for _, name := range hopByHop {
		h.Del(name)
	}
	return h
}

func forwardErrorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
