package api

import (
	"bytes"
	"encoding/base64"
	"strconv"
	"sync"
	"time"
	"unicode/utf8"

	"golang.org/x/net/http/httpguts"

	"github.com/harepost/harepost/engine"
)

// Ranges of the delivery policy. Numbers outside are clamped, never an error.
const (
	minAttempts, maxAttempts   = 1, 25
	minBaseDelay, maxBaseDelay = 100, 60_000       // ms
	minMaxDelay, maxMaxDelay   = 1_000, 43_200_000 // ms
	minTimeout, maxTimeout     = 1_000, 30_000     // ms
)

var defaultPolicy = engine.Policy{
	MaxAttempts:       5,
	Backoff:           engine.BackoffExponential,
	Jitter:            engine.JitterFull,
	BaseDelay:         time.Second,
	MaxDelay:          time.Hour,
	Timeout:           10 * time.Second,
	RespectRetryAfter: true,
}

// A sendRequest decodes one send. The result aliases the request body or the decoder's scratch
// buffer, and is valid until Release.
type sendRequest struct {
	decoder
	o            *Options
	rules        *targetRules
	trustedRules *targetRules
	engine       *engine.Engine
	account      engine.AccountID // the sender
	sendFields
}

// sendFields are the decoded fields of one request.
type sendFields struct {
	send engine.Send

	target         []byte
	hasTarget      bool
	jsonBody       bool // body was written as JSON, not as a string
	base64         bool // body_encoding
	hasContentType bool // the caller set Content-Type
	key            []byte

	orderingKey    []byte
	hasOrderingKey bool // ordering_key was given
	hasOnFailure   bool // on_failure was given

	delay     time.Duration
	notBefore time.Time
	expiresAt time.Time

	hasRate, hasParallelism bool
}

var sendRequests = sync.Pool{New: func() any { return new(sendRequest) }}

func (s *Server) acquireSendRequest(account engine.AccountID, body []byte) *sendRequest {
	r := sendRequests.Get().(*sendRequest)
	r.o, r.rules, r.trustedRules, r.limit = &s.o, &s.targets, &s.trustedTargets, s.o.Warnings
	r.engine, r.account = s.engine, account
	r.decoder.reset(body)
	return r
}

// release drops all references to the request and returns r to the pool.
func (r *sendRequest) release() {
	r.decoder.release()
	r.clear()
	sendRequests.Put(r)
}

// clear empties the fields and keeps their memory.
func (r *sendRequest) clear() {
	headers, labels := r.send.Headers, r.send.Labels
	clear(headers)
	clear(labels)
	r.sendFields = sendFields{}
	r.send.Headers, r.send.Labels = headers[:0], labels[:0]
}

// decode reads the body and validates all of it. header is the value of the
// HTTP header Idempotency-Key, nil when there was none.
func (r *sendRequest) decode(header []byte, now time.Time) error {
	err := r.readFields()
	for err != nil && r.retry(err) {
		r.clear()
		err = r.readFields()
	}
	if err != nil {
		return err
	}
	return r.finish(header, now)
}

// readFields reads the body.
func (r *sendRequest) readFields() error {
	r.send.Method = "POST"
	r.send.Policy = defaultPolicy
	if err := r.openBody(); err != nil {
		return err
	}
	for {
		name, more, err := r.next()
		if err != nil {
			return err
		}
		if !more {
			break
		}
		if err := r.readField(name); err != nil {
			return err
		}
	}
	return r.closeBody("object")
}

func (r *sendRequest) readField(name []byte) (err error) {
	switch string(name) {
	case "target":
		r.target, r.hasTarget, err = r.str("target")
	case "method":
		err = r.readMethod()
	case "headers":
		err = r.readHeaders()
	case "body":
		err = r.readBody()
	case "body_encoding":
		err = r.readBodyEncoding()
	case "delivery":
		err = r.readPolicy()
	case "idempotency_key":
		if r.key, _, err = r.str("idempotency_key"); r.lenient && bytes.ContainsRune(r.key, utf8.RuneError) {
			// Keys that differ only there would become the same key.
			err = refused("idempotency_key", "it has half a surrogate pair, where a character was cut")
		}
	case "ordering_key":
		r.orderingKey, r.hasOrderingKey, err = r.str("ordering_key")
	case "on_failure":
		err = r.readOnFailure()
	case "sign":
		r.send.Sign, _, err = r.boolean("sign")
	case "metadata":
		err = r.readMetadata()
	case "labels":
		err = r.readLabels()
	case "delay_ms":
		err = r.readDelay()
	case "not_before":
		r.notBefore, err = r.readDate("not_before")
	case "expires_at":
		r.expiresAt, err = r.readDate("expires_at")
	case "flow_key":
		err = r.readFlowKey()
	case "rate":
		r.send.Flow.Rate, r.hasRate, err = r.laneRate("rate")
	case "parallelism":
		r.send.Flow.Parallelism, r.hasParallelism, err = r.laneParallelism("parallelism")
	default:
		err = r.skipUnknown(name)
	}
	return err
}

