package server

import (
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/harepost/harepost/test/must"
)

func TestWrongBackupFlagsAreExplained(t *testing.T) {
	for flag, want := range map[string]string{
		"--backup-to=data/backups":     "is inside --data-dir",
		"--backup-to=./data/":          "is inside --data-dir",
		"--backup-to=gs://bucket":      "--backup-to: it must be a directory or s3://",
		"--backup-schedule=24h":        `--backup-schedule "24h": it must have 5 fields`,
		"--backup-keep-last=0":         "--backup-keep-last must be from 1 to 10000, not 0",
		"--backup-keep-weeks=-1":       "--backup-keep-weeks must be from 0",
		"--backup-keep-logs=0":         "--backup-keep-logs must be from 1 to 10000, not 0",
		"--backup-keep-logs=10001":     "--backup-keep-logs must be from 1 to 10000, not 10001",
		"--backup-log-interval=999ms":  "--backup-log-interval must be from 1s to 1h, or 0",
		"--backup-log-interval=61m":    "--backup-log-interval must be from 1s to 1h, or 0",
		"--backup-log-interval=-5s":    "--backup-log-interval must be from 1s to 1h, or 0",
		"--backup-schedule=0 0 30 2 *": "it would never run",
	} {
		if _, err := mustParseServe(t, "--data-dir", "data", flag).Load(io.Discard); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v; want %q", flag, err, want)
		}
	}
	if _, err := mustParseServe(t, "--data-dir", "data", "--backup-to", "data-backups").Load(io.Discard); err != nil {
		t.Errorf("a directory beside the data: %v", err)
	}
}

func TestSettingsOfTheShippedLogReachTheBackups(t *testing.T) {
	for text, want := range map[string]time.Duration{"0": 0, "1s": time.Second, "1h": time.Hour} {
		o, err := mustParseServe(t, "--data-dir=data", "--backup-to=backups", "--backup-keep-logs=7", "--backup-log-interval="+text).backupOptions()
		must.NoError(t, err)
		must.Equal(t, "the interval and the kept logs", []any{o.LogInterval, o.Keep.Logs}, []any{want, 7})
	}
}

func TestBackupsAreNotPutIntoTheDataThroughALink(t *testing.T) {
	data, link := t.TempDir(), filepath.Join(t.TempDir(), "link")
	must.NoError(t, os.Symlink(data, link))
	for dir, to := range map[string]string{data: link, link: data} {
		_, err := mustParseServe(t, "--data-dir", dir, "--backup-to", filepath.Join(to, "not", "yet")).Load(io.Discard)
		if err == nil || !strings.Contains(err.Error(), "is inside --data-dir") {
			t.Errorf("--data-dir %s: %v", dir, err)
		}
	}
}

func TestSettingsOfBackupsWithoutATargetAreRefused(t *testing.T) {
	for flags, want := range map[string]bool{
		"--backup-keep-days=7": true, "--backup-schedule=@hourly": true, "--backup-log-interval=1s": true, "--backup-delete-versions": true,
		"": false, "--backup-to=": false, "--dev --backup-keep-days=7": false, "--backup-log-interval=0": false, "--backup-keep-days=30 --backup-to=elsewhere": false,
	} {
		_, err := mustParseServe(t, strings.Fields("--data-dir=data "+flags)...).Load(io.Discard)
		must.Equal(t, "an error for "+flags, err != nil && strings.Contains(err.Error(), "no backup is made without --backup-to"), want)
	}
}

func TestDoubtfulScheduleOfBackupsIsReported(t *testing.T) {
	for schedule, want := range map[string]bool{"0 3 * * *": false, "CRON_TZ=EST 0 3 * * *": true, "0 3 ? * 1": true} {
		var log strings.Builder
		srv := &Server{cfg: Config{Cmd: *mustParseServe(t, "--data-dir=data", "--backup-to=elsewhere", "--backup-schedule", schedule)}, log: slog.New(slog.NewTextHandler(&log, nil))}
		srv.warnOfBackupFlags()
		must.Equal(t, "a warning for "+schedule, strings.Contains(log.String(), `runs="at 03:00, `), want)
	}
}

func TestBackupDirectoryThatSystemdDeletesIsRecognized(t *testing.T) {
	t.Setenv("RUNTIME_DIRECTORY", "/run/harepost")
	for _, state := range []string{"/var/lib/harepost", ""} {
		t.Setenv("STATE_DIRECTORY", state)
		for path, want := range map[string]bool{"/var/tmp/b": true, "/tmp": true, "/run/harepost/b": true, "/mnt/tmp": false} {
			if got := isTemporary(path); got != (want && state != "") {
				t.Errorf("%s with the state in %q: temporary is %t", path, state, got)
			}
		}
	}
}

func TestScheduleAutoSkipsNightsOnlyWithAShippedLog(t *testing.T) {
	for flags, want := range map[string]bool{"": false, "--backup-schedule=auto": true, "--backup-schedule=Auto": true, "--backup-schedule=auto --backup-log-interval=0": false} {
		o, err := mustParseServe(t, append(strings.Fields(flags), "--data-dir=data", "--backup-to=backups")...).backupOptions()
		must.NoError(t, err)
		must.Equal(t, flags, []any{o.Keep.SkipsNights, o.Schedule.Next(time.Unix(0, 0)).Unix()}, []any{want, int64(3 * 3600)})
	}
}
