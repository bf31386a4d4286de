package svixclients

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"sync/atomic"
	"testing"
	"time"

	standardwebhooks "github.com/standard-webhooks/standard-webhooks/libraries/go"
	svix "github.com/svix/svix-webhooks/go"
	"github.com/svix/svix-webhooks/go/models"
	"github.com/svix/svix-webhooks/go/utils"

	"github.com/harepost/harepost/bench/harness"
)

// The uids and names that the steps share.
const (
	app       = "shop"
	endpoint  = "erp"
	eventType = "order.paid"
)

// A tour calls every method of the Go library. Each step builds on the previous ones.
type tour struct {
	*svix.Svix
	t        *testing.T
	ctx      context.Context
	server   *url.URL
	receiver string
	failing  atomic.Bool // the receiver responds with 500
	requests chan request
	secrets  []string // each must verify every delivery
}

// A request is a delivery as it arrived.
type request struct {
	header http.Header
	body   []byte
}

// startTour connects the library and starts the receiver.
func startTour(t *testing.T, l login) *tour {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	c := &tour{t: t, ctx: ctx, server: must(url.Parse(l.url)), requests: make(chan request, 16)}
	receiver := httptest.NewServer(c)
	t.Cleanup(receiver.Close)
	c.Svix, c.receiver = c.connect(l.token), receiver.URL+"/hook"
	return c
}

func TestGoLibraryCallsEveryMethod(t *testing.T) {
	withEachToken(t, func(t *testing.T, l login) {
		c := startTour(t, l)
		check(c.Health.Get(c.ctx))
		c.applications()
		c.eventTypes()
		c.endpoints()
		c.secretsAndHeaders()
		c.attempts(c.messages())
		c.recovery()
		c.transformation()
		c.portal()
		c.deletion()
	})
}

func (c *tour) applications() {
	api := c.Application
	in := models.ApplicationIn{Name: "Shop", Uid: new(app)}
	id := must(api.Create(c.ctx, in, nil)).Id
	c.equal(status(api.Create(c.ctx, in, nil)), 409)
	c.equal(must(api.GetOrCreate(c.ctx, in, nil)).Id, id)
	in.Name = "Store"
	c.equal(must(api.Update(c.ctx, id, in)).Name, "Store")
	metadata := map[string]string{"plan": "gold"}
	c.equal(must(api.Patch(c.ctx, id, models.ApplicationPatch{Metadata: &metadata})).Name, "Store")
	c.equal(must(api.Get(c.ctx, app)).Metadata, metadata)

	other := must(api.Create(c.ctx, models.ApplicationIn{Name: "Other", Uid: new("other")}, nil))
	page := must(api.List(c.ctx, &svix.ApplicationListOptions{Limit: new(uint64(1))}))
	c.equal([]any{page.Data[0].Id, page.Done}, []any{id, false})
	page = must(api.List(c.ctx, &svix.ApplicationListOptions{Iterator: page.Iterator}))
	c.equal([]any{page.Data[0].Id, page.Done}, []any{other.Id, true})
}

func (c *tour) eventTypes() {
	api := c.EventType
	schemas := map[string]any{"1": map[string]any{"examples": []any{map[string]any{"order": "example"}}}}
	c.equal(must(api.Create(c.ctx, models.EventTypeIn{Name: eventType, Description: "a"}, nil)).Name, eventType)
	c.equal(must(api.Update(c.ctx, eventType, models.EventTypeUpdate{Description: "b", Schemas: &schemas})).Description, "b")
	c.equal(must(api.Patch(c.ctx, eventType, models.EventTypePatch{Description: new("c")})).Description, "c")
	c.equal(must(api.Get(c.ctx, eventType)).Schemas, &schemas)
	c.equal(must(api.List(c.ctx, nil)).Data[0].Name, eventType)

	const yaml = "webhooks:\n  user.new:\n    post: {summary: New, x-svix-feature-flags: [a, b], x-svix-group-name: users}"
	plan := must(api.ImportOpenapi(c.ctx, models.EventTypeImportOpenApiIn{SpecRaw: new(yaml), DryRun: new(true), ReplaceAll: new(true)}, nil)).Data
	c.equal([]any{plan.Modified, plan.ToModify[0].FeatureFlags, plan.ToModify[0].GroupName}, []any{[]string{eventType, "user.new"}, []string{"a", "b"}, new("users")})
	spec := map[string]any{"x-webhooks": map[string]any{"user.new": map[string]any{"post": map[string]any{"summary": "New"}}}}
	for _, modified := range [][]string{{"user.new"}, {}} {
		c.equal(must(api.ImportOpenapi(c.ctx, models.EventTypeImportOpenApiIn{Spec: &spec}, nil)).Data.Modified, modified)
	}
	c.equal(must(api.Get(c.ctx, "user.new")).Description, "New")
	check(api.Delete(c.ctx, "user.new", nil))
}

