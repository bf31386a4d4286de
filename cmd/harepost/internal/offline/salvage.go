package offline

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/localdir"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/wal"
)

// SalvageCmd implements "harepost salvage".
type SalvageCmd struct {
	Dir    string `arg:"" help:"The data directory with the damaged log. It is not changed."`
	NewDir string `arg:"" help:"The data directory to create. If it exists, it must be empty."`
	JSON   bool   `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// Help returns the text that kong shows below the usage line.
func (c *SalvageCmd) Help() string {
	return `Copies the state and applies every log entry that is still readable, before and after the damage. Prints which entries are lost and when they were written. It needs no encryption key, and does not repair damaged state files.

If a log file has lost its end, only the time before the gap is known. After a crash, a loss can go unnoticed if the last entries of the newest file were overwritten, because that looks like a write that was never acknowledged.

Run it as the user that the server runs as, with the server stopped. Then: harepost serve --data-dir NEW-DIR. If it is interrupted, run it again.`
}

// A SalvageReport lists the saved and the lost data.
type SalvageReport struct {
	DataDir string `json:"data_dir"`
	replayResult
	State *stateReport `json:"state"`
}

// Run creates a new data directory from the readable part of a damaged one.
func (c *SalvageCmd) Run(sh *terminal.Shell) error {
	if c.Dir == "" || c.NewDir == "" {
		return exit.Usagef("the name of a directory is empty")
	}
	report, err := c.salvage(sh.Ctx)
	if err != nil && sh.Ctx.Err() != nil {
		return fmt.Errorf("%w: nothing was saved", exit.ErrInterrupted)
	}
	if err != nil {
		return fmt.Errorf("salvage: %w", err)
	}
	if datadir.Has(c.Dir, datadir.Cluster) {
		fmt.Fprintln(sh.Err, "The new directory belongs to no cluster, like a restored backup. Do not start it while other nodes run: both would deliver.")
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, report)
	}
	report.print(sh)
	return nil
}

// salvage builds the new directory as a restore does, so that it appears whole or not at all.
func (c *SalvageCmd) salvage(ctx context.Context) (report SalvageReport, err error) {
	if !datadir.Has(c.Dir, datadir.WAL) || !datadir.Has(c.Dir, datadir.State) {
		return report, fmt.Errorf("%s is not a data directory: it must contain %s and %s", c.Dir, datadir.WAL, datadir.State)
	}
	source, err := (&nodeDirFlags{DataDir: c.Dir}).lock()
	if err != nil {
		return report, err
	}
	defer source.Close()
	r, err := planRestore(filepath.Clean(c.NewDir))
	if err != nil {
		return report, err
	}
	target, err := r.begin()
	if err != nil {
		return report, err
	}
	defer target.Close()
	if report, err = c.fill(ctx, r); err != nil {
		return report, errors.Join(err, os.RemoveAll(r.staging))
	}
	return report, r.finish()
}

// fill writes the new state and an empty log, and checks them.
func (c *SalvageCmd) fill(ctx context.Context, r restoration) (SalvageReport, error) {
	report := SalvageReport{DataDir: r.dir}
	disk := cancelableFS{osfile.FS, ctx}
	// Apply the log in memory and copy the result. On a full disk the copy fails, whereas Pebble
	// would wait for space.
	st, files, err := openStateInMemory(disk, c.Dir)
	if errors.Is(err, state.ErrNewer) {
		return report, err
	}
	if err != nil {
		return report, fmt.Errorf("%w\n%s", err, datadir.DamageAdvice(c.Dir, false))
	}
	if err = errors.Join(st.VerifyFiles()...); err != nil {
		err = fmt.Errorf("%w\n%s", err, datadir.DamageAdvice(c.Dir, false))
	} else if report.replayResult, err = replayLog(st, disk, filepath.Join(c.Dir, datadir.WAL)); err == nil {
		err = st.FlushContext(ctx)
	}
	next := wal.Index(st.Applied() + 1)
	if err := errors.Join(err, st.Close()); err != nil {
		return report, err
	}
	if err := copyState(files, r.part(datadir.State)); err != nil {
		return report, err
	}
	if err := wal.CreateAt(osfile.FS, r.part(datadir.WAL), next); err != nil {
		return report, err
	}
	checked, err := inspect(ctx, osfile.FS, r.staging)
	if err == nil && len(checked.Damage) > 0 {
		err = fmt.Errorf("the readable part is inconsistent: %s\n%s", checked.Damage[0], datadir.DamageAdvice(c.Dir, false))
	}
	report.State = checked.State
	return report, err
}

// copyState writes the state's files from an overlay into dir, and syncs them.
func copyState(from vfs.FS, dir string) error {
	names, err := from.List(datadir.State)
	if err != nil {
		return err
	}
	for _, name := range names {
		if err := vfs.CopyAcrossFS(from, from.PathJoin(datadir.State, name), osfile.FS, filepath.Join(dir, name)); err != nil {
			return err
		}
	}
	return localdir.Sync(dir)
}

func (r SalvageReport) print(sh *terminal.Shell) {
	out, p := sh.Out, terminal.PainterFor(sh.Out)
	fmt.Fprintf(out, "%s  the state and %d log entries are saved\n\n", p.Bold(r.DataDir), r.Entries)
	r.State.print(sh)
	fmt.Fprintln(out)
	for _, gap := range r.Gaps {
		fmt.Fprintf(out, "%s: %s\n", p.Red("lost"), gapText(gap))
	}
	if r.DroppedSends > 0 {
		fmt.Fprintf(out, "%s: %d later sends, whose account or data key was in a lost entry\n", p.Red("lost"), r.DroppedSends)
	}
	if len(r.Gaps) == 0 {
		fmt.Fprintln(out, "No log entry is lost.")
	} else {
		fmt.Fprintln(out, "Repeat the sends and other changes of that time, such as cancellations and revoked keys. Deliveries of that time may arrive again.")
	}
	fmt.Fprintf(out, "Next: harepost serve --data-dir %s\n", terminal.Word(r.DataDir))
}

func gapText(gap logGap) string {
	text := fmt.Sprintf("entries %d to %d", gap.First, gap.Last)
	if gap.Last == 0 {
		text = fmt.Sprintf("any entries from %d on (the end of the log is unknown)", gap.First)
	}
	if !gap.After.IsZero() {
		text += ", after the send of " + gap.After.Format(millisLayout)
	}
	if !gap.Before.IsZero() {
		text += ", before the send of " + gap.Before.Format(millisLayout)
	}
	return text
}
