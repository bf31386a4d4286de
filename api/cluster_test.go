package api

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/valyala/fasthttp"

	"github.com/harepost/harepost/engine"
)

// A fakeCluster is a Cluster controlled by the test. The node "gone" does not exist, and the node
// "needed" cannot be removed.
type fakeCluster struct {
	mu        sync.Mutex
	standing  Standing
	term      uint64
	uncertain bool // Certain returns false
	changed   chan struct{}
	asked     []string // node ids passed to Ask
	reply     func(ctx context.Context, req *fasthttp.Request, resp *fasthttp.Response) error
	certain   func() // called by Certain, if set

	transferring func() // called by Transfer, if set
	otherVersion string // of the node n2
}

// leading returns the cluster of the leader n1.
func leading() *fakeCluster {
	return &fakeCluster{
		standing: Standing{Node: "n1", Role: RoleLeader, Term: 3, Leader: "n1", Commit: 100, Applied: 100},
		term:     3, changed: make(chan struct{}),
	}
}

// following returns the cluster of the follower n1. leader is empty if none is known.
func following(leader string) *fakeCluster {
	c := leading()
	c.standing.Role, c.standing.Leader, c.term = RoleFollower, leader, 0
	c.standing.Contact = 20 * time.Millisecond
	return c
}

// change runs fn under the lock and signals a leadership change.
func (f *fakeCluster) change(fn func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	fn()
	close(f.changed)
	f.changed = make(chan struct{})
}

func (f *fakeCluster) LeaderTerm() uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.term
}

func (f *fakeCluster) Certain() bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.certain != nil {
		f.certain()
	}
	return !f.uncertain
}

func (f *fakeCluster) Leader() (string, bool, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.standing.Leader, f.standing.Leader == f.standing.Node, f.changed
}

func (f *fakeCluster) Ask(ctx context.Context, id string, req *fasthttp.Request, resp *fasthttp.Response) error {
	if string(req.RequestURI()) == journalPath { // the survey of the conditions asks at any time
		return ErrNotSent
	}
	f.mu.Lock()
	f.asked = append(f.asked, id)
	reply := f.reply
	f.mu.Unlock()
	if reply == nil {
		return ErrNotSent
	}
	return reply(ctx, req, resp)
}

func (f *fakeCluster) timesAsked() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.asked)
}

func (*fakeCluster) CannotConnectToLeader(uint64) bool { return false }

func (f *fakeCluster) Standing() Standing {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.standing
}

func (f *fakeCluster) Status() ClusterStatus {
	return ClusterStatus{
		Standing: f.Standing(), ClusterID: "8f0c", Last: 101, SnapshotIndex: 50, SnapshotAt: time.Unix(1_800_000_000, 0),
		Members: []Member{
			{ID: "n1", Address: "127.0.0.1:7401", API: "http://127.0.0.1:8081", Version: "1", Voter: true, Known: true, Reachable: true, LagBytes: 0},
			{ID: "n2", Address: "127.0.0.1:7402", Version: f.otherVersion, Voter: true, Known: true, Contact: 3 * time.Second, LagEntries: 70_000, LagBytes: 9_000_000},
			{ID: "n3", Address: "127.0.0.1:7403"},
		},
	}
}

func (f *fakeCluster) Remove(_ context.Context, id string, force bool) error {
	switch {
	case id == "gone":
		return fmt.Errorf("%w: %s", ErrNoNode, id)
	case id == "needed" && !force:
		return fmt.Errorf("%w: of the 2 nodes that would remain, only 1 responds", ErrRefused)
	}
	return nil
}

func (f *fakeCluster) Transfer(ctx context.Context, id string) error {
	f.mu.Lock()
	transferring := f.transferring
	f.mu.Unlock()
	if transferring != nil {
		transferring()
	}
	return f.Remove(ctx, id, false)
}

func (f *fakeCluster) Transferable(id string) error {
	if id == "gone" {
		return f.Remove(context.Background(), id, false)
	}
	return nil
}

func (f *fakeCluster) Snapshot(context.Context) (uint64, error) {
	if f.Standing().Role == RoleStopped {
		return 0, fmt.Errorf("%w: the node is stopped", ErrRefused)
	}
	return 100, nil
}

