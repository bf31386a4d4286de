package svixtest

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

const restrictAll = "--restrict-endpoints"

// wantBlocked sends a message to an application with one endpoint, and checks that its attempt is refused.
func wantBlocked(app svixuser.Resource) {
	app.T.Helper()
	app.Send("a").AwaitAttempts(1).Mentions("must have a public address")
}

// useDefault restarts the server without the flag of the other tests.
func (s *testServer) useDefault() {
	s.flags = slices.DeleteFunc(s.flags, func(flag string) bool { return flag == svixuser.OwnEndpoints })
	s.restart()
}

func TestRestrictEndpointsBlocksEveryURLThatWasNotApproved(t *testing.T) {
	s, _ := serve(t, svixuser.Retries("none"))
	org, internal := s.newAccount(), svixuser.NewReceiver(t, 200)
	app := org.NewApp()
	ep := app.NewEndpoint(internal.URL)
	internal.AwaitMessage(app.Send("a"))
	before := ep.Read("")

	s.useDefault()
	wantBlocked(app)
	ep.Read("").Has(`{"restricted":false,"needsApproval":true,"updatedAt":%q}`, before.Text("updatedAt"))
	setScript(ep, `w.url += "/admin"`)
	wantBlocked(app)
	app.As(app.CustomerToken()).Child("/endpoint", ep.ID).Patch("", `{"url":%q,"trustUrl":true}`, internal.URL).Invalid("body", "trustUrl")
	must.Equal(t, "requests to the internal service", len(internal.Arrivals()), 1)

	ep.Patch("", `{"url":%q,"trustUrl":true}`, internal.URL).Is(200).Has(`{"approved":true}`)
	s.restart()
	internal.AwaitMessage(app.Send("a"))
	s.stopAndCheck()
}

func TestNewURLOutOfReachIsRefusedAndOtherChangesWork(t *testing.T) {
	s, _ := serve(t)
	org, internal := s.newAccount(), svixuser.NewReceiver(t, 200)
	app := org.NewApp()
	stored := app.NewEndpoint(internal.URL)
	s.useDefault()

	other := internal.URL + "/other"
	for _, refusal := range []svixuser.Response{
		app.Post("/endpoint", `{"url":%q}`, other),
		app.Put("/endpoint/by-uid", `{"url":%q}`, other),
		stored.Patch("", `{"url":%q}`, other),
		stored.Put("", `{"url":%q}`, other),
	} {
		refusal.Invalid("body", "url").Mentions("trustUrl").Require(!strings.Contains(refusal.Body, "egress-allow"), "it names a setting")
	}
	app.Read("/endpoint").Lists(stored.ID)
	refusal := app.As(app.CustomerToken()).Post("/endpoint", `{"url":%q}`, other).Invalid("body", "url").Mentions("public address")
	refusal.Require(!strings.Contains(refusal.Body, "trustUrl"), "it advises a customer to approve the URL")
	app.Post("/endpoint", `{"url":%q,"trustUrl":true}`, privateURL).Invalid("body", "url").Mentions("--egress-allow")

	stored.Patch("", `{"description":"orders"}`).Is(200)
	stored.Put("", `{"url":%q,"description":"billing"}`, internal.URL).Is(200).Has(`{"needsApproval":true}`)
	app.NewEndpoint("https://unknown.example/") // it may resolve later
	app.NewEndpoint(other, `"trustUrl":true`)
	internal.AwaitMessage(app.Send("a"))
}

func TestUnchangedURLIsNotLookedUp(t *testing.T) {
	names := harnesstest.NameServer(t)
	s, _ := serve(t, "--dns-resolver", names.Addr())
	const url = "https://orders.example/"
	ep := s.newAccount().NewApp().NewEndpoint(url)
	s.restart() // the name is no longer cached
	before := names.QueriesFor("orders.example")
	ep.Put("", `{"url":%q,"description":"billing"}`, url).Is(200)
	must.Equal(t, "the queries", names.QueriesFor("orders.example"), before)
}

