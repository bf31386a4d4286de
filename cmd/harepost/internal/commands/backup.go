package commands

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
)

// BackupCmd implements "harepost backup".
type BackupCmd struct {
	remote.AdminFlags `embed:""`
	File              string `arg:"" optional:"" help:"File to write, or - for standard output."`
	Now               bool   `name:"now" help:"Have the server back up into its --backup-to instead, and wait for that."`
	Force             bool   `name:"force" help:"Replace FILE if it exists."`
}

// Help returns the text that kong shows below the usage line.
func (c *BackupCmd) Help() string {
	return `The server keeps running during the backup, which contains everything acknowledged before it began. FILE appears only after the whole backup has been received, verified and synced to disk.

The server can make backups by itself: see --backup-to in "harepost serve --help backups". With --now it makes one there immediately, and continues if this command is interrupted. A script of your own does not need the admin token: set HAREPOST_ADMIN_TOKEN to a token from "harepost operator-tokens create --scope backup".

Only one backup runs at a time. It first removes erased data from the disk, which can take minutes, and needs a file system with hard links. In a cluster, --url may name a ready follower, whose backup may lack the latest changes. --timeout limits the wait for the backup to start, not the transfer.

Protect a backup as you protect the data directory. If the server uses --encryption-key-file, the backup is encrypted too and does not contain the key file. Keep that file in a separate, safe place.`
}

// Run takes the backup.
func (c *BackupCmd) Run(sh *terminal.Shell) error {
	switch {
	case c.Now && (c.File != "" || c.Force):
		return exit.Usagef("--now writes into the server's --backup-to, so it takes no FILE and no --force")
	case c.Now:
		return c.request(sh)
	case c.File == "":
		return exit.Usagef("name the FILE to write, or use --now to back up into the server's --backup-to")
	case c.File == "-":
		if terminal.IsTerminal(sh.Out) {
			return exit.Usagef("cannot write a binary backup to a terminal: name a FILE or redirect standard output")
		}
		_, err := c.fetch(sh, sh.Out)
		return err
	}
	switch info, err := os.Lstat(c.File); {
	case err == nil && info.IsDir():
		return exit.Usagef("%s is a directory: give the name of a file", c.File)
	case err == nil && !c.Force:
		return exit.Usagef("%s already exists: choose another name, or use --force to replace it", c.File)
	}
	if c.File == "now" {
		fmt.Fprintln(sh.Err, "warning: this writes the file ./now; to back up into the server's --backup-to, use --now")
	}
	began := time.Now()
	summary, err := c.save(sh)
	if err != nil {
		return err
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, summary.Manifest)
	}
	fmt.Fprintf(sh.Out, "%s  %s in %d files, as of log index %d, took %s\n", terminal.PainterFor(sh.Out).Bold(c.File),
		phrase.Bytes(summary.Bytes), summary.Files, summary.Manifest.Index, time.Since(began).Round(time.Millisecond))
	return nil
}

// request has the server make a backup, and waits for it.
func (c *BackupCmd) request(sh *terminal.Shell) error {
	api, err := c.ProvideSession()
	if err != nil {
		return err
	}
	began := time.Now()
	b, err := api.BackUpNow(sh.Ctx)
	if errors.Is(err, client.ErrBackupFailed) {
		return err
	} else if err != nil {
		return c.Explain(err)
	}
	if b.Warning != "" {
		view.Warn(sh, b.Warning)
	}
	return view.Printf(sh, api, "%s  %s, took %s\n", terminal.PainterFor(sh.Out).Bold(b.Location), phrase.Bytes(b.Bytes), time.Since(began).Round(time.Millisecond))
}

