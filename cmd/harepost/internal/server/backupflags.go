package server

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/internal/cron"
	"github.com/harepost/harepost/internal/localdir"
)

type backupFlags struct {
	BackupTo        string `name:"backup-to" nodes:"secret" common:"" placeholder:"DIR|URL" help:"Make scheduled backups into this directory, or into s3://BUCKET/PREFIX with the credentials, region and endpoint of the AWS_ variables."`
	BackupSchedule  string `name:"backup-schedule" nodes:"same" default:"0 3 * * *" help:"Cron expression for the times of full backups, in UTC unless it begins with CRON_TZ=ZONE. Or auto: at 03:00 UTC, on the nights when the continuous backup does not suffice, and at least weekly."`
	BackupKeepLast  int    `name:"backup-keep-last" nodes:"same" default:"3" help:"Keep this many of the newest backups, at least 1."`
	BackupKeepDays  int    `name:"backup-keep-days" nodes:"same" default:"7" help:"Also keep the newest backup of each of this many days."`
	BackupKeepWeeks int    `name:"backup-keep-weeks" nodes:"same" default:"4" help:"Also keep the newest backup of each of this many weeks."`

	BackupLogInterval    time.Duration `name:"backup-log-interval" nodes:"same" default:"5s" help:"How often the continuous backup writes new changes to --backup-to, from 1s to 1h. 0 turns it off."`
	BackupKeepLogs       int           `name:"backup-keep-logs" nodes:"same" default:"2" help:"Keep the continuous backup of this many of the newest scheduled backups, at least 1."`
	BackupDeleteVersions bool          `name:"backup-delete-versions" nodes:"same" help:"In a versioned bucket, also delete the versions of what the server deletes."`
}

// nightly is the default schedule. The schedule auto chooses among its times.
const nightly = "0 3 * * *"

// maxKeptBackups bounds each of the flags that keep backups.
const maxKeptBackups = 10_000

// backupOptions validates and converts the flags. The result has no target if backups are off.
func (c *Cmd) backupOptions() (o backups.Options, err error) {
	o.Keep = backups.Keep{Last: c.BackupKeepLast, Days: c.BackupKeepDays, Weeks: c.BackupKeepWeeks, Logs: c.BackupKeepLogs}
	for _, n := range []struct {
		flag       string
		value, min int
	}{{"last", o.Keep.Last, 1}, {"days", o.Keep.Days, 0}, {"weeks", o.Keep.Weeks, 0}, {"logs", o.Keep.Logs, 1}} {
		if n.value < n.min || n.value > maxKeptBackups {
			return o, fmt.Errorf("--backup-keep-%s must be from %d to %d, not %d", n.flag, n.min, maxKeptBackups, n.value)
		}
	}
	if o.LogInterval = c.BackupLogInterval; o.LogInterval != 0 && (o.LogInterval < time.Second || o.LogInterval > time.Hour) {
		return o, fmt.Errorf("--backup-log-interval must be from 1s to 1h, or 0 to turn the continuous backup off, not %s", o.LogInterval)
	}
	schedule := c.BackupSchedule
	if strings.EqualFold(strings.TrimSpace(schedule), "auto") {
		schedule, o.Keep.SkipsNights = nightly, o.LogInterval > 0
	}
	if o.Schedule, err = cron.Parse(schedule, ""); err == nil && o.Schedule.Next(time.Now()).IsZero() {
		err = o.Schedule.NoTimesError()
	}
	if err != nil {
		return o, fmt.Errorf("--backup-schedule %w", err)
	}
	if c.BackupTo == "" {
		return o, c.checkNoBackups()
	}
	if !backups.IsURL(c.BackupTo) && isWithin(c.BackupTo, c.DataDir) {
		return o, fmt.Errorf("--backup-to %s is inside --data-dir %s, and would be lost with it: choose a directory on another disk, or a bucket", c.BackupTo, c.DataDir)
	}
	if o.Target, err = backups.ParseTarget(c.BackupTo); err != nil {
		return o, fmt.Errorf("--backup-to: %w", err)
	}
	if c.BackupDeleteVersions {
		backups.DeleteVersions(o.Target)
	}
	return o, nil
}

// checkNoBackups refuses a setting that asks for backups on a server that makes none.
func (c *Cmd) checkNoBackups() error {
	for _, flag := range slices.Sorted(maps.Keys(c.setIn)) {
		turnsOff := flag == "backup-log-interval" && c.BackupLogInterval == 0
		if strings.HasPrefix(flag, "backup-") && flag != "backup-to" && !turnsOff && !c.Dev {
			return fmt.Errorf("--%s is set, but no backup is made without --backup-to: set that too, or remove --%[1]s", flag)
		}
	}
	return nil
}

// isWithin reports whether path is dir or below it. Neither needs to exist.
func isWithin(path, dir string) bool {
	relative, err := filepath.Rel(realPath(dir), realPath(path))
	return err == nil && filepath.IsLocal(relative)
}

// realPath returns an absolute path without the symbolic links of the part that exists.
func realPath(path string) string {
	path, _ = filepath.Abs(path) // without a working directory, Rel fails too
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	if parent := filepath.Dir(path); parent != path {
		return filepath.Join(realPath(parent), filepath.Base(path))
	}
	return path
}

// isTemporary reports whether path is in a service's private temporary directories or its runtime
// directory. Those are the only ones beside its data that the unit may write to by default.
func isTemporary(path string) bool {
	return localdir.UnderSystemd() && slices.ContainsFunc([]string{"/tmp", "/var/tmp", os.Getenv("RUNTIME_DIRECTORY")},
		func(dir string) bool { return dir != "" && isWithin(path, dir) })
}

// warnOfBackupFlags reports settings of backups that are valid, but probably mistakes.
func (srv *Server) warnOfBackupFlags() {
	if times, err := cron.Parse(srv.cfg.BackupSchedule, ""); err == nil { // backupOptions refuses any other but auto
		for _, warning := range times.Warnings() {
			srv.log.Warn("--backup-schedule may not run when it was meant to", "runs", times.Words(), "warning", warning)
		}
	}
	if to := srv.cfg.BackupTo; to != "" && !backups.IsURL(to) && isTemporary(to) {
		srv.log.Warn("--backup-to is in a directory that systemd deletes when the service stops: choose one on another disk", "backup_to", to)
	}
}
