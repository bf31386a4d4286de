package client

import (
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A Change lists what to change in a pending delivery. A zero field changes nothing. Of a message's
// delivery, only the time can change.
type Change struct {
	// The time of the next attempt; the later one wins. A Delay of 0, as in new(time.Duration), or a
	// NotBefore in the past runs the delivery now.
	Delay     *time.Duration
	NotBefore time.Time

	// KeepRetries makes an additional attempt now. If that fails, the planned retries keep their number
	// and their times.
	KeepRetries bool

	// Target is the new URL. With FromPrefix, it replaces only that beginning of the URL, such as
	// "https://old.example.com" or "https://example.com/v1". Callbacks with that beginning
	// follow their deliveries, and other URLs stay as they are.
	Target     string
	FromPrefix string

	// Headers are set, and the others stay. Authorization and Cookie do not follow a delivery to
	// another host, so such a change must set or remove them.
	Headers       map[string]string
	RemoveHeaders []string

	Delivery *Policy // its fields that are not zero

	ExpiresAt    time.Time
	NeverExpires bool

	// Replay extends the change to dead letters, which are replayed with it.
	Replay bool
}

// MarshalJSON encodes the API request.
func (c Change) MarshalJSON() ([]byte, error) {
	fields, headers := map[string]any{}, map[string]any{}
	for _, name := range c.RemoveHeaders {
		headers[name] = nil
	}
	for name, value := range c.Headers {
		headers[name] = value
	}
	set := func(given bool, name string, value any) {
		if given {
			fields[name] = value
		}
	}
	if c.Delay != nil {
		fields["delay_ms"] = c.Delay.Milliseconds()
	}
	set(!c.NotBefore.IsZero(), "not_before", c.NotBefore)
	set(c.Target != "" && c.FromPrefix == "", "target", c.Target)
	set(c.FromPrefix != "", "replace_prefix", map[string]string{"from": c.FromPrefix, "to": c.Target})
	set(len(headers) > 0, "headers", headers)
	set(c.Delivery != nil, "delivery", c.Delivery)
	set(c.NeverExpires, "expires_at", nil)
	set(!c.ExpiresAt.IsZero(), "expires_at", c.ExpiresAt)
	set(c.KeepRetries, "keep_retries", true)
	set(c.Replay, "replay", true)
	return apicall.Encode(fields)
}

// RunNow makes the next attempt of a pending delivery due. A pause, a rate or an ordering key can
// still delay it. If it fails, it has used up a retry; see Change.KeepRetries. RunNow returns ErrConflict if the delivery has ended.
func (c *Client) RunNow(ctx context.Context, queueID string) (Delivery, error) {
	return c.control(ctx, queueID, "run")
}

// Change changes a pending delivery. An attempt in flight continues unchanged. Change returns
// ErrConflict, with the reason, if the change does not fit the delivery.
func (c *Client) Change(ctx context.Context, queueID string, change Change) (Delivery, error) {
	return decoded[Delivery](ctx, c.do, http.MethodPatch, "/v1/deliveries/"+url.PathEscape(queueID), change)
}

// ChangeAll starts a job that changes pending deliveries. It skips those that the change does not
// fit, and a dry run says why.
func (c *Client) ChangeAll(ctx context.Context, b Bulk, change Change) (Job, error) {
	return c.startBulk(ctx, "/v1/deliveries/change", b, &change)
}