// save downloads the backup to a temporary file, syncs it and renames it.
func (c *BackupCmd) save(sh *terminal.Shell) (summary backup.Summary, err error) {
	dir := filepath.Dir(c.File)
	f, err := createUnfinished(c.File)
	if err != nil {
		return summary, fmt.Errorf("backup: %w", localdir.ExplainDenied(err))
	}
	if summary, err = c.fetch(sh, localdir.WriteSteadily(f)); err != nil {
		return summary, errors.Join(err, osfile.Release(f, os.Remove))
	}
	if err := f.Sync(); err != nil {
		return summary, fmt.Errorf("backup: %w", errors.Join(err, osfile.Release(f, os.Remove)))
	}
	if err := osfile.Release(f, func(name string) error { return os.Rename(name, c.File) }); err != nil {
		return summary, fmt.Errorf("backup: %w", errors.Join(err, os.Remove(f.Name())))
	}
	if err := localdir.Sync(dir); err != nil {
		return summary, fmt.Errorf("backup: %w", err)
	}
	return summary, nil
}

// fetch copies the server's backup to w and verifies it while copying.
func (c *BackupCmd) fetch(sh *terminal.Shell, w io.Writer) (backup.Summary, error) {
	api, err := c.ProvideSession()
	if err != nil {
		return backup.Summary{}, err
	}
	out := &countingWriter{w: w}
	reading, writing := io.Pipe()
	var summary backup.Summary
	checked := make(chan error, 1)
	go func() {
		var damage error
		if summary, damage = backup.Read(reading, nil); damage == nil {
			_, damage = io.Copy(io.Discard, reading) // drain any bytes after the archive
		}
		reading.CloseWithError(damage)
		checked <- damage
	}()
	err = api.Backup(sh.Ctx, io.MultiWriter(out, writing))
	writing.CloseWithError(err)
	if damage := <-checked; damage != nil && out.n > 0 {
		err = damage // the verifier's error is more specific
	}
	switch {
	case out.err != nil:
		return summary, fmt.Errorf("backup: %w", out.err)
	case err != nil && out.n == 0:
		return summary, c.Explain(err)
	case err != nil && sh.Ctx.Err() != nil:
		return summary, sh.Ctx.Err()
	case err != nil:
		return summary, fmt.Errorf("backup: the transfer failed after %s: %w\nnothing was kept; see the server's log, and try again", phrase.Bytes(out.n), err)
	}
	return summary, nil
}

// A countingWriter counts the bytes written to w and records write errors.
type countingWriter struct {
	w   io.Writer
	n   int64
	err error
}

func (o *countingWriter) Write(p []byte) (int, error) {
	n, err := o.w.Write(p)
	o.n += int64(n)
	if err != nil {
		o.err = err
	}
	return n, err
}

// unfinishedInfix separates a backup's name from the random number in its temporary name.
const unfinishedInfix = ".unfinished-"

// createUnfinished creates and locks a temporary file for a backup. It first removes the temporary
// files of killed backups with the same name.
func createUnfinished(file string) (*os.File, error) {
	dir, prefix := filepath.Dir(file), "."+filepath.Base(file)+unfinishedInfix
	removeUnfinished(dir, prefix)
	for {
		f, err := os.CreateTemp(dir, prefix+"*") // mode 0600
		if err != nil {
			return nil, err
		}
		claimed := osfile.Claim(f)
		if _, err := os.Lstat(f.Name()); err == nil && claimed {
			return f, nil
		}
		// Another backup removed the file as stale before it was locked. Try again.
		if err := f.Close(); err != nil {
			return nil, err
		}
	}
}

// removeUnfinished removes unlocked temporary files with the given prefix. Errors are ignored,
// because a stale file only wastes space.
func removeUnfinished(dir, prefix string) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return // the caller reports the problem when it creates its file
	}
	for _, entry := range entries {
		number, ok := strings.CutPrefix(entry.Name(), prefix)
		if !ok || number == "" || strings.Trim(number, "0123456789") != "" || !entry.Type().IsRegular() {
			continue
		}
		_ = osfile.RemoveUnclaimed(filepath.Join(dir, entry.Name()))
	}
}
