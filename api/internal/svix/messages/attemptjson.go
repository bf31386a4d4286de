package messages

import (
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/api/internal/view"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/weburl"
)

type attemptJSON struct {
	ID        string `json:"id" schema:"$ref: AttemptID"`
	MessageID string `json:"msgId" schema:"$ref: MessageID"`
	Endpoint  string `json:"endpointId" schema:"$ref: EndpointID"`
	// When it was made
	Timestamp rest.Time `json:"timestamp"`
	// The endpoint's URL at that time, without credentials
	URL string `json:"url" schema:"maxLength: 8192"`
	statusJSON
	// 0: by the schedule. 1: on request, such as a resend.
	Trigger int `json:"triggerType" schema:"enum: [0, 1]"`
	// The HTTP status, or 0 if there was no response, or if the streamed 2xx of an inbox's handler was cut off
	HTTPStatus int `json:"responseStatusCode" schema:"minimum: 0, maximum: 999"`
	// How long it took
	Duration int64 `json:"responseDurationMs" schema:"minimum: 0"`
	// The first 20,000 bytes of the response, in base64 unless they are UTF-8, or the reason why there was none. It is {}
	// without content, HIDDEN if the key has no payload access or it may repeat the variables of a script that the caller
	// cannot read, and EXPUNGED once it is expunged.
	Response string `json:"response" schema:"maxLength: 26668"`
	// Its message, if with_msg asks for it
	Message *messageJSON `json:"msg,omitzero"`

	// Svix lacks the rest.

	// Present and true if the first connection failed before any response, so that the request was sent once more on a new
	// one. The endpoint may have got both.
	Resent bool `json:"requestResent,omitzero"`
	// Present and true if its message is a test event or an example
	Test bool `json:"test,omitzero" schema:"examples: [true]"`
	// The code of a failure, as under /v1
	Cause        string       `json:"cause,omitzero" schema:"pattern: '^[a-z_]+$', examples: [http_status]"`
	Request      *requestJSON `json:"request,omitzero"`
	*detailsJSON              // nil if the attempt has no record
}

// requestJSON is a request as a transformation has changed it.
type requestJSON struct {
	// Its method
	Method string `json:"method" schema:"enum: [POST, PUT, PATCH]"`
	// Its URL. A changed one is masked for a token that cannot read the script.
	URL string `json:"url" schema:"maxLength: 8192"`
	// The headers that the script has set
	Headers []string `json:"headerNames" schema:"items: {maxLength: 16384}, maxItems: 64"`
	// The first 20,000 bytes of its body; null if that is the message's payload
	Body *string `json:"body" schema:"maxLength: 20000"`
	// Present and true if the body was longer
	Truncated bool `json:"bodyTruncated,omitzero"`
	// Present and true for a caller that cannot read the script. headerNames is then empty, and a changed body is masked.
	Hidden bool `json:"hidden,omitzero" schema:"examples: [true]"`
}

// showRequest returns the request of an attempt. Each part that the script has made can have its variables.
func showRequest(a *fanout.Attempt, readsScript bool) *requestJSON {
	r := a.Request
	if readsScript {
		return &requestJSON{r.Method, r.URL, r.Headers, jsonenc.If(r.BodyChanged, string(r.Body)), r.BodyTruncated, false}
	}
	v := &requestJSON{Method: r.Method, URL: weburl.Masked, Body: jsonenc.If(r.BodyChanged, weburl.Masked), Hidden: true}
	if r.URL == a.URL {
		v.URL = a.URL
	}
	return v
}

// detailsJSON has the times of a record in milliseconds, like all times of this API.
type detailsJSON struct {
	recordJSON
	Started rest.Time `json:"startedAt"`                               // When it began
	Next    rest.Time `json:"nextAttempt" schema:"$ref: OptionalTime"` // When its retry was planned for
}

