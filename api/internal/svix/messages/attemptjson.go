package messages

import (
	"net/netip"
	"strings"
	"time"

	"github.com/harepost/harepost/api/internal/attemptview"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/weburl"
)

type attemptJSON struct {
	ID        string    `json:"id"`
	MessageID string    `json:"msgId"`
	Endpoint  string    `json:"endpointId"`
	Timestamp rest.Time `json:"timestamp"`
	URL       string    `json:"url"`
	statusJSON
	Trigger    int          `json:"triggerType"` // 1: manual
	HTTPStatus int          `json:"responseStatusCode"`
	Duration   int64        `json:"responseDurationMs"`
	Response   string       `json:"response"`
	Message    *messageJSON `json:"msg,omitzero"`

	// Svix lacks the rest.
	Resent       bool         `json:"requestResent,omitzero"`
	Test         bool         `json:"test,omitzero"`
	Cause        string       `json:"cause,omitzero"`
	Request      *requestJSON `json:"request,omitzero"`
	*detailsJSON              // nil if the attempt has no record
}

// requestJSON is a request as a transformation has changed it.
type requestJSON struct {
	Method    string   `json:"method"`
	URL       string   `json:"url"`
	Headers   []string `json:"headerNames"`
	Body      *string  `json:"body"` // nil: the message's payload
	Truncated bool     `json:"bodyTruncated,omitzero"`
	Hidden    bool     `json:"hidden,omitzero"`
}

// showRequest returns the request of an attempt. Each part that the script has made can have its variables.
func showRequest(c *rest.Call, a *fanout.Attempt) *requestJSON {
	r := a.Request
	if c.MayReadScripts() {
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
	Started rest.Time `json:"startedAt"`
	Next    rest.Time `json:"nextAttempt"`
}

// recordJSON is attemptview.Attempt with the names of this API. It skips what the types above have.
type recordJSON struct {
	Number        int        `json:"attempt"`
	Outcome       string     `json:"outcome"`
	HTTPStatus    *int       `json:"-"`
	Latency       int64      `json:"-"`
	Error         *string    `json:"error"`
	CreatedAt     time.Time  `json:"-"`
	StartedAt     *time.Time `json:"-"`
	NextAttemptAt *time.Time `json:"-"`
	Timing        struct {
		DNS       float64 `json:"dnsMs"`
		Connect   float64 `json:"connectMs"`
		TLS       float64 `json:"tlsMs"`
		FirstByte float64 `json:"firstByteMs"`
		Reused    bool    `json:"reused"`
		Resumed   bool    `json:"resumed"`
		Resent    bool    `json:"-"`
	} `json:"timing"`
	RemoteIP *string `json:"remoteIp"`

	Target    string        `json:"-"`
	Manual    bool          `json:"-"`
	Warnings  []string      `json:"warnings,omitzero"`
	Body      *string       `json:"-"`
	Encoding  string        `json:"responseEncoding,omitzero"`
	Truncated *bool         `json:"responseTruncated,omitzero"`
	Headers   jsonenc.Pairs `json:"responseHeaders,omitzero"`
	Location  string        `json:"location,omitzero"`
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
	record := recordJSON(attemptview.Show(&c.Caller, c.MayReadScripts(), &made, target))
	if c.ByCustomer() && isInternal(made.RemoteIP) {
		record.RemoteIP = nil
	}
	if !made.BodyTruncated {
		record.Truncated = nil // so that expunging a short body changes only the response
	}
	v := attemptJSON{
		ID: fanout.AttemptPrefix.Format(a.ID), MessageID: fanout.MessagePrefix.Format(a.Message),
		Endpoint: fanout.EndpointPrefix.Format(a.Endpoint), Timestamp: rest.Time(a.ID.Time()), URL: a.URL,
		statusJSON: statusJSON{a.Status, statusTexts[a.Status]}, HTTPStatus: a.HTTPStatus, Duration: a.Duration.Milliseconds(),
		Resent: record.Timing.Resent, Test: a.Test,
		detailsJSON: jsonenc.If(made.Number != 0, detailsJSON{record, rest.Time(made.StartedAt), rest.Time(made.NextAttemptAt)}),
	}
	v.Cause, _, _ = strings.Cut(made.Error, ":")
	if a.Manual {
		v.Trigger = 1
	}
	if a.Request != nil && shown == withContent {
		v.Request = showRequest(c, a)
		v.URL = v.Request.URL
	}
	switch {
	case shown == withoutContent:
		v.Response = "{}"
	case a.HTTPStatus != 0 && (shown == hiddenContent || attemptview.HidesResponse(c.MayReadScripts(), &made)):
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
