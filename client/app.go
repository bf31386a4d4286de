package client

import (
	"context"
	"iter"
	"net/http"
	"time"
)

// An App is an application: one of your customers, with its endpoints and messages. Calls name it by
// its ID or its UID.
type App struct {
	ID           string            `json:"id,omitempty"`
	UID          string            `json:"uid,omitempty"` // your own id for the customer
	Name         string            `json:"name"`
	ThrottleRate int               `json:"throttleRate,omitempty"` // attempts per second; 0: no limit
	Metadata     map[string]string `json:"metadata,omitempty"`
	CreatedAt    time.Time         `json:"createdAt,omitzero"`
	MovedTo      string            `json:"movedTo,omitempty"` // the server that has it now; this one refuses its new messages
}

// An AppChange sets the fields that are not nil. An empty UID or MovedTo, or a ThrottleRate of 0, is
// removed.
type AppChange struct {
	Name, UID    *string
	ThrottleRate *int
	Metadata     *map[string]string
	MovedTo      *string
}

// CreateApp creates an application, and ignores a's ID, CreatedAt and MovedTo. It returns
// ErrConflict if the UID is in use.
func (c *Client) CreateApp(ctx context.Context, a App) (App, error) {
	return decoded[App](ctx, c.doFanOut, http.MethodPost, "/app", a)
}

// EnsureApp is like CreateApp, but returns the existing application with a's UID, unchanged.
func (c *Client) EnsureApp(ctx context.Context, a App) (App, error) {
	var out App
	k := c.fanOutCall(http.MethodPost, "/app?get_if_exists=true", a, &out)
	k.retryable = a.UID != ""
	err := c.roundTrip(ctx, k)
	return out, err
}

// App returns one application.
func (c *Client) App(ctx context.Context, app string) (App, error) {
	return decoded[App](ctx, c.doFanOut, http.MethodGet, fanOutPath("/app/%s", app), nil)
}

// Apps iterates over the account's applications, oldest first. Iteration stops after an error.
func (c *Client) Apps(ctx context.Context) iter.Seq2[App, error] {
	return fanOutItems[App](ctx, c, "/app", nil)
}

// ChangeApp changes an application and returns it.
func (c *Client) ChangeApp(ctx context.Context, app string, change AppChange) (App, error) {
	p := patch{}
	set(p, "name", change.Name)
	setOrClear(p, "uid", change.UID)
	setOrClear(p, "throttleRate", change.ThrottleRate)
	set(p, "metadata", change.Metadata)
	setOrClear(p, "movedTo", change.MovedTo)
	return decoded[App](ctx, c.doFanOut, http.MethodPatch, fanOutPath("/app/%s", app), p)
}

// DeleteApp deletes an application with its endpoints and messages.
func (c *Client) DeleteApp(ctx context.Context, app string) error {
	return c.doFanOut(ctx, http.MethodDelete, fanOutPath("/app/%s", app), nil, nil)
}

// PortalOptions limit a link to the portal.
type PortalOptions struct {
	Expiry       time.Duration // one hour to seven days; default 28 days
	ReadOnly     bool
	FeatureFlags []string // shows the event types that have one of these flags
}

// A PortalLink opens the portal of one application without a sign-in.
type PortalLink struct {
	URL   string `json:"url"`
	Token string `json:"token"` // is also part of the URL
}

// CreatePortalLink returns a link for an application's owner.
func (c *Client) CreatePortalLink(ctx context.Context, app string, o PortalOptions) (PortalLink, error) {
	in := struct {
		Expiry       int64    `json:"expiry,omitzero"`
		ReadOnly     bool     `json:"readOnly,omitzero"`
		FeatureFlags []string `json:"featureFlags,omitempty"`
	}{roundUp(o.Expiry, time.Second), o.ReadOnly, o.FeatureFlags}
	return decoded[PortalLink](ctx, c.doFanOut, http.MethodPost, fanOutPath("/auth/app-portal-access/%s", app), in)
}

// roundUp returns d in units. Only 0 gives 0, which would select the server's default.
func roundUp(d, unit time.Duration) int64 {
	if d < 0 {
		return -1
	}
	return int64((d + unit - 1) / unit)
}
