package main

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/server"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
)

// Conflicting flags are refused before the data directory is created.
func TestServeRefusesContradictions(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	f := func(want string, args ...string) {
		t.Helper()
		data := filepath.Join(dir, "data")
		args = append([]string{"serve", "--data-dir", data}, args...)
		status, _, stderr := runHere(t, args...)
		if status != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("%q:\nstatus %d, stderr %q; want status 2 and %q", args, status, stderr, want)
		}
		if _, err := os.Stat(data); err == nil {
			t.Fatalf("%q made the data directory", args)
		}
	}
	f("add --dev-public", "--dev", "--listen", "0.0.0.0:0")
	f("add --dev-public", "--dev", "--listen", "[::]:0")
	f("add --dev-public", "--dev", "--listen", ":0")
	f("add --dev-public", "--dev", "--listen", "192.0.2.1:8080")
	f("add --dev-public", "--dev", "--listen", "example.com:8080")
	f("requires --dev", "--dev-public")
	f("--dev already includes", "--dev", "--open-signup")
	f("leave out --open-signup", "--trusted-accounts", "--open-signup")
	f("leave out --open-signup and --dev-public", "--trusted-accounts", "--dev", "--dev-public")
	f("is not HOST:PORT", "--listen", "8080")
	f("is not HOST:PORT", "--listen", "::1:8080:9")
	f("the port must be", "--listen", "127.0.0.1:http")
	f("the port must be", "--listen", "127.0.0.1:70000")
	f("the API needs an address", "--listen", "")
	f("must be used together", "--tls-cert", filepath.Join(dir, "cert.pem"))
	f("must be used together", "--tls-key", filepath.Join(dir, "key.pem"))
	f("requires --listen", "--listen", "", "--unix-socket", filepath.Join(dir, "s"), "--tls-cert", "a", "--tls-key", "b")
	f("--tls-cert: open", "--tls-cert", filepath.Join(dir, "cert.pem"), "--tls-key", filepath.Join(dir, "key.pem"))
	f("is not loopback", "--pprof", "0.0.0.0:6060")
	f("is not loopback", "--pprof", ":6060")
	f("is not a CIDR", "--egress-allow", "10.0.0.0/8,nonsense")
	f("is not a CIDR", "--egress-allow", "10.0.0.0/33")
	f("is not a CIDR", "--egress-allow", "fe80::1%eth0")
	f("did you mean 10.0.0.0/8", "--egress-allow", "10.0.0.1/8")
	f("no such file", "--egress-ca", filepath.Join(dir, "absent.pem"))
	f("--egress-proxy \"http://proxy\" has no port", "--egress-proxy", "http://u:secret@proxy")
	f("not an http:// URL", "--egress-proxy", "socks5://proxy:1080")
	f("requires --egress-proxy", "--egress-proxy-dns")
	f("must be an IP address", "--dns-resolver", "dns.example.com:53")
	f("is not HOST:PORT", "--dns-resolver", "127.0.0.1")
	f("must be at least 100ms", "--drain-timeout", "0s")
	f("must be at least 0s", "--drain-delay=-1s")
	f("must not be negative", "--rate-limit=-1")
	f("must be above 0", "--max-in-flight", "0")
	f("must be above 0", "--max-labels", "0")
	f("must be at most 256", "--max-labels", "257")
	f("must be at most 1000", "--max-headers", "1001")
	f("must be at most 16777216", "--max-request-bytes", "16777217")
	f("must be at most 50000", "--max-batch-sends", "50001")
	f("to fit the largest request", "--max-body-bytes-in-flight", "16777215")
	f("to fit the largest request", "--max-account-body-bytes-in-flight", "0")
	f("must not exceed --max-in-flight", "--destination-concurrency", "100", "--max-in-flight", "10")
	f("is a cluster flag and requires --node-id", "--join", "127.0.0.1:7401")
	f("is a cluster flag and requires --node-id", "--bootstrap-expect", "3")
	f("is a cluster flag and requires --node-id", "--cluster-addr", "127.0.0.1:7401")
	f("requires --cluster-addr", "--node-id", "n1")
	node := func(args ...string) []string {
		return append([]string{"--node-id", "n1", "--cluster-addr", "127.0.0.1:0"}, args...)
	}
	f("of a-z, 0-9 and -", "--node-id", "N1", "--cluster-addr", "127.0.0.1:0")
	f("of a-z, 0-9 and -", "--node-id=-n1", "--cluster-addr", "127.0.0.1:0")
	f("set --cluster-cert, --cluster-key and --cluster-ca", "--node-id", "n1", "--cluster-addr", "192.0.2.1:7401")
	f("set --cluster-cert, --cluster-key and --cluster-ca", "--node-id", "n1", "--cluster-addr", "0.0.0.0:7401", "--cluster-advertise", "n1.example:7401")
	f("set --cluster-advertise", "--node-id", "n1", "--cluster-addr", "0.0.0.0:7401")
	f("set --cluster-advertise", "--node-id", "n1", "--cluster-addr", ":7401")
	f("must be a specific host and port", node("--cluster-advertise", "0.0.0.0:7401")...)
	f("is not HOST:PORT", node("--cluster-advertise", "n1")...)
	f("must be used together", node("--cluster-cert", "a")...)
	f("must be used together", node("--cluster-cert", "a", "--cluster-key", "b")...)
	f("needs other nodes", node("--bootstrap-expect", "3")...)
	f("from 0 to 9", node("--bootstrap-expect", "10", "--join", "127.0.0.1:7402")...)
	f("requires --join-token", node("--join", "127.0.0.1:7402")...)
	f("is not HOST:PORT", node("--join", "127.0.0.1:7402,n3", "--join-token", "t")...)
	f("cannot be used together", node("--join", "127.0.0.1:7402", "--join-token", "t", "--join-token-file", "f")...)
	f("--join-token-file: open", node("--join", "127.0.0.1:7402", "--join-token-file", filepath.Join(dir, "absent"))...)
	f("must be at least 100ms", node("--election-timeout", "99ms")...)
	f("--cluster-entry-bytes is a cluster flag", "--cluster-entry-bytes", "65536")
	f("--cluster-entries-in-flight is a cluster flag", "--cluster-entries-in-flight", "8")
	f("--cluster-entry-bytes must be from 4096 to 4194304", node("--cluster-entry-bytes", "4095")...)
	f("--cluster-entry-bytes must be from 4096 to 4194304", node("--cluster-entry-bytes", "4194305")...)
	f("--cluster-entries-in-flight must be from 1 to 64", node("--cluster-entries-in-flight", "0")...)
	f("--cluster-entries-in-flight must be from 1 to 64", node("--cluster-entries-in-flight", "65")...)
	f("must be one of", "--log-level", "loud")
	f("must be one of", "--log-format", "xml")
	f("invalid duration", "--drain-timeout", "soon")
	f("expected a valid", "--rate-limit", "many")
}

