package resource

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsondec"
	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/engine"
)

// ListKeys handles GET /v1/keys. The engine limits the keys per account, so there is no paging.
func (h *Handlers) ListKeys(c *Call) error {
	keys, err := h.Engine.Keys(h.Context, c.Account)
	if err != nil {
		return err
	}
	b := append([]byte(nil), `{"data":[`...)
	for i := range keys {
		if i > 0 {
			b = append(b, ',')
		}
		b = append(b, '{')
		b = appendKeyFields(b, &keys[i])
		b = append(b, `,"last_used_at":`...)
		b = jsonenc.AppendTimeOrNull(b, keys[i].LastUsed)
		b = append(b, '}')
	}
	b = h.warnOfParameters(c).AppendWarnings(append(b, ']'))
	jsonenc.Write(c.HTTP, fasthttp.StatusOK, append(b, '}', '\n'))
	return nil
}

// CreateKey handles POST /v1/keys. Its response is the only one that shows the key.
func (h *Handlers) CreateKey(c *Call) error {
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
	b := append([]byte(nil), '{')
	b = appendKeyFields(b, &key)
	b = append(b, `,"api_key":`...)
	b = jsonenc.AppendString(b, secret)
	b = w.AppendWarnings(b)
	writeSecret(c, fasthttp.StatusCreated, append(b, '}', '\n'))
	return nil
}

// confirmOperatorKey withdraws a new key of the operator's account if the admin token
// changed during the request. Such a key would have escaped the revocation.
func (h *Handlers) confirmOperatorKey(c *Call, id engine.KeyID) error {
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
func (h *Handlers) DeleteKey(c *Call) error {
	id, err := engine.ParseKeyID(c.Param)
	if err != nil {
		return problem.ErrNotFound
	}
	if err := h.Engine.RevokeKey(h.Context, c.Account, id); err != nil {
		return err
	}
	c.HTTP.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

func appendKeyFields(b []byte, k *engine.Key) []byte {
	b = append(b, `"id":`...)
	b = jsonenc.AppendString(b, k.ID.String())
	b = append(b, `,"prefix":`...)
	b = jsonenc.AppendString(b, k.Prefix)
	b = append(b, `,"created_at":`...)
	return jsonenc.AppendTime(b, k.CreatedAt)
}