// startNode starts a server that is a node of that cluster.
func startNode(t testing.TB, c *fakeCluster) *testServer {
	return startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: 40 * time.Millisecond}, nil)
}

func (r *tour) cluster() {
	s := startNode(r.t, leading())
	r.ask(s, 200, "GET", "/v1/cluster", "", adminToken, "")
	r.ask(s, 200, "POST", "/v1/cluster/transfer", "", adminToken, `{"node_id":"n2"}`)
	r.ask(s, 200, "POST", "/v1/cluster/snapshot", "", adminToken, "")
	r.ask(s, 204, "DELETE", "/v1/cluster/nodes/{id}", "n2", adminToken, "")
}

func (r *tour) refusedCluster(alone, closed *testServer) {
	c := leading()
	s := startNode(r.t, c)
	r.ask(s, 404, "POST", "/v1/cluster/transfer", "", adminToken, `{"node_id":"gone"}`)
	r.ask(s, 409, "POST", "/v1/cluster/transfer", "", adminToken, `{"node_id":"needed"}`)
	r.ask(s, 404, "DELETE", "/v1/cluster/nodes/{id}", "gone", adminToken, "")
	r.ask(s, 409, "DELETE", "/v1/cluster/nodes/{id}", "needed", adminToken, "")
	r.ask(s, 400, "DELETE", "/v1/cluster/nodes/{id}?force=1", "n2", adminToken, "")
	c.change(func() { c.standing.Role = RoleStopped })
	r.ask(s, 409, "POST", "/v1/cluster/snapshot", "", adminToken, "")
	for method, path := range map[string]string{
		"GET": "/v1/cluster", "POST": "/v1/cluster/transfer", "DELETE": "/v1/cluster/nodes/{id}",
	} {
		r.ask(alone, 404, method, path, "n1", adminToken, "").refused(404, "not part of a cluster")
		r.ask(closed, 403, method, path, "n1", adminToken, "")
	}
	r.ask(alone, 404, "POST", "/v1/cluster/snapshot", "", adminToken, "")
	r.ask(closed, 403, "POST", "/v1/cluster/snapshot", "", adminToken, "")
}

func TestClusterStatus(t *testing.T) {
	t.Parallel()
	s := startNode(t, leading())
	s.do("GET", "/v1/cluster", adminToken, "").wantBody(`{"node_id":"n1","role":"leader","term":3,"leader_id":"n1",` +
		`"commit_index":100,"applied_index":100,"lag_entries":0,"leader_contact_ms":0,"cluster_id":"8f0c","version":"",` +
		`"last_index":101,"snapshot_index":50,"snapshot_at":"TIME","failure_tolerance":0,"nodes":\[` +
		`{"node_id":"n1","address":"127.0.0.1:7401","api_url":"http://127.0.0.1:8081","version":"1","zone_rules":null,"voter":true,"reachable":true,"contact_ms":0,"lag_entries":0,"lag_bytes":0},` +
		`{"node_id":"n2","address":"127.0.0.1:7402","api_url":null,"version":null,"zone_rules":null,"voter":true,"reachable":false,"contact_ms":3000,"lag_entries":70000,"lag_bytes":9000000},` +
		`{"node_id":"n3","address":"127.0.0.1:7403","api_url":null,"version":null,"zone_rules":null,"voter":false,"reachable":null,"contact_ms":null,"lag_entries":null,"lag_bytes":null}\]}`)
	if !s.do("DELETE", "/v1/cluster/nodes/needed?force=true", adminToken, "").want2xx() {
		t.Error("a forced removal is refused")
	}
	s.do("GET", "/v1/cluster", "", "").refused(401)
}

