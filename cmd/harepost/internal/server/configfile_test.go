package server

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/test/cmdtest"
)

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

func TestConfigFileMayHaveSeveralSources(t *testing.T) {
	t.Parallel()
	c, err := ParseFlags("--config", cmdtest.TempFile(t, "data-dir = data\nsource = postgres://a:1,b:2/db?account=x # both\nsource = 'nats://c nats://d'\n"))
	if err != nil || strings.Join(c.Sources, "|") != "postgres://a:1,b:2/db?account=x|nats://c|nats://d" {
		t.Errorf("%q, %v", c.Sources, err)
	}
}

func TestMistypedConfigLineShowsNoSecret(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"source: postgres://u:hush@h/db?account=a", "source = 'postgres://u:hush@h", "admin-token hush=="} {
		if _, err := ParseFlags("--config", cmdtest.TempFile(t, line)); err == nil || !strings.Contains(err.Error(), "line 1") || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: %v", line, err)
		}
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
	if c, err := ParseFlags("--config", file); err != nil || c.DataDir != data {
		t.Errorf("without a former directory: %v, %v", c.DataDir, err)
	}
	if err := os.MkdirAll(filepath.Join(former, "wal"), 0o700); err != nil {
		t.Fatal(err)
	}
	status, _, stderr := runHere(t, "serve", "--config", file)
	if status != exit.Usage || !strings.Contains(stderr, strconv.Quote(data)) || !strings.Contains(stderr, strconv.Quote(former)) || !strings.Contains(stderr, "line 1") {
		t.Errorf("status %d\n%s", status, stderr)
	}
	if c, err := ParseFlags("--config", file, "--data-dir", "other"); err != nil || c.DataDir != "other" {
		t.Errorf("with another --data-dir: %v, %v", c.DataDir, err)
	}
	cmdtest.WriteFile(t, file, []byte("data-dir = \""+former+"\"\n"))
	if c, err := ParseFlags("--config", file); err != nil || c.DataDir != former {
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
	f(`line 2: there is no flag "retain-messages"; did you mean "retention-messages"?`, "data-dir = x\nretain-messages = 8760h\n")
	f(`there is no flag "lane-concurrency"; did you mean "destination-concurrency"?`, "lane-concurrency = 1\n")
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
	if c, err := ParseFlags("--config", file); err != nil || len(c.AdminToken) != 100_000 {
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

func TestAdviceNamesWhereASettingIsSet(t *testing.T) {
	with, without := cmdtest.TempFile(t, "data-dir = d\negress-allow = 10.0.0.0/8\n"), cmdtest.TempFile(t, "data-dir = d\n")
	want := func(advice string, args ...string) {
		t.Helper()
		c, err := ParseFlags(args...)
		if got := c.adviseSetting("egress-allow", "A,B"); err != nil || !strings.Contains(got, advice) {
			t.Errorf("%q: %q, %v; want %q", args, got, err, advice)
		}
	}
	want("--egress-allow A,B", "--data-dir", "d")
	want("`egress-allow = A,B` in "+with, "--config", with)
	want("`egress-allow = A,B` in "+without, "--config", without)
	want("--egress-allow A,B", "--config", with, "--egress-allow", "10.0.0.0/8")

	// ParseFlags ignores the environment.
	inImage := Cmd{setIn: map[string]settingSource{"data-dir": inEnvironment}}
	if got := inImage.adviseSetting("egress-allow", "A"); !strings.Contains(got, "HAREPOST_EGRESS_ALLOW=A") {
		t.Errorf("a server with its settings in variables: %s", got)
	}
	c := Cmd{Config: without, setIn: map[string]settingSource{"egress-allow": inEnvironment}}
	if got := c.adviseSetting("egress-allow", "A,B"); !strings.Contains(got, "HAREPOST_EGRESS_ALLOW=A,B") {
		t.Errorf("for a variable: %q", got)
	}
}
