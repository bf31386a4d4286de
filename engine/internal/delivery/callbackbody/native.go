package callbackbody

import (
	"encoding/base64"
	"encoding/json"
	"net/http"
	"time"
	"unicode/utf8"
)

// nativeJSON is the schema CallbackBody of the API. It reuses the names of a delivery and an attempt.
type nativeJSON struct {
	Type           string          `json:"type"`
	ID             string          `json:"queue_id"`
	Status         string          `json:"status"`
	Target         string          `json:"target"`
	Method         string          `json:"method"`
	CreatedAt      time.Time       `json:"created_at"`
	IdempotencyKey string          `json:"idempotency_key,omitzero"`
	Labels         []string        `json:"labels,omitempty"`
	Metadata       json.RawMessage `json:"metadata,omitempty"`
	Queue          string          `json:"queue,omitzero"`
	ScheduleID     string          `json:"schedule_id,omitzero"`

	Attempt       int           `json:"attempt"`
	MaxAttempts   int           `json:"max_attempts"`
	Outcome       string        `json:"outcome"`
	Error         string        `json:"error,omitzero"`
	Latency       int64         `json:"latency_ms"`
	EndedAt       time.Time     `json:"ended_at"`
	NextAttemptAt time.Time     `json:"next_attempt_at,omitzero"`
	Response      *responseJSON `json:"response,omitzero"`
}

type responseJSON struct {
	Status           int         `json:"status"`
	Headers          http.Header `json:"headers"`
	HeadersTruncated bool        `json:"headers_truncated,omitzero"`
	Body             string      `json:"body"`
	Encoding         string      `json:"body_encoding,omitzero"`
	BodyTruncated    bool        `json:"body_truncated"`
	Withheld         string      `json:"withheld,omitzero"`
}

func (r *Report) nativeForm(failure bool) nativeJSON {
	s, a := r.Source, r.Attempt
	v := nativeJSON{
		Type: "delivery.ended", ID: s.ID.String(), Status: r.Status.String(), Target: s.Target.URL, Method: s.Method,
		CreatedAt: s.ID.Time(), IdempotencyKey: s.IdempotencyKey, Labels: s.Labels, Queue: s.Queue, ScheduleID: s.ScheduleID,
		Attempt: a.Number, MaxAttempts: s.Policy.MaxAttempts, Outcome: a.Outcome.String(), Error: r.errorText(),
		Latency: a.Latency.Milliseconds(), EndedAt: a.CreatedAt.UTC().Truncate(time.Millisecond),
	}
	if failure {
		v.Type = "delivery.failed"
	} else if !r.Status.Final() {
		v.Type, v.NextAttemptAt = "delivery.retrying", a.NextAttemptAt.UTC().Truncate(time.Millisecond)
	}
	if json.Valid(s.Metadata) { // a program that embeds the engine may have stored anything
		v.Metadata = s.Metadata
	}
	c := &r.Response
	if a.HTTPStatus != 0 {
		v.Response = &responseJSON{Status: a.HTTPStatus, Headers: c.header(), HeadersTruncated: c.HeaderTruncated, BodyTruncated: c.BodyTruncated}
		v.Response.Body, v.Response.Encoding = c.text()
	}
	if reason := r.withheld(); reason != "" {
		v.Response.Withheld, v.Response.HeadersTruncated, v.Response.BodyTruncated = reason, true, true
	}
	return v
}

// text returns the body as text if it is that, and otherwise in base64. A truncated text loses its
// incomplete last character.
func (c *Content) text() (body, encoding string) {
	text := c.Body
	for n := 1; c.BodyTruncated && n < utf8.UTFMax && n <= len(text); n++ {
		if tail := text[len(text)-n:]; utf8.RuneStart(tail[0]) && !utf8.FullRune(tail) {
			text = text[:len(text)-n]
			break
		}
	}
	if isText(text) {
		return string(text), ""
	}
	return base64.StdEncoding.EncodeToString(c.Body), "base64"
}

// isText reports whether b is UTF-8 without the control characters that JSON expands sixfold.
func isText(b []byte) bool {
	for _, c := range b {
		if c < ' ' && c != '\n' && c != '\r' && c != '\t' {
			return false
		}
	}
	return utf8.Valid(b)
}
