package client

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// AttemptsLeft is how many attempts a pending send still makes if each fails and is retried.
type AttemptsLeft struct {
	Min int `json:"min"` // if each may have done the work, as after a timeout
	Max int `json:"max"` // if each finds the receiver unavailable
}

// A Delivery is an accepted send with its history.
type Delivery struct {
	QueueID        string          `json:"queue_id"`
	Target         string          `json:"target"`
	Method         string          `json:"method"`
	Status         string          `json:"status"`      // queued, retrying, delivered, rejected, dead_letter or canceled
	LastStatus     *int            `json:"last_status"` // HTTP status of the last attempt that had one
	IdempotencyKey *string         `json:"idempotency_key"`
	CreatedAt      time.Time       `json:"created_at"`
	UpdatedAt      time.Time       `json:"updated_at"`
	Attempts       []Attempt       `json:"attempts"`
	Metadata       json.RawMessage `json:"metadata,omitempty"`
	Labels         []string        `json:"labels,omitempty"`
	MaxAttempts    int             `json:"max_attempts"`
	AttemptsSource string          `json:"attempts_source,omitempty"` // "server" if the number of attempts depends on how they fail
	AttemptsLeft   AttemptsLeft    `json:"attempts_left,omitzero"`    // only for a pending send
	TimeoutMS      int64           `json:"timeout_ms,omitempty"`      // of each attempt, if it is above 30 s
	NextAttemptAt  *time.Time      `json:"next_attempt_at"`           // nil: no further attempt
	ExpiresAt      *time.Time      `json:"expires_at,omitempty"`
	FlowKey        *string         `json:"flow_key,omitempty"`
	BodyBytes      int64           `json:"body_bytes"`
	RetryDelay     string          `json:"retry_delay,omitempty"`
	OrderingKey    string          `json:"ordering_key,omitempty"`
	Queue          string          `json:"queue,omitempty"`
	Credential     string          `json:"credential,omitempty"`  // the name of a stored one
	Traceparent    string          `json:"traceparent,omitempty"` // its trace, if the server traces
	OnFailure      string          `json:"on_failure,omitempty"`  // block or skip, with an ordering key
	WaitingFor     string          `json:"waiting_for,omitempty"` // why the next attempt has not started, such as due, breaker or order
	HeldBy         string          `json:"held_by,omitempty"`     // scope of WaitingFor: url, host, flow or queue
	Destination    string          `json:"destination,omitempty"` // scheme://host:port or flow:KEY
	Cause          string          `json:"cause,omitempty"`       // error code of the last attempt, if it failed

	// KeyID is the API key that created the delivery, or its message, schedule or source. It is
	// empty if no key did, and for work from before release 0.4.0.
	KeyID string `json:"key_id,omitempty"`

	// For the run of a schedule.
	ScheduleID string    `json:"schedule_id,omitempty"`
	PlannedAt  time.Time `json:"planned_at,omitzero"`
	NextRunAt  time.Time `json:"next_run_at,omitzero"` // its default attempts beyond five end then

	MessageID   string `json:"message_id,omitempty"` // empty for a send
	EventType   string `json:"event_type,omitempty"`
	AccountID   string `json:"account_id,omitempty"` // only for the operator
	AccountName string `json:"account_name,omitempty"`

	Callback        *DeliveryCallback `json:"callback,omitempty"`
	FailureCallback *DeliveryCallback `json:"failure_callback,omitempty"`
	CallbackOf      string            `json:"callback_of,omitempty"` // for a callback, the id of the delivery that it reports

	// Only from DeliveryWithPayload; see Payload for the body.
	Headers      map[string]string `json:"headers,omitempty"`
	Body         string            `json:"body,omitempty"`
	BodyEncoding string            `json:"body_encoding,omitempty"`
	BodyDropped  bool              `json:"body_dropped,omitempty"` // dropped by retention; the delivery cannot be replayed

	// Only from DeliveryWithPayload too.
	CallbackHeaders        map[string]string `json:"callback_headers,omitempty"`
	FailureCallbackHeaders map[string]string `json:"failure_callback_headers,omitempty"`

	Customer *Customer `json:"customer,omitempty"` // nil for a send, and once the endpoint is deleted

	Warnings []string `json:"warnings,omitempty"` // only from Change
}

// ErrBodyDropped means that retention has deleted the delivery's body.
var ErrBodyDropped = errors.New("client: the body was dropped by retention")

// Payload returns the exact body of a delivery fetched by DeliveryWithPayload. It returns
// ErrBodyDropped if the body has been deleted.
func (d *Delivery) Payload() ([]byte, error) {
	if d.BodyDropped {
		return nil, ErrBodyDropped
	}
	return decodeText(d.Body, d.BodyEncoding)
}

