package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/flagvalue"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/engine/condition"
	"github.com/harepost/harepost/engine/lineage"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
)

// RestoreCmd implements "harepost restore".
type RestoreCmd struct {
	File    string           `arg:"" help:"Backup file, or - for standard input. A directory or s3://BUCKET/PREFIX of scheduled backups stands for the newest, with its continuous backup."`
	Dir     string           `arg:"" help:"Data directory to create. If it exists, it must be empty except for lost+found, unless --replace is set."`
	Replace bool             `name:"replace" help:"Restore into a directory that has data. The old data is kept in DIR/replaced-TIME, so the disk needs room for both."`
	Copy    bool             `name:"copy" help:"Make a copy that can be read and searched, but sends nothing until it is activated."`
	At      flagvalue.Moment `name:"at" placeholder:"TIME" help:"Restore the data as it was just before this time: 2026-06-10T14:30:00Z, or 90m for 90 minutes ago."`
	Lineage string           `name:"lineage" placeholder:"ID" help:"The backup timeline to follow, if the history has a fork."`
	JSON    bool             `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// Help returns the text that kong shows below the usage line.
func (c *RestoreCmd) Help() string {
	return `The data appears in DIR only after the whole backup has been unpacked, verified and synced to disk. Until then it is staged in DIR/.restoring if DIR exists, or else in DIR.restoring. If a restore is interrupted, run it again; a server does not start on an incomplete restore.

If a target has the backups of several stores, or a fork in their history, restore lists the choices and asks you to name one. If a part of the continuous backup is missing or damaged, restore fails, and prints the --at that restores the data up to that gap. With --copy, or if only the last, unconfirmed part is damaged, it restores up to the gap and warns; --json has that as restored.gap. After a crash, it cannot notice that the last ten seconds are missing. A failing bucket is retried for ten minutes.

With --at, restore also warns if the data ends before that time. That happens if another backup timeline has that time, or if content was erased before its upload.

Run restore as the server's user, or as root if DIR exists and belongs to that user. Then run "harepost serve --data-dir DIR", with the original --encryption-key-file if there was one. Deliveries that are pending in the restored data are sent again. For a drill or a search beside the running original, use --copy. The statistics start empty.

Like the server, restore takes a bucket's settings from the first source that exists:

    credentials  AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY, AWS_SESSION_TOKEN;
                 AWS_PROFILE in AWS_SHARED_CREDENTIALS_FILE or
                 ~/.aws/credentials, which is reread; the machine's IAM role
    endpoint     ?endpoint=URL; AWS_ENDPOINT_URL_S3; AWS_ENDPOINT_URL
    region       ?region=NAME; AWS_REGION; AWS_DEFAULT_REGION; the service
    addressing   ?addressing=virtual or path; virtual for Amazon, Google,
                 Alibaba and Tencent, and path for others
    encryption   ?sse=AES256, or ?sse=aws:kms with &sse-kms-key-id=ID
    CA, proxy    AWS_CA_BUNDLE, HTTPS_PROXY; no --egress- flag applies

The endpoint may have a path. Virtual addressing calls https://BUCKET.HOST, and path addressing calls https://HOST/BUCKET. Not every service can be asked for a bucket's region.`
}

