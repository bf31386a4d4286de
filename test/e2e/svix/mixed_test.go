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

func TestJobByPayloadWaitsForTheUpgradeAndSurvivesAFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.LastReleased(t), "--dev", svixuser.EncryptionFlag(t))
	first := c.Nodes[0]
	c.upgrade(first)
	c.lead(first)
	anyone := c.org(first).Root()
	v1 := anyone.As(anyone.Admin().Post("/v1/accounts", `{"name":"shop"}`).Is(201).Text("api_key"))
	target := svixuser.NewReceiver(t, 200).URL
	for _, currency := range []string{"XXX", "EUR", "XXX", "XXX", "XXX"} {
		v1.Post("/v1/send", `{"target":%q,"delay_ms":3600000,"body":{"currency":%q}}`, target, currency).Is(202)
	}
	const cancel = `{"filter":{"payload":"xxx"},"rate_per_second":1}`
	v1.Read("/v1/deliveries?payload=xxx").Count(4)
	v1.Post("/v1/deliveries/cancel", cancel).Is(409).Mentions("upgrade it first")

	c.upgrade(c.Nodes[1])
	c.upgrade(c.Nodes[2])
	c.lead(first)
	job := "/v1/jobs/" + v1.Post("/v1/deliveries/cancel", cancel).Is(202).Text("job_id")
	c.lead(c.Nodes[1])
	svixuser.WaitFor(t, "the job to end", func() bool { return v1.Read(job).Text("status") == "done" })
	v1.Read(job).Has(`{"done":4}`).Field("filter").Has(`{"payload":"xxx"}`)
	v1.Read("/v1/deliveries?status=pending").Count(1)
	c.stopAndCheck()
}

func TestWildcardWaitsForTheLastNodeAndThenHoldsOnEveryLeader(t *testing.T) {
	t.Parallel()
	const wildcard = `{"eventTypes":["order.*"]}`
	c := startCluster(t, harnesstest.LastReleased(t), "--dev")
	c.upgrade(c.Nodes[0])
	c.upgrade(c.Nodes[1])
	c.lead(c.Nodes[0])
	org, old := c.org(c.Nodes[0]), c.Nodes[2]
	org.NewEventTypes("order.paid")
	app, ep, r := svixuser.Subscribe(org, 200)
	ep.Retry503 = false
	ep.Patch("", wildcard).Is(503).Mentions("ends in .*").Mentions(old.ID).Mentions("upgrade it first")
	ep.Patch("", `{"eventTypes":["order.paid"]}`).Is(200)

	c.upgrade(old)
	svixuser.WaitFor(t, "the wildcard to be accepted", func() bool { return ep.Patch("", wildcard).Status == 200 })
	var sent []svixuser.Resource
	for _, n := range c.Nodes {
		c.lead(n)
		app.Send("orders.paid")
		sent = append(sent, app.Send("order.item.added"))
		sent[len(sent)-1].AwaitAttempts(1)
	}
	r.Got(sent...)
	c.stopAndCheck()
}
