package client

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A ScheduleSpec describes a send that is made at the times of a cron expression.
type ScheduleSpec struct {
	Cron          string `json:"cron"`               // five fields, or a macro such as @daily
	Timezone      string `json:"timezone,omitempty"` // an IANA name; default UTC
	Description   string `json:"description,omitempty"`
	Paused        bool   `json:"paused,omitempty"`          // false does not resume a schedule that is replaced
	SkipIfPending bool   `json:"skip_if_pending,omitempty"` // skip a run while an earlier one is queued or retrying

	// Send cannot have IdempotencyKey, NotBefore or ExpiresAt. Its DelayMS counts from each planned time.
	Send Send `json:"send"`
}

// A ScheduleChange has new values for a schedule. A nil field keeps its value.
type ScheduleChange struct {
	Cron          *string `json:"cron,omitempty"`
	Timezone      *string `json:"timezone,omitempty"`
	Description   *string `json:"description,omitempty"`
	SkipIfPending *bool   `json:"skip_if_pending,omitempty"`
	Send          *Send   `json:"send,omitempty"` // replaces the whole send
	// SendChange changes the target, headers or policy of the send, and keeps the rest.
	SendChange *Change `json:"send_change,omitempty"`
}

// A Schedule is a stored ScheduleSpec with its runs. In a list it has no Send, RecentRuns,
// BodyBytes or QStash.
type Schedule struct {
	ID string `json:"id"`
	ScheduleSpec
	InWords   string    `json:"in_words,omitempty"` // such as "at 09:00, Monday to Friday, UTC"
	Target    string    `json:"target"`
	Method    string    `json:"method"`
	BodyBytes int64     `json:"body_bytes"`
	QStash    bool      `json:"qstash,omitempty"` // it was created under /v2
	CreatedAt time.Time `json:"created_at"`
	UpdatedAt time.Time `json:"updated_at"`
	KeyID     string    `json:"key_id,omitempty"` // the API key that last set or changed its send, if known

	NextRunAt  *time.Time     `json:"next_run_at"`           // nil while it is paused; in the past while a run waits
	WaitingFor string         `json:"waiting_for,omitempty"` // why that run waits: suspension, storage or turn
	NextRuns   []ScheduleTime `json:"next_runs,omitempty"`

	Runs struct {
		Made    int64 `json:"made"`
		Skipped int64 `json:"skipped"`
		Missed  int64 `json:"missed"`
	} `json:"runs"`
	LastMissedAt time.Time     `json:"last_missed_at,omitzero"` // when a run was last counted as missed
	LastRun      *ScheduleRun  `json:"last_run,omitempty"`
	RecentRuns   []ScheduleRun `json:"recent_runs,omitempty"` // newest first

	Warnings []string `json:"warnings,omitempty"` // about the request, and times that may not be the intended ones
}

// A ScheduleRun is a run that was made, or consecutive ones that were not.
type ScheduleRun struct {
	PlannedAt    time.Time `json:"planned_at"`              // of the first
	PlannedLocal string    `json:"planned_local,omitempty"` // the same in the schedule's zone, as RFC 3339
	Outcome      string    `json:"outcome"`                 // made, skipped or missed
	Count        int64     `json:"count"`
	Manual       bool      `json:"manual"`             // see RunSchedule
	QueueID      string    `json:"queue_id,omitempty"` // of its delivery, if it was made
	Status       string    `json:"status,omitempty"`   // of that delivery, until retention removes it
	Reason       string    `json:"reason,omitempty"`   // why it was missed
}

// A ScheduleTime is a planned time.
type ScheduleTime struct {
	At    time.Time `json:"at"`
	Local string    `json:"local"` // the same in the schedule's zone, as RFC 3339
}

// A SchedulePage is one page of schedules, in the order of their ids.
type SchedulePage struct {
	Data       []Schedule `json:"data"`
	NextCursor *string    `json:"next_cursor"` // nil: this is the last
	Warnings   []string   `json:"warnings,omitempty"`
}

func schedulePath(id string) string { return "/v1/schedules/" + url.PathEscape(id) }

// CreateSchedule creates a schedule with a random id. Unlike PutSchedule, it is not safe to repeat.
func (c *Client) CreateSchedule(ctx context.Context, s ScheduleSpec) (Schedule, error) {
	return decoded[Schedule](ctx, c.do, http.MethodPost, "/v1/schedules", s)
}

// PutSchedule creates the schedule with an id, or replaces it and keeps its runs.
func (c *Client) PutSchedule(ctx context.Context, id string, s ScheduleSpec) (Schedule, error) {
	return decoded[Schedule](ctx, c.do, http.MethodPut, schedulePath(id), s)
}

// ChangeSchedule changes some values of a schedule.
func (c *Client) ChangeSchedule(ctx context.Context, id string, change ScheduleChange) (Schedule, error) {
	return decoded[Schedule](ctx, c.do, http.MethodPatch, schedulePath(id), change)
}

