package client

import (
	"encoding/json"
	"net/http"
	"time"
)

// A Callback says where and how the result of a send is reported. Each report is a signed delivery
// of its own, whose body decodes into a [CallbackBody]. Only Target is required.
type Callback struct {
	Target     string            `json:"target"`
	Method     string            `json:"method,omitempty"` // default POST
	Headers    map[string]string `json:"headers,omitempty"`
	Delivery   *Policy           `json:"delivery,omitempty"`
	RetryDelay string            `json:"retry_delay,omitempty"` // an expression, which replaces the policy's backoff
	DelayMS    int64             `json:"delay_ms,omitempty"`    // from the end of the reported attempt

	// EachAttempt also reports the attempts that are retried. A failure callback cannot have it.
	EachAttempt bool `json:"each_attempt,omitempty"`
}

// A DeliveryCallback is a callback of an accepted send.
type DeliveryCallback struct {
	Target      string             `json:"target"`
	Method      string             `json:"method"`
	MaxAttempts int                `json:"max_attempts"`
	RetryDelay  string             `json:"retry_delay,omitempty"`
	DelayMS     int64              `json:"delay_ms"`
	EachAttempt bool               `json:"each_attempt"`
	Deliveries  []CallbackDelivery `json:"deliveries"` // the reports so far, oldest first
}

// A CallbackDelivery names the delivery that reports an attempt.
type CallbackDelivery struct {
	Attempt int    `json:"attempt"`
	QueueID string `json:"queue_id"`
}

// A CallbackBody is the JSON body of a callback. Verify the request with package webhook first, and
// allow it a body of 4 MiB.
type CallbackBody struct {
	// Type is delivery.ended or delivery.retrying for a callback, and delivery.failed for a failure
	// callback.
	Type string `json:"type"`

	// The reported delivery.
	QueueID        string          `json:"queue_id"`
	Status         string          `json:"status"` // delivered, rejected, dead_letter or retrying
	Target         string          `json:"target"`
	Method         string          `json:"method"`
	CreatedAt      time.Time       `json:"created_at"`
	IdempotencyKey string          `json:"idempotency_key,omitempty"`
	Labels         []string        `json:"labels,omitempty"`
	Metadata       json.RawMessage `json:"metadata,omitempty"`
	Queue          string          `json:"queue,omitempty"`
	ScheduleID     string          `json:"schedule_id,omitempty"`

	// Its attempt.
	Attempt       int               `json:"attempt"`
	MaxAttempts   int               `json:"max_attempts"`
	Outcome       string            `json:"outcome"`         // delivered, failed or rejected
	Error         string            `json:"error,omitempty"` // a code, a colon and a text
	LatencyMS     int64             `json:"latency_ms"`
	EndedAt       time.Time         `json:"ended_at"`
	NextAttemptAt time.Time         `json:"next_attempt_at,omitzero"`
	Response      *CallbackResponse `json:"response,omitempty"` // nil: there was none
}

// A CallbackResponse is the response to a reported attempt.
type CallbackResponse struct {
	Status           int         `json:"status"`
	Headers          http.Header `json:"headers"`
	HeadersTruncated bool        `json:"headers_truncated,omitempty"`
	Body             string      `json:"body"` // use Bytes to decode it
	BodyEncoding     string      `json:"body_encoding,omitempty"`
	BodyTruncated    bool        `json:"body_truncated"`
	Withheld         string      `json:"withheld,omitempty"` // why Headers and Body are empty, for a key without payload access
}

// Bytes returns the response's body, or its beginning if BodyTruncated is set.
func (r *CallbackResponse) Bytes() ([]byte, error) { return decodeText(r.Body, r.BodyEncoding) }
