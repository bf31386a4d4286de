package svix

import (
	"slices"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestFollowersObeyScopesAndRecordUseOfTokens(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), "--dev")
	account, err := c.Nodes[0].CreateAccount(cmdtest.Context(t), "shop")
	must.NoError(t, err)
	owner := svixuser.APIAt(t, c.Nodes[0].Address, account.APIKey).Root()
	owner.Retry503 = true
	var created svixuser.Response
	svixuser.WaitFor(t, "a restricted key", func() bool {
		created = owner.Post("/v1/keys", `{"scope":"read"}`)
		return created.Status == 201
	})
	reader, operator := owner.As(created.Text("api_key")), owner.Admin()
	for _, n := range c.Nodes {
		c.lead(n)
		_, followers := c.roles()
		reader.Via(followers[0].Address).Read("/v1/deliveries")
		reader.Via(followers[0].Address).Get("/v1/signing-secret").Is(403)

		token := operator.Post("/v1/operator-tokens", `{"scope":"backup"}`).Is(201)
		svixuser.WaitFor(t, "a follower's backup to count as a use of its token", func() bool {
			got, err := owner.Via(followers[0].Address).As(token.Text("token")).Try("GET", "/v1/backup", "")
			must.NoError(t, err)
			return got.Status == 200 && slices.ContainsFunc(operator.Read("/v1/operator-tokens").Items(), func(listed svixuser.Response) bool {
				return listed.Text("id") == token.Text("id") && listed.Object["last_used_at"] != nil
			})
		})
	}
	c.stopAndCheck()
}

// A node of 0.3.0 would stop at a delivery's key, and would report the response to a barred key.
func TestOlderReleaseCanReturnUntilWorkNamesItsKey(t *testing.T) {
	t.Parallel()
	old, current := harnesstest.Released(t, "0.3.0"), harnesstest.Program(t)
	c := startCluster(t, old, "--dev")
	account, err := c.Nodes[0].CreateAccount(cmdtest.Context(t), "shop")
	must.NoError(t, err)
	owner := svixuser.APIAt(t, c.Nodes[0].Address, account.APIKey).Root()
	owner.Retry503 = true
	install := func(program string, nodes ...*harness.Server) {
		for _, n := range nodes {
			must.NoError(t, n.Stop(cmdtest.Context(t)))
			n.Program = []string{program}
			must.NoError(t, c.Start(cmdtest.Context(t), n))
			harnesstest.InjectDelay(electionTimeout) // a node refuses votes just after its start
		}
		c.lead(c.Nodes[0])
	}
	var key svixuser.Response
	svixuser.WaitFor(t, "a restricted key", func() bool {
		key = owner.Post("/v1/keys", `{"scope":"send","payloads":false}`)
		return key.Status == 201
	})
	sender, ofKey := owner.As(key.Text("api_key")), "/v1/deliveries?key_id="+key.Text("id")
	const origin = "http://127.0.0.1:9999" // nothing is sent within the hour, and no test server gets this port
	const send, callback = `{"target":"` + origin + `","delay_ms":3600000,"queue":"q"%s}`, `,"callback":{"target":"` + origin + `"}`
	owner.Put("/v1/credentials/erp", `{"origins":[%q],"oauth":{"token_url":%[1]q,"client_id":"a","client_secret":"b"}}`, origin).Is(201)

	install(current, c.Nodes[0])
	owner.Post("/v1/keys", `{}`).Is(201)
	sender.Post("/v1/send", send, callback).Is(202)
	sender.Post("/v1/send", send, callback+`,"credential":"erp"`).Is(409)
	owner.Post("/v1/deliveries/cancel", `{"filter":{"key_id":%q}}`, key.Text("id")).Is(409)

	install(current, c.Nodes[1:]...)
	sender.Post("/v1/send", send, "").Is(202)
	if list := owner.Read(ofKey); len(list.Items()) > 0 || list.Object["warnings"] == nil {
		t.Errorf("before keys are recorded, the list is %v", list.Object)
	}
	install(old, c.Nodes[1])
	must.NoError(t, c.CaughtUp(cmdtest.Context(t)))
	install(current, c.Nodes[1])

	svixuser.WaitFor(t, "a new key to start the recording", func() bool {
		owner.Delete("/v1/keys/" + owner.Post("/v1/keys", `{}`).Is(201).Text("id")).Is(204)
		return owner.Read(ofKey).Object["warnings"] == nil
	})
	sender.Post("/v1/send", send, callback+`,"credential":"erp"`).Is(202)
	c.lead(c.Nodes[1])
	must.Equal(t, "the key's deliveries", len(owner.Read(ofKey).Items()), 1)
	c.stopAndCheck()
}
