package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"strings"
	"time"
	"unicode/utf8"

	"golang.org/x/term"

	"github.com/harepost/harepost/client"
)

// topCmd implements "harepost top".
type topCmd struct {
	accountOrAdminFlags `embed:""`
	Interval            time.Duration `name:"interval" default:"1s" help:"Refresh interval, at least 100ms."`
	Rows                int           `name:"rows" placeholder:"N" help:"Number of destinations to show, 1 to 100. Default: fit the terminal, or 20."`
	URLs                bool          `name:"urls" help:"Also show each destination's URLs and their state."`
	Once                bool          `name:"once" help:"Print one snapshot and exit."`
}

// Help returns the text that kong shows below the usage line.
func (c *topCmd) Help() string {
	return `Press q or Ctrl-C to quit. If the output is not a terminal, each refresh is appended.

Columns:

    PENDING    deliveries that are not finished
    OLDEST     how long the oldest due delivery has waited
    IN FLIGHT  concurrent attempts, and their current limit
    STATE      why deliveries are waiting, if any are
    OK         successful attempts in the last minute
    P50, P99   latency of attempts`
}

// minInterval keeps a typo from flooding the server with requests.
const minInterval = 100 * time.Millisecond

// Validate rejects out-of-range and conflicting flags.
func (c *topCmd) Validate() error {
	switch {
	case c.Interval < minInterval:
		return fmt.Errorf("--interval must be at least %s, not %s", minInterval, c.Interval)
	case c.Rows < 0 || c.Rows > client.MaxPage:
		return fmt.Errorf("--rows must be from 1 to %d, not %d", client.MaxPage, c.Rows)
	case c.JSON && !c.Once:
		return fmt.Errorf("--json requires --once")
	}
	return nil
}

// Run refreshes the display until the user quits.
func (c *topCmd) Run(sh *shell) error {
	api, err := c.dial()
	if err != nil {
		return err
	}
	if c.Once {
		return c.once(sh, api)
	}
	ctx, screen, err := openScreen(sh)
	if err != nil {
		return err
	}
	defer screen.close()
	tick := time.NewTicker(c.Interval)
	defer tick.Stop()
	for {
		if err := c.refresh(ctx, api, screen); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return nil
		}
	}
}

func (c *topCmd) once(sh *shell, api *session) error {
	page, err := api.DestinationsPage(sh.ctx, c.filter(sh.out))
	if err != nil {
		return c.explain(err)
	}
	if c.JSON {
		return printJSON(sh.out, api.raw())
	}
	_, err = io.WriteString(sh.out, topFrame(painterFor(sh.out), terminalWidth(sh.out), c.URL, time.Now(), page.Data))
	return err
}

// refresh fetches and draws one frame. A temporary error is displayed instead of returned.
func (c *topCmd) refresh(ctx context.Context, api *session, s *screen) error {
	page, err := api.DestinationsPage(ctx, c.filter(s.out))
	switch {
	case ctx.Err() != nil:
		return nil
	case err != nil:
		explained := c.explain(err)
		if statusOf(explained) != exitNotNow {
			return explained
		}
		s.draw(fmt.Sprintf("%s  %v\n", time.Now().Format(time.TimeOnly), explained))
		return nil
	}
	s.draw(topFrame(painterFor(s.out), terminalWidth(s.out), c.URL, time.Now(), page.Data))
	return nil
}

// topRows is the default number of rows when the output is not a terminal.
const topRows = 20

func (c *topCmd) filter(out io.Writer) client.DestinationFilter {
	rows := c.Rows
	if rows == 0 {
		rows = topRows
		if height := terminalHeight(out); height > 0 {
			rows = min(max(height-topHeadLines, 1), client.MaxPage)
		}
	}
	return client.DestinationFilter{ByPending: true, Limit: rows, URLs: c.URLs}
}

// topHeadLines counts a frame's header lines plus one for the cursor.
const topHeadLines = 4

