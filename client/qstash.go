package client

import (
	"context"
	"net/http"
)

// QStashKeys sign the messages that are published under /v2. Current signs, and receivers also
// accept Next.
type QStashKeys struct {
	Current string `json:"current"`
	Next    string `json:"next"`
}

// QStashKeys returns the account's signing keys for QStash's libraries.
func (c *Client) QStashKeys(ctx context.Context) (QStashKeys, error) {
	return decoded[QStashKeys](ctx, c.do, http.MethodGet, "/v1/qstash-keys", nil)
}

// RotateQStashKeys makes the next key the current one, and creates a new next key.
func (c *Client) RotateQStashKeys(ctx context.Context) (QStashKeys, error) {
	return decoded[QStashKeys](ctx, c.do, http.MethodPost, "/v1/qstash-keys/rotate", nil)
}
