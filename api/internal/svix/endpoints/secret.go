package endpoints

import (
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// How long the old secret still signs after a rotation.
const (
	defaultGrace    = 24 * time.Hour
	maxGraceSeconds = 7 * 24 * 60 * 60
)

func getSecret(c *rest.Call) error {
	e, err := Find(c)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, struct {
		Key string `json:"key"`
	}{fanout.PublicSecret(e.Secrets[0].Text)})
}

func rotateSecret(c *rest.Call) error {
	in := c.OptionalBody()
	key, grace := readSecret(in.Field("key")), defaultGrace
	if f := in.Field("gracePeriodSeconds"); f.Given() {
		grace = time.Duration(f.Int(0, maxGraceSeconds)) * time.Second
	}
	if err := c.Err(); err != nil {
		return err
	}
	// A secret cannot steer a request, so not even a customer's rotation restricts the endpoint.
	return c.NoContent(c.Engine.Catalog().RotateSecret(c.Context, c.Account, c.App.ID, c.PathValue("endpoint"), key, grace, false))
}

// readSecret returns the canonical text of a secret, or "" if the request has none.
func readSecret(f rest.Field) string {
	if !f.Given() {
		return ""
	}
	secret, err := fanout.ParseSecret(f.AnyText())
	if err != nil {
		f.Fail("is not valid: " + err.Error())
	}
	return secret
}