// recordJSON is view.Attempt with the names of this API. It skips what the types above have.
type recordJSON struct {
	// Its number among the message's attempts at the endpoint
	Number int `json:"attempt" schema:"minimum: 1, examples: [1]"`
	// How it ended, as under /v1
	Outcome    string `json:"outcome" schema:"enum: [delivered, failed, rejected], examples: [failed]"`
	HTTPStatus *int   `json:"-"`
	Latency    int64  `json:"-"`
	// The cause, a colon and a text; null after a success
	Error         *string    `json:"error" schema:"examples: ['http_status: 308 Permanent Redirect']"`
	CreatedAt     time.Time  `json:"-"`
	StartedAt     *time.Time `json:"-"`
	NextAttemptAt *time.Time `json:"-"`
	Timing        struct {
		DNS       float64 `json:"dnsMs" schema:"minimum: 0"`       // Looking up the name
		Connect   float64 `json:"connectMs" schema:"minimum: 0"`   // Connecting
		TLS       float64 `json:"tlsMs" schema:"minimum: 0"`       // The TLS handshake
		FirstByte float64 `json:"firstByteMs" schema:"minimum: 0"` // From the request to the first byte of the response
		Reused    bool    `json:"reused"`                          // Whether a kept connection was used
		Resumed   bool    `json:"resumed"`                         // Whether a new connection resumed a TLS session
		Resent    bool    `json:"-"`
	} `json:"timing"`
	// The address that was connected to, or tried last. An application's token sees no private address.
	RemoteIP *string `json:"remoteIp" schema:"maxLength: 64, examples: ['203.0.113.7']"`

	Target string `json:"-"`
	Manual bool   `json:"-"`
	// What is withheld from the request, or does not work as the script means it, and what to do
	Warnings []string `json:"warnings,omitzero" schema:"items: {maxLength: 1000}, maxItems: 8"`
	Body     *string  `json:"-"`
	// Present if response is not text
	Encoding string `json:"responseEncoding,omitzero" schema:"enum: [base64], examples: [base64]"`
	// Present and true if the body was longer than response
	Truncated *bool `json:"responseTruncated,omitzero" schema:"examples: [true]"`
	// The headers that explain a failure, as for a send. Absent whenever the body is withheld.
	Headers jsonenc.Pairs `json:"responseHeaders,omitzero" schema:"type: object, additionalProperties: {type: string}, examples: [{Location: /hooks/}]"`
	// The absolute URL of a redirect, which is not followed
	Location string `json:"location,omitzero" schema:"examples: [https://your-app.com/hooks/]"`
}

func showAttempt(c *rest.Call, a *fanout.Attempt, shown content) attemptJSON {
	made := a.Record
	hasException := a.HTTPStatus == 0 && made.Number != 0 && len(a.Response) > 0 && string(a.Response) != made.Error
	if a.HTTPStatus != 0 || hasException {
		made.ResponseBody = a.Response
	} else if made.Error == "" { // without a record, the response is the error
		made.Error = string(a.Response)
	}
	target := a.URL
	if r := a.Request; r != nil && r.URL != a.URL {
		target, made.Confidential = r.URL, true // release 0.3.0 did not store the flag
	}
	if c.ByCustomer() && slices.ContainsFunc(made.Tried, isInternal) {
		made.Tried = nil
	}
	readsScript := c.MayReadScripts() && !(c.ByCustomer() && made.HadCompanysVariables)
	record := recordJSON(view.ShowAttempt(&c.Caller, readsScript, &made, target))
	if c.ByCustomer() && isInternal(made.RemoteIP) {
		record.RemoteIP = nil
	}
	if !made.BodyTruncated {
		record.Truncated = nil // so that expunging a short body changes only the response
	}
	v := attemptJSON{
		ID: fanout.AttemptPrefix.Format(a.ID), MessageID: fanout.MessagePrefix.Format(a.Message),
		Endpoint: fanout.EndpointPrefix.Format(a.Endpoint), Timestamp: rest.Time(a.ID.Time()), URL: c.Caller.ShowURL(a.URL),
		statusJSON: statusJSON{a.Status, statusTexts[a.Status]}, HTTPStatus: a.HTTPStatus, Duration: a.Duration.Milliseconds(),
		Resent: record.Timing.Resent, Test: a.Test,
		detailsJSON: jsonenc.If(made.Number != 0, detailsJSON{record, rest.Time(made.StartedAt), rest.Time(made.NextAttemptAt)}),
	}
	v.Cause, _, _ = strings.Cut(made.Error, ":")
	if a.Manual {
		v.Trigger = 1
	}
	if a.Request != nil && shown == withContent {
		v.Request = showRequest(a, readsScript)
		v.Request.URL = c.Caller.ShowURL(v.Request.URL)
		v.URL = v.Request.URL
	}
	switch {
	case shown == withoutContent:
		v.Response = "{}"
	case a.HTTPStatus != 0 && (shown == hiddenContent || view.HidesResponse(readsScript, &made)):
		v.Response = "HIDDEN"
	case a.Expunged:
		v.Response = "EXPUNGED"
	case hasException:
		v.Response = *record.Error
	case record.Body != nil:
		v.Response = *record.Body
	default: // empty, or the server's own error
		text, _ := jsonenc.Bytes(a.Response)
		v.Response = *text
	}
	return v
}

// sharedAddresses is the range of RFC 6598, which clusters and VPNs use like a private one.
var sharedAddresses = netip.MustParsePrefix("100.64.0.0/10")

// isInternal reports whether an address would show a customer the company's own network.
func isInternal(address string) bool {
	a, _ := netip.ParseAddr(address)
	return !a.IsGlobalUnicast() || a.IsPrivate() || sharedAddresses.Contains(a)
}
