package svixtest

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/harepost/harepost/internal/harness"
	"github.com/harepost/harepost/internal/harness/harnesstest"
)

// A cluster is three server processes.
type cluster struct {
	*harness.Cluster
	t *testing.T
}

func startCluster(t *testing.T, program string, flags ...string) cluster {
	t.Helper()
	flags = append(flags, "--election-timeout=2s") // a busy machine must not cause elections
	c, err := harness.NewCluster(harness.ClusterOptions{
		Program: []string{program}, Dir: t.TempDir(), AdminToken: adminToken, Flags: append(commonFlags(t), flags...),
	})
	must(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Output(20))
		}
		c.Kill()
	})
	must(t, c.Start(bounded(t)))
	return cluster{c, t}
}

func (c cluster) roles() (leader *harness.Server, followers []*harness.Server) {
	c.t.Helper()
	leader, err := c.Leader(bounded(c.t))
	must(c.t, err)
	return leader, slices.DeleteFunc(c.Available(), func(n *harness.Server) bool { return n == leader })
}

func (c cluster) lead(n *harness.Server) {
	c.t.Helper()
	must(c.t, c.CaughtUp(bounded(c.t)))
	must(c.t, c.Transfer(bounded(c.t), n))
}

// org waits until the leader knows that all nodes support applications.
func (c cluster) org(n *harness.Server) resource {
	c.t.Helper()
	waitFor(c.t, "a token", func() bool { return apiAt(c.t, n.Address, "").admin().post("/v1/svix/token", `{}`).status < 300 })
	return defaultOrg(c.t, n.Address)
}

func (c cluster) stopAndCheck() {
	c.t.Helper()
	must(c.t, c.Stop(bounded(c.t)))
	for _, n := range c.Nodes {
		run(c.t, "check", n.DataDir)
	}
}

func TestClusterServesOnEveryNodeAndSurvivesKilledLeader(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	c := startCluster(t, harnesstest.Program(t), sampleRetries, encryptionFlag(t))
	leader, followers := c.roles()
	org := c.org(followers[0])
	data, l := writeSample(org, "shop"), newLoad(org)

	// A follower treats unusual requests as the leader does.
	org.root().read("//api/v1/app/shop/")
	org.as("nonsense").get("/app").fails(401, "authentication_failed")
	org.as("").do("OPTIONS", "/app", "").is(200)
	org.newApp().post("/msg", `{"eventType":"a","payload":{"text":%q}}`, strings.Repeat("x", 1_900_000)).is(202)
	link := org.post("/auth/app-portal-access/shop", `{}`).is(200).mentions(followers[0].URL())

	c.lead(leader)
	l.interrupt(leader.Kill)
	l.check()
	must(t, c.Start(bounded(t)))

	// Each leader accepts the others' tokens, and sees their changes although it has led before.
	app, ep, r := subscribe(org, 200)
	tokens := []string{link.text("token")}
	for _, n := range append(slices.Clone(c.Nodes), c.Nodes[0]) {
		c.lead(n)
		tokens = append(tokens, c.org(n).token)
		for _, via := range c.Nodes {
			data.check(t, via.Address)
			for _, token := range tokens {
				org.via(via.Address).as(token).read("/app/shop")
			}
		}
		r.awaitMessage(app.send("a")).signedBy(ep.secret())
		r = newReceiver(t, 200)
		ep.patch("", `{"url":%q}`, r.url).is(200)
		r.awaitMessage(app.send("a"))
	}
	l.check()
	c.stopAndCheck()
}

