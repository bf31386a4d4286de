package commands

import (
	"fmt"
	"time"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/internal/phrase"
)

// DeadLettersCmd implements "harepost dead-letters".
type DeadLettersCmd struct {
	List   deadLettersListCmd   `cmd:"" help:"List deliveries that ran out of attempts or were rejected, newest first."`
	Replay deadLettersReplayCmd `cmd:"" help:"Replay all dead letters or those of a filter, each with a new budget of attempts."`
	Purge  deadLettersPurgeCmd  `cmd:"" help:"Delete dead letters permanently."`
}

type deadLettersListCmd struct {
	remote.AccountFlags    `embed:""`
	listFlags              `embed:"" set:"statuses=dead_letter, rejected"`
	remote.AllAccountsFlag `embed:""`
}

// ProvideSession returns a session for the selected accounts.
func (c *deadLettersListCmd) ProvideSession() (*remote.Session, error) {
	return c.Session(c.AccountFlags)
}

// Run lists dead letters.
func (c *deadLettersListCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.list(sh, api, c.CoversAll(c.AccountFlags), api.DeadLettersPage)
}

type deadLettersReplayCmd struct {
	remote.AccountFlags `embed:""`
	filterFlags         `embed:"" set:"statuses=dead_letter, rejected"`
	bulkFlags           `embed:""`
	Yes                 bool `name:"yes" short:"y" help:"Skip the confirmation prompt, which only a replay without a filter has, on a terminal."`
	DryRun              bool `name:"dry-run" help:"Only count the matching deliveries."`
}

// Run replays the matching dead letters. With neither a filter nor --all it asks for confirmation,
// but only on a terminal: existing scripts rely on there being no prompt.
func (c *deadLettersReplayCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	confirmed := c.Yes || c.All || c.filterFlags != filterFlags{} || !terminal.IsTerminal(sh.In) || !terminal.IsTerminal(sh.Err)
	return c.run(sh, api, c.filterFlags, operation{
		verb: "replay", past: "replayed", confirmation: confirmFlags{Yes: confirmed, DryRun: c.DryRun}, call: api.StartReplay,
		whenEmpty: func(work client.Bulk) { c.suggestRun(sh, api, work) },
	})
}

// suggestRun names the command for the failed deliveries of a filter that are no dead letters yet.
func (c *deadLettersReplayCmd) suggestRun(sh *terminal.Shell, api *remote.Session, work client.Bulk) {
	work.Filter.Status, work.All, work.DryRun = "retrying", false, true
	counted, err := api.ChangeAll(sh.Ctx, work, client.Change{Delay: new(time.Duration)})
	if err != nil || *counted.Matched == 0 { // it is only a hint
		return
	}
	retrying := c.filterFlags
	retrying.Status = "retrying"
	text := "`harepost deliveries run --keep-retries" + retrying.asArguments(time.Now()) + c.AccountFlag() + "`"
	fmt.Fprintf(sh.Err, "No dead letter matches, but %s still retrying. To retry now, run %s.\n", phrase.Plural(*counted.Matched, "delivery is", "deliveries are"), text)
}

type deadLettersPurgeCmd struct {
	remote.AccountFlags `embed:""`
	filterFlags         `embed:"" set:"statuses=dead_letter, rejected"`
	bulkFlags           `embed:""`
	confirmFlags        `embed:""`
}

// Run purges the matching dead letters.
func (c *deadLettersPurgeCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	return c.run(sh, api, c.filterFlags, operation{
		verb: "purge", past: "purged", confirmation: c.confirmFlags, call: api.Purge,
	})
}
