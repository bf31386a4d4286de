package svix

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// electionTimeout is long, so that a busy machine causes no elections.
const electionTimeout = 2 * time.Second

// A cluster is three server processes.
type cluster struct {
	*harness.Cluster
	t *testing.T
}

func startCluster(t *testing.T, program string, flags ...string) cluster {
	t.Helper()
	c := newCluster(t, program, flags...)
	must.NoError(t, c.Start(cmdtest.Context(t)))
	return c
}

// newCluster returns a cluster that has not been started.
func newCluster(t *testing.T, program string, flags ...string) cluster {
	t.Helper()
	flags = append(flags, "--election-timeout", electionTimeout.String())
	c, err := harness.NewCluster(harness.ClusterOptions{
		Program: []string{program}, Dir: t.TempDir(), AdminToken: svixuser.AdminToken, Flags: append(svixuser.CommonFlags(t), flags...),
	})
	must.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Output(20))
		}
		c.Kill()
	})
	return cluster{c, t}
}

func (c cluster) roles() (leader *harness.Server, followers []*harness.Server) {
	c.t.Helper()
	leader, err := c.Leader(cmdtest.Context(c.t))
	must.NoError(c.t, err)
	return leader, slices.DeleteFunc(c.Available(), func(n *harness.Server) bool { return n == leader })
}

func (c cluster) lead(n *harness.Server) {
	c.t.Helper()
	must.NoError(c.t, c.CaughtUp(cmdtest.Context(c.t)))
	must.NoError(c.t, c.Transfer(cmdtest.Context(c.t), n))
}

// org waits until the leader knows that all nodes support applications.
func (c cluster) org(n *harness.Server) svixuser.Resource {
	c.t.Helper()
	svixuser.WaitFor(c.t, "a token", func() bool {
		return svixuser.APIAt(c.t, n.Address, "").Admin().Post("/v1/svix/token", `{}`).Status < 300
	})
	return svixuser.DefaultOrg(c.t, n.Address)
}

func (c cluster) stopAndCheck() {
	c.t.Helper()
	must.NoError(c.t, c.Stop(cmdtest.Context(c.t)))
	for _, n := range c.Nodes {
		run(c.t, "check", n.DataDir)
	}
}

// No acknowledged message is lost when the leader is killed.
func TestClusterServesOnEveryNodeAndSurvivesKilledLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), svixuser.SampleRetries, svixuser.EncryptionFlag(t))
	leader, followers := c.roles()
	org := c.org(followers[0])
	data, l := svixuser.WriteSample(org, "shop"), newLoad(org)

	// A follower treats unusual requests as the leader does.
	org.Root().Read("//api/v1/app/shop/")
	org.As("nonsense").Get("/app").Fails(401, "authentication_failed")
	org.As("").Do("OPTIONS", "/app", "").Is(200)
	org.NewApp().Post("/msg", `{"eventType":"a","payload":{"text":%q}}`, strings.Repeat("x", 1_900_000)).Is(202)
	link := org.Post("/auth/app-portal-access/shop", `{}`).Is(200).Mentions(followers[0].URL())

	c.lead(leader)
	l.interrupt(leader.Kill)
	l.check()
	must.NoError(t, c.Start(cmdtest.Context(t)))

	// Each leader accepts the others' tokens, and sees their changes although it has led before.
	app, ep, r := svixuser.Subscribe(org, 200)
	tokens := []string{link.Text("token")}
	for _, n := range append(slices.Clone(c.Nodes), c.Nodes[0]) {
		c.lead(n)
		tokens = append(tokens, c.org(n).Token)
		for _, via := range c.Nodes {
			data.Check(t, via.Address)
			for _, token := range tokens {
				org.Via(via.Address).As(token).Read("/app/shop")
			}
		}
		r.AwaitMessage(app.Send("a")).SignedBy(ep.Secret())
		r = svixuser.NewReceiver(t, 200)
		ep.Patch("", `{"url":%q}`, r.URL).Is(200)
		r.AwaitMessage(app.Send("a"))
	}
	l.check()
	c.stopAndCheck()
}

