package transport

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"
)

const (
	// proxyCheckTimeout is how long a control request waits for the proxy.
	proxyCheckTimeout = 3 * time.Second
	// controlHost is a name that cannot exist (RFC 6761), so asking for it reaches no host.
	controlHost = "harepost-check.invalid"
)

var (
	faultProxySilent = proxyFailure("the egress proxy accepts connections, but does not respond")
	faultProxyName   = proxyFailure("the egress proxy's name cannot be resolved")
)

// suspectCodes are the failures that a broken proxy can cause as well as a target.
var suspectCodes = []Code{codeProxy, CodeTimeout, CodeConnectionReset, CodeInvalidResponse}

// proxyChecks tells a failure of the proxy from a failure of one target behind it.
type proxyChecks struct {
	dialer  *proxyDialer
	timeout time.Duration // proxyCheckTimeout; tests change it

	// While responds is down, attempts do not wait for the proxy. login stops no attempt, because a
	// proxy may require credentials for only some targets.
	responds, login *watch

	admitted atomic.Pointer[destination] // of the latest tunnel, as the proxy was asked for it
}

func newProxyChecks(d *proxyDialer) *proxyChecks {
	p := &proxyChecks{dialer: d, timeout: proxyCheckTimeout}
	p.responds, p.login = newWatch(p.checkResponse), newWatch(p.checkLogin)
	return p
}

func (p *proxyChecks) close() {
	p.responds.close()
	p.login.close()
}

// outage returns the proxy's fault if that is why an attempt through it has ended in f.
func (p *proxyChecks) outage(f *fault, req *Request, res *Result) *fault {
	if rejectsCredentials(f) {
		// A receiver can forge the response to a forwarded request, but not to a CONNECT.
		if p.dialer.isSOCKS() || !res.Connected && p.admitted.Load() == nil {
			return f
		}
		return p.login.outageSince(res.Started)
	}
	if !slices.Contains(suspectCodes, f.code) && f != faultTLSClosed {
		return nil
	}
	// The target has no part in these two, unless its name server has used up the time.
	isCertain := (f == faultProxy || f == faultProxyName) && time.Now().Before(req.deadline(res))
	if down := p.responds.outageSince(res.Started); down != nil || !isCertain {
		return down
	}
	return f
}

func rejectsCredentials(f *fault) bool {
	return f.code == codeProxy && strings.HasPrefix(f.detail, wrongCredentials)
}

// checkResponse checks that the proxy speaks its protocol. Any status will do. OPTIONS needs no name
// server, unlike the CONNECT that follows for a proxy which drops all other requests.
func (p *proxyChecks) checkResponse(ctx context.Context) *fault {
	d := p.dialer
	if d.isSOCKS() {
		return p.ask(ctx, d.greet)
	}
	f := p.ask(ctx, func(c net.Conn) error {
		if _, err := io.WriteString(c, "OPTIONS * HTTP/1.1\r\nHost: "+controlHost+"\r\nMax-Forwards: 0\r\n\r\n"); err != nil {
			return faultProxyResponse
		}
		var head responseHead
		if head.read(bufio.NewReader(io.LimitReader(c, maxHeadBytes)), http.MethodOptions) != nil {
			return faultProxyResponse
		}
		return nil
	})
	if f != faultProxyResponse && f != faultProxySilent {
		return f
	}
	if f = p.ask(ctx, func(c net.Conn) error { return d.tunnel(c, controlHost, 443) }); f != nil && rejectsCredentials(f) {
		return nil
	}
	return f
}

// checkLogin checks that an HTTP proxy does not reject the credentials. It prefers a target that was
// admitted before, because a proxy with a list of targets refuses others before it reads credentials.
func (p *proxyChecks) checkLogin(ctx context.Context) *fault {
	to := p.admitted.Load()
	if to == nil {
		to = &destination{host: controlHost, port: 443}
	}
	f := p.ask(ctx, func(c net.Conn) error { return p.dialer.tunnel(c, to.host, to.port) })
	if f != nil && rejectsCredentials(f) {
		return f
	}
	return nil
}

// ask runs request on a new connection to the proxy. A verdict on a target is no fault.
func (p *proxyChecks) ask(ctx context.Context, request func(net.Conn) error) *fault {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	c, f := p.dialer.reach(ctx)
	if f != nil {
		return f
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.SetDeadline(time.Unix(1, 0)) })()
	if f, _ = errors.AsType[*fault](request(c)); f != nil && ctx.Err() != nil {
		return faultProxySilent
	}
	return f
}