func (r *sendRequest) readMethod() error {
	v, given, err := r.str("method")
	if err != nil || !given {
		return err
	}
	// Constants do not alias the request.
	switch string(v) {
	case "POST":
		r.send.Method = "POST"
	case "PUT":
		r.send.Method = "PUT"
	case "PATCH":
		r.send.Method = "PATCH"
	case "DELETE":
		r.send.Method = "DELETE"
	case "GET":
		r.send.Method = "GET"
	default:
		return invalid("method", quoted(v), "one of POST, PUT, PATCH, DELETE, GET")
	}
	return nil
}

func (r *sendRequest) readHeaders() error {
	given, err := r.open("headers")
	if err != nil || !given {
		return err
	}
	total, count := 0, 0
	for {
		name, more, err := r.next()
		if err != nil || !more {
			return err
		}
		value, given, err := r.headerValue(name)
		if err != nil {
			return err
		}
		if !given {
			continue
		}
		count++
		total += len(name) + len(value)
		if count > r.o.Headers || total > r.o.HeadersBytes {
			return refused("headers", "more than "+strconv.Itoa(r.o.Headers)+" of them, or more than "+
				strconv.Itoa(r.o.HeadersBytes)+" bytes together")
		}
		r.addHeader(alias(name), alias(value))
	}
}

// headerValue reads and checks one member of headers; false means null.
func (r *sendRequest) headerValue(name []byte) ([]byte, bool, error) {
	if !httpguts.ValidHeaderFieldName(alias(name)) {
		return nil, false, refused("headers", quoted(name)+" is not a legal header name")
	}
	v, err := r.value()
	if err != nil || v.Kind() == 'n' {
		return nil, false, err
	}
	if v.Kind() != '"' {
		return nil, false, invalid("headers."+clip(name), kindName(v), "a string")
	}
	value := r.unquote(v)
	if !httpguts.ValidHeaderFieldValue(alias(value)) {
		return nil, false, refused("headers."+clip(name), "its value has a line break or another control character")
	}
	return value, true, nil
}

func (r *sendRequest) addHeader(name, value string) {
	if isStripped(name) && !(isCredential(name) && r.trusted()) {
		r.warn("header " + quoted([]byte(name)) + " is not forwarded")
		return
	}
	r.hasContentType = r.hasContentType || isContentType(name)
	r.send.Headers = append(r.send.Headers, engine.Header{Name: name, Value: value})
}

// readBody reads the body field. A string is unescaped, null means no body, and any other value is kept
// byte for byte.
func (r *sendRequest) readBody() error {
	v, err := r.payload()
	if err != nil {
		return err
	}
	switch v.Kind() {
	case 'n':
	case '"':
		r.send.Body = r.unquote(v)
	default:
		r.send.Body, r.jsonBody = v, true
	}
	return nil
}

func (r *sendRequest) readBodyEncoding() error {
	v, given, err := r.str("body_encoding")
	if err != nil || !given {
		return err
	}
	if string(v) != "base64" {
		return invalid("body_encoding", quoted(v), "base64, or absent for a body that is text or JSON")
	}
	r.base64 = true
	return nil
}

// decodeBody decodes a base64 body. It accepts both alphabets, with or without padding.
func (r *sendRequest) decodeBody() error {
	if r.jsonBody {
		return invalid("body", kindName(r.send.Body), "a string when body_encoding is base64")
	}
	text := bytes.TrimRight(r.send.Body, "=\r\n")
	alphabet := base64.RawStdEncoding
	if bytes.ContainsAny(text, "-_") {
		alphabet = base64.RawURLEncoding
	}
	start := len(r.text)
	var err error
	if r.text, err = alphabet.AppendDecode(r.text, text); err != nil {
		return invalid("body", quoted(r.send.Body), "valid base64 when body_encoding is base64")
	}
	r.send.Body = r.text[start:len(r.text):len(r.text)]
	return nil
}

func (r *sendRequest) readPolicy() error {
	given, err := r.open("delivery")
	if err != nil || !given {
		return err
	}
	for {
		name, more, err := r.next()
		if err != nil || !more {
			return err
		}
		if err := r.readPolicyField(name); err != nil {
			return err
		}
	}
}

