package server

import (
	"io"
	"net/netip"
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

// The config file yields the same settings in every common encoding and layout.
func TestConfigFileIsReadInEveryForm(t *testing.T) {
	text := "# a comment\n\ndata-dir = data\nlisten = 127.0.0.1:1\nadmin-token = a#b\nlog-level = debug\ndev = true\nunix-socket = /run/é.sock\n"
	replaced := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }
	forms := map[string]string{
		"as documented":        text,
		"comments":             replaced("data\n", "data   # comment\n", "a#b", "a#b\t# a 'comment'", "127.0.0.1:1", "127.0.0.1:1 #"),
		"double quotes":        replaced("= data\n", "= \"data\"\n", "a#b", `"a#b"  # "comment"`, "127.0.0.1:1", `"127.0.0.1:1"`, "true", `"true"`),
		"single quotes":        replaced("= data\n", "= 'data'\n", "a#b", `'a#b'`),
		"CRLF":                 replaced("\n", "\r\n"),
		"CR":                   replaced("\n", "\r"),
		"empty lines":          replaced("\n", "\n \t\n\n"),
		"no blanks":            replaced(" = ", "="),
		"many blanks":          replaced("\n", " \t\n\t ", " = ", "\t=\u00a0 "),
		"no last line end":     strings.TrimSuffix(text, "\n"),
		"upper case":           replaced("data-dir", "DATA-DIR", "listen", "Listen", "debug", "DEBUG", "true", "TRUE"),
		"names as in Python":   replaced("data-dir", "data_dir", "admin-token", "admin_token"),
		"a mark at the start":  "\ufeff" + text,
		"PowerShell's Unicode": cmdtest.UTF16(text),
	}
	dir := t.TempDir()
	for form, text := range forms {
		file := filepath.Join(dir, "harepost.conf")
		cmdtest.WriteFile(t, file, []byte(text))
		c, err := ParseFlags("--config", file)
		if err != nil {
			t.Errorf("%s: %v", form, err)
			continue
		}
		if c.DataDir != "data" || c.Listen != "127.0.0.1:1" || c.AdminToken != "a#b" || c.LogLevel != "debug" || !c.Dev || c.UnixSocket != "/run/é.sock" {
			t.Errorf("%s: data-dir %q, listen %q, admin-token %q, log-level %q, dev %t, unix-socket %q",
				form, c.DataDir, c.Listen, c.AdminToken, c.LogLevel, c.Dev, c.UnixSocket)
		}
	}
}

// Unusual cluster settings are accepted with a warning.
func TestClusterWarnings(t *testing.T) {
	f := func(want []string, token string, args ...string) {
		t.Helper()
		c := mustParseServe(t, append([]string{"--data-dir", "x", "--node-id", "n1", "--cluster-addr", "127.0.0.1:7401"}, args...)...)
		if err := c.checkCluster(); err != nil {
			t.Fatal(err)
		}
		got := c.clusterWarnings(token)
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
	f(nil, "", certs...)
	f([]string{"no certificates"}, "a token of some length")
	f([]string{"like a cluster of 1"}, "", append(certs, "--bootstrap-expect", "2", "--join", "127.0.0.1:7402")...)
	f([]string{"like a cluster of 3", "may be guessed"}, "short", append(certs, "--bootstrap-expect", "4", "--join", "127.0.0.1:7402")...)
	f([]string{"only this node"}, "", append(certs, "--cluster-advertise", "n1.example:7401", "--bootstrap-expect", "3", "--join", "n1.example:7401")...)
}

func TestDurationFlagsAcceptDays(t *testing.T) {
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
