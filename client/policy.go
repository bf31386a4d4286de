package client

import (
	"context"
	"net/http"
)

// A DefaultPolicy is the policy that an account's sends start from. All its fields are set.
type DefaultPolicy struct {
	Policy
	Source   string   `json:"source"` // "account", or "server" if the account has none
	Warnings []string `json:"warnings,omitempty"`
}

// DefaultPolicy returns the account's default policy, or the server's if it has none.
func (c *Client) DefaultPolicy(ctx context.Context) (DefaultPolicy, error) {
	return decoded[DefaultPolicy](ctx, c.do, http.MethodGet, "/v1/default-policy", nil)
}

// ChangeDefaultPolicy sets the fields of the account's default policy that are not zero in change,
// and returns the result. Accepted sends keep their policies.
func (c *Client) ChangeDefaultPolicy(ctx context.Context, change Policy) (DefaultPolicy, error) {
	return decoded[DefaultPolicy](ctx, c.do, http.MethodPatch, "/v1/default-policy", change)
}

// DeleteDefaultPolicy makes the account's later sends start from the server's default.
func (c *Client) DeleteDefaultPolicy(ctx context.Context) error {
	return c.do(ctx, http.MethodDelete, "/v1/default-policy", nil, nil)
}
