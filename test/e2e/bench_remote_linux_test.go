package e2e

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/harepost/harepost/bench"
	"github.com/harepost/harepost/bench/report"
	"github.com/harepost/harepost/bench/scenario"
	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/harnesstest"
	"github.com/harepost/harepost/test/must"
)

// The addresses of the two network namespaces. The benchmark's has two, so that the server can be cut
// off from a receiver on the second and still respond to the first.
const (
	remoteServerHost = "10.95.0.1"
	benchHost        = "10.95.0.2"
	benchSecondHost  = "10.95.0.3"
)

// A remoteServer has the settings of docs/production.md, and runs in a network namespace of its own.
type remoteServer struct {
	t          *testing.T
	namespace  string // the argument of nsenter
	url, key   string
	caFile     string // trusts the server
	receiverCA string
	client     *client.Client
}

// startRemoteServer must be called in a namespace of inOwnNetwork.
func startRemoteServer(t *testing.T) *remoteServer {
	harnesstest.Need(t, "nsenter")
	holder := exec.Command("sleep", "600")
	holder.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET, Pdeathsig: syscall.SIGKILL}
	must.NoError(t, holder.Start())
	t.Cleanup(func() { holder.Process.Kill(); holder.Wait() })
	dir := t.TempDir()
	r := &remoteServer{
		t: t, namespace: fmt.Sprintf("--net=/proc/%d/ns/net", holder.Process.Pid),
		caFile: filepath.Join(dir, "server-ca.pem"), receiverCA: filepath.Join(dir, "receiver-ca.pem"),
	}
	changeNetwork(t, fmt.Sprintf("link add bench0 type veth peer name server0 netns %d", holder.Process.Pid))
	changeNetwork(t, "address add "+benchHost+"/24 dev bench0")
	changeNetwork(t, "address add "+benchSecondHost+"/24 dev bench0")
	changeNetwork(t, "link set bench0 up")
	r.changeNetwork("link set lo up")
	r.changeNetwork("address add " + remoteServerHost + "/24 dev server0")
	r.changeNetwork("link set server0 up")

	ca, files := cmdtest.NewAuthority(t), cmdtest.NewMountedSecret(t)
	files.Put(ca.PairFor(ca.Valid(remoteServerHost)))
	must.NoError(t, os.WriteFile(r.caFile, ca.PEM, 0o600))
	must.NoError(t, scenario.SaveReceiverCA(r.receiverCA))
	s := newServer(t, "--listen", remoteServerHost+":8443", "--tls-cert", files.Cert, "--tls-key", files.Key, "--admin-token", worldAdminToken,
		"--egress-allow", "10.0.0.0/8", "--restrict-endpoints", "--egress-ca", r.receiverCA)
	s.Program = append([]string{"nsenter", r.namespace}, s.Program...)
	s.start()
	r.url = s.URL

	h := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: ca.Pool()}, DisableKeepAlives: true}}
	admin, err := client.New(r.url, "", client.Options{HTTPClient: h, AdminToken: worldAdminToken})
	must.NoError(t, err)
	account, err := admin.CreateTrustedAccount(t.Context(), "loadtest")
	must.NoError(t, err)
	r.key = account.APIKey
	r.client, err = client.New(r.url, r.key, client.Options{HTTPClient: h})
	must.NoError(t, err)
	return r
}

func (r *remoteServer) changeNetwork(command string) {
	r.t.Helper()
	if out, err := exec.Command("nsenter", append([]string{r.namespace, "ip"}, strings.Fields(command)...)...).CombinedOutput(); err != nil {
		r.t.Fatalf("ip %s: %v: %s", command, err, out)
	}
}

// blockSecondHost makes the server's connections to benchSecondHost fail, as a firewall would.
func (r *remoteServer) blockSecondHost() { r.changeNetwork("route add unreachable " + benchSecondHost) }