// An Attempt is a finished delivery attempt.
type Attempt struct {
	Attempt       int        `json:"attempt"`     // from 1
	Outcome       string     `json:"outcome"`     // delivered, failed or rejected
	HTTPStatus    *int       `json:"http_status"` // nil: no response
	LatencyMS     int64      `json:"latency_ms"`
	Error         *string    `json:"error"` // a code, a colon and a text; nil on success
	CreatedAt     time.Time  `json:"created_at"`
	StartedAt     time.Time  `json:"started_at"`
	NextAttemptAt *time.Time `json:"next_attempt_at"`
	Timing        Timing     `json:"timing"`
	RemoteIP      *string    `json:"remote_ip"`

	Target string `json:"target,omitempty"` // where it went, if not to the delivery's Target
	Manual bool   `json:"manual,omitempty"` // a resend, a recovery or Change.KeepRetries asked for it

	// Warnings say what was withheld from a message's request, or did not work as its script intended.
	// The field is nil if there are none, and is a pointer for the same reason as ResponseHeaders.
	Warnings *[]string `json:"warnings,omitempty"`

	// The response body of a failed attempt. Use Response to decode it.
	ResponseBody          string `json:"response_body,omitempty"`
	ResponseBodyEncoding  string `json:"response_body_encoding,omitempty"`
	ResponseBodyTruncated bool   `json:"response_body_truncated,omitempty"`

	// Response headers that explain a failure, see ResponseHeader. A pointer, so that
	// attempts can be compared with ==.
	ResponseHeaders *map[string]string `json:"response_headers,omitempty"`
	Location        string             `json:"location,omitempty"` // target URL of a redirect
}

// ResponseHeader returns a header kept from a failed response, such as Retry-After or X-Request-Id,
// or "" if there is none. name is case-insensitive.
func (a *Attempt) ResponseHeader(name string) string {
	if a.ResponseHeaders != nil {
		for n, value := range *a.ResponseHeaders {
			if strings.EqualFold(n, name) {
				return value
			}
		}
	}
	return ""
}

// Response returns the stored part of the target's response body.
func (a *Attempt) Response() ([]byte, error) {
	return decodeText(a.ResponseBody, a.ResponseBodyEncoding)
}

// Timing holds the duration of each phase of an attempt. Skipped phases are 0.
type Timing struct {
	DNSMS       float64 `json:"dns_ms"`
	ConnectMS   float64 `json:"connect_ms"`
	TLSMS       float64 `json:"tls_ms"`
	FirstByteMS float64 `json:"first_byte_ms"`
	Reused      bool    `json:"reused"`  // an existing connection was used
	Resumed     bool    `json:"resumed"` // the connection was new, and resumed a TLS session

	// Resent means that the first connection failed before any response, and that the request was
	// sent once more on a new one, which the other fields describe. The receiver may have got both.
	Resent bool `json:"resent"`
}

// decodeText decodes a body field of the API, which is base64 if it is not UTF-8.
func decodeText(text, encoding string) ([]byte, error) {
	switch encoding {
	case "":
		return []byte(text), nil
	case "base64":
		b, err := base64.StdEncoding.DecodeString(text)
		if err != nil {
			return nil, fmt.Errorf("client: decode body: %w", err)
		}
		return b, nil
	}
	return nil, fmt.Errorf("client: unknown body encoding %q", encoding)
}

// Delivery returns one delivery.
func (c *Client) Delivery(ctx context.Context, queueID string) (Delivery, error) {
	return decoded[Delivery](ctx, c.do, http.MethodGet, "/v1/deliveries/"+url.PathEscape(queueID), nil)
}

// DeliveryWithPayload returns one delivery with its headers and body, if they are still stored.
func (c *Client) DeliveryWithPayload(ctx context.Context, queueID string) (Delivery, error) {
	return decoded[Delivery](ctx, c.do, http.MethodGet, "/v1/deliveries/"+url.PathEscape(queueID)+"?include=payload", nil)
}

// Ended reports whether the delivery has a final status: delivered, rejected, dead_letter or
// canceled. A replay can make it pending again.
func (d *Delivery) Ended() bool { return d.Status != "queued" && d.Status != "retrying" }

// WaitDelivery polls until the delivery has ended and returns its final state. It needs only
// d.QueueID and d.Status, which a Receipt provides. Like WaitJob, it tolerates a server restart. On
// error it returns the last state seen.
func (c *Client) WaitDelivery(ctx context.Context, d Delivery) (Delivery, error) {
	fetch := func(ctx context.Context) (Delivery, error) { return c.Delivery(ctx, d.QueueID) }
	return poll(ctx, d, fetch, func(d Delivery) bool { return d.Ended() })
}

// Replay retries a finished delivery with a new budget of attempts. It returns ErrConflict if the
// delivery is pending or its payload has been deleted.
func (c *Client) Replay(ctx context.Context, queueID string) (Delivery, error) {
	return c.control(ctx, queueID, "replay")
}

// Cancel cancels a pending delivery. An attempt in flight finishes but is not retried. Cancel
// returns ErrConflict if the delivery has already ended.
func (c *Client) Cancel(ctx context.Context, queueID string) (Delivery, error) {
	return c.control(ctx, queueID, "cancel")
}

func (c *Client) control(ctx context.Context, queueID, what string) (Delivery, error) {
	return decoded[Delivery](ctx, c.do, http.MethodPost, "/v1/deliveries/"+url.PathEscape(queueID)+"/"+what, nil)
}
