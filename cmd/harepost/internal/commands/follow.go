package commands

import (
	"errors"
	"fmt"

	"github.com/harepost/harepost/client"
	"github.com/harepost/harepost/cmd/harepost/internal/remote"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
	"github.com/harepost/harepost/cmd/harepost/internal/view"
)

// followDeliveries prints deliveries as they are accepted and as they end, until it is interrupted.
func followDeliveries(sh *terminal.Shell, api *remote.Session, f client.Filter) error {
	table := summaryView(f.AccountID != "")
	table.MinWidths = []int{0, len("dead_letter"), len("connection_refused")}
	printer := table.Printer(sh)
	if terminal.IsTerminal(sh.Err) {
		fmt.Fprintln(sh.Err, "Waiting for deliveries. Ctrl-C stops.")
	}
	for d, err := range api.FollowDeliveries(sh.Ctx, f) {
		switch {
		case sh.Ctx.Err() != nil:
			return nil
		case errors.Is(err, client.ErrFellBehind):
			view.Warn(sh, "there are too many deliveries to follow, so some are left out: narrow the filter")
		case err != nil:
			return api.Explain(err)
		case api.JSON:
			if err := terminal.PrintJSONLine(sh.Out, d); err != nil {
				return err
			}
		default:
			printer.Print([]client.Summary{d})
		}
	}
	return nil
}
