package commands

import (
	"bytes"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
	"github.com/harepost/harepost/cmd/harepost/internal/terminal"
)

// Without a terminal the command cannot ask for confirmation, so it refuses to delete.
func TestConfirmationFailsWithoutTerminal(t *testing.T) {
	var out, errs bytes.Buffer
	sh := &terminal.Shell{Ctx: t.Context(), In: strings.NewReader("y\n"), Out: &out, Err: &errs}
	err := confirmFlags{}.confirm(sh, "Purge 7 deliveries?")
	if exit.StatusOf(err) != exit.Usage || !strings.Contains(err.Error(), "--yes") {
		t.Errorf("%v, status %d", err, exit.StatusOf(err))
	}
	if err := (confirmFlags{Yes: true}).confirm(sh, "Purge 7 deliveries?"); err != nil {
		t.Error(err)
	}
}
