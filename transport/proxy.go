package transport

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Proxy is a forward proxy that is asked for connections by HTTP CONNECT.
type Proxy struct {
	address       string // HOST:PORT
	authorization string // value of the header Proxy-Authorization; "" for none
}

// ParseProxy parses http://[USER:PASSWORD@]HOST:PORT. Errors never contain the credentials.
func ParseProxy(raw string) (*Proxy, error) {
	text := raw
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		// Do not quote the input: any part of a malformed URL may be the password.
		return nil, errors.New("is not a proxy URL like http://user:password@proxy.example.com:3128; special characters in the user name and password must be percent-encoded")
	}
	shown := u.Scheme + "://" + u.Host
	if u.Scheme != "http" {
		return nil, fmt.Errorf("%q is not an http:// URL; an HTTP proxy with CONNECT is used for https targets too", shown)
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return nil, fmt.Errorf("%q has no port: use a URL like http://proxy.example.com:3128", shown)
	}
	p := &Proxy{address: u.Host}
	if u.User != nil {
		password, _ := u.User.Password()
		p.authorization = "Basic " + base64.StdEncoding.EncodeToString([]byte(u.User.Username()+":"+password))
	}
	return p, nil
}

// String returns the proxy's URL without the credentials.
func (p *Proxy) String() string { return "http://" + p.address }

// proxyDialer makes connections by way of a proxy.
type proxyDialer struct {
	*Proxy
	resolves bool       // the proxy is asked for names, not for addresses
	net      net.Dialer // without the address guard: the operator names the proxy
}

// newProxyDialer returns nil if o has no proxy.
func newProxyDialer(o Options) *proxyDialer {
	if o.Proxy == nil {
		return nil
	}
	d := &proxyDialer{Proxy: o.Proxy, resolves: o.ProxyResolves, net: net.Dialer{KeepAlive: -1}}
	if o.Resolver != "" {
		d.net.Resolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, o.Resolver)
		}}
	}
	return d
}

// connect opens a tunnel through the proxy to target, HOST:PORT. Any error is a *fault.
func (d *proxyDialer) connect(ctx context.Context, target string) (*net.TCPConn, error) {
	c, err := d.net.DialContext(ctx, "tcp", d.address)
	if err != nil {
		if f := connectFault(err); f == faultNoResources {
			return nil, f
		}
		return nil, faultProxy
	}
	expired := context.AfterFunc(ctx, func() { c.SetDeadline(time.Unix(1, 0)) })
	f := d.tunnel(c, target)
	if !expired() && f == nil {
		f = faultProxyTimeout
	}
	if f != nil {
		c.Close()
		return nil, f
	}
	return c.(*net.TCPConn), nil
}

// tunnel sends a CONNECT request for target on c and reads the response.
func (d *proxyDialer) tunnel(c net.Conn, target string) *fault {
	head := "CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\n"
	if d.authorization != "" {
		head += "Proxy-Authorization: " + d.authorization + "\r\n"
	}
	if _, err := io.WriteString(c, head+"\r\n"); err != nil {
		return faultProxy
	}
	br := bufio.NewReader(io.LimitReader(c, maxHeadBytes))
	resp, err := http.ReadResponse(br, &http.Request{Method: http.MethodConnect})
	switch {
	case timedOut(err):
		return faultProxyTimeout
	case err != nil:
		return faultProxyResponse
	case resp.StatusCode/100 != 2:
		return proxyFault(resp.StatusCode)
	case br.Buffered() > 0: // in HTTP and TLS the client sends first
		return faultProxyResponse
	}
	return nil
}

// proxyFault maps the status of a failed CONNECT to a fault.
func proxyFault(status int) *fault {
	f := &fault{code: CodeConnectionRefused}
	switch {
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized: // Tinyproxy responds with 401
		f = proxyFailure("the egress proxy does not accept the server's credentials")
	case status == http.StatusGatewayTimeout:
		f.code, f.detail = CodeTimeout, "the egress proxy could not connect to the target in time"
	case status >= 500 && status < 600: // Squid responds with 503, Tinyproxy with 500
		f.detail = "the egress proxy could not connect to the target"
	default:
		f.detail = "the egress proxy refused the connection to the target"
	}
	if status < len(statusDetails) {
		f.detail += ": " + statusDetails[status]
	}
	return f
}
