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
	ep.Delete("").Is(204)
	waiting.AwaitAttempts(2).Mentions("the endpoint was deleted")
	waiting.Read("?with_status=true").Field("delivery").Has(`{"status":"failed"}`) // as the last release stores it

	c.lead(old)
	waiting.Read("?with_status=true").Field("delivery").Has(`{"status":"failed"}`)
	waiting.AwaitAttempts(2)
	c.stopAndCheck()
}

func TestJobByPayloadSurvivesAFailoverToTheLastRelease(t *testing.T) {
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
	v1.Read("/v1/deliveries?payload=xxx").Count(4)
	job := "/v1/jobs/" + v1.Post("/v1/deliveries/cancel", `{"filter":{"payload":"xxx"},"rate_per_second":1}`).Is(202).Text("job_id")
	c.lead(c.Nodes[1])
	svixuser.WaitFor(t, "the job to end", func() bool { return v1.Read(job).Text("status") == "done" })
	v1.Read(job).Has(`{"done":4}`).Field("filter").Has(`{"payload":"xxx"}`)
	v1.Read("/v1/deliveries?status=pending").Count(1)
	c.stopAndCheck()
}

func TestDefaultAttemptsWaitForTheLastNodeAndThenSurviveAFailover(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.LastReleased(t), "--dev")
	first, old := c.Nodes[0], c.Nodes[1]
	anyone := c.org(first).Root()
	v1 := anyone.As(anyone.Admin().Post("/v1/accounts", `{"name":"shop"}`).Is(201).Text("api_key"))
	v1.Patch("/v1/default-policy", `{"base_delay_ms":100,"max_delay_ms":1000}`).Is(200)
	c.upgrade(first)
	c.lead(first)
	send := func(status int, more string) (path string) {
		return "/v1/deliveries/" + v1.Post("/v1/send", `{"target":%q%s}`, svixuser.NewReceiver(t, status).URL, more).Is(202).Text("queue_id")
	}
	wantDead := func(path string, attempts int) {
		t.Helper()
		svixuser.WaitFor(t, "a dead letter", func() bool { return v1.Read(path).Text("status") == "dead_letter" })
		must.Equal(t, "its attempts", len(v1.Read(path).Object["attempts"].([]any)), attempts)
	}

	// The old node applies, and then continues, what the new leader has accepted.
	const newTimeout = `{"timeout_source":"server"}`
	v1.Patch("/v1/default-policy", newTimeout).Is(409).Mentions("upgrade it first")
	queued := send(502, `,"queue":"a"`)
	c.lead(old)
	wantDead(queued, 5)

	c.upgrade(old)
	c.upgrade(c.Nodes[2])
	c.roles()
	v1.Read("/v1/default-policy").Has(`{"timeout_ms":10000,"timeout_source":"account"}`)
	svixuser.WaitFor(t, "the new timeout", func() bool { return v1.Patch("/v1/default-policy", newTimeout).Status == 200 })
	queued, redirected := send(502, `,"queue":"a"`), send(302, "")
	leader, _ := c.roles()
	leader.Kill() // a transfer would fail, because nodes that have just started refuse their votes
	must.NoError(t, c.Start(cmdtest.Context(t)))
	v1.Read("/v1/default-policy").Has(`{"timeout_ms":30000,"base_delay_ms":100}`)
	wantDead(queued, 10)
	wantDead(redirected, 5)
	c.stopAndCheck()
}

func TestRecoveryTakesWhatTheLastReleaseHasStoredAsFailedForItsSubscription(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.LastReleased(t), "--dev", svixuser.Retries("1s,1s,1s,1s,1s,1s,1s,1s,1s,1s,10h"))
	first := c.Nodes[0]
	org := c.org(first)
	app, ep, _ := svixuser.Subscribe(org, 500)
	org.Post("/event-type", `{"name":"other","description":""}`).Is(201)
	dropped := app.Send("a")
	ep.Patch("", `{"filterTypes":["other"]}`).Is(200)
	svixuser.WaitFor(t, "the message to fail", func() bool { return dropped.Read("?with_status=true").Field("delivery").Text("status") == "failed" })

	c.upgrade(first)
	c.lead(first)
	fixed := svixuser.NewReceiver(t, 200)
	ep.Patch("", `{"filterTypes":null,"url":%q}`, fixed.URL).Is(200)
	ep.Post("/recover", `{"since":%q}`, time.Now().Add(-time.Hour).Format(time.RFC3339)).Is(202)
	fixed.Await(1)
	c.stopAndCheck()
}
