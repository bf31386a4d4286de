package provider

import (
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

const (
	authorization = "Authorization"
	mask          = "(hidden)"

	// bareTokenHeader marks a request whose Authorization had no "Bearer ", so that Sign adds none.
	bareTokenHeader = "Harepost-Bare-Token"
)

// droppedNames and droppedPrefixes are the headers that are never forwarded.
const droppedNames = "" +
	// the connection and the body's framing
	"connection keep-alive te trailer trailers transfer-encoding upgrade http2-settings host content-length content-type accept-encoding expect " +
	// credentials, and Harepost's own
	"authorization cookie cookie2 set-cookie webhook-id webhook-timestamp webhook-signature harepost-bare-token " +
	// what a handler trusts because its own proxy sets it
	"proxy via cdn-loop x-real-ip x-client-ip client-ip true-client-ip x-cluster-client-ip x-originating-ip x-rewrite-url x-method-override " +
	"x-host x-scheme x-url-scheme front-end-https x-client-cert client-cert x-arr-ssl x-arr-clientcert"

var droppedPrefixes = strings.Fields("proxy- x-harepost- svix- forwarded x-forwarded x-original- x-http-method x-http-host x-remote- remote- " +
	"x-ssl- ssl-client- cf- fastly- fly- cloudfront- x-amzn- x-azure- x-envoy- x-appengine- x-goog-iap- x-goog-authenticated- " +
	"x-ms-client-principal x-auth-request- x-webauth- tailscale-user- x-middleware-")

type knownHeader struct {
	isDropped bool
	signer    *Provider // the first provider whose signature or token it has
}

// knownHeaders has names in lower case.
var knownHeaders = map[string]knownHeader{}

func init() {
	for _, p := range slices.Backward(All) {
		for _, name := range append([]string{p.Header}, p.alsoHeaders...) {
			knownHeaders[strings.ToLower(name)] = knownHeader{signer: p}
		}
	}
	delete(knownHeaders, "")
	knownHeaders["webhook-signature"] = knownHeader{signer: Find("standard-webhooks")}
	knownHeaders["svix-signature"] = knownHeader{signer: Find("svix")}
	for name := range strings.FieldsSeq(droppedNames) {
		knownHeaders[name] = knownHeader{isDropped: true, signer: knownHeaders[name].signer}
	}
}

// classify looks a name up in any case, and with "_" as "-", because CGI and its heirs confuse the two.
func classify(name string) knownHeader {
	var buffer [64]byte
	folded := buffer[:copy(buffer[:], name)]
	for i, c := range folded {
		if 'A' <= c && c <= 'Z' {
			folded[i] += 'a' - 'A'
		} else if c == '_' {
			folded[i] = '-'
		}
	}
	known := knownHeaders[string(folded)]
	for _, prefix := range droppedPrefixes {
		if buffer[0] == prefix[0] && string(buffer[:len(prefix)]) == prefix {
			known.isDropped = true
		}
	}
	return known
}

func isLegal(h Header) bool {
	return httpguts.ValidHeaderFieldName(h.Name) && httpguts.ValidHeaderFieldValue(h.Value)
}

// signsAgain reports whether Sign sets a header.
func (p *Provider) signsAgain(name string) bool {
	is := func(own string) bool { return len(own) == len(name) && strings.EqualFold(own, name) }
	return !p.hasPrivateKey() && (is(p.Header) || is(p.TimestampHeader) || slices.ContainsFunc(p.alsoHeaders, is))
}

// isCredential reports whether a header is known to have a signature, a token or a cookie.
func (r *Rules) isCredential(name string) bool {
	lower := strings.ToLower(name)
	return strings.EqualFold(name, r.Header) || classify(name).signer != nil || strings.HasSuffix(lower, "authorization") || strings.Contains(lower, "cookie")
}

// isForwarded reports whether an Outgoing has a header as it was received.
func (r *Rules) isForwarded(name string) bool {
	return strings.EqualFold(name, "Content-Type") ||
		isLegal(Header{Name: name}) && !classify(name).isDropped && !r.isCredential(name) && !strings.EqualFold(name, r.TimestampHeader)
}

// kept returns what is stored of an accepted request.
func (r *request) kept() Request {
	kept := Request{Method: r.method, Query: r.query, Headers: make([]Header, 0, len(r.headers)), Verified: r.Check != checkNone}
	connection := r.header("Connection")
	for _, h := range r.headers {
		switch known := classify(h.Name); {
		case known.isDropped || r.signsAgain(h.Name) || !isLegal(h) || r.isHopByHop(h.Name, connection):
		case known.signer != nil:
			kept.Confidential = append(kept.Confidential, h)
		default:
			kept.Headers = append(kept.Headers, h)
		}
	}
	if r.isBearer() {
		if token := r.header(r.Header); r.bare(token) == token {
			kept.Headers = append(kept.Headers, Header{bareTokenHeader, "true"})
		}
	}
	return kept
}

// isHopByHop reports whether the header Connection lists a name. A signed header stays nevertheless,
// or Sign would sign a text that was not verified.
func (r *request) isHopByHop(name, connection string) bool {
	const maxBytes = 256
	if len(connection) < len(name) {
		return false
	}
	for listed := range strings.SplitSeq(connection[:min(len(connection), maxBytes)], ",") {
		if strings.EqualFold(strings.TrimSpace(listed), name) {
			return !strings.Contains(strings.ToLower(r.SignedText), "{header."+strings.ToLower(name)+"}")
		}
	}
	return false
}

// secretWords mark the headers of senders that have no row. A refused request often comes from one.
var secretWords = []string{"auth", "token", "secret", "signature", "hmac", "api-key", "apikey", "password"}

func hasSecretWord(name string) bool {
	lower := strings.ToLower(name)
	return slices.ContainsFunc(secretWords, func(word string) bool { return strings.Contains(lower, word) })
}

// MaskSecrets returns the stored headers of an accepted request, without the values that Masked would hide.
func MaskSecrets(headers []Header) []Header {
	shown := slices.Clone(headers)
	for i, h := range shown {
		if hasSecretWord(h.Name) && h.Name != bareTokenHeader {
			shown[i].Value = mask
		}
	}
	return shown
}

// Masked returns what the owner is shown of a refused request.
func (p *Provider) Masked(in *Incoming) Request {
	shown := Request{Method: in.Method}
	for _, h := range in.Headers {
		lower := strings.ToLower(h.Name)
		isStandard := strings.HasPrefix(lower, "webhook-") || strings.HasPrefix(lower, "svix-")
		switch {
		case !isLegal(h) || strings.Contains(lower, "cookie"):
		case strings.EqualFold(h.Name, p.TimestampHeader):
			shown.Headers = append(shown.Headers, h)
		case p.isCredential(h.Name) || hasSecretWord(h.Name):
			shown.Headers = append(shown.Headers, Header{h.Name, mask})
		case isStandard || lower == "content-type" || !classify(h.Name).isDropped:
			shown.Headers = append(shown.Headers, h)
		}
	}
	fields := strings.Split(in.Query, "&")
	for i, field := range fields {
		if name, _, _ := strings.Cut(field, "="); strings.HasSuffix(name, "verify_token") { // after "hub." or "hub_"
			fields[i] = name + "=" + mask
		}
	}
	shown.Query = strings.Join(fields, "&")
	return shown
}
