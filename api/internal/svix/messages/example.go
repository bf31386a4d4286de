package messages

import (
	"encoding/json/jsontext"
	"fmt"
	"math"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/example"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
)

// A ping is an example that needs no event type.
const (
	pingType    = "svix.ping"
	pingPayload = `{"success":true}`
)

func sendExample(c *rest.Call) error {
	in := c.Body()
	name, index := rest.ReadName(in.Field("eventType").Required()), in.Field("exampleIndex").Int(0, math.MaxInt32)
	if err := c.Err(); err != nil {
		return err
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	payload, err := findExample(c, name, index)
	if err != nil {
		return err
	}
	given := fanout.Message{EventType: name, Payload: payload, Raw: payload.Kind() != '{', KeyID: c.Maker()}
	m, err := c.Engine.Messages().SendExample(c.Context, c.Account, c.App.ID, e.ID, &given)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusOK, showMessage(&m, withoutContent))
}

// findExample returns one of an event type's examples.
func findExample(c *rest.Call, name string, index int) (jsontext.Value, error) {
	if name == pingType {
		return jsontext.Value(pingPayload), nil
	}
	eventType, err := c.Engine.Catalog().EventType(c.Context, c.Account, name)
	if err != nil {
		return nil, err
	}
	payload := example.Listed(eventType.Schemas, index)
	if payload == nil {
		return nil, rest.BadRequest("invalid_scheme",
			fmt.Sprintf(`event type %q has no schemas["1"].examples[%d]: add it, or send %s`, name, index, pingType))
	}
	return payload, nil
}
