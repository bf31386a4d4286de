package client

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"time"

	"github.com/harepost/harepost/internal/apicall"
)

// A NewAccount is a newly created account. Its API key is shown only this once.
type NewAccount struct {
	AccountID     string    `json:"account_id"`
	Name          string    `json:"name"`
	APIKey        string    `json:"api_key"`
	SigningSecret string    `json:"signing_secret"`
	Trusted       bool      `json:"trusted"` // see Account
	CreatedAt     time.Time `json:"created_at"`
}

// CreateAccount creates an account. It requires Options.AdminToken unless sign-up is open. With
// the admin token, a name that is in use is refused with status 409.
func (c *Client) CreateAccount(ctx context.Context, name string) (NewAccount, error) {
	return decoded[NewAccount](ctx, c.doAdmin, http.MethodPost, "/v1/accounts", map[string]string{"name": name})
}

// CreateTrustedAccount creates an account that is trusted, see Account. It needs
// Options.AdminToken.
func (c *Client) CreateTrustedAccount(ctx context.Context, name string) (NewAccount, error) {
	return decoded[NewAccount](ctx, c.doAdmin, http.MethodPost, "/v1/accounts", map[string]any{"name": name, "trusted": true})
}

// An Account is an account as the server's operator sees it.
type Account struct {
	AccountID          string `json:"account_id"`
	Name               string `json:"name"`
	RateLimitPerMinute *int   `json:"rate_limit_per_minute"` // 0: no limit; nil: the server's default
	Suspended          bool   `json:"suspended"`

	// A trusted account may send credentials, and needs no verified domains. Its targets are
	// limited only by the addresses that the server may connect to.
	Trusted bool `json:"trusted"`

	CreatedAt time.Time `json:"created_at"`
}

// An AccountPage is one page of the list of accounts.
type AccountPage struct {
	Data       []Account `json:"data"`
	NextCursor *string   `json:"next_cursor"` // where the next page begins; nil: this is the last
}

// AccountsPage returns the page of accounts at cursor, or the first page if cursor is empty. It
// requires Options.AdminToken, like all account management calls.
func (c *Client) AccountsPage(ctx context.Context, limit int, cursor string) (AccountPage, error) {
	return decoded[AccountPage](ctx, c.doAdmin, http.MethodGet, "/v1/accounts"+pageQuery(url.Values{}, limit, cursor), nil)
}

// Accounts iterates over the server's accounts. Iteration stops after an error.
func (c *Client) Accounts(ctx context.Context) iter.Seq2[Account, error] {
	return apicall.Items("", func(cursor string) ([]Account, *string, error) {
		p, err := c.AccountsPage(ctx, MaxPage, cursor)
		return p.Data, p.NextCursor, err
	})
}

// Account returns one account.
func (c *Client) Account(ctx context.Context, id string) (Account, error) {
	return decoded[Account](ctx, c.doAdmin, http.MethodGet, "/v1/accounts/"+url.PathEscape(id), nil)
}

// An AccountChange is a partial update of an account. Nil fields are left unchanged.
type AccountChange struct {
	Name      *string
	Suspended *bool // its sends are refused, and its deliveries wait
	Trusted   *bool // see Account

	RateLimitPerMinute *int // 0: no limit
	DefaultRateLimit   bool // reset the rate limit to the server's default
}

// MarshalJSON encodes the API request, in which null resets the rate limit.
func (a AccountChange) MarshalJSON() ([]byte, error) {
	fields := make(map[string]any)
	if a.Name != nil {
		fields["name"] = *a.Name
	}
	if a.Suspended != nil {
		fields["suspended"] = *a.Suspended
	}
	if a.Trusted != nil {
		fields["trusted"] = *a.Trusted
	}
	switch {
	case a.DefaultRateLimit && a.RateLimitPerMinute != nil:
		return nil, errors.New("RateLimitPerMinute and DefaultRateLimit are both set")
	case a.DefaultRateLimit:
		fields["rate_limit_per_minute"] = nil
	case a.RateLimitPerMinute != nil:
		fields["rate_limit_per_minute"] = *a.RateLimitPerMinute
	}
	return apicall.Encode(fields)
}

// ChangeAccount updates an account and returns the result.
func (c *Client) ChangeAccount(ctx context.Context, id string, change AccountChange) (Account, error) {
	return decoded[Account](ctx, c.doAdmin, http.MethodPatch, "/v1/accounts/"+url.PathEscape(id), change)
}

// DeleteAccount deletes an account and all its data. Its keys are revoked immediately.
func (c *Client) DeleteAccount(ctx context.Context, id string) error {
	return c.doAdmin(ctx, http.MethodDelete, "/v1/accounts/"+url.PathEscape(id), nil, nil)
}

// SigningSecret returns the account's signing secret, "whsec_" and base64.
func (c *Client) SigningSecret(ctx context.Context) (string, error) {
	var s struct {
		SigningSecret string `json:"signing_secret"`
	}
	err := c.do(ctx, http.MethodGet, "/v1/signing-secret", nil, &s)
	return s.SigningSecret, err
}

// A Rotation is a new signing secret.
type Rotation struct {
	SigningSecret    string    `json:"signing_secret"`
	PreviousExpireAt time.Time `json:"previous_expire_at"` // until then, earlier secrets sign too
}

// RotateSigningSecret creates a new signing secret. Deliveries are also signed with the previous
// secrets during overlap, which must be whole seconds and gives receivers time to switch. An
// overlap of 0 revokes them immediately; use it after a leak.
func (c *Client) RotateSigningSecret(ctx context.Context, overlap time.Duration) (Rotation, error) {
	return c.changeSigningSecret(ctx, http.MethodPost, "/rotate", map[string]any{}, overlap)
}

// SetSigningSecret is RotateSigningSecret with a secret of your choice: "whsec_" and the base64 of 24
// to 64 random bytes. It lets several servers sign alike, and is safe to repeat.
func (c *Client) SetSigningSecret(ctx context.Context, secret string, overlap time.Duration) (Rotation, error) {
	return c.changeSigningSecret(ctx, http.MethodPut, "", map[string]any{"signing_secret": secret}, overlap)
}

func (c *Client) changeSigningSecret(ctx context.Context, method, path string, in map[string]any, overlap time.Duration) (Rotation, error) {
	if overlap < 0 || overlap%time.Second != 0 {
		return Rotation{}, fmt.Errorf("client: rotate signing secret: overlap %s must be a non-negative number of whole seconds", overlap)
	}
	in["overlap_seconds"] = int64(overlap / time.Second)
	return decoded[Rotation](ctx, c.do, method, "/v1/signing-secret"+path, in)
}
