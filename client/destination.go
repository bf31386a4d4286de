package client

import (
	"context"
	"encoding/json"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A Destination is an account's traffic to one host (scheme, host and port), one flow or one URL.
type Destination struct {
	Destination         string             `json:"destination"` // scheme://host:port, plus the path for a URL; or flow:KEY
	Kind                string             `json:"kind"`        // host, flow or url
	Pending             int64              `json:"pending"`     // excludes deliveries blocked by an ordering key, and undelayed first attempts in flight
	InFlight            int                `json:"in_flight"`
	Limit               *int               `json:"limit"`       // adaptive concurrency limit; nil without recent traffic
	Parallelism         *int               `json:"parallelism"` // configured concurrency limit
	Rate                *float64           `json:"rate"`        // configured limit on attempts per second
	Quota               *QuotaUsage        `json:"quota,omitempty"`
	Pace                *float64           `json:"pace"` // adaptive limit on attempts per second
	Paused              bool               `json:"paused"`
	Breaker             string             `json:"breaker"` // closed, open or half_open
	ProbeAt             *time.Time         `json:"probe_at"`
	RetryAfterUntil     *time.Time         `json:"retry_after_until"`
	OldestDueAt         *time.Time         `json:"oldest_due_at"`
	OldestDueAgeSeconds *float64           `json:"oldest_due_age_seconds"`
	SuccessRatio        *float64           `json:"success_ratio"` // over the last minute
	AttemptsPerSecond   float64            `json:"attempts_per_second,omitempty"`
	P50MS               *float64           `json:"p50_ms"`
	P99MS               *float64           `json:"p99_ms"`
	FailingSince        *time.Time         `json:"failing_since"`
	LastError           *DestinationError  `json:"last_error"`
	WaitingFor          *string            `json:"waiting_for"` // why the first queued delivery has not started
	HeldBy              *string            `json:"held_by"`     // scope of WaitingFor: url, host, flow or nil
	URLs                *DestinationURLs   `json:"urls,omitempty"`
	Behind              *DestinationBehind `json:"behind,omitempty"`

	Customer      *Customer `json:"customer,omitempty"`       // nil unless it is an endpoint
	EndpointState string    `json:"endpoint_state,omitempty"` // with Customer; see FailingEndpoint.State

	AccountID   string `json:"account_id,omitempty"` // only for the operator
	AccountName string `json:"account_name,omitempty"`

	// Week is the last seven days. Lists and single URLs do not have it.
	Week *Stats `json:"week,omitempty"`
}

// A Quota allows Limit attempts in each period, all of them immediately. A period begins with the
// first attempt after the previous one has ended.
type Quota struct {
	Limit         int   `json:"limit"`
	PeriodSeconds int64 `json:"period_seconds"`
}

// A QuotaUsage is a destination's quota with its present period.
type QuotaUsage struct {
	Quota
	Used            int        `json:"used"`
	PeriodStartedAt *time.Time `json:"period_started_at"` // nil if no period has begun
	PeriodEndsAt    *time.Time `json:"period_ends_at"`
}

// DestinationBehind describes a healthy destination that falls behind because of its limit on
// concurrent attempts.
type DestinationBehind struct {
	Since                time.Time `json:"since"`
	Limit                int       `json:"limit"`
	LimitSource          string    `json:"limit_source"` // default (--destination-concurrency) or parallelism
	ArrivalsPerSecond    float64   `json:"arrivals_per_second"`
	AttemptsPerSecond    float64   `json:"attempts_per_second"`
	LatencyMS            float64   `json:"latency_ms"`            // mean
	SuggestedParallelism int       `json:"suggested_parallelism"` // a limit at which it would catch up
	NeedsMaxInFlight     bool      `json:"needs_max_in_flight"`   // that also needs a higher --max-in-flight
	Command              string    `json:"command"`               // sets SuggestedParallelism
}

// DestinationURLs are the URLs of a destination that have deliveries, had attempts lately, or
// have settings.
type DestinationURLs struct {
	Data []Destination `json:"data"` // at most 100, those with the most pending first
	More int           `json:"more"` // how many others there are
}

// A DestinationError describes the most recent failed attempt.
type DestinationError struct {
	Code       string    `json:"code"`
	HTTPStatus *int      `json:"http_status"`
	At         time.Time `json:"at"`
	Detail     string    `json:"detail,omitempty"` // why there was no response
}

// A DestinationFilter selects destinations. Empty fields match everything.
type DestinationFilter struct {
	Host      string // host name, without the port
	Prefix    string // prefix of the destination's name
	State     string // paused, breaker, failing, waiting or behind
	URLs      bool   // include each destination's URLs
	ByPending bool   // return a single page, sorted by pending deliveries
	Limit     int    // page size; 0: the server's default, 25
	Cursor    string // where the page begins; empty: at the first
}

// A DestinationPage is one page of the list of destinations.
type DestinationPage struct {
	Data       []Destination `json:"data"`
	NextCursor *string       `json:"next_cursor"` // where the next page begins; nil: this is the last
	Warnings   []string      `json:"warnings,omitempty"`
}

// ForAccount returns a client that acts on the account with the given id, with Options.AdminToken.
// That applies to destinations, applications, endpoints, event types, messages, rankings, searches and
// the audit trail, and without an API key to jobs. All other calls still use the API key.
func (c *Client) ForAccount(id string) *Client {
	other := *c
	other.account = id
	return &other
}

// ForPath returns a client whose calls for a single destination act on one of its URLs. path does
// not include a query.
func (c *Client) ForPath(path string) *Client {
	other := *c
	other.path = path
	return &other
}

// DestinationsPage returns one page of the account's destinations.
func (c *Client) DestinationsPage(ctx context.Context, f DestinationFilter) (DestinationPage, error) {
	q := url.Values{}
	for name, value := range map[string]string{"host": f.Host, "prefix": f.Prefix, "state": f.State} {
		if value != "" {
			q.Set(name, value)
		}
	}
	if f.ByPending {
		q.Set("sort", "pending")
	}
	if f.URLs {
		q.Set("urls", "true")
	}
	return c.destinations(ctx, http.MethodGet, "", q, f.Limit, f.Cursor, nil)
}

// Destinations iterates over the account's destinations. Iteration stops after an error.
func (c *Client) Destinations(ctx context.Context, f DestinationFilter) iter.Seq2[Destination, error] {
	if f.Limit == 0 {
		f.Limit = MaxPage
	}
	return apicall.Items(f.Cursor, func(cursor string) ([]Destination, *string, error) {
		f.Cursor = cursor
		p, err := c.DestinationsPage(ctx, f)
		return p.Data, p.NextCursor, err
	})
}

// Destination returns the destinations that match name: host, host:port, scheme://host:port or
// flow:KEY.
func (c *Client) Destination(ctx context.Context, name string) ([]Destination, error) {
	p, err := c.destinations(ctx, http.MethodGet, "/"+url.PathEscape(name), url.Values{}, 0, "", nil)
	return p.Data, err
}

// DestinationWithURLs is Destination, with the URLs of each.
func (c *Client) DestinationWithURLs(ctx context.Context, name string) ([]Destination, error) {
	p, err := c.destinations(ctx, http.MethodGet, "/"+url.PathEscape(name), url.Values{"urls": {"true"}}, 0, "", nil)
	return p.Data, err
}

// PauseDestination stops new attempts to the matching destinations and returns them. Sends are
// still accepted.
func (c *Client) PauseDestination(ctx context.Context, name string) ([]Destination, error) {
	p, err := c.destinations(ctx, http.MethodPost, "/"+url.PathEscape(name)+"/pause", url.Values{}, 0, "", nil)
	return p.Data, err
}

// ResumeDestination resumes the matching destinations and returns them.
func (c *Client) ResumeDestination(ctx context.Context, name string) ([]Destination, error) {
	p, err := c.destinations(ctx, http.MethodPost, "/"+url.PathEscape(name)+"/resume", url.Values{}, 0, "", nil)
	return p.Data, err
}

// A DestinationChange is a partial update of a destination's limits. Nil fields are left unchanged.
type DestinationChange struct {
	Rate        *float64 // attempts started per second
	Parallelism *int     // concurrent attempts

	NoRate, NoParallelism bool // remove the limit

	Quota      *Quota
	NoQuota    bool
	ResetQuota bool // ends the present period
}

// MarshalJSON encodes the API request, in which null removes a limit.
func (d DestinationChange) MarshalJSON() ([]byte, error) {
	rateClashes, parallelismClashes, quotaClashes := d.NoRate && d.Rate != nil, d.NoParallelism && d.Parallelism != nil, d.NoQuota && d.Quota != nil
	if rateClashes || parallelismClashes || quotaClashes {
		return nil, errors.New("a limit cannot be both set and removed")
	}
	fields := make(map[string]any)
	if d.NoRate || d.Rate != nil {
		fields["rate"] = d.Rate
	}
	if d.NoParallelism || d.Parallelism != nil {
		fields["parallelism"] = d.Parallelism
	}
	if d.NoQuota || d.Quota != nil {
		fields["quota"] = d.Quota
	}
	if d.ResetQuota {
		fields["reset_quota"] = true
	}
	return json.Marshal(fields)
}

// ChangeDestination sets the limits of the matching destinations and returns them. Sends cannot
// override these limits.
func (c *Client) ChangeDestination(ctx context.Context, name string, change DestinationChange) ([]Destination, error) {
	p, err := c.destinations(ctx, http.MethodPatch, "/"+url.PathEscape(name), url.Values{}, 0, "", change)
	return p.Data, err
}

// destinations makes a call below /v1/destinations.
func (c *Client) destinations(ctx context.Context, method, path string, q url.Values, limit int, cursor string, in any) (p DestinationPage, err error) {
	call := c.doFor(false, q)
	if c.path != "" && path != "" {
		q.Set("path", c.path)
	}
	err = call(ctx, method, "/v1/destinations"+path+pageQuery(q, limit, cursor), in, &p)
	return p, err
}
