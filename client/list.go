package client

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A Summary is a delivery in a list, with a count instead of the attempts.
type Summary struct {
	QueueID        string    `json:"queue_id"`
	Target         string    `json:"target"`
	Method         string    `json:"method"`
	Status         string    `json:"status"`
	LastStatus     *int      `json:"last_status"`
	IdempotencyKey *string   `json:"idempotency_key"`
	CreatedAt      time.Time `json:"created_at"`
	UpdatedAt      time.Time `json:"updated_at"`
	Attempts       int       `json:"attempts"`

	Destination   string     `json:"destination,omitempty"`     // scheme://host:port or flow:KEY
	Cause         string     `json:"cause,omitempty"`           // error code of the last attempt, if it failed
	NextAttemptAt *time.Time `json:"next_attempt_at,omitempty"` // nil: no further attempt
	CallbackOf    string     `json:"callback_of,omitempty"`     // for a callback, the id of the delivery that it reports
	KeyID         string     `json:"key_id,omitempty"`          // see Delivery.KeyID

	Customer *Customer `json:"customer,omitempty"` // nil for a send, and once the endpoint is deleted

	// For the delivery of a message.
	MessageID string `json:"message_id,omitempty"`
	EventType string `json:"event_type,omitempty"`

	// Only for the operator.
	AccountID   string `json:"account_id,omitempty"`
	AccountName string `json:"account_name,omitempty"`
}

// A Page is one page of deliveries, newest first. A short or empty page is not necessarily the
// last; check NextCursor.
type Page struct {
	Data       []Summary `json:"data"`
	NextCursor *string   `json:"next_cursor"` // Filter.Cursor of the next page; nil: this is the last
	Warnings   []string  `json:"warnings,omitempty"`

	// SearchedUntil is the time of acceptance that the search has reached; nil on the last page.
	SearchedUntil *time.Time `json:"searched_until,omitempty"`
}

// A Filter selects deliveries. Fields that are set must all match.
type Filter struct {
	Status         string // in a list also pending or dead, which stand for two statuses each
	Target         string // prefix of the target URL
	Host           string
	Label          string
	IdempotencyKey string
	OrderingKey    string
	Since          time.Time // created at or after this time
	Until          time.Time // created before
	Limit          int       // deliveries per page, 1 to 100; 0: the server's default, 25
	Cursor         string    // Page.NextCursor; empty starts at the newest

	TargetContains string // text anywhere in the target URL; case-sensitive
	Payload        string // text anywhere in the body, in any ASCII case; needs payload access
	Destination    string // scheme://host:port or flow:KEY
	Cause          string // error code of the last attempt, such as timeout
	ResponseStatus string // of the last attempt: "503", a class such as "5xx", or "none"

	App, Endpoint string // id or uid; the uid of an endpoint requires App
	EventType     string
	UpdatedSince  time.Time // last changed at or after this time
	FailedSince   time.Time // an attempt failed at or after this time

	Queue      string // name of a queue
	ScheduleID string // the runs of this schedule
	CallbackOf string // the callbacks of the delivery with this id
	KeyID      string // made by the API key with this id, which may be revoked

	// AccountID makes a list cover that account, or AllAccounts. It requires Options.AdminToken.
	AccountID string
}

// AllAccounts is the Filter.AccountID, or the argument of ForAccount, for a list of all accounts.
const AllAccounts = "all"

// fields returns the conditions that are set, keyed by their API names.
func (f Filter) fields() map[string]string {
	fields := make(map[string]string)
	for name, value := range map[string]string{
		"status": f.Status, "target": f.Target, "host": f.Host, "label": f.Label, "idempotency_key": f.IdempotencyKey, "ordering_key": f.OrderingKey,
		"target_contains": f.TargetContains, "payload": f.Payload, "destination": f.Destination, "cause": f.Cause, "response_status": f.ResponseStatus,
		"since": filterTime(f.Since), "until": filterTime(f.Until),
		"app": f.App, "endpoint": f.Endpoint, "event_type": f.EventType,
		"queue": f.Queue, "schedule_id": f.ScheduleID, "callback_of": f.CallbackOf, "key_id": f.KeyID,
		"updated_since": filterTime(f.UpdatedSince), "failed_since": filterTime(f.FailedSince),
	} {
		if value != "" {
			fields[name] = value
		}
	}
	return fields
}

// query returns the filter's fields as parameters.
func (f *Filter) query() url.Values {
	q := url.Values{}
	for name, value := range f.fields() {
		q.Set(name, value)
	}
	return q
}

// page returns one page of a list of deliveries.
func (c *Client) page(ctx context.Context, path string, f Filter) (Page, error) {
	call, q := c.do, f.query()
	if f.AccountID != "" {
		call = c.doAdmin
		q.Set("account_id", f.AccountID)
	}
	return decoded[Page](ctx, call, http.MethodGet, path+pageQuery(q, f.Limit, f.Cursor), nil)
}

func pageQuery(q url.Values, limit int, cursor string) string {
	if limit != 0 {
		q.Set("limit", strconv.Itoa(limit))
	}
	if cursor != "" {
		q.Set("cursor", cursor)
	}
	if len(q) == 0 {
		return ""
	}
	return "?" + q.Encode()
}

// MaxPage is the largest page size that the server accepts. Iterators use it by default.
const MaxPage = 100

// DeliveriesPage returns one page of the account's deliveries.
func (c *Client) DeliveriesPage(ctx context.Context, f Filter) (Page, error) {
	return c.page(ctx, "/v1/deliveries", f)
}

// Deliveries iterates over the account's deliveries, newest first, starting at f.Cursor. It fetches
// pages of f.Limit (default 100) on demand. Iteration stops after an error.
func (c *Client) Deliveries(ctx context.Context, f Filter) iter.Seq2[Summary, error] {
	return c.pages(ctx, f, c.DeliveriesPage)
}

// DeadLettersPage returns one page of the account's dead letters: deliveries
// that ran out of attempts, or were rejected.
func (c *Client) DeadLettersPage(ctx context.Context, f Filter) (Page, error) {
	return c.page(ctx, "/v1/dead-letters", f)
}

// DeadLetters is like Deliveries, but iterates over dead letters only.
func (c *Client) DeadLetters(ctx context.Context, f Filter) iter.Seq2[Summary, error] {
	return c.pages(ctx, f, c.DeadLettersPage)
}

func (c *Client) pages(ctx context.Context, f Filter, fetch func(context.Context, Filter) (Page, error)) iter.Seq2[Summary, error] {
	f.Limit = cmp.Or(f.Limit, MaxPage)
	return apicall.Items(f.Cursor, func(cursor string) ([]Summary, *string, error) {
		f := f
		f.Cursor = cursor
		p, err := fetch(ctx, f)
		return p.Data, p.NextCursor, err
	})
}

func filterTime(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}
