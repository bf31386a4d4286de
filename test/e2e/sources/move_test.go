package sources

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// org returns the node's /api/v1.
func (n *node) org() svixuser.Resource {
	return svixuser.APIAt(n.t, strings.TrimPrefix(n.URL(), "http://"), n.key)
}

func (n *node) acme() svixuser.Resource { return n.org().Child("/app", "acme") }

// moveTo returns the command line that moves acme.
func moveTo(n *node, flags ...string) string {
	return "servers move acme --to-url " + n.URL() + " " + strings.Join(flags, " ")
}

// quickRetries let a receiver hold a request beyond its timeout.
var quickRetries = svixuser.Retries("1s" + strings.Repeat(",1s", 9))

const payment = `{"eventType":"paid","payload":{"total":1}}`

func TestMoveKeepsSettingsAndSwitchesAfterTheDrain(t *testing.T) {
	t.Parallel()
	old, next := startNode(t, quickRetries), startNode(t)
	old.org().NewEventTypes("paid", "never")
	app := old.org().NewApp(`"uid":"acme"`, `"throttleRate":500`, `"metadata":{"plan":"gold"}`)

	gate, plain := make(chan struct{}), svixuser.NewReceiver(t, 200)
	var renewals atomic.Int64
	var gated sync.Map
	arrived := func(message string) (n int) {
		for _, query := range []string{"ordered", "refreshed"} {
			if _, ok := gated.Load(query + message); ok {
				n++
			}
		}
		return n
	}
	gatedURL := svixuser.Listen(t, func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		gated.Store(r.URL.RawQuery+r.Header.Get("Webhook-Id"), true)
		select {
		case <-gate:
		case <-r.Context().Done():
		}
	})
	tokenURL := svixuser.Listen(t, func(w http.ResponseWriter, r *http.Request) {
		if r.FormValue("refresh_token") == "hunter2-next" {
			renewals.Add(1)
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"access_token":"a","token_type":"Bearer","expires_in":3600}`)
	})
	erp := app.NewEndpoint(plain.URL, `"uid":"erp","description":"ERP","eventTypes":["paid"],"throttleRate":99,"metadata":{"a":"b"}`,
		`"headers":{"Authorization":"hunter2-header","X-Team":"red"}`)
	oldSecret := erp.Secret()
	erp.Post("/secret/rotate", `{}`).Is(204)
	erp.Put("/filter", `{"filter":{"$or":[{"data":{"total":1}},{"topic":"order.*"}]},"literal":true}`).Is(204)
	for _, secret := range []string{"hunter2-earlier", "hunter2-format"} {
		erp.Put("/signature-secret", `{"secret":%q}`, secret).Is(204)
	}
	erp.Patch("/transformation", `{"code":"function handler(webhook) { return webhook }","variables":{"A":"b"}}`).Is(204)
	_, err := old.api.ChangeDestination(t.Context(), "flow:"+erp.ID, client.DestinationChange{Parallelism: new(3)})
	must.NoError(t, err)
	ordered, refreshed := app.NewEndpoint(gatedURL+"?ordered"), app.NewEndpoint(gatedURL+"?refreshed")
	refreshed.As(app.CustomerToken()).Patch("/transformation", `{"code":"function handler(webhook) { return webhook }"}`).Is(204)
	ordered.Put("/order", `{"ordered":true,"onFailure":"skip"}`).Is(204)
	refreshed.Put("/oauth", `{"tokenUrl":%q,"clientId":"c","grantType":"refreshToken","refreshToken":"hunter2-old"}`, tokenURL).Is(204)
	old.org().Post("/auth/app/acme/expire-all", `{}`).Is(204)
	customer := app.As(app.CustomerToken())
	const customersURL = "https://customer.example/" // no test sends to it
	own := customer.NewEndpoint(customersURL, `"eventTypes":["never"]`)
	own.Put("/oauth", `{"tokenUrl":%q,"clientId":"c","clientSecret":"hunter2-client"}`, tokenURL).Is(204)
	off := app.NewEndpoint(plain.URL, `"disabled":true`)
	_, err = old.api.PauseDestination(t.Context(), "flow:"+own.ID)
	must.NoError(t, err)

	// Without the hidden values nothing is switched, and the copy takes no message.
	output := old.run(moveTo(next), 1, "the header Authorization", "oauth.refreshToken", "oauth.clientSecret", "acme is still on "+old.URL())
	next.acme().Post("/msg", payment).Fails(400, "application_moved").Mentions(old.URL())
	secrets := func(more string) string {
		return "--secrets " + cmdtest.TempFile(t, fmt.Sprintf(
			`{%q:{"headers":{"Authorization":"hunter2-header"},"signatureSecret":"hunter2-format"%s},%q:{"oauth":{"refreshToken":"hunter2-next"}},%q:{"oauth":{"clientSecret":"hunter2-client"}}}`,
			erp.ID, more, refreshed.ID, own.ID))
	}
	output += old.run(moveTo(next, secrets("")), 1, "put oldSecret into --secrets", "put oldSignatureSecret")
	first := app.Keyed("first").Post("/msg", payment).Is(202).Text("id")
	until(t, "the old server is sending to both", func() (bool, any) { return arrived(first) == 2, arrived(first) })

	whole := secrets(fmt.Sprintf(`,"oldSecret":%q,"oldSignatureSecret":"hunter2-earlier"`, oldSecret))
	output += old.run(moveTo(next, whole, "--wait 0s --json"), 1, `"draining"`, `"not_drained"`, "1 message for "+ordered.ID, "1 message for "+refreshed.ID)
	for path, more := range map[string]string{"/msg": `,"payload":{}`, "/endpoint/erp/send-example": "", "/endpoint/erp/send-test": ""} {
		app.Post(path, `{"eventType":"svix.ping"%s}`, more).Fails(400, "application_moved").Mentions(next.URL())
	}
	app.Put("", `{"name":"Shop","uid":"acme","throttleRate":500,"metadata":{"plan":"gold"}}`).Is(200).Has(`{"movedTo":%q}`, next.URL())
	app.Keyed("first").Post("/msg", payment).Is(202).Has(`{"id":%q}`, first)
	customer.Read("").Has(`{"movedTo":"another server"}`)
	customer.Post("/endpoint/erp/send-test", `{"eventType":"paid"}`).Fails(400, "application_moved").Mentions("ask the sender")
	customer.Patch("/endpoint/erp", `{"description":"lost"}`).Fails(400, "application_moved").Mentions("ask the sender")
	customer.Post("/endpoint", `{"url":%q}`, customersURL).Fails(400, "application_moved")
	repaired := app.Patch("/endpoint/erp", `{"disabled":false}`).Is(200)
	repaired.Require(strings.Contains(repaired.Header.Get("X-Harepost-Warning"), "has moved"), "want a warning")

	// The plain endpoint has switched. The other two keep their messages.
	second := next.acme().Create("/msg", 202, payment[1:len(payment)-1])
	arrival := plain.AwaitMessage(second).SignedBy(erp.Secret(), oldSecret)
	must.Equal(t, "the headers", arrival.Header.Get("Authorization")+" "+arrival.Header.Get("X-Team"), "hunter2-header red")
	for _, e := range []svixuser.Resource{ordered, refreshed} {
		next.acme().Read("/endpoint/" + e.ID + "/health").Has(`{"state":"paused"}`)
	}
	status := next.run("status --kind destination_paused", 0, "paused during its move", "Do not resume it")
	must.Equal(t, "status advises resuming", strings.Contains(status, "destinations resume"), false)
	must.Equal(t, "the new server's uses of the refresh token", renewals.Load(), 0)
	must.Equal(t, "its requests to the two", arrived(second.ID), 0)
	close(gate)
	output += old.run(moveTo(next), 0, "acme has moved to "+next.URL())
	until(t, "the new server has sent to both", func() (bool, any) { return arrived(second.ID) == 2 && renewals.Load() > 0, arrived(second.ID) })
	if strings.Contains(output, "hunter2") || strings.Contains(output, oldSecret) {
		t.Errorf("the command has printed a secret:\n%s", output)
	}

	paths := []string{""}
	for _, e := range []svixuser.Resource{erp, ordered, refreshed, own, off} {
		for _, part := range []string{"", "/secret", "/headers", "/filter", "/transformation", "/oauth-config"} {
			paths = append(paths, "/endpoint/"+e.ID+part)
		}
	}
	for _, path := range paths {
		got, want := next.acme().Read(path).Object, app.Read(path).Object
		for _, name := range []string{"updatedAt", "oldKeyExpiresAt", "movedTo"} {
			delete(got, name)
			delete(want, name)
		}
		must.Equal(t, "the copy's "+path, got, want)
	}
	next.acme().Read("").Has(`{"tokenGeneration":1}`)
	next.acme().Read("/endpoint/erp/signature-secret").Has(`{"enabled":true}`).Time("oldKeyExpiresAt")
	next.acme().Read("/endpoint/erp/transformation").Has(`{"byCustomer":false}`)
	next.acme().Read("/endpoint/" + refreshed.ID + "/transformation").Has(`{"byCustomer":true,"capabilities":["ManageEndpoint","ViewEndpointSecret"]}`)
	next.acme().Read("/endpoint/" + own.ID).Has(`{"restricted":true}`)
	next.acme().Read("/endpoint/" + own.ID + "/oauth").Field("config").Has(`{"byCustomer":true}`)
	next.acme().Read("/endpoint/" + own.ID + "/health").Has(`{"state":"paused"}`)
	next.acme().Read("/endpoint/" + ordered.ID + "/order").Has(`{"ordered":true,"onFailure":"skip"}`)
	flow, err := next.api.Destination(t.Context(), "flow:"+erp.ID)
	must.NoError(t, err)
	must.Equal(t, "the parallelism", flow[0].Parallelism, new(3))
	next.acme().Patch("/endpoint/erp", `{"throttleRate":200}`).Is(200)
	until(t, "the copy's rate follows its endpoint", func() (bool, any) {
		flow, err := next.api.Destination(t.Context(), "flow:"+erp.ID)
		return err == nil && (flow[0].Rate == nil || *flow[0].Rate == 200), fmt.Sprint(flow, err)
	})

	// The old server keeps the history, and shows the move.
	app.Read("/msg/" + first)
	old.run("apps get acme --account-id shop", 0, "moved to", next.URL())
	trail, err := old.api.AuditPage(t.Context(), client.AuditFilter{Object: app.ID, Limit: 100})
	must.NoError(t, err)
	if !slices.ContainsFunc(trail.Data, func(e client.AuditEntry) bool {
		return slices.ContainsFunc(e.Changes, func(c client.AuditChange) bool { return c.Field == "moved_to" && c.To == next.URL() })
	}) {
		t.Errorf("the audit trail lacks the move: %+v", trail.Data)
	}

	// A further run undoes nothing that the user has done since, and a move back takes it along.
	next.acme().Patch("/endpoint/erp", `{"description":"newer"}`).Is(200)
	_, err = next.api.PauseDestination(t.Context(), "flow:"+ordered.ID)
	must.NoError(t, err)
	old.run(moveTo(next, "--overwrite", whole), 0, "acme has moved")
	next.run(moveTo(old, whole), 0, "acme has moved to "+old.URL())
	erp.Read("").Has(`{"description":"newer"}`)
	ordered.Read("/health").Has(`{"state":"paused"}`)
	plain.AwaitMessage(app.Create("/msg", 202, payment[1:len(payment)-1]))
	next.acme().Post("/msg", payment).Fails(400, "application_moved")
	next.run("apps update acme --moved-to= --account-id shop", 0)
	next.acme().Post("/msg", payment).Is(202)
}

func TestMoveKeepsAnEndpointThatWasAddedOnTheNewServer(t *testing.T) {
	t.Parallel()
	old, next := startNode(t), startNode(t)
	old.org().NewApp(`"uid":"acme"`)
	old.run(moveTo(next, "--prepare"), 0)
	added := next.acme().NewEndpoint(svixuser.NewReceiver(t, 200).URL)
	output := old.run(moveTo(next), 0, "only the new server has the endpoint "+added.ID, "acme has moved")
	must.Equal(t, "the command advises deleting it", strings.Contains(output, "endpoints delete"), false)
	added.Read("")
}

func TestMoveRefusesWhatItCannotDoSafely(t *testing.T) {
	t.Parallel()
	old, next, in := startNode(t), startNode(t), newInbox(t)
	old.run(moveTo(next), 8, "the application acme")
	old.addApp("acme", in)
	old.run(strings.Replace(moveTo(old), "127.0.0.1", "localhost", 1), 9, "the same server")
	old.acme().Read("").Has(`{"movedTo":null,"metadata":{}}`)
	for _, value := range []string{`""`, `7`, `"https://user:password@b"`, `"a\nb"`} {
		old.acme().Patch("", `{"movedTo":%s}`, value).Invalid("body", "movedTo")
	}

	// Another application has the uid.
	twin := next.org().NewApp(`"uid":"acme"`)
	old.run(moveTo(next), 1, "already in use")
	twin.Delete("").Is(204)

	// Changes since --prepare are neither lost nor overwritten unasked.
	old.run(moveTo(next, "--prepare"), 0, "Both servers accept")
	next.run(moveTo(old), 9, "is not finished")
	endpoint := "/endpoint/" + old.acme().Read("/endpoint").Only().Text("id")
	old.acme().Patch(endpoint, `{"restricted":true,"description":"newer"}`).Is(200)
	old.run(moveTo(next), 1, "the servers differ in: description, restricted", "--overwrite")
	next.acme().Put(endpoint+"/filter", `{"filter":{"data":{"total":2}}}`).Is(204)
	old.run(moveTo(next, "--overwrite"), 1, "the copy keeps its setting filter")
	old.acme().Read("").Has(`{"movedTo":null}`)
	next.acme().Delete(endpoint + "/filter").Is(204)
	old.run(moveTo(next), 0, "acme has moved")
	next.acme().Read(endpoint).Has(`{"restricted":true,"description":"newer"}`)
	old.run(moveTo(next, "--prepare"), 9, "leave the flag out")
	old.acme().Patch("", `{"movedTo":"https://third.example"}`).Is(200)
	old.run(moveTo(next), 9, "it has moved to https://third.example")
}

// The old server accepts no message after its response to movedTo. A message that appeared after the response would
// overtake the drain.
func TestNoMessageFollowsTheResponseToAMove(t *testing.T) {
	t.Parallel()
	n := startNode(t)
	for round := range 5 {
		app := n.org().NewApp()
		var senders sync.WaitGroup
		var accepted atomic.Int64
		for range 8 {
			senders.Go(func() {
				for range 30 {
					if res, err := app.Try("POST", "/msg", payment); err != nil || res.Status != 202 {
						return
					}
					accepted.Add(1)
				}
			})
		}
		until(t, "messages are accepted", func() (bool, any) { return accepted.Load() > 0, round })
		app.Patch("", `{"movedTo":"elsewhere"}`).Is(200)
		listed := len(app.Read("/msg?limit=250").Items())
		senders.Wait()
		must.Equal(t, "the messages at the response", int64(listed), accepted.Load())
	}
}
