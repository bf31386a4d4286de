package transport

import (
	"bytes"
	"errors"
	"net/http"
	"regexp"
	"strconv"
	"strings"
)

const (
	maxReasonBytes   = 400 // limit on the text that is shown of a proxy's reason
	wrongCredentials = "the egress proxy does not accept the server's credentials"
)

// A proxyMark holds the headers by which a proxy shows that it has made a response itself.
type proxyMark struct {
	proxy    proxyProgram
	reason   []byte // as the proxy sent it
	invented bool   // Squid has put a 200 before a response that is not HTTP
}

type proxyProgram uint8

const (
	unknownProxy proxyProgram = iota
	squid
	smokescreen
	tinyproxy
)

// note records a header of a response other than 2xx, if it is a proxy's mark.
func (m *proxyMark) note(name, value []byte) {
	switch {
	case equalFold(name, "X-Squid-Error"):
		m.proxy = squid
	case equalFold(name, "X-Smokescreen-Error"):
		m.proxy = smokescreen
	case equalFold(name, "Server") && bytes.HasPrefix(value, []byte("tinyproxy")):
		m.proxy, value = tinyproxy, nil
	default:
		return
	}
	m.reason = append(m.reason[:0], value[:min(len(value), maxValueBytes)]...)
}

// A proxyVerdict is a proxy's report that one target is refused or has failed.
type proxyVerdict struct {
	kind   *fault
	status string // in our words; "" if it has no known meaning
	reason string // in the proxy's words, not cleaned
	proxy  proxyProgram
}

func (v *proxyVerdict) Error() string { return v.kind.Error() }

// The kinds of verdicts.
var (
	proxyRefuses       = &fault{CodeConnectionRefused, "the egress proxy refused the connection to the target"}
	proxyIsBusy        = &fault{CodeConnectionRefused, "the egress proxy is too busy to connect to the target"}
	proxyCannotResolve = &fault{CodeDNSFailure, "the egress proxy could not resolve the target's name"}
	proxyCannotConnect = &fault{CodeConnectionRefused, "the egress proxy could not connect to the target"}
	proxyTimesOut      = &fault{CodeTimeout, "the egress proxy could not connect to the target in time"}
	proxyIsCutOff      = &fault{CodeConnectionReset, "the egress proxy got no valid response from the target"}
	proxyStopsWaiting  = &fault{CodeTimeout, "the egress proxy got no response from the target in time"}
)

// kindsByReason holds the beginnings of the reasons that say more than their 5xx status.
var kindsByReason = map[string]*fault{
	"ERR_DNS_FAIL":         proxyCannotResolve,
	"ERR_ZERO_SIZE_OBJECT": proxyIsCutOff,
	"ERR_INVALID_RESP":     proxyIsCutOff,
	"ERR_READ_ERROR":       proxyIsCutOff,
	"ERR_WRITE_ERROR":      proxyIsCutOff,
	"ERR_READ_TIMEOUT":     proxyStopsWaiting,

	"Failed to resolve remote hostname": proxyCannotResolve,
	"An unexpected error occurred":      proxyIsCutOff,
}

// verdictOf interprets a response, other than 2xx, that an HTTP proxy has made itself. It returns a
// *proxyVerdict, or a *fault if the proxy rejects the credentials.
func verdictOf(head *responseHead) error {
	v := &proxyVerdict{kind: proxyRefuses, reason: string(head.mark.reason), proxy: head.mark.proxy}
	if head.status < len(statusDetails) {
		v.status = statusDetails[head.status]
	}
	switch status := head.status; {
	case status == http.StatusProxyAuthRequired && v.proxy == smokescreen: // its status for every refusal
		v.status = ""
	case status == http.StatusProxyAuthRequired, status == http.StatusUnauthorized: // Tinyproxy responds with 401
		return proxyFailure(wrongCredentials + ": " + v.status)
	case status == http.StatusTooManyRequests:
		v.kind = proxyIsBusy
	case status/100 == 5:
		v.kind = proxyCannotConnect
		if status == http.StatusGatewayTimeout {
			v.kind = proxyTimesOut
		}
		for beginning, kind := range kindsByReason {
			if strings.HasPrefix(v.reason, beginning) {
				v.kind = kind
			}
		}
	}
	return v
}

