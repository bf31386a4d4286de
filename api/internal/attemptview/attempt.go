// Package attemptview decides what a caller sees of an attempt, for all dialects.
//
// A dialect with other names converts an [Attempt] to a struct that differs only in its tags. A new
// field thus does not compile until every dialect has named it.
package attemptview

import (
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// An Attempt is an attempt as a caller may see it, with the names of /v1.
type Attempt struct {
	Number        int        `json:"attempt"`
	Outcome       string     `json:"outcome"`
	HTTPStatus    *int       `json:"http_status"`
	Latency       int64      `json:"latency_ms"`
	Error         *string    `json:"error"`
	CreatedAt     time.Time  `json:"created_at"`
	StartedAt     *time.Time `json:"started_at"`
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	Timing        struct {   // with three decimals, since local networks are faster than 1 ms
		DNS       float64 `json:"dns_ms"`
		Connect   float64 `json:"connect_ms"`
		TLS       float64 `json:"tls_ms"`
		FirstByte float64 `json:"first_byte_ms"`
		Reused    bool    `json:"reused"`
		Resumed   bool    `json:"resumed"`
		Resent    bool    `json:"resent"`
	} `json:"timing"`
	RemoteIP *string `json:"remote_ip"`

	Target    string        `json:"target,omitzero"` // if it is not the delivery's
	Manual    bool          `json:"manual,omitzero"`
	Warnings  []string      `json:"warnings,omitzero"`
	Body      *string       `json:"response_body,omitzero"`
	Encoding  string        `json:"response_body_encoding,omitzero"`
	Truncated *bool         `json:"response_body_truncated,omitzero"`
	Headers   jsonenc.Pairs `json:"response_headers,omitzero"`
	Location  string        `json:"location,omitzero"` // of a redirect
}

const hiddenResponse = "the response is hidden, because it may repeat the script's variables: read it with a key or token that may read the script"

// Show returns an attempt to deliver to target. A caller that may not read scripts gets nothing that
// can have their variables: a script can encode those, so no search would find them.
func Show(to *web.Caller, readsScripts bool, a *engine.Attempt, target string) Attempt {
	v := Attempt{
		Number: a.Number, Outcome: a.Outcome.String(), HTTPStatus: jsonenc.OrNull(a.HTTPStatus),
		Latency: a.Latency.Milliseconds(), Error: jsonenc.OrNull(a.Error), CreatedAt: a.CreatedAt,
		StartedAt: jsonenc.TimeOrNull(a.StartedAt), NextAttemptAt: jsonenc.TimeOrNull(a.NextAttemptAt),
		RemoteIP: jsonenc.OrNull(a.RemoteIP), Manual: a.Manual, Warnings: a.Warnings,
	}
	t, ms := &a.Timing, jsonenc.Millis
	v.Timing.DNS, v.Timing.Connect, v.Timing.TLS, v.Timing.FirstByte = ms(t.DNS), ms(t.Connect), ms(t.TLS), ms(t.FirstByte)
	v.Timing.Reused, v.Timing.Resumed, v.Timing.Resent = t.Reused, t.Resumed, t.Resent
	if a.URL != "" && a.URL != target {
		v.Target, target = a.URL, a.URL
	}
	hidden := HidesResponse(readsScripts, a)
	if hidden {
		v.RemoteIP = nil
	}
	hasException := len(a.ResponseBody) > 0 && a.HTTPStatus == 0 // of a script, so it can repeat the payload
	switch {
	case to.NoPayloads:
		return v
	case hasException && !readsScripts:
		v.Error = new(a.Error + ": " + weburl.Masked)
		return v
	case hasException:
		v.Error = new(a.Error + ": " + strings.ToValidUTF8(string(a.ResponseBody), ""))
	case hidden:
		if a.HTTPStatus != 0 && a.Outcome != engine.OutcomeDelivered {
			v.Warnings = append(slices.Clip(v.Warnings), hiddenResponse)
		}
		return v
	case len(a.ResponseBody) > 0:
		v.Body, v.Encoding = jsonenc.Bytes(a.ResponseBody)
		v.Truncated = &a.BodyTruncated
	}
	if len(a.ResponseHeaders) > 0 {
		v.Headers, v.Location = jsonenc.Pairs(a.Headers()), redirectOf(a, target)
	}
	return v
}

// HidesResponse reports whether a caller may not see an attempt's response, for its script's sake.
func HidesResponse(readsScripts bool, a *engine.Attempt) bool { return a.Confidential && !readsScripts }

// redirectOf returns the URL to which target redirected an attempt, or "".
func redirectOf(a *engine.Attempt, target string) string {
	location := a.ResponseHeader("Location")
	if location == "" || a.HTTPStatus < 300 || a.HTTPStatus > 399 {
		return ""
	}
	if base, err := weburl.Parse(target); err == nil {
		if to, err := base.Parse(location); err == nil {
			location = to.String()
		}
	}
	return weburl.Mask(location)
}