// Run creates a data directory from the backup.
func (c *RestoreCmd) Run(sh *terminal.Shell) error {
	if c.Dir == "" {
		return exit.Usagef("the name of DIR is empty")
	}
	r, err := c.plan(filepath.Clean(c.Dir))
	if err != nil {
		return err
	}
	sh.Ctx = withRetries(sh.Ctx, sh.Err)
	in, want := &input{ReadCloser: io.NopCloser(sh.In), stderr: sh.Err}, backups.Want{Lineage: c.Lineage, Before: c.At.Ago(time.Now())}
	if want.Before.After(time.Now()) {
		return exit.Usagef("--at %s is in the future: check its time zone, or leave it out to restore everything", want.Before.Format(time.RFC3339))
	}
	if c.File != "-" {
		if in, err = openInput(sh, c.File, want); err != nil {
			return fmt.Errorf("restore: %w", err)
		}
	} else if want != (backups.Want{}) {
		return errNeedsTarget("standard input")
	}
	defer in.Close()
	if !c.Copy {
		in.warnOfOriginal(sh, time.Now())
	}
	if r.replaces {
		lock, err := datadir.Lock(r.dir)
		if err != nil {
			return fmt.Errorf("restore: cannot lock %s, so stop its server first: %w", r.dir, err)
		}
		defer lock.Close()
	}
	lock, err := r.begin()
	if err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	defer lock.Close()
	report, err := c.stage(sh, r, in)
	if err != nil {
		err = errors.Join(fmt.Errorf("restore: %w", err), os.RemoveAll(r.staging))
		if sh.Ctx.Err() != nil {
			return fmt.Errorf("%w: nothing was restored", exit.ErrInterrupted)
		}
		if errors.Is(err, backup.ErrDamaged) {
			in.suggestPrevious(sh)
		}
		if gap, ok := errors.AsType[*incompleteError](err); ok {
			return fmt.Errorf("%w\nPut the file back, or give up all later data with:\n  %s", err, c.commandAt(gap.WholeBefore()))
		}
		return err
	}
	if r.replaces {
		if kept, err := datadir.SetAside(r.dir, time.Now()); err != nil {
			return fmt.Errorf("restore: %w", err)
		} else if kept != "" {
			fmt.Fprintf(sh.Err, "The old data is in %s. Delete it when you no longer need it.\n", kept)
		}
	}
	if err := r.finish(); err != nil {
		return fmt.Errorf("restore: %w", err)
	}
	defer in.warnOfOmittedLog(sh, report.Manifest, r.dir)
	defer report.warn(sh)
	if c.JSON {
		return terminal.PrintJSON(sh.Out, report)
	}
	report.print(sh, r.dir)
	return nil
}

// commandAt returns this command with another --at.
func (c *RestoreCmd) commandAt(at time.Time) string {
	verb := "restore --at " + at.Format(millisLayout)
	if c.Lineage != "" {
		verb += " --lineage " + terminal.Word(c.Lineage)
	}
	if c.Replace {
		verb += " --replace"
	}
	return condition.Command(verb, c.File, c.Dir)
}

// stage builds the data in the staging directory.
func (c *RestoreCmd) stage(sh *terminal.Shell, r restoration, in *input) (*RestoreReport, error) {
	summary, parent, err := r.unpack(sh.Ctx, in)
	for errors.Is(err, backup.ErrDamaged) && in.fallBack(sh, err) {
		if err = r.reset(); err == nil {
			summary, parent, err = r.unpack(sh.Ctx, in)
		}
	}
	if err != nil {
		return nil, err
	}
	l, to, err := r.advance(sh.Ctx, in, summary.Manifest, parent, c.Copy)
	return &RestoreReport{summary.Manifest, restored{to, l.ID, c.Copy}, summary.Files, summary.Bytes}, err
}

func (c *RestoreCmd) plan(dir string) (restoration, error) {
	hasData := datadir.HasData(dir)
	if hasData && c.Replace {
		return restoration{dir: dir, staging: filepath.Join(dir, datadir.RestoringSuffix), exists: true, replaces: true}, nil
	}
	r, err := planRestore(dir)
	if err != nil && hasData {
		err = fmt.Errorf("%w; --replace sets it aside", err)
	}
	return r, err
}

// A restoration creates a data directory atomically. An existing directory is filled rather than
// replaced, because it may be a mount point or symlink, its parent may be read-only, and its owner
// must be kept.
//
//	dir is absent   dir.restoring/{state,wal}  ──> dir, one rename
//	dir exists      dir/.restoring/{state,wal} ──> dir/wal, then dir/state
//
// In the second case a crash may occur between the renames. datadir.RestoreInterrupted detects
// this, and the server refuses to start.
type restoration struct {
	dir      string
	staging  string // staging directory on the same file system
	exists   bool   // dir already exists
	replaces bool   // it has data, which is set aside once the backup is verified
}

// planRestore checks that dir is absent or empty. It changes nothing.
func planRestore(dir string) (restoration, error) {
	info, err := os.Stat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		if _, err := os.Lstat(dir); err == nil {
			return restoration{}, exit.Usagef("%s is a broken symbolic link", dir)
		}
		return restoration{dir: dir, staging: dir + datadir.RestoringSuffix}, nil
	}
	if err != nil {
		return restoration{}, fmt.Errorf("restore: %w", err)
	}
	if !info.IsDir() {
		return restoration{}, exit.Usagef("%s is not a directory", dir)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return restoration{}, fmt.Errorf("restore: %w", err)
	}
	for _, e := range entries {
		switch name := e.Name(); {
		case name == datadir.LostFound, name == datadir.RestoringSuffix:
		case name == datadir.WAL && stoppedBetweenRenames(dir):
		default:
			return restoration{}, exit.Usagef("%s is not empty: use an empty or new directory, because existing data is never overwritten", dir)
		}
	}
	return restoration{dir: dir, staging: filepath.Join(dir, datadir.RestoringSuffix), exists: true}, nil
}

