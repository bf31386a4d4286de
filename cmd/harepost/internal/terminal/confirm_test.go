package terminal

import (
	"bytes"
	"strings"
	"testing"

	"github.com/harepost/harepost/cmd/harepost/internal/exit"
)

// Without a terminal the command cannot ask for confirmation, so it refuses to delete.
func TestConfirmationFailsWithoutTerminal(t *testing.T) {
	var out, errs bytes.Buffer
	sh := &Shell{Ctx: t.Context(), In: strings.NewReader("y\n"), Out: &out, Err: &errs}
	err := sh.Confirm(false, "Purge 7 deliveries?")
	if exit.StatusOf(err) != exit.Usage || !strings.Contains(err.Error(), "--yes") {
		t.Errorf("%v, status %d", err, exit.StatusOf(err))
	}
	if err := sh.Confirm(true, "Purge 7 deliveries?"); err != nil {
		t.Error(err)
	}
}