// bench runs a short scenario against the server.
func (r *remoteServer) bench(name string, flags ...string) processResult {
	args := []string{"bench", name, "--quick", "--rounds=1", "--warmup=0s", "--duration=300ms", "--rate=50", "--connections=2",
		"--dir", r.t.TempDir(), "--url", r.url, "--api-key", r.key, "--ca", r.caFile}
	if name == "saas" {
		args = append(args, "--applications=3", "--receiver-ca", r.receiverCA)
	}
	return runProcess(r.t, nil, append(args, flags...)...)
}

// wantBenchTexts fails the test unless output has all the texts. One that begins with ! must be absent.
func wantBenchTexts(t *testing.T, output string, texts ...string) {
	t.Helper()
	unwrapped := strings.Join(strings.Fields(output), " ")
	for _, text := range texts {
		if text, isUnwanted := strings.CutPrefix(text, "!"); strings.Contains(unwrapped, text) == isUnwanted {
			t.Errorf("%q is present: %t\n%s", text, isUnwanted, output)
		}
	}
}

func TestBenchNeedsOnlyURLAndKeyForRemoteServer(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	r := startRemoteServer(t)
	check := func(got processResult, texts ...string) {
		t.Helper()
		if got.Status != exitOK {
			t.Errorf("status %d\n%s%s", got.Status, got.Stdout, got.Stderr)
		}
		wantBenchTexts(t, got.Stderr+got.Stdout, append(texts, "the receiver listens on "+benchHost)...)
	}
	check(r.bench("throughput", "--systems=forwarder,server"), "ran on different machines")
	check(r.bench("throughput", "--receiver-listen", "0.0.0.0"))
	check(r.bench("saas"), "!different machines") // it must approve its endpoints
	for app, err := range r.client.Apps(t.Context()) {
		t.Errorf("the application %q is left, %v", app.UID, err)
	}
}

func TestBenchStopsBeforeLoadWithRemoteServersCause(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	r := startRemoteServer(t)
	r.blockSecondHost()
	check := func(got processResult, texts ...string) {
		t.Helper()
		if got.Status != exitFailed || got.Stdout != "" {
			t.Errorf("status %d\n%s", got.Status, got.Stdout)
		}
		wantBenchTexts(t, got.Stderr, append(texts, "the test delivery", "!the generator alone", "!round 1")...)
	}
	check(r.bench("throughput", "--receiver-listen", benchSecondHost), "has recorded `connection_", "!--egress-allow")
	if page, err := r.client.DeliveriesPage(t.Context(), client.Filter{}); err != nil || len(page.Data) > 1 {
		t.Errorf("the server has %d deliveries, want only the test delivery: %v", len(page.Data), err)
	}
	check(r.bench("saas", "--receiver-listen", benchSecondHost), "has recorded `connection_", "!--egress-allow")
	check(r.bench("saas", "--receiver-listen", "127.0.0.1"), "out of the server's reach", "--egress-allow")
	check(r.bench("latency", "--receiver-listen", "127.0.0.1"), "--egress-allow 10.0.0.0/8,127.0.0.1/32", "this run saturates the server")
	check(r.bench("latency", "--receiver-listen", "127.0.0.1", "--saturation=100", "--shares=50"), "!saturates")
}

// progressHooks calls each function once, when a benchmark prints its key. The benchmark waits for it.
type progressHooks map[string]func()

func (h progressHooks) Write(line []byte) (int, error) {
	for text, hook := range h {
		if bytes.Contains(line, []byte(text)) {
			delete(h, text)
			hook()
		}
	}
	return len(line), nil
}

// runWithLosses runs a scenario in this process, which allows a short wait for missing sends. A
// hook must call blockSecondHost. It returns the values of the last round, and the text of the report.
func (r *remoteServer) runWithLosses(s bench.Scenario, hooks progressHooks) (map[string]float64, string) {
	t, o := r.t, s.Common()
	ca, err := os.ReadFile(r.caFile)
	must.NoError(t, err)
	o.Quick, o.Dir, o.Output = true, t.TempDir(), filepath.Join(t.TempDir(), "report.json")
	o.URL, o.Keys, o.CA, o.Systems, o.ReceiverListen = r.url, []string{r.key}, ca, []string{report.Server}, benchSecondHost
	o.Rounds, o.Warmup, o.Duration, o.ProbeWait = 1, new(time.Duration(0)), 300*time.Millisecond, cmdtest.Timeout
	o.DrainWait = 100 * time.Millisecond
	o.Child, o.Progress, o.Terminal = []string{harnesstest.Program(t), "bench", "child"}, hooks, true
	defer r.changeNetwork("route del " + benchSecondHost)
	var text strings.Builder
	if err := bench.Run(t.Context(), s, &text); !errors.Is(err, bench.ErrLost) {
		t.Fatalf("Run returned %v, want ErrLost\n%s", err, &text)
	}
	found, err := readReport(o.Output)
	must.NoError(t, err)
	return found.Rounds[len(found.Rounds)-1].Values, text.String()
}

