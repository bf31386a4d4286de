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

	Signals *SignalHandler // nil if the command receives no signals
}

// IsTerminal reports whether a reader or writer is a terminal.
func IsTerminal(stream any) bool {
	f, ok := unwrapped(stream).(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// Width returns the number of columns of w, or 0 if it is not a terminal.
func Width(w io.Writer) int {
	if !IsTerminal(w) {
		return 0
	}
	width, _, err := term.GetSize(int(unwrapped(w).(*os.File).Fd()))
	if err != nil {
		return 0
	}
	return width
}

// Height returns the number of rows of w, or 0 if it is not a terminal.
func Height(w io.Writer) int {
	if !IsTerminal(w) {
		return 0
	}
	_, height, err := term.GetSize(int(unwrapped(w).(*os.File).Fd()))
	if err != nil {
		return 0
	}
	return height
}
