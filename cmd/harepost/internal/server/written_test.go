package server

import (
	"context"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/harepost/harepost/bench/harness"
	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/test/cmdtest"
	"github.com/harepost/harepost/test/must"
)

// inNewDirectory changes to an empty directory, in which names may have quotes and colons.
func inNewDirectory(t *testing.T) {
	if runtime.GOOS == "windows" {
		t.Skip("no name has a quote or a colon on Windows")
	}
	t.Chdir(t.TempDir())
}

// startAndStop runs a server that stops as soon as it serves. It returns the exit status and the log.
func startAndStop(t *testing.T, args ...string) (int, string) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	var log harness.Output
	status := run(&terminal.Shell{Ctx: ctx, In: strings.NewReader(""), Out: io.Discard, Err: &log}, append([]string{"serve", "--listen", "127.0.0.1:0"}, args...))
	return status, log.String()
}

func TestServerNeverStartsEmptyWhereTheLiteralPathHasData(t *testing.T) {
	for _, form := range []string{`"%s"`, `'%s'`, "“%s”", "%s\r", "%s ", "%s # fast", "%s #2", `"%s`, "~/x", "${DATA}", "$(DATA)/x", `""`} {
		t.Run(form, func(t *testing.T) {
			inNewDirectory(t)
			meant := filepath.Join(t.TempDir(), "data")
			text := strings.Replace(form, "%s", meant, 1)
			must.NoError(t, os.MkdirAll(filepath.Join(text, datadir.WAL), 0o700))
			t.Setenv("HAREPOST_DATA_DIR", text)
			status, log := startAndStop(t)
			if status != exit.OK || !strings.Contains(log, "warning: HAREPOST_DATA_DIR ") || !datadir.Has(text, datadir.State) || datadir.HasData(meant) {
				t.Errorf("status %d: %s", status, log)
			}
		})
	}
}

func TestServerRefusesToStartEmptyAfterTheQuotesAreRemoved(t *testing.T) {
	for _, form := range []string{`"%s"`, `'%s'`, "%s\r"} {
		t.Run(form, func(t *testing.T) {
			inNewDirectory(t)
			meant := t.TempDir()
			former := strings.Replace(form, "%s", meant, 1)
			must.NoError(t, os.MkdirAll(filepath.Join(former, datadir.WAL), 0o700))
			t.Setenv("HAREPOST_DATA_DIR", meant)
			status, log := startAndStop(t)
			_, advice, found := strings.Cut(log, "with the server stopped, run `")
			if status != exit.Usage || !found || datadir.HasData(meant) {
				t.Fatalf("status %d: %s", status, log)
			}
			if strings.Contains(form, "\r") {
				return // the message shows it as an escape
			}
			advice, _, _ = strings.Cut(advice, "`")
			if out, err := exec.CommandContext(t.Context(), "sh", "-c", advice).CombinedOutput(); err != nil || !datadir.HasData(meant) {
				t.Fatalf("%s: %v: %s", advice, err, out)
			}
			if status, log := startAndStop(t); status != exit.OK || strings.Contains(log, "warning:") {
				t.Errorf("after the move: status %d: %s", status, log)
			}
		})
	}
}

func TestServerWarnsOfWhatACorrectionChanges(t *testing.T) {
	inNewDirectory(t)
	must.NoError(t, os.Mkdir(`"backups"`, 0o700))
	t.Setenv("HAREPOST_BACKUP_TO", "backups")
	t.Setenv("HAREPOST_ADMIN_TOKEN", `"a-token-that-is-long-enough"`)
	_, log := startAndStop(t, "--data-dir=data")
	for _, want := range []string{"HAREPOST_BACKUP_TO was taken literally", "revokes the operator tokens"} {
		if !strings.Contains(log, want) {
			t.Errorf("the log lacks %q:\n%s", want, log)
		}
	}
}

func TestQuotedDataDirIsUnquotedUnlessBothPlacesHaveData(t *testing.T) {
	inNewDirectory(t)
	meant := t.TempDir()
	quoted := `"` + meant + `"`
	t.Setenv("HAREPOST_DATA_DIR", quoted)
	must.NoError(t, os.MkdirAll(quoted, 0o700)) // as after its data has been moved
	if status, log := startAndStop(t); status != exit.OK || strings.Contains(log, "warning:") || !datadir.HasData(meant) || datadir.HasData(quoted) {
		t.Errorf("status %d: %s", status, log)
	}
	must.NoError(t, os.Mkdir(filepath.Join(quoted, datadir.WAL), 0o700))
	for _, args := range [][]string{nil, {"--data-dir", quoted}} {
		if status, log := startAndStop(t, args...); status != exit.Usage || !strings.Contains(log, "has data too") {
			t.Errorf("%q with data in both: status %d: %s", args, status, log)
		}
	}
	for _, dir := range []string{meant, "./" + quoted} {
		if status, log := startAndStop(t, "--data-dir", dir); status != exit.OK || strings.Contains(log, "warning:") {
			t.Errorf("--data-dir %s: status %d: %s", dir, status, log)
		}
	}
}