func TestBenchCallsOnlyUnknownSendsLost(t *testing.T) {
	t.Parallel()
	if !inOwnNetwork(t) {
		return
	}
	r := startRemoteServer(t)
	sends := func(rate string, policy client.Policy) *scenario.Throughput {
		_, err := r.client.ChangeDefaultPolicy(t.Context(), policy)
		must.NoError(t, err)
		s := &scenario.Throughput{Connections: []int{64}}
		must.NoError(t, s.Rate.UnmarshalText([]byte(rate)))
		return s
	}
	wantAll := func(state string, v map[string]float64) {
		t.Helper()
		if v[state] != v[report.Lost] || v[report.MissingPending]+v[report.MissingFailed]+v[report.MissingUnknown] != v[state] {
			t.Errorf("want only %s: %v", state, v)
		}
	}
	const probed, asking = "has arrived", "asking the server"
	once := client.Policy{MaxAttempts: 1}

	values, text := r.runWithLosses(sends("50", once), progressHooks{probed: r.blockSecondHost, asking: r.awaitDeadLetters})
	wantAll(report.MissingFailed, values)
	wantBenchTexts(t, text, "0 pending", "missing (connection_", "!LOST", "lost 0 ")

	values, text = r.runWithLosses(sends("50", once), progressHooks{probed: r.blockSecondHost, asking: r.forgetDeliveries})
	wantAll(report.MissingUnknown, values)
	wantBenchTexts(t, text, fmt.Sprintf("ACKNOWLEDGED SENDS LOST: %g ", values[report.Lost]))

	messages := &scenario.SaaS{Applications: 3, Rate: 100, ReceiverCA: r.receiverCA}
	values, text = r.runWithLosses(messages, progressHooks{"starting": r.blockSecondHost})
	wantAll(report.MissingPending, values)
	wantBenchTexts(t, text, "!LOST")

	values, text = r.runWithLosses(sends("4000", client.Policy{MaxAttempts: 15, BaseDelayMS: 60_000, MaxDelayMS: 60_000}), progressHooks{probed: r.blockSecondHost})
	if sample := values[report.MissingPending]; values[report.Lost] <= 1000 || sample < 500 || sample > 1000 {
		t.Errorf("want a sample of the pending sends: %v", values)
	}
	wantBenchTexts(t, text, "0 failed, 0 unknown", "!LOST")
}

// awaitDeadLetters waits until no delivery is pending.
func (r *remoteServer) awaitDeadLetters() {
	until(r.t, "no delivery is pending", func() (bool, string) {
		page, err := r.client.DeliveriesPage(r.t.Context(), client.Filter{Status: "pending"})
		return err == nil && len(page.Data) == 0 && page.NextCursor == nil, fmt.Sprint(page, err)
	})
}

// forgetDeliveries purges all deliveries that have not arrived, as if the server had lost them.
func (r *remoteServer) forgetDeliveries() {
	r.awaitDeadLetters()
	ctx := cmdtest.Context(r.t)
	job, err := r.client.Purge(ctx, client.Bulk{All: true})
	must.NoError(r.t, err)
	_, err = r.client.WaitJob(ctx, job, nil)
	must.NoError(r.t, err)
	until(r.t, "no dead letter is left", func() (bool, string) {
		page, err := r.client.DeadLettersPage(ctx, client.Filter{})
		return err == nil && len(page.Data) == 0, fmt.Sprint(page, err)
	})
}