func TestFailureToleranceCountsVotersThatReachEachOther(t *testing.T) {
	for _, c := range []struct {
		nodes  string // v is a voter, d one that is down, and l a learner
		broken [][2]string
		want   int
	}{
		{"v", nil, 0}, {"vv", nil, 0}, {"vvv", nil, 1}, {"vvl", nil, 0}, {"vvd", nil, 0}, {"vvvvv", nil, 2}, {"vvvvd", [][2]string{{"1", "4"}}, 1},
		{"vvv", [][2]string{{"2", "1"}}, 0}, {"vvv", [][2]string{{"1", "2"}}, 0}, {"vvvl", [][2]string{{"3", "1"}}, 1},
	} {
		st := ClusterStatus{Standing: Standing{Node: "0"}, BrokenLinks: c.broken}
		for i, kind := range c.nodes {
			st.Members = append(st.Members, Member{ID: fmt.Sprint(i), Voter: kind != 'l', Reachable: kind != 'd'})
		}
		if got := st.failureTolerance(); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func (a *response) want2xx() bool { return a.status/100 == 2 }

func TestReadyInCluster(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	a := s.do("GET", "/readyz", "", "").want(200)
	if node := a["node"].(map[string]any); node["role"] != "leader" || node["term"] != float64(3) || node["lag_entries"] != float64(0) {
		t.Errorf("%v", a)
	}
	f := func(want string, st Standing) {
		t.Helper()
		c.change(func() { c.standing, c.term = st, 0 })
		got := s.health.followerNotReady()
		if want == "" && got != "" || !strings.Contains(got, want) {
			t.Errorf("%+v: %q, want %q", st, got, want)
		}
	}
	f("", Standing{Node: "n1", Role: RoleFollower, Term: 4, Leader: "n2", Commit: 1000, Applied: 0})
	f("1001 entries behind; node n1, role follower, term 4", Standing{Node: "n1", Role: RoleFollower, Term: 4, Leader: "n2", Commit: 1001, Applied: 0})
	f("has not caught up with the leader n2", Standing{Node: "n1", Role: RoleFollower, Term: 4, Leader: "n2", CatchingUp: true})
	f("no leader is known; node n1, role candidate, term 5", Standing{Node: "n1", Role: RoleCandidate, Term: 5})
	f("not ready to lead yet", Standing{Node: "n1", Role: RoleLeader, Term: 5, Leader: "n1"})
	f("stopped", Standing{Node: "n1", Role: RoleStopped, Leader: "n2"})
}

// A node that may have lost leadership withholds the results of reads, but not of writes.
func TestUncertainReadIsDropped(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	key := s.account()
	s.do("GET", "/v1/deliveries", key, "").want(200)
	c.change(func() { c.uncertain = true })
	for _, path := range []string{"/v1/deliveries", "/v1/domains", "/v1/jobs", "/v1/deliveries/hr_x", "/v1/signing-secret"} {
		a := s.do("GET", path, key, "")
		a.refused(503, "may not lead any more")
		if a.header.Get("Retry-After") != "1" {
			t.Errorf("%s: Retry-After %q", path, a.header.Get("Retry-After"))
		}
	}
	s.do("GET", "/v1/deliveries", "hp_live_unknown", "").refused(503, "may not lead") // another node may know the key
	s.do("POST", "/v1/send", "hp_live_unknown", "{}").refused(503, "may not lead")
	s.do("POST", "/v1/deliveries/cancel", key, `{"filter":{},"dry_run":true}`).refused(503, "may not lead")
	s.do("POST", "/v1/domains", key, `{"domain":"your-app.com"}`).want(201)
	s.do("GET", "/v1/deliveries?consistency=stale", key, "").want(200)
	s.do("GET", "/v1/openapi.json", "", "").want(200)
}

// Within a batch, only refusals that depend on the state are withheld.
func TestUncertainRefusalsOfABatchAreWithheld(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	key := s.account()
	const sends = `[{"target":"http://127.0.0.1:9999/"},{"target":"https://elsewhere.example/"},{"target":"nowhere"}]`
	for _, tt := range []struct {
		name      string
		uncertain bool
		want      [3]any
	}{
		{"certain", false, [3]any{"queued", 403.0, 400.0}},
		{"doubtful", true, [3]any{"queued", 503.0, 400.0}},
	} {
		c.change(func() { c.uncertain = tt.uncertain })
		for i, r := range results(t, s.do("POST", "/v1/send/batch", key, sends).want(202)) {
			if r["status"] != tt.want[i] {
				t.Errorf("%s: send %d: %v, want status %v", tt.name, i, r, tt.want[i])
			}
		}
	}
	c.change(func() { c.certain = func() { c.term++ } })
	if r := results(t, s.do("POST", "/v1/send/batch", key, sends).want(202)); r[1]["status"] != 503.0 {
		t.Errorf("across terms: %v", r[1])
	}
}

// If the term changed during a read, another node may have been the leader in between.
func TestReadAcrossTermsIsDropped(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	key := s.account()
	c.change(func() { c.certain = func() { c.term++ } })
	s.do("GET", "/v1/deliveries", key, "").refused(503, "may not lead any more")
}

func TestUncertainReadIsForwardedToNextLeader(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: time.Minute}, nil)
	key := s.account()
	c.change(func() { c.uncertain = true })
	done := make(chan *response, 1)
	go func() { done <- s.do("GET", "/v1/signing-secret", key, "") }()
	eventually(t, "the request waits", func() bool { return s.proxy.waiting.Load() == 1 })
	c.change(func() {
		c.standing, c.term = following("n2").standing, 0
		c.reply = func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error {
			resp.SetStatusCode(401)
			resp.Header.SetContentType("application/json")
			resp.Header.Set("X-Request-Id", "x")
			resp.Header.Set("WWW-Authenticate", `Bearer realm="harepost"`)
			resp.SetBodyString(`{"error":"revoked"}`)
			return nil
		}
	})
	(<-done).refused(401, "revoked")
}

