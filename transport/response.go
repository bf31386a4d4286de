package transport

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"net/http"
	"unicode/utf8"
)

const (
	maxHeadBytes    = 64 << 10 // limit on each final or interim head
	maxInterimHeads = 100
	maxHeaderBytes  = 4 << 10 // limit on the headers kept from a failure
	maxValueBytes   = 2 << 10 // limit on each kept header value
)

var (
	errHeadTooLarge = errors.New("transport: the response head is too large")
	errStatusLine   = errors.New("transport: the response has no valid status line")
	errInterimHeads = errors.New("transport: too many interim responses")
	errChunk        = errors.New("transport: malformed chunk")
)

// A responseHead holds the parts of a response head that an attempt needs. The status decides the
// outcome. Framing headers are parsed leniently, as in curl; if they make the end of the response
// ambiguous, close is set.
type responseHead struct {
	status  int
	length  int64 // body length; -1: unknown
	chunked bool
	close   bool // the connection cannot carry another request
	cut     bool // the connection ended inside the head
	mark    proxyMark

	// openEnded is true if the body has no length, and the target has promised to mark its end: with
	// the last chunk, or by closing the connection.
	openEnded bool

	announces   bool  // there is a Keep-Alive header with a timeout
	idleSeconds int64 // that timeout

	abort, disable bool // the values of Webhook-Delivery
	invalidToken   bool // see Result.InvalidToken

	keepsSuccess bool // the body of a 2xx is kept too; set before read

	capturesFrom  int // see Capture.lowestStatus; set before read
	captured      http.Header
	capturedBytes int // including the headers that did not fit

	// These fields are set only for statuses other than 2xx, and as far as keepsSuccess needs them.
	encoding   contentEncoding
	retryAfter []byte // as the target sent it
	headers    []byte // diagnostic headers, in the format of Result.Headers

	http11, keepAlive, willClose, encoded bool
}

// contentEncoding is a supported compression format of response bodies.
type contentEncoding uint8

const (
	notEncoded contentEncoding = iota
	gzipEncoded
	deflateEncoded
)

// diagnosticHeaders are kept from failed responses. They explain the failure or identify the
// request in the target's logs. None sets credentials.
var diagnosticHeaders = []string{
	"Content-Type", "Content-Encoding", "Retry-After", "Location", "Allow", "Server", deliveryControl, nonRetryable,
	"X-RateLimit-Reset", "X-RateLimit-Reset-Requests", "X-RateLimit-Reset-Tokens", resetAfter,
	"WWW-Authenticate", "Cf-Mitigated", "Ngrok-Error-Code",
	"X-Request-Id", "Request-Id", "X-Correlation-Id", "X-Trace-Id", "CF-Ray",
	"X-Amzn-RequestId", "X-Amzn-ErrorType", "X-Amz-Request-Id", "X-Amz-Cf-Id", "X-Ms-Request-Id", "X-GitHub-Request-Id", "X-Vercel-Id",
}

// reset clears h and keeps its buffers.
func (h *responseHead) reset() {
	*h = responseHead{
		length: -1, keepsSuccess: h.keepsSuccess, capturesFrom: h.capturesFrom, retryAfter: h.retryAfter[:0], headers: h.headers[:0],
		mark: proxyMark{reason: h.mark.reason[:0]},
	}
}

// read reads the final response head, skipping interim responses. A response to HEAD has no body,
// regardless of its headers.
func (h *responseHead) read(br *bufio.Reader, method string) error {
	for range maxInterimHeads + 1 {
		if err := h.readOne(br); err != nil {
			return err
		}
		if h.status >= 100 && h.status < 200 && h.status != 101 {
			continue
		}
		h.willClose = h.willClose || !h.http11 && !h.keepAlive
		switch {
		case method == "HEAD" || h.status < 200 || h.status == 204 || h.status == 304:
			h.length, h.chunked = 0, false
		case h.chunked:
			h.close = h.close || h.length >= 0 || !h.http11
			h.length, h.openEnded = -1, true
		case h.length < 0: // the body runs until EOF
			h.close, h.openEnded = true, h.willClose
		}
		h.close = h.close || h.willClose
		return nil
	}
	return errInterimHeads
}

// readOne reads one head. Lines longer than br's buffer are truncated.
func (h *responseHead) readOne(br *bufio.Reader) error {
	h.reset()
	begun, cut := false, false // begun: past the status line; cut: inside an overlong line
	for left := maxHeadBytes; ; {
		line, err := br.ReadSlice('\n')
		if left -= len(line); left < 0 {
			return errHeadTooLarge
		}
		if err != nil && err != bufio.ErrBufferFull {
			if err != io.EOF || !begun {
				return err
			}
			h.close, h.cut, h.chunked, h.length = true, true, false, 0 // the target closed after its status line
			return nil
		}
		if !cut {
			line = trimLineEnd(line)
			switch {
			case !begun:
				if begun = h.parseStatusLine(line); !begun {
					return errStatusLine
				}
			case len(line) == 0:
				return nil
			default:
				h.parseHeader(line)
			}
		}
		cut = err != nil
	}
}

