package commands

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// confirmFlags holds the confirmation flags of destructive bulk commands.
type confirmFlags struct {
	Yes    bool `name:"yes" short:"y" help:"Skip the confirmation prompt. Required when not on a terminal."`
	DryRun bool `name:"dry-run" help:"Only count the matching deliveries."`
}

// confirm prompts the user and returns nil if they confirm.
func (c confirmFlags) confirm(sh *terminal.Shell, question string) error {
	if c.Yes {
		return nil
	}
	if !terminal.IsTerminal(sh.In) || !terminal.IsTerminal(sh.Err) {
		return exit.Usagef("%s Cannot ask for confirmation without a terminal: use --yes to proceed", question)
	}
	fmt.Fprintf(sh.Err, "%s [y/N] ", question)
	response, _ := bufio.NewReader(io.LimitReader(sh.Input(), 64)).ReadString('\n') // EOF means no
	if sh.Ctx.Err() != nil {
		fmt.Fprintln(sh.Err)
		return fmt.Errorf("%w: nothing was done", exit.ErrInterrupted)
	}
	switch strings.ToLower(strings.TrimSpace(response)) {
	case "y", "yes":
		return nil
	}
	return exit.With(exit.Failed, fmt.Errorf("nothing was done"))
}
