package transport

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json/jsontext"
	"slices"
	"strconv"
	"strings"
	"time"
)

// QStash gives a Request the headers and the signature of QStash, and its rules for responses.
type QStash struct {
	Enabled bool

	Key     string // signs the request in place of Request.Secrets; empty: no signature
	URL     string // the subject of the signature
	Retried int    // Upstash-Retried

	Group, Schedule, CallerIP string // each adds a header unless it is empty

	HideHeaders bool // the request has none of these headers, and no signature
}

const qstashAgent = "Upstash-QStash"

// qstashHeaders are set by appendQStashHeaders, and so are not copied from a Request.
var qstashHeaders = []string{
	"Upstash-Message-Id", "Upstash-Retried", "Upstash-Signature", "Upstash-Topic-Name", "Upstash-Schedule-Id", "Upstash-Caller-Ip",
}

func isQStashHeader(name string) bool {
	return slices.ContainsFunc(qstashHeaders, func(ours string) bool { return strings.EqualFold(name, ours) })
}

// appendQStashHeaders appends QStash's headers. A message's id is its delivery's with another prefix.
func appendQStashHeaders(b []byte, req *Request, body []byte, now time.Time) []byte {
	q, id := &req.QStash, strings.TrimPrefix(req.DeliveryID, "hr_")
	if q.HideHeaders || !validID(id) {
		return b
	}
	b = append(append(b, "Upstash-Message-Id: msg_"...), id...)
	b = strconv.AppendInt(append(b, "\r\nUpstash-Retried: "...), int64(q.Retried), 10)
	b = append(b, "\r\n"...)
	for _, h := range [...]Header{{"Upstash-Topic-Name", q.Group}, {"Upstash-Schedule-Id", q.Schedule}, {"Upstash-Caller-Ip", q.CallerIP}} {
		if h.Value != "" && validHeader(h.Name, h.Value) {
			b = appendHeader(b, h.Name, h.Value)
		}
	}
	if q.Key == "" {
		return b
	}
	var buf [64]byte
	tokenID := append(append(append(buf[:0], "jwt_"...), id...), '_')
	tokenID = strconv.AppendInt(tokenID, int64(req.Attempt), 10)
	return append(appendJWT(append(b, "Upstash-Signature: "...), q, tokenID, body, now), "\r\n"...)
}

const (
	jwtHeader   = "eyJhbGciOiJIUzI1NiIsInR5cCI6IkpXVCJ9." // {"alg":"HS256","typ":"JWT"}
	jwtLifetime = 5 * time.Minute
)

// appendJWT appends the token that signs a body. Its key is the text of q.Key, not what that decodes to.
func appendJWT(b []byte, q *QStash, tokenID, body []byte, now time.Time) []byte {
	var buf [512]byte
	claims := append(buf[:0], `{"iss":"Upstash","sub":`...)
	claims, _ = jsontext.AppendQuote(claims, q.URL) // the error only reports invalid UTF-8
	claims = strconv.AppendInt(append(claims, `,"exp":`...), now.Add(jwtLifetime).Unix(), 10)
	claims = strconv.AppendInt(append(claims, `,"nbf":`...), now.Unix(), 10)
	claims = strconv.AppendInt(append(claims, `,"iat":`...), now.Unix(), 10)
	claims, _ = jsontext.AppendQuote(append(claims, `,"jti":`...), tokenID)
	hash := sha256.Sum256(body)
	claims = base64.URLEncoding.AppendEncode(append(claims, `,"body":"`...), hash[:])
	claims = append(claims, `"}`...)

	start := len(b)
	b = base64.RawURLEncoding.AppendEncode(append(b, jwtHeader...), claims)
	sum := hmacSHA256([]byte(q.Key), b[start:], nil)
	return base64.RawURLEncoding.AppendEncode(append(b, '.'), sum[:])
}

const (
	// With this status and header, the receiver of a QStash request stops its retries.
	statusNonRetryable = 489
	nonRetryable       = "Upstash-NonRetryable-Error"

	// maxWish is the longest delay that such a receiver can ask for. A longer one is ignored.
	maxWish = 24 * time.Hour
)

// wishHeaders can name the time of the next attempt. The first usable one counts.
var wishHeaders = [...]string{"Retry-After", "X-RateLimit-Reset", "X-RateLimit-Reset-Requests", "X-RateLimit-Reset-Tokens"}

// obeyQStash applies the headers of a failure's response to the result of a QStash request.
func obeyQStash(res *Result, now time.Time) {
	res.RetryAfter, res.HasRetryAfter = 0, false
	if res.Status == statusNonRetryable && equalFold(headerValue(res.Headers, nonRetryable), "true") {
		res.Outcome = Rejected
		res.Detail += "; the receiver stopped the retries with " + nonRetryable
		return
	}
	for _, name := range wishHeaders {
		value := string(headerValue(res.Headers, name))
		wait := parseWait(value, now)
		if wait == 0 && value != "" {
			wait, _ = time.ParseDuration(value) // 0 if it is unreadable
		}
		if wait > 0 && wait <= maxWish {
			res.RetryAfter, res.HasRetryAfter = wait, true
			return
		}
	}
}
