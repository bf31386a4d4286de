package commands

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// ScrubCmd implements "harepost scrub".
type ScrubCmd struct {
	remote.AdminFlags `embed:""`
}

// Help returns the text that kong shows below the usage line.
func (c *ScrubCmd) Help() string {
	return `Expunged, expired and deleted data is unreadable immediately, and leaves the disk within 24 hours. This command removes it now, on every node, and waits until that is done. It deletes nothing that can still be read. Sends and deliveries continue.

It fails if a node is down, has too little free space or a damaged state file, or is still transferring a backup or snapshot, and if the cluster has no leader. It waits for a running "messages expunge-all", as backups do. Earlier backups keep their data.`
}

// Run scrubs, and prints each node's result.
func (c *ScrubCmd) Run(sh *terminal.Shell, api *remote.Session) error {
	result, err := api.Scrub(sh.Ctx)
	if err != nil {
		return c.Explain(err)
	}
	if err := view.Of(printScrub).Print(sh, api, result); err != nil || result.Done {
		return err
	}
	return errors.New("erased data may be left on a disk: run the command again when the cause is gone")
}

func printScrub(sh *terminal.Shell, s client.Scrub) {
	for _, n := range s.Nodes {
		text := "erased data is off the disk"
		if n.Status != "done" {
			text = "failed: " + n.Detail
		}
		fmt.Fprintf(sh.Out, "%s: %s\n", terminal.Printable(cmp.Or(n.NodeID, "server")), terminal.Printable(text))
	}
}