// explain returns the attempt's fault for an error of a connection to dest. If that is the proxy's
// verdict, it also completes res. d may be nil.
func (d *proxyDialer) explain(err error, dest destination, res *Result) *fault {
	v, ok := errors.AsType[*proxyVerdict](err)
	if !ok {
		return connectFault(err)
	}
	if v.kind == proxyCannotResolve || v.kind == proxyCannotConnect || v.kind == proxyTimesOut {
		res.Connected = false // also with a forwarded request, the failure concerns the host
	}
	reason := d.cleanReason(v.reason)
	cause, advice := d.advise(v, dest)
	if v.kind == proxyRefuses || reason != "" {
		res.ProxyDetail = joinDetail(v.kind.detail, v.status, bounded(reason), cause, advice)
	}
	if dest.restricted { // a customer can do nothing with the server's flags
		advice = ""
	}
	return &fault{v.kind.code, joinDetail(v.kind.detail, v.status, bounded(hideHosts(reason, dest.host)), cause, advice)}
}

// advise returns the likely cause of a refused tunnel, and what the operator can change.
func (d *proxyDialer) advise(v *proxyVerdict, dest destination) (cause, advice string) {
	const bypass = "add the host to --egress-proxy-bypass"
	_, literal := ParseLiteral(dest.host)
	switch {
	case v.kind != proxyRefuses, d.forwards(dest):
		return "", ""
	case dest.port != 443 && !d.isSOCKS() && v.proxy != smokescreen:
		port := strconv.Itoa(int(dest.port))
		cause, advice = "it was asked to CONNECT to port "+port+", and many proxies allow only port 443", "allow port "+port+" and this host in the proxy, "
		if !dest.tls && !dest.restricted {
			advice += "start the server with --egress-proxy-dns to send http requests without CONNECT, "
		}
		return cause, advice + "or " + bypass
	case d.resolves, literal:
		return "", ""
	case dest.restricted:
		advice = "if the proxy filters by name, " + bypass + ", or use --egress-proxy-dns and " + approveAdvice
	default:
		advice = "if the proxy filters by name, start the server with --egress-proxy-dns, or " + bypass
	}
	return "it was asked for the target's address, not its name", advice
}

// joinDetail returns "what: status: reason; cause: advice", without the empty parts.
func joinDetail(what, status, reason, cause, advice string) string {
	for _, part := range [][2]string{{": ", status}, {": ", reason}, {"; ", cause}, {": ", advice}} {
		if part[1] != "" {
			what += part[0] + part[1]
		}
	}
	return what
}

// cleanReason returns a proxy's text as one line of printable ASCII, without the credentials.
func (p *Proxy) cleanReason(text string) string {
	for _, secret := range []string{p.basic, p.password} {
		if secret != "" {
			text = strings.ReplaceAll(text, secret, "***")
		}
	}
	words := strings.FieldsFunc(text, func(r rune) bool { return r <= ' ' || r > '~' })
	return strings.TrimRight(strings.Join(words, " "), ". ")
}

// hostPattern matches an IPv6 address, an IPv4 address or dotted name, or any name with a port.
var hostPattern = regexp.MustCompile(`\[?[[:xdigit:]]*:[[:xdigit:]]*:[[:xdigit:]:.]*\]?(:\d+)?|[\w-]+(\.[\w-]+)+(:\d+)?|[\w-]+:\d+`)

// hideHosts replaces the names and addresses in text, except target. Smokescreen names its DNS
// server, and the private address that a name has.
func hideHosts(text, target string) string {
	return hostPattern.ReplaceAllStringFunc(text, func(host string) string {
		if host == target || strings.HasPrefix(host, target+":") || strings.HasPrefix(host, "["+target+"]") {
			return host
		}
		return "***"
	})
}

func bounded(reason string) string {
	if len(reason) > maxReasonBytes {
		return reason[:maxReasonBytes] + "..."
	}
	return reason
}
