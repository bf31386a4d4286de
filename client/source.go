package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// A Source is an outbox table or a stream from which the server reads sends and messages.
type Source struct {
	Name        string `json:"name"`
	Kind        string `json:"kind,omitempty"` // postgres or nats
	Address     string `json:"address,omitempty"`
	AccountID   string `json:"account_id,omitempty"`
	AccountName string `json:"account_name,omitempty"`

	State  string    `json:"state"`            // reading, waiting, failing or standby
	Reason string    `json:"reason,omitempty"` // why it waits or fails
	Since  time.Time `json:"since"`

	// While it fails, these are the last known. A table is counted up to 100,000 rows.
	LagSeconds float64 `json:"lag_seconds"` // the age of the oldest waiting request
	Pending    int64   `json:"pending"`
	Refused    int64   `json:"refused"`
	Accepted   int64   `json:"accepted"` // since the leader's process began

	// PendingKnown is false while it fails or stands by. Any number of requests may then wait.
	PendingKnown bool `json:"pending_known"`
}

// A RefusedRequest is a request of a source that can never be accepted as it is.
type RefusedRequest struct {
	ID        string    `json:"id"` // a row's id, or a message's sequence number
	Key       string    `json:"key"`
	App       string    `json:"app,omitempty"`
	Bytes     int64     `json:"bytes"`
	CreatedAt time.Time `json:"created_at"`
	Error     string    `json:"error"`
}

// A RefusedPage is one page of refused requests, the oldest first.
type RefusedPage struct {
	Data       []RefusedRequest `json:"data"`
	NextCursor *string          `json:"next_cursor"` // nil: this is the last
}

func refusedPath(source string) string { return "/v1/sources/" + url.PathEscape(source) + "/refused" }

// Sources lists the server's sources. It requires Options.AdminToken, like all calls about sources.
func (c *Client) Sources(ctx context.Context) ([]Source, error) {
	var list struct{ Data []Source }
	err := c.doAdmin(ctx, http.MethodGet, "/v1/sources", nil, &list)
	return list.Data, err
}

// RefusedPage returns up to limit refused requests of a source, or the server's default for 0. cursor
// is the last page's NextCursor, or empty.
func (c *Client) RefusedPage(ctx context.Context, source string, limit int, cursor string) (RefusedPage, error) {
	return decoded[RefusedPage](ctx, c.doAdmin, http.MethodGet, refusedPath(source)+pageQuery(url.Values{}, limit, cursor), nil)
}

// RetryRefused offers all refused requests of a source again, and returns their number.
func (c *Client) RetryRefused(ctx context.Context, source string) (int64, error) {
	var result struct{ Count int64 }
	err := c.doAdmin(ctx, http.MethodPost, refusedPath(source)+"/retry", nil, &result)
	return result.Count, err
}

// PurgeRefused deletes all refused requests of a source, and returns their number.
func (c *Client) PurgeRefused(ctx context.Context, source string) (int64, error) {
	var result struct{ Count int64 }
	err := c.doAdmin(ctx, http.MethodDelete, refusedPath(source), nil, &result)
	return result.Count, err
}
