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

// replayAtBlockedEndpoint replays a skipped message and the one that blocks its endpoint, while a
// third waits. It returns their numbers in the order of their arrival.
func replayAtBlockedEndpoint(org svixuser.Resource) (arrived []int) {
	org.T.Helper()
	app, ep, r := svixuser.Subscribe(org, 500, 500, 200)
	ep.Put("/order", `{"ordered":true}`).Is(204)
	numbers := map[string]int{}
	for i := range 3 {
		msg := app.Send("a")
		if numbers[msg.ID] = i; i < 2 {
			svixuser.WaitFor(org.T, "the endpoint to be blocked", func() bool {
				first := ep.Read("/order").Field("first").Object
				return first["msgId"] == msg.ID && first["state"] == "failed"
			})
		}
		if i == 0 {
			ep.Post("/order/skip", `{"msgId":%q}`, msg.ID).Is(204)
		}
	}
	ep.Post("/bulk-replay", `{"since":%q}`, time.Now().Add(-time.Hour).Format(time.RFC3339)).Is(202)
	r.Await(5)
	for _, a := range r.Arrivals()[2:] {
		arrived = append(arrived, numbers[a.ID()])
	}
	return arrived
}

// Nodes of 0.3.0 apply the job that deletes a queue. The order of a replay needs protocol 5, and so
// changes only after the last upgrade.
func TestOlderReleaseKeepsOrdersAndDeletesQueuesDuringUpgrade(t *testing.T) {
	t.Parallel()
	old, current := harnesstest.Released(t, "0.3.0"), harnesstest.Program(t)
	c := startCluster(t, old, "--dev", svixuser.Retries("none"))
	org := c.org(c.Nodes[0])
	account, err := c.Nodes[0].CreateAccount(cmdtest.Context(t), "shop")
	must.NoError(t, err)
	api := svixuser.APIAt(t, c.Nodes[0].Address, account.APIKey).Root()
	org.Retry503, api.Retry503 = true, true
	install := func(program string, n *harness.Server) {
		t.Helper()
		must.NoError(t, n.Stop(cmdtest.Context(t)))
		n.Program = []string{program}
		must.NoError(t, c.Start(cmdtest.Context(t), n))
		harnesstest.InjectDelay(electionTimeout) // a node refuses votes just after its start
	}

	for _, n := range c.Nodes[:2] {
		install(current, n)
		c.lead(n)
		must.Equal(t, "in a mixed cluster", replayAtBlockedEndpoint(org), []int{1, 0, 2})
		for range 2 {
			api.Post("/v1/send", `{"target":%q,"body":{},"queue":"q","delay_ms":3600000}`, svixuser.NewReceiver(t, 200).URL).Is(202)
		}
		api.Delete("/v1/queues/q?cancel=true").Is(200).Has(`{"canceled":2}`)
		c.lead(c.Nodes[2])
		api.Get("/v1/queues/q").Is(404)
	}
	install(old, c.Nodes[1]) // the way back is still open
	must.NoError(t, c.CaughtUp(cmdtest.Context(t)))
	for _, n := range c.Nodes[1:] {
		install(current, n)
	}
	for _, n := range c.Nodes[1:] {
		c.lead(n)
		// A new leader may not have heard from all nodes yet.
		svixuser.WaitFor(t, "a replay in order", func() bool { return replayAtBlockedEndpoint(org)[0] == 0 })
		must.Equal(t, "after the upgrade", replayAtBlockedEndpoint(org), []int{0, 1, 2})
	}
	c.stopAndCheck()
}
