package svix

import (
	"slices"
	"testing"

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
