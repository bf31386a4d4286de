package e2e

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
)

func TestEveryNodeAcceptsLargestBatch(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	for i, n := range c.nodes {
		var lines strings.Builder
		for k := range 17 {
			fmt.Fprintf(&lines, `{"target":%q,"delay_ms":86400000,"idempotency_key":"%d-%d","body":"%s"}`+"\n", cmdtest.RefusingURL(), i, k, strings.Repeat("x", 900_000))
		}
		batch := lines.String()
		batch += strings.Repeat("\n", 16<<20-len(batch)) // to the largest size allowed
		before, _ := c.leader().clusterStatus()
		r := n.at(c.key).call(t, http.MethodPost, "/v1/send/batch", batch, "Content-Type: application/x-ndjson")
		if accepted := strings.Count(string(r.body), `"queue_id"`); r.status != http.StatusAccepted || accepted != 17 {
			t.Errorf("%s: %d, %d accepted: %.300s", n.ID, r.status, accepted, r.body)
		}
		leader := c.leader()
		after, _ := leader.clusterStatus()
		if by := r.header.Get("X-Harepost-Node"); before.Term == after.Term && by != leader.ID {
			t.Errorf("%s: accepted by %q, the leader is %s", n.ID, by, leader.ID)
		}
		// Once acknowledged, a send is in every node's response.
		page := c.nodes[(i+1)%3].at(c.key).page(t, url.Values{"limit": {"100"}})
		if want := 17 * (i + 1); len(page.Data) != want {
			t.Errorf("after %s: %d deliveries, want %d", n.ID, len(page.Data), want)
		}
	}
}

// Routes for other nodes are not reachable through the API, on any node.
func TestClientsCannotReachInternalRoutes(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	for _, n := range c.nodes {
		for _, target := range []string{
			"/internal/v1/who", "/v1/../internal/v1/who", "/v1/deliveries/..%2F..%2Finternal%2Fv1%2Fwho", "http://x/v1/keys/..%2F..%2Finternal%2Fv1%2Fhello",
		} {
			for _, head := range []string{"GET %s HTTP/1.1\r\nHost: x\r\n", "DELETE %s HTTP/1.0\r\nContent-Length: 2\r\n"} {
				conn, err := net.Dial("tcp", n.Address)
				if err != nil {
					t.Fatal(err)
				}
				conn.SetDeadline(time.Now().Add(time.Minute))
				_, err = fmt.Fprintf(conn, head+"Connection: close\r\n\r\n{}", target)
				response, readErr := io.ReadAll(conn)
				conn.Close()
				if err = errors.Join(err, readErr); err != nil {
					t.Fatal(err)
				}
				// 503: there was no leader for a moment.
				status := strings.SplitN(string(response)+"  ", " ", 3)[1]
				if !slices.Contains([]string{"400", "401", "404", "405", "503"}, status) || strings.Contains(string(response), "lives") {
					t.Errorf("%s: %q of %s gets\n%s", n.ID, head, target, response)
				}
			}
		}
	}
}

// stayingLine is the log line of a former leader that delays its exit for its successor.
const stayingLine = "staying as a follower"

// On SIGTERM a leader transfers leadership, and stays for two election timeouts before it exits.
// At worst, clients retry a request.
func TestLeaderTransfersLeadershipOnSIGTERM(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	const transferred = "leadership transferred"
	for try := 0; ; try++ {
		n := c.leader()
		began := time.Now()
		n.stop()
		took := time.Since(began)
		if !strings.Contains(n.logs(), "everything accepted is on disk") {
			t.Errorf("the log does not say that nothing is lost:\n%s", n.logs())
		}
		c.follower().at(worldAdminToken).call(t, http.MethodPost, "/v1/accounts", fmt.Sprintf(`{"name":"x%d"}`, try)).want(http.StatusCreated)
		if strings.Contains(n.logs(), transferred) {
			if took < 2*time.Second || !strings.Contains(n.logs(), stayingLine) {
				t.Errorf("the former leader exited after %s, without staying for its successor:\n%s", took, n.logs())
			}
			return
		}
		// On a busy machine it may have lost the leadership by itself, or no other node
		// may have taken over in time.
		if try == 4 {
			t.Fatalf("no log contains %q:\n%s", transferred, c.Output(clusterLogLines))
		}
		n.start()
	}
}

// A cluster's only node has no successor, and a follower has no leadership to transfer.
func TestNodeWithoutTransferDoesNotStayOnSIGTERM(t *testing.T) {
	t.Parallel()
	only := startTestCluster(t, 1).leader()
	only.stop()
	if logs := only.logs(); !strings.Contains(logs, "leadership transfer failed") || strings.Contains(logs, stayingLine) {
		t.Errorf("want a failed transfer, and no stay:\n%s", logs)
	}

	follower := startTestCluster(t, 3).follower()
	follower.stop()
	wasElected := strings.Contains(follower.logs(), "leadership transferred") // on a busy machine
	if !wasElected && strings.Contains(follower.logs(), stayingLine) {
		t.Errorf("a follower has stayed:\n%s", follower.logs())
	}
}

func TestRemovedNodeExitsWithItsOwnStatus(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	removed := c.follower()
	others := c.others(removed)
	// A repeated request may find it removed.
	if r := others[0].at(worldAdminToken).call(t, http.MethodDelete, "/v1/cluster/nodes/"+removed.ID, ""); r.status != http.StatusNoContent && r.status != http.StatusNotFound {
		t.Fatalf("%d %s", r.status, r.body)
	}
	if status := removed.wait(); status != exitExpelled || !strings.Contains(removed.logs(), "was removed from the cluster") {
		t.Errorf("exit status %d\n%s", status, removed.logs())
	}
	removed.startFails(t, "started again", exitExpelled, "--join")
	for _, n := range others {
		until(t, n.ID+" knows", func() (bool, string) {
			status, _ := n.clusterStatus()
			return len(status.Nodes) == 2, fmt.Sprint(status.Nodes)
		})
	}
}

func TestNodeWithoutMajorityIsAliveAndNotReady(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	for _, n := range c.nodes[:2] {
		n.Kill()
	}
	n := c.nodes[2]
	until(t, "the node is not ready", func() (bool, string) {
		status, text := n.request(http.MethodGet, "/readyz", "", "")
		var ready struct{ Detail string }
		err := json.Unmarshal([]byte(text), &ready)
		return err == nil && status == http.StatusServiceUnavailable && strings.Contains(ready.Detail, "no leader"), text
	})
	operator := n.at(worldAdminToken)
	operator.w.client = newAPIClient(t) // without retries
	r := operator.call(t, http.MethodPost, "/v1/accounts", `{"name":"x"}`)
	r.refused(http.StatusServiceUnavailable, "nothing was done")
	if r.header.Get("Retry-After") == "" {
		t.Errorf("no Retry-After: %v", r.header)
	}
	if status, text := n.request(http.MethodGet, "/healthz", "", ""); status != http.StatusOK {
		t.Errorf("healthz: %d %s", status, text)
	}
	n.stop()
}

func TestNodeThatWaitsForPeersSaysSo(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	first := c.nodes[0]
	first.launch()
	first.waitLog("waiting for other nodes")
	if r := runProcess(t, nil, "status", "--url", first.URL); r.Status == exitOK || !strings.Contains(r.Stdout+r.Stderr, "waits for the nodes of its --join") {
		t.Errorf("%+v", r)
	}
	c.start()
	c.createAccount()
}
