package svix

import (
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// upgrade restarts a node with this program.
func (c cluster) upgrade(n *harness.Server) {
	t := c.t
	ctx := cmdtest.Context(t)
	must.NoError(t, n.Stop(ctx))
	n.Program = []string{harnesstest.Program(t)}
	must.NoError(t, c.Launch(n))
	must.NoError(t, n.Ready(ctx))
}

func TestEndpointIsDeletedBesideTheLastRelease(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.LastReleased(t), "--dev", svixuser.Retries("10h"))
	upgraded, old := c.Nodes[0], c.Nodes[1]
	c.upgrade(upgraded)
	c.lead(upgraded)
	org := c.org(upgraded)
	app, ep, _ := svixuser.Subscribe(org, 500)
	waiting := app.Send("a")
	ep.AwaitAttempts(1)
	now := time.Now().UTC()
	ep.Retry503 = false
	ep.Post("/replay-missing", `{"since":%q,"asOf":%q}`, now.Add(-time.Hour).Format(time.RFC3339), now.Format(time.RFC3339)).Is(503).Mentions("upgrade it first")
	ep.Delete("").Is(204)
	waiting.Read("?with_status=true").Field("delivery").Has(`{"status":"failed"}`)
	waiting.AwaitAttempts(2).Mentions("the endpoint was deleted")

	c.lead(old)
	waiting.Read("?with_status=true").Field("delivery").Has(`{"status":"failed"}`)
	waiting.AwaitAttempts(2)
	c.stopAndCheck()
}
