package client

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// The scopes of API keys and operator tokens.
const (
	ScopeFull    = "full"    // everything in the account
	ScopeSend    = "send"    // only sends and messages
	ScopeRead    = "read"    // only reads, without secrets and credentials
	ScopeSupport = "support" // ScopeRead, replays and resends
	ScopeBackup  = "backup"  // only backups; for operator tokens
)

// A Key is an API key or an operator token, without its secret part.
type Key struct {
	ID         string     `json:"id"`
	Prefix     string     `json:"prefix"` // its first characters
	CreatedAt  time.Time  `json:"created_at"`
	LastUsedAt *time.Time `json:"last_used_at,omitempty"`

	Name      string     `json:"name,omitempty"`
	Scope     string     `json:"scope,omitempty"`
	Payloads  *bool      `json:"payloads,omitempty"`   // false: see KeyOptions.NoPayloads
	ExpiresAt *time.Time `json:"expires_at,omitempty"` // nil: never
	Expired   bool       `json:"expired,omitempty"`
}

// KeyOptions describe a new API key or operator token. A key inherits NoPayloads and ExpiresAt from
// the key that creates it, and cannot exceed them.
type KeyOptions struct {
	Name       string
	Scope      string    // default for an API key: ScopeFull
	NoPayloads bool      // bar it from payloads and from receivers' responses
	ExpiresAt  time.Time // default: never
}

// request returns the body that creates the key, or nil if it has no fields.
func (o KeyOptions) request() any {
	if o == (KeyOptions{}) {
		return nil
	}
	in := struct {
		Name      string    `json:"name,omitzero"`
		Scope     string    `json:"scope,omitzero"`
		Payloads  *bool     `json:"payloads,omitzero"`
		ExpiresAt time.Time `json:"expires_at,omitzero"`
	}{Name: o.Name, Scope: o.Scope, ExpiresAt: o.ExpiresAt.UTC()}
	if o.NoPayloads {
		in.Payloads = new(bool)
	}
	return in
}

// A NewKey is a newly created API key. Its secret is shown only this once.
type NewKey struct {
	Key
	APIKey string `json:"api_key"`
}

// Keys lists the account's keys.
func (c *Client) Keys(ctx context.Context) ([]Key, error) {
	list, err := decoded[struct{ Data []Key }](ctx, c.do, http.MethodGet, "/v1/keys", nil)
	return list.Data, err
}

// Scope returns the scope of the client's API key.
func (c *Client) Scope(ctx context.Context) (string, error) {
	session, err := decoded[struct{ Role, Scope string }](ctx, c.do, http.MethodGet, "/v1/session", nil)
	return session.Scope, err
}

// CreateKey creates an additional API key, which may do what the client's own key may.
func (c *Client) CreateKey(ctx context.Context) (NewKey, error) {
	return c.CreateKeyWith(ctx, KeyOptions{})
}

// CreateKeyWith creates an API key with a name or restrictions.
func (c *Client) CreateKeyWith(ctx context.Context, o KeyOptions) (NewKey, error) {
	return decoded[NewKey](ctx, c.do, http.MethodPost, "/v1/keys", o.request())
}

// DeleteKey revokes the key with the given id. It returns ErrConflict for the account's last
// unrestricted key while restricted ones remain, since none of them could create another.
func (c *Client) DeleteKey(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodDelete, "/v1/keys/"+url.PathEscape(id), nil, nil)
}

// ForceDeleteKey is like DeleteKey, but also revokes the last unrestricted key.
func (c *Client) ForceDeleteKey(ctx context.Context, id string) error {
	return c.do(ctx, http.MethodDelete, "/v1/keys/"+url.PathEscape(id)+"?force=true", nil, nil)
}

// A NewOperatorToken is a newly created operator token. Its secret is shown only this once.
type NewOperatorToken struct {
	Key
	Token string `json:"token"` // for Options.AdminToken
}

// CreateOperatorToken creates a token with ScopeRead or ScopeBackup. Like the other calls for
// operator tokens, it requires the admin token itself. A change of that token revokes them all.
func (c *Client) CreateOperatorToken(ctx context.Context, o KeyOptions) (NewOperatorToken, error) {
	return decoded[NewOperatorToken](ctx, c.doAdmin, http.MethodPost, "/v1/operator-tokens", o.request())
}

// OperatorTokens lists the operator tokens.
func (c *Client) OperatorTokens(ctx context.Context) ([]Key, error) {
	list, err := decoded[struct{ Data []Key }](ctx, c.doAdmin, http.MethodGet, "/v1/operator-tokens", nil)
	return list.Data, err
}

// DeleteOperatorToken revokes the operator token with the given id.
func (c *Client) DeleteOperatorToken(ctx context.Context, id string) error {
	return c.doAdmin(ctx, http.MethodDelete, "/v1/operator-tokens/"+url.PathEscape(id), nil, nil)
}
