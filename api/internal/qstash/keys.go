package qstash

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/web"
	"github.com/harepost/harepost/engine"
)

// GetKeys handles GET /v2/keys, and GET /v1/qstash-keys.
func GetKeys(c *web.Call) error {
	keys, err := c.Engine.Catalog().QStashKeys(c.Context, c.Account)
	if err != nil {
		return err
	}
	return writeKeys(c, keys)
}

// RotateKeys handles POST /v2/keys/rotate, and POST /v1/qstash-keys/rotate.
func RotateKeys(c *web.Call) error {
	keys, err := c.Engine.Catalog().RotateQStashKeys(c.Context, c.Account)
	if err != nil {
		return err
	}
	return writeKeys(c, keys)
}

type keysJSON struct {
	Current string `json:"current" schema:"pattern: '^sig_[0-9A-Z]{52}$'"` // Signs each attempt
	Next    string `json:"next" schema:"pattern: '^sig_[0-9A-Z]{52}$'"`    // Signs after the next rotation; receivers accept it too
}

func writeKeys(c *web.Call, keys engine.QStashKeys) error {
	c.HTTP.Response.Header.Set(fasthttp.HeaderCacheControl, "no-store")
	return jsonenc.RespondLine(c.HTTP, fasthttp.StatusOK, keysJSON(keys))
}
