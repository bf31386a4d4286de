package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// A Bulk describes a bulk operation.
type Bulk struct {
	// Filter selects the deliveries. Its Limit and Cursor must be zero.
	Filter Filter

	// All must be set if Filter is empty. This keeps an accidentally empty filter from matching
	// everything.
	All bool

	// RatePerSecond limits the deliveries changed per second. With 0, the job runs as fast as it
	// can without delaying sends.
	RatePerSecond int

	// DryRun only counts the matches. The returned Job has only Matched, AsOf and DryRun set, and for a
	// change Skipped, SkipReason and Warnings.
	DryRun bool

	// AsOf, the field of a dry run's result, limits the job to the deliveries that the dry run has counted.
	// A request with it can be repeated, and then returns the same job.
	AsOf time.Time
}

// A Job is a bulk operation. It runs in small steps and resumes after a server restart.
type Job struct {
	JobID         string          `json:"job_id"`
	Kind          string          `json:"kind"`            // replay, cancel, change, purge, resend or expunge
	Status        string          `json:"status"`          // running, done or canceled
	Matched       *int64          `json:"matched"`         // nil: being counted
	Done          int64           `json:"done"`            // deliveries changed
	Skipped       int64           `json:"skipped"`         // deliveries that no longer matched, or that a change did not fit
	Remaining     *int64          `json:"remaining"`       // nil: being counted
	RatePerSecond *int            `json:"rate_per_second"` // nil: unlimited
	Filter        json.RawMessage `json:"filter,omitempty"`
	CreatedAt     time.Time       `json:"created_at"`
	UpdatedAt     time.Time       `json:"updated_at"`

	Resend *JobResend `json:"resend,omitempty"`  // only for the kind resend
	AppID  string     `json:"app_id,omitempty"`  // only for the kind expunge
	DryRun bool       `json:"dry_run,omitempty"` // no job was started, see Bulk.DryRun
	AsOf   time.Time  `json:"as_of,omitzero"`    // of a dry run, for Bulk.AsOf

	DeletesQueue bool `json:"deletes_queue,omitempty"` // a cancellation that then deletes the queue of its filter

	// Only for the kind change.
	Change     json.RawMessage `json:"change,omitempty"`      // without the values of headers
	SkipReason string          `json:"skip_reason,omitempty"` // in a dry run: why one of Skipped would be skipped
	Warnings   []string        `json:"warnings,omitempty"`
	Attempts   *JobAttempts    `json:"attempts,omitempty"` // for replays and with KeepRetries, until a restart or a failover
}

// JobAttempts counts the results of the attempts that a job has asked for, for its first 1,000 deliveries.
type JobAttempts struct {
	Delivered int64 `json:"delivered"`
	Failed    int64 `json:"failed"`
	Waiting   int64 `json:"waiting"` // the attempt has not ended yet
}

// A JobResend describes a job that resends messages to an endpoint. Such jobs start under /api/v1.
type JobResend struct {
	Task       string  `json:"task"` // endpoint.recover, endpoint.replay or endpoint.bulk-replay
	TaskID     string  `json:"task_id"`
	AppID      string  `json:"app_id"`
	EndpointID string  `json:"endpoint_id"`
	Queued     bool    `json:"queued"`    // it waits for an earlier job of the endpoint
	Throttled  bool    `json:"throttled"` // a customer has started it, and it waits for the application's budget
	Error      *string `json:"error"`     // why the server canceled it, or nil
}

// The statuses of a Job.
const (
	JobRunning  = "running"
	JobDone     = "done"
	JobCanceled = "canceled"
)

// StartReplay starts a job that replays dead letters, each with a new budget of attempts.
func (c *Client) StartReplay(ctx context.Context, b Bulk) (Job, error) {
	return c.startBulk(ctx, "/v1/dead-letters/replay", b, nil)
}

// CancelAll starts a job that cancels pending deliveries.
func (c *Client) CancelAll(ctx context.Context, b Bulk) (Job, error) {
	return c.startBulk(ctx, "/v1/deliveries/cancel", b, nil)
}