func TestPathThatWouldBeMisreadIsRefused(t *testing.T) {
	inNewDirectory(t)
	for arg, want := range map[string]string{
		"--data-dir=~/data":                "only a shell expands",
		`--data-dir=""`:                    "is empty",
		"--data-dir=s3://bucket":           "looks like a URL",
		"--unix-socket=unix:///run/a.sock": "looks like a URL",
		"--encryption-key-file=":           "is empty",
	} {
		flag, _, _ := strings.Cut(arg, "=")
		if _, err := ParseFlags(harness.Override([]string{"--data-dir=data", arg})...); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), flag) {
			t.Errorf("%s: %v; want %q", arg, err, want)
		}
	}
	if c := mustParseServe(t, "--data-dir=data", `--tls-cert="~/a.pem"`); !filepath.IsAbs(c.TLSCert) || strings.ContainsAny(c.TLSCert, `~"`) {
		t.Errorf("the certificate is %s", c.TLSCert)
	}
}

func TestBackupTargetIsNoLocalDirectoryByMistake(t *testing.T) {
	inNewDirectory(t)
	load := func(text string) (Config, error) {
		c, err := ParseFlags("--data-dir=data", "--backup-to="+text)
		if err != nil {
			return Config{}, err
		}
		return c.Load(io.Discard)
	}
	for text, want := range map[string]string{
		`"s3://bucket/p"`: "s3://bucket/p", "‘S3://bucket/p’\r": "s3://bucket/p", "\ufeffs3://bucket/p": "s3://bucket/p",
		`'backups'`: "backups", "./gs:/b": "gs:/b", "2026-01-01T03:00": "2026-01-01T03:00",
	} {
		cfg, err := load(text)
		must.NoError(t, err)
		must.Equal(t, text, cfg.backups.Target.Locate(""), want)
	}
	for text := range strings.FieldsSeq(`"s3://bucket/p s3://bucket/p" s3:/bucket s3:bucket s3//bucket s3;//bucket s3:\\bucket <s3://bucket> s3a://bucket gs://bucket gs:/bucket
		https://host/bucket https:/host file:///backups user@host:/backups arn:aws:s3:::bucket bucket.s3.amazonaws.com/p
		HAREPOST_BACKUP_TO=s3://bucket s3://$BUCKET/p $BACKUPS ${BACKUPS}/p ~/backups off False none`) {
		if _, err := load(text); err == nil || !strings.Contains(err.Error(), "--backup-to") {
			t.Errorf("%s: %v", text, err)
		}
	}
}

func TestBackupsInTheQuotedDirectoryAreReported(t *testing.T) {
	inNewDirectory(t)
	meant := t.TempDir()
	t.Setenv("HAREPOST_BACKUP_TO", `"`+meant+`"`)
	must.NoError(t, os.MkdirAll(`"`+meant+`"`, 0o700))
	if status, log := startAndStop(t, "--data-dir=data"); status != exit.OK || !strings.Contains(log, "HAREPOST_BACKUP_TO was taken literally") {
		t.Errorf("status %d: %s", status, log)
	}
	must.Equal(t, "the target", mustParseServe(t, "--data-dir=data", `--backup-to="`+meant+`"`).BackupTo, meant)
}

func TestQuotesInASecretsFileAreKeptWithAWarning(t *testing.T) {
	cfg, err := mustParseServe(t, "--data-dir=data", "--admin-token-file", cmdtest.TempFile(t, "\"hush-hush-hush-hush\" \r\n")).Load(io.Discard)
	must.NoError(t, err)
	var log strings.Builder
	(&Server{cfg: cfg, log: slog.New(slog.NewTextHandler(&log, nil))}).warnOfSecretFiles()
	if cfg.AdminToken != `"hush-hush-hush-hush"` || !strings.Contains(log.String(), "--admin-token-file has quotes") || strings.Contains(log.String(), "hush") {
		t.Errorf("the token is %q, and the log %s", cfg.AdminToken, &log)
	}
}

func TestNoPartOfAURLOrAddressIsDropped(t *testing.T) {
	for _, c := range []struct{ flag, scheme, used string }{
		{"--events-url", "https://", "path query"},
		{"--public-url", "https://", "path"},
		{"--egress-proxy", "http://", "user"},
		{"--portal-frame-ancestors", "https://", ""},
		{"--listen", "", ""}, {"--pprof", "", ""}, {"--dns-resolver", "", ""},
		{"--join", "", ""}, {"--cluster-addr", "", ""}, {"--cluster-advertise", "", ""},
	} {
		for part, text := range map[string]string{
			"none": "127.0.0.1:1", "user": "user:hush@127.0.0.1:1", "name": "user@127.0.0.1:1", "path": "127.0.0.1:1/a", "query": "127.0.0.1:1?a=b", "fragment": "127.0.0.1:1#a",
		} {
			args := []string{"--data-dir=data", "--node-id=a", "--cluster-addr=127.0.0.1:2", "--join-token=the-token-of-the-nodes", c.flag + "=" + c.scheme + text}
			_, err := mustParseServe(t, harness.Override(args)...).Load(io.Discard)
			if used := part == "none" || strings.Contains(c.used, strings.Replace(part, "name", "user", 1)); used != (err == nil) ||
				err != nil && (!strings.Contains(err.Error(), c.flag) || strings.Contains(err.Error(), "hush")) {
				t.Errorf("%s with %s: %v", c.flag, part, err)
			}
		}
	}
}
