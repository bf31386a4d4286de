package offline

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backup"
	"github.com/harepost/harepost/engine/backups"
)

// An input is an open backup.
type input struct {
	io.ReadCloser
	name   string
	choice *backups.Choice // nil for a file
	want   backups.Want
	size   int64 // 0 if unknown
	stderr io.Writer
}

// errNeedsTarget is the error of a choice among the data of a single backup.
func errNeedsTarget(text string) error {
	return exit.Usagef("--at and --lineage need the server's --backup-to, which has the continuous backup, but %s is a single backup", text)
}

// openInput opens a file, or the backup that a directory or a bucket's URL leads to.
func openInput(sh *terminal.Shell, text string, want backups.Want) (*input, error) {
	if info, err := os.Stat(text); !backups.IsURL(text) && (err != nil || !info.IsDir()) {
		if err == nil && want != (backups.Want{}) {
			return nil, errNeedsTarget(text)
		}
		if name, isMark := strings.CutSuffix(text, ".tar.checked"); isMark {
			return nil, exit.Usagef("%s only marks a backup as checked: name %s.tar", text, name)
		}
		f, err := os.Open(text)
		if err != nil {
			return nil, err
		}
		in := &input{ReadCloser: f, name: text, stderr: sh.Err}
		if info != nil {
			in.size = info.Size()
		}
		return in, nil
	}
	found, err := backups.Find(sh.Ctx, text, want)
	if err != nil {
		return nil, choiceAsUsage(err)
	}
	if !found.HasLog() && want != (backups.Want{}) {
		return nil, errNeedsTarget(text)
	}
	if found.Location != text {
		fmt.Fprintf(sh.Err, "Reading %s\n", terminal.Printable(found.Location))
	}
	if found.Unchecked != "" {
		fmt.Fprintf(sh.Err, "There is a newer backup that its server has not read back. To use it, name it: %s\n", terminal.Word(found.Unchecked))
	}
	r, err := found.Open(sh.Ctx)
	if err != nil {
		found.Close()
	}
	return &input{r, found.Location, found, want, found.Bytes(), sh.Err}, err
}

func (in *input) hasLog() bool { return in.choice != nil && in.choice.HasLog() }

// warnOfOriginal warns if the backup's server may be running. The restored server checks that only in
// its own --backup-to, which a laptop may lack.
func (in *input) warnOfOriginal(sh *terminal.Shell, now time.Time) {
	if !in.hasLog() {
		fmt.Fprintf(sh.Err, "%s if the original still runs, the restored server delivers the same webhooks, and with the same --source it "+
			"takes rows from the original's outbox. For a drill or a search, restore with --copy.\n", terminal.PainterFor(sh.Err).Yellow("Warning:"))
		return
	}
	if last := in.choice.LastBeat(); now.Sub(last).Abs() < time.Minute {
		fmt.Fprintf(sh.Err, "%s the original wrote to this target at %s, so it may still run. Stop it before you start the restored server, "+
			"or both deliver and read the same sources. For a drill or a search, restore with --copy.\n",
			terminal.PainterFor(sh.Err).Yellow("Warning:"), last.Format(time.RFC3339))
	}
}

// warnOfOmittedLog warns if a backup was named by its file, and its target has a log that continues it.
func (in *input) warnOfOmittedLog(sh *terminal.Shell, m backup.Manifest, dir string) {
	if in.hasLog() || in.name == "" {
		return
	}
	if folder, until := backups.LogAfter(sh.Ctx, in.name, m); folder != "" {
		fmt.Fprintf(sh.Err, "%s only the named backup was restored, without the continuous backup that extends it up to %s. For that data too, run:\n  harepost restore --replace %s %s\n",
			terminal.PainterFor(sh.Err).Yellow("Warning:"), until.Format(time.RFC3339), terminal.Word(folder), terminal.Word(dir))
	}
}

// fallBack replaces a damaged backup with the one before it, if the shipped log makes up for the difference.
func (in *input) fallBack(sh *terminal.Shell, damage error) bool {
	if !in.hasLog() {
		return false
	}
	older := in.choice.Fallback(sh.Ctx)
	if older == nil {
		return false
	}
	r, err := older.Open(sh.Ctx)
	if err != nil {
		return false
	}
	fmt.Fprintf(sh.Err, "%s\nReading %s, whose continuous backup reaches as far\n", terminal.Printable(damage.Error()), terminal.Printable(older.Location))
	_ = in.ReadCloser.Close() // it was only read
	in.ReadCloser, in.name, in.choice, in.size = r, older.Location, older, older.Bytes()
	return true
}

// suggestPrevious prints the backup to try instead of a damaged one. An older backup lacks data, so
// only the operator may choose it.
func (in *input) suggestPrevious(sh *terminal.Shell) {
	if in.choice != nil && in.choice.Previous != "" {
		fmt.Fprintf(sh.Err, "The backup before it is %s\n", terminal.Word(in.choice.Previous))
	}
}

// Close closes the backup and its target.
func (in *input) Close() error {
	if in.choice != nil {
		defer in.choice.Close()
	}
	return in.ReadCloser.Close()
}

// choiceAsUsage gives the status of invalid arguments to an error that asks the user to choose a backup.
func choiceAsUsage(err error) error {
	if _, ok := errors.AsType[*backups.ChoiceError](err); ok {
		return exit.AsUsage(err)
	}
	return err
}
