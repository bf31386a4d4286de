package native

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// ListKeys handles GET /v1/keys. The engine limits the keys per account, so there is no paging.
func (h *Handlers) ListKeys(c *web.Call) error {
	keys, err := h.Engine.Keys(h.Context, c.Account)
	if err != nil {
		return err
	}
	type listed struct {
		keyJSON
		LastUsedAt *time.Time `json:"last_used_at"`
	}
	data := jsonenc.Each(keys, func(k *engine.Key) listed { return listed{showKey(k), jsonenc.TimeOrNull(k.LastUsed)} })
	return writeList(c, data, nil, h.warnOfParameters(c))
}

// CreateKey handles POST /v1/keys. Its response is the only one that shows the key.
func (h *Handlers) CreateKey(c *web.Call) error {
	w, err := jsondec.ParseEmptyObject(c.HTTP.PostBody(), h.MaxWarnings)
	if err != nil {
		return err
	}
	key, secret, err := h.Engine.CreateKey(h.Context, c.Account)
	if err == nil {
		err = h.confirmOperatorKey(c, key.ID)
	}
	if err != nil {
		return err
	}
	return writeSecret(c, fasthttp.StatusCreated, struct {
		keyJSON
		APIKey string `json:"api_key"`
	}{showKey(&key), secret}, w)
}

// confirmOperatorKey withdraws a new key of the operator's account if the admin token
// changed during the request. Such a key would have escaped the revocation.
func (h *Handlers) confirmOperatorKey(c *web.Call, id engine.KeyID) error {
	if c.Account != engine.OperatorAccount {
		return nil
	}
	err := h.checkKey(c)
	if err != nil {
		_ = h.Engine.RevokeKey(h.Context, c.Account, id) // a failure is harmless: the key is never shown
	}
	return err
}

// DeleteKey handles DELETE /v1/keys/{id} and returns 204.
func (h *Handlers) DeleteKey(c *web.Call) error {
	id, err := engine.ParseKeyID(c.PathValue("id"))
	if err != nil {
		return problem.ErrNotFound
	}
	return c.NoContent(h.Engine.RevokeKey(h.Context, c.Account, id))
}

type keyJSON struct {
	ID        string    `json:"id"`
	Prefix    string    `json:"prefix"`
	CreatedAt time.Time `json:"created_at"`
}

func showKey(k *engine.Key) keyJSON { return keyJSON{k.ID.String(), k.Prefix, k.CreatedAt} }