func (c *tour) endpoints() {
	api := c.Endpoint
	c.equal(status(api.Create(c.ctx, app, models.EndpointIn{Url: "no URL"}, nil)), 422)
	id := must(api.Create(c.ctx, app, models.EndpointIn{Url: c.receiver + "/old"}, nil)).Id
	c.equal(must(api.Update(c.ctx, app, id, models.EndpointUpdate{Url: c.receiver, Uid: new(endpoint)})).Url, c.receiver)
	types := []string{eventType, "order.*"}
	c.equal(must(api.Patch(c.ctx, app, id, models.EndpointPatch{FilterTypes: utils.NewNullable(types)})).Url, c.receiver)
	c.equal(must(api.Get(c.ctx, app, endpoint)).FilterTypes, types)
	c.equal(must(api.List(c.ctx, app, nil)).Data[0].Id, id)
}

func (c *tour) secretsAndHeaders() {
	api := c.Endpoint
	old := must(api.GetSecret(c.ctx, app, endpoint)).Key
	check(api.RotateSecret(c.ctx, app, endpoint, models.EndpointSecretRotateIn{}, nil))
	c.secrets = []string{old, must(api.GetSecret(c.ctx, app, endpoint)).Key}
	c.equal(c.secrets[1] != old, true)

	headers := map[string]string{"Authorization": "Bearer erp", "X-Old": "1"}
	check(api.UpdateHeaders(c.ctx, app, endpoint, models.EndpointHeadersIn{Headers: headers}))
	patch := models.EndpointHeadersPatchIn{Headers: map[string]string{"X-Region": "eu"}, DeleteHeaders: []string{"X-Old"}}
	check(api.PatchHeaders(c.ctx, app, endpoint, patch))
	c.equal(*must(api.GetHeaders(c.ctx, app, endpoint)),
		models.EndpointHeadersOut{Headers: patch.Headers, Sensitive: []string{"Authorization"}})
}

// messages returns the id of a delivered message.
func (c *tour) messages() string {
	api := c.Message
	in := models.MessageIn{EventType: eventType, EventId: new("first"), Payload: map[string]any{"order": "größe"}}
	once := &svix.MessageCreateOptions{IdempotencyKey: new("once")}
	id := must(api.Create(c.ctx, app, in, once)).Id
	c.equal(must(api.Create(c.ctx, app, in, once)).Id, id)
	c.equal(status(api.Create(c.ctx, app, in, nil)), 409)
	c.equal(c.receive(id), `{"order":"größe"}`)
	c.equal(must(api.Get(c.ctx, app, "first", nil)).Payload, in.Payload)
	c.equal(must(api.List(c.ctx, app, nil)).Data[0].Id, id)
	return id
}

func (c *tour) attempts(message string) {
	api := c.MessageAttempt
	first := c.awaitAttempt(message, 1)
	c.equal([]any{first.Status, first.Response, first.Url}, []any{models.MESSAGESTATUS_SUCCESS, "thanks", c.receiver})
	c.equal(must(api.ListByEndpoint(c.ctx, app, endpoint, nil)).Data, []models.MessageAttemptOut{first})
	c.equal(must(api.ListAttemptedMessages(c.ctx, app, endpoint, nil)).Data[0].Id, message)
	c.equal(must(api.ListAttemptedDestinations(c.ctx, app, message, nil)).Data[0].Id, first.EndpointId)
	check(api.ExpungeContent(c.ctx, app, message, first.Id))
	c.equal(must(api.Get(c.ctx, app, message, first.Id, nil)).Response, "EXPUNGED")

	must(api.Resend(c.ctx, app, message, endpoint, nil))
	c.receive(message)
	c.equal(c.awaitAttempt(message, 2).TriggerType, models.MESSAGEATTEMPTTRIGGERTYPE_MANUAL)
	check(c.Message.ExpungeContent(c.ctx, app, message))
	c.equal(must(c.Message.Get(c.ctx, app, message, nil)).Payload, map[string]any{"expired": true})
}

func (c *tour) recovery() {
	api := c.Endpoint
	c.failing.Store(true)
	id := must(api.SendExample(c.ctx, app, endpoint, models.EventExampleIn{EventType: eventType}, nil)).Id
	c.equal(c.receive(id), `{"order":"example"}`)
	c.equal(c.awaitAttempt(id, 1).ResponseStatusCode, int16(500))
	c.failing.Store(false)
	task := must(api.Recover(c.ctx, app, endpoint, models.RecoverIn{Since: time.Now().Add(-time.Hour)}, nil))
	c.equal(string(task.Task), "endpoint.recover")
	must(c.MessageAttempt.Resend(c.ctx, app, id, endpoint, nil)) // a recovery leaves out test events
	c.receive(id)
	c.equal(c.awaitAttempt(id, 2).Status, models.MESSAGESTATUS_SUCCESS)
	c.equal(*must(api.GetStats(c.ctx, app, endpoint, nil)), models.EndpointStats{Success: 2}) // without the test event

	later := time.Now().Add(time.Hour) // so that nothing is sent
	c.equal(string(must(api.ReplayMissing(c.ctx, app, endpoint, models.ReplayIn{Since: later}, nil)).Task), "endpoint.replay")
	c.equal(string(must(api.BulkReplay(c.ctx, app, endpoint, models.BulkReplayIn{Since: later}, nil)).Task), "endpoint.bulk-replay")
	c.equal(must(c.BackgroundTask.Get(c.ctx, task.Id)).Data["messagesSent"], any(0.0))
	c.equal(len(must(c.BackgroundTask.List(c.ctx, &svix.BackgroundTaskListOptions{Task: &task.Task})).Data) > 0, true)
}