// trimLineEnd removes the LF or CR LF that ends a line.
func trimLineEnd(line []byte) []byte {
	line = bytes.TrimSuffix(line, []byte{'\n'})
	return bytes.TrimSuffix(line, []byte{'\r'})
}

// parseStatusLine reads "HTTP/1.1 200 OK", of which the text is optional.
func (h *responseHead) parseStatusLine(line []byte) bool {
	if len(line) <= len(httpPrefix) || !beginsLikeHTTP(line) || !isDigit(line[len(httpPrefix)]) {
		return false
	}
	version, status, _ := bytes.Cut(line[len(httpPrefix):], []byte{' '})
	h.http11 = string(version) == "1.1"
	status = trimBlanks(status)
	hasThreeDigits := len(status) >= 3 && isDigit(status[0]) && isDigit(status[1]) && isDigit(status[2])
	if !hasThreeDigits || len(status) > 3 && isDigit(status[3]) {
		return false
	}
	h.status = int(status[0]-'0')*100 + int(status[1]-'0')*10 + int(status[2]-'0')
	return true
}

const httpPrefix = "HTTP/"

// beginsLikeHTTP reports whether b is, or may become, a status line.
func beginsLikeHTTP(b []byte) bool {
	n := min(len(b), len(httpPrefix))
	return equalFold(b[:n], httpPrefix[:n])
}

// parseHeader parses a header line. Parsers disagree about folded lines and lines without a colon,
// so these prevent reuse of the connection.
func (h *responseHead) parseHeader(line []byte) {
	colon := bytes.IndexByte(line, ':')
	if colon < 0 || line[0] == ' ' || line[0] == '\t' {
		h.close = true
		return
	}
	name := trimBlanks(line[:colon])
	if h.isCaptured() {
		h.captureHeader(name, trimBlanks(line[colon+1:]))
	}
	switch len(name) {
	case len("Connection"):
		if equalFold(name, "Connection") {
			h.parseConnection(line[colon+1:])
			return
		}
		if equalFold(name, "Keep-Alive") { // of the same length
			h.parseKeepAlive(line[colon+1:])
			return
		}
	case len("Content-Length"):
		if equalFold(name, "Content-Length") {
			h.parseLength(line[colon+1:])
			return
		}
	case len(deliveryControl):
		if equalFold(name, deliveryControl) {
			h.parseControl(line[colon+1:])
		} else if equalFold(name, "WWW-Authenticate") { // of the same length
			h.invalidToken = h.invalidToken || bytes.Contains(line, []byte("invalid_token")) || bytes.Contains(line, []byte("expired_token"))
		}
	case len("Transfer-Encoding"):
		if equalFold(name, "Transfer-Encoding") {
			h.parseTransferEncoding(line[colon+1:])
			return
		}
	case len("X-Transformed-From"):
		h.mark.invented = h.mark.invented || equalFold(name, "X-Transformed-From")
	}
	if h.status >= 300 {
		value := trimBlanks(line[colon+1:])
		h.explain(name, value)
		h.mark.note(name, value)
	} else if h.keepsSuccess && (equalFold(name, "Content-Type") || equalFold(name, "Content-Encoding")) {
		h.explain(name, trimBlanks(line[colon+1:]))
	}
}

func (h *responseHead) parseConnection(list []byte) {
	for more := true; more; {
		var option []byte
		option, list, more = nextItem(list)
		h.willClose = h.willClose || equalFold(option, "close")
		h.keepAlive = h.keepAlive || equalFold(option, "keep-alive")
	}
}

// deliveryControl is the header with which the receiver of a message stops its retries, or disables
// its endpoint.
const deliveryControl = "Webhook-Delivery"

func (h *responseHead) parseControl(list []byte) {
	for more := true; more; {
		var option []byte
		option, list, more = nextItem(list)
		h.abort = h.abort || equalFold(option, "abort-message")
		h.disable = h.disable || equalFold(option, "disable")
	}
}

// parseKeepAlive reads the timeout of "timeout=5, max=100". Of several, the shortest counts.
// Fractions of a second and malformed values are ignored.
func (h *responseHead) parseKeepAlive(list []byte) {
	for more := true; more; {
		var item []byte
		item, list, more = nextItem(list)
		name, value, _ := bytes.Cut(item, []byte{'='})
		if !equalFold(trimBlanks(name), "timeout") {
			continue
		}
		value, _, _ = bytes.Cut(value, []byte{';'})
		value, _, _ = bytes.Cut(value, []byte{'.'})
		if n, ok := parseNumber(bytes.Trim(value, " \t\""), 10); ok && (!h.announces || n < h.idleSeconds) {
			h.announces, h.idleSeconds = true, n
		}
	}
}

