package sources

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
	"github.com/harepost/harepost/test/svixuser"
)

func TestMain(m *testing.M) { cmdtest.MainLong(m) }

const adminToken = "operator-of-the-sources"

// until waits for a condition, which also describes what it has found.
func until(t *testing.T, what string, holds func() (bool, any)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	var found any
	if err := harness.Poll(ctx, 20*time.Millisecond, func() (ok bool, _ error) { ok, found = holds(); return ok, nil }); err != nil {
		t.Fatalf("waiting until %s: %+v", what, found)
	}
}

// An inbox is a receiver that notes which deliveries have brought each body.
type inbox struct {
	url string

	mu    sync.Mutex
	ids   map[string]map[string]bool
	order []string // of the first arrivals
}

func newInbox(t *testing.T) *inbox {
	in := &inbox{ids: map[string]map[string]bool{}}
	r, err := harness.NewReceiver("127.0.0.1", http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		text, err := io.ReadAll(req.Body)
		if err != nil {
			return // its sender was killed
		}
		in.mu.Lock()
		defer in.mu.Unlock()
		body := string(text)
		if in.ids[body] == nil {
			in.ids[body], in.order = map[string]bool{}, append(in.order, body)
		}
		in.ids[body][req.Header.Get("X-Harepost-Delivery")+req.Header.Get("Webhook-Id")] = true
	}))
	must.NoError(t, err)
	t.Cleanup(func() { must.NoError(t, r.Close()) })
	in.url = r.URL() + "/"
	return in
}

// send returns the JSON of a send to the inbox. more are further fields, each after a comma.
func (in *inbox) send(body any, more ...string) string {
	return fmt.Sprintf(`{"target":%q,"body":%v,"delivery":{"max_attempts":25}%s}`, in.url, body, strings.Join(more, ""))
}

// await returns the bodies in the order of their arrival, once there are n.
func (in *inbox) await(t *testing.T, n int) (bodies []string) {
	t.Helper()
	until(t, fmt.Sprint(n, " have arrived"), func() (bool, any) {
		in.mu.Lock()
		defer in.mu.Unlock()
		bodies = in.order
		return len(bodies) >= n, len(bodies)
	})
	return bodies
}

// counts returns the number of deliveries for each body.
func (in *inbox) counts() map[string]int {
	in.mu.Lock()
	defer in.mu.Unlock()
	return maps.Collect(func(yield func(string, int) bool) {
		for body, ids := range in.ids {
			yield(body, len(ids))
		}
	})
}

// serverFlags let the account "shop" send to an inbox.
var serverFlags = []string{"--trusted-accounts", "--egress-allow=127.0.0.1/32", svixuser.OwnEndpoints}

// A node is a server with the account "shop".
type node struct {
	*harness.Server
	t   *testing.T
	key string
	api *client.Client
}

func startNode(t *testing.T, flags ...string) *node {
	s, err := harness.NewServer([]string{harnesstest.Program(t)}, filepath.Join(t.TempDir(), "data"), append(flags, serverFlags...)...)
	must.NoError(t, err)
	s.AdminToken, s.Flags = adminToken, append(s.Flags, "--admin-token", adminToken)
	t.Cleanup(func() {
		if s.Kill(); t.Failed() {
			t.Log(s.Process.Stderr.Tail(30))
		}
	})
	must.NoError(t, s.Start(t.Context()))
	account, err := s.CreateAccount(t.Context(), "shop")
	must.NoError(t, err)
	return nodeOf(t, s, account.APIKey)
}

func nodeOf(t *testing.T, s *harness.Server, key string) *node {
	api, err := s.Client(key)
	must.NoError(t, err)
	t.Cleanup(api.CloseIdleConnections)
	return &node{s, t, key, api}
}

// addApp creates an application with an endpoint at the inbox.
func (n *node) addApp(uid string, in *inbox) {
	_, err := n.api.CreateApp(n.t.Context(), client.App{Name: uid, UID: uid})
	must.NoError(n.t, err)
	_, err = n.api.CreateEndpoint(n.t.Context(), uid, client.Endpoint{URL: in.url}, client.EndpointOptions{})
	must.NoError(n.t, err)
}

// awaitSource waits for a condition of the first source.
func (n *node) awaitSource(what string, holds func(*client.Source) bool) {
	n.t.Helper()
	until(n.t, "the source "+what, func() (bool, any) {
		sources, err := n.api.Sources(n.t.Context())
		return err == nil && holds(&sources[0]), fmt.Sprint(sources, err)
	})
}

func (n *node) awaitFailure(reason string) {
	n.t.Helper()
	n.awaitSource("fails with "+reason, func(s *client.Source) bool { return s.State == "failing" && strings.Contains(s.Reason, reason) })
}

// awaitIdle waits until the server has no pending delivery.
func (n *node) awaitIdle() {
	n.t.Helper()
	until(n.t, "nothing is pending", func() (bool, any) {
		for _, status := range []string{"retrying", "queued", "retrying"} {
			if page, err := n.api.DeliveriesPage(n.t.Context(), client.Filter{Status: status, Limit: 1}); err != nil || len(page.Data) > 0 {
				return false, fmt.Sprint(page, err)
			}
		}
		return true, nil
	})
}

// command returns a command of the operator.
func (n *node) command(line string) *exec.Cmd {
	cmd := exec.CommandContext(n.t.Context(), harnesstest.Program(n.t), strings.Fields(line)...)
	cmd.Env = append(harness.Environment(), "HAREPOST_URL="+n.URL(), "HAREPOST_ADMIN_TOKEN="+adminToken)
	return cmd
}

// run runs a command as the operator, and checks its exit status and parts of its output.
func (n *node) run(line string, status int, parts ...string) string {
	n.t.Helper()
	cmd := n.command(line)
	output, _ := cmd.CombinedOutput()
	for _, part := range append(parts, "") {
		if cmd.ProcessState.ExitCode() != status || !strings.Contains(string(output), part) {
			n.t.Fatalf("%s: %v, want %d and %q in\n%s", line, cmd.ProcessState, status, part, output)
		}
	}
	return string(output)
}