func TestConsistencyParameter(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	key := s.account()
	for query, want := range map[string]int{
		"?consistency=strong": 200, "?consistency=stale": 200, "?consistency=": 400, "?consistency=eventual": 400, "?consistency=Stale": 400,
	} {
		a := s.do("GET", "/v1/deliveries"+query, key, "")
		if a.status != want || strings.Contains(a.body, "warnings") {
			t.Errorf("%s: %d %s, want %d", query, a.status, a.body, want)
		}
		if index := a.header.Get(headerAppliedIndex); (index != "") != (query == "?consistency=stale") || index != "" && (index != "100" || a.header.Get("X-Harepost-Age-Ms") != "0") {
			t.Errorf("%s: applied index %q", query, index)
		}
		if got := a.header.Get(headerNode); got != "n1" {
			t.Errorf("%s: node %q", query, got)
		}
	}
	s.do("POST", "/v1/send?consistency=stale", key, "{}").refused(400, "consistency", "GET")
	alone := startServer(t, Options{Dev: true}, nil)
	key = alone.account()
	a := alone.do("GET", "/v1/jobs?consistency=stale", key, "")
	if a.want(200); strings.Contains(a.body, "warnings") || a.header.Get(headerNode) != "" || a.header.Get(headerAppliedIndex) != "" {
		t.Errorf("alone: %s %v", a.body, a.header)
	}
	alone.do("GET", "/v1/jobs?consistency=x", key, "").refused(400, "consistency")
}

// Without a leader, a request waits for LeaderPatience and then gets a 503.
func TestNoLeader(t *testing.T) {
	t.Parallel()
	c := following("")
	s := startNode(t, c)
	a := s.do("POST", "/v1/send", "hp_live_x", "{}")
	a.refused(503, "no node leads", "nothing was done")
	if a.header.Get("Retry-After") != "1" {
		t.Errorf("Retry-After %q", a.header.Get("Retry-After"))
	}
	for _, path := range []string{"/healthz", "/metrics", "/v1/openapi.json", "/api/v1/openapi.json"} {
		if a := s.do("GET", path, "", ""); a.status != http.StatusOK {
			t.Errorf("%s: %d", path, a.status)
		}
	}
	s.do("GET", "/v1/cluster", adminToken, "").want(200)
	s.do("POST", "/v1/cluster/snapshot", adminToken, "").want(200)
	s.do("GET", "/v1/nowhere", "", "").refused(404)
}

