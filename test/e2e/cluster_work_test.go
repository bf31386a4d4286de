package e2e

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// Every node responds as if the cluster were one server.
func TestEveryNodeRespondsForCluster(t *testing.T) {
	t.Parallel()
	c := startTestCluster(t, 3)
	defer c.logsOnFailure()
	leader := c.leader()
	others := c.others(leader)
	var arrived atomic.Int64
	target := startReceiver(t, func(_ http.ResponseWriter, req *http.Request) {
		_, _ = io.Copy(io.Discard, req.Body) // an error ends the connection
		arrived.Add(1)
	}).URL() + "/in"

	t.Run("accounts, keys, domains", func(t *testing.T) {
		for i := range 9 {
			n, other := c.nodes[i%3], c.nodes[(i+1)%3]
			made := n.at(worldAdminToken).call(t, "POST", "/v1/accounts", fmt.Sprintf(`{"name":"a%d"}`, i)).want(http.StatusCreated)
			key := made["api_key"].(string)
			id := made["account_id"].(string)
			second := other.at(key).call(t, "POST", "/v1/keys", `{}`).want(http.StatusCreated)
			n.at(second["api_key"].(string)).call(t, "POST", "/v1/domains", `{"domain":"example.com"}`).wantCreated()
			other.at(key).call(t, "GET", "/v1/domains/example.com", "").want(http.StatusOK)
			n.at(key).call(t, "DELETE", "/v1/domains/example.com", "")
			if got := other.at(key).call(t, "GET", "/v1/domains/example.com", "").status; got != http.StatusNotFound {
				t.Errorf("a domain that another node has just deleted: %d", got)
			}
			n.at(worldAdminToken).call(t, "PATCH", "/v1/accounts/"+id, `{"suspended":true}`).want(http.StatusOK)
			if got := other.at(key).call(t, "POST", "/v1/send", sendBody(target, `"body":"x"`)).status; got != http.StatusForbidden {
				t.Errorf("a send of an account that another node has just suspended: %d", got)
			}
			n.at(worldAdminToken).call(t, "DELETE", "/v1/accounts/"+id, "")
			if got := other.at(key).call(t, "GET", "/v1/deliveries", "").status; got != http.StatusUnauthorized {
				t.Errorf("a key of an account that another node has just deleted: %d", got)
			}
		}
	})
	t.Run("a send is visible immediately", func(t *testing.T) {
		for i := range 30 {
			id := c.nodes[i%3].at(c.key).queue(t, target, `"body":"x"`)
			c.nodes[(i+1)%3].at(c.key).lookup(t, id)
		}
	})
	t.Run("large batches", func(t *testing.T) {
		before := arrived.Load()
		many := make([]string, 1000)
		for i := range many {
			many[i] = sendBody(target, fmt.Sprintf(`"body":"%d"`, i))
		}
		large := make([]string, 16)
		for i := range large {
			large[i] = sendBody(target, `"body":"`+strings.Repeat("x", 1<<20-300)+`"`)
		}
		for _, sends := range [][]string{many, large} {
			made := others[0].at(c.key).call(t, "POST", "/v1/send/batch", "["+strings.Join(sends, ",")+"]").want(http.StatusAccepted)
			for _, r := range made["results"].([]any) {
				if r.(map[string]any)["queue_id"] == nil {
					t.Fatalf("%v", r)
				}
			}
		}
		until(t, "all is delivered", func() (bool, string) {
			n := arrived.Load() - before
			return n >= int64(len(many)+len(large)), fmt.Sprint(n)
		})
	})
	t.Run("idempotency keys", func(t *testing.T) {
		ids := map[any]bool{}
		var mu sync.Mutex
		var senders sync.WaitGroup
		for i := range 12 {
			senders.Go(func() {
				made := c.nodes[i%3].at(c.key).call(t, "POST", "/v1/send", sendBody(target, `"body":"x","idempotency_key":"once"`)).want(http.StatusAccepted)
				mu.Lock()
				defer mu.Unlock()
				ids[made["queue_id"]] = true
			})
		}
		senders.Wait()
		if len(ids) != 1 {
			t.Errorf("one key made %d deliveries", len(ids))
		}
	})
	t.Run("clients that disconnect", func(t *testing.T) {
		for range 50 {
			conn, err := net.Dial("tcp", others[0].Address)
			if err != nil {
				t.Fatal(err)
			}
			fmt.Fprintf(conn, "POST /v1/send HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: 100000\r\n\r\n{", c.key)
			conn.Close()
			conn, err = net.Dial("tcp", others[0].Address)
			if err != nil {
				t.Fatal(err)
			}
			body := sendBody(target, `"body":"gone"`)
			fmt.Fprintf(conn, "POST /v1/send HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer %s\r\nContent-Length: %d\r\n\r\n%s", c.key, len(body), body)
			conn.Close()
		}
		others[0].at(c.key).queue(t, target, `"body":"x"`)
	})
	t.Run("stale reads", func(t *testing.T) {
		r := others[0].at(c.key).call(t, "GET", "/v1/deliveries?limit=1&consistency=stale", "")
		r.want(http.StatusOK)
		if r.header.Get("X-Harepost-Applied-Index") == "" {
			t.Errorf("a stale read does not return its log index: %v", r.header)
		}
	})
	t.Run("metrics", func(t *testing.T) {
		line := regexp.MustCompile(`^(#.*|[a-zA-Z_:][a-zA-Z0-9_:]*(\{([a-zA-Z_]+="([^"\\]|\\.)*"(, ?)?)+\})? (NaN|[+-]Inf|[-+0-9.eE]+))$`)
		if status, text := c.nodes[0].request(http.MethodPost, "/v1/cluster/snapshot", worldAdminToken, ""); status != http.StatusOK {
			t.Errorf("%d %s", status, text)
		}
		moved := map[string]bool{ // on any node
			"harepost_cluster_commit_duration_seconds_count": false, "harepost_cluster_snapshot_duration_seconds_count": false,
			"harepost_cluster_elections_won_total": false, `harepost_api_proxied_requests_total{outcome="answered"}`: false,
		}
		for _, n := range c.nodes {
			status, text := n.request(http.MethodGet, "/metrics", "", "")
			if status != http.StatusOK {
				t.Errorf("%s: %d", n.ID, status)
			}
			seen := map[string]bool{}
			for l := range strings.Lines(text) {
				l = strings.TrimSuffix(l, "\n")
				if l != "" && !line.MatchString(l) {
					t.Errorf("%s: %q", n.ID, l)
				}
				name, _, _ := strings.Cut(l, " ")
				if name != "#" && seen[l[:strings.LastIndex(l, " ")+1]] {
					t.Errorf("%s has %q twice", n.ID, name)
				}
				seen[l[:strings.LastIndex(l, " ")+1]] = true
				if _, ok := moved[name]; ok && !strings.HasSuffix(l, " 0") {
					moved[name] = true
				}
			}
			until(t, n.ID+" reports whether it is the leader", func() (bool, string) {
				_, text := n.request(http.MethodGet, "/metrics", "", "")
				return strings.Contains(text, "harepost_cluster_leads 1\n") == (n == c.leader()), text
			})
		}
		for name, ok := range moved {
			if !ok {
				t.Errorf("%s is 0 on every node", name)
			}
		}
	})
	t.Run("a single server restores a follower's backup", func(t *testing.T) {
		id := leader.at(c.key).queue(t, target, `"body":"x","delay_ms":3600000`)
		c.catchUp()
		file, data := filepath.Join(t.TempDir(), "b.tar"), filepath.Join(t.TempDir(), "restored")
		admin := user{t, []string{"HAREPOST_URL=" + others[1].URL, "HAREPOST_ADMIN_TOKEN=" + worldAdminToken}}
		admin.prints("as of log index", exitOK, "backup", file)
		admin.prints("sound", exitOK, "check", file)
		admin.prints("as of log index", exitOK, "restore", file, data)
		alone := startServer(t, "--dev", "--data-dir", data)
		w := &world{t: t, server: alone, client: newAPIClient(t)}
		own := &tenant{w: w, key: c.key}
		if h := own.lookup(t, id); h.Status != "queued" {
			t.Errorf("%s", h.text)
		}
		own.final(t, own.queue(t, target, `"body":"after"`))
		alone.stop()
	})
	t.Run("little is logged", func(t *testing.T) {
		for _, n := range c.nodes {
			text := n.logs()
			status, _ := n.clusterStatus()
			if lines := strings.Count(text, "\n"); lines > 40+10*int(status.Term) { // each election adds some lines
				t.Errorf("%s logged %d lines:\n%s", n.ID, lines, text)
			}
			if strings.Contains(text, `"level":"ERROR","msg":"raftstore`) || strings.Contains(text, c.key) || strings.Contains(text, worldAdminToken) {
				t.Errorf("%s logged an error or a secret:\n%s", n.ID, text)
			}
		}
	})
}

