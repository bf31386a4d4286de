package client

import (
	"context"
	"iter"
	"net/http"
	"time"
)

// An Endpoint is a URL that receives an application's messages. Calls name it by its ID or its UID.
type Endpoint struct {
	ID           string            `json:"id,omitempty"`
	UID          string            `json:"uid,omitempty"`
	URL          string            `json:"url"`
	Description  string            `json:"description"`
	EventTypes   []string          `json:"eventTypes,omitempty"`   // names, and wildcards such as order.*; empty: all
	Channels     []string          `json:"channels,omitempty"`     // empty: all
	ThrottleRate int               `json:"throttleRate,omitempty"` // attempts per second; 0: no limit
	Metadata     map[string]string `json:"metadata,omitempty"`
	Disabled     bool              `json:"disabled"`
	CreatedAt    time.Time         `json:"createdAt,omitzero"`

	// Restricted keeps the endpoint to public addresses. Set it if a customer has chosen the URL.
	Restricted bool `json:"restricted,omitempty"`

	// Polling makes a new endpoint one that is read with [Client.Poll] instead of called. Leave its URL
	// empty; the server returns a placeholder.
	Polling bool `json:"polling,omitempty"`

	// DisabledReason is set if the server has disabled the endpoint.
	DisabledReason string `json:"disabledReason,omitempty"`
}

// EndpointOptions are the parts of a new endpoint that an [Endpoint] does not show.
type EndpointOptions struct {
	Secret  string            `json:"secret,omitempty"` // default: a random one
	Headers map[string]string `json:"headers,omitempty"`

	// TrustURL approves the URL as your own, so that it may reach the server's --egress-allow.
	TrustURL bool `json:"trustUrl,omitempty"`
}

// An EndpointChange sets the fields that are not nil. An empty UID or list, or a ThrottleRate of 0,
// is removed.
type EndpointChange struct {
	URL, UID, Description *string
	EventTypes, Channels  *[]string
	ThrottleRate          *int
	Metadata              *map[string]string
	Disabled              *bool

	// TrustURL approves the URL, which must be given too, as in [EndpointOptions].
	TrustURL bool
}

// CreateEndpoint adds an endpoint to an application, and ignores e's ID, CreatedAt and
// DisabledReason. Its event types must exist, unless the application is an inbox.
func (c *Client) CreateEndpoint(ctx context.Context, app string, e Endpoint, o EndpointOptions) (Endpoint, error) {
	in := struct {
		Endpoint
		EndpointOptions
		URL string `json:"url,omitempty"` // a polling endpoint has none
	}{e, o, e.URL}
	return decoded[Endpoint](ctx, c.doFanOut, http.MethodPost, fanOutPath("/app/%s/endpoint", app), in)
}

func endpointPath(app, endpoint string) string {
	return fanOutPath("/app/%s/endpoint/%s", app, endpoint)
}

// Endpoint returns one endpoint.
func (c *Client) Endpoint(ctx context.Context, app, endpoint string) (Endpoint, error) {
	return decoded[Endpoint](ctx, c.doFanOut, http.MethodGet, endpointPath(app, endpoint), nil)
}

// Endpoints iterates over an application's endpoints, newest first. Iteration stops after an error.
func (c *Client) Endpoints(ctx context.Context, app string) iter.Seq2[Endpoint, error] {
	return fanOutItems[Endpoint](ctx, c, fanOutPath("/app/%s/endpoint", app), nil)
}

// ChangeEndpoint changes an endpoint and returns it. A new URL also applies to waiting messages.
func (c *Client) ChangeEndpoint(ctx context.Context, app, endpoint string, change EndpointChange) (Endpoint, error) {
	p := patch{}
	set(p, "url", change.URL)
	setOrClear(p, "uid", change.UID)
	set(p, "description", change.Description)
	setList(p, "eventTypes", change.EventTypes)
	setList(p, "channels", change.Channels)
	setOrClear(p, "throttleRate", change.ThrottleRate)
	set(p, "metadata", change.Metadata)
	set(p, "disabled", change.Disabled)
	if change.TrustURL {
		p["trustUrl"] = true
	}
	return decoded[Endpoint](ctx, c.doFanOut, http.MethodPatch, endpointPath(app, endpoint), p)
}