func TestNodeGetsApplicationsAndHistoryFromSnapshot(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	c := startCluster(t, harnesstest.Program(t), sampleRetries, "--svix-timeout=2m")
	leader, _ := c.roles()
	org := c.org(leader)
	data := writeSample(org, "shop")
	app, _, slow := subscribe(org, hang)
	inFlight := app.send("a")
	slow.await(1)

	// Once no log has its first entry, a new node needs a snapshot.
	filler := org.newApp()
	for _, n := range c.Nodes {
		operator, err := n.Client("")
		must(t, err)
		defer operator.CloseIdleConnections()
		waitFor(t, "the log of "+n.ID+" to be truncated", func() bool {
			if _, _, err := operator.SnapshotNode(t.Context()); err == nil && firstLogIndex(t, n) > 1 {
				return true
			}
			for range 40 {
				filler.post("/msg?with_content=false", `{"eventType":"a","payload":{"text":%q}}`, randomBase64(24<<10)).is(202)
			}
			return false
		})
	}
	added, err := c.Add("n4")
	must(t, err)
	must(t, c.Start(bounded(t)))
	slow.respond(200)
	c.lead(added)
	org = org.via(added.Address)
	equal(t, "the node received a snapshot", org.metric("harepost_cluster_snapshot_received_bytes_total") > 0, true)
	leader.Kill() // ends the hanging request

	equal(t, "body", slow.await(2).body, payload)
	inFlight.via(added.Address).awaitAttempts(1).only().has(`{"status":0}`)
	data.check(t, added.Address)
	await := data.redirect(org)
	org.post("/app/shop/msg/retrying/endpoint/failing/resend", "").is(202)
	await()
	org.settle()
	c.stopAndCheck()
}

// firstLogIndex returns the number that begins the name of a node's oldest log segment.
func firstLogIndex(t *testing.T, n *harness.Server) (index int) {
	segments, err := filepath.Glob(filepath.Join(n.DataDir, "wal", "*-*.wal"))
	must(t, err)
	_, err = fmt.Sscanf(filepath.Base(slices.Min(segments)), "%d-", &index)
	must(t, err)
	return index
}

func TestUpgradeRefusesApplicationsUntilLastNode(t *testing.T) {
	t.Parallel()
	harnesstest.Long(t)
	c := startCluster(t, harnesstest.Released(t, "0.1.0"), "--dev")
	account, err := c.Nodes[0].CreateAccount(bounded(t), "shop")
	must(t, err)
	org := apiAt(t, c.Nodes[0].Address, account.APIKey)
	org.retry503 = true
	jwt := org.as(signJWT(jwtSecret, "{"+validClaims+`,"sub":"org_23rb8YdGqMT0qIzpgGwdXfHirMu"}`))
	checkSend := func() {
		r := newReceiver(t, 200)
		org.root().post("/v1/send", `{"target":%q,"body":{}}`, r.url).is(202)
		r.await(1)
	}
	upgrade := func(n *harness.Server) {
		must(t, n.Stop(bounded(t)))
		n.Program = []string{harnesstest.Program(t)}
		n.Flags = append(n.Flags, sampleRetries, "--svix-jwt-secret", jwtSecret)
		must(t, c.Start(bounded(t), n))
	}

	last := c.Nodes[2]
	for i, n := range c.Nodes[:2] {
		upgrade(n)
		for _, caller := range []resource{org, jwt} {
			// A new leader may first report that it has not heard from a node.
			waitFor(t, "a refusal that names an old node", func() bool {
				c.lead(n)
				got, err := caller.keyed("key").try("POST", "/app", `{"name":"Shop"}`)
				must(t, err)
				got.require(got.status >= 400, "want a refusal")
				return slices.ContainsFunc(c.Nodes[i+1:], func(old *harness.Server) bool {
					return strings.Contains(got.body, "node "+old.ID+" runs a release")
				})
			})
		}
		checkSend()
		c.lead(last) // an old node would have stopped at a new command
		got, err := org.try("POST", "/app", `{"name":"Shop"}`)
		must(t, err)
		got.require(got.status >= 400, "want a refusal")
		checkSend()
		equal(t, "running nodes", len(c.Available()), 3)
	}

	upgrade(last)
	waitFor(t, "an application to be accepted", func() bool { return org.keyed("key").post("/app", `{"name":"Shop"}`).status == 201 })
	org.read("/app").count(1)
	data := writeSample(jwt, "shop")
	app, ep, r := subscribe(org, 200)
	for _, n := range c.Nodes {
		c.lead(n)
		data.check(t, n.Address)
		r.awaitMessage(app.send("a")).signedBy(ep.secret())
		checkSend()
	}
	c.stopAndCheck()
}
