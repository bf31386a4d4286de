package offline

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/harepost/harepost/cmd/harepost/internal/datadir"
	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/engine/state"
	"github.com/harepost/harepost/internal/osfile"
	"github.com/harepost/harepost/internal/phrase"
	"github.com/harepost/harepost/wal"
)

// CheckCmd implements "harepost check".
type CheckCmd struct {
	Path    string `arg:"" optional:"" help:"Backup file or data directory. A directory or s3://BUCKET/PREFIX of scheduled backups stands for the newest, with its continuous backup."`
	DataDir string `name:"data-dir" env:"HAREPOST_DATA_DIR" placeholder:"DIR" help:"Data directory to check if no path is given."`
	Lineage string `name:"lineage" placeholder:"ID" help:"The backup timeline to check, if the history has a fork."`
	JSON    bool   `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

// Help returns the text that kong shows below the usage line.
func (c *CheckCmd) Help() string {
	return `Reads every log entry and every block of the state, and counts the accounts and deliveries that a server would have after starting. A backup is verified against its checksums and then read in the same way, without being unpacked. One in a bucket is first copied to TMPDIR, or else to the disk of --data-dir.

Stop the server before checking its directory. Exits with status 1 if it finds damage.`
}

// A CheckReport is the result of checking a data directory.
type CheckReport struct {
	DataDir string       `json:"data_dir"`
	Log     logReport    `json:"log"`
	State   *stateReport `json:"state"` // null when it could not be read
	Damage  []string     `json:"damage"`

	stateDamaged bool
}

type logReport struct {
	Identity  string             `json:"identity"`
	First     uint64             `json:"first_index"`
	Last      uint64             `json:"last_index"`
	Frames    int64              `json:"frames"`
	Entries   int64              `json:"entries"`
	Segments  []logSegmentReport `json:"segments"`
	TornTail  bool               `json:"torn_tail"`
	Unproven  int64              `json:"unproven_entries"`
	Failure   string             `json:"failure,omitempty"`
	Leftovers []string           `json:"leftovers"`
}

type logSegmentReport struct {
	Name    string `json:"name"`
	First   uint64 `json:"first_index"`
	Last    uint64 `json:"last_index"`
	Frames  int64  `json:"frames"`
	Entries int64  `json:"entries"`
	Bytes   int64  `json:"bytes"`
	Used    int64  `json:"used_bytes"`
}

// Run checks the backup or directory and prints the report.
func (c *CheckCmd) Run(sh *terminal.Shell) error {
	if c.Path == "" && c.DataDir == "" {
		return exit.Usagef("nothing to check: name a backup or a data directory")
	}
	if c.Path != "" { // HAREPOST_DATA_DIR may be set for the server
		if !datadir.Has(c.Path, datadir.WAL) && !datadir.RestoreInterrupted(c.Path) {
			in, err := openInput(sh, c.Path, backups.Want{Lineage: c.Lineage})
			if err == nil {
				defer in.Close()
				return c.checkBackup(sh, in)
			}
			if backups.IsURL(c.Path) || !errors.Is(err, backups.ErrNone) {
				return fmt.Errorf("check: %w", err)
			}
		}
		c.DataDir = c.Path
	}
	if datadir.RestoreInterrupted(c.DataDir) {
		return fmt.Errorf("check: %w", datadir.IncompleteRestoreError(c.DataDir))
	}
	if _, err := os.Stat(filepath.Join(c.DataDir, datadir.WAL)); err != nil {
		return fmt.Errorf("check: %s is not a data directory: %w", c.DataDir, err)
	}
	lock, err := datadir.Lock(c.DataDir)
	var r CheckReport
	if err == nil {
		defer lock.Close()
		r, err = inspect(sh.Ctx, osfile.FS, c.DataDir)
	}
	if sh.Ctx.Err() != nil {
		return exit.ErrInterrupted
	}
	if datadir.IsLocked(err) {
		return fmt.Errorf("check: a server has %s open: stop it first (%w)", c.DataDir, err)
	}
	if err != nil {
		return fmt.Errorf("check: %w", err)
	}
	if c.JSON {
		err = terminal.PrintJSON(sh.Out, r)
	} else {
		r.print(sh)
	}
	if len(r.Damage) > 0 {
		return errors.Join(err, exit.With(exit.Failed, nil))
	}
	return err
}

// inspect verifies the log and the state. It lists damage in the report, and returns an error only
// if it cannot read the directory. If ctx is canceled, the report is meaningless.
func inspect(ctx context.Context, fs vfs.FS, dir string) (CheckReport, error) {
	r := CheckReport{DataDir: dir, Damage: []string{}}
	disk := cancelableFS{fs, ctx}
	st, findings := inspectState(disk, dir)
	if i := slices.IndexFunc(findings, func(err error) bool { return errors.Is(err, state.ErrNewer) }); i >= 0 {
		return r, findings[i] // it is no damage, and the log may have a newer format too
	}
	log, err := wal.Verify(disk, fs.PathJoin(dir, datadir.WAL))
	if err != nil {
		return r, err
	}
	r.Log = reportLog(log)
	for _, finding := range log.Findings {
		r.Damage = append(r.Damage, finding.Error())
	}
	r.State, r.stateDamaged = st, len(findings) > 0
	for _, finding := range findings {
		r.Damage = append(r.Damage, finding.Error())
	}
	if st == nil {
		return r, nil
	}
	first, next := logBounds(log)
	if st.Applied >= next && len(log.Findings) == 0 {
		r.Damage = append(r.Damage, fmt.Sprintf("the state has applied entry %d, but the log ends at entry %d", st.Applied, next-1))
	}
	if first > st.Low {
		r.Damage = append(r.Damage, fmt.Sprintf("the state needs the log from entry %d, but the log starts at entry %d", st.Low, first))
	}
	return r, nil
}

// logBounds returns the indexes of the oldest entry and of the next entry to be written. For an
// empty log they come from the newest segment.
func logBounds(v wal.Report) (first, next uint64) {
	first, next = uint64(v.First), uint64(v.Last)+1
	if n := len(v.Segments); n > 0 {
		next = max(next, uint64(v.Segments[n-1].Last)+1)
	}
	if first == 0 {
		first = next
	}
	return first, next
}

func reportLog(v wal.Report) logReport {
	r := logReport{
		Identity: hex.EncodeToString(v.Identity[:]), First: uint64(v.First), Last: uint64(v.Last),
		Frames: v.Frames, Entries: v.Entries, TornTail: v.TornTail, Unproven: v.Unproven,
		Failure: v.Failure, Leftovers: append([]string{}, v.Leftovers...), Segments: []logSegmentReport{},
	}
	for _, s := range v.Segments {
		r.Segments = append(r.Segments, logSegmentReport{s.Name, uint64(s.First), uint64(s.Last), s.Frames, s.Entries, s.Bytes, s.Used})
	}
	return r
}

func (r CheckReport) print(sh *terminal.Shell) {
	out, p := sh.Out, terminal.PainterFor(sh.Out)
	fmt.Fprintf(out, "%s\n\n", p.Bold(r.DataDir))
	entries := fmt.Sprintf("entries %d to %d in %s", r.Log.First, r.Log.Last, phrase.Plural(r.Log.Frames, "frame", "frames"))
	if r.Log.Last == 0 {
		entries = "no entries"
	}
	fmt.Fprintf(out, "log    %s, node %s\n", entries, r.Log.Identity)
	if r.State != nil {
		r.State.print(sh)
	}
	fmt.Fprintln(out)
	t := terminal.NewTable("SEGMENT", "FIRST", "LAST", "FRAMES", "ENTRIES", "USED", "SIZE")
	for _, s := range r.Log.Segments {
		first, last := fmt.Sprint(s.First), fmt.Sprint(s.Last)
		if s.Entries == 0 {
			first, last = "-", "-"
		}
		t.Add(terminal.Plain(s.Name), terminal.Plain(first), terminal.Plain(last), terminal.Plain(fmt.Sprint(s.Frames)),
			terminal.Plain(fmt.Sprint(s.Entries)), terminal.Plain(phrase.Bytes(s.Used)), terminal.Plain(phrase.Bytes(s.Bytes)))
	}
	t.Write(out, p, "")
	fmt.Fprintln(out)
	r.printNotes(sh)
	if len(r.Damage) == 0 {
		fmt.Fprintln(out, p.Green("sound")+": a server can start on it")
	}
	for _, d := range r.Damage {
		fmt.Fprintln(out, p.Red("damaged")+": "+d)
	}
	if len(r.Damage) > 0 {
		fmt.Fprintf(out, "\n%s\n", datadir.DamageAdvice(r.DataDir, !r.stateDamaged))
	}
}

// printNotes prints findings that are normal after a crash and need no action.
func (r CheckReport) printNotes(sh *terminal.Shell) {
	if r.Log.TornTail {
		fmt.Fprintln(sh.Out, "note: the last write is incomplete, which is normal after a crash; it was never acknowledged and is dropped at the next start")
	}
	if r.Log.Unproven > 0 {
		fmt.Fprintf(sh.Out, "note: %s of the last write may not be synced; the next start copies and syncs that write\n",
			phrase.Plural(r.Log.Unproven, "entry", "entries"))
	}
	if r.Log.Failure != "" {
		fmt.Fprintf(sh.Out, "note: the log recorded a failure: %s\n", terminal.Printable(r.Log.Failure))
	}
	for _, name := range r.Log.Leftovers {
		fmt.Fprintf(sh.Out, "note: %s is not needed; the next start removes or reuses it\n", name)
	}
}