// A waiting request continues as soon as this node or another becomes the leader.
func TestWaitsForLeader(t *testing.T) {
	t.Parallel()
	c := following("")
	s := startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: time.Minute}, nil)
	elect := func(what string, change func()) {
		t.Helper()
		done := make(chan *response, 1)
		go func() { done <- s.do("POST", "/v1/accounts", adminToken, `{"name":"x"}`) }()
		eventually(t, "the request waits", func() bool { return s.proxy.waiting.Load() == 1 })
		c.change(func() { c.standing.Term++ }) // a change that elects no leader
		c.change(change)
		if a := <-done; a.status != 201 {
			t.Errorf("%s: %d %s", what, a.status, a.body)
		}
	}
	elect("itself", func() { c.standing, c.term = leading().standing, 3 })
	c.change(func() { c.standing, c.term = following("").standing, 0 })
	c.reply = func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error {
		resp.SetStatusCode(201)
		resp.Header.SetContentType("application/json")
		resp.SetBodyString(`{"account_id":"acc_04t9qm2x7c3e0","name":"x","api_key":"hp_live_` + strings.Repeat("0", 32) + `","signing_secret":"whsec_` + strings.Repeat("A", 43) + `=","created_at":"2026-06-10T14:22:10Z"}`)
		resp.Header.Set("Cache-Control", "no-store")
		resp.Header.Set("X-Request-Id", "x")
		return nil
	}
	elect("another", func() { c.standing.Leader = "n3" })
	if c.asked[0] != "n3" {
		t.Errorf("asked %q", c.asked)
	}
}

func TestWaitersAreBounded(t *testing.T) {
	t.Parallel()
	c := following("")
	s := startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: time.Minute, LeaderWaiters: 2}, nil)
	var waiting sync.WaitGroup
	for range 2 {
		waiting.Go(func() { s.do("GET", "/v1/jobs", "hp_live_x", "") })
	}
	eventually(t, "two wait", func() bool { return s.proxy.waiting.Load() == 2 })
	s.do("GET", "/v1/jobs", "hp_live_x", "").refused(503, "too many requests wait")
	c.change(func() { c.standing, c.term = leading().standing, 3 })
	waiting.Wait()
}

// A request is retried on the next leader if it had no effect, but never after an unknown outcome.
func TestProxyRetriesOnlyRequestsWithoutEffect(t *testing.T) {
	t.Parallel()
	c := following("n2")
	s := startNode(t, c)
	reply := func(fn func(*fasthttp.Response) error) {
		c.change(func() {
			c.asked = nil
			c.reply = func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error { return fn(resp) }
		})
	}
	reply(func(*fasthttp.Response) error { return fmt.Errorf("%w: broken off", ErrUnanswered) })
	a := s.do("POST", "/v1/send", "hp_live_x", "{}")
	a.refused(503, "outcome unknown", "may have been accepted", "same idempotency key")
	if n := c.timesAsked(); n != 1 || a.header.Get("Retry-After") != "1" {
		t.Errorf("asked %d times, Retry-After %q", n, a.header.Get("Retry-After"))
	}
	wantError := map[string]string{"not sent": "the leader, n2, cannot be reached", "not leading": "no node leads"}
	for what, fn := range map[string]func(*fasthttp.Response) error{
		"not sent": func(*fasthttp.Response) error { return fmt.Errorf("%w: refused", ErrNotSent) },
		"not leading": func(resp *fasthttp.Response) error {
			resp.SetStatusCode(503)
			resp.Header.Set(headerNotLeading, "true")
			return nil
		},
	} {
		c.change(func() { c.standing.Leader = "n2" }) // the previous case elected n3
		reply(fn)
		s.do("POST", "/v1/send", "hp_live_x", "{}").refused(503, wantError[what], "nothing was done")
		if n := c.timesAsked(); n != 1 {
			t.Errorf("%s: asked %d times", what, n)
		}
		c.change(func() { c.reply = elected(c) })
		c.change(func() { c.standing.Leader = "n2" })
		if a := s.do("GET", "/v1/jobs/job_x", "hp_live_x", ""); a.status != 404 {
			t.Errorf("%s: %d %s", what, a.status, a.body)
		}
	}
	metrics := s.do("GET", "/metrics", "", "").body
	for _, want := range []string{
		`harepost_api_proxied_requests_total{outcome="unknown"} 1`, `harepost_api_proxied_requests_total{outcome="not_sent"} 4`,
		`harepost_api_proxied_requests_total{outcome="no_leader"} 2`, `harepost_api_proxied_requests_total{outcome="answered"} 2`,
	} {
		if !strings.Contains(metrics, want+"\n") {
			t.Errorf("no %s", want)
		}
	}
}

