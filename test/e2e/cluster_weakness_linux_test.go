package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/internal/peerlink"
	"github.com/harepost/harepost/test/must"
)

// awaitReport waits until the leader's output of a command has all the texts. One that begins with ! must be absent.
func (c *testCluster) awaitReport(command string, texts ...string) {
	c.t.Helper()
	until(c.t, fmt.Sprintf("%s shows %q", command, texts), func() (bool, string) {
		args := append(strings.Fields(command), "--url", c.leader().URL)
		r := runProcess(c.t, []string{"HAREPOST_ADMIN_TOKEN=" + worldAdminToken}, args...)
		isWrong := slices.ContainsFunc(texts, func(text string) bool {
			text, isUnwanted := strings.CutPrefix(text, "!")
			return strings.Contains(r.Stdout, text) == isUnwanted
		})
		if isWrong {
			harnesstest.InjectDelay(200 * time.Millisecond) // each look costs a process
		}
		return !isWrong, r.Stdout + r.Stderr
	})
}

func TestClusterReportsWhatTheNextFailureWouldBreak(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	links := peerlink.Relay(t, c.Nodes)
	c.start()
	c.createAccount()
	c.awaitReport("cluster status", "1 node may fail now")
	c.awaitReport("status --json", `"verdict": "notice"`)

	followers := c.others(c.leader())
	from, to := followers[0], followers[1]
	links.Cut(from.Server, to.Server)
	c.awaitReport("status --json", "node_link_broken", "Node "+from.ID+" cannot connect to node "+to.ID, "!Node "+to.ID+" cannot")
	c.awaitReport("cluster status", "No node may fail now")
	links.Mend()
	c.awaitReport("cluster status", "1 node may fail now")

	to.Kill()
	c.awaitReport("status --json", "node_unreachable", "!node_link_broken")
	must.Equal(t, "status of the removal", runProcess(t, []string{"HAREPOST_ADMIN_TOKEN=" + worldAdminToken}, "cluster", "remove", to.ID, "--url", from.URL).Status, exitOK)
	c.awaitReport("status --json", "two_voters", "!node_unreachable")
}

func TestFollowerThatCannotConnectToLeaderIsNotReady(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	links := peerlink.Relay(t, c.Nodes)
	c.start()
	defer c.logsOnFailure()
	follower := c.others(c.leader())[0]
	awaitResponse := func(path string, status int, text string) {
		t.Helper()
		until(t, fmt.Sprintf("%s returns %d with %q", path, status, text), func() (bool, string) {
			got, body := follower.request("GET", path, "", "")
			return got == status && strings.Contains(body, text), body
		})
	}
	for _, other := range c.others(follower) { // a busy machine may cause an election
		links.Cut(follower.Server, other.Server)
	}
	awaitResponse("/readyz", 503, "cannot connect to the leader")
	awaitResponse("/metrics", 200, "\nharepost_accepting_sends 0\n")
	links.Mend()
	awaitResponse("/readyz", 200, `"accepting_sends":true`)
}

func TestClusterFindsDifferentSettingsBeforeAnElection(t *testing.T) {
	t.Parallel()
	c := newTestCluster(t, 3)
	const secret = "a-secret-of-32-characters-or-more"
	file := cmdtest.TempFile(t, secret+"\n")
	c.nodes[0].Flags = append(c.nodes[0].Flags, "--egress-allow", "10.0.0.0/8,192.168.0.0/16", "--retention-dead", "48h", "--svix-jwt-secret", secret)
	c.nodes[1].Flags = append(c.nodes[1].Flags, "--egress-allow", "192.168.0.0/16,10.0.0.0/8", "--retention-dead", "2880m", "--svix-jwt-secret-file", file)
	c.nodes[2].Flags = append(c.nodes[2].Flags, "--svix-jwt-secret", secret+"!", "--log-level", "debug")
	c.start()
	c.transfer(c.nodes[0])
	c.awaitReport("status --json", "Node n3 and the leader differ in --egress-allow, --retention-dead, --svix-jwt-secret, so", "!Node n2", "!"+secret)

	c.nodes[2].stop()
	c.nodes[2].Flags = append(c.nodes[2].Flags, "--egress-allow", "10.0.0.0/8,192.168.0.0/16", "--retention-dead", "48h", "--svix-jwt-secret", secret, "--bootstrap-expect", "1")
	c.start()
	c.awaitReport("status --json", "Node n3: It still has --bootstrap-expect 1", "!node_differs")
}