func (c *tour) transformation() {
	const code = `function handler(webhook) {
		webhook.cancel = webhook.payload.order === "none";
		webhook.payload = { text: webhook.env.prefix + webhook.payload.order };
		return webhook;
	}`
	api, variables := c.Endpoint, map[string]string{"prefix": "Order "}
	check(api.PatchTransformation(c.ctx, app, endpoint, models.EndpointTransformationPatch{
		Code: utils.NewNullable(code), Enabled: new(true), Variables: utils.NewNullable(variables),
	}))
	stored := must(api.TransformationGet(c.ctx, app, endpoint))
	c.equal([]any{*stored.Code, *stored.Enabled, *stored.Variables}, []any{code, true, variables})
	send := func(order string) string {
		return must(c.Message.Create(c.ctx, app, models.MessageIn{EventType: eventType, Payload: map[string]any{"order": order}}, nil)).Id
	}
	c.equal(c.receive(send("7")), `{"text":"Order 7"}`)
	c.equal(c.awaitAttempt(send("none"), 1).Status, models.MessageStatus(4))
	check(api.TransformationPartialUpdate(c.ctx, app, endpoint, models.EndpointTransformationIn{Enabled: new(false)}))
	c.equal(c.receive(send("8")), `{"order":"8"}`)
}

func (c *tour) portal() {
	customer := c.connect(must(c.Authentication.AppPortalAccess(c.ctx, app, models.AppPortalAccessIn{}, nil)).Token)
	c.equal(must(customer.Endpoint.Get(c.ctx, app, endpoint)).Url, c.receiver)
	c.equal(status(customer.Application.Get(c.ctx, "other")), 404)
	c.equal(status(customer.Application.List(c.ctx, nil)), 403)
	c.equal(status(nil, customer.Authentication.Logout(c.ctx, nil)), 501)
}

func (c *tour) deletion() {
	check(c.Endpoint.Delete(c.ctx, app, endpoint))
	c.equal(status(c.Endpoint.Get(c.ctx, app, endpoint)), 404)
	check(c.EventType.Delete(c.ctx, eventType, nil))
	c.equal(len(must(c.EventType.List(c.ctx, nil)).Data), 0)
	check(c.Application.Delete(c.ctx, app))
	c.equal(status(c.Application.Get(c.ctx, app)), 404)
	c.equal(len(c.requests), 0)
}

func (c *tour) connect(token string) *svix.Svix {
	return must(svix.New(token, &svix.SvixOptions{ServerUrl: c.server}))
}

// ServeHTTP is the endpoint's receiver.
func (c *tour) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.requests <- request{r.Header, must(io.ReadAll(r.Body))}
	if c.failing.Load() {
		w.WriteHeader(http.StatusInternalServerError)
	}
	io.WriteString(w, "thanks")
}

// receive waits for a delivery of a message, verifies it with both libraries and returns its body.
func (c *tour) receive(message string) string {
	c.t.Helper()
	var r request
	select {
	case r = <-c.requests:
	case <-c.ctx.Done():
		c.t.Fatalf("%s did not arrive", message)
	}
	c.equal([]string{r.header.Get("svix-id"), r.header.Get("Authorization")}, []string{message, "Bearer erp"})
	for _, secret := range c.secrets {
		check(must(svix.NewWebhook(secret)).Verify(r.body, r.header))
		check(must(standardwebhooks.NewWebhook(secret)).Verify(r.body, r.header))
	}
	return string(r.body)
}

// awaitAttempt waits until a message has count attempts, and returns the newest.
func (c *tour) awaitAttempt(message string, count int) models.MessageAttemptOut {
	var attempts []models.MessageAttemptOut
	check(harness.Poll(c.ctx, 20*time.Millisecond, func() (bool, error) {
		attempts = must(c.MessageAttempt.ListByMsg(c.ctx, app, message, nil)).Data
		return len(attempts) == count, nil
	}))
	return attempts[0]
}

func (c *tour) equal(got, want any) {
	c.t.Helper()
	if !reflect.DeepEqual(got, want) {
		c.t.Errorf("got %+v, want %+v", got, want)
	}
}

// status returns the HTTP status of a refused call, or 0 if it succeeded.
func status(_ any, err error) int {
	if refusal, ok := errors.AsType[*svix.Error](err); ok {
		return refusal.Status()
	}
	check(err)
	return 0
}
