package client

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"reflect"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/harepost/harepost/internal/apicall"
)

// A Send describes one HTTP request to deliver. Only Target is required.
type Send struct {
	Target  string            `json:"target"`
	Method  string            `json:"method,omitempty"` // default POST
	Headers map[string]string `json:"headers,omitempty"`

	// Body is the request body. A string, a []byte or the content of an io.Reader is delivered byte
	// for byte. A reader is read to its end once, before the first try, and is not closed. Any other
	// value is encoded by encoding/json and gets a JSON Content-Type unless Headers has one. A named
	// string type or a *string is therefore delivered in quotes, and a json.RawMessage is compacted.
	// nil, or a value that encodes as null, gives an empty body.
	Body any `json:"body,omitempty"`

	Delivery       *Policy         `json:"delivery,omitempty"`
	IdempotencyKey string          `json:"idempotency_key,omitempty"`
	Sign           bool            `json:"sign,omitempty"`
	Metadata       json.RawMessage `json:"metadata,omitempty"` // an object, kept for the caller
	Labels         []string        `json:"labels,omitempty"`

	// RetryDelay is an expression for the milliseconds before a retry, such as
	// "min(1000 * pow(2, retried), 60000)". It replaces the backoff of Delivery.
	RetryDelay string `json:"retry_delay,omitempty"`

	DelayMS   int64     `json:"delay_ms,omitempty"`  // delay of the first attempt
	NotBefore time.Time `json:"not_before,omitzero"` // earliest time of the first attempt
	ExpiresAt time.Time `json:"expires_at,omitzero"` // no attempt starts after this time

	// Sends with the same OrderingKey are delivered one at a time, in the order accepted.
	// Client.SendBatch preserves order; concurrent calls of Client.Send do not. OnFailure applies
	// when a send becomes a dead letter. "block", the default, delays later sends until it is
	// replayed and delivered, or purged. "skip" lets them continue.
	OrderingKey string `json:"ordering_key,omitempty"`
	OnFailure   string `json:"on_failure,omitempty"`

	// Queue names the [Queue] in which the send takes its turn. It excludes OrderingKey.
	Queue string `json:"queue,omitempty"`

	// Credential names the stored [Credential] whose token or certificate the request gets.
	Credential string `json:"credential,omitempty"`

	// Traceparent is the W3C trace context that the delivery continues, if the server traces. A
	// [Batcher] needs it, because one request has the sends of many callers.
	Traceparent string `json:"traceparent,omitempty"`

	// Callback reports the end of the delivery with its response, and FailureCallback its end as a
	// dead letter.
	Callback        *Callback `json:"callback,omitempty"`
	FailureCallback *Callback `json:"failure_callback,omitempty"`

	// FlowKey groups sends into one destination, regardless of their targets. Rate (attempts per
	// second), Parallelism (concurrent attempts) and Quota set the flow's limits; 0 leaves them unchanged.
	FlowKey     string  `json:"flow_key,omitempty"`
	Rate        float64 `json:"rate,omitempty"`
	Parallelism int     `json:"parallelism,omitempty"`
	Quota       Quota   `json:"quota,omitzero"`
}

// A Policy configures retries and timeouts. Zero fields use the account's [DefaultPolicy].
type Policy struct {
	MaxAttempts       int    `json:"max_attempts,omitempty"`
	Backoff           string `json:"backoff,omitempty"` // exponential or fixed
	BaseDelayMS       int64  `json:"base_delay_ms,omitempty"`
	MaxDelayMS        int64  `json:"max_delay_ms,omitempty"`
	Jitter            string `json:"jitter,omitempty"` // full or none
	TimeoutMS         int64  `json:"timeout_ms,omitempty"`
	RespectRetryAfter *bool  `json:"respect_retry_after,omitempty"`

	// RetryOn lists 4xx statuses to retry, as in &[]int{409, 423}, in place of the default's. Every
	// other 4xx except 408 and 429 rejects the delivery. It is a pointer so that policies can be
	// compared with ==.
	RetryOn *[]int `json:"retry_on,omitempty"`

	// AttemptsSource is "server" if MaxAttempts is the server's default, whose number depends on how the
	// attempts fail. TimeoutSource is "server" if TimeoutMS is the default, which a stream may outlast. In
	// a request, "server" selects that default, unless another value stands beside it.
	AttemptsSource string `json:"attempts_source,omitempty"`
	TimeoutSource  string `json:"timeout_source,omitempty"`
}

// A Receipt confirms that a send is durable. It will be delivered or become a dead letter.
type Receipt struct {
	QueueID        string    `json:"queue_id"`
	Status         string    `json:"status"`
	CreatedAt      time.Time `json:"created_at"`
	IdempotencyKey string    `json:"idempotency_key,omitempty"`
	Duplicate      bool      `json:"duplicate,omitempty"` // the idempotency key was used before; nothing new is queued
	Warnings       []string  `json:"warnings,omitempty"`
}