// DeleteEndpoint deletes an endpoint. Its waiting messages are not sent.
func (c *Client) DeleteEndpoint(ctx context.Context, app, endpoint string) error {
	return c.doFanOut(ctx, http.MethodDelete, endpointPath(app, endpoint), nil, nil)
}

// SetEndpointHeaders replaces the headers that an endpoint's requests get.
func (c *Client) SetEndpointHeaders(ctx context.Context, app, endpoint string, headers map[string]string) error {
	if headers == nil {
		headers = map[string]string{}
	}
	return c.doFanOut(ctx, http.MethodPut, endpointPath(app, endpoint)+"/headers", map[string]any{"headers": headers}, nil)
}

// EndpointSecret returns the secret that verifies an endpoint's requests, or its public key.
func (c *Client) EndpointSecret(ctx context.Context, app, endpoint string) (string, error) {
	secret, err := decoded[struct{ Key string }](ctx, c.doFanOut, http.MethodGet, endpointPath(app, endpoint)+"/secret", nil)
	return secret.Key, err
}

// RotateEndpointSecret gives an endpoint a new random secret. The old one also signs during grace,
// which may be up to seven days.
func (c *Client) RotateEndpointSecret(ctx context.Context, app, endpoint string, grace time.Duration) error {
	in := map[string]int64{"gracePeriodSeconds": roundUp(grace, time.Second)}
	return c.doFanOut(ctx, http.MethodPost, endpointPath(app, endpoint)+"/secret/rotate", in, nil)
}

// An EndpointHealth says whether an endpoint works.
type EndpointHealth struct {
	State         string     `json:"state"` // healthy, failing, disabled, paused or idle
	FailingSince  *time.Time `json:"failingSince"`
	LastSuccessAt *time.Time `json:"lastSuccessAt"`
	Waiting       int64      `json:"waiting"`        // messages
	Late          int64      `json:"late,omitempty"` // those that the condition deliveries_overdue counts
	NextAttemptAt *time.Time `json:"nextAttemptAt"`

	// Filtered counts up to 100 messages of the last day that its filter has dropped, if it has passed none.
	Filtered int64 `json:"filtered"`

	// Cause describes the last attempt if it has failed, or the message that blocks its order. It is
	// nil otherwise.
	Cause *EndpointFailure `json:"cause"`
}

// An EndpointFailure is the reason for a failed attempt.
type EndpointFailure struct {
	Code       string    `json:"error"`              // such as timeout or http_status
	HTTPStatus int       `json:"responseStatusCode"` // 0: no response
	Text       string    `json:"text"`
	At         time.Time `json:"at"`
	MessageID  string    `json:"msgId"`
}

// EndpointHealth returns the health of an endpoint.
func (c *Client) EndpointHealth(ctx context.Context, app, endpoint string) (EndpointHealth, error) {
	return decoded[EndpointHealth](ctx, c.doFanOut, http.MethodGet, endpointPath(app, endpoint)+"/health", nil)
}

// RecoverEndpoint starts to resend the messages that have failed at an endpoint since a time, at
// most 14 days ago. It returns the job's id, for [Client.Job] and [Client.WaitJob].
func (c *Client) RecoverEndpoint(ctx context.Context, app, endpoint string, since time.Time) (jobID string, err error) {
	return c.startTask(ctx, endpointPath(app, endpoint)+"/recover", since)
}

// ReplayMissing is like RecoverEndpoint, for the messages that the endpoint never got because it was
// disabled or did not exist.
func (c *Client) ReplayMissing(ctx context.Context, app, endpoint string, since time.Time) (jobID string, err error) {
	return c.startTask(ctx, endpointPath(app, endpoint)+"/replay-missing", since)
}

func (c *Client) startTask(ctx context.Context, path string, since time.Time) (string, error) {
	task, err := decoded[struct {
		ID   string
		Data struct{ JobID string }
	}](ctx, c.doFanOut, http.MethodPost, path, map[string]time.Time{"since": since.UTC()})
	return task.Data.JobID, err
}