func (r *sendRequest) readPolicyField(name []byte) (err error) {
	p := &r.send.Policy
	switch string(name) {
	case "max_attempts":
		n := int64(p.MaxAttempts)
		err = r.readClamped("delivery.max_attempts", &n, minAttempts, maxAttempts)
		p.MaxAttempts = int(n)
	case "backoff":
		err = r.readBackoff(p)
	case "jitter":
		err = r.readJitter(p)
	case "base_delay_ms":
		err = r.readMillis("delivery.base_delay_ms", &p.BaseDelay, minBaseDelay, maxBaseDelay)
	case "max_delay_ms":
		err = r.readMillis("delivery.max_delay_ms", &p.MaxDelay, minMaxDelay, maxMaxDelay)
	case "timeout_ms":
		err = r.readMillis("delivery.timeout_ms", &p.Timeout, minTimeout, maxTimeout)
	case "respect_retry_after":
		var v, given bool
		if v, given, err = r.boolean("delivery.respect_retry_after"); given {
			p.RespectRetryAfter = v
		}
	case "retry_on":
		err = r.readRetryOn(p)
	default:
		r.unknownField("delivery.", name)
		_, err = r.value()
	}
	return err
}

// readClamped reads a number and moves it into its range; null leaves n unchanged.
func (r *sendRequest) readClamped(field string, n *int64, lowest, highest int64) error {
	v, given, err := r.whole(field)
	if given {
		*n = min(max(v, lowest), highest)
	}
	return err
}

func (r *sendRequest) readMillis(field string, d *time.Duration, lowest, highest int64) error {
	n := d.Milliseconds()
	err := r.readClamped(field, &n, lowest, highest)
	*d = time.Duration(n) * time.Millisecond
	return err
}

func (r *sendRequest) readBackoff(p *engine.Policy) error {
	v, given, err := r.str("delivery.backoff")
	if err != nil || !given {
		return err
	}
	switch string(v) {
	case "exponential":
		p.Backoff = engine.BackoffExponential
	case "fixed":
		p.Backoff = engine.BackoffFixed
	default:
		return invalid("delivery.backoff", quoted(v), "exponential or fixed")
	}
	return nil
}

func (r *sendRequest) readJitter(p *engine.Policy) error {
	v, given, err := r.str("delivery.jitter")
	if err != nil || !given {
		return err
	}
	switch string(v) {
	case "full":
		p.Jitter = engine.JitterFull
	case "none":
		p.Jitter = engine.JitterNone
	default:
		return invalid("delivery.jitter", quoted(v), "full or none")
	}
	return nil
}

// readRetryOn reads the statuses to retry. Statuses that are always retried are allowed too.
func (r *sendRequest) readRetryOn(p *engine.Policy) error {
	given, err := r.openArray("delivery.retry_on", "an array of HTTP statuses, such as [409, 423]")
	if err != nil || !given {
		return err
	}
	for i := 0; ; i++ {
		more, err := r.nextElement()
		if err != nil || !more {
			return err
		}
		field := "delivery.retry_on[" + strconv.Itoa(i) + "]"
		status, given, err := r.whole(field)
		switch {
		case err != nil:
			return err
		case !given:
			return invalid(field, "null", "a status from 300 to 599")
		case status < 300 || status > 599:
			return invalid(field, strconv.FormatInt(status, 10), "a status from 300 to 599, because a 2xx counts as delivered")
		}
		p.RetryOn.Add(int(status))
	}
}

func (r *sendRequest) readMetadata() error {
	v, err := r.value()
	switch {
	case err != nil:
		return err
	case v.Kind() == 'n':
		return nil
	case v.Kind() != '{':
		return invalid("metadata", kindName(v), "an object")
	case len(v) > r.o.MetadataBytes:
		return refused("metadata", "it is longer than "+strconv.Itoa(r.o.MetadataBytes)+" bytes")
	}
	r.send.Metadata = v
	return nil
}

func (r *sendRequest) readLabels() error {
	given, err := r.openArray("labels", "an array of strings")
	if err != nil || !given {
		return err
	}
	for {
		more, err := r.nextElement()
		if err != nil || !more {
			return err
		}
		v, err := r.value()
		if err != nil {
			return err
		}
		if v.Kind() != '"' {
			return invalid("labels["+strconv.Itoa(len(r.send.Labels))+"]", kindName(v), "a string")
		}
		label := r.unquote(v)
		chars, ok := isPrintable(label)
		switch {
		case !ok || chars == 0 || chars > r.o.LabelChars:
			return refused("labels", "each must be a string of 1 to "+strconv.Itoa(r.o.LabelChars)+
				" printable characters, without a space at either end")
		case len(r.send.Labels) == r.o.Labels:
			return refused("labels", "there are more than "+strconv.Itoa(r.o.Labels))
		}
		r.send.Labels = append(r.send.Labels, alias(label))
	}
}

