package transport

import (
	"cmp"
	"strconv"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/internal/pasted"
	"github.com/harepost/harepost/internal/weburl"
)

// appendHead appends the request head to b in wire format, signed at time now. It does not use
// fasthttp, which adds its own Content-Type and User-Agent, changes the case of header names, and
// repairs input that should be refused.
func appendHead(b []byte, req *Request, dest destination, userAgent string, signers *signers, now time.Time) []byte {
	b = append(b, req.Method...)
	b = append(b, ' ')
	if req.URI == "" || req.URI[0] != '/' {
		b = append(b, '/') // also before a bare "?query"
	}
	b = appendURI(b, req.URI)
	b = append(b, " HTTP/1.1\r\nHost: "...)
	b = appendHost(b, dest)
	b = append(b, "\r\n"...)
	b = appendHeader(b, "User-Agent", agentOf(req, cmp.Or(req.profile().userAgent, userAgent)))
	accepts := false
	for i := range req.Headers {
		h := &req.Headers[i]
		if forwards(req, h.Name) && validHeader(h.Name, h.Value) {
			b = appendHeader(b, h.Name, pasted.Trim(h.Value)) // HTTP/2 forbids white space at the ends
			accepts = accepts || len(h.Name) == len("Accept") && strings.EqualFold(h.Name, "Accept")
		}
	}
	if !accepts { // common firewall rules refuse a request without it
		b = append(b, "Accept: */*\r\n"...)
	}
	if req.DeliveryID != "" && validHeader("X-Harepost-Delivery", req.DeliveryID) {
		b = appendHeader(b, "X-Harepost-Delivery", req.DeliveryID)
	}
	b = append(b, "X-Harepost-Attempt: "...)
	b = strconv.AppendInt(b, int64(req.Attempt), 10)
	b = append(b, "\r\n"...)
	if req.IdempotencyKey != "" && validHeader("X-Harepost-Idempotency-Key", req.IdempotencyKey) {
		b = appendHeader(b, "X-Harepost-Idempotency-Key", req.IdempotencyKey)
	}
	if req.ScheduleID != "" && validHeader("X-Harepost-Schedule", req.ScheduleID) {
		b = appendHeader(b, "X-Harepost-Schedule", req.ScheduleID)
		b = append(req.PlannedAt.UTC().AppendFormat(append(b, "X-Harepost-Planned-At: "...), time.RFC3339), "\r\n"...)
	}
	if req.Test {
		b = append(b, "X-Harepost-Test: true\r\n"...)
	}
	b = req.profile().sign(b, req, signers, now)
	if !bodyless(req.Method) || len(bodyOf(req)) > 0 {
		b = append(b, "Content-Length: "...)
		b = strconv.AppendInt(b, int64(len(req.Body)), 10)
		b = append(b, "\r\n"...)
	}
	return append(b, "\r\n"...)
}

func appendHeader(b []byte, name, value string) []byte {
	b = append(b, name...)
	b = append(b, ": "...)
	b = append(b, value...)
	return append(b, "\r\n"...)
}

func appendHost(b []byte, dest destination) []byte {
	if strings.IndexByte(dest.host, ':') >= 0 {
		b = append(b, '[')
		b = append(b, dest.host...)
		b = append(b, ']')
	} else {
		b = append(b, dest.host...)
	}
	if dest.tls && dest.port == 443 || !dest.tls && dest.port == 80 {
		return b
	}
	b = append(b, ':')
	return strconv.AppendUint(b, uint64(dest.port), 10)
}

// agentOf returns the request's first valid User-Agent, or ours if it has none. Some targets accept
// only known agents. X-Harepost-Delivery still identifies the sender.
func agentOf(req *Request, ours string) string {
	for i := range req.Headers {
		h := &req.Headers[i]
		if len(h.Name) == len("User-Agent") && strings.EqualFold(h.Name, "User-Agent") && validHeader(h.Name, h.Value) {
			return pasted.Trim(h.Value)
		}
	}
	return ours
}

// bodyless reports whether a method usually has no body, and then no Content-Length.
func bodyless(method string) bool { return method == "GET" || method == "HEAD" }

// bodyOf returns the bytes that are sent, and so signed, as the body. Only a QStash message has one
// with GET, unless it is the empty JSON that QStash's libraries send in place of no body.
func bodyOf(req *Request) []byte {
	if bodyless(req.Method) && (!req.QStash.Enabled || string(req.Body) == "null" || string(req.Body) == "{}") {
		return nil
	}
	return req.Body
}

// reservedHeaders are not copied from a Request: they are hop-by-hop headers, may carry credentials
// not meant for the target, or are set by Harepost. The API already strips them with a warning;
// this is a second check. User-Agent is written separately, see agentOf.
var reservedHeaders = []string{
	"Host", "Content-Length", "Connection", "Keep-Alive", "TE", "Trailer",
	"Transfer-Encoding", "Upgrade", "Expect", "Authorization", "Cookie", "User-Agent",
}

var reservedPrefixes = []string{"X-Harepost-", "Proxy-"}

// forwards reports whether the header of req with this name is sent.
func forwards(req *Request, name string) bool {
	return !req.profile().withholds(req, name) && (!reserved(name) || req.Credentials && weburl.IsCredential(name))
}

func hasPrefixFold(name, prefix string) bool {
	return len(name) >= len(prefix) && strings.EqualFold(name[:len(prefix)], prefix)
}

func reserved(name string) bool {
	for _, r := range reservedHeaders {
		if len(name) == len(r) && strings.EqualFold(name, r) {
			return true
		}
	}
	for _, p := range reservedPrefixes {
		if hasPrefixFold(name, p) {
			return true
		}
	}
	return false
}

// validHeader reports whether name and value are legal, which rules out header injection.
func validHeader(name, value string) bool {
	return httpguts.ValidHeaderFieldName(name) && httpguts.ValidHeaderFieldValue(value)
}

// sendable reports whether req has a valid request line: a supported scheme, a host and port, a
// method that is a token, and a URI without white space or control bytes.
func sendable(req *Request) bool {
	if req.Scheme != "https" && req.Scheme != "http" || req.Host == "" || req.Port == 0 {
		return false
	}
	if !httpguts.ValidHeaderFieldName(req.Method) || req.Method == "CONNECT" {
		return false
	}
	for i := 0; i < len(req.URI); i++ {
		if c := req.URI[i]; c <= ' ' || c == 0x7f {
			return false
		}
	}
	return true
}