// Many providers never repeat a request. So one to an inbox waits longer than others, and goes to the next
// leader if the first did not respond.
func TestRequestToInboxOutlastsElection(t *testing.T) {
	t.Parallel()
	c := following("n2")
	c.reply = func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error {
		if c.timesAsked() == 1 {
			c.change(func() { c.standing.Leader = "" })
			return fmt.Errorf("%w: broken off", ErrUnanswered)
		}
		resp.SetStatusCode(200)
		return nil
	}
	const patience = 200 * time.Millisecond
	s := startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: patience}, nil)
	var request fasthttp.RequestCtx
	request.Request.Header.SetMethod("POST")
	request.Request.SetRequestURI("http://localhost/in/token")
	var posting sync.WaitGroup
	posting.Go(func() { s.Handler()(&request) })
	eventually(t, "the request waits", func() bool { return c.timesAsked() == 1 && s.proxy.waiting.Load() == 1 })
	// Not s.do, whose first check against the API's document can take longer than the inbox waits.
	var later fasthttp.RequestCtx
	later.Request.SetRequestURI("http://localhost/v1/jobs")
	later.Request.Header.Set("Authorization", "Bearer hp_live_x")
	s.Handler()(&later)
	if body := string(later.Response.Body()); later.Response.StatusCode() != 503 || !strings.Contains(body, "no node leads") {
		t.Errorf("a later request to the API got %d: %s", later.Response.StatusCode(), body)
	}
	c.change(func() { c.standing.Leader = "n3" })
	posting.Wait()
	if status := request.Response.StatusCode(); status != 200 || c.timesAsked() != 2 {
		t.Errorf("%d after asking %q: %s", status, c.asked, request.Response.Body())
	}
}

// An unreachable leader is reported as such, and the cause is logged at a limited rate.
func TestUnreachableLeaderIsReported(t *testing.T) {
	t.Parallel()
	c := following("n2")
	c.reply = func(context.Context, *fasthttp.Request, *fasthttp.Response) error {
		return fmt.Errorf("%w: the certificate has expired", ErrNotSent)
	}
	s := startNode(t, c)
	for range 3 {
		s.do("POST", "/v1/send", "hp_live_x", "{}").refused(503, "the leader, n2, cannot be reached from this one", "nothing was done")
	}
	wantLogged := func(want int) {
		t.Helper()
		if log := s.log.String(); strings.Count(log, "the certificate has expired") != want {
			t.Errorf("want the cause logged %d times:\n%s", want, log)
		}
	}
	wantLogged(1)
	s.proxy.lastWarning.Add(-int64(unreachableLogInterval))
	s.do("GET", "/v1/jobs", "hp_live_x", "").refused(503, "cannot be reached")
	wantLogged(2)
	// The leader steps down while the request is being forwarded.
	c.change(func() {
		c.reply = func(context.Context, *fasthttp.Request, *fasthttp.Response) error {
			c.change(func() { c.standing.Leader = "" })
			return ErrNotSent
		}
	})
	s.do("GET", "/v1/jobs", "hp_live_x", "").refused(503, "no node leads")
}

// elected simulates an election: the old leader rejects the request, and the new one returns 404.
func elected(c *fakeCluster) func(context.Context, *fasthttp.Request, *fasthttp.Response) error {
	return func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error {
		if c.timesAsked()%2 == 0 {
			resp.SetStatusCode(503)
			resp.Header.Set(headerNotLeading, "true")
			c.change(func() { c.standing.Leader = "n3" })
			return nil
		}
		resp.SetStatusCode(404)
		resp.Header.SetContentType("application/json")
		resp.SetBodyString(`{"error":"not found"}`)
		resp.Header.Set("X-Request-Id", "x")
		return nil
	}
}

