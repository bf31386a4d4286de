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

func TestRestrictedKeysWaitForTheLastNodeAndThenWorkOnAll(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Released(t, "0.2.0"), "--dev")
	account, err := c.Nodes[0].CreateAccount(cmdtest.Context(t), "shop")
	must.NoError(t, err)
	owner := svixuser.APIAt(t, c.Nodes[0].Address, account.APIKey).Root()
	owner.Retry503 = true
	upgrade := func(n *harness.Server) {
		must.NoError(t, n.Stop(cmdtest.Context(t)))
		n.Program = []string{harnesstest.Program(t)}
		must.NoError(t, c.Start(cmdtest.Context(t), n))
		harnesstest.InjectDelay(electionTimeout) // a node refuses votes just after its start
	}
	const restricted = `{"scope":"read"}`

	upgrade(c.Nodes[0])
	for _, leader := range []*harness.Server{c.Nodes[1], c.Nodes[0]} {
		c.lead(leader)
		// The follower revokes an old leader's key only once, which a busy machine may prevent.
		svixuser.WaitFor(t, "a refusal that leaves no key", func() bool {
			before := len(owner.Read("/v1/keys").Items())
			owner.Post("/v1/keys", restricted).Is(409)
			return len(owner.Read("/v1/keys").Items()) == before
		})
		owner.Post("/v1/keys", `{}`).Is(201)
	}

	upgrade(c.Nodes[1])
	upgrade(c.Nodes[2])
	var created svixuser.Response
	svixuser.WaitFor(t, "a restricted key", func() bool {
		created = owner.Post("/v1/keys", restricted)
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
