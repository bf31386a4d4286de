package server

import (
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

func mustParseServe(t *testing.T, args ...string) *Cmd {
	t.Helper()
	c, err := ParseFlags(args...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func TestDevAllowsLoopbackAndNothingElse(t *testing.T) {
	c := mustParseServe(t, "--data-dir", "x", "--dev", "--egress-allow", "10.1.2.3, 10.4.0.0/16")
	cfg, err := c.Load(io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	f := func(address string, want bool) {
		t.Helper()
		ip := netip.MustParseAddr(address)
		if got := slices.ContainsFunc(cfg.egressAllow, func(p netip.Prefix) bool { return p.Contains(ip) }); got != want {
			t.Errorf("%s allowed: %v, want %v", address, got, want)
		}
	}
	f("127.0.0.1", true)
	f("127.255.255.255", true)
	f("::1", true)
	f("10.1.2.3", true)
	f("10.1.2.4", false)
	f("10.4.255.255", true)
	f("10.5.0.0", false)
	f("0.0.0.0", false)
	f("169.254.169.254", false)
}

// Unusual cluster settings are accepted with a warning.
func TestClusterWarnings(t *testing.T) {
	f := func(want []string, args ...string) {
		t.Helper()
		c := mustParseServe(t, append([]string{"--data-dir", "x", "--node-id", "n1", "--cluster-addr", "127.0.0.1:7401"}, args...)...)
		if err := c.checkCluster(); err != nil {
			t.Fatal(err)
		}
		got := c.clusterWarnings()
		if len(got) != len(want) {
			t.Fatalf("%q, want %q", got, want)
		}
		for i := range want {
			if !strings.Contains(got[i], want[i]) {
				t.Errorf("%q, want %q", got[i], want[i])
			}
		}
	}
	certs := []string{"--cluster-cert", "a", "--cluster-key", "b", "--cluster-ca", "c"}
	f(nil, certs...)
	f([]string{"no certificates"})
	f([]string{"like a cluster of 1"}, append(certs, "--bootstrap-expect", "2", "--join", "127.0.0.1:7402")...)
	f([]string{"like a cluster of 3"}, append(certs, "--bootstrap-expect", "4", "--join", "127.0.0.1:7402")...)
	f([]string{"only this node"}, append(certs, "--cluster-advertise", "n1.example:7401", "--bootstrap-expect", "3", "--join", "n1.example:7401")...)
}

func TestDurationFlagsAcceptDays(t *testing.T) {
	if c := mustParseServe(t, "--data-dir", "x"); c.RetentionDead != 0 {
		t.Errorf("--retention-dead is %s by default", c.RetentionDead)
	}
	if c := mustParseServe(t, "--data-dir", "x", "--retention-dead", "90d"); c.RetentionDead != 90*24*time.Hour {
		t.Errorf("--retention-dead 90d: %s", c.RetentionDead)
	}
}

func TestAdminTokenErrorsNameTheFlag(t *testing.T) {
	f := func(want string, args ...string) {
		t.Helper()
		c := mustParseServe(t, append(args, "--data-dir", t.TempDir())...)
		_, err := c.Load(t.Output())
		if exit.StatusOf(err) != exit.Usage || !strings.HasPrefix(err.Error(), "--admin-token") ||
			!strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: error %v, want the flag and %q, without the token", args, err, want)
		}
	}
	f("only white space", "--admin-token", " \n")
	f("line break", "--admin-token", "s3cret\ns3cret")
	f("line break", "--admin-token-file", cmdtest.TempFile(t, "s3cret\ns3cret"))
	f("is empty", "--admin-token-file", cmdtest.TempFile(t, "\n"))
	f("-file: open", "--admin-token-file", filepath.Join(t.TempDir(), "absent"))
	f("cannot be used together", "--admin-token", "s3cret", "--admin-token-file", cmdtest.TempFile(t, "s3cret"))
}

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
	f("not an http://, socks5:// or socks5h:// URL", "--egress-proxy", "socks4://proxy:1080")
	f("--egress-proxy-bypass requires --egress-proxy", "--egress-proxy-bypass", "example.com")
	f(`--egress-proxy-bypass "10.*" is not`, "--egress-proxy", "socks5://proxy:1080", "--egress-proxy-bypass", "example.com, 10.*")
	f("requires --egress-proxy", "--egress-proxy-dns")
	f("must be an IP address", "--dns-resolver", "dns.example.com:53")
	f("is not HOST:PORT", "--dns-resolver", "127.0.0.1")
	f("must be at least 100ms", "--drain-timeout", "0s")
	f("must be at least 0s", "--drain-delay=-1s")
	f("must not be negative", "--rate-limit=-1")
	f("must be above 0", "--max-in-flight", "0")
	f("must be above 0", "--max-payload-bytes-in-flight", "0")
	f("must be above 0", "--duplicate-filter-bytes", "0")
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
	if status != exit.Usage || !strings.Contains(stderr, "has no PEM text") {
		t.Errorf("status %d, stderr %q", status, stderr)
	}
}
