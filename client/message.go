package client

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"time"
)

// A NewMessage is an event for the endpoints of one application. EventType and Payload are required.
type NewMessage struct {
	EventType string `json:"eventType"`
	Payload   any    `json:"payload"` // must encode as a JSON object, or be an io.Reader of one

	// EventID is your own id for the event, by which calls can name the message. A second message
	// with it gets ErrConflict, or is a duplicate in a batch.
	EventID   string    `json:"eventId,omitempty"`
	Channels  []string  `json:"channels,omitempty"`
	Tags      []string  `json:"tags,omitempty"`
	DeliverAt time.Time `json:"deliverAt,omitzero"` // earliest time of the first attempts

	// PayloadRetention is how long the payload is kept, in whole hours. Default and maximum 90 days.
	PayloadRetention time.Duration `json:"-"`

	// IdempotencyKey makes a repeated call return the first message, and so allows retries.
	IdempotencyKey string `json:"-"`
}

// A Message is an accepted event.
type Message struct {
	ID          string          `json:"id"`
	EventID     string          `json:"eventId"`
	EventType   string          `json:"eventType"`
	Channels    []string        `json:"channels"`
	Tags        []string        `json:"tags"`
	Timestamp   time.Time       `json:"timestamp"`
	Payload     json.RawMessage `json:"payload"`     // nil unless it was asked for
	ContentType string          `json:"contentType"` // empty: JSON
	Test        bool            `json:"test"`

	// Delivery is nil in the result of SendMessage.
	Delivery *MessageDelivery `json:"delivery"`
}

// A MessageDelivery is the status of a message over all of its endpoints.
type MessageDelivery struct {
	// Status is the first of failed, pending, delivered and skipped that applies at an endpoint, or
	// unmatched. A message is skipped by an endpoint that is disabled when it is accepted.
	Status string         `json:"status"`
	Counts map[string]int `json:"counts"` // the endpoints, by status

	// Exact is false if "unmatched" may also mean "skipped", as for messages of release 0.2.0.
	Exact bool `json:"exact"`
}

// SendMessage returns once a message is durable. It is then delivered to each of the application's
// endpoints that subscribes to it.
func (c *Client) SendMessage(ctx context.Context, app string, m NewMessage) (Message, error) {
	key, err := c.messageKey(m.IdempotencyKey)
	if err != nil {
		return Message{}, err
	}
	in, err := requestOf(m)
	if err != nil {
		return Message{}, fmt.Errorf("client: %w", err)
	}
	var out Message
	k := c.fanOutCall(http.MethodPost, fanOutPath("/app/%s/msg?with_content=false", app), in, &out)
	k.idempotencyKey, k.retryable = key, key != ""
	err = c.roundTrip(ctx, k)
	out.Payload = nil // the server's placeholder
	return out, err
}

// messageKey checks the idempotency key of a message or of a batch, and generates one if the options ask for that.
func (c *Client) messageKey(key string) (string, error) {
	if key == "" && c.options.GenerateKeys {
		return "gen_" + rand.Text(), nil
	}
	if !sendable(key) {
		return "", fmt.Errorf("client: the idempotency key %q has a control character", key)
	}
	return key, nil
}

// A messageRequest is a NewMessage as the API takes it.
type messageRequest struct {
	App string `json:"app,omitempty"`
	NewMessage
	Hours int64 `json:"payloadRetentionHours,omitzero"`
}

func requestOf(m NewMessage) (messageRequest, error) {
	if content, isReader, err := readAll(m.Payload); err != nil {
		return messageRequest{}, fmt.Errorf("read the payload: %w", err)
	} else if isReader {
		m.Payload = json.RawMessage(content)
	}
	return messageRequest{NewMessage: m, Hours: roundUp(m.PayloadRetention, time.Hour)}, nil
}

// Message returns one message with its payload, by its ID or its EventID.
func (c *Client) Message(ctx context.Context, app, message string) (Message, error) {
	return decoded[Message](ctx, c.doFanOut, http.MethodGet, fanOutPath("/app/%s/msg/%s?with_status=true", app, message), nil)
}

// A MessageFilter selects messages. Fields that are set must all match.
type MessageFilter struct {
	EventTypes   []string // any of them
	Channel, Tag string
	Since, Until time.Time // at most 90 days are listed

	// For these the server may have to read every message in the range of times. PayloadContains
	// ignores the case of ASCII letters.
	Status          string // see MessageDelivery
	PayloadContains string

	WithPayloads bool // fill in Message.Payload
}

func (f MessageFilter) query() url.Values {
	if !f.Since.IsZero() && f.Until.IsZero() {
		// With only a start, the list would begin at its oldest page. The server's clock may be ahead.
		f.Until = time.Now().Add(time.Hour)
	}
	q := url.Values{"event_types": f.EventTypes, "with_status": {"true"}, "with_content": {fmt.Sprint(f.WithPayloads)}}
	for name, value := range map[string]string{
		"channel": f.Channel, "tag": f.Tag, "after": filterTime(f.Since), "before": filterTime(f.Until),
		"status": f.Status, "payload": f.PayloadContains,
	} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return q
}

// Messages iterates over an application's messages, newest first. Iteration stops after an error.
func (c *Client) Messages(ctx context.Context, app string, f MessageFilter) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for m, err := range fanOutItems[Message](ctx, c, fanOutPath("/app/%s/msg", app), f.query()) {
			if !f.WithPayloads {
				m.Payload = nil // the server's placeholder
			}
			if !yield(m, err) || err != nil {
				return
			}
		}
	}
}

// A MessageAttempt is one request for a message to an endpoint.
type MessageAttempt struct {
	ID         string    `json:"id"`
	MessageID  string    `json:"msgId"`
	EndpointID string    `json:"endpointId"`
	URL        string    `json:"url"`
	Timestamp  time.Time `json:"timestamp"`
	Status     string    `json:"statusText"`         // success or fail
	HTTPStatus int       `json:"responseStatusCode"` // 0: no response
	DurationMS int64     `json:"responseDurationMs"`
	Response   string    `json:"response"` // the body, or the error
}

// MessageAttempts iterates over the attempts of a message at all endpoints, newest first.
func (c *Client) MessageAttempts(ctx context.Context, app, message string) iter.Seq2[MessageAttempt, error] {
	return fanOutItems[MessageAttempt](ctx, c, fanOutPath("/app/%s/attempt/msg/%s", app, message), nil)
}

// ResendMessage queues one more attempt of a message at an endpoint.
func (c *Client) ResendMessage(ctx context.Context, app, message, endpoint string) error {
	return c.doFanOut(ctx, http.MethodPost, fanOutPath("/app/%s/msg/%s/endpoint/%s/resend", app, message, endpoint), nil, nil)
}