func TestServeNeedsADataDirectory(t *testing.T) {
	t.Parallel()
	status, _, stderr := runHere(t, "serve")
	if status != exit.Usage || !strings.Contains(stderr, "--data-dir") {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}

func TestEgressCAMustHoldACertificate(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(file, []byte("not a certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	status, _, stderr := runHere(t, "serve", "--data-dir", t.TempDir(), "--egress-ca", file)
	if status != exit.Usage || !strings.Contains(stderr, "contains no certificate") {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}

func TestSettingPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "harepost.conf")
	text := "# a comment\n\n data-dir = /from/file\nrate-limit=7\n drain-timeout = 9s \nallow-http-targets = true\negress-allow = 10.0.0.0/8, 192.0.2.0/24\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("HAREPOST_RATE_LIMIT", "8")
	t.Setenv("HAREPOST_DRAIN_TIMEOUT", "10s")
	c := parsedServe(t, "serve", "--config", file, "--drain-timeout", "11s")
	if c.DataDir != "/from/file" || !c.AllowHTTPTargets || len(c.EgressAllow) != 2 {
		t.Errorf("from the file: %+v", c)
	}
	if c.RateLimit != 8 {
		t.Errorf("rate limit %d: the environment must override the file", c.RateLimit)
	}
	if c.DrainTimeout != 11*time.Second {
		t.Errorf("drain timeout %s: the command line must override the environment and the file", c.DrainTimeout)
	}
	if c.LaneConcurrency != 160 {
		t.Errorf("lane concurrency %d, want the default", c.LaneConcurrency)
	}

	t.Setenv("HAREPOST_CONFIG", file)
	if c := parsedServe(t, "serve"); c.DataDir != "/from/file" {
		t.Errorf("HAREPOST_CONFIG was not read: %+v", c)
	}
}

// An earlier release read a trailing comment as part of the directory name and stored its data
// there.
func TestServeRefusesDataDirWhoseDataIsUnderFormerName(t *testing.T) {
	t.Parallel()
	data := filepath.Join(t.TempDir(), "data")
	former := data + "   # on the fast disk"
	file := filepath.Join(t.TempDir(), "harepost.conf")
	cmdtest.WriteFile(t, file, []byte("data-dir = "+former+"\n"))
	if c, err := server.ParseFlags("--config", file); err != nil || c.DataDir != data {
		t.Errorf("without a former directory: %v, %v", c.DataDir, err)
	}
	if err := os.MkdirAll(filepath.Join(former, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	status, _, stderr := runHere(t, "serve", "--config", file)
	if status != exit.Usage || !strings.Contains(stderr, strconv.Quote(data)) || !strings.Contains(stderr, strconv.Quote(former)) || !strings.Contains(stderr, "line 1") {
		t.Errorf("status %d\n%s", status, stderr)
	}
	if c, err := server.ParseFlags("--config", file, "--data-dir", "other"); err != nil || c.DataDir != "other" {
		t.Errorf("with another --data-dir: %v, %v", c.DataDir, err)
	}
	cmdtest.WriteFile(t, file, []byte("data-dir = \""+former+"\"\n"))
	if c, err := server.ParseFlags("--config", file); err != nil || c.DataDir != former {
		t.Errorf("with the former name in quotes: %v, %v", c.DataDir, err)
	}
}

func TestConfigFileMistakesAreNamedByLine(t *testing.T) {
	t.Parallel()
	f := func(want, text string) {
		t.Helper()
		file := filepath.Join(t.TempDir(), "harepost.conf")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		status, _, stderr := runHere(t, "serve", "--config", file)
		if status != exit.Usage || !strings.Contains(stderr, want) || !strings.Contains(stderr, "--config "+file) {
			t.Errorf("%q: status %d, stderr %q; want %q", text, status, stderr, want)
		}
	}
	f(`line 2: there is no flag "listne"`, "data-dir = x\nlistne = 127.0.0.1:1\n")
	f("line 1 is not", "data-dir\n")
	f("line 3: data-dir is set twice", "data-dir = x\n\ndata-dir = y\n")
	f(`there is no flag "config"`, "config = other\n")
	f("line 2: drain-timeout: ", "data-dir = x\ndrain-timeout = soon\n")
	f("invalid duration", "data-dir = x\ndrain-timeout = soon\n")
	f("line 1: rate-limit: ", "rate-limit = many\ndata-dir = x\n")
	f("line 2: dev: ", "data-dir = x\ndev = perhaps\n")
	f(`line 2: log-level: it must be one of debug, info, warn, error, not "loud"`, "data-dir = x\nlog-level = loud\n")
	f(`line 2: listen: the closing " is missing in "127.0.0.1:1`, "data-dir = x\nlisten = \"127.0.0.1:1\n")
	f(`line 1: egress-allow: , "10.0.0.0/8" follows the closing quote`, `egress-allow = "192.0.2.0/24", "10.0.0.0/8" # both`)

	// A line may be as long as the file.
	file := filepath.Join(t.TempDir(), "harepost.conf")
	cmdtest.WriteFile(t, file, []byte("data-dir = x\nadmin-token = "+strings.Repeat("x", 100_000)))
	if c, err := server.ParseFlags("--config", file); err != nil || len(c.AdminToken) != 100_000 {
		t.Errorf("a long line: %.200v", err)
	}
	cmdtest.WriteFile(t, file, make([]byte, 1<<20+1))
	if status, _, stderr := runHere(t, "serve", "--config", file); status != exit.Usage || !strings.Contains(stderr, "is larger than 1048576 bytes") {
		t.Errorf("a large file: status %d, %.200s", status, stderr)
	}

	status, _, stderr := runHere(t, "serve", "--config", filepath.Join(t.TempDir(), "absent"))
	if status != exit.Usage || !strings.Contains(stderr, "--config") {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}

// A signal may come while the data directory is being recovered.
func TestSignalBeforeServingDrains(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for range 5 {
		var out, errs harness.Output
		sh := &terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: &out, Err: &errs}
		status := run(sh, []string{"serve", "--dev", "--data-dir", filepath.Join(t.TempDir(), "data"), "--listen", "127.0.0.1:0"})
		if status != exit.OK || !strings.Contains(errs.String(), "everything accepted is on disk") {
			t.Fatalf("status %d\n%s", status, errs.String())
		}
	}
}

// A standalone server refuses the data directory of a cluster node.
func TestStandaloneServerRefusesNodeDirectory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, datadir.Cluster), 0o700); err != nil {
		t.Fatal(err)
	}
	status, _, stderr := runHere(t, "serve", "--data-dir", dir, "--listen", "127.0.0.1:0")
	if status != exit.Failed || !strings.Contains(stderr, "harepost cluster detach") || !strings.Contains(stderr, "--node-id") {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}

func TestNodeWaitingForPeersExitsOnSIGTERM(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var out, logs harness.Output
	done := make(chan int, 1)
	go func() {
		done <- run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: &out, Err: &logs}, []string{
			"serve", "--dev", "--node-id", "n1", "--cluster-addr", "127.0.0.1:0", "--bootstrap-expect", "3",
			"--join", ln.Addr().String(), "--data-dir", t.TempDir(), "--listen", "127.0.0.1:0",
		})
	}()
	cmdtest.Eventually(t, "waiting for other nodes", logs.String)
	cancel()
	if status := <-done; status != exit.OK || !strings.Contains(logs.String(), "stopped by a signal while waiting") {
		t.Errorf("exit status %d\n%s", status, logs.String())
	}
}

func TestServeRefusesContradictingEventFlags(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		args = append([]string{"serve", "--data-dir", filepath.Join(t.TempDir(), "data")}, args...)
		if status, _, stderr := runHere(t, args...); status != exit.Usage || !strings.Contains(stderr, want) {
			t.Errorf("%q: status %d, stderr %q; want status 2 and %q", args, status, stderr, want)
		}
	}
	const url = "--events-url=https://ops.example.com/harepost"
	f("--events-url: only https", "--events-url=http://ops.example.com/")
	f("--events-url: it does not begin with https://", "--events-url=ops.example.com")
	f("require --events-url", "--events-secret=whsec_x")
	f("cannot be used together", url, "--events-secret=whsec_x", "--events-secret-file=x")
	f("--events-secret: it is not", url, "--events-secret=whsec_x")
	f("--events-secret-file: open", url, "--events-secret-file="+filepath.Join(t.TempDir(), "absent"))
	f("in ascending order", "--events-failing-after=6h,1h")
	f("in ascending order", "--events-failing-after=0s,1h")
	f("in ascending order", "--events-failing-after=soon")
	f("must not be negative", "--events-lag=-1s")
	f("must not be negative", "--events-dead-letters=-1")
}