func TestNodeGetsApplicationsAndHistoryFromSnapshot(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), svixuser.SampleRetries, "--svix-timeout=2m")
	leader, _ := c.roles()
	org := c.org(leader)
	data := svixuser.WriteSample(org, "shop")
	app, _, slow := svixuser.Subscribe(org, svixuser.Hang)
	inFlight := app.Send("a")
	slow.Await(1)

	// Once no log has its first entry, a new node needs a snapshot.
	filler := org.NewApp()
	for _, n := range c.Nodes {
		operator, err := n.Client("")
		must.NoError(t, err)
		defer operator.CloseIdleConnections()
		svixuser.WaitFor(t, "the log of "+n.ID+" to be truncated", func() bool {
			if _, _, err := operator.SnapshotNode(t.Context()); err == nil && firstLogIndex(t, n) > 1 {
				return true
			}
			for range 40 {
				filler.Post("/msg?with_content=false", `{"eventType":"a","payload":{"text":%q}}`, svixuser.RandomBase64(24<<10)).Is(202)
			}
			return false
		})
	}
	added, err := c.Add("n4")
	must.NoError(t, err)
	must.NoError(t, c.Start(cmdtest.Context(t)))
	slow.Respond(200)
	c.lead(added)
	org = org.Via(added.Address)
	must.Equal(t, "the node received a snapshot", org.Metric("harepost_cluster_snapshot_received_bytes_total") > 0, true)
	leader.Kill() // ends the hanging request

	must.Equal(t, "body", slow.Await(2).Body, svixuser.Payload)
	inFlight.Via(added.Address).AwaitAttempts(1).Only().Has(`{"status":0}`)
	data.Check(t, added.Address)
	await := data.Redirect(org)
	org.Post("/app/shop/msg/retrying/endpoint/failing/resend", "").Is(202)
	await()
	org.Settle()
	c.stopAndCheck()
}

// firstLogIndex returns the number that begins the name of a node's oldest log segment.
func firstLogIndex(t *testing.T, n *harness.Server) (index int) {
	segments, err := filepath.Glob(filepath.Join(n.DataDir, "wal", "*-*.wal"))
	must.NoError(t, err)
	_, err = fmt.Sscanf(filepath.Base(slices.Min(segments)), "%d-", &index)
	must.NoError(t, err)
	return index
}

// An operator skips releases by mistake, from one that cannot read protocol 9. The old nodes must continue,
// and the upgraded one must be able to return. Once two are upgraded, they continue without the third.
func TestOlderReleaseRefusedAsPeerKeepsItsCluster(t *testing.T) {
	t.Parallel()
	old, current, ctx := harnesstest.Released(t, "0.7.0"), harnesstest.Program(t), cmdtest.Context(t)
	c := startCluster(t, old, "--dev")
	first, second, last := c.Nodes[0], c.Nodes[1], c.Nodes[2]
	c.lead(second)
	app, _, r := svixuser.Subscribe(c.org(second), 200)
	install := func(n *harness.Server, program string) {
		must.NoError(t, n.Stop(ctx))
		n.Program = []string{program}
		must.NoError(t, c.Launch(n))
	}
	awaitAdvice := func(n *harness.Server) {
		svixuser.WaitFor(t, "the advice", func() bool { return strings.Contains(n.Process.Stderr.Tail(100), "first bring all nodes to 0.11.0") })
	}

	install(first, current)
	awaitAdvice(first)
	r.AwaitMessage(app.Send("a"))
	install(first, old)
	must.NoError(t, first.Ready(ctx))
	c.lead(first)
	r.AwaitMessage(app.Send("a"))

	install(first, current)
	install(second, current)
	must.NoError(t, second.Ready(ctx))
	awaitAdvice(last)
	missed := app.Send("a")
	r.AwaitMessage(missed)
	install(last, current)
	must.NoError(t, last.Ready(ctx))
	c.lead(last)
	missed.Get("").Is(200)
	c.stopAndCheck()
}