func TestEndpointThatMissedItsApprovalIsNamedAndLosesNothing(t *testing.T) {
	names := harnesstest.NameServer(t)
	must.NoError(t, names.SetType("orders.example", "A", "127.0.0.1"))
	s, _ := serve(t, "--dns-resolver", names.Addr())
	org, internal := s.newAccount(), svixuser.NewReceiver(t, 200)
	app, url := org.NewApp(), strings.Replace(internal.URL, "127.0.0.1", "orders.example", 1)
	ep := app.NewEndpoint(url)
	s.useDefault()
	msg := app.Send("a")
	msg.AwaitAttempts(1)
	s.restart() // the name is no longer cached
	org.Root().Read("/v1/conditions").Has(`{"verdict":"warning"}`).Mentions(ep.ID + " --target URL --trust-target")

	ep.Patch("", `{"url":%q,"trustUrl":true}`, url).Is(200)
	s.advance(time.Minute)
	internal.AwaitMessage(msg)
	msg.AwaitAttempts(2)
	org.Root().Read("/v1/conditions").Has(`{"verdict":"ok"}`)
}

func TestRestrictEndpointsCoversTheTokenURL(t *testing.T) {
	s, _ := serve(t, restrictAll, svixuser.Retries("none"), "--portal-egress-allow", "127.0.0.1/32")
	ep := s.newAccount().NewApp().NewEndpoint(svixuser.NewReceiver(t, 200).URL)
	wantHeaderWarning(ep.Put("/oauth", `{"tokenUrl":"http://127.0.0.2:8000/","clientId":"c","clientSecret":"s"}`).Is(204), "token URL is blocked")
}

func TestRestrictEndpointsLeavesTheCompanysOwnReceivers(t *testing.T) {
	s, _ := serve(t, restrictAll)
	org, handler, operations := s.newAccount(), svixuser.NewReceiver(t, 200), svixuser.NewReceiver(t, 200)
	must.Equal(t, "the warning", warningOf(org.Post("/operational-webhook/endpoint", `{"url":%q}`, operations.URL).Is(201)), "")
	inbox := org.NewInbox("none", svixuser.Member("forwardTo", handler.URL))
	inbox.Public.Post("", `{}`).Is(200)
	handler.Await(1)
	org.NewApp().NewEndpoint("https://customer.example/")
	operations.Await(1)
}

func TestNoticeNamesTheRiskAndListsWhatTheSettingWouldBlock(t *testing.T) {
	names := harnesstest.NameServer(t)
	must.NoError(t, names.SetType("orders.example", "A", "127.0.0.1"))
	s, _ := serve(t, "--portal-egress-allow", "127.0.0.2/32", "--dns-resolver", names.Addr())
	org := s.newAccount()
	const all, detailed = "/v1/conditions", "/v1/conditions?kind=endpoints_unrestricted"
	wantNotice := func(when string, want bool) {
		t.Helper()
		must.Equal(t, "the notice "+when, strings.Contains(org.Admin().Read(all).Body, "endpoints_unrestricted"), want)
	}
	org.NewInbox("none", svixuser.Member("forwardTo", "http://127.0.0.1:8000/"))
	app := org.NewApp()
	wantNotice("with only an inbox", false)

	app.NewEndpoint("http://127.0.0.2:8000/open-to-customers")
	app.NewEndpoint("http://127.0.0.1:8000/approved", `"trustUrl":true`)
	app.NewEndpoint("http://127.0.0.1:8000/restricted").Patch("", `{"restricted":true}`).Is(200)
	org.Admin().Read(all).Mentions("can reach 127.0.0.0/8").Mentions("harepost status --kind endpoints_unrestricted").Has(`{"verdict":"notice"}`)
	org.Admin().Read(detailed).Count(1).Mentions("would block 0 endpoints")

	literal, named := app.NewEndpoint("http://127.0.0.1:8000/a"), app.NewEndpoint("http://orders.example:8000/b")
	s.restart() // the name is no longer cached
	org.Admin().Read(detailed).Count(3).Mentions("would block 2 endpoints").Mentions(literal.ID).Mentions(named.ID + " --target URL --trust-target")
	org.Root().Read(detailed).Count(0)

	s.restart(restrictAll)
	wantNotice("with the setting", false)
	org.Admin().Read(detailed).Count(2).Mentions(literal.ID).Mentions(named.ID)
	s.restart("--portal-egress-allow", "127.0.0.0/8")
	wantNotice("if customers may reach the range", false)
}