// inOwnNetwork runs the test again in a network namespace, and reports whether this is that run.
func inOwnNetwork(t *testing.T) bool {
	const variable = "HAREPOST_TEST_OWN_NETWORK"
	if os.Getenv(variable) != "" {
		changeNetwork(t, "link set lo up")
		return true
	}
	harnesstest.NeedMounts(t) // needs the same right
	harnesstest.Need(t, "ip")
	again := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
	again.Env = append(os.Environ(), variable+"=true", "HAREPOST_TEST_PROGRAM="+harnesstest.Program(t))
	again.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	if out, err := again.CombinedOutput(); err != nil {
		t.Errorf("%v:\n%s", err, out)
	}
	return false
}

func changeNetwork(t *testing.T, command string) {
	t.Helper()
	if out, err := exec.Command("ip", strings.Fields(command)...).CombinedOutput(); err != nil {
		t.Fatalf("ip %s: %v: %s", command, err, out)
	}
}

// Each node reaches the receivers in a subnet of its own, which stands for the gateway of its zone.
func TestLeaderThatCannotReachReceiversStepsDownOnce(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	var arrived atomic.Int64
	ln := listenLoopback(t, "0.0.0.0:80") // the namespace has only loopback
	receiver := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		arrived.Add(1)
	})}
	receiver.SetKeepAlivesEnabled(false)
	go receiver.Serve(ln)
	defer receiver.Close()

	c := newTestCluster(t, 3, "--trusted-accounts", "--allow-http-targets", "--egress-allow", "198.18.0.0/15")
	defer c.logsOnFailure()
	hosts := []string{"a.example.net", "b.example.net", "c.example.net"}
	subnet := func(n *serverProcess) string { return fmt.Sprintf("198.18.%d.", slices.Index(c.nodes, n)) }
	for _, n := range c.nodes {
		names := harnesstest.NameServer(t)
		for i, host := range hosts {
			must.NoError(t, names.SetType(host, "A", fmt.Sprint(subnet(n), i+1)))
		}
		n.Flags = append(n.Flags, "--dns-resolver", names.Addr())
		changeNetwork(t, "route add local "+subnet(n)+"0/24 dev lo src 127.0.0.1")
	}
	c.start()
	c.createAccount()
	sendToAll := func() {
		for _, host := range hosts {
			c.leader().at(c.key).queue(t, "http://"+host+"/", `"delivery":{"timeout_ms":1000,"max_attempts":25,"base_delay_ms":1000,"max_delay_ms":1000}`)
		}
	}
	awaitArrivals := func(n int64) { until(t, "the sends arrive", func() (bool, string) { return arrived.Load() == n, "" }) }
	dropPackets := func(n *serverProcess) {
		changeNetwork(t, "route add "+subnet(n)+"0/24 dev lo src 127.0.0.1")
		changeNetwork(t, "route del local "+subnet(n)+"0/24 dev lo")
	}
	sendToAll()
	awaitArrivals(3)

	first := c.leader()
	dropPackets(first)
	sendToAll()
	c.awaitReport("status --json", "Node "+first.ID+": Deliveries fail: several receivers")
	awaitArrivals(6)
	c.awaitReport("status --json", "Node "+first.ID+": It has given up the leadership", "!Deliveries fail")

	second := c.leader()
	dropPackets(second)
	sendToAll()
	c.awaitReport("status --json", "Node "+second.ID+": Deliveries fail")
	harnesstest.InjectDelay(17 * time.Second) // longer than the first leader has stayed
	must.Equal(t, "the leader", c.leader().ID, second.ID)
}