// forceElection causes an election in which a follower has the longest log. On a busy machine
// another node may still win.
func (c *testCluster) forceElection(follower *serverProcess) {
	c.t.Helper()
	leader := c.leader()
	if leader == follower || !follower.Running() {
		return
	}
	third := c.nodes[slices.IndexFunc(c.nodes, func(n *serverProcess) bool { return n != leader && n != follower })]
	third.Kill()
	leader.request(http.MethodPost, "/v1/accounts", worldAdminToken, `{"name":"missed by the third node"}`)
	leader.Kill()
	third.start()
	until(c.t, "the follower has ended or lost the election", func() (bool, string) {
		status, _ := third.clusterStatus()
		return !follower.Running() || status.Role == "leader", follower.logs()
	})
	leader.start()
}

// A node without the encryption keys works as a follower, but exits when it is elected.
func TestNodeWithoutEncryptionKeysExitsWhenElected(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "keys")
	r := runProcess(t, nil, "encryption-key", "--id", "k1")
	if r.Status != exitOK {
		t.Fatal(r.Stderr)
	}
	if err := os.WriteFile(file, []byte(r.Stdout), 0o600); err != nil {
		t.Fatal(err)
	}
	c := newTestCluster(t, 3)
	for _, n := range c.nodes[:2] {
		n.Flags = append(n.Flags, "--encryption-key-file", file)
	}
	c.start()
	n3 := c.nodes[2]
	if c.leader() == n3 { // nothing is encrypted yet
		c.transfer(c.nodes[0])
	}
	c.createAccount()
	got := make(chan string, 16)
	target := startReceiver(t, func(_ http.ResponseWriter, req *http.Request) {
		text, _ := io.ReadAll(req.Body) // a read error fails the comparison below
		got <- string(text)
	}).URL() + "/in"
	n3.at(c.key).queue(t, target, `"body":"a secret"`)
	if text := <-got; text != "a secret" {
		t.Errorf("%q arrived", text)
	}
	until(t, "n3 reports which keys it lacks", func() (bool, string) {
		if !n3.Running() { // it was elected before this request
			return true, ""
		}
		status, text := n3.request(http.MethodGet, "/readyz", "", "")
		return status == http.StatusServiceUnavailable && strings.Contains(text, "lacks keys of the encrypted data") &&
			strings.Contains(n3.logs(), "start it with the key file that the other nodes have"), text
	})
	until(t, "n3 has ended instead of becoming the leader", func() (bool, string) {
		c.forceElection(n3) // a transfer to it is refused
		return !n3.Running(), n3.logs()
	})
	if text := n3.logs(); !strings.Contains(text, "the data is encrypted") {
		t.Errorf("n3 exited with status %d:\n%s", n3.Process.ExitCode(), text)
	}
	c.leader().at(c.key).queue(t, target, `"body":"another"`)
	text := <-got
	for text == "a secret" { // its record may not have been replicated when the leader changed
		text = <-got
	}
	if text != "another" {
		t.Errorf("%q arrived", text)
	}
	n3.Flags = append(n3.Flags, "--encryption-key-file", file)
	n3.start()
	c.catchUp()
	until(t, "n3 is ready", func() (bool, string) {
		status, text := n3.request(http.MethodGet, "/readyz", "", "")
		return status == http.StatusOK, text
	})
}
