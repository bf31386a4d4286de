package client

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A MessageBatch has up to 10,000 messages, or 16 MiB, for any applications.
type MessageBatch struct {
	Messages []BatchMessage

	// IdempotencyKey makes a repeated call create only the messages that are missing, and so allows retries.
	// An EventID in every message does that too.
	IdempotencyKey string
}

// A BatchMessage is a message with the id or uid of its application. It has no IdempotencyKey of its own.
type BatchMessage struct {
	App string
	NewMessage
}

// A MessageResult is the result of one message in a batch.
type MessageResult struct {
	ID        string
	Duplicate bool // ID belongs to an earlier message with the EventID, or to an earlier call with the batch's key

	// Err is nil if the message was accepted. Otherwise it is an *Error, or the network error of a
	// retry that got no response.
	Err error

	raw json.RawMessage
}

// MarshalJSON returns the result as the server sent it.
func (r MessageResult) MarshalJSON() ([]byte, error) { return json.Marshal(r.raw) }

// UnmarshalJSON reads a result: an id, or an error.
func (r *MessageResult) UnmarshalJSON(b []byte) error {
	var v struct {
		ID, Detail string
		Duplicate  bool
		Status     int
		RetryAfter int64
	}
	if err := json.Unmarshal(b, &v); err != nil {
		return err
	}
	*r = MessageResult{ID: v.ID, Duplicate: v.Duplicate, raw: bytes.Clone(b)}
	if v.ID == "" {
		r.Err = &Error{Status: v.Status, Message: http.StatusText(v.Status), Detail: v.Detail, RetryAfter: apicall.Seconds(v.RetryAfter), Body: r.raw}
	}
	return nil
}

// SendMessages submits many messages in one request, and returns when they are durable. Results are in the
// order of the messages. Check each: a message fails alone if its application is missing, or the account's
// rate limit is reached. An invalid message refuses the whole batch with ErrInvalid. On error there are
// no results: either no message was accepted, or it is unknown which were.
//
// With Options.Retries, a batch that can be repeated safely is retried after a temporary refusal of the
// request, or of any of its messages.
func (c *Client) SendMessages(ctx context.Context, b MessageBatch) ([]MessageResult, error) {
	k, err := c.messageBatchCall(b)
	if err != nil {
		return nil, err
	}
	results, err := c.postMessages(ctx, k, len(b.Messages))
	for err == nil && k.retryable {
		pause, isRetried := c.retryOfMessages(results, *k.spent)
		if !isRetried || !apicall.WaitInTime(ctx, pause) {
			break
		}
		*k.spent++
		again, err := c.postMessages(ctx, k, len(results))
		for i := range results {
			switch {
			case !isTemporary(results[i].Err):
			case err != nil:
				results[i] = MessageResult{Err: err}
			default:
				results[i] = again[i]
			}
		}
	}
	return results, err
}

// messageBatchCall encodes a batch.
func (c *Client) messageBatchCall(b MessageBatch) (k call, err error) {
	requests := make([]messageRequest, len(b.Messages))
	for i, m := range b.Messages {
		if m.IdempotencyKey != "" {
			return k, fmt.Errorf("client: message %d of the batch has an IdempotencyKey: give it an EventID, or give the batch a key", i)
		}
		if requests[i], err = requestOf(m.NewMessage); err != nil {
			return k, fmt.Errorf("client: message %d of the batch: %w", i, err)
		}
		requests[i].App = m.App
	}
	k = c.fanOutCall(http.MethodPost, "/msg/batch", nil, nil)
	if k.body, err = apicall.Encode(map[string]any{"messages": requests}); err != nil {
		return k, fmt.Errorf("client: encode the batch: %w", err)
	}
	k.idempotencyKey, err = c.messageKey(b.IdempotencyKey)
	k.retryable = k.idempotencyKey != "" || !slices.ContainsFunc(b.Messages, func(m BatchMessage) bool { return m.EventID == "" })
	k.spent, k.moreBytes = new(int), responseGrowth*int64(len(k.body))
	return k, err
}

func (c *Client) postMessages(ctx context.Context, k call, count int) ([]MessageResult, error) {
	var response struct{ Results []MessageResult }
	k.out = &response
	if err := c.roundTrip(ctx, k); err != nil {
		return nil, err
	}
	if len(response.Results) != count {
		return nil, fmt.Errorf("client: POST %s: %d results for %d messages", k.path, len(response.Results), count)
	}
	return response.Results, nil
}

// retryOfMessages reports whether a refused message may be retried after n retries, and after how long.
func (c *Client) retryOfMessages(results []MessageResult, n int) (pause time.Duration, isRetried bool) {
	for _, r := range results {
		if _, responded := errors.AsType[*Error](r.Err); !responded {
			continue
		}
		if d, ok := c.retryDelay(r.Err, n); ok {
			pause, isRetried = max(pause, d), true
		}
	}
	return pause, isRetried
}
