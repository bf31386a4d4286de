package terminal

import (
	"context"
	"io"
	"os"

	"golang.org/x/term"
)

// A Shell holds a command's standard streams and signals. Tests substitute their own.
type Shell struct {
	Ctx context.Context // canceled when the user interrupts the command
	In  io.Reader
	Out io.Writer // results
	Err io.Writer // logs, warnings and errors

	// Environ has the NAME=value pairs that are checked for unknown names. A test leaves out those
	// that configure the tests. Flags read their values from the process.
	Environ []string

	Signals *SignalHandler // nil if the command receives no signals
}

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := unwrapped(stream).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Size returns the number of columns and rows of w, or zeros if it is not a terminal.
func Size(w io.Writer) (width, height int) {
	if IsTerminal(w) {
		if width, height, err := term.GetSize(int(unwrapped(w).(*os.File).Fd())); err == nil {
			return width, height
		}
	}
	return 0, 0
}

// Width returns the first result of [Size].
func Width(w io.Writer) int {
	width, _ := Size(w)
	return width
}
