package messages

import (
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/rest"
)

func resend(c *rest.Call) error {
	m, err := findMessage(c, false)
	if err != nil {
		return err
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	if err := c.Engine.Messages().Resend(c.Context, c.Account, c.App.ID, m.ID, e.ID); err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusAccepted, struct{}{})
}
