package offline

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/overlayfs"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/phrase"
)

// A BackupReport is the result of checking a backup.
type BackupReport struct {
	File     string          `json:"file"`
	Manifest backup.Manifest `json:"manifest"`
	Files    int             `json:"files"`
	Bytes    int64           `json:"bytes"`
	State    *stateReport    `json:"state"` // null when it could not be read
	Damage   []string        `json:"damage"`
	Shipped  *reach          `json:"shipped_log,omitzero"` // only for a backup that was chosen from a target
}

// checkBackup checks a backup file and prints the report.
func (c *CheckCmd) checkBackup(sh *terminal.Shell, in *input) error {
	report, err := inspectBackup(sh.Ctx, in, c.DataDir)
	if err == nil && len(report.Damage) == 0 && in.hasLog() {
		var to reach
		_, to, err = in.fetchLog(sh.Ctx, report.Manifest, "")
		to.Undone, report.Shipped = nil, &to
	}
	if sh.Ctx.Err() != nil {
		return exit.ErrInterrupted
	}
	if err != nil {
		return fmt.Errorf("check: %w", err)
	}
	if c.JSON {
		err = terminal.PrintJSON(sh.Out, report)
	} else {
		report.print(sh)
	}
	if len(report.Damage) > 0 {
		in.suggestPrevious(sh)
		return errors.Join(err, exit.With(exit.Failed, nil))
	}
	if report.Shipped != nil && report.Shipped.Gap != "" {
		return errors.Join(err, exit.With(exit.Failed, nil))
	}
	return err
}

// inspectBackup verifies the archive's checksums, then reads its data in place as restore does.
// The checksums alone also match a file that was already damaged on the server.
func inspectBackup(ctx context.Context, in *input, dataDir string) (BackupReport, error) {
	r := BackupReport{File: in.name}
	f, ok := in.ReadCloser.(seekable)
	if ok {
		_, err := f.Seek(0, io.SeekStart)
		ok = err == nil
	}
	if !ok {
		var size int64
		if sized, ok := in.ReadCloser.(interface{ Size() int64 }); ok {
			size = sized.Size()
		}
		copied, err := copyToTemp(terminal.Interruptible(ctx, in), size, tempPlaces(dataDir))
		if err == nil {
			defer copied.Close()
			_, err = copied.Seek(0, io.SeekStart)
		}
		f = copied
		if err != nil {
			return r, fmt.Errorf("copy %s to a temporary file: %w", r.File, err)
		}
	}
	summary, err := backup.Read(terminal.Interruptible(ctx, f), nil)
	r.Manifest, r.Files, r.Bytes = summary.Manifest, summary.Files, summary.Bytes
	if err != nil {
		r.Damage = []string{err.Error()}
		return r, nil
	}
	files, err := overlayfs.OfTar(f)
	if err != nil {
		return r, err
	}
	data, err := inspect(ctx, files, "")
	if errors.Is(err, state.ErrNewer) {
		return r, err // it is no damage
	}
	r.State, r.Damage = data.State, data.Damage
	if err != nil {
		r.Damage = append(r.Damage, err.Error())
	}
	return r, nil
}

func (r BackupReport) print(sh *terminal.Shell) {
	p := terminal.PainterFor(sh.Out)
	for _, d := range r.Damage {
		fmt.Fprintln(sh.Out, p.Red("damaged")+": "+d)
	}
	if len(r.Damage) > 0 {
		fmt.Fprintln(sh.Out, "This backup cannot be restored. Keep the older ones; if a new one is damaged too, check the server's data directory.")
		return
	}
	fmt.Fprintf(sh.Out, "%s\n\n%s in %d files, as of log index %d, taken %s by harepost %s\n", p.Bold(r.File),
		phrase.Bytes(r.Bytes), r.Files, r.Manifest.Index, r.Manifest.CreatedAt.Format(time.RFC3339), r.Manifest.Version)
	r.State.print(sh)
	if to := r.Shipped; to != nil {
		to.print(sh, &r.Manifest)
		if to.Gap != "" {
			fmt.Fprintf(sh.Out, "\n%s: %s\nThe backup is valid, but a restore has the data only up to %s. If the server runs, `harepost backup --now` fixes that.\n",
				p.Red("damaged"), terminal.Printable(to.Gap), to.Until.Format(millisLayout))
			return
		}
	}
	fmt.Fprintf(sh.Out, "\n%s: every file matches its checksum, and a server can start on the data\n", p.Green("sound"))
}

// A seekable is a backup that can be read in place.
type seekable interface {
	io.ReadSeeker
	io.ReaderAt
}
