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

	Cursor string // a SearchResult.NextCursor
}

// A SearchResult has the best hits of a search, exact ones first.
type SearchResult struct {
	Data     []SearchHit `json:"data"`
	More     bool        `json:"more"`     // more objects match than the limit allows
	Complete bool        `json:"complete"` // false if the search reached a bound on its work, or could not read a source

	// Searched and NotSearched name where the server has looked and where it could not, for a person.
	Searched    []string `json:"searched"`
	NotSearched []string `json:"not_searched"`

	NextCursor string `json:"next_cursor"` // repeats the search with older deliveries; empty if none are left
}

// A SearchHit is an object that matches a search. A string is empty if it does not apply.
type SearchHit struct {
	// Kind is account, application, message, delivery, endpoint, destination, queue, schedule,
	// event_type, job, key or source_request.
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

	// Request describes a source_request, which is a refused or waiting row or message of a source.
	Request struct {
		Source string `json:"source"`
		Key    string `json:"key"`
		App    string `json:"app"`
		Error  string `json:"error"` // empty while it waits
	} `json:"request,omitzero"`
}

// Search finds objects by id, uid, name, event id, tag, URL or host, in the client's account or in
// the account of ForAccount. A customer's name beside an event id or a tag, as in
// "acme ord_123", finds that customer's messages. Without an exact hit, it also takes the text for an
// idempotency key, an ordering key, a label, a trace id or the key of a source's request.
func (c *Client) Search(ctx context.Context, text string, o SearchOptions) (SearchResult, error) {
	q := url.Values{}
	do := c.doFor(o.AllAccounts, q)
	for name, value := range map[string]string{"q": text, "app": o.App, "kind": o.Kind} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return decoded[SearchResult](ctx, do, http.MethodGet, "/v1/search"+pageQuery(q, o.Limit, o.Cursor), nil)
}
