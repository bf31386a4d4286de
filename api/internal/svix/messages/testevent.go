package messages

import (
	"encoding/json/jsontext"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/api/internal/jsonenc"
	"github.com/harepost/harepost/api/internal/problem"
	"github.com/harepost/harepost/api/internal/svix/endpoints"
	"github.com/harepost/harepost/api/internal/svix/example"
	"github.com/harepost/harepost/api/internal/svix/rest"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/internal/quota"
)

// Test events are the only messages that a customer can create. They use the account's storage and
// rate limit, so each application has a limit of its own.
const (
	testBurst    = 10
	testInterval = 6 * time.Second
)

// A tester sends test events. Unlike examples, they are open to customers and pass every filter.
type tester struct {
	limiter *rest.AppLimiter
}

func newTester() *tester {
	return &tester{rest.NewAppLimiter(quota.Rate{Burst: testBurst, Units: 1, Interval: testInterval})}
}

func (t *tester) send(c *rest.Call) error {
	name := rest.ReadName(c.Body().Field("eventType").Required())
	if err := c.Err(); err != nil {
		return err
	}
	e, err := endpoints.Find(c)
	if err != nil {
		return err
	}
	if e.Disabled {
		return rest.BadRequest("", "the endpoint is disabled: enable it to send a test event")
	}
	payload, err := testPayload(c, name)
	if err != nil {
		return err
	}
	if wait := t.limiter.Take(rest.AppKey{Account: c.Account, App: c.App.ID}, 1, c.Now); wait > 0 {
		return &problem.Problem{
			Status: fasthttp.StatusTooManyRequests, RetryAfter: wait,
			Message: "too many test events: wait a few seconds",
		}
	}
	given := fanout.Message{EventType: name, Payload: payload, Raw: payload.Kind() != '{', KeyID: c.Maker()}
	m, err := c.Engine.Messages().SendTest(c.Context, c.Account, c.App.ID, e.ID, &given)
	if err != nil {
		return err
	}
	return jsonenc.Respond(c.HTTP, fasthttp.StatusAccepted, showMessage(&m, withoutContent))
}

// testPayload returns the payload of an event type's test events.
func testPayload(c *rest.Call, name string) (jsontext.Value, error) {
	if name == pingType {
		return jsontext.Value(pingPayload), nil
	}
	eventType, err := c.EventType(name)
	if err != nil {
		return nil, err
	}
	return example.Of(eventType.Name, eventType.Schemas).Payload, nil
}