// startFollower starts a node whose engine never leads.
func startFollower(t testing.TB, c *fakeCluster) *testServer {
	return startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: 40 * time.Millisecond},
		func(o *engine.Options) { o.Replica = neverLeads{} })
}

// neverLeads opens logs of a node that is never elected.
type neverLeads struct{}

func (neverLeads) Prepare(vfs.FS, string) (string, error)        { return "", nil }
func (neverLeads) OpenLog(engine.LogOptions) (engine.Log, error) { return emptyLog{}, nil }
func (neverLeads) LeadsAlone() bool                              { return false }

// emptyLog is empty and rejects all appends.
type emptyLog struct{}

func (emptyLog) Replay(uint64, func(engine.Committed) error) error { return nil }
func (emptyLog) FirstIndex() uint64                                { return 0 }
func (emptyLog) Start() error                                      { return nil }
func (emptyLog) Append(uint64, []byte, any) error                  { return engine.ErrNotLeader }
func (emptyLog) AppendBatch(uint64, []engine.Proposal) error       { return engine.ErrNotLeader }
func (emptyLog) AppendLater(uint64, []byte, any) error             { return engine.ErrNotLeader }
func (emptyLog) MayDispatch() bool                                 { return false }
func (emptyLog) Release(uint64) error                              { return nil }
func (emptyLog) CopyTo(string, uint64) (uint64, error)             { return 0, nil }
func (emptyLog) MaxCommandBytes() int                              { return 1 << 20 }
func (emptyLog) Bytes() int64                                      { return 0 }
func (emptyLog) NoSpace() error                                    { return nil }
func (emptyLog) OldestProtocol() (int, string)                     { return engine.Protocol, "" }
func (emptyLog) Scrub(context.Context) error                       { return nil }
func (emptyLog) Close() error                                      { return nil }

// A follower is ready and serves stale reads itself.
func TestFollower(t *testing.T) {
	t.Parallel()
	c := following("n2")
	c.reply = func(context.Context, *fasthttp.Request, *fasthttp.Response) error { return ErrUnanswered }
	s := startFollower(t, c)
	a := s.do("GET", "/readyz", "", "").want(200)
	if node := a["node"].(map[string]any); a["accepting_sends"] != true || node["role"] != "follower" || node["leader_id"] != "n2" || node["leader_contact_ms"] != float64(20) {
		t.Errorf("%v", a)
	}
	stale := s.do("GET", "/v1/accounts?consistency=stale", adminToken, "")
	if stale.want(200); stale.header.Get(headerAge) != "20" || stale.header.Get(headerAppliedIndex) != "100" {
		t.Errorf("%v", stale.header)
	}
	if n := c.timesAsked(); n != 0 {
		t.Errorf("asked the leader %d times", n)
	}
	c.change(func() { c.standing.Leader = "" })
	s.do("GET", "/readyz", "", "").refused(503, "not ready", "no leader is known", "role follower")
	if page := s.do("GET", "/metrics", "", "").body; !strings.Contains(page, "harepost_accepting_sends 0\n") {
		t.Error("a node without a leader accepts sends")
	}
}

// If the engine returns ErrNotLeader, the request had no effect and waits for the next leader.
func TestRequestWaitsForLeaderAfterErrNotLeader(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startFollower(t, c)
	c.reply = func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error {
		resp.SetStatusCode(204)
		resp.Header.Set("X-Request-Id", "x")
		return nil
	}
	done := make(chan *response, 1)
	go func() { done <- s.do("POST", "/v1/accounts", adminToken, `{"name":"x"}`) }()
	a := <-done // no leader is elected
	a.refused(503, "no node leads")
	// A forwarded request is rejected, not forwarded again.
	peer := servePeers(t, s)
	c.change(func() { c.standing.Leader, c.term = "n2", 0 })
	resp := peer.do(t, "POST", "/v1/accounts", `{"name":"x"}`)
	if resp.StatusCode() != 503 || string(resp.Header.Peek(headerNotLeading)) != "true" || c.timesAsked() != 0 {
		t.Errorf("%d %s, asked %d times", resp.StatusCode(), resp.Body(), c.timesAsked())
	}
}

