package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// A Queue gives the sends that name it their turns in the order of acceptance.
type Queue struct {
	Name        string    `json:"name"`
	Parallelism int       `json:"parallelism"`
	Paused      bool      `json:"paused"`
	Lag         int64     `json:"lag"`    // pending deliveries
	Active      int       `json:"active"` // those whose turn has come
	CreatedAt   time.Time `json:"created_at"`
	UpdatedAt   time.Time `json:"updated_at"`
	KeyID       string    `json:"key_id,omitempty"` // the API key that created it, if known
}

// A QueueChange sets the settings of a queue. A zero field keeps its setting.
type QueueChange struct {
	Parallelism int   `json:"parallelism,omitempty"` // 1 to 100; a new queue has 1
	Paused      *bool `json:"paused,omitempty"`
}

func queuePath(name string) string { return "/v1/queues/" + url.PathEscape(name) }

// Queues lists the account's queues by name.
func (c *Client) Queues(ctx context.Context) ([]Queue, error) {
	var list struct{ Data []Queue }
	err := c.do(ctx, http.MethodGet, "/v1/queues", nil, &list)
	return list.Data, err
}

// QueuesOfKey is like Queues for those that an API key has created. The key may be revoked.
func (c *Client) QueuesOfKey(ctx context.Context, keyID string) (queues []Queue, warnings []string, err error) {
	var list struct {
		Data     []Queue
		Warnings []string
	}
	err = c.do(ctx, http.MethodGet, "/v1/queues?key_id="+url.QueryEscape(keyID), nil, &list)
	return list.Data, list.Warnings, err
}

// Queue returns one of the account's queues.
func (c *Client) Queue(ctx context.Context, name string) (Queue, error) {
	return decoded[Queue](ctx, c.do, http.MethodGet, queuePath(name), nil)
}

// CreateQueue creates a queue, or changes it if it exists. A send creates its queue by itself.
func (c *Client) CreateQueue(ctx context.Context, name string, settings QueueChange) (Queue, error) {
	return decoded[Queue](ctx, c.do, http.MethodPost, "/v1/queues", struct {
		Name string `json:"name"`
		QueueChange
	}{name, settings})
}

// ChangeQueue changes the parallelism of a queue, or pauses or resumes it.
func (c *Client) ChangeQueue(ctx context.Context, name string, change QueueChange) (Queue, error) {
	return decoded[Queue](ctx, c.do, http.MethodPatch, queuePath(name), change)
}

// DeleteQueue deletes a queue. With cancel, it cancels the queue's pending deliveries and returns
// their number; a job does that, and continues if the call is interrupted. Otherwise a queue that has
// any is kept, and the error is an *Error with status 409.
func (c *Client) DeleteQueue(ctx context.Context, name string, cancel bool) (canceled int64, err error) {
	path := queuePath(name)
	if cancel {
		path += "?cancel=true"
	}
	var result struct{ Canceled int64 }
	err = c.do(ctx, http.MethodDelete, path, nil, &result)
	return result.Canceled, err
}
