package svix

import (
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/engine/fanout"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

// A countedShop is an account whose every round has a send to a host, and a message for an application
// with a working and a failing endpoint.
type countedShop struct {
	app, good, bad svixuser.Resource
	v1             svixuser.Resource // with the account's API key
	host           string
	rounds         int64
}

func newCountedShop(org svixuser.Resource) *countedShop {
	key := org.Admin().Post("/v1/accounts", `{"name":"shop","trusted":true}`).Is(201).Text("api_key")
	s := &countedShop{app: org.As(key).NewApp(`"uid":"acme"`), v1: org.Root().As(key), host: strings.TrimSuffix(svixuser.NewReceiver(org.T, 200).URL, "/hooks")}
	s.good = s.app.NewEndpoint(svixuser.NewReceiver(org.T, 200).URL)
	s.bad = s.app.NewEndpoint(svixuser.NewReceiver(org.T, 500).URL)
	s.send()
	return s
}

func (s *countedShop) send() {
	s.app.Send("a")
	s.v1.Post("/v1/send", `{"target":%q,"body":"x"}`, s.host+"/hook").Is(202)
	s.rounds++
}

// check waits for the counts of each receiver, and compares all periods with them.
func (s *countedShop) check(t *testing.T, address string) {
	t.Helper()
	c, err := client.New("http://"+address, s.v1.Token, client.Options{})
	must.NoError(t, err)
	r := s.rounds
	for o, want := range map[client.StatsOptions][4]int64{
		{Destination: s.host}: {r, r, 0, 0}, {Destination: "flow:" + s.good.ID}: {r, r, 0, 0},
		{Endpoint: s.good.ID}: {r, r, 0, 0}, {Endpoint: s.bad.ID}: {r, 0, r, 2 * r},
		{App: s.app.ID}: {2 * r, r, r, 2 * r}, {App: "acme"}: {2 * r, r, r, 2 * r},
	} {
		for _, o.Period = range []string{"hour", "day", "week"} {
			svixuser.WaitFor(t, fmt.Sprintf("%v for %+v", want, o), func() bool {
				stats, err := c.Stats(cmdtest.Context(t), o)
				n := stats.Totals
				return err == nil && [4]int64{n.Accepted, n.Delivered, n.Failed, n.FailedAttempts} == want && n.P50MS != nil && n.P99MS != nil
			})
		}
	}
}

func TestReceiversWeekSurvivesACrashAndARestartUntilItIsDeleted(t *testing.T) {
	t.Parallel()
	server := startProcess(t, t.TempDir(), svixuser.Retries("10ms"))
	s := newCountedShop(svixuser.DefaultOrg(t, server.Address))
	ctx := cmdtest.Context(t)
	restart := func() {
		must.NoError(t, server.Begin())
		must.NoError(t, server.Ready(ctx))
	}
	s.check(t, server.Address)
	must.NoError(t, server.Stop(ctx))
	restart()
	s.check(t, server.Address)
	s.send() // only the log has this round
	s.check(t, server.Address)
	server.Kill()
	restart()
	s.check(t, server.Address)

	// The destination is idle since the restart.
	for command, want := range map[string]string{
		"destinations get " + s.host:       "2 accepted, 2 delivered, 0 failed, 0 failed attempts\n               100 % of the attempts succeeded; latency p50 ",
		"endpoints stats acme " + s.bad.ID: "2 accepted, 0 delivered, 2 failed, 4 failed attempts\n  0 % of the attempts succeeded; latency p50 ",
	} {
		got := run(t, append(strings.Fields(command), "--url", server.URL(), "--api-key", s.v1.Token)...)
		if !strings.Contains(got, want) || !strings.Contains(got, "counted only since") {
			t.Errorf("%s prints\n%s", command, got)
		}
	}

	s.bad.Delete("").Is(204)
	s.v1.Get("/v1/stats?endpoint=" + s.bad.ID).Is(404)
	s.v1.Get("/v1/stats?destination=flow:" + s.good.ID).Is(200)
	s.app.Delete("").Is(204)
	s.v1.Get("/v1/stats?app=" + s.app.ID).Is(404)
	must.NoError(t, server.Stop(ctx))
	for prefix, id := range map[fanout.Prefix]string{fanout.AppPrefix: s.app.ID, fanout.EndpointPrefix: s.good.ID} {
		raw, _ := prefix.Parse(id)
		must.Equal(t, id+" is in the file", svixuser.OnDisk(t, filepath.Join(server.DataDir, "stats", "receivers"), string(raw[:])), false)
	}
}

func TestReceiversWeekIsOnlyForItsOwner(t *testing.T) {
	t.Parallel()
	server := startProcess(t, t.TempDir(), svixuser.Retries("10ms"))
	org := svixuser.DefaultOrg(t, server.Address)
	s := newCountedShop(org)
	s.check(t, server.Address)

	// The server is new, so the week has no earlier buckets. Pending deliveries are not counted.
	week := s.v1.Read("/v1/stats?period=week&endpoint=" + s.bad.ID).Has(`{"scope":"endpoint","bucket_seconds":21600}`)
	buckets := week.Objects("buckets")
	week.Require(len(buckets) <= 2 && week.Object["pending"] == nil && buckets[0].Object["pending"] == nil, "it has figures that were not counted")

	customer, stranger := s.app.CustomerToken(), s.app.Org().NewApp()
	s.bad.As(customer).Read("/stats?period=week").Field("traffic").Field("totals").HasFields(week.Field("totals").Object)
	s.bad.As(customer).Get("/stats?period=month").Is(400).Mentions("hour, day or week")
	s.bad.As(stranger.CustomerToken()).Get("/stats?period=week").Is(404)
	stranger.As(stranger.CustomerToken()).Get("/endpoint/" + s.bad.ID + "/stats?period=week").Is(404)
	s.v1.As(customer).Get("/v1/stats?endpoint=" + s.bad.ID).Is(401)

	other := s.v1.As(org.Admin().Post("/v1/accounts", `{"name":"other"}`).Is(201).Text("api_key"))
	for _, query := range []string{"destination=" + url.QueryEscape(s.host), "destination=flow:" + s.bad.ID, "endpoint=" + s.bad.ID, "app=" + s.app.ID, "app=acme"} {
		other.Get("/v1/stats?" + query).Is(404).Mentions("the account has no")
		org.Admin().Get("/v1/stats?" + query).Is(400).Mentions("add account_id")
	}

	second := svixuser.NewReceiver(t, 200)
	s.v1.Post("/v1/send", `{"target":%q,"body":"x"}`, second.URL).Is(202)
	second.Await(1)
	for query, want := range map[string][]string{
		"app=acme&endpoint=" + s.bad.ID:   {"invalid app", "acme", "endpoint is given too; give only one"},
		"endpoint=erp":                    {"invalid endpoint", "erp", "begins with ep_"},
		"destination=" + s.host + "/hook": {"invalid destination", "/hook", "without a path"},
		"destination=127.0.0.1":           {"invalid destination", "several destinations", s.host},
		"app=":                            {"invalid app", "it is empty"},
	} {
		for _, part := range want {
			s.v1.Get("/v1/stats?" + query).Is(400).Mentions(part)
		}
	}
}

func TestReceiversWeekSurvivesAKilledLeader(t *testing.T) {
	t.Parallel()
	c := startCluster(t, harnesstest.Program(t), svixuser.Retries("10ms"))
	leader, followers := c.roles()
	s := newCountedShop(c.org(leader))
	restart := func() {
		must.NoError(t, c.Start(cmdtest.Context(t)))
		c.lead(leader)
		s.check(t, leader.Address)
	}
	s.check(t, leader.Address)
	// A node that has never saved its counts shows none from before the minute of its start.
	must.NoError(t, leader.Stop(cmdtest.Context(t)))
	restart()
	s.send() // only the log has this round
	s.check(t, leader.Address)
	leader.Kill()
	s.check(t, followers[0].Address)
	restart()
}
