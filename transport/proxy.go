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
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// Proxy is a forward proxy that speaks HTTP or SOCKS5. It is immutable.
type Proxy struct {
	scheme         string // as in the URL
	address        string // HOST:PORT
	user, password string
	basic          string // the credentials as HTTP's Basic scheme encodes them; "" for none
	bypass         *bypassList
}

// ParseProxy parses http://[USER:PASSWORD@]HOST:PORT, or the same with socks5:// or socks5h://.
// These two are the same: only Options.ProxyResolves leaves names to a proxy, because that limits
// the address guard. Errors never contain the credentials.
func ParseProxy(raw string) (*Proxy, error) {
	text := strings.TrimSpace(raw)
	if !strings.Contains(text, "://") {
		text = "http://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Hostname() == "" || strings.Trim(u.Path, "/") != "" || u.RawQuery != "" || u.Fragment != "" {
		// Do not quote the input: any part of a malformed URL may be the password.
		return nil, errors.New("is not a proxy URL like http://user:password@proxy.example.com:3128; special characters in the user name and password must be percent-encoded")
	}
	p := &Proxy{scheme: u.Scheme, address: u.Host}
	if p.scheme != "http" && !p.isSOCKS() {
		return nil, fmt.Errorf("%q is not an http://, socks5:// or socks5h:// URL; each of these serves https targets too", p)
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return nil, fmt.Errorf("%q has no port: use a URL like http://proxy.example.com:3128 or socks5://proxy.example.com:1080", p)
	}
	if u.User == nil {
		return p, nil
	}
	p.user = u.User.Username()
	p.password, _ = u.User.Password()
	p.basic = base64.StdEncoding.EncodeToString([]byte(p.user + ":" + p.password))
	if p.isSOCKS() && (p.user == "" || len(p.user) > maxSOCKSBytes || len(p.password) > maxSOCKSBytes) {
		return nil, fmt.Errorf("%q has credentials that SOCKS5 cannot carry: give a user name, and at most %d bytes each for it and the password", p, maxSOCKSBytes)
	}
	return p, nil
}

// String returns the proxy's URL without the credentials.
func (p *Proxy) String() string { return p.scheme + "://" + p.address }

func (p *Proxy) isSOCKS() bool { return p.scheme == "socks5" || p.scheme == "socks5h" }

// appendAuthorization appends the header Proxy-Authorization, if p has credentials.
func (p *Proxy) appendAuthorization(b []byte) []byte {
	if p.basic == "" {
		return b
	}
	b = append(b, "Proxy-Authorization: Basic "...)
	b = append(b, p.basic...)
	return append(b, "\r\n"...)
}

// proxyDialer makes connections by way of a proxy.
type proxyDialer struct {
	*Proxy
	resolves bool         // the proxy is asked for names, not for addresses
	net      net.Dialer   // without the address guard: the operator names the proxy
	checks   *proxyChecks // shared by the dialers of a Transport
}

// newProxyDialer returns nil if o has no proxy.
func newProxyDialer(o Options) *proxyDialer {
	if o.Proxy == nil {
		return nil
	}
	d := &proxyDialer{Proxy: o.Proxy, resolves: o.ProxyResolves, net: net.Dialer{KeepAlive: -1}}
	d.checks = newProxyChecks(d)
	if o.Resolver != "" {
		d.net.Resolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, o.Resolver)
		}}
	}
	return d
}

// serves reports whether the connection to host at addr goes through the proxy. addr is invalid if
// the name has not been resolved. d may be nil.
func (d *proxyDialer) serves(host string, addr netip.Addr, port uint16) bool {
	return d != nil && !addr.IsLoopback() && !d.bypass.has(host, addr, port)
}

// connect opens a connection for dest at addr, which is invalid if the proxy resolves the name. It
// is a tunnel unless the proxy forwards the requests. An error is a *fault or a *proxyVerdict.
func (d *proxyDialer) connect(ctx context.Context, dest destination, addr netip.Addr) (*net.TCPConn, error) {
	if f := d.checks.responds.down.Load(); f != nil {
		return nil, f
	}
	c, f := d.reach(ctx)
	if f != nil {
		return nil, f
	}
	if d.forwards(dest) {
		return c, nil
	}
	host := dest.host
	if addr.IsValid() {
		host = addr.String()
	}
	expired := context.AfterFunc(ctx, func() { c.SetDeadline(time.Unix(1, 0)) })
	err := d.greet(c)
	if err == nil {
		err = d.tunnel(c, host, dest.port)
	}
	if !expired() && err == nil {
		err = faultProxyTimeout
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	d.checks.admitted.Store(&destination{host: host, port: dest.port})
	return c, nil
}

// reach opens a connection to the proxy itself.
func (d *proxyDialer) reach(ctx context.Context) (*net.TCPConn, *fault) {
	c, err := d.net.DialContext(ctx, "tcp", d.address)
	if err != nil {
		if f := connectFault(err); f == faultNoResources {
			return nil, f
		}
		if _, ok := errors.AsType[*net.DNSError](err); ok {
			return nil, faultProxyName
		}
		return nil, faultProxy
	}
	return c.(*net.TCPConn), nil
}

// tunnel asks the proxy to connect c to host, which is a name or an address. An error is a *fault
// or a *proxyVerdict.
func (d *proxyDialer) tunnel(c net.Conn, host string, port uint16) error {
	if d.isSOCKS() {
		return tunnelBySOCKS(c, host, port)
	}
	target := net.JoinHostPort(host, strconv.Itoa(int(port)))
	request := d.appendAuthorization([]byte("CONNECT " + target + " HTTP/1.1\r\nHost: " + target + "\r\n"))
	if _, err := c.Write(append(request, "\r\n"...)); err != nil {
		return faultProxy
	}
	var head responseHead
	br := bufio.NewReader(io.LimitReader(c, maxHeadBytes))
	switch err := head.read(br, http.MethodConnect); {
	case timedOut(err):
		return faultProxyTimeout
	case err != nil, head.cut:
		return faultProxyResponse
	case head.status/100 != 2:
		return verdictOf(&head)
	case br.Buffered() > 0: // in HTTP and TLS the client sends first
		return faultProxyResponse
	}
	return nil
}
