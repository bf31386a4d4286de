package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// SearchOptions narrow a search.
type SearchOptions struct {
	// AllAccounts searches every account. It requires Options.AdminToken.
	AllAccounts bool

	App   string // the id or uid of the only application to search
	Kind  string // the only SearchHit.Kind to find
	Limit int    // hits, 1 to 100; 0: the server's default, 25
}

// A SearchResult has the best hits of a search, exact ones first.
type SearchResult struct {
	Data     []SearchHit `json:"data"`
	More     bool        `json:"more"`     // more objects match than the limit allows
	Complete bool        `json:"complete"` // false if the search reached a bound on its work
}

// A SearchHit is an object that matches a search. A string is empty if it does not apply.
type SearchHit struct {
	// Kind is account, application, message, delivery, endpoint, destination, schedule, event_type, job or key.
	Kind string `json:"kind"`

	ID          string          `json:"id"`    // the name of an event type or a destination
	Title       string          `json:"title"` // its name, URL, event id or id
	Match       string          `json:"match"` // the field that matches, such as "uid"
	Exact       bool            `json:"exact"` // the text names it, rather than a part of a field
	Account     AccountName     `json:"account"`
	Application ApplicationName `json:"application"` // that it is or belongs to
	UID         string          `json:"uid"`
	URL         string          `json:"url"`
	EventType   string          `json:"event_type"`
	CreatedAt   time.Time       `json:"created_at"` // zero for a destination
}

// Search finds objects by id, uid, name, event id, tag, URL or host, in the client's account or in
// the account of ForAccount. A customer's name beside an event id or a tag, as in
// "acme ord_123", finds that customer's messages.
func (c *Client) Search(ctx context.Context, text string, o SearchOptions) (SearchResult, error) {
	q := url.Values{}
	do := c.doFor(o.AllAccounts, q)
	for name, value := range map[string]string{"q": text, "app": o.App, "kind": o.Kind} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return decoded[SearchResult](ctx, do, http.MethodGet, "/v1/search"+pageQuery(q, o.Limit, ""), nil)
}