// errNotText is returned for a JSON body that is not valid UTF-8.
var errNotText = errors.New("body is not UTF-8")

// MarshalJSON encodes the API request.
func (s Send) MarshalJSON() ([]byte, error) {
	type plain Send // without this method
	p := struct {
		plain
		BodyEncoding string `json:"body_encoding,omitempty"`
	}{plain: plain(s)}
	for _, text := range append([]string{s.IdempotencyKey, s.OrderingKey, s.FlowKey}, s.Labels...) {
		if !utf8.ValidString(text) { // encoding/json would alter it, and make different keys equal
			return nil, fmt.Errorf("the key or label %q is not UTF-8", text)
		}
	}
	content, isReader, err := readAll(s.Body)
	if err != nil {
		return nil, err
	} else if isReader {
		s.Body = content
	}
	switch body := s.Body.(type) {
	case nil:
	case string:
		p.Body, p.BodyEncoding = textBody(body)
	case []byte:
		p.Body, p.BodyEncoding = textBody(string(body))
	default:
		// The API delivers a string body without quotes, so a JSON string is encoded twice.
		var text json.RawMessage
		text, err = jsonText(body)
		p.Body = text
		if len(text) == 0 {
			p.Body = nil
		} else if text[0] == '"' {
			p.Body, p.Headers = string(text), s.jsonHeaders()
		}
	}
	if err != nil {
		return nil, err
	}
	return apicall.Encode(p)
}

// readAll returns the content of a reader, which encoding/json would turn into {}. A reader with a
// JSON encoding of its own does not count as one.
func readAll(value any) (content []byte, isReader bool, err error) {
	switch r := value.(type) {
	case json.Marshaler, encoding.TextMarshaler:
	case bytes.Buffer:
		return r.Bytes(), true, nil
	case io.Reader:
		if v := reflect.ValueOf(r); v.Kind() != reflect.Pointer || !v.IsNil() {
			content, err = io.ReadAll(r)
			return content, true, err
		}
	}
	return nil, false, nil
}

// textBody returns the API fields body and body_encoding for a verbatim body. It uses base64 for
// invalid UTF-8, which a JSON string cannot carry.
func textBody(text string) (body any, encoding string) {
	if utf8.ValidString(text) {
		return text, ""
	}
	return []byte(text), "base64" // encoding/json writes []byte as base64
}

// jsonText encodes body as JSON. It rejects a string with invalid UTF-8, which encoding/json would
// silently alter.
func jsonText(body any) ([]byte, error) {
	if raw, ok := body.(json.RawMessage); ok && len(raw) == 0 {
		return nil, nil
	}
	switch body.(type) {
	case json.Marshaler, encoding.TextMarshaler:
	default:
		if v := reflect.Indirect(reflect.ValueOf(body)); v.Kind() == reflect.String && !utf8.ValidString(v.String()) {
			return nil, errNotText
		}
	}
	text, err := apicall.Encode(body)
	if err != nil {
		return nil, err
	}
	if !utf8.Valid(text) {
		return nil, errNotText
	}
	return bytes.TrimSuffix(text, []byte("\n")), nil
}

// jsonHeaders returns the headers with the default Content-Type that the server gives JSON bodies.
func (s Send) jsonHeaders() map[string]string {
	for name := range s.Headers {
		if strings.EqualFold(name, "Content-Type") {
			return s.Headers
		}
	}
	if s.Method == http.MethodGet { // GET has no body
		return s.Headers
	}
	headers := map[string]string{"Content-Type": "application/json"}
	maps.Copy(headers, s.Headers)
	return headers
}

// encoded returns s as one line of JSON, after applying Options.GenerateKeys.
func (c *Client) encoded(s Send) (line []byte, keyed bool, err error) {
	if s.IdempotencyKey == "" && c.options.GenerateKeys {
		s.IdempotencyKey = "gen_" + rand.Text()
	}
	line, err = apicall.Encode(s)
	return line, s.IdempotencyKey != "", err
}

// Send submits a delivery. See Options.Retries for when it is retried.
func (c *Client) Send(ctx context.Context, s Send) (Receipt, error) {
	body, keyed, err := c.encoded(s)
	if err != nil {
		return Receipt{}, fmt.Errorf("client: encode send: %w", err)
	}
	var r Receipt
	err = c.roundTrip(ctx, call{method: http.MethodPost, path: "/v1/send", bearer: c.key, body: body, out: &r, retryable: keyed})
	return r, err
}
