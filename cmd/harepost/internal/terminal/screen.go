package terminal

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// ANSI control sequences. Line wrapping is turned off because wrapped rows would push the header
// off a narrow terminal.
const (
	clearScreen = "\x1b[H\x1b[2J"
	hideCursor  = "\x1b[?25l"
	showCursor  = "\x1b[?25h"
	cutLines    = "\x1b[?7l"
	wrapLines   = "\x1b[?7h"
)

// OpenScreen takes control of the terminal until Close. The returned context is canceled when the
// user quits.
func OpenScreen(sh *Shell) (context.Context, *Screen, error) {
	ctx, cancel := context.WithCancel(sh.Ctx)
	s := &Screen{Out: sh.Out, live: IsTerminal(sh.Out) && os.Getenv("TERM") != "dumb", cancel: cancel}
	if !s.live {
		return ctx, s, nil
	}
	io.WriteString(s.Out, hideCursor+cutLines)
	if !IsTerminal(sh.In) {
		return ctx, s, nil
	}
	keyboard := unwrapped(sh.In).(*os.File)
	before, err := term.MakeRaw(int(keyboard.Fd()))
	if err != nil {
		s.Close()
		return nil, nil, fmt.Errorf("read keys: %w", err)
	}
	s.keyboard, s.before, s.done = keyboard, before, make(chan struct{})
	go s.readKeys(ctx)
	return ctx, s, nil
}

// A Screen redraws frames in place on a terminal, and appends them to any other output.
type Screen struct {
	Out  io.Writer
	live bool // the output supports cursor control

	cancel   context.CancelFunc
	keyboard *os.File // nil: no keys are read
	before   *term.State
	done     chan struct{} // closed when readKeys returns
}

// readKeys ends the context at q or Ctrl-C, which a raw terminal does not turn
// into a signal.
func (s *Screen) readKeys(ctx context.Context) {
	defer close(s.done)
	defer s.cancel()
	keys := Interruptible(ctx, s.keyboard)
	for {
		var key [1]byte
		if n, err := keys.Read(key[:]); n == 0 || err != nil || key[0] == 'q' || key[0] == 'Q' || key[0] == '\x03' {
			return
		}
	}
}

// Draw shows a frame.
func (s *Screen) Draw(frame string) {
	switch {
	case s.keyboard != nil: // raw mode needs explicit carriage returns
		frame = clearScreen + strings.ReplaceAll(frame, "\n", "\r\n")
	case s.live:
		frame = clearScreen + frame
	default:
		frame += "\n"
	}
	io.WriteString(s.Out, frame)
}

// Close restores the terminal's settings.
func (s *Screen) Close() {
	s.cancel()
	if s.keyboard != nil {
		<-s.done
		_ = term.Restore(int(s.keyboard.Fd()), s.before) // a broken terminal cannot show the error
	}
	if s.live {
		io.WriteString(s.Out, wrapLines+showCursor)
	}
}
