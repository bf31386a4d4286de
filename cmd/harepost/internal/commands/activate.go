package commands

import (
	"fmt"
	"net/http"

	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// ActivateCmd implements "harepost activate".
type ActivateCmd struct {
	remote.AdminFlags `embed:""`
	Yes               bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
}

// Help returns the text that kong shows below the usage line.
func (c *ActivateCmd) Help() string {
	return `A server is a copy after "restore --copy", after a restore while its original seemed to run or had newer data, and after a server that was restored from it has taken over. Once activated, it delivers what was pending, accepts sends, reads its sources, runs its schedules and makes backups. That cannot be undone.

Stop the original first, or both deliver the same webhooks and take rows from the same outbox. What the original has accepted since the restore is missing from the copy; to keep it, restore again instead.`
}

// Run activates the server after the user has confirmed it.
func (c *ActivateCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	if err := sh.Confirm(c.Yes, "This would let the copy deliver, read its sources and run its schedules. If the original still runs, both do. Data that only the other server has accepted stays missing."); err != nil {
		return err
	}
	return view.Of(func(sh *terminal.Shell, result struct{ Activated bool }) {
		if result.Activated {
			fmt.Fprintln(sh.Out, "The server is active.")
		} else {
			fmt.Fprintln(sh.Out, "The server is no copy, so nothing has changed.")
		}
	}).Show(sh, api, http.MethodPost, remote.At("/v1/activate"), nil)
}
