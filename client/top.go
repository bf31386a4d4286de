package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// A Customer names the application and the endpoint to which a destination or a delivery belongs.
type Customer struct {
	Application ApplicationName `json:"application"`
	Endpoint    EndpointName    `json:"endpoint"`
}

// An ApplicationName identifies an application.
type ApplicationName struct {
	ID   string `json:"id"`
	UID  string `json:"uid"`
	Name string `json:"name"`
}

// An EndpointName identifies an endpoint.
type EndpointName struct {
	ID  string `json:"id"`
	UID string `json:"uid"`
	URL string `json:"url"` // its user name and password are masked
}

// An AccountName identifies an account.
type AccountName struct {
	ID   string `json:"id"`
	Name string `json:"name"`
}

// A Top is a ranking of the last 24 hours.
type Top[T any] struct {
	Data         []T       `json:"data"`
	Exact        bool      `json:"exact"`    // otherwise items with low counts may be missing, and Messages too low
	Complete     bool      `json:"complete"` // otherwise the server gave up before the list was full
	CountedSince time.Time `json:"counted_since"`
}

// TopOptions select a ranking. By default it covers the client's account, or the account that
// ForAccount has named.
type TopOptions struct {
	AllAccounts bool // requires Options.AdminToken
	Limit       int  // 1 to 100; 0: the server's default, 25
}

// A TopApplication is an application with the number of its messages.
type TopApplication struct {
	Account     AccountName     `json:"account"`
	Application ApplicationName `json:"application"`
	Messages    int64           `json:"messages"`
}

// A FailingEndpoint is an endpoint that is failing, or has failed in the last 24 hours.
type FailingEndpoint struct {
	Account        AccountName     `json:"account"`
	Application    ApplicationName `json:"application"`
	Endpoint       EndpointName    `json:"endpoint"`
	State          string          `json:"state"` // failing, healthy, idle, paused or disabled
	FailedAttempts int64           `json:"failed_attempts"`
	FailingSince   *time.Time      `json:"failing_since"` // nil unless it is failing
	Waiting        int64           `json:"waiting"`       // messages
	NextAttemptAt  *time.Time      `json:"next_attempt_at"`
	Cause          *FailureCause   `json:"cause"` // nil unless the last request has failed
}

// A FailureCause describes a failed request.
type FailureCause struct {
	Code       string    `json:"code"`
	HTTPStatus *int      `json:"http_status"`
	At         time.Time `json:"at"`
	Text       string    `json:"text"`
}

// TopApplications returns the applications with the most messages.
func (c *Client) TopApplications(ctx context.Context, o TopOptions) (Top[TopApplication], error) {
	return top[TopApplication](ctx, c, "/v1/top/applications", o)
}

// FailingEndpoints returns the endpoints that are failing, and then others that have failed. Each
// part begins with the most failed attempts.
func (c *Client) FailingEndpoints(ctx context.Context, o TopOptions) (Top[FailingEndpoint], error) {
	return top[FailingEndpoint](ctx, c, "/v1/top/failing-endpoints", o)
}

func top[T any](ctx context.Context, c *Client, path string, o TopOptions) (Top[T], error) {
	q := url.Values{}
	do := c.doFor(o.AllAccounts, q)
	return decoded[Top[T]](ctx, do, http.MethodGet, path+pageQuery(q, o.Limit, ""), nil)
}