func (r *sendRequest) readDelay() error {
	n, given, err := r.whole("delay_ms")
	if err != nil || !given {
		return err
	}
	if n < 0 || n > r.o.MaxDelay.Milliseconds() {
		return invalid("delay_ms", strconv.FormatInt(n, 10), "from 0 to "+strconv.FormatInt(r.o.MaxDelay.Milliseconds(), 10))
	}
	r.delay = time.Duration(n) * time.Millisecond
	return nil
}

// readDate reads an RFC 3339 date; the zero time means null.
func (r *sendRequest) readDate(field string) (time.Time, error) {
	v, given, err := r.str(field)
	if err != nil || !given {
		return time.Time{}, err
	}
	t, ok := parseTime(alias(v))
	if !ok {
		return time.Time{}, invalid(field, quoted(v), "an RFC 3339 date such as 2026-06-10T14:22:10Z")
	}
	return t, nil
}

// finish checks the fields that depend on each other.
func (r *sendRequest) finish(header []byte, now time.Time) error {
	if !r.hasTarget {
		return &problem{status: 400, message: "target is missing", detail: "target must be an https URL"}
	}
	var err error
	if r.send.Target, err = r.rules.parse(alias(r.target)); err != nil && r.trusted() {
		r.send.Target, err = r.trustedTarget(alias(r.target))
	}
	if err != nil {
		return refused("target", err.Error())
	}
	if r.send.Method == "GET" {
		if len(r.send.Body) > 0 {
			r.warn("body ignored: a GET is sent without one")
		}
		r.send.Body, r.jsonBody = nil, false
	}
	if r.base64 && len(r.send.Body) > 0 {
		if err := r.decodeBody(); err != nil {
			return err
		}
	}
	if r.jsonBody && !r.hasContentType {
		r.send.Headers = append(r.send.Headers, engine.Header{Name: "Content-Type", Value: "application/json"})
	}
	if err := r.setIdempotencyKey(header); err != nil {
		return err
	}
	if err := r.checkOrdering(); err != nil {
		return err
	}
	if err := r.checkFlow(); err != nil {
		return err
	}
	return r.setSchedule(now)
}

// setIdempotencyKey takes the key from the field or from the HTTP header, which must agree.
func (r *sendRequest) setIdempotencyKey(header []byte) error {
	key := r.key
	switch bare := unquoteKey(header); {
	case len(header) == 0, string(key) == string(header):
	case len(key) == 0:
		if key = bare; len(bare) < len(header) {
			r.send.FormerIdempotencyKey = alias(header)
		}
	case string(key) != string(bare):
		return refused("idempotency_key", "the field and the header Idempotency-Key differ")
	}
	chars, ok := isPrintable(key)
	if !ok || chars > r.o.IdempotencyKeyChars {
		return refusedValue("idempotency_key", string(key), "it must have at most "+strconv.Itoa(r.o.IdempotencyKeyChars)+
			" printable characters, without a space at either end")
	}
	if (r.key != nil || len(header) > 0) && len(key) == 0 {
		r.warn("idempotency_key is empty and was ignored: repeating the request creates another delivery")
	}
	r.send.IdempotencyKey = alias(key)
	return nil
}

// unquoteKey unquotes an Idempotency-Key header that is an RFC 9651 string. It returns any other
// value unchanged.
func unquoteKey(header []byte) []byte {
	last := len(header) - 1
	if last < 1 || header[0] != '"' || header[last] != '"' {
		return header
	}
	inner := header[1:last]
	if !bytes.ContainsAny(inner, "\"\\") {
		return inner
	}
	key := make([]byte, 0, len(inner))
	for i := 0; i < len(inner); i++ {
		if inner[i] == '\\' && i+1 < len(inner) {
			i++
		} else if inner[i] == '"' || inner[i] == '\\' {
			return header
		}
		key = append(key, inner[i])
	}
	return key
}

// setSchedule combines delay_ms, not_before and expires_at.
func (r *sendRequest) setSchedule(now time.Time) error {
	if r.delay > 0 {
		r.send.NotBefore = now.Add(r.delay)
	}
	if r.notBefore.Sub(now) > r.o.MaxDelay {
		return refusedValue("not_before", r.notBefore.Format(time.RFC3339), "it is further ahead than "+r.o.MaxDelay.String())
	}
	// The later time wins. A time in the past is ignored.
	if r.notBefore.After(now) && r.notBefore.After(r.send.NotBefore) {
		r.send.NotBefore = r.notBefore
	}
	if r.expiresAt.IsZero() {
		return nil
	}
	if !r.expiresAt.After(now) || !r.expiresAt.After(r.send.NotBefore) {
		return refusedValue("expires_at", r.expiresAt.Format(time.RFC3339), "it is past, or not after the first attempt")
	}
	r.send.ExpiresAt = r.expiresAt
	return nil
}