// parseLength parses a Content-Length. Repetitions of the same value are allowed.
func (h *responseHead) parseLength(list []byte) {
	for more := true; more; {
		var item []byte
		item, list, more = nextItem(list)
		n, ok := parseNumber(item, 10)
		switch {
		case !ok || h.length >= 0 && n != h.length:
			h.close = true
		case h.length < 0:
			h.length = n
		}
	}
}

// parseTransferEncoding parses a Transfer-Encoding. chunked must come last, and identity is
// ignored.
func (h *responseHead) parseTransferEncoding(list []byte) {
	for more := true; more; {
		var coding []byte
		coding, list, more = nextItem(list)
		switch {
		case len(coding) == 0 || equalFold(coding, "identity"):
		case equalFold(coding, "chunked") && !h.encoded:
			h.chunked, h.encoded = true, true
		default:
			h.close, h.encoded = true, true
			h.chunked = equalFold(coding, "chunked")
		}
	}
}

// explain keeps the header if it is one of diagnosticHeaders.
func (h *responseHead) explain(name, value []byte) {
	if len(value) == 0 {
		return
	}
	for _, known := range diagnosticHeaders {
		if !equalFold(name, known) {
			continue
		}
		switch known {
		case "Retry-After":
			if len(h.retryAfter) == 0 {
				h.retryAfter = append(h.retryAfter, value[:min(len(value), maxValueBytes)]...)
			}
		case "Content-Encoding":
			switch {
			case equalFold(value, "gzip"), equalFold(value, "x-gzip"):
				h.encoding = gzipEncoded
			case equalFold(value, "deflate"):
				h.encoding = deflateEncoded
			}
		}
		h.keep(known, value)
		return
	}
}

// keep appends "name: value" and a line feed to headers, if there is no such name yet. Control
// characters, which could end the line or change a terminal that shows it, become spaces.
func (h *responseHead) keep(name string, value []byte) {
	value = wholeRunes(value, maxValueBytes)
	if len(h.headers)+len(name)+len(value)+3 > maxHeaderBytes || headerValue(h.headers, name) != nil {
		return
	}
	h.headers = append(append(h.headers, name...), ": "...)
	for len(value) > 0 {
		r, n := utf8.DecodeRune(value)
		switch {
		case r < ' ', r >= 0x7f && r < 0xa0:
			r = ' '
		case r == utf8.RuneError && n == 1:
			r = '?'
		}
		h.headers = utf8.AppendRune(h.headers, r)
		value = value[n:]
	}
	h.headers = append(h.headers, '\n')
}

// headerValue returns the value of a name in headers, as keep writes them; nil if there is none.
func headerValue(headers []byte, name string) []byte {
	for line := range bytes.Lines(headers) {
		if len(line) > len(name) && line[len(name)] == ':' && string(line[:len(name)]) == name {
			return line[len(name)+2 : len(line)-1]
		}
	}
	return nil
}

// wholeRunes truncates text to at most limit bytes, at a character boundary.
func wholeRunes(text []byte, limit int) []byte {
	if len(text) <= limit {
		return text
	}
	return trimPartialRune(text[:limit])
}

// trimPartialRune removes an incomplete character from the end of text. Other invalid UTF-8 is
// kept.
func trimPartialRune(text []byte) []byte {
	for i := len(text) - 1; i >= max(0, len(text)-utf8.UTFMax+1); i-- {
		if utf8.RuneStart(text[i]) {
			if !utf8.FullRune(text[i:]) {
				return text[:i]
			}
			break
		}
	}
	return text
}

// nextItem returns the first item of a comma-separated list and the rest.
func nextItem(list []byte) (item, rest []byte, more bool) {
	item, rest, more = bytes.Cut(list, []byte{','})
	return trimBlanks(item), rest, more
}

func trimBlanks(b []byte) []byte {
	for len(b) > 0 && (b[0] == ' ' || b[0] == '\t') {
		b = b[1:]
	}
	for len(b) > 0 && (b[len(b)-1] == ' ' || b[len(b)-1] == '\t') {
		b = b[:len(b)-1]
	}
	return b
}

// equalFold reports whether b is the ASCII text s, in upper or lower case.
func equalFold(b []byte, s string) bool {
	if len(b) != len(s) {
		return false
	}
	for i := range b {
		if c := b[i]; c != s[i] && (c|0x20 != s[i]|0x20 || c|0x20 < 'a' || c|0x20 > 'z') {
			return false
		}
	}
	return true
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// parseNumber parses digits in base 10 or 16, saturating at math.MaxInt64.
func parseNumber(digits []byte, base int64) (n int64, ok bool) {
	for _, c := range digits {
		var d int64
		switch {
		case isDigit(c):
			d = int64(c - '0')
		case base == 16 && c|0x20 >= 'a' && c|0x20 <= 'f':
			d = int64(c|0x20-'a') + 10
		default:
			return 0, false
		}
		if n > (math.MaxInt64-d)/base {
			n = math.MaxInt64
			continue
		}
		n = n*base + d
	}
	return n, len(digits) > 0
}
