package client

import (
	"context"
	"net/http"
)

// A SvixOwner selects an organization by its id or by its account. The zero value selects the
// default organization.
type SvixOwner struct {
	OrgID     string `json:"org_id,omitempty"`
	AccountID string `json:"account_id,omitempty"`
}

// A SvixToken is an organization's token for the Svix-compatible API.
type SvixToken struct {
	Token string `json:"token"`
	OrgID string `json:"org_id"`
}

// CreateSvixToken returns a token for Svix's client libraries. It needs the admin token.
func (c *Client) CreateSvixToken(ctx context.Context, owner SvixOwner) (SvixToken, error) {
	return decoded[SvixToken](ctx, c.doAdmin, http.MethodPost, "/v1/svix/token", owner)
}
