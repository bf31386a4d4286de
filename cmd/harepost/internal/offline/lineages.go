package offline

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/engine/backups"
	"github.com/harepost/harepost/internal/phrase"
)

// LineagesCmd implements "harepost lineages".
type LineagesCmd struct {
	List   lineagesListCmd   `cmd:"" help:"List the timelines of a store's backups."`
	Delete lineagesDeleteCmd `cmd:"" help:"Delete a timeline with its full backups and its continuous backup."`
}

// Help returns the text that kong shows below the usage line.
func (c *LineagesCmd) Help() string {
	return `Every restore begins a new lineage in the backup target, and a server deletes only in its own. A lineage also begins if a second server starts on a copy of the volume, or if the volume is reset to a snapshot. Each lineage starts with a full backup, and the original lineage has the id "first".

As long as each lineage continues where the previous lineage ended, restore finds the newest data by itself. The history forks if you go back to an earlier time, restore the same data twice, or let the original server continue after a restore. The commands restore and check then need --lineage, until you delete the lineage that you have abandoned.

These commands need no server. A bucket is read with the credentials, region and endpoint of the AWS_ variables.`
}

type lineagesFlags struct {
	Target string `arg:"" help:"The server's --backup-to, or a store's folder in it."`
	JSON   bool   `name:"json" env:"HAREPOST_JSON" help:"Print JSON."`
}

type lineagesListCmd struct {
	lineagesFlags `embed:""`
}

// Run prints the lineages.
func (c *lineagesListCmd) Run(sh *terminal.Shell) error {
	store, err := backups.OpenStore(sh.Ctx, c.Target)
	if err != nil {
		return choiceAsUsage(err)
	}
	defer store.Close()
	if c.JSON {
		return terminal.PrintJSON(sh.Out, map[string]any{"data": store.Lineages()})
	}
	t := terminal.NewTable("LINEAGE", "LAST WRITTEN", "BACKUPS", "SIZE", "CONTINUED", "ORIGIN")
	for _, l := range store.Lineages() {
		t.Add(terminal.Plain(l.ID), terminal.Plain(l.LastWrite.Format(time.RFC3339)), terminal.Plain(fmt.Sprint(l.Backups)),
			terminal.Plain(phrase.Bytes(l.Bytes)), terminal.Plain(map[bool]string{true: "no", false: "yes"}[l.IsHead]), terminal.Plain(l.Origin))
	}
	t.Write(sh.Out, terminal.PainterFor(sh.Out), "")
	return nil
}

type lineagesDeleteCmd struct {
	lineagesFlags  `embed:""`
	ID             string `arg:"" name:"lineage" help:"The timeline, as status or \"lineages list\" names it."`
	DeleteVersions bool   `name:"delete-versions" help:"In a versioned bucket, also delete the versions."`
	Yes            bool   `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

// Help returns the text that kong shows below the usage line.
func (c *lineagesDeleteCmd) Help() string {
	return `It first waits for up to 30 seconds, and deletes nothing if a server still writes the lineage. It also refuses the store's only backups. If it is interrupted, run it again.`
}

// Run deletes the lineage after the user has confirmed it.
func (c *lineagesDeleteCmd) Run(sh *terminal.Shell) error {
	store, err := backups.OpenStore(sh.Ctx, c.Target)
	if err != nil {
		return choiceAsUsage(err)
	}
	defer store.Close()
	l, err := store.CheckDeletable(c.ID)
	if err != nil {
		return choiceAsUsage(err)
	}
	content := fmt.Sprintf("the backup timeline %s with %s and %s in all", l.ID, phrase.Plural(l.Backups, "backup", "backups"), phrase.Bytes(l.Bytes))
	if err := sh.Confirm(c.Yes, fmt.Sprintf("This would delete %s, last written %s.", content, l.LastWrite.Format(time.RFC3339))); err != nil {
		return err
	}
	fmt.Fprintln(sh.Err, "Looking whether a server still writes it, for up to 30 seconds.")
	advice, err := store.Delete(sh.Ctx, c.ID, c.DeleteVersions)
	if err != nil {
		return err
	}
	if advice != "" {
		fmt.Fprintln(sh.Err, terminal.Printable(advice))
	}
	if c.JSON {
		return terminal.PrintJSON(sh.Out, l)
	}
	_, err = fmt.Fprintf(sh.Out, "Deleted %s.\n", content)
	return err
}
