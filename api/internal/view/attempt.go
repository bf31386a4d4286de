package view

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
	"github.com/harepost/harepost/internal/weburl"
)

// An Attempt is an attempt as a caller may see it, with the names of /v1. Its timing has three
// decimals, since local networks are faster than 1 ms.
type Attempt struct {
	// The attempt's number, starting at 1 and continuing across replays.
	Number int `json:"attempt" schema:"minimum: 1, maximum: 65536"`
	// `delivered`: the target responded with 2xx. `failed`: a retryable failure, such as a streamed 2xx that was cut off.
	// `rejected`: a permanent failure.
	Outcome string `json:"outcome" schema:"enum: [delivered, failed, rejected]"`
	// HTTP status of the response; null if there was no response, or if a job's streamed 2xx was cut off.
	HTTPStatus *int `json:"http_status" schema:"minimum: 1, maximum: 999"`
	// Time until the end of the response headers, or until the failure
	Latency int64 `json:"latency_ms" schema:"minimum: 0"`
	// A stable code, a colon, and a message; null on success. The codes are timeout, connection_refused, connection_reset,
	// dns_failure, tls_failure, address_blocked, invalid_response, http_status, oauth_failure, credential_error, script_error,
	// expired and canceled.
	Error *string `json:"error"`
	// When the attempt ended.
	CreatedAt time.Time `json:"created_at"`
	// When the attempt started; null if a rule ended the delivery before anything was sent.
	StartedAt *time.Time `json:"started_at"`
	// When the next attempt is due; null if this was the last.
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	Timing        struct {
		// The DNS lookup
		DNS float64 `json:"dns_ms" schema:"minimum: 0"`
		// Connection setup, excluding TLS
		Connect float64 `json:"connect_ms" schema:"minimum: 0"`
		// The TLS handshake
		TLS float64 `json:"tls_ms" schema:"minimum: 0"`
		// From the request to the first byte of the response
		FirstByte float64 `json:"first_byte_ms" schema:"minimum: 0"`
		// Whether an open connection was reused.
		Reused bool `json:"reused"`
		// Whether a new connection resumed a TLS session.
		Resumed bool `json:"resumed"`
		// Whether the first connection failed before any response, so that the request was sent once more on a new one, which the
		// other fields describe. The receiver may have got both.
		Resent bool `json:"resent"`
	} `json:"timing"`
	// IP address of the target; null if there was no connection.
	RemoteIP *string `json:"remote_ip" schema:"maxLength: 45"`

	// The URL that the attempt went to, if that is not the delivery's `target`. A send's target can be changed, and so can an
	// endpoint's URL between the attempts of a message, whose `target` is the URL of its last attempt.
	Target string `json:"target,omitzero" schema:"maxLength: 65536"`
	// A resend, a recovery or keep_retries asked for the attempt, so it has used up no retry. Absent otherwise.
	Manual bool `json:"manual,omitzero" schema:"const: true"`
	// What was withheld from a message's request, or did not work as its script meant it, and what to do. Absent if there are none.
	Warnings []string `json:"warnings,omitzero" schema:"items: {maxLength: 1000}, maxItems: 8"`
	// The first 4 KiB of a failed attempt's response. gzip and deflate are decompressed, and another character set in
	// Content-Type is converted to UTF-8. It is base64 if response_body_encoding is present.
	Body *string `json:"response_body,omitzero" schema:"maxLength: 5464"`
	// Encoding of response_body; absent if it is text.
	Encoding string `json:"response_body_encoding,omitzero" schema:"const: base64"`
	// Whether the response was longer than response_body.
	Truncated *bool `json:"response_body_truncated,omitzero"`
	// Response headers that help explain a failed attempt, such as Content-Type, Retry-After, WWW-Authenticate, Location and
	// request ids. Absent if there are none.
	Headers jsonenc.Pairs `json:"response_headers,omitzero" schema:"type: object, additionalProperties: {type: string, maxLength: 2048}, maxProperties: 32"`
	// The URL of a redirect. Redirects are not followed, so if this URL is correct, send to it directly.
	Location string `json:"location,omitzero" schema:"maxLength: 8192"`
}

// lineOfException matches what the process of scripts appends to a thrown text.
var lineOfException = regexp.MustCompile(` \(line \d{1,5}\)$`)

const hiddenResponse = "the response is hidden, because it may repeat the script's variables: read it with a key or token that may read the script"

// ShowAttempt returns an attempt to deliver to target. A caller that may not read scripts gets nothing that
// can have their variables: a script can encode those, so no search would find them.
func ShowAttempt(to *web.Caller, readsScripts bool, a *engine.Attempt, target string) Attempt {
	if to.HidesURLs() {
		a = WithoutSecrets(a, target)
	}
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
		v.Target, target = to.ShowURL(a.URL), a.URL
	}
	hidden := HidesResponse(readsScripts, a)
	if hidden {
		v.RemoteIP = nil
	} else if len(a.Tried) > 0 {
		v.Error = new(a.Error + " (tried " + strings.Join(a.Tried, ", ") + ")")
	}
	hasException := len(a.ResponseBody) > 0 && a.HTTPStatus == 0 // of a script, so it can repeat the payload
	switch {
	case hasException && (to.NoPayloads || !readsScripts):
		v.Error = new(a.Error + ": " + weburl.Masked + string(lineOfException.Find(a.ResponseBody)))
		return v
	case to.NoPayloads:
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
		v.Headers, v.Location = jsonenc.Pairs(a.Headers()), to.ShowURL(redirectOf(a, target))
	}
	return v
}

// WithoutSecrets returns a copy of an attempt whose texts lack the secrets of URLs. A receiver often quotes
// its own, as in "Cannot POST /hooks/TOKEN".
func WithoutSecrets(a *engine.Attempt, target string) *engine.Attempt {
	hide := func(text string) string { return weburl.HideInText(weburl.HideInText(text, a.URL), target) }
	shown := *a
	shown.Error, shown.ResponseBody, shown.Warnings, shown.ResponseHeaders = hide(a.Error), []byte(hide(string(a.ResponseBody))), nil, nil
	for _, warning := range a.Warnings {
		shown.Warnings = append(shown.Warnings, hide(warning))
	}
	for name, value := range a.Headers() {
		if strings.EqualFold(name, "Location") { // which may be only a path
			value = weburl.HideSecrets(value)
		}
		shown.ResponseHeaders = fmt.Appendf(shown.ResponseHeaders, "%s: %s\n", name, hide(value))
	}
	return &shown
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