// Schedule returns a schedule without the headers and the body of its send.
func (c *Client) Schedule(ctx context.Context, id string) (Schedule, error) {
	return decoded[Schedule](ctx, c.do, http.MethodGet, schedulePath(id), nil)
}

// ScheduleWithPayload is Schedule with the headers, of which credentials are masked, and with the
// body as a []byte.
func (c *Client) ScheduleWithPayload(ctx context.Context, id string) (s Schedule, err error) {
	raw, err := decoded[json.RawMessage](ctx, c.do, http.MethodGet, schedulePath(id)+"?include=payload", nil)
	if err != nil {
		return s, err
	}
	var payload struct {
		Send struct {
			Body     string `json:"body"`
			Encoding string `json:"body_encoding"`
		} `json:"send"`
	}
	if err := cmp.Or(json.Unmarshal(raw, &s), json.Unmarshal(raw, &payload)); err != nil {
		return Schedule{}, fmt.Errorf("client: decode schedule: %w", err)
	}
	s.Send.Body, err = decodeText(payload.Send.Body, payload.Send.Encoding)
	return s, err
}

// SchedulesPage returns up to limit schedules, or the server's default for 0. cursor is the last
// page's NextCursor, or empty.
func (c *Client) SchedulesPage(ctx context.Context, limit int, cursor string) (SchedulePage, error) {
	return decoded[SchedulePage](ctx, c.do, http.MethodGet, "/v1/schedules"+pageQuery(url.Values{}, limit, cursor), nil)
}

// SchedulesOfKey is like SchedulesPage for those with an API key, which may be revoked. A short or
// empty page is not necessarily the last.
func (c *Client) SchedulesOfKey(ctx context.Context, keyID string, limit int, cursor string) (SchedulePage, error) {
	return decoded[SchedulePage](ctx, c.do, http.MethodGet, "/v1/schedules"+pageQuery(url.Values{"key_id": {keyID}}, limit, cursor), nil)
}

// Schedules iterates over the account's schedules. Iteration stops after an error.
func (c *Client) Schedules(ctx context.Context) iter.Seq2[Schedule, error] {
	return apicall.Items("", func(cursor string) ([]Schedule, *string, error) {
		p, err := c.SchedulesPage(ctx, MaxPage, cursor)
		return p.Data, p.NextCursor, err
	})
}

// DeleteSchedule deletes a schedule. The deliveries of its runs stay.
func (c *Client) DeleteSchedule(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodDelete, schedulePath(id), nil, nil)
}

// PauseSchedule stops a schedule's planned runs. Pending deliveries of earlier runs continue.
func (c *Client) PauseSchedule(ctx context.Context, id string) (Schedule, error) {
	return decoded[Schedule](ctx, c.do, http.MethodPost, schedulePath(id)+"/pause", nil)
}

// ResumeSchedule undoes PauseSchedule. The times of the pause are not made up.
func (c *Client) ResumeSchedule(ctx context.Context, id string) (Schedule, error) {
	return decoded[Schedule](ctx, c.do, http.MethodPost, schedulePath(id)+"/resume", nil)
}

// RunSchedule makes a run now, also if the schedule is paused or its last run is pending.
func (c *Client) RunSchedule(ctx context.Context, id string) (Receipt, error) {
	return decoded[Receipt](ctx, c.do, http.MethodPost, schedulePath(id)+"/run", nil)
}

// A SchedulePreview says what an expression means.
type SchedulePreview struct {
	Timezone string         `json:"timezone"`
	InWords  string         `json:"in_words,omitempty"` // as in Schedule
	NextRuns []ScheduleTime `json:"next_runs"`
	Warnings []string       `json:"warnings,omitempty"` // about times that may not be the intended ones
}

// PreviewSchedule returns only the times of ExplainSchedule.
func (c *Client) PreviewSchedule(ctx context.Context, cron, timezone string, after time.Time, count int) ([]ScheduleTime, error) {
	preview, err := c.ExplainSchedule(ctx, cron, timezone, after, count)
	return preview.NextRuns, err
}

// ExplainSchedule describes an expression, with count times after a time. Zero values mean UTC, now and 5.
func (c *Client) ExplainSchedule(ctx context.Context, cron, timezone string, after time.Time, count int) (SchedulePreview, error) {
	q := url.Values{"cron": {cron}}
	if timezone != "" {
		q.Set("timezone", timezone)
	}
	if !after.IsZero() {
		q.Set("after", filterTime(after))
	}
	if count != 0 {
		q.Set("count", strconv.Itoa(count))
	}
	return decoded[SchedulePreview](ctx, c.do, http.MethodGet, "/v1/schedule-preview?"+q.Encode(), nil)
}