func (c *Client) startBulk(ctx context.Context, path string, b Bulk, change *Change) (Job, error) {
	if err := b.check(); err != nil {
		return Job{}, fmt.Errorf("client: POST %s: %w", path, err)
	}
	in := struct {
		DryRun        bool              `json:"dry_run,omitempty"`
		Filter        map[string]string `json:"filter"` // required; {} matches everything
		RatePerSecond int               `json:"rate_per_second,omitempty"`
		Change        *Change           `json:"change,omitempty"`
		AsOf          time.Time         `json:"as_of,omitzero"`
	}{b.DryRun, b.Filter.fields(), b.RatePerSecond, change, b.AsOf}
	return c.startJob(ctx, http.MethodPost, path, in)
}

// Purge starts a job that permanently deletes dead letters.
func (c *Client) Purge(ctx context.Context, b Bulk) (Job, error) {
	if err := b.check(); err != nil {
		return Job{}, fmt.Errorf("client: DELETE /v1/dead-letters: %w", err)
	}
	return c.startJob(ctx, http.MethodDelete, "/v1/dead-letters?"+b.query(), nil)
}

// startJob makes a call that starts a job or counts for a dry run, whose response has no id.
func (c *Client) startJob(ctx context.Context, method, path string, in any) (Job, error) {
	var out struct {
		Matched *int64 `json:"matched"` // first, because both responses have it; see apicall.Decode
		Job
	}
	err := c.do(ctx, method, path, in, &out)
	out.Job.Matched = out.Matched
	return out.Job, err
}

// query encodes b as a URL query, because proxies may drop the body of a DELETE.
func (b Bulk) query() string {
	q := url.Values{}
	for name, value := range b.Filter.fields() {
		q.Set(name, value)
	}
	if b.All {
		q.Set("all", "true")
	}
	if b.DryRun {
		q.Set("dry_run", "true")
	}
	if !b.AsOf.IsZero() {
		q.Set("as_of", b.AsOf.UTC().Format(time.RFC3339Nano))
	}
	if b.RatePerSecond > 0 {
		q.Set("rate_per_second", strconv.Itoa(b.RatePerSecond))
	}
	return q.Encode()
}

func (b Bulk) check() error {
	conditions := len(b.Filter.fields())
	switch {
	case b.Filter.Limit != 0 || b.Filter.Cursor != "":
		return errors.New("the filter of a bulk operation must not set Limit or Cursor")
	case b.Filter.AccountID != "":
		return errors.New("the filter of a bulk operation must not set AccountID")
	case conditions == 0 && !b.All:
		return errors.New("the filter has no conditions: set Bulk.All to select everything")
	case conditions > 0 && b.All:
		return errors.New("Bulk.All cannot be combined with filter conditions")
	case b.RatePerSecond < 0:
		return fmt.Errorf("RatePerSecond %d is negative", b.RatePerSecond)
	}
	return nil
}

// Jobs lists the account's jobs, newest first.
func (c *Client) Jobs(ctx context.Context) ([]Job, error) {
	var list struct{ Data []Job }
	err := c.doOnJob(ctx, http.MethodGet, "/v1/jobs", nil, &list)
	return list.Data, err
}

// Job returns one job.
func (c *Client) Job(ctx context.Context, id string) (Job, error) {
	return decoded[Job](ctx, c.doOnJob, http.MethodGet, "/v1/jobs/"+url.PathEscape(id), nil)
}

// CancelJob stops a job without undoing its changes.
func (c *Client) CancelJob(ctx context.Context, id string) (Job, error) {
	return decoded[Job](ctx, c.doOnJob, http.MethodPost, "/v1/jobs/"+url.PathEscape(id)+"/cancel", nil)
}

// doOnJob is Client.do, but a client without an API key acts on the account of ForAccount. Its
// recoveries are jobs of that account.
func (c *Client) doOnJob(ctx context.Context, method, path string, in, out any) error {
	if c.key != "" || c.account == "" {
		return c.do(ctx, method, path, in, out)
	}
	return c.doAdmin(ctx, method, path+"?account_id="+url.QueryEscape(c.account), in, out)
}

// WaitJob polls until the job is done or canceled and returns its final state. It calls progress,
// if not nil, with every state it sees, including j and the last. It tolerates up to a minute of
// server downtime, since jobs survive restarts. On error it returns the last state seen, and the
// job continues.
func (c *Client) WaitJob(ctx context.Context, j Job, progress func(Job)) (Job, error) {
	return poll(ctx, j, func(ctx context.Context) (Job, error) { return c.Job(ctx, j.JobID) }, func(j Job) bool {
		if progress != nil {
			progress(j)
		}
		return j.Status != JobRunning
	})
}