// A transfer waits for running requests. New requests wait and are forwarded to the next leader.
func TestHandOver(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startServer(t, Options{Dev: true, Cluster: c, NodeID: "n1", LeaderPatience: time.Minute}, nil)
	c.change(func() {
		c.transferring = func() {
			if n := s.proxy.running.Load(); n != 1 { // the transfer itself
				t.Errorf("%d requests are running", n)
			}
			c.change(func() { c.standing, c.term = following("n2").standing, 0 })
		}
		c.reply = func(_ context.Context, _ *fasthttp.Request, resp *fasthttp.Response) error {
			resp.SetStatusCode(404)
			resp.Header.SetContentType("application/json")
			resp.Header.Set("X-Request-Id", "x")
			resp.SetBodyString(`{"error":"not found"}`)
			return nil
		}
	})
	s.proxy.settle = time.Minute
	if s.proxy.enter() != nil { // simulate a running request
		t.Fatal("enter blocked without a transfer")
	}
	transferred, asked := make(chan *response, 1), make(chan *response, 1)
	go func() { transferred <- s.do("POST", "/v1/cluster/transfer", adminToken, "") }()
	eventually(t, "the transfer blocks requests", func() bool { return s.proxy.transferGate.Load() != nil })
	go func() { asked <- s.do("GET", "/v1/jobs/job_x", "hp_live_x", "") }()
	eventually(t, "the new one waits", func() bool { return s.proxy.waiting.Load() == 1 })
	if n := c.timesAsked(); n != 0 {
		t.Errorf("asked %d times", n)
	}
	s.proxy.running.Add(-1)
	if a := (<-transferred).want(200); a["leader_id"] != "n2" {
		t.Errorf("%v", a)
	}
	(<-asked).refused(404)
	if n := c.timesAsked(); n != 1 {
		t.Errorf("asked %d times", n)
	}
}

// A transfer waits for attempts in flight, which the next leader would repeat. Sends are accepted
// meanwhile.
func TestHandOverWaitsForAttempts(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	s.proxy.quiesce = time.Hour
	begun, proceed := make(chan struct{}), make(chan struct{})
	release := sync.OnceFunc(func() { close(proceed) })
	slow := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { close(begun); <-proceed }))
	t.Cleanup(slow.Close)
	t.Cleanup(release) // before the receiver is closed, which waits for it
	other := startReceiver(t, 200)
	key := s.account()
	id := s.sendOK(key, `{"target":"`+slow.URL+`"}`)
	<-begun
	c.change(func() {
		c.transferring = func() {
			if d := s.do("GET", "/v1/deliveries/"+id+"?consistency=stale", key, "").want(200); d["status"] != "delivered" {
				t.Errorf("leadership was transferred with an attempt in flight: %v", d)
			}
		}
	})
	s.do("POST", "/v1/cluster/transfer", adminToken, `{"node_id":"gone"}`).refused(404) // fails without waiting
	transferred, second := make(chan *response, 1), make(chan error, 1)
	go func() { transferred <- s.do("POST", "/v1/cluster/transfer", adminToken, `{"node_id":"needed"}`) }()
	eventually(t, "the transfer has started", s.proxy.transferring.Load)
	s.do("POST", "/v1/cluster/transfer", adminToken, "").refused(409, "already")
	go func() { second <- s.HandOver(t.Context(), "n2") }() // as on SIGTERM; waits for the first transfer
	next := s.sendOK(key, `{"target":"`+other.url+`"}`)
	release()
	(<-transferred).refused(409)
	if err := <-second; err != nil {
		t.Error(err)
	}
	s.awaitFinal(key, next)
}

func TestFailedHandOverResumesDeliveries(t *testing.T) {
	t.Parallel()
	c := leading()
	s := startNode(t, c)
	target := startReceiver(t, 200)
	works := func() {
		t.Helper()
		key := s.account()
		s.awaitFinal(key, s.sendOK(key, `{"target":"`+target.url+`"}`))
	}
	s.do("POST", "/v1/cluster/transfer", adminToken, `{"node_id":"needed"}`).refused(409)
	works()
	if err := s.HandOver(t.Context(), "gone"); !errors.Is(err, ErrNoNode) {
		t.Error(err)
	}
	works()
}
