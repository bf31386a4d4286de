package client

import (
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"net/url"
)

// An EventType describes one kind of message in the portal's catalog. Endpoints subscribe to it by
// its name, or with a wildcard such as order.*.
type EventType struct {
	Name         string                     `json:"name"`
	Description  string                     `json:"description"` // Markdown
	GroupName    string                     `json:"groupName,omitempty"`
	Archived     bool                       `json:"archived"`
	Deprecated   bool                       `json:"deprecated"`
	Schemas      map[string]json.RawMessage `json:"schemas,omitzero"`      // JSON Schemas by version, such as "1"
	FeatureFlags []string                   `json:"featureFlags,omitzero"` // see PortalOptions; nil keeps the stored flags
}

// PutEventType creates or replaces the event type with t's name.
func (c *Client) PutEventType(ctx context.Context, t EventType) (EventType, error) {
	return decoded[EventType](ctx, c.doFanOut, http.MethodPut, fanOutPath("/event-type/%s", t.Name), t)
}

// EventTypes iterates over the account's event types by name, including archived ones.
func (c *Client) EventTypes(ctx context.Context) iter.Seq2[EventType, error] {
	return fanOutItems[EventType](ctx, c, "/event-type", url.Values{"include_archived": {"true"}, "with_content": {"true"}})
}
