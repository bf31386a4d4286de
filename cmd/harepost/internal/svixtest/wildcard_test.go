package svixtest

import (
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const allOrders = `"eventTypes":["order.*"]`

// subscribeToOrders creates an application whose endpoint has the wildcard order.*.
func subscribeToOrders(org svixuser.Resource) (app, ep svixuser.Resource, r *svixuser.Receiver) {
	org.T.Helper()
	org.NewEventTypes("order", "order.paid", "orders.paid")
	app, r = org.NewApp(), svixuser.NewReceiver(org.T, 200)
	return app, app.NewEndpoint(r.URL, allOrders), r
}

// sendOrders sends two messages that order.* selects, which it returns, and two that it does not.
func sendOrders(app svixuser.Resource) []svixuser.Resource {
	app.T.Helper()
	app.Send("order")
	app.Send("orders.paid")
	return []svixuser.Resource{app.Send("order.paid"), app.Deliver("order.item.added")}
}

func TestWildcardReceivesItsGroupWithFutureTypes(t *testing.T) {
	s, org := serve(t)
	app, ep, r := subscribeToOrders(org)
	s.restart()
	ep.Read("").Has(`{"eventTypes":["order.*"],"filterTypes":["order.*"]}`)
	r.Got(sendOrders(app)...)
	s.stopAndCheck()
}

func TestMisplacedStarIsRefused(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	app, ep, _ := subscribeToOrders(org)
	inboxEndpoint := org.NewInbox("none").NewEndpoint(svixuser.UnusedURL)
	for _, entry := range []string{"*", ".*", "order*", "order.p*", "*.paid", "order.*.added", "order.**", "order.*.*", "*.*", "order/*"} {
		for _, r := range []svixuser.Resource{ep, inboxEndpoint} {
			r.Patch("", `{"eventTypes":[%q]}`, entry).Invalid("body", "eventTypes").Mentions(entry + `\" may have * only at its end`).Mentions("as order.*")
		}
	}
	ep.Patch("", `{"filterTypes":["or der.*"]}`).Invalid("body", "filterTypes").Mentions("before .*")
	ep.Read("").Has(`{` + allOrders + `}`)
	app.Post("/msg", `{"eventType":"order.*","payload":{}}`).Invalid("body", "eventType")
	org.Post("/event-type", `{"name":"order.*","description":""}`).Invalid("body", "name")
}

func TestNewWildcardMustMatchAnEventType(t *testing.T) {
	_, org := serve(t)
	app, ep, _ := subscribeToOrders(org)
	org.NewEventTypes("user.left", "user.new", "zone")
	org.Delete("/event-type/user.left").Is(204)
	for _, entry := range []string{"ordr.*", "order.paid.*", "zone.*"} {
		ep.Patch("", `{"eventTypes":[%q]}`, entry).Invalid("body", "eventTypes").Mentions(entry).Mentions("create the first type")
	}
	org.Delete("/event-type/order.paid").Is(204)
	app.Post("/endpoint", `{"url":%q,%s}`, svixuser.UnusedURL, allOrders).Invalid("body", "eventTypes")
	ep.Patch("", `{"eventTypes":["order.*","user.*"]}`).Is(200) // it has the first already
}

func TestAttemptFollowsTheCurrentWildcard(t *testing.T) {
	s, _ := serve(t)
	org := s.newAccount()
	app, ep, r := subscribeToOrders(org)
	org.NewEventTypes("order.item.added")
	later := svixuser.Member("deliverAt", s.timeIn(time.Hour))
	paid, added := app.Send("order.paid", later), app.Send("order.item.added", later)
	ep.Patch("", `{"eventTypes":["order.item.*"]}`).Is(200)
	s.advance(2 * time.Hour)
	s.restart()
	paid.AwaitAttempts(1).Mentions("no longer subscribes")
	org.Settle()
	r.Got(added)
}

func TestPollingEndpointFollowsAWildcard(t *testing.T) {
	_, org := serve(t)
	app, _, _ := subscribeToOrders(org)
	p := newPoller(app, allOrders)
	destination := poller{app, app.Post("/destination", `{"type":"pollingEndpoint",%s}`, allOrders).Text("id")}
	sent := sendOrders(app)
	p.poll("c").Lists(sent[0].ID, sent[1].ID)
	destination.poll("c").Lists(sent[0].ID, sent[1].ID)
}

func TestInboxEndpointFollowsAWildcardWithoutACatalog(t *testing.T) {
	s, _ := serve(t)
	in, r := s.newAccount().NewInbox("none"), svixuser.NewReceiver(t, 200)
	in.NewEndpoint(r.URL, `"eventTypes":["order.*","shop/item.*","user"]`).Read("").Has(`{"eventTypes":["order.*","shop.item.*","user"]}`)
	receive := func(eventType string) svixuser.Resource {
		return in.Message(in.Public.Post("", `{"type":%q}`, eventType))
	}
	receive("order")
	receive("orders.paid")
	wanted := []svixuser.Resource{receive("order.paid"), receive("shop/item/added"), receive("user"), receive("user.new")}
	in.Settle()
	r.Got(wanted...)
}

func TestReplaysOfMissedMessagesFollowAWildcard(t *testing.T) {
	for name, option := range map[string]string{"missing": "", "catch-up": `,"catchUp":true`} {
		t.Run(name, func(t *testing.T) {
			s, org := serve(t)
			app, ep, r := subscribeToOrders(org)
			ep.Patch("", `{"disabled":true}`).Is(200)
			missed := sendOrders(app)
			wantHeaderWarning(ep.Patch("", `{"disabled":false}`).Is(200), "has missed 2 messages")
			s.countTask(ep, "/replay-missing", option).Has(`{"count":2}`)
			s.runTask(ep, "/replay-missing", option)
			org.Settle()
			r.Got(missed...)
		})
	}
}

func TestHealthCountsWhatAFilterDropsBehindAWildcard(t *testing.T) {
	s, org := serve(t)
	app, ep, _ := subscribeToOrders(org)
	ep.Put("/filter", `{"filter":{"data":{"n":1}}}`).Is(204)
	s.mark()
	sendOrders(app)
	ep.Read("/health").Has(`{"filtered":2}`)
}

func TestCatalogCountsAWildcardAsASubscriber(t *testing.T) {
	_, org := serve(t)
	subscribeToOrders(org)
	org.Read("/event-type/order.paid?with_subscribers=true").Has(`{"subscribers":1}`)
	org.Read("/event-type/orders.paid?with_subscribers=true").Has(`{"subscribers":0}`)
	wantHeaderWarning(org.Delete("/event-type/order.paid").Is(204), "1 endpoint still subscribes")
}

func TestExampleFollowsAWildcard(t *testing.T) {
	_, org := serve(t)
	app, ep, r := subscribeToOrders(org)
	sendExample := func(eventType string) svixuser.Resource {
		org.Patch("/event-type/"+eventType, `{"schemas":{"1":{"examples":[{"n":1}]}}}`).Is(200)
		return app.Child("/msg", ep.Post("/send-example", `{"eventType":%q}`, eventType).Is(200).Text("id"))
	}
	sendExample("orders.paid")
	paid := sendExample("order.paid")
	org.Settle()
	r.Got(paid)
}

func TestWildcardRevealsNoHiddenType(t *testing.T) {
	_, org := serve(t)
	app, ep, _ := subscribeToOrders(org)
	for _, name := range []string{"beta.started", "order.audited"} {
		org.Post("/event-type", `{"name":%q,"description":"","featureFlags":["beta"]}`, name).Is(201)
	}
	customer := ep.As(app.CustomerToken())
	refusal := func(group string) string {
		res := customer.Patch("", `{"eventTypes":["%s.*"]}`, group).Invalid("body", "eventTypes")
		return strings.ReplaceAll(res.Objects("detail")[0].Text("msg"), group, "GROUP")
	}
	must.Equal(t, "the refusal of a hidden group", refusal("beta"), refusal("none"))
	customer.Post("/send-test", `{"eventType":"order.audited"}`).NotFound()
	ep.As(app.CustomerToken(`"featureFlags":["beta"]`)).Patch("", `{"eventTypes":["beta.*"]}`).Is(200)
	customer.Patch("", `{"eventTypes":["beta.*","order.*"]}`).Is(200).Has(`{"eventTypes":["beta.*","order.*"]}`)
}

func TestWildcardGetsNothingThatAnEndpointWithoutSubscriptionLacks(t *testing.T) {
	_, org := serve(t)
	org.NewEventTypes("endpoint.own", "order.paid", "order.old")
	org.Post("/event-type", `{"name":"order.audited","description":"","featureFlags":["beta"]}`).Is(201)
	org.Delete("/event-type/order.old").Is(204)
	app, _, all := svixuser.Subscribe(org, 200)
	wild, operators := svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 200)
	app.NewEndpoint(wild.URL, `"eventTypes":["endpoint.*","order.*"]`)
	operational := org.Child("", "operational-webhook")
	operational.Post("/endpoint", `{"url":%q,"filterTypes":["order.*"]}`, operators.URL).Invalid("body")
	own := operational.NewEndpoint(operators.URL, `"filterTypes":["endpoint.*"]`)

	other := org.NewApp()
	created := other.NewEndpoint(svixuser.UnusedURL, `"disabled":true`)
	other.Send("order.paid")
	o := operator{Receiver: operators, secret: own.Secret()}
	o.next("endpoint.created").Has(`{"endpointId":%q}`, created.ID)
	sent := []svixuser.Resource{app.Send("order.audited"), app.Deliver("order.old")}
	all.Got(sent...)
	wild.Got(sent...)
}
