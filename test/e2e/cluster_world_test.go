package e2e

import (
	"io"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
)

// A testCluster is a harness.Cluster whose nodes are killed when the test ends. Its methods fail
// the test on error.
type testCluster struct {
	*harness.Cluster
	t     testing.TB
	nodes []*serverProcess // Cluster.Nodes, in the same order
	key   string           // an account's API key
}

// newTestCluster returns a cluster that has not been started. Flags are for all nodes.
func newTestCluster(t testing.TB, nodes int, flags ...string) *testCluster {
	t.Helper()
	cluster, err := harness.NewCluster(harness.ClusterOptions{
		Program: []string{harnesstest.Program(t)}, Dir: t.TempDir(), Nodes: nodes, AdminToken: worldAdminToken,
		Flags: append([]string{"--dev", "--breaker-failures", "0"}, flags...),
	})
	if err != nil {
		t.Fatal(err)
	}
	c := &testCluster{Cluster: cluster, t: t}
	for _, n := range cluster.Nodes {
		c.nodes = append(c.nodes, c.wrap(n))
	}
	return c
}

// wrap returns the serverProcess for a current or future member of the cluster.
func (c *testCluster) wrap(n *harness.Server) *serverProcess {
	c.t.Cleanup(n.Kill)
	return &serverProcess{Server: n, URL: n.URL(), t: c.t, cluster: c.Cluster}
}

// startTestCluster starts a cluster and creates an account.
func startTestCluster(t testing.TB, nodes int, flags ...string) *testCluster {
	t.Helper()
	c := newTestCluster(t, nodes, flags...)
	c.start()
	c.createAccount()
	return c
}

// start starts all nodes that are not running.
func (c *testCluster) start() {
	c.t.Helper()
	if err := c.Cluster.Start(cmdtest.Context(c.t)); err != nil {
		c.t.Fatal(err)
	}
	for _, n := range c.nodes {
		n.URL = n.Server.URL() // nodes are on new addresses in some tests
	}
}

func (c *testCluster) createAccount() {
	c.t.Helper()
	account, err := c.Nodes[0].CreateAccount(cmdtest.Context(c.t), "test")
	if err != nil {
		c.t.Fatal(err)
	}
	c.key = account.APIKey
}

// leader waits until all available nodes agree on a leader, and returns it.
func (c *testCluster) leader() *serverProcess {
	c.t.Helper()
	leader, err := c.Leader(cmdtest.Context(c.t))
	if err != nil {
		c.t.Fatal(err)
	}
	return c.nodes[slices.Index(c.Nodes, leader)]
}

// follower returns an available node that is not the leader.
func (c *testCluster) follower() *serverProcess {
	c.t.Helper()
	followers := c.others(c.leader())
	if len(followers) == 0 {
		c.t.Fatal("no follower is available")
	}
	return followers[0]
}

// others returns the available nodes except one.
func (c *testCluster) others(except *serverProcess) []*serverProcess {
	return slices.DeleteFunc(slices.Clone(c.nodes), func(n *serverProcess) bool {
		return n == except || !n.Running() || n.Paused()
	})
}

// transfer makes a node the leader.
func (c *testCluster) transfer(to *serverProcess) {
	c.t.Helper()
	if err := c.Transfer(cmdtest.Context(c.t), to.Server); err != nil {
		c.t.Fatal(err)
	}
}

// catchUp waits until all available nodes have applied the leader's committed entries.
func (c *testCluster) catchUp() {
	c.t.Helper()
	if err := c.CaughtUp(cmdtest.Context(c.t)); err != nil {
		c.t.Fatal(err)
	}
}

// logsOnFailure prints the last logs of every node if the test has failed.
func (c *testCluster) logsOnFailure() {
	if c.t.Failed() {
		c.t.Log(c.Output(clusterLogLines))
	}
}

// clusterLogLines is how many lines of each node's log a failed test prints.
const clusterLogLines = 40

// clusterStatus returns the node's view of its cluster, or false if it does not respond.
func (s *serverProcess) clusterStatus() (status client.ClusterStatus, ok bool) {
	s.t.Helper()
	status, err := s.cluster.Status(cmdtest.Context(s.t), s.Server)
	return status, err == nil
}

// at returns a client of one node with the key of an account. It repeats requests that
// get a 503.
func (s *serverProcess) at(key string) *tenant {
	w := &world{t: s.t, server: s, client: retrying503(newAPIClient(s.t))}
	return &tenant{w: w, key: key}
}

// pause freezes the process until resume.
func (s *serverProcess) pause() {
	s.t.Helper()
	if err := s.Pause(); err != nil {
		s.t.Fatal(err)
	}
}

func (s *serverProcess) resume() {
	s.t.Helper()
	if err := s.Resume(); err != nil {
		s.t.Fatal(err)
	}
}

// retrying503 makes a client retry after a 503, because a cluster on a busy machine may hold an
// election at any time. The first request may have succeeded, so a send that must not be accepted
// twice needs an idempotency key.
func retrying503(client *http.Client) *http.Client {
	client.Transport = retryTransport{client.Transport}
	return client
}

type retryTransport struct{ http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (r retryTransport) RoundTrip(req *http.Request) (resp *http.Response, err error) {
	began, requests := time.Now(), 0
	err = harness.Poll(req.Context(), 20*time.Millisecond, func() (bool, error) {
		requests++
		resp, err = r.RoundTripper.RoundTrip(req)
		if err != nil || resp.StatusCode != http.StatusServiceUnavailable || time.Since(began) > cmdtest.Timeout {
			return true, err
		}
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if err == nil && req.GetBody != nil {
			req = req.Clone(req.Context())
			req.Body, err = req.GetBody()
		}
		return false, err
	})
	if err != nil {
		return nil, err
	}
	if requests > 1 {
		resp.Header.Set(repeatedHeader, "true")
	}
	return resp, nil
}

// repeatedHeader marks the response to a request that retryTransport has repeated.
const repeatedHeader = "Test-Repeated"

// wantCreated checks the response to a request that creates an object with a given name. A repeated
// request may find the object, because a leader that responds with 503 may still have committed it.
func (r reply) wantCreated() {
	r.t.Helper()
	if r.header.Get(repeatedHeader) == "" || r.status != http.StatusOK && r.status != http.StatusConflict {
		r.want(http.StatusCreated)
	}
}
