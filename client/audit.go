package client

import (
	"cmp"
	"context"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// An AuditEntry says who changed what, and when. A string is empty if it does not apply.
type AuditEntry struct {
	ID            string        `json:"id"`
	At            time.Time     `json:"at"`
	AccountID     string        `json:"account_id"` // empty for an entry of the server
	Action        string        `json:"action"`     // such as "key.revoked"
	Object        AuditName     `json:"object"`
	ApplicationID string        `json:"application_id"`
	Changes       []AuditChange `json:"changes"`
	Actor         AuditName     `json:"actor"`
	RequestID     string        `json:"request_id"`
	Address       string        `json:"address"` // of the client's connection

	// Count is above 1 if the entry stands for several changes, of which the first was at FirstAt. The
	// other fields describe the last.
	Count   int       `json:"count"`
	FirstAt time.Time `json:"first_at"`
}

// An AuditName identifies an entry's object or actor. Name is as it was at the time.
type AuditName struct {
	Type string `json:"type"`
	ID   string `json:"id"`
	Name string `json:"name"`
}

// An AuditChange names a field that was set. It has no values if they may be secret.
type AuditChange struct {
	Field string `json:"field"`
	From  string `json:"from"`
	To    string `json:"to"`
}

// An AuditPage is one page of the audit trail, newest first. A short or empty page is not
// necessarily the last; check NextCursor.
type AuditPage struct {
	Data       []AuditEntry `json:"data"`
	NextCursor *string      `json:"next_cursor"` // AuditFilter.Cursor of the next page; nil: this is the last
}

// An AuditFilter selects entries. Fields that are set must all match.
type AuditFilter struct {
	// AllAccounts selects the entries of every account and of the server. It requires
	// Options.AdminToken.
	AllAccounts bool

	Action string    // such as "key.revoked", or "key" for all that begin so
	Actor  string    // a type, id or name
	Object string    // a type, id or name; an application's id or uid also selects what belongs to it
	Since  time.Time // at or after this time
	Until  time.Time // before
	Limit  int       // entries per page, 1 to 100; 0: the server's default, 25
	Cursor string    // AuditPage.NextCursor; empty starts at the newest
}

// AuditPage returns one page of the audit trail of the client's account, or of the account that
// ForAccount has named.
func (c *Client) AuditPage(ctx context.Context, f AuditFilter) (AuditPage, error) {
	q := url.Values{}
	do := c.doFor(f.AllAccounts, q)
	for name, value := range map[string]string{
		"action": f.Action, "actor": f.Actor, "object": f.Object,
		"since": filterTime(f.Since), "until": filterTime(f.Until),
	} {
		if value != "" {
			q.Set(name, value)
		}
	}
	return decoded[AuditPage](ctx, do, http.MethodGet, "/v1/audit"+pageQuery(q, f.Limit, f.Cursor), nil)
}

// Audit iterates over the audit trail, newest first, starting at f.Cursor. It fetches pages of
// f.Limit (default 100) on demand. Iteration stops after an error.
func (c *Client) Audit(ctx context.Context, f AuditFilter) iter.Seq2[AuditEntry, error] {
	f.Limit = cmp.Or(f.Limit, MaxPage)
	return apicall.Items(f.Cursor, func(cursor string) ([]AuditEntry, *string, error) {
		f := f
		f.Cursor = cursor
		p, err := c.AuditPage(ctx, f)
		return p.Data, p.NextCursor, err
	})
}
