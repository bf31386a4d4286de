package svixtest

import (
	"crypto/rand"
	"net/url"
	"testing"
	"time"

	"github.com/harepost/harepost/test/svixuser"
)

// newAccount returns an organization whose key also works under /v1.
func (s *testServer) newAccount() svixuser.Resource {
	return s.api(s.api("").Admin().Post("/v1/accounts", `{"name":%q,"trusted":true}`, rand.Text()).Is(201).Text("api_key"))
}

// wantStatus checks a message's status in each view: alone, in the list, and by every filter.
func wantStatus(app, msg svixuser.Resource, status, counts string) svixuser.Response {
	app.T.Helper()
	delivery := msg.Read("?with_status=true").Field("delivery").Has(`{"status":%q,"exact":true}`, status)
	delivery.Field("counts").Has("%s", counts)
	for _, filter := range []string{"", "failed", "pending", "delivered", "skipped", "unmatched"} {
		page, found := app.Read("/msg?with_status=true&status="+filter), false
		for _, item := range page.Items() {
			if item.Text("id") == msg.ID {
				found = true
				item.Field("delivery").HasFields(delivery.Object)
			}
		}
		page.Require(found == (filter == "" || filter == status), "%s is %s, and status=%s finds it: %v", msg.ID, status, filter, found)
	}
	return delivery
}

func TestMessageHasTheWorstStatusOfItsEndpoints(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("1h"))
	org := s.newAccount()
	app, first, r := svixuser.Subscribe(org, 200, 500)
	second := app.NewEndpoint(svixuser.NewReceiver(t, 200, 200, 500).URL)
	delivered := app.Deliver("a")
	pending := app.Send("a")
	pending.AwaitAttempts(2)
	mixed := app.Send("a")
	mixed.AwaitAttempts(2)
	canceled := org.Root().Read("/v1/deliveries?status=retrying&label=" + mixed.ID).Items()[0]
	org.Root().Post("/v1/deliveries/"+canceled.Text("queue_id")+"/cancel", "").Is(200)

	wantStatus(app, delivered, "delivered", `{"delivered":2,"pending":0,"failed":0,"skipped":0}`).Has(`{"nextAttemptAt":null,"waitingFor":null}`)
	waiting := wantStatus(app, pending, "pending", `{"delivered":1,"pending":1,"failed":0}`)
	waiting.Has(`{"nextAttemptAt":%q,"waitingFor":"due"}`, first.Read("/msg").Items()[1].Text("nextAttempt"))
	wantStatus(app, mixed, "pending", `{"delivered":0,"pending":1,"failed":0,"canceled":1}`)

	r.Respond(200)
	pending.Resend(first)
	pending.AwaitAttempts(3)
	wantStatus(app, pending, "delivered", `{"delivered":2,"pending":0}`)
	first.Delete("").Is(204)
	second.Delete("").Is(204)
	app.Read("/msg?status=canceled").Lists(mixed.ID)
}

func TestWaitingMessageSaysWhyFromItsAcceptance(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	app, ep, _ := svixuser.Subscribe(org, 200)
	org.Root().Post("/v1/destinations/flow:"+ep.ID+"/pause", "").Is(200)
	wantStatus(app, app.Send("a"), "pending", `{"pending":1}`).Has(`{"waitingFor":"paused"}`)
}

func TestSkippedAndUnmatchedOutlastChangesOfTheEndpoint(t *testing.T) {
	s, org := serve(t)
	org.NewEventTypes("a", "b")
	app, r := org.NewApp(), svixuser.NewReceiver(t, 200)
	ep := app.NewEndpoint(r.URL, `"disabled":true,"eventTypes":["a"]`)
	replayed, unmatched := app.Send("a"), app.Send("b")
	until := s.mark()
	skipped := app.Send("a")
	other := app.NewEndpoint(r.URL)
	partly := app.Deliver("a")

	ep.Patch("", `{"disabled":false}`).Is(200)
	wantStatus(app, replayed, "skipped", `{"skipped":1}`)
	s.runTask(ep, "/replay-missing", ","+svixuser.Member("until", until))
	org.Settle()
	ep.Patch("", `{"eventTypes":["b"]}`).Is(200)
	ep.Delete("").Is(204)
	s.restart()

	wantStatus(app, replayed, "delivered", `{"delivered":1,"skipped":0}`)
	wantStatus(app, unmatched, "unmatched", `{"delivered":0,"pending":0,"failed":0,"skipped":0}`)
	wantStatus(app, skipped, "skipped", `{"delivered":0,"skipped":1}`)
	wantStatus(app, partly, "delivered", `{"delivered":1,"skipped":1}`)
	partly.Read("/endpoint").Lists(other.ID)
	partly.CheckPaging("/endpoint?with_skipped=true&", []string{ep.ID, other.ID}, 1)
	skipped.Read("/endpoint?with_skipped=true").Only().Has(`{"skipped":"disabled","deleted":true,"url":%q}`, r.URL)
	row := replayed.Read("/endpoint?with_skipped=true").Only().Has(`{"statusText":"success"}`)
	row.Require(row.Object["skipped"] == nil, "a replayed message is still skipped")
}

func TestPayloadSearchReadsEncryptedPayloadsThatStillExist(t *testing.T) {
	s, org := serve(t, svixuser.EncryptionFlag(t))
	app := org.NewApp()
	send := func(to svixuser.Resource, eventType, payload string, members string) string {
		return to.Post("/msg", `{"eventType":%q,"payload":%s%s}`, eventType, payload, members).Is(202).Text("id")
	}
	const order = `{"order":"ord_123"}`
	early := send(app, "a", order, `,"tags":["t"],"channels":["eu"]`)
	send(app, "a", order, `,"payloadRetentionHours":1`)
	app.Child("/msg", send(app, "a", order, "")).Delete("/content").Is(204)
	s.advance(2 * time.Hour)
	since := url.QueryEscape(s.mark())
	escaped := send(app, "b", `{"note":"ORD\u005f123 f\u00fcr a\/b"}`, `,"tags":["t"]`)
	send(app, "a", `{"order":"ord_124"}`, "")
	late := send(app, "a", order, "")
	send(org.NewApp(), "a", order, "")

	customer := app.As(app.CustomerToken())
	page := customer.Read("/msg?payload=Ord_123").Lists(late, escaped, early).Has(`{"done":true}`)
	page.Field("scanned").Has(`{"messages":6}`)
	page.Items()[0].Field("payload").Has(order)
	app.CheckPaging("/msg?payload=ord_123&with_content=false&", []string{late, escaped, early}, 1, 2)
	app.Read("/msg?payload=" + url.QueryEscape("für a/b")).Lists(escaped)
	app.Read("/msg?payload=ord_123&event_types=a&status=unmatched").Lists(late, early)
	app.Read("/msg?payload=ord_123&tag=t&channel=eu").Lists(early)
	app.Read("/msg?payload=ord_123&status=delivered").Lists()
	app.Read("/msg?payload=ord_123&after="+since).Lists(late, escaped).Field("scanned").Has(`{"messages":3}`)
}
