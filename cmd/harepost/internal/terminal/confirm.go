package terminal

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// Confirm prompts the user, unless yes is set, and returns nil if they confirm.
func (sh *Shell) Confirm(yes bool, question string) error {
	if yes {
		return nil
	}
	if !IsTerminal(sh.In) || !IsTerminal(sh.Err) {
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