// topFrame renders one frame.
func topFrame(p painter, width int, url string, now time.Time, list []client.Destination) string {
	var b strings.Builder
	pending, inFlight := int64(0), 0
	for i := range list {
		pending += list[i].Pending
		inFlight += list[i].InFlight
	}
	shown := "1 destination" // the server does not report the total
	if len(list) != 1 {
		shown = fmt.Sprintf("%d destinations", len(list))
	}
	head := fmt.Sprintf("%s  %s  %s: %s pending, %s in flight", now.Format(time.TimeOnly), url, shown, countText(pending), countText(int64(inFlight)))
	if width > 0 && utf8.RuneCountInString(head) > width {
		head = string([]rune(head)[:width])
	}
	fmt.Fprintf(&b, "%s\n\n", p.bold(head))
	t := newDestinationTable()
	addDestinations(t, p, list)
	t.writeWithin(width, &b, p, "")
	return b.String()
}

// terminalHeight returns the number of rows of w, or 0 if it is not a terminal.
func terminalHeight(w io.Writer) int {
	if !isTerminal(w) {
		return 0
	}
	_, height, err := term.GetSize(int(unwrapped(w).(*os.File).Fd()))
	if err != nil {
		return 0
	}
	return height
}

// A screen redraws frames in place on a terminal, and appends them to any other output.
type screen struct {
	out  io.Writer
	live bool // the output supports cursor control

	cancel   context.CancelFunc
	keyboard *os.File // nil: no keys are read
	before   *term.State
	done     chan struct{} // closed when readKeys returns
}

// ANSI control sequences. Line wrapping is turned off because wrapped rows would push the header
// off a narrow terminal.
const (
	clearScreen = "\x1b[H\x1b[2J"
	hideCursor  = "\x1b[?25l"
	showCursor  = "\x1b[?25h"
	cutLines    = "\x1b[?7l"
	wrapLines   = "\x1b[?7h"
)

// openScreen takes control of the terminal until Close. The returned context is canceled when the
// user quits.
func openScreen(sh *shell) (context.Context, *screen, error) {
	ctx, cancel := context.WithCancel(sh.ctx)
	s := &screen{out: sh.out, live: isTerminal(sh.out) && os.Getenv("TERM") != "dumb", cancel: cancel}
	if !s.live {
		return ctx, s, nil
	}
	io.WriteString(s.out, hideCursor+cutLines)
	if !isTerminal(sh.in) {
		return ctx, s, nil
	}
	keyboard := unwrapped(sh.in).(*os.File)
	before, err := term.MakeRaw(int(keyboard.Fd()))
	if err != nil {
		s.close()
		return nil, nil, fmt.Errorf("read keys: %w", err)
	}
	s.keyboard, s.before, s.done = keyboard, before, make(chan struct{})
	go s.readKeys(ctx)
	return ctx, s, nil
}

// readKeys ends the context at q or Ctrl-C, which a raw terminal does not turn
// into a signal.
func (s *screen) readKeys(ctx context.Context) {
	defer close(s.done)
	defer s.cancel()
	keys := newInterruptible(ctx, s.keyboard)
	for {
		var key [1]byte
		if n, err := keys.Read(key[:]); n == 0 || err != nil || key[0] == 'q' || key[0] == 'Q' || key[0] == '\x03' {
			return
		}
	}
}

// draw shows a frame.
func (s *screen) draw(frame string) {
	switch {
	case s.keyboard != nil: // raw mode needs explicit carriage returns
		frame = clearScreen + strings.ReplaceAll(frame, "\n", "\r\n")
	case s.live:
		frame = clearScreen + frame
	default:
		frame += "\n"
	}
	io.WriteString(s.out, frame)
}

// close restores the terminal's settings.
func (s *screen) close() {
	s.cancel()
	if s.keyboard != nil {
		<-s.done
		_ = term.Restore(int(s.keyboard.Fd()), s.before) // a broken terminal cannot show the error
	}
	if s.live {
		io.WriteString(s.out, wrapLines+showCursor)
	}
}