// begin creates the staging directories, so that permission errors surface before the backup is
// read. The returned lock excludes other restores.
func (r restoration) begin() (lock *osfile.DirLock, err error) {
	info, err := os.Lstat(r.staging)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = localdir.ExplainDenied(localdir.Make(r.staging))
	case err == nil && !info.IsDir():
		err = fmt.Errorf("%s is not a directory", r.staging)
	}
	if err != nil {
		return nil, err
	}
	if lock, err = datadir.Lock(r.staging); err != nil {
		return nil, fmt.Errorf("another restore is in progress: %w", err)
	}
	if err = r.reset(); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

// reset leaves only empty directories for the state and the log. Of an interrupted restore, it removes an already moved log first, so
// that the staging directory still marks the restore as incomplete after a crash.
func (r restoration) reset() error {
	if r.exists && stoppedBetweenRenames(r.dir) {
		if err := os.RemoveAll(filepath.Join(r.dir, datadir.WAL)); err != nil {
			return err
		}
	}
	entries, err := os.ReadDir(r.staging)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(r.part(e.Name())))
	}
	return errors.Join(err, localdir.Make(r.part(datadir.State)), localdir.Make(r.part(datadir.WAL)))
}

func (r restoration) part(name string) string { return filepath.Join(r.staging, name) }

// unpack writes and syncs the backup's files, then verifies them as check does. The checksums prove
// only that the transfer was intact, not that a server can start on the data.
func (r restoration) unpack(ctx context.Context, in *input) (backup.Summary, lineage.Lineage, error) {
	from := &progressReader{progress: in.newProgress("Reading the backup, in MiB"), from: terminal.Interruptible(ctx, in), size: in.size}
	summary, err := backup.Read(from, func(name string) (io.WriteCloser, error) {
		f, err := os.OpenFile(r.part(filepath.FromSlash(name)), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			return nil, err
		}
		return syncedFile{f}, nil
	})
	from.End()
	for _, dir := range []string{r.part(datadir.State), r.part(datadir.WAL), r.staging} {
		if err == nil {
			err = localdir.Sync(dir)
		}
	}
	if err != nil {
		return summary, lineage.Lineage{}, err
	}
	l, err := r.verify(ctx, "the backup")
	return summary, l, err
}

// verify checks the staged data, and returns its lineage.
func (r restoration) verify(ctx context.Context, what string) (l lineage.Lineage, _ error) {
	report, err := inspect(ctx, osfile.FS, r.staging)
	if err == nil && len(report.Damage) > 0 {
		err = fmt.Errorf("%s contains damaged data: %s", what, report.Damage[0])
	} else if report.State != nil {
		l = report.State.lineage
	}
	return l, errors.Join(err, ctx.Err())
}

// A syncedFile is synced when it is closed.
type syncedFile struct{ *os.File }

// Close syncs and closes.
func (f syncedFile) Close() error { return errors.Join(f.Sync(), f.File.Close()) }

// finish moves the staged data into place, syncing after each rename. The log goes first: the state
// must never appear without it, and a state still in .restoring marks the restore as incomplete.
func (r restoration) finish() error {
	if !r.exists {
		if err := os.Rename(r.staging, r.dir); err != nil {
			return err
		}
		return localdir.Sync(filepath.Dir(r.dir))
	}
	for _, name := range []string{datadir.WAL, datadir.State} {
		if err := os.Rename(r.part(name), filepath.Join(r.dir, name)); err != nil {
			return err
		}
		if err := errors.Join(localdir.Sync(r.dir), localdir.Sync(r.staging)); err != nil {
			return err
		}
	}
	if err := errors.Join(os.Remove(r.staging), datadir.KeepOwner(r.dir)); err != nil {
		return err
	}
	return localdir.Sync(r.dir)
}

// stoppedBetweenRenames reports whether a restore stopped between its two renames. Only then does
// the log in dir belong to the restore.
func stoppedBetweenRenames(dir string) bool {
	unfinished := filepath.Join(dir, datadir.RestoringSuffix)
	return datadir.Has(dir, datadir.WAL) && !datadir.Has(dir, datadir.State) && datadir.Has(unfinished, datadir.State) && !datadir.Has(unfinished, datadir.WAL)
}
